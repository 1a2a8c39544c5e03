/**
 * Converts between Avro records and plain JSON. Bytes are strings with one character per byte, as in Avro's JSON encoding. Logical types
 * appear as people write them, and their invalid values as the underlying type. A value is wrapped only if it would be unclear: as
 * `{"branch": value}` in a union, and as `{"raw": bytes}` if the bytes of a logical type look like text.
 */

import { Buffer, isUtf8 } from "node:buffer";
import { InvalidPayload } from "../format.ts";
import { isJsonObject, type Json, type JsonObject, member, parseJson } from "../json_text.ts";
import { BinaryReader, BinaryWriter } from "./binary.ts";
import { isNumber, shortestFloat } from "./java_json.ts";
import type { Logical } from "./logical.ts";
import {
  type AvroType,
  type BytesType,
  CHARACTERS_PER_STEP,
  type CollectionType,
  describe,
  type IntegerType,
  type RecordType,
  rootPath,
  show,
  type UnionType,
  Walk,
} from "./types.ts";

const JSON_LENGTH_MAX = 1024 * 1024;
const TOO_LARGE = "the record is too large to convert between Avro and JSON: use a client with an Avro serializer";
/** Steps for one value of a logical type. Each character of its text adds a fraction of a step. */
const LOGICAL_STEPS = 6;
const RAW = "raw";
const JSON_KINDS = {
  null: "null",
  boolean: "boolean",
  int: "number",
  long: "number",
  float: "number",
  double: "number",
  bytes: "string",
  string: "string",
  fixed: "string",
  enum: "string",
  array: "array",
  map: "object",
  record: "object",
  union: "",
} as const;
const isNonFinite = (value: unknown) => value === "NaN" || value === "Infinity" || value === "-Infinity";
const isPrintable = (text: string) => !/[^ -~]/.test(text);
const logicalOf = (type: AvroType) => "logical" in type ? type.logical : undefined;

function jsonKind(value: Json): string {
  return value === null ? "null" : Array.isArray(value) ? "array" : isNumber(value) ? "number" : typeof value;
}

/** Returns whether a value has the right kind and range. Does not look inside strings, arrays and objects. */
function fits({ kind }: AvroType, value: Json): boolean {
  if (jsonKind(value) !== JSON_KINDS[kind]) return (kind === "float" || kind === "double") && isNonFinite(value);
  if (kind !== "int" && kind !== "long" || typeof value === "number" && value === (value | 0)) return true;
  const text = String(value);
  return /^-?\d{1,19}$/.test(text) && BigInt.asIntN(kind === "int" ? 32 : 64, BigInt(text)) === BigInt(text);
}

/** Returns whether Java accepts a default. Any branch of a union may match, and the content of strings is not checked. */
export function isValidDefault(type: AvroType, value: Json | undefined, walk: Walk): boolean {
  return value !== undefined && walk.into("", () => {
    walk.spend(1);
    if (type.kind === "union") return type.branches.some((branch) => isValidDefault(branch, value, walk));
    if (!fits(type, value)) return false;
    if ("items" in type) {
      const items = Object.values(value as JsonObject | Json[]);
      walk.spend(items.length);
      return items.every((item) => isValidDefault(type.items, item, walk));
    }
    for (const field of type.kind === "record" ? type.fields.values() : []) {
      const given = member(value as JsonObject, field.name);
      if (!isValidDefault(field.type, given === undefined ? field.default : given, walk)) return false;
    }
    return true;
  });
}

/**
 * Returns the branches that a value without a wrapper can mean. Those that show their values in this way come before the logical types
 * that only accept it.
 * @param text the value, if it is a string.
 */
function branchesFor({ branches }: UnionType, kind: string, text: string, walk: Walk): AvroType[] {
  walk.spend(branches.length / 8);
  const showing = branches.filter((branch) => {
    const logical = logicalOf(branch);
    if (logical === undefined) return JSON_KINDS[branch.kind] === kind;
    if (logical.shownAs !== kind) return false;
    // Parsing is slow, and needless if the only other branch is null.
    if (kind === "number" || branches.length === 2 && branches.some((other) => other.kind === "null")) return true;
    walk.spend(LOGICAL_STEPS);
    return typeof logical.parse(text) !== "string";
  });
  const accepts = (branch: AvroType) => kind === "string" || kind === (JSON_KINDS[branch.kind] === "number" ? "number" : "object");
  return showing.length > 0 ? showing : branches.filter((branch) => logicalOf(branch) && accepts(branch));
}

/** Returns the branch that an object with only this key selects. */
function namedBranch(union: UnionType, key: string | undefined, walk: Walk): AvroType | undefined {
  if (key === undefined || key === "null") return undefined;
  walk.spend(union.branches.length * (1 + key.length / CHARACTERS_PER_STEP) / 8);
  return union.branches.find((branch) => branch.name === key);
}

export function encode(type: AvroType, json: string): Uint8Array {
  if (json.length > JSON_LENGTH_MAX) throw new InvalidPayload(TOO_LARGE);
  return new Encoder().all(type, json);
}

/** Checks values and fills in defaults. A default has the form of the underlying type, and never a wrapper. */
class Encoder {
  readonly #walk = new Walk(InvalidPayload, TOO_LARGE);
  readonly #writer = new BinaryWriter();

  all(type: AvroType, json: string): Uint8Array {
    return this.#walk.into(rootPath(type), () => {
      const value = parseJson(json, InvalidPayload);
      // Confluent's serializers write no length if the whole schema is "bytes".
      if (type.kind === "bytes") return this.#bytes(type, value, false);
      this.#value(type, value, false);
      return this.#writer.written;
    });
  }

  #value(type: AvroType, value: Json, isDefault: boolean): void {
    const [walk, writer] = [this.#walk, this.#writer];
    walk.spend(1);
    if (type.kind === "union") return this.#union(type, value, isDefault);
    if (type.kind === "bytes") return writer.bytes(this.#bytes(type, value, isDefault));
    if (type.kind === "fixed") return writer.fixed(this.#bytes(type, value, isDefault));
    if ((type.kind === "int" || type.kind === "long") && type.logical && !isDefault && !isNumber(value)) {
      return writer.long(this.#parse(type.logical, value));
    }
    if (!fits(type, value)) throw this.#mismatch(describe(type), value);
    const text = typeof value === "string" || isNumber(value) ? value.toString() : "";
    walk.spend(text.length / CHARACTERS_PER_STEP);
    switch (type.kind) {
      case "record":
        return this.#record(type, value as JsonObject, isDefault);
      case "array":
      case "map":
        return this.#collection(type, value as Json[] | JsonObject, isDefault);
      case "enum":
        if (!type.symbols.has(text)) throw this.#mismatch(`one of ${show(type.names)}`, value);
        return writer.long(type.symbols.get(text)!);
      case "string":
        return this.#string(text);
      case "int":
      case "long":
        return writer.long(BigInt(text));
      case "float":
      case "double": {
        const number = type.kind === "float" ? Math.fround(Number(text)) : Number(text);
        if (!Number.isFinite(number) && !isNonFinite(value)) throw this.#mismatch(`a number in the range of ${type.kind}`, value);
        return writer.float(number, type.kind);
      }
      case "boolean":
        return writer.fixed(Uint8Array.of(value ? 1 : 0));
    }
  }

  #bytes(type: BytesType, given: Json, isDefault: boolean): Buffer {
    const logical = isDefault ? undefined : type.logical;
    const isWrapped = logical && isJsonObject(given) && Object.keys(given).join() === RAW;
    const value = isWrapped ? given[RAW]! : given;
    if (logical && !isWrapped && (typeof value !== "string" || isPrintable(value))) {
      // A short number can fill a huge fixed type.
      this.#walk.spend(type.kind === "fixed" ? type.size / CHARACTERS_PER_STEP : 0);
      return this.#parse(logical, value);
    }
    if (typeof value !== "string") throw this.#mismatch(describe(type), value);
    this.#walk.spend(value.length / CHARACTERS_PER_STEP);
    if (/[\u0100-\uffff]/.test(value)) throw this.#mismatch("one character from \\u0000 to \\u00ff for each byte", value);
    if (type.kind === "fixed" && value.length !== type.size) throw this.#mismatch(`${type.size} bytes`, value);
    return Buffer.from(value, "latin1");
  }

  #parse<Raw extends Buffer | bigint>(logical: Logical<Raw>, value: Json): Raw {
    const text = typeof value === "string" || isNumber(value) ? value.toString() : "";
    const raw = logical.parse(text);
    if (typeof raw === "string") throw this.#mismatch(raw, value);
    this.#walk.spend(LOGICAL_STEPS + text.length / 8 + (typeof raw === "bigint" ? 0 : Math.min(raw.length, 500) / 2));
    return raw;
  }

  #string(text: string): void {
    if (!text.isWellFormed()) throw this.#walk.error("the string has half of a surrogate pair: write valid Unicode");
    this.#writer.bytes(Buffer.from(text));
  }

  #collection(type: CollectionType, value: Json[] | JsonObject, isDefault: boolean): void {
    const count = Array.isArray(value) ? value.length : Object.keys(value).length;
    if (count > 0) this.#writer.long(count);
    for (const [key, item] of Array.isArray(value) ? value.entries() : Object.entries(value)) {
      if (typeof key === "string") {
        this.#walk.spend(3 + key.length / CHARACTERS_PER_STEP);
        this.#string(key);
      }
      this.#walk.into(key, () => this.#value(type.items, item, isDefault));
    }
    this.#writer.long(0);
  }

  #record(type: RecordType, value: JsonObject, isDefault: boolean): void {
    const walk = this.#walk;
    const unknown = isDefault ? undefined : Object.keys(value).find((key) => !type.fields.has(key));
    if (unknown !== undefined) throw walk.error(`the field ${show(unknown)} is unknown: use only ${show([...type.fields.keys()])}`);
    for (const field of type.fields.values()) {
      walk.into(field.name, () => {
        const given = member(value, field.name);
        if (given !== undefined) return this.#value(field.type, given, isDefault);
        if (isDefault ? field.default !== undefined : isValidDefault(field.type, field.default, walk)) {
          return this.#value(field.type, field.default!, true);
        }
        const problem = field.default === undefined ? "has no default" : `its default ${show(field.default)} is invalid`;
        throw walk.error(`the field is missing and ${problem}: add a value of ${describe(field.type)}`);
      });
    }
  }

  #union(union: UnionType, value: Json, isDefault: boolean): void {
    const walk = this.#walk;
    const write = (branch: AvroType, inner: Json) => {
      this.#writer.long(union.branches.indexOf(branch));
      this.#value(branch, inner, isDefault);
    };
    if (isDefault) return write(union.branches.find((branch) => isValidDefault(branch, value, walk))!, value);
    const keys = isJsonObject(value) ? Object.keys(value) : [];
    const named = keys.length === 1 && namedBranch(union, keys[0], walk);
    if (named) return write(named, (value as JsonObject)[named.name]!);
    const [first, second] = branchesFor(union, jsonKind(value), typeof value === "string" ? value : "", walk);
    if (!first) throw this.#mismatch(`one of ${describe(union)}`, value);
    if (second) {
      throw walk.error(`the value can be ${first.name} or ${second.name}: name the type, as in {"${first.name}": ${show(value)}}`);
    }
    write(first, value);
  }

  #mismatch(expected: string, value: Json): Error {
    return this.#walk.error(`expected ${expected}, but found ${show(value)}`);
  }
}

export function decode(type: AvroType, payload: Uint8Array): string {
  return new Decoder(payload).all(type);
}

class Decoder {
  readonly #walk = new Walk(InvalidPayload, TOO_LARGE);
  readonly #reader: BinaryReader;
  /** The key of the last record or map, if it had exactly one. */
  #onlyKey: string | undefined;

  constructor(payload: Uint8Array) {
    this.#reader = new BinaryReader(payload, (problem) => this.#malformed(problem));
  }

  all(type: AvroType): string {
    this.#walk.spend(this.#reader.remaining / CHARACTERS_PER_STEP);
    if (type.kind === "bytes") return this.#bytes(type, this.#take(this.#reader.remaining));
    const json = this.#walk.into(rootPath(type), () => this.#value(type));
    if (this.#reader.remaining > 0) throw this.#malformed("there are bytes after the end of the record");
    return json;
  }

  #value(type: AvroType): string {
    switch (type.kind) {
      case "record": {
        let json = "";
        for (const { name, type: inner } of type.fields.values()) {
          json += `${json && ","}${this.#quote(name)}:${this.#walk.into(name, () => this.#value(inner))}`;
          this.#onlyKey = name;
        }
        if (type.fields.size !== 1) this.#onlyKey = undefined;
        return `{${json}}`;
      }
      case "array":
      case "map":
        return this.#collection(type);
      case "union":
        return this.#union(type);
      case "enum":
        return this.#quote(this.#choice(type.names));
      case "string":
        return this.#quote(this.#string());
      case "bytes":
      case "fixed":
        return this.#bytes(type, this.#take(type.kind === "fixed" ? type.size : this.#reader.int()));
      case "float":
        this.#walk.spend(2);
        return printFloat(shortestFloat(this.#take(4).readFloatLE()));
      case "double":
        return printFloat(this.#take(8).readDoubleLE());
      case "int":
      case "long":
        return this.#integer(type);
      case "boolean":
        return String(this.#reader.byte() !== 0);
      case "null":
        return "null";
    }
  }

  #integer({ kind, logical }: IntegerType): string {
    this.#walk.spend(kind === "long" ? 1 : 0);
    const value = kind === "long" ? this.#reader.long() : this.#reader.int();
    return (logical && this.#print(logical, BigInt(value))) ?? String(value);
  }

  #bytes({ logical }: BytesType, bytes: Buffer): string {
    // A long number takes time to convert, even if it is invalid or only padding.
    this.#walk.spend(logical ? Math.min(bytes.length, 500) / 4 : 0);
    const json = logical && this.#print(logical, bytes);
    if (json !== undefined) return json;
    const text = bytes.toString("latin1");
    if (!logical) return this.#quote(text);
    this.#onlyKey = RAW;
    return isPrintable(text) ? `{"${RAW}":${this.#quote(text)}}` : this.#quote(text);
  }

  #print<Raw>(logical: Logical<Raw>, raw: Raw): string | undefined {
    const text = logical.print(raw);
    this.#walk.spend(LOGICAL_STEPS + (text?.length ?? 0) / 8);
    return text && logical.shownAs === "string" ? `"${text}"` : text;
  }

  #collection(type: CollectionType): string {
    let json = "";
    let length = 0;
    let key: string | undefined;
    for (let count = this.#reader.int(); count !== 0; count = this.#reader.int()) {
      // The size of the block follows a negative count.
      if (count < 0) this.#reader.int();
      for (const end = length + Math.abs(count); length < end; length++) {
        if (length > 0) json += ",";
        if (type.kind === "map") {
          key = this.#string();
          json += `${this.#quote(key)}:`;
        }
        json += this.#walk.into(key ?? length, () => this.#value(type.items));
      }
    }
    this.#onlyKey = length === 1 ? key : undefined;
    return type.kind === "map" ? `{${json}}` : `[${json}]`;
  }

  #union(union: UnionType): string {
    const branch = this.#choice(union.branches);
    const json = this.#value(branch);
    // Reading a character of a long object or array would copy its text at each level.
    const isSimple = logicalOf(branch) !== undefined || JSON_KINDS[branch.kind] === "number";
    const kind = !isSimple ? JSON_KINDS[branch.kind] : json[0] === '"' ? "string" : json[0] === "{" ? "object" : "number";
    const [first, second] = branchesFor(union, kind, kind === "string" ? json.slice(1, -1) : "", this.#walk);
    const isUnclear = first !== branch || second || kind === "object" && namedBranch(union, this.#onlyKey, this.#walk);
    return isUnclear ? `{${this.#quote(branch.name)}:${json}}` : json;
  }

  #choice<T>(choices: readonly T[]): T {
    const index = this.#reader.int();
    if (index < 0 || index >= choices.length) throw this.#malformed(`there is no branch or symbol with the index ${index}`);
    return choices[index]!;
  }

  #string(): string {
    const bytes = this.#take(this.#reader.int());
    if (!isUtf8(bytes)) throw this.#malformed("the string is not UTF-8");
    return bytes.toString();
  }

  #take(length: number): Buffer {
    this.#walk.spend(1);
    return this.#reader.take(length);
  }

  #quote(text: string): string {
    this.#walk.spend(text.length / CHARACTERS_PER_STEP);
    return JSON.stringify(text);
  }

  #malformed(problem: string): Error {
    return this.#walk.error(`${problem}: check that the producer used this schema`);
  }
}

function printFloat(value: number): string {
  return !Number.isFinite(value) ? `"${value}"` : Object.is(value, -0) ? "-0.0" : String(value);
}
