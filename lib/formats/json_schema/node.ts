/** The form of a JSON schema that validation and comparison use: a graph with the keywords of draft 2020-12, without annotations. */
import { type Json, printJson, withSortedKeys } from "../json_text.ts";

export const TYPES = ["null", "boolean", "string", "integer", "number", "array", "object"] as const;
export type Type = typeof TYPES[number];

export const COUNTS = ["minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties"] as const;
export const BOUNDS = ["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"] as const;

type Optional<Key extends string, Value> = { [key in Key]?: Value };

/** `$ref` becomes a member of `allOf`, `const` becomes `enum`, and all dependencies become `dependentSchemas`. */
export type Keywords =
  & { type?: readonly Type[]; enum?: unknown[]; required?: string[]; pattern?: string; uniqueItems?: boolean }
  & Optional<typeof COUNTS[number] | typeof BOUNDS[number] | "multipleOf" | "minContains" | "maxContains", number>
  & Optional<"not" | "if" | "then" | "else" | "items" | "contains" | "unevaluatedItems", Node>
  & Optional<"additionalProperties" | "propertyNames" | "unevaluatedProperties", Node>
  & Optional<"allOf" | "anyOf" | "oneOf" | "prefixItems", Node[]>
  & Optional<"properties" | "patternProperties" | "dependentSchemas", Map<string, Node>>;

export class Node {
  hasDefault = false;
  /** Number of steps needed to read the keywords once. */
  weight = 1;
  /** Length of the longest chain of subschemas that apply to the same value. */
  height = 0;

  constructor(readonly keywords: Keywords) {}

  get acceptsAll(): boolean {
    return Object.keys(this.keywords).length === 0;
  }
}

export const ANYTHING: Node = new Node({});
/** Stands for the target of a `$ref` that cannot be resolved, or for a `type` that does not exist. */
export const UNKNOWN: Node = new Node({});
export const NOTHING: Node = new Node({ type: [] });

/** Returns the subschemas that apply to the value itself, not to its members. */
export function appliedInPlace({ keywords: k }: Node): Node[] {
  const single = [k.not, k.if, k.then, k.else].filter((node) => node !== undefined);
  return single.concat(k.allOf ?? [], k.anyOf ?? [], k.oneOf ?? [], [...k.dependentSchemas?.values() ?? []]);
}

/** Replaces a subschema that applies to the value itself with one that accepts all values. */
export function detach({ keywords: k }: Node, child: Node): void {
  for (const key of ["not", "if", "then", "else"] as const) if (k[key] === child) delete k[key];
  for (const list of [k.allOf, k.anyOf, k.oneOf]) list?.forEach((member, i) => list[i] = member === child ? ANYTHING : member);
  for (const [name, member] of k.dependentSchemas ?? []) if (member === child) k.dependentSchemas!.delete(name);
}

/** Returns the cached value of a key, and computes it on first use. */
export function cached<Key, Value>(cache: Map<Key, Value>, key: Key, compute: () => Value): Value {
  let value = cache.get(key);
  if (value === undefined) cache.set(key, value = compute());
  return value;
}

/** Returns a copy of a list whose order has no meaning, sorted by JSON text. */
export function sortedSet(values: Json[]): Json[] {
  if (values.length < 2) return values;
  const printed = values.map((value) => ({ value, text: printJson(withSortedKeys(value)) }));
  return printed.sort((a, b) => a.text < b.text ? -1 : Number(a.text > b.text)).map(({ value }) => value);
}

/** Limits the length of user input in a message. */
export function shortened(text: string): string {
  return text.length > 200 ? `${text.slice(0, 100)}…${text.slice(-100)}` : text;
}

/** A step takes roughly a microsecond. */
const STEPS_MAX = 100_000;

/** Limits the work of one call. */
export class Budget {
  #steps = 0;

  constructor(readonly Failure: new (message: string) => Error, readonly exhausted: string) {}

  spend(steps: number): void {
    // The negation also catches NaN.
    if (!((this.#steps += steps) <= STEPS_MAX)) throw new this.Failure(this.exhausted);
  }
}
