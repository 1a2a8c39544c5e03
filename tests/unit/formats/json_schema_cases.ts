/** Shared functions of the tests of JSON Schema, and hostile input that must end with an error. */
import type { ParsedSchema } from "../../../lib/formats/format.ts";
import { parseJsonSchema } from "../../../lib/formats/json_schema/mod.ts";

export const DRAFT_2020 = { $schema: "https://json-schema.org/draft/2020-12/schema" };

/** Parses a schema that is given as text or as a value. */
export function parse(schema: unknown, references: Record<string, unknown> = {}): ParsedSchema {
  const text = typeof schema === "string" ? schema : JSON.stringify(schema);
  return parseJsonSchema({
    type: "JSON",
    text,
    references: new Map(Object.entries(references).map(([name, json]) => [name, JSON.stringify(json)])),
  });
}

export const NAMES = { reader: "the new schema", writer: "version 1" };
export const problems = (reader: unknown, writer: unknown) => parse(reader).problemsReading(parse(writer), NAMES);
export const encode = (schema: unknown, value: unknown) => parse(schema).encode(JSON.stringify(value));
export const list = <T>(length: number, item: (i: number) => T): T[] => Array.from({ length }, (_, i) => item(i));
export const named = (length: number, item: (i: number) => unknown) => Object.fromEntries(list(length, (i) => [`p${i}`, item(i)]));

/** Returns a schema in which each definition refers to the next one. */
function chain(length: number, link: (next: unknown) => unknown, last: unknown): unknown {
  return { $ref: "#/$defs/p0", $defs: named(length + 1, (i) => i === length ? last : link({ $ref: `#/$defs/p${i + 1}` })) };
}

const doubling = (last: unknown) => chain(30, (next) => ({ anyOf: [next, next] }), last);
const nested = (type: string) => chain(2000, (items) => ({ items }), { type });
const deep = (inner: string) => "[".repeat(190) + inner + "]".repeat(190);
const STEPS = "too many steps";

export const HOSTILE: readonly [name: string, call: () => unknown, error: string][] = [
  ["a huge schema", () => parse({ title: "x".repeat(600_000) }), "characters"],
  ["a deep schema", () => parse('{"not":'.repeat(50_000)), "levels"],
  ["many subschemas", () => parse(`{"allOf":[${"{},".repeat(170_000)}{}]}`), "too many"],
  ["many properties", () => parse({ properties: named(18_000, () => ({ type: "string" })) }), "too many"],
  ["many long ids", () => parse({ $id: "x".repeat(2000) + "/", allOf: list(5000, (i) => ({ $id: `${i}` })) }), "too many"],
  [
    "many faults below a long name",
    () => parse({ properties: { ["x".repeat(300_000)]: { allOf: list(7000, () => ({ type: 1 })) } } }),
    "too many",
  ],
  [
    "schemas in the values of nested enums",
    () =>
      parse({
        ...list(90, () => 0).reduce((inner) => ({ enum: [1, inner] }), { x: list(200_000, () => 1) } as object),
        allOf: list(90, (i) => ({ $ref: `#${"/enum/1".repeat(i)}` })),
      }),
    "too many",
  ],
  ["a long chain", () => parse(chain(3000, (next) => next, {})), "levels"],
  ["exponential failures", () => encode(doubling(false), 1), STEPS],
  ["exponential reads of a string", () => encode(doubling({ minLength: 1 }), "x".repeat(500_000)), STEPS],
  ["exponential reads of an object", () => encode(doubling({}), named(2000, () => 1)), STEPS],
  ["exponential divisions", () => encode(doubling({ multipleOf: 3e-300 }), 1e300), STEPS],
  ["many alternatives for many items", () => encode({ items: { anyOf: list(500, (i) => ({ const: i })) } }, list(500, (i) => i)), STEPS],
  ["many unique items", () => encode({ uniqueItems: true }, list(20_000, (i) => i)), STEPS],
  ["many unique objects", () => encode({ uniqueItems: true }, list(2000, (i) => ({ i }))), STEPS],
  ["deep recursion", () => parse(chain(60, (next) => next, { items: { $ref: "#" } })).encode(deep("1")), STEPS],
  ["a deep and wide record", () => parse({}).encode(deep("{},".repeat(170_000) + "1")), "too many"],
  ["a huge record", () => parse({}).decode(new Uint8Array(2_000_000)), "bytes"],
  ["half a surrogate pair", () => encode({ additionalProperties: {} }, { "\ud800": 1 }), "Unicode"],
  ["a catastrophic pattern", () => encode({ pattern: "^(a+)+$" }, "a".repeat(50_000) + "!"), "must match"],
  [
    "a catastrophic pattern of names",
    () => encode({ patternProperties: { "^(a+)+$": {} }, additionalProperties: false }, { ["a".repeat(99) + "!"]: 1 }),
    "not allowed",
  ],
  [
    "a pattern with many states",
    () => encode({ items: { not: { pattern: "[ab]*a[ab]{500}[cd]" } } }, list(50, () => "a".repeat(1000))),
    STEPS,
  ],
  ["a pattern that expands", () => encode({ pattern: "a{1000}".repeat(200) }, ""), STEPS],
  ["patterns with empty groups", () => encode({ allOf: list(99, (i) => ({ pattern: `(${"()".repeat(400)}){1000}${i}` })) }, ""), STEPS],
  ["patterns with large classes", () => encode({ allOf: list(99, (i) => ({ pattern: `^[\\p{L}\\d]{1,400}-${i}$` })) }, ""), STEPS],
  [
    "patterns with optional parts",
    () =>
      encode({ allOf: list(99, (i) => ({ pattern: `^${list(400, (j) => String.fromCharCode(300 + 2 * j) + "?").join("")}${i}$` })) }, ""),
    STEPS,
  ],
  ["patterns that ignore case", () => encode({ anyOf: list(999, (i) => ({ pattern: `(?i)[${i}a-\u{10ffff}]` })) }, ""), STEPS],
  ["a catastrophic backreference", () => encode({ pattern: "^(a*)*\\1$" }, "a".repeat(99) + "!"), STEPS],
  ["nested lookaheads", () => encode({ pattern: "(?=.*(?=.*(?=.*!)))" }, "a".repeat(999)), STEPS],
  ["a pattern that repeats nothing", () => encode({ pattern: "(?:){99999999999}" }, ""), STEPS],
  ["a pattern with stacked repetitions", () => encode({ pattern: `(a${"?(?s)+(?s)".repeat(190)}){500}` }, ""), STEPS],
  [
    "an exponential comparison",
    () => problems({ type: "null" }, { allOf: list(40, () => ({ anyOf: [{ minimum: 1 }, { maximum: 0 }] })) }),
    "too complex",
  ],
  [
    "a quadratic comparison",
    () => problems({ anyOf: list(900, (i) => ({ required: [`a${i}`] })) }, { anyOf: list(900, (i) => ({ required: [`b${i}`] })) }),
    "too complex",
  ],
  ["a deep comparison", () => problems(nested("null"), nested("string")), "too complex"],
];
