/** Reads .proto text as protoc or Confluent's registry accepts it. docs/internals/protobuf.md explains why no library does. */

import { protoCamelCase } from "@bufbuild/protobuf/reflect";
import { InvalidSchema } from "../format.ts";
import type { Spend } from "./limits.ts";
import { defaultLiteral, escapedBytes, LITERAL, quote, unquote, WORD } from "./strings.ts";
import {
  type Block,
  type Field,
  isEdition,
  type Method,
  newBlock,
  numberMax,
  type Option,
  type ProtoFile,
  type Range,
  type Value,
  withLists,
} from "./tree.ts";

/** The limit of protoc for nested messages. */
const DEPTH_MAX = 32;
export const NAME_LENGTH_MAX = 500;
const INTEGER = /^-?(?:0x[\da-f]+|\d+)$/i;

const NESTED: Readonly<Partial<Record<Block["kind"], readonly string[]>>> = {
  file: ["message", "enum", "extend", "service"],
  message: ["message", "enum", "extend", "oneof"],
};

export class Parser {
  readonly #pattern = /\s*([\w.-]+(?:\+\d+[fF]?)?|\/\/[^\n]*|\/\*|\S|$)/y;
  readonly #file: ProtoFile = { syntax: "", package: "", imports: [], body: newBlock("file", "") };
  readonly #text: string;
  readonly #spend: Spend;
  /** The next token. Empty at the end. */
  #token = "";

  constructor(text: string, spend: Spend) {
    this.#text = text;
    this.#spend = spend;
    this.#next();
  }

  file(): ProtoFile {
    const file = this.#file;
    if (this.#token === "syntax" || this.#token === "edition") {
      const known = this.#next() === "syntax" ? ["proto2", "proto3"] : ["2023", "2024"];
      this.#expect("=");
      file.syntax = this.#literals().map(unquote).join("");
      if (!known.includes(file.syntax)) this.#fail(`${known.map(quote).join(" or ")} in the first statement`);
      this.#expect(";");
    }
    while (this.#token !== "") this.#statement(file.body, 0);
    return file;
  }

  /** Reads fields in the text format, up to the token `end`. */
  entries(end: string, depth: number): Option[] {
    const entries: Option[] = [];
    while (!this.#accept(end)) {
      const name = this.#key();
      this.#accept(":");
      entries.push({ path: [name], value: this.#value(depth + 1) });
      if (!this.#accept(",")) this.#accept(";");
    }
    return entries;
  }

  #key(): string {
    if (this.#accept("[")) return `[${this.#name()}${this.#accept("/") ? `/${this.#name()}` : ""}${this.#expect("]")}`;
    return this.#token === "(" ? this.#extensionName().slice(1, -1) : this.#word();
  }

  #extensionName(): string {
    return this.#expect("(") + this.#name() + this.#expect(")");
  }

  #body(block: Block, depth: number): Block {
    this.#checkDepth(depth);
    this.#expect("{");
    while (!this.#accept("}")) this.#statement(block, depth);
    return block;
  }

  #statement(block: Block, depth: number): void {
    const { kind } = block;
    if (this.#accept(";")) return;
    this.#spend(100 + 5 * depth);
    const hasVisibility = this.#file.syntax === "2024" && kind in NESTED && (this.#token === "export" || this.#token === "local");
    const visibility = hasVisibility ? this.#next() : "";
    if (hasVisibility && this.#token !== "message" && this.#token !== "enum") this.#fail('"message" or "enum"');
    if (NESTED[kind]?.includes(this.#token)) {
      const inner = this.#next() as Block["kind"];
      block.blocks.push(this.#body(newBlock(inner, inner === "extend" ? this.#name() : this.#word(), { visibility }), depth + 1));
      return;
    }
    if (kind !== "extend" && this.#accept("option")) block.options.push(this.#option(depth));
    else if ((kind === "message" || kind === "enum") && this.#accept("reserved")) {
      block.reserved.push(this.#list(() => this.#reserved(block)));
    } else if (kind === "message" && this.#accept("extensions")) {
      block.extensions.push({ ranges: this.#list(() => this.#range(block)), options: this.#options(depth) });
    } else if (kind === "enum") block.constants.push({ name: this.#word(), number: this.#number(), options: this.#options(depth) });
    else if (kind === "file") this.#header();
    else if (kind === "rpc") this.#fail('"option"');
    else if (kind === "service") return void block.methods.push(this.#method());
    else return void block.fields.push(this.#field(block, depth));
    this.#expect(";");
  }

  #header(): void {
    if (this.#accept("import")) {
      const modifiers = this.#file.syntax === "2024" ? ["public", "option"] : ["public", "weak"];
      const modifier = modifiers.includes(this.#token) ? this.#next() : "";
      this.#file.imports.push({ modifier, path: this.#atString() ? unquote(this.#string()) : this.#word() });
    } else if (this.#accept("package")) this.#file.package = this.#name();
    else this.#fail('a declaration such as "message"');
  }

  #field({ kind }: Block, depth: number): Field {
    const label = this.#label(kind);
    const { written, mapKey } = this.#type(label, depth);
    const [name, number, all] = [this.#word(), this.#number(), this.#options(depth, written)];
    const rank = ({ path }: Option) => ["default", "json_name"].indexOf(path[0]!);
    // Only some serializers send the usual JSON name. Without it, all get the same id.
    const isUsual = ({ path, value }: Option) => path[0] === "json_name" && value === `"${protoCamelCase(name)}"`;
    const options = all.filter((option) => !isUsual(option)).sort((a, b) => rank(a) - rank(b));
    if (written === "group" && mapKey === undefined && this.#token === "{" && !isEdition(this.#file.syntax)) {
      const group = this.#body(newBlock("message", name), depth + 1);
      return { label, type: { written: name }, name: name.toLowerCase(), number, options, group };
    }
    this.#expect(";");
    return { label, type: { written }, name, number, options, mapKey };
  }

  #label(kind: Block["kind"]): string {
    const [{ syntax }, token] = [this.#file, this.#token];
    if (token !== "optional" && token !== "repeated" && token !== "required") {
      if (syntax === "proto3" || isEdition(syntax) || kind === "oneof" || token === "map") return "";
      this.#fail('"optional", "required" or "repeated", or syntax = "proto3" in the first line');
    }
    if (kind === "oneof") this.#fail("a type, because the fields of a oneof have no label");
    if (syntax === "proto3" && token === "required") this.#fail("a type, because proto3 has no required fields");
    if (isEdition(syntax) && token !== "repeated") this.#fail("a type, because editions use the option features.field_presence");
    return this.#next();
  }

  #type(label: string, depth: number): { written: string; mapKey?: string } {
    const isMap = label === "" && this.#token === "map";
    const written = this.#name();
    if (!isMap || !this.#accept("<")) return { written };
    this.#checkDepth(depth);
    this.#spend(300);
    const mapKey = this.#word();
    this.#expect(",");
    const value = this.#type("", depth + 1);
    this.#expect(">");
    return { mapKey, written: value.mapKey ? `map<${value.mapKey}, ${value.written}>` : value.written };
  }

  #method(): Method {
    const side = () => {
      this.#expect("(");
      const result = { stream: this.#accept("stream"), type: { written: this.#name() } };
      this.#expect(")");
      return result;
    };
    this.#expect("rpc");
    const [name, request] = [this.#word(), side()];
    this.#expect("returns");
    return { name, sides: [request, side()], options: this.#accept(";") ? [] : this.#body(newBlock("rpc", name), 2).options };
  }

  /** @param type the type of the field that has the options. */
  #options(depth: number, type?: string): Option[] {
    return this.#accept("[") ? this.#list(() => this.#option(depth, type), "]") : [];
  }

  #option(depth: number, type?: string): Option {
    let name = "";
    do {
      this.#spend(30 * this.#token.split(".").length);
      name += this.#token === "(" ? this.#extensionName() : this.#word();
      if (name.length > 2 * NAME_LENGTH_MAX) this.#fail(`a name of at most ${2 * NAME_LENGTH_MAX} characters`);
    } while (name.endsWith(".") || this.#token.startsWith("."));
    const path = name.match(/\(.*?\)|[^.(]+/g) ?? this.#fail("the name of an option");
    this.#expect("=");
    return { path, value: type !== undefined && name === "default" ? this.#default(type) : this.#value(depth + path.length) };
  }

  /** Reads a default value. The escapes of bytes stay exact. */
  #default(type: string): string {
    const isBytes = type === "bytes" && this.#atString();
    const bytes = isBytes ? this.#literals().join("") : "";
    this.#spend(10 * bytes.length);
    return defaultLiteral(type === "string", isBytes ? `"${escapedBytes(bytes)}"` : this.#scalar());
  }

  #value(depth: number): Value {
    this.#checkDepth(depth);
    this.#spend(10 + 5 * depth);
    if (this.#accept("{")) return { entries: withLists(this.entries("}", depth)) };
    if (this.#accept("<")) return { entries: withLists(this.entries(">", depth)) };
    return this.#accept("[") ? this.#list(() => this.#value(depth + 1), "]") : this.#scalar();
  }

  #scalar(): string {
    return this.#atString() ? this.#string() : (this.#accept("-") ? "-" : "") + this.#match(LITERAL, "a value");
  }

  #reserved(block: Block): Range | string {
    if (this.#atString()) return this.#string();
    return isEdition(this.#file.syntax) && /^[a-z_]/i.test(this.#token) ? this.#word() : this.#range(block);
  }

  #range(block: Block): Range {
    const [start, hasTo] = [this.#integer(), this.#accept("to")];
    return { start, hasTo, end: !hasTo ? start : this.#accept("max") ? numberMax(block) : this.#integer() };
  }

  #number(): number {
    this.#expect("=");
    return this.#integer();
  }

  /** Reads `010` as ten, like Confluent's registry. */
  #integer(): number {
    const negative = this.#accept("-") || this.#token.startsWith("-");
    const size = Number(this.#token.replace("-", ""));
    if (size > (negative ? 2 ** 31 : 2 ** 31 - 1)) this.#fail("an integer of 32 bits");
    this.#match(INTEGER, "an integer");
    return negative ? 0 - size : size;
  }

  #atString(): boolean {
    return this.#token[0] === '"' || this.#token[0] === "'";
  }

  #string(): string {
    return quote(this.#literals().map(unquote).join(""));
  }

  #literals(): string[] {
    const literals: string[] = [];
    while (this.#atString()) {
      const literal = this.#next();
      // Only escapes need much work.
      this.#spend(30 + literal.length / 2 + 10 * (literal.length - literal.replace(/["'\\]|[^ -\uffff]/g, "").length));
      literals.push(literal);
    }
    return literals;
  }

  /** Reads a name that can have white space around its dots. */
  #name(): string {
    let name = this.#word();
    while (name.endsWith(".") || this.#token.startsWith(".")) {
      name += this.#word();
      if (name.length > NAME_LENGTH_MAX) this.#fail(`a name of at most ${NAME_LENGTH_MAX} characters`);
    }
    return name;
  }

  #word(): string {
    return this.#match(WORD, "a name");
  }

  #list<T>(read: () => T, end?: string): T[] {
    const items: T[] = [];
    do {
      if (this.#token === end) break;
      this.#spend(30);
      items.push(read());
    } while (this.#accept(","));
    if (end !== undefined) this.#expect(end);
    return items;
  }

  #match(pattern: RegExp, expected: string): string {
    if (this.#token.length > NAME_LENGTH_MAX) this.#fail(`${expected} of at most ${NAME_LENGTH_MAX} characters`);
    return pattern.test(this.#token) ? this.#next() : this.#fail(expected);
  }

  #expect(token: string): string {
    return this.#token === token ? this.#next() : this.#fail(`"${token}"`);
  }

  #accept(token: string): boolean {
    if (this.#token !== token) return false;
    this.#next();
    return true;
  }

  /** Returns the current token and reads the next one. */
  #next(): string {
    const [current, text, pattern] = [this.#token, this.#text, this.#pattern];
    do {
      this.#spend(5);
      this.#token = pattern.exec(text)![1]!;
      if (this.#token === "/*") {
        const end = text.indexOf("*/", pattern.lastIndex);
        pattern.lastIndex = end < 0 ? this.#fail("the end of the comment") : end + 2;
      }
    } while (this.#token === "/*" || this.#token.startsWith("//"));
    if (this.#atString()) {
      let end = pattern.lastIndex;
      for (; text[end] !== this.#token; end += text[end] === "\\" ? 2 : 1) {
        if (end >= text.length) this.#fail("the end of the string");
      }
      this.#token = text.slice(pattern.lastIndex - 1, end + 1);
      pattern.lastIndex = end + 1;
    }
    return current;
  }

  #checkDepth(depth: number): void {
    if (depth > DEPTH_MAX) this.#fail(`at most ${DEPTH_MAX} levels of nesting`);
  }

  #fail(expected: string): never {
    const line = this.#text.slice(0, this.#pattern.lastIndex).split("\n").length;
    const found = this.#token === "" ? "the end of the text" : `'${this.#token.slice(0, 50)}'`;
    throw new InvalidSchema(`line ${line}: found ${found}, but expected ${expected}`);
  }
}
