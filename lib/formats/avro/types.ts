/** Parsed Avro types, and the limit on the work with them. Source: Apache Avro specification 1.12. */

import type avsc from "avsc";
import { type Json, printJson } from "../json_text.ts";

interface Common {
  /** The full name of a named type, otherwise the kind. Identifies a branch of a union. */
  readonly name: string;
  readonly codec: avsc.Type;
}

export interface Named extends Common {
  readonly shortName: string;
  /** Full names. */
  readonly aliases: ReadonlySet<string>;
}

export interface Field {
  readonly name: string;
  /** The name in the values of avsc. */
  readonly key: string;
  readonly type: AvroType;
  readonly aliases: readonly string[];
  readonly default: Json | undefined;
}

export const PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"] as const;
export type RecordType = Named & { readonly kind: "record"; readonly fields: ReadonlyMap<string, Field> };
/** `symbols` maps each symbol to its name in avsc, and `names` lists the symbols by index. */
export type EnumType = Named & {
  readonly kind: "enum";
  readonly symbols: ReadonlyMap<string, string>;
  readonly names: readonly string[];
  readonly hasDefault: boolean;
};
export type UnionType = Common & { readonly kind: "union"; readonly branches: readonly AvroType[] };
export type CollectionType = Common & { readonly kind: "array" | "map"; readonly items: AvroType };
export type AvroType =
  | Common & { readonly kind: typeof PRIMITIVES[number] }
  | Named & { readonly kind: "fixed"; readonly size: number }
  | RecordType
  | EnumType
  | UnionType
  | CollectionType;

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
    const path = this.#path.map((part) => typeof part === "number" ? `[${part}]` : part && `.${part}`).join("").replace(/^\./, "");
    return path.length > 200 ? `${path.slice(0, 100)}…${path.slice(-100)}` : path;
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
    return new this.#Failure(this.path === "" ? message : `${this.path}: ${message}`);
  }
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
