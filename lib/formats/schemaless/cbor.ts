/** Converts CBOR to JSON, token by token, so that a declared length allocates nothing. Source: RFC 8949. */
import { Buffer } from "node:buffer";
import { type Token, Tokenizer, Type } from "cborg";
import { shortestFloat } from "../avro/java_json.ts";
import { checkDepth, checkValueCount, isoTime, keyJson, SCALAR_DECODERS, scalarJson, withItem } from "./scalars.ts";

const OPTIONS = { allowBigInt: true };
/** First bytes of items. */
const Head = { chunkedBytes: 0x5f, chunkedText: 0x7f, float: 0xfa, break: 0xff } as const;
const Tag = {
  isoTime: 0,
  epochTime: 1,
  bignum: 2,
  negativeBignum: 3,
  decimal: 4,
  uri: 32,
  uuid: 37,
  set: 258,
  date: 1004,
  cbor: 55799,
} as const;
/** Tags whose content needs no explanation. */
const HIDDEN_TAGS: ReadonlySet<number> = new Set([Tag.isoTime, Tag.uri, Tag.set, Tag.date, Tag.cbor]);
/** Maximum length of content that a tag converts. Printing a long number takes quadratic time. */
const CONVERTED_LENGTH_MAX = 100;

export function cborJson(bytes: Uint8Array): string {
  const reader = new CborReader(bytes);
  const json = reader.value(0);
  if (reader.head !== undefined) throw new RangeError("more bytes follow the first value");
  return json;
}

class CborReader {
  #tokens: Tokenizer;
  #count = 0;

  constructor(bytes: Uint8Array) {
    this.#tokens = new Tokenizer(bytes, OPTIONS);
  }

  get head(): number | undefined {
    return this.#tokens.data[this.#tokens.pos()];
  }

  value(depth: number): string {
    checkDepth(depth);
    const { head } = this;
    if (head === Head.chunkedText) return scalarJson(this.#chunks<string>(Type.string).join(""));
    if (head === Head.chunkedBytes) return scalarJson(Buffer.concat(this.#chunks<Uint8Array>(Type.bytes)));
    if (head === Head.break) throw new RangeError("a value is missing");
    const { type, value } = this.#next();
    const inner = () => this.value(depth + 1);
    if (type === Type.array) return `[${this.#items(value, inner).reduce(withItem, "")}]`;
    if (type === Type.map) return `{${this.#items(value, () => `${keyJson(inner())}:${inner()}`).reduce(withItem, "")}}`;
    if (type !== Type.tag) return scalarJson(head === Head.float ? shortestFloat(value) : value);
    const json = inner();
    return HIDDEN_TAGS.has(value) ? json : converted(value, json) ?? `{"tag":${value},"value":${json}}`;
  }

  #next(): Token {
    checkValueCount(++this.#count);
    return this.#tokens.next();
  }

  /** @param count infinite for items that end with a break. */
  #items<T>(count: number, read: () => T): T[] {
    const items: T[] = [];
    while (count === Infinity ? this.head !== Head.break : items.length < count) items.push(read());
    if (count === Infinity) this.#next();
    return items;
  }

  /** Reads a string of indefinite length. Jackson writes long texts in this form, but the library refuses its first byte. */
  #chunks<T>(type: Type): T[] {
    this.#tokens = new Tokenizer(this.#tokens.data.subarray(this.#tokens.pos() + 1), OPTIONS);
    return this.#items(Infinity, () => {
      const chunk = this.#next();
      if (chunk.type !== type) throw new RangeError("a string has a chunk of another type");
      return chunk.value as T;
    });
  }
}

/** Returns the JSON of a time, a large number or a UUID. Returns null for other tags, and for unexpected content. */
function converted(tag: number, json: string): string | null {
  if (json.length > CONVERTED_LENGTH_MAX) return null;
  if (tag === Tag.epochTime) {
    const seconds = Math.floor(Number(json));
    const time = isoTime(seconds, 1000 * Math.round(1e6 * (Number(json) - seconds)));
    return time && `"${time}"`;
  }
  if (tag === Tag.decimal) {
    const [, exponent, sign, digits] = /^\[(-?\d{1,2}),(-?)(\d+)\]$/.exec(json) ?? [];
    if (digits === undefined) return null;
    const point = Number(exponent);
    const padded = digits.padStart(1 - point, "0");
    return sign + (point < 0 ? `${padded.slice(0, point)}.${padded.slice(point)}` : digits + (point > 0 ? `e${point}` : ""));
  }
  const hasBytes = tag === Tag.bignum || tag === Tag.negativeBignum || tag === Tag.uuid;
  if (!hasBytes || !json.startsWith('"')) return null;
  const bytes = Uint8Array.fromBase64(json.slice(1, -1));
  if (tag === Tag.uuid) return SCALAR_DECODERS.uuid(bytes);
  const number = BigInt(`0x0${bytes.toHex()}`);
  return String(tag === Tag.bignum ? number : -1n - number);
}
