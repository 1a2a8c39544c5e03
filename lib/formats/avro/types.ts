/** Parsed Avro types, and the limit on the work with them. Source: Apache Avro specification 1.12. */

import type { Buffer } from "node:buffer";
import { type Json, type JsonObject, printJson } from "../json_text.ts";
import type { Logical } from "./logical.ts";

interface Common {
  /** The full name of a named type, otherwise the kind. Identifies a branch of a union. */
  readonly name: string;
  /** The attributes that the specification does not reserve, as `parseSchemaJson` returns them. */
  readonly properties?: JsonObject;
}

export interface Named extends Common {
  readonly shortName: string;
  /** Full names. */
  readonly aliases: ReadonlySet<string>;
  readonly doc: string | undefined;
  readonly properties: JsonObject;
}

export interface Field {
  readonly name: string;
  readonly type: AvroType;
  readonly aliases: readonly string[];
  /** In a stored schema, it may not match the type. */
  readonly default: Json | undefined;
  /** The default as `parseSchemaJson` returns it. */
  readonly writtenDefault: Json | undefined;
  readonly doc: string | undefined;
  readonly order: string;
  readonly properties: JsonObject;
}

const PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"] as const;
export const isPrimitive = (name: string): name is typeof PRIMITIVES[number] => (PRIMITIVES as readonly string[]).includes(name);

export type RecordType = Named & { readonly kind: "record"; readonly isError: boolean; readonly fields: ReadonlyMap<string, Field> };
/** `symbols` maps each symbol to its index, and `names` lists the symbols by index. */
export type EnumType = Named & {
  readonly kind: "enum";
  readonly symbols: ReadonlyMap<string, number>;
  readonly names: readonly string[];
  readonly default: string | undefined;
};
type FixedType = Named & { readonly kind: "fixed"; readonly size: number; readonly logical: Logical<Buffer> | undefined };
export type NamedType = RecordType | EnumType | FixedType;
export type BytesType = FixedType | Common & { readonly kind: "bytes"; readonly logical?: Logical<Buffer> | undefined };
export type IntegerType = Common & { readonly kind: "int" | "long"; readonly logical?: Logical<bigint> | undefined };
export type UnionType = Common & { readonly kind: "union"; readonly branches: readonly AvroType[] };
export type CollectionType = Common & { readonly kind: "array" | "map"; readonly items: AvroType };
export type AvroType =
  | Common & { readonly kind: "null" | "boolean" | "float" | "double" | "string" }
  | IntegerType
  | BytesType
  | NamedType
  | UnionType
  | CollectionType;

/** Returns the full name. A name that starts with its only dot has no namespace. */
export function qualify(name: string, space: string): string {
  return (name.includes(".") ? name : `${space}.${name}`).replace(/^\.(?=[^.]*$)/, "");
}

export function split(name: string): [space: string, shortName: string] {
  const dot = name.lastIndexOf(".");
  return [name.slice(0, Math.max(dot, 0)), name.slice(dot + 1)];
}

/** A step takes about as long as decoding one number. */
const STEPS_MAX = 200_000;
const DEPTH_MAX = 400;
export const CHARACTERS_PER_STEP = 32;

/** Limits the steps and the recursion of one call, and knows the current field for error messages. */
export class Walk {
  readonly #Failure: new (message: string) => Error;
  readonly #tooLarge: string;
  readonly #path: (string | number)[] = [];
  #steps = 0;

  constructor(Failure: new (message: string) => Error, tooLarge: string) {
    this.#Failure = Failure;
    this.#tooLarge = tooLarge;
  }

  get path(): string {
    return pathText(this.#path);
  }

  spend(steps: number): void {
    this.#steps += steps;
    if (this.#steps > STEPS_MAX) throw new this.#Failure(this.#tooLarge);
  }

  /** Runs `visit` one level deeper. An empty `part` does not appear in the path. */
  into<T>(part: string | number, visit: () => T): T {
    this.spend(1);
    if (this.#path.push(part) > DEPTH_MAX) throw this.error(`there are more than ${DEPTH_MAX} levels: use less nesting`);
    const result = visit();
    this.#path.pop();
    return result;
  }

  error(message: string): Error {
    return this.laterError(message)();
  }

  /** Remembers the current field for an error that may never be needed. */
  laterError(message: string): () => Error {
    const parts = [...this.#path];
    return () => new this.#Failure([pathText(parts), message].filter((part) => part !== "").join(": "));
  }
}

function pathText(parts: readonly (string | number)[]): string {
  const path = parts.map((part) => typeof part === "number" ? `[${part}]` : part && `.${part}`).join("").replace(/^\./, "");
  return path.length > 200 ? `${path.slice(0, 100)}…${path.slice(-100)}` : path;
}

/** Returns the first part of all paths. */
export function rootPath(type: AvroType): string {
  return "shortName" in type ? type.shortName : type.kind;
}

/** Returns a type for a message. */
export function describe(type: AvroType): string {
  if (type.kind === "union") return show(type.branches.slice(0, 50).map((branch) => branch.name));
  return "shortName" in type ? `${type.kind} ${type.name}` : type.kind;
}

/** Returns a value for a message. */
export function show(value: unknown): string {
  const text = value === undefined ? "nothing" : printJson(value);
  return text.length > 120 ? `${text.slice(0, 120)}…` : text;
}
