import { format } from "@cfworker/json-schema";
import { expect, test } from "bun:test";
import { InvalidPayload, InvalidSchema } from "../../../lib/formats/format.ts";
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

// The expected texts are those of Confluent's registry 8.3.1.
test.each([
  ['{"b":1,"10":2,"9":3,"b":4}', '{"b":4,"10":2,"9":3}', '{"10":2,"9":3,"b":4}'],
  ['{"required":["b","a"],"enum":[{"y":1,"x":2}]}', null, '{"enum":[{"x":2,"y":1}],"required":["b","a"]}'],
  ['{"a":[1e-07,1e22,1.0E-4,1.50e1,12e3,-0,-0.0,0.00000010]}', '{"a":[1E-7,1E+22,0.00010,15.0,1.2E+4,0,0.0,1.0E-7]}', null],
  ['{"a":[NaN,Infinity,-INF]}', '{"a":["NaN","Infinity","-Infinity"]}', null],
  [String.raw`{"a":"\u001f\/\\u001f\n"}`, String.raw`{"a":"\u001F/\\u001f\n"}`, null],
  ["{ } // rest", "{}", null],
])("canonical and normalized() print %s as Confluent does", (text, canonical, normalized) => {
  expect(parse(text).canonical).toBe(canonical ?? text);
  expect(parse(text).normalized()).toBe(normalized ?? canonical!);
});

test.each(["", "{", "{/**/}", '{"a":1,}', "[1,]", "[01]", '{"a" 1}', '"\\x"', '"a'])("parseJsonSchema() refuses the text %j", (text) => {
  expect(() => parse(text)).toThrow(InvalidSchema);
});

test.each<[unknown, string]>([
  ["[]", "# must be a schema"],
  [{ properties: { a: { type: "text" } } }, "#/properties/a/type must be one of"],
  [{ properties: { a: "string" } }, "#/properties/a must be a schema"],
  [{ required: true }, "#/required must be an array"],
  [{ exclusiveMinimum: true }, "must be a number"],
  [{ ...DRAFT_2020, items: [{}] }, "#/items must be a schema"],
  [{ ...DRAFT_2020, $defs: { unused: { title: 1 } } }, "#/$defs/unused/title must be"],
  [{ $ref: "#/x", x: { minLength: "1" } }, "#/x/minLength must be"],
  [{ $ref: 1 }, "#/$ref must be"],
  [{ $ref: "#%" }, "not a valid URL"],
  [{ $ref: "#a" }, "anchor"],
  [{ $ref: "http://127.0.0.1:1/a.json" }, "never downloaded"],
  [{ $ref: "#/__proto__" }, "does not exist"],
  [{ anyOf: [{ type: "null" }, {}, { not: { $ref: "#" } }] }, "refers to itself"],
])("%j has a defect, but works as a stored schema", (schema, message) => {
  const stored = parse(schema);
  expect(stored.defects()).toEqual([expect.stringContaining(message)]);
  expect(parse(stored.normalized()).problemsReading(stored, NAMES)).toEqual([]);
  expect(stored.decode(stored.encode("{}"))).toBe("{}");
});

test.each<unknown>([
  { $schema: "urn:unknown", "connect.index": [], minLength: -1, multipleOf: -1, oneOf: [], type: [], then: 1, pattern: "a++" },
  { $schema: "http://json-schema.org/schema#", minimum: 1, exclusiveMinimum: true },
  { definitions: { unused: { type: "text", items: { $ref: "missing" } } } },
  { $ref: "#/$defs/a", required: true, definitions: { a: {} } },
  { items: { $id: "inner.json", items: [{ $ref: "#/definitions/a+b/" }, { $ref: "#old" }] }, definitions: { "a b": { id: "#old" } } },
  { $ref: "http://json-schema.org/draft-07/schema#" },
])("%j has no defect, because Confluent accepts it", (schema) => {
  expect(parse(schema).defects()).toEqual([]);
});

test("a fault in a reference is no defect", () => {
  expect(parse({ $ref: "a#/x" }, { a: { x: { type: "text" } } }).defects()).toEqual([]);
});

test("a new version can correct a broken field, but the other fields are still compared", () => {
  for (const a of [{ type: "text" }, { $ref: "missing.json" }, "string"]) {
    expect(problems(closed({ a: string, b: string }), closed({ a, b: integer }))).toMatchObject([{ path: "#/b" }]);
  }
  const extending = (a: unknown) => ({ allOf: [{ $ref: "missing.json" }], properties: { a } });
  expect(problems(extending(string), extending(integer))).toMatchObject([{ path: "#/a" }]);
});

test("problemsReading() matches names with lookahead, and skips a pattern of another dialect", () => {
  const patternProperties = { "^(?!x)": string, "a++": string };
  expect(problems({ patternProperties, properties: { x: integer } }, { patternProperties, properties: { x: string } })).toHaveLength(1);
  expect(problems({ patternProperties, properties: { a: string } }, { patternProperties })).toEqual([]);
});

test.each<[unknown, unknown, unknown, string]>([
  [closed({ a: { items: integer } }), { a: [1] }, { a: [1, ""] }, '#/a/1 does not match "type"'],
  [closed({}), {}, { ["__proto__"]: 1 }, "#/__proto__ is not allowed"],
  [closed({ ["__proto__"]: string }), { ["__proto__"]: "" }, { ["__proto__"]: {} }, "#/__proto__ does not match"],
  [{ required: ["constructor"] }, { constructor: 1 }, {}, "constructor"],
  [{ pattern: "^\\u0061\\p{L}$", format: "email" }, "aé", "a1", "must match the pattern"],
  [{ pattern: "\\Qa" }, 1, "Qa", "use the syntax of JavaScript"],
  [{ minimum: 1, exclusiveMinimum: true }, 2, 1, "exclusiveMinimum"],
  [{ ...draft("-04"), minimum: 1, exclusiveMinimum: true, const: 9 }, 2, 1, "exclusiveMinimum"],
  [{ ...draft("-06"), const: 1, if: true, then: false }, 1, 2, "enum"],
  [{ $ref: "#a", maximum: 0, definitions: { a: { $id: "#a", ...integer } } }, 1, "", "type"],
  [{ ...DRAFT_2020, $ref: "#a", maximum: 0, $defs: { a: { $anchor: "a" } } }, 0, 1, "maximum"],
  [{ $ref: "#a", components: { list: [{ $id: "#a", ...integer }] } }, 1, "", "type"],
  [{ ...DRAFT_2020, $ref: "#a", components: { a: { $anchor: "a", items: { $ref: "#a" }, type: "array" } } }, [[]], [1], "#/0"],
  [{ pattern: "\\p{sc=Hrkt}" }, 1, "a", "pattern"],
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
  const short = { ...tree, maxItems: 1 };
  expect(() => parse({ ...DRAFT_2020, $ref: "short" }, { tree, short }).encode("[[1,2]]")).toThrow("#/0");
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
