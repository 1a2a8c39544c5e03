/**
 * Functions and constants for declaring the fields of a message: primitive types, arrays, structs and version ranges. They return plain
 * objects, from which the codecs are compiled and the TypeScript types inferred. Source: Kafka's message format notes, KIP-482 (tagged
 * fields).
 */
import type { Uuid } from "../ids.ts";
import type { Int64 } from "../int64.ts";
import { type Chunks, EXPLANATION_CHARS_MAX } from "../wire/mod.ts";

export type PrimitiveKind =
  | "bool"
  | "int8"
  | "int16"
  | "uint16"
  | "int32"
  | "int64"
  | "anyInt64"
  | "float64"
  | "uuid"
  | "string"
  | "bytes"
  | "records";

/** Declared type of a field. `Read` is the type of a decoded value, `Written` the type of a value to encode. */
export interface Type<Read, Written = Read> {
  readonly kind: PrimitiveKind | "array" | "struct";
  /** First version in which the value can be null. Absent if it never can. */
  readonly nullableSince?: number;
  /** Maximum length of a string in characters. The encoder shortens a longer string by cutting out the middle. */
  readonly charsMax?: number;
  /** Element type of an array. */
  readonly of?: AnyType;
  /** Fields of a struct, in wire order. */
  readonly fields?: Fields;
  /** `read` and `written` exist only for TypeScript's type inference. They are never set at runtime. */
  readonly read?: Read;
  readonly written?: (value: Written) => void;
}

/** A field that only some versions have, or that has a default. If `Optional` is true, the caller may omit the field when encoding. */
export interface Field<Read, Written, Optional extends boolean> {
  readonly kind: "field";
  readonly type: Type<Read, Written>;
  readonly since: number;
  readonly until: number;
  readonly tag: number | null;
  /** Default value. Used if the version does not have the field, or if the caller omits it. */
  readonly fallback?: Read;
  readonly optional: Optional;
}

// deno-lint-ignore no-explicit-any -- lists of fields contain fields of any type
export type AnyType = Type<any, any>;
// deno-lint-ignore no-explicit-any -- lists of fields contain fields of any type
export type AnyField = Field<any, any, boolean>;

/** Fields of a struct by name, in wire order. */
export type Fields = { readonly [name: string]: AnyType | AnyField };

type ReadOf<F> = F extends Field<infer Read, infer _W, infer _O> ? Read : F extends Type<infer Read, infer _> ? Read : never;
type WrittenOf<F> = F extends Field<infer _R, infer Written, infer _O> ? Written : F extends Type<infer _, infer Written> ? Written : never;
type OptionalNames<F extends Fields> = { [Name in keyof F]: F[Name] extends { readonly optional: true } ? Name : never }[keyof F];

/** Type of a decoded struct. Every field is set. Fields that are missing from the decoded version have their default values. */
export type ReadStruct<F extends Fields> = { readonly [Name in keyof F]: ReadOf<F[Name]> };
/** Type of a struct to encode. Fields with a declared default are optional. */
export type WrittenStruct<F extends Fields> =
  & { readonly [Name in Exclude<keyof F, OptionalNames<F>>]: WrittenOf<F[Name]> }
  & { readonly [Name in OptionalNames<F>]?: WrittenOf<F[Name]> };

export const bool: Type<boolean> = { kind: "bool" };
export const int8: Type<number> = { kind: "int8" };
export const int16: Type<number> = { kind: "int16" };
export const uint16: Type<number> = { kind: "uint16" };
export const int32: Type<number> = { kind: "int32" };
/** A 64-bit integer that always fits a JavaScript number, such as an offset or size. Values beyond ±(2^53 - 1) are rejected. */
export const int64: Type<number> = { kind: "int64" };
/** A 64-bit integer of any size, for values that clients choose freely. */
export const anyInt64: Type<Int64> = { kind: "anyInt64" };
export const float64: Type<number> = { kind: "float64" };
export const uuid: Type<Uuid> = { kind: "uuid" };
export const string: Type<string> = { kind: "string" };
/** An error message for humans. Shortened when encoded, because it may quote client input of any length. */
export const explanation: Type<string> = { kind: "string", charsMax: EXPLANATION_CHARS_MAX };
/** Bytes that the decoder copies, so that they remain valid when the request's buffer is reused. */
export const bytes: Type<Uint8Array> = { kind: "bytes" };
/** Record batches. Neither decoding nor encoding copies them: a decoded value is a view of the received bytes. */
export const records: Type<Uint8Array, Chunks> = { kind: "records" };

/** Returns a type that allows null from version `since` on. */
export function nullable<Read, Written>(type: Type<Read, Written>, since = 0): Type<Read | null, Written | null> {
  return { ...type, nullableSince: since } as Type<Read | null, Written | null>;
}

export function struct<F extends Fields>(fields: F): Type<ReadStruct<F>, WrittenStruct<F>> {
  return { kind: "struct", fields };
}

/** Declares an array. `of` is the element type, or the fields of a struct. */
export function array<Read, Written>(of: Type<Read, Written>): Type<readonly Read[], readonly Written[]>;
export function array<F extends Fields>(of: F): Type<readonly ReadStruct<F>[], readonly WrittenStruct<F>[]>;
export function array(of: AnyType | Fields): AnyType {
  return { kind: "array", of: isType(of) ? of : struct(of) };
}

/** Declares a field that all versions have, and that the caller may omit when encoding. */
export function optional<Read, Written>(type: Type<Read, Written>, fallback: NoInfer<Read>): Field<Read, Written, true> {
  return field(type, 0, Infinity, null, fallback);
}

/** Declares a field that exists from version `since` on. With a `fallback`, the caller may omit the field when encoding. */
export function since<Read, Written>(since: number, type: Type<Read, Written>, fallback: NoInfer<Read>): Field<Read, Written, true>;
export function since<Read, Written>(since: number, type: Type<Read, Written>): Field<Read, Written, false>;
export function since(since: number, type: AnyType, ...fallback: unknown[]): AnyField {
  return field(type, since, Infinity, null, ...fallback);
}

/** Declares a field that exists up to and including version `until`. With a `fallback`, the caller may omit the field when encoding. */
export function until<Read, Written>(until: number, type: Type<Read, Written>, fallback: NoInfer<Read>): Field<Read, Written, true>;
export function until<Read, Written>(until: number, type: Type<Read, Written>): Field<Read, Written, false>;
export function until(until: number, type: AnyType, ...fallback: unknown[]): AnyField {
  return field(type, 0, until, null, ...fallback);
}

/** Declares a field that exists from version `first` to `last`, both included. With a `fallback`, the caller may omit it when encoding. */
export function between<Read, Written>(
  first: number,
  last: number,
  type: Type<Read, Written>,
  fallback: NoInfer<Read>,
): Field<Read, Written, true>;
export function between<Read, Written>(first: number, last: number, type: Type<Read, Written>): Field<Read, Written, false>;
export function between(first: number, last: number, type: AnyType, ...fallback: unknown[]): AnyField {
  return field(type, first, last, null, ...fallback);
}

/** Declares a tagged field that exists from version `since` on. The field is sent only if its value differs from the default. */
export function tagged<Read, Written>(
  tag: number,
  since: number,
  type: Type<Read, Written>,
  ...fallback: [] | [NoInfer<Read>]
): Field<Read, Written, true> {
  return field(type, since, Infinity, tag, ...fallback) as Field<Read, Written, true>;
}

export function isType(declared: AnyType | AnyField | Fields): declared is AnyType {
  return typeof declared.kind === "string" && declared.kind !== "field";
}

function field<Read, Written>(
  type: Type<Read, Written>,
  since: number,
  until: number,
  tag: number | null,
  ...fallback: unknown[]
): Field<Read, Written, true> {
  const base = { kind: "field" as const, type, since, until, tag, optional: (tag !== null || fallback.length > 0) as true };
  return fallback.length > 0 ? { ...base, fallback: fallback[0] as Read } : base;
}
