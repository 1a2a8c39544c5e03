/**
 * Converts between Avro records and plain JSON. Bytes are strings with one character per byte, as in Avro's JSON encoding. Logical types
 * appear as their underlying types. The value of a union is wrapped as `{"branch": value}` only if the branch would be unclear.
 */

import avsc from "avsc";
import { Buffer, isUtf8 } from "node:buffer";
import { InvalidPayload } from "../format.ts";
import { isJsonObject, type Json, type JsonObject, member, parseJson } from "../json_text.ts";
import { isNumber } from "./java_json.ts";
import {
  type AvroType,
  CHARACTERS_PER_STEP,
  type CollectionType,
  describe,
  type RecordType,
  rootPath,
  show,
  type UnionType,
  Walk,
} from "./types.ts";

const JSON_LENGTH_MAX = 1024 * 1024;
const TOO_LARGE = "the record is too large to convert between Avro and JSON: use a client with an Avro serializer";
/** Reads counts, lengths and indexes. avsc does not limit this type to 32 bits when it reads. */
const VARINT = avsc.Type.forSchema("int");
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

function branchesOfKind(union: UnionType, kind: string, walk: Walk): AvroType[] {
  walk.spend(union.branches.length / 8);
  return union.branches.filter((branch) => JSON_KINDS[branch.kind] === kind);
}

/** Returns the branch that an object with only this key selects. */
function namedBranch(union: UnionType, key: string | undefined, walk: Walk): AvroType | undefined {
  if (key === undefined || key === "null") return undefined;
  walk.spend(union.branches.length * (1 + key.length / CHARACTERS_PER_STEP) / 8);
  return union.branches.find((branch) => branch.name === key);
}

export function encode(type: AvroType, json: string): Uint8Array {
  if (json.length > JSON_LENGTH_MAX) throw new InvalidPayload(TOO_LARGE);
  const walk = new Walk(InvalidPayload, TOO_LARGE);
  const value = walk.into(rootPath(type), () => toAvsc(type, parseJson(json, InvalidPayload), false, walk));
  // Confluent's serializers write no length if the whole schema is "bytes".
  return type.kind === "bytes" ? value as Buffer : type.codec.toBuffer(value);
}

/** Checks a value, fills in defaults, and returns the form that avsc encodes. */
function toAvsc(type: AvroType, value: Json, isDefault: boolean, walk: Walk): unknown {
  if (type.kind === "union") return unionToAvsc(type, value, isDefault, walk);
  const mismatch = (expected: string) => walk.error(`expected ${expected}, but found ${show(value)}`);
  if (!fits(type, value)) throw mismatch(describe(type));
  const text = typeof value === "string" || isNumber(value) ? value.toString() : "";
  walk.spend(1 + text.length / CHARACTERS_PER_STEP);
  switch (type.kind) {
    case "record":
      return recordToAvsc(type, value as JsonObject, isDefault, walk);
    case "array":
      return (value as Json[]).map((item, index) => walk.into(index, () => toAvsc(type.items, item, isDefault, walk)));
    case "map": {
      const keys = Object.keys(value as JsonObject);
      for (const key of keys) walk.spend(3 + wellFormed(key, walk).length / CHARACTERS_PER_STEP);
      const convert = (key: string) => walk.into(key, () => toAvsc(type.items, (value as JsonObject)[key]!, isDefault, walk));
      return Object.fromEntries(keys.map((key) => [key, convert(key)]));
    }
    case "enum":
      if (!type.symbols.has(text)) throw mismatch(`one of ${show(type.names)}`);
      return type.symbols.get(text);
    case "bytes":
    case "fixed":
      if (/[\u0100-\uffff]/.test(text)) throw mismatch("one character from \\u0000 to \\u00ff for each byte");
      if (type.kind === "fixed" && text.length !== type.size) throw mismatch(`${type.size} bytes`);
      return Buffer.from(text, "latin1");
    case "string":
      return wellFormed(text, walk);
    case "long":
      walk.spend(1);
      return BigInt(text);
    case "int":
    case "float":
    case "double": {
      const number = type.kind === "float" ? Math.fround(Number(text)) : Number(text);
      if (!Number.isFinite(number) && !isNonFinite(value)) throw mismatch(`a number in the range of ${type.kind}`);
      return number;
    }
    default:
      return value;
  }
}

function wellFormed(text: string, walk: Walk): string {
  if (!text.isWellFormed()) throw walk.error("the string has half of a surrogate pair: write valid Unicode");
  return text;
}

function recordToAvsc(type: RecordType, value: JsonObject, isDefault: boolean, walk: Walk): unknown {
  const unknown = isDefault ? undefined : Object.keys(value).find((key) => !type.fields.has(key));
  if (unknown !== undefined) throw walk.error(`the field ${show(unknown)} is unknown: use only ${show([...type.fields.keys()])}`);
  const record: Record<string, unknown> = {};
  for (const field of type.fields.values()) {
    record[field.key] = walk.into(field.name, () => {
      const given = member(value, field.name);
      if (given !== undefined) return toAvsc(field.type, given, isDefault, walk);
      if (field.default === undefined) throw walk.error(`the field is missing and has no default: add a value of ${describe(field.type)}`);
      return toAvsc(field.type, field.default, true, walk);
    });
  }
  return record;
}

function unionToAvsc(union: UnionType, value: Json, isDefault: boolean, walk: Walk): unknown {
  const wrap = (branch: AvroType, inner: Json) => {
    walk.spend(2);
    return branch.kind === "null" ? null : { [branch.codec.branchName!]: toAvsc(branch, inner, isDefault, walk) };
  };
  if (isDefault) return wrap(union.branches.find((branch) => isValidDefault(branch, value, walk))!, value);
  const keys = isJsonObject(value) ? Object.keys(value) : [];
  const named = keys.length === 1 && namedBranch(union, keys[0], walk);
  if (named) return wrap(named, (value as JsonObject)[named.name]!);
  const [first, second] = branchesOfKind(union, jsonKind(value), walk);
  if (!first) throw walk.error(`expected one of ${describe(union)}, but found ${show(value)}`);
  if (second) throw walk.error(`the value can be ${first.name} or ${second.name}: name the type, as in {"${first.name}": ${show(value)}}`);
  return wrap(first, value);
}

export function decode(type: AvroType, payload: Uint8Array): string {
  return new Decoder(payload).all(type);
}

/** Reads single values with avsc. Loops over records, arrays and maps itself, because avsc trusts every count. */
class Decoder {
  readonly #walk = new Walk(InvalidPayload, TOO_LARGE);
  readonly #bytes: Buffer;
  #offset = 0;
  /** The key of the last record or map, if it had exactly one. */
  #onlyKey: string | undefined;

  constructor(payload: Uint8Array) {
    this.#bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.length);
  }

  all(type: AvroType): string {
    this.#walk.spend(this.#bytes.length / CHARACTERS_PER_STEP);
    if (type.kind === "bytes") return this.#quote(this.#bytes.toString("latin1"));
    const json = this.#walk.into(rootPath(type), () => this.#value(type));
    if (this.#offset < this.#bytes.length) throw this.#malformed("there are bytes after the end of the record");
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
        return this.#quote(this.#take(type.kind === "fixed" ? type.size : this.#int()).toString("latin1"));
      case "float":
      case "double":
        this.#walk.spend(type.kind === "float" ? 3 : 1);
        return printFloat(this.#read(type.codec) as number, type.kind);
      case "int":
        return String(this.#int());
      case "long":
        this.#walk.spend(1);
        return String(this.#read(type.codec));
      default:
        return String(this.#read(type.codec));
    }
  }

  #collection(type: CollectionType): string {
    let json = "";
    let length = 0;
    let key: string | undefined;
    for (let count = this.#int(); count !== 0; count = this.#int()) {
      // The size of the block follows a negative count.
      if (count < 0) this.#int();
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
    const kind = JSON_KINDS[branch.kind];
    const isUnclear = branchesOfKind(union, kind, this.#walk).length > 1 || kind === "number" && json.startsWith('"') ||
      kind === "object" && namedBranch(union, this.#onlyKey, this.#walk);
    return isUnclear ? `{${this.#quote(branch.name)}:${json}}` : json;
  }

  #choice<T>(choices: readonly T[]): T {
    const index = this.#int();
    if (index < 0 || index >= choices.length) throw this.#malformed(`there is no branch or symbol with the index ${index}`);
    return choices[index]!;
  }

  #string(): string {
    const bytes = this.#take(this.#int());
    if (!isUtf8(bytes)) throw this.#malformed("the string is not UTF-8");
    return bytes.toString();
  }

  #take(length: number): Buffer {
    this.#walk.spend(1);
    if (length < 0 || length > this.#bytes.length - this.#offset) throw this.#malformed(`the record has no room for ${length} bytes`);
    this.#offset += length;
    return this.#bytes.subarray(this.#offset - length, this.#offset);
  }

  #int(): number {
    const value = this.#read(VARINT) as number;
    if (value !== (value | 0)) throw this.#malformed("a number or count has more than 32 bits");
    return value;
  }

  #read(codec: avsc.Type): unknown {
    const { value, offset } = codec.decode(this.#bytes, this.#offset);
    if (offset < 0) throw this.#malformed("the record ends too early");
    const length = offset - this.#offset;
    if (length > 10 || length === 10 && this.#bytes[offset - 1]! > 1) throw this.#malformed("a number has more than 64 bits");
    this.#offset = offset;
    return value;
  }

  #quote(text: string): string {
    this.#walk.spend(text.length / CHARACTERS_PER_STEP);
    return JSON.stringify(text);
  }

  #malformed(problem: string): Error {
    return this.#walk.error(`${problem}: check that the producer used this schema`);
  }
}

/** Returns a short text that encodes to the same bits: 0.1 instead of 0.10000000149011612 for a float. */
function printFloat(value: number, kind: "float" | "double"): string {
  if (!Number.isFinite(value)) return `"${value}"`;
  if (Object.is(value, -0)) return "-0.0";
  for (let digits = 6; kind === "float" && digits <= 9; digits++) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return String(short);
  }
  return String(value);
}
