import { expect, test } from "bun:test";
import fc from "fast-check";
import { parseAvro } from "../../../lib/formats/avro/mod.ts";
import { InvalidPayload, InvalidSchema } from "../../../lib/formats/format.ts";

const parseText = (text: string, references: [string, string][] = []) => parseAvro({ type: "AVRO", text, references: new Map(references) });
const parse = (schema: unknown) => parseText(JSON.stringify(schema));
const record = (name: string, ...fields: unknown[]) => ({ type: "record", name, fields });
const field = (name: string, type: unknown, rest = {}) => ({ name, type, ...rest });
const order = (type: unknown, rest = {}) => record("Order", field("f", type, rest));
const array = (items: unknown) => ({ type: "array", items });
const map = (values: unknown) => ({ type: "map", values });
const enumOf = (...symbols: string[]) => ({ type: "enum", name: "E", symbols });
const fixed = (size: unknown) => ({ type: "fixed", name: "F", size });
const times = <T>(length: number, make: (index: number) => T) => Array.from({ length }, (_, index) => make(index));
const problems = (reader: unknown, writer: unknown) =>
  parse(reader).problemsReading(parse(writer), { reader: "the new schema", writer: "version 1" });
/** Has 2^depth leaves. */
const doubling = (depth: number, rest = {}): unknown =>
  depth === 0 ? record("R0") : record(`R${depth}`, field("a", doubling(depth - 1, rest), rest), field("b", `R${depth - 1}`, rest));
const INJECTION = "x'];throw 1;//";

function expectError(run: () => unknown, type: typeof InvalidSchema | typeof InvalidPayload, message: string): void {
  expect(run).toThrow(type);
  expect(run).toThrow(message);
}

test("parseAvro() keeps references as names", () => {
  const references: [string, string][] = [["E", JSON.stringify(enumOf("A"))], ["n.C", JSON.stringify(record("n.C", field("e", "E")))]];
  const schema = parseText(JSON.stringify(record("n.O", field("c", { type: "n.C" }))), references);
  expect(schema.canonical).toBe('{"type":"record","name":"O","namespace":"n","fields":[{"name":"c","type":"C"}]}');
  expect(schema.decode(Uint8Array.of(0))).toBe('{"c":{"e":"A"}}');
  expect(parseText('[ "n.C", "E" ]', references).canonical).toBe('["n.C","E"]');
});

test("normalized() sorts properties and aliases, but not symbols", () => {
  expect(parse({ z: { b: 1, a: 2 }, y: 1, aliases: ["D", "C"], ...enumOf("B", "A") }).normalized())
    .toBe('{"type":"enum","name":"E","symbols":["B","A"],"y":1,"z":{"a":2,"b":1},"aliases":["C","D"]}');
});

test.each<[string, unknown]>([
  ['Order.f: the type "constructor" is unknown', order("constructor")],
  ["Order.f: expected a type, but found null", order([null])],
  ["Order.f: duplicate union branch", order(["long", "long"])],
  ["Order.f: invalid F size", order(fixed(-1))],
  ["already exists", order(order("int"))],
  ['two fields have the name "a"', record("R", field("a", "int"), field("a", "int"))],
  ['another type "E" already exists', record("R", field("a", enumOf("A")), field("b", enumOf("B")))],
  ["Order.f: a union contains a union", order([["int"]])],
  ['Order.f: the order "up" is unknown', order("int", { order: "up" })],
  ["use distinct symbols", enumOf("A", "A")],
  // The canonical text nests each definition in the one before.
  ["levels", times(100, (i) => record(`R${i}`, field("next", i < 99 ? `R${i + 1}` : "int")))],
  ["characters: shorten", order("int", { doc: "x".repeat(600_000) })],
  ["levels", times(300, () => 0).reduce<unknown>(array, "int")],
  ["too many", times(5000, (i) => record(`R${i}`))],
  ["too many", record("R", ...times(15_000, (i) => field(`f${i}`, "int")))],
  ["too many", { ...record(`${"n".repeat(900)}.R`), aliases: times(50_000, (i) => `a${i}`) }],
])("parseAvro() refuses case %#: %s", (message, schema) => expectError(() => parse(schema), InvalidSchema, message));

test.each<[string, unknown]>([
  ['Order.f: the default null does not match string: use a union with "null"', order("string", { default: null })],
  ["Order.f: the default 1 does not match any branch", order(["null", "string"], { default: 1 })],
  ['E: the default "B" is not a symbol', { ...enumOf("A"), default: "B" }],
  ["invalid name", record(INJECTION)],
  ["invalid field name", record("R", field(INJECTION, "int"))],
  ["invalid symbol", enumOf(INJECTION)],
  ["levels", order("Order", { default: {} })],
  ["too many", doubling(40, { default: {} })],
])("defects() reports case %#: %s", (message, schema) => {
  expect(parse(schema).defects()).toEqual([expect.stringContaining(message)]);
  expect(parse(schema).canonical).toBe(JSON.stringify(schema));
});

test("a schema with a wrong default can be used and corrected", () => {
  const [stored, corrected] = [order("string", { default: null }), order(["null", "string"], { default: null })];
  expect(parse(stored).decode(parse(stored).encode('{"f":"a"}'))).toBe('{"f":"a"}');
  expectError(() => parse(stored).encode("{}"), InvalidPayload, "Order.f: the field is missing and its default null is invalid");
  expect(problems(corrected, stored)).toEqual([]);
  expect(problems(stored, record("Order"))).toEqual([]);
  expect(parse(corrected).defects()).toEqual([]);
  expect(parseText('["null","Order"]', [["Order", JSON.stringify(stored)]]).defects()).toEqual([]);
});

test("problemsReading() ignores the default of an enum if it is not a symbol", () => {
  expect(problems({ ...enumOf("A"), default: "C" }, enumOf("A", "B"))).toHaveLength(1);
});

// The expected texts in the next tests are those of Confluent Schema Registry 8.3.1.
const withField = (rest: string) => `{"type":"record","name":"R","namespace":"n","fields":[{"name":"f","type":${rest}}]}`;

test.each([
  ['"double","default":0', '"double","default":0.0'],
  ['"float","default":16777217', '"float","default":1.6777216E7'],
  ['"double","default":4.9e-324', '"double","default":4.9E-324'],
  ['["double","null"],"default":1', '["double","null"],"default":1.0'],
  ['["null","string"],"default":"A"', '["null","string"]'],
  ['"bytes","default":"€"', '"bytes","default":"?"'],
  [
    '{"type":"map","values":"float"},"default":{"2":1,"10":2}',
    '{"type":"map","values":"float"},"default":{"10":2.0,"2":1.0}',
  ],
  [
    '{"type":"bytes","scale":0,"a":1,"precision":4,"logicalType":"decimal"}',
    '{"type":"bytes","logicalType":"decimal","precision":4,"a":1,"scale":0}',
  ],
  ['{"type":"long","logicalType":"date","a":1}', '{"type":"long","a":1,"logicalType":"date"}'],
  ['{"type":"error","name":"S","namespace":"","doc":"","fields":[]}', '{"type":"record","name":"S","fields":[]}'],
])("normalized() converts %s", (written, expected) => {
  expect(parseText(withField(written)).normalized()).toBe(withField(expected));
  expect(parseText(withField(expected)).normalized()).toBe(withField(expected));
});

test("parseAvro() keeps the order of keys that are numbers", () => {
  const text = withField('{"type":"map","values":"int"},"default":{"a":1,"7":2},"z":1,"3":2');
  expect(parseText(text).canonical).toBe(text);
  expect(JSON.parse(parseText(text).decode(parseText(text).encode("{}")))).toEqual({ f: { a: 1, 7: 2 } });
});

test("parseAvro() accepts a type before its definition, and an equal second definition", () => {
  const expected = JSON.stringify(record("R", field("a", enumOf("A")), field("b", "E")));
  expect(parse(record("R", field("a", "E"), field("b", enumOf("A")))).canonical).toBe(expected);
  expect(parse(record("R", field("a", enumOf("A")), field("b", enumOf("A")))).canonical).toBe(expected);
});

test("formatted() resolves references, and the canonical text repeats only their inner types", () => {
  const address = record("Address", field("kind", enumOf("A")));
  const references: [string, string][] = [["Address", JSON.stringify(address)]];
  const user = parseText(JSON.stringify(record("User", field("home", "Address"), field("work", "Address"))), references);
  expect(user.formatted("resolved")).toBe(JSON.stringify(record("User", field("home", address), field("work", "Address"))));
  expect(user.formatted("serialized")).toBeUndefined();
  expect(parseText(user.formatted("resolved")!, references).canonical).toBe(user.canonical);
  expect(parseText('["null","E"]', references).canonical).toBe(JSON.stringify(["null", enumOf("A")]));
});

test.each<[string, unknown, unknown]>([
  ["READER_FIELD_MISSING_DEFAULT_VALUE", order("int"), record("Order")],
  ["TYPE_MISMATCH", order(array("int")), order(array("long"))],
  ["NAME_MISMATCH", order(record("A")), order(record("B"))],
  ["FIXED_SIZE_MISMATCH", order(fixed(1)), order(fixed(2))],
  ["MISSING_ENUM_SYMBOLS", order(["null", enumOf("A")]), order(["null", enumOf("A", "B")])],
  ["MISSING_UNION_BRANCH", order(["null", "int"]), order("string")],
  ["AMBIGUOUS_FIELD_ALIAS", order("int", { aliases: ["g"] }), record("Order", field("f", "int"), field("g", "int"))],
])("problemsReading() reports %s", (rule, reader, writer) => {
  expect(problems(reader, writer)).toEqual([{ rule, path: "Order.f", message: expect.stringContaining("version 1") }]);
});

test("problemsReading() limits its work", () => {
  expect(problems(doubling(40), doubling(40))).toEqual([]);
  expect(problems(record("R", ...times(99, (i) => field(`f${i}`, "int"))), record("R"))).toHaveLength(20);
  const union = (space: string) => times(300, (i) => record(`${space}${i}.R`, field(`f${i}`, "int")));
  expectError(() => problems(union("a"), union("b")), InvalidSchema, "too complex");
});

test.each<[string, unknown, string]>([
  ["-9223372036854775808", "long", "ffffffffffffffffff01"],
  ["9007199254740993", ["null", "long"], "028280808080808020"],
  ["0.1", "float", "cdcccc3d"],
  ['{"float":"Infinity"}', ["string", "float"], "020000807f"],
  ['{"long":1}', ["int", "long"], "0202"],
  ['{"a":1}', ["int", map("int")], "020202610200"],
  ['{"map":{"int":1}}', ["int", map("int")], "020206696e740200"],
  ['"ÿ"', "bytes", "ff"],
  ['{"f":"ÿ"}', order("bytes"), "02ff"],
  ['{"__proto__":1}', map("int"), "02125f5f70726f746f5f5f0200"],
  ['{"__proto__":{"__proto__":"__proto__"}}', ["null", record("__proto__", field("__proto__", enumOf("__proto__")))], "0200"],
  ['{"größe":1}', [record(`${INJECTION}.R`, field("größe", "int"))], "0002"],
])("encode() and decode() convert %s", (json, schema, hex) => {
  expect(Buffer.from(parse(schema).encode(json)).toString("hex")).toBe(hex);
  expect(parse(schema).decode(Buffer.from(hex, "hex"))).toBe(json);
});

test("encode() fills in defaults and accepts wrapped unions", () => {
  const schema = parse(order(["null", "string", "bytes", "int"], { default: INJECTION }));
  expect(JSON.parse(schema.decode(schema.encode("{}")))).toEqual({ f: { string: INJECTION } });
  expect(schema.decode(schema.encode('{"f":{"int":1}}'))).toBe('{"f":1}');
});

test.each<[string, unknown, string]>([
  ['Order: the field "g" is unknown', order("int"), '{"f":1,"g":2}'],
  ["Order.f: the field is missing", order("int"), "{}"],
  ["Order.f[1]: expected int", order(array("int")), '{"f":[1,2147483648]}'],
  ["expected long", "long", "9223372036854775808"],
  ["range of float", "float", "1e39"],
  ['as in {"int": 1}', ["int", "long"], "1"],
  ['one of ["A"]', enumOf("A"), '"toString"'],
  ["2 bytes", fixed(2), '"a"'],
  ["for each byte", "bytes", '"€"'],
  ["surrogate", "string", '"\\ud800"'],
  ["too large", array(order("string", { default: "x".repeat(100_000) })), JSON.stringify(times(10_000, () => ({})))],
])("encode() refuses case %#: %s", (message, schema, json) => expectError(() => parse(schema).encode(json), InvalidPayload, message));

test("decode() reads blocks with a size", () => {
  expect(parse(array("int")).decode(Uint8Array.of(1, 2, 2, 2, 4, 0))).toBe("[1,2]");
});

test.each<[string, unknown, string]>([
  ["more than 32 bits", array("null"), "80808080804000"],
  ["more than 64 bits", "long", "ffffffffffffffffff02"],
  ["too large", array("null"), "808080800800"],
  ["too large", doubling(40), ""],
  ["levels", order("Order"), ""],
  ["Order.f: the record ends too early", order("long"), "80"],
  ["after the end", "int", "0000"],
  ["no room", "string", "01"],
  ["not UTF-8", "string", "02ff"],
  ["index 1", ["int"], "02"],
])("decode() refuses case %#: %s", (message, schema, hex) => {
  expectError(() => parse(schema).decode(Buffer.from(hex, "hex")), InvalidPayload, message);
});

test("encode() and decode() keep all longs and strings", () => {
  const schema = parse(array(["long", "string"]));
  const property = fc.property(
    fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
    fc.string({ unit: "binary", maxLength: 400, size: "max" }),
    (long, text) => {
      const json = `[${JSON.stringify(text)},${long}]`;
      expect(schema.decode(schema.encode(json))).toBe(json);
    },
  );
  fc.assert(property, { seed: 1, numRuns: 300 });
});
