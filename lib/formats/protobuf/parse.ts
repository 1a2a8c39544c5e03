/** Reads .proto text, following the language specifications of proto2 and proto3. docs/internals/protobuf.md explains why no library does. */

import { InvalidSchema } from "../format.ts";
import type { Spend } from "./limits.ts";
import { canonicalString, unquote } from "./strings.ts";
import { type Block, type Field, type Method, newBlock, numberMax, type Option, type ProtoFile, type Range, type Value } from "./tree.ts";

/** The limit of protoc for nested messages. */
const DEPTH_MAX = 32;
export const NAME_LENGTH_MAX = 500;
export const IDENTIFIER = /^[A-Za-z_]\w*$/;
const INTEGER = /^(?:0x[\da-f]+|0[0-7]*|[1-9]\d*)$/i;
const LITERAL = /^(?:[a-z_]\w*|0x[\da-f]+|(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?f?)$/i;

const NESTED: Readonly<Partial<Record<Block["kind"], readonly string[]>>> = {
  file: ["message", "enum", "extend", "service"],
  message: ["message", "enum", "extend", "oneof"],
};

export class Parser {
  readonly #pattern = /\s*([A-Za-z_]\w*|\/\/[^\n]*|\/\*|\.?\d[\w.]*(?:[+-]\d+[fF]?)?|\S|$)/y;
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
    if (this.#token === "edition") this.#fail('syntax = "proto2" or "proto3", because editions are not supported');
    if (this.#accept("syntax")) {
      this.#expect("=");
      if (!/^["']proto[23]["']$/.test(this.#token)) this.#fail('"proto2" or "proto3"');
      file.syntax = this.#next().slice(1, -1);
      this.#expect(";");
    }
    while (this.#token !== "") this.#statement(file.body, 0);
    return file;
  }

  /** Reads fields in the text format, up to the token `end`. */
  entries(end: string, depth: number): Option[] {
    const entries: Option[] = [];
    while (!this.#accept(end)) {
      const name = this.#accept("[") ? `[${this.#name()}${this.#accept("/") ? `/${this.#name()}` : ""}${this.#expect("]")}` : this.#word();
      this.#accept(":");
      entries.push({ path: [name], value: this.#value(depth + 1) });
      if (!this.#accept(",")) this.#accept(";");
    }
    return entries;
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
    if (NESTED[kind]?.includes(this.#token)) {
      const inner = this.#next() as Block["kind"];
      block.blocks.push(this.#body(newBlock(inner, inner === "extend" ? this.#name() : this.#word()), depth + 1));
      return;
    }
    if (kind !== "extend" && this.#accept("option")) block.options.push(this.#option(depth));
    else if ((kind === "message" || kind === "enum") && this.#accept("reserved")) {
      block.reserved.push(this.#list(() => this.#atString() ? this.#string() : this.#range(block)));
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
      const modifier = this.#token === "public" || this.#token === "weak" ? this.#next() : "";
      this.#file.imports.push({ modifier, path: unquote(this.#string()) });
    } else if (this.#file.package === "" && this.#accept("package")) this.#file.package = this.#name(this.#word());
    else this.#fail('a declaration such as "message"');
  }

  #field({ kind }: Block, depth: number): Field {
    const proto3 = this.#file.syntax === "proto3";
    const hasLabel = ["optional", "repeated", "required"].includes(this.#token);
    if (hasLabel && kind === "oneof") this.#fail("a type, because the fields of a oneof have no label");
    if (proto3 && this.#token === "required") this.#fail("a type, because proto3 has no required fields");
    if (!proto3 && !hasLabel && kind !== "oneof" && this.#token !== "map") {
      this.#fail('"optional", "required" or "repeated", or syntax = "proto3" in the first line');
    }
    const label = hasLabel ? this.#next() : "";
    let written = this.#name();
    let mapKey: string | undefined;
    if (written === "map" && !hasLabel && kind === "message" && this.#accept("<")) {
      this.#spend(300);
      mapKey = this.#word();
      this.#expect(",");
      written = this.#name();
      this.#expect(">");
    }
    const [name, number, options] = [this.#word(), this.#number(), this.#options(depth)];
    if (written === "group" && !proto3 && mapKey === undefined) {
      const group = this.#body(newBlock("message", name), depth + 1);
      return { label, type: { written: name }, name: name.toLowerCase(), number, options, group };
    }
    this.#expect(";");
    return { label, type: { written }, name, number, options, mapKey };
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

  #options(depth: number): Option[] {
    if (!this.#accept("[")) return [];
    const options = this.#list(() => this.#option(depth));
    this.#expect("]");
    return options;
  }

  #option(depth: number): Option {
    const path = this.#list(() => this.#accept("(") ? `(${this.#name()}${this.#expect(")")}` : this.#word(), ".");
    this.#expect("=");
    return { path, value: this.#value(depth + path.length) };
  }

  #value(depth: number): Value {
    this.#checkDepth(depth);
    this.#spend(10 + 5 * depth);
    if (this.#accept("{")) return { entries: this.entries("}", depth) };
    if (this.#accept("<")) return { entries: this.entries(">", depth) };
    if (this.#accept("[")) {
      const values = this.#token === "]" ? [] : this.#list(() => this.#value(depth + 1));
      this.#expect("]");
      return values;
    }
    if (this.#atString()) return this.#string();
    return (this.#accept("-") ? "-" : "") + this.#match(LITERAL, "a value");
  }

  #range(block: Block): Range {
    const start = this.#integer();
    return { start, end: !this.#accept("to") ? start : this.#accept("max") ? numberMax(block) : this.#integer() };
  }

  #number(): number {
    this.#expect("=");
    return this.#integer();
  }

  #integer(): number {
    const negative = this.#accept("-");
    const value = Number(this.#match(INTEGER, "an integer").replace(/^0(?=\d)/, "0o"));
    return negative ? 0 - value : value;
  }

  #atString(): boolean {
    return this.#token[0] === '"' || this.#token[0] === "'";
  }

  #string(): string {
    if (!this.#atString()) this.#fail("a string");
    let literals = "";
    while (this.#atString()) literals += this.#next();
    this.#spend(30 + 4 * literals.length);
    return canonicalString(literals);
  }

  #name(name = (this.#accept(".") ? "." : "") + this.#word()): string {
    while (this.#accept(".")) name += `.${this.#word()}`;
    if (name.length > NAME_LENGTH_MAX) this.#fail(`a name of at most ${NAME_LENGTH_MAX} characters`);
    return name;
  }

  #word(): string {
    return this.#match(IDENTIFIER, "a name");
  }

  #list<T>(read: () => T, separator = ","): T[] {
    const items: T[] = [];
    do {
      this.#spend(30);
      items.push(read());
    } while (this.#accept(separator));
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
        if (end >= text.length || text[end] === "\n") this.#fail("the end of the string");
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
