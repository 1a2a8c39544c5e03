import { format } from "@cfworker/json-schema";
import { expect, test } from "bun:test";
import { InvalidPayload, InvalidSchema } from "../../lib/formats/format.ts";
import { DRAFT_2020, encode, HOSTILE, list, named, NAMES, parse, problems } from "./json_schema_cases.ts";

const string = { type: "string" };
const integer = { type: "integer" };
const closed = (properties: unknown) => ({ type: "object", properties, additionalProperties: false });
const draft = (name: string) => ({ $schema: `http://json-schema.org/draft${name}/schema#` });

test("canonical is compact, and keeps order and numbers", () => {
  const text = '{"type":"number","maximum":9223372036854775807,"title":"é","x":{"b":1.0,"__proto__":{},"isLosslessNumber":true}}';
  expect(parse(text.replaceAll(",", " ,\n").replace("é", "\\u00e9")).canonical).toBe(text);
  expect(parse(parse(text).normalized()).canonical).toHaveLength(text.length);
});

test("normalized() sorts keys and sets, but not data", () => {
  const schema = {
    required: ["b", "a"],
    properties: { enum: { enum: [2, 1] } },
    default: { required: [2, 1] },
    dependencies: { a: ["c", "b"] },
  };
  expect(parse(schema).normalized()).toBe(
    '{"default":{"required":[2,1]},"dependencies":{"a":["b","c"]},"properties":{"enum":{"enum":[1,2]}},"required":["a","b"]}',
  );
});

test.each<[unknown, string]>([
  ["{", "not valid JSON"],
  ["[]", "# must be a schema"],
  [{ properties: { a: { type: "text" } } }, "#/properties/a/type must be one of"],
  [{ required: true }, "#/required must be an array"],
  [{ exclusiveMinimum: true }, "must be a number"],
  [{ ...DRAFT_2020, items: [{}] }, "#/items must be a schema"],
  [{ $ref: "#/x", x: { minLength: -1 } }, "#/x/minLength must be"],
  [{ $ref: "#%" }, "not a valid URL"],
  [{ $ref: "#a" }, "anchor"],
])("parseJsonSchema() refuses %j", (schema, message) => {
  expect(() => parse(schema)).toThrow(InvalidSchema);
  expect(() => parse(schema)).toThrow(message);
});

test.each<[unknown, unknown, unknown, string]>([
  [closed({ a: { items: integer } }), { a: [1] }, { a: [1, ""] }, '#/a/1 does not match "type"'],
  [closed({}), {}, { ["__proto__"]: 1 }, "#/__proto__ is not allowed"],
  [closed({ ["__proto__"]: string }), { ["__proto__"]: "" }, { ["__proto__"]: {} }, "#/__proto__ does not match"],
  [{ required: ["constructor"] }, { constructor: 1 }, {}, "constructor"],
  [{ pattern: "^\\u0061\\p{L}$", format: "email" }, "aé", "a1", "must match the pattern"],
  [{ pattern: "(?!a)" }, 1, "b", "without lookaround"],
  [{ ...draft("-04"), minimum: 1, exclusiveMinimum: true, const: 9 }, 2, 1, "exclusiveMinimum"],
  [{ ...draft("-06"), const: 1, if: true, then: false }, 1, 2, "enum"],
  [{ $ref: "#a", maximum: 0, definitions: { a: { $id: "#a", ...integer } } }, 1, "", "type"],
  [{ ...DRAFT_2020, $ref: "#a", maximum: 0, $defs: { a: { $anchor: "a" } } }, 0, 1, "maximum"],
  [{ ...draft("/2019-09"), $recursiveAnchor: true, type: "array", items: { $recursiveRef: "#" } }, [[]], [[1]], "#/0/0"],
  [{ ...DRAFT_2020, allOf: [{ properties: { a: {} } }], unevaluatedProperties: false }, { a: 1 }, { b: 1 }, "#/b"],
])("encode() validates with %j", (schema, good, bad, message) => {
  const formats = Object.keys(format);
  expect(parse(schema).decode(encode(schema, good))).toBe(JSON.stringify(good));
  expect(() => encode(schema, bad)).toThrow(InvalidPayload);
  expect(() => encode(schema, bad)).toThrow(message);
  expect(Object.keys(format)).toEqual(formats);
});

test("decode() keeps numbers, and needs only valid JSON", () => {
  expect(parse(string).decode(parse({}).encode("[ 9007199254740993, 1.0 ]"))).toBe("[9007199254740993,1.0]");
  for (const bytes of [[0x22, 0xff, 0x22], [0x7b], []]) expect(() => parse({}).decode(new Uint8Array(bytes))).toThrow(InvalidPayload);
});

test("references are resolved by name and by URL", () => {
  const order = (id: unknown) =>
    parse({ $id: "https://example.com/a/order.json", ...closed({ customer: { $ref: "customer.json" } }) }, {
      "https://example.com/id.json": { definitions: { id } },
      "customer.json": closed({ id: { $ref: "../id.json#/definitions/id" } }),
    });
  expect(() => order(string).encode('{"customer":{"id":1}}')).toThrow("#/customer/id");
  expect(order(string).problemsReading(order(integer), NAMES)).toMatchObject([{ rule: "TYPE_CHANGED", path: "#/customer/id" }]);
});

test("a dynamic reference uses the anchor of the main schema", () => {
  const tree = { $dynamicAnchor: "node", items: { $dynamicRef: "#node" } };
  expect(() => parse({ ...DRAFT_2020, $dynamicAnchor: "node", $ref: "tree", maxItems: 1 }, { tree }).encode("[[1,2]]")).toThrow("#/0");
  expect(() => parse({ ...DRAFT_2020, $ref: "tree" }, { tree, other: tree })).toThrow("several possible targets");
});

test.each<[string, unknown, unknown]>([
  ["PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL #/a", { properties: { a: string } }, {}],
  ["PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL #/a", closed({}), closed({ a: string })],
  ["ADDITIONAL_PROPERTIES_REMOVED #", closed({}), { type: "object" }],
  ["ADDITIONAL_PROPERTIES_REMOVED #", closed({ s1: string }), { ...closed({}), patternProperties: { "^s": string } }],
  ["REQUIRED_ATTRIBUTE_ADDED #/a", { required: ["a"] }, {}],
  ["DEPENDENCY_ADDED #/a", { dependencies: { a: ["b", "c"] } }, { dependencies: { a: ["b"] } }],
  ["TYPE_NARROWED #/*", { items: integer }, { items: { type: "number" } }],
  ["TYPE_NARROWED #/a", closed({ next: { $ref: "#" }, a: integer }), closed({ next: { $ref: "#" }, a: { type: "number" } })],
  ["TYPE_CHANGED #", string, { oneOf: [{ type: "null" }, string] }],
  ["ENUM_ARRAY_NARROWED #", { const: 1 }, { enum: [1, null] }],
  ["ENUM_ADDED #", { enum: ["a"] }, { ...string, maxLength: 1 }],
  ["MAX_LENGTH_DECREASED #", { maxLength: 1 }, { maxLength: 2 }],
  ["EXCLUSIVE_MINIMUM_ADDED #", { exclusiveMinimum: 1 }, { minimum: 1 }],
  ["MULTIPLE_OF_CHANGED #", { multipleOf: 0.3 }, { multipleOf: 0.1 }],
  ["PATTERN_ADDED #", { pattern: "(?!a)" }, {}],
  ["UNIQUE_ITEMS_ADDED #", { uniqueItems: true }, {}],
  ["ITEM_ADDED_TO_OPEN_CONTENT_MODEL #/1", { items: [string, string] }, { ...DRAFT_2020, prefixItems: [string] }],
  ["SUM_TYPE_NARROWED #", { oneOf: [string, integer] }, { type: ["null", "integer", "string"] }],
  ["MIN_LENGTH_ADDED #", { allOf: [string, { minLength: 1 }] }, { allOf: [string] }],
  ["NOT_CHANGED #", { not: { type: "number" } }, { not: integer }],
  ["UNEVALUATED_PROPERTIES_CHANGED #", { ...DRAFT_2020, allOf: [{}], unevaluatedProperties: false }, {}],
])("problemsReading() reports %s, and allows the reverse", (expected, narrow, wide) => {
  expect(problems(narrow, wide).map(({ rule, path }) => `${rule} ${path}`)).toEqual([expected]);
  expect(problems(wide, narrow)).toEqual([]);
});

test("problemsReading() allows a required property with a default, and a new alternative that may overlap", () => {
  expect(problems({ ...closed({ a: { ...string, default: "" } }), required: ["a"] }, closed({}))).toEqual([]);
  expect(problems({ oneOf: [{ required: ["a"] }, { required: ["b"] }] }, { oneOf: [{ required: ["a"] }] })).toEqual([]);
});

test("problemsReading() forgets results that relied on a failed comparison", () => {
  const [a, b] = [{ $ref: "#/$defs/a" }, { $ref: "#/$defs/b" }];
  const schema = (x: unknown, id: unknown) => ({ ...closed({ x, y: b }), $defs: { a: closed({ b, id }), b: closed({ a }) } });
  expect(problems(schema({ anyOf: [a, {}] }, string), schema(a, integer))).toMatchObject([{ path: "#/y/a/id" }]);
});

test("large ordinary schemas and records stay within the limits", () => {
  const wide = (count: number) => closed(named(count, () => ({ oneOf: [{ type: "null" }, string] })));
  const events = (count: number) => ({ oneOf: list(count, (i) => closed({ kind: { const: i }, ...named(10, () => string) })) });
  expect(problems(wide(1001), wide(1000))).toEqual([]);
  expect(problems(events(101), events(100))).toEqual([]);
  expect(problems({ enum: list(10_001, String) }, { enum: list(10_000, String) })).toEqual([]);
  expect(encode({ items: closed(named(10, () => string)) }, list(500, () => named(10, String))).length).toBeGreaterThan(40_000);
});

test.each([...HOSTILE])("JSON Schema refuses %s", (_, call, error) => {
  expect(call).toThrow(error);
});
