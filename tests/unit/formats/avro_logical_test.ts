import { expect, test } from "bun:test";
import fc from "fast-check";
import { parseAvro } from "../../../lib/formats/avro/mod.ts";
import { InvalidPayload } from "../../../lib/formats/format.ts";

const parse = (schema: unknown) => parseAvro({ type: "AVRO", text: JSON.stringify(schema), references: new Map() });
const hexOf = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");
const int = (logicalType: string) => ({ type: "int", logicalType });
const long = (logicalType: string) => ({ type: "long", logicalType });
const fixed = (size: number, logicalType: string) => ({ type: "fixed", name: `F${size}`, size, logicalType });
const decimal = (precision: number, scale: number) => ({ type: "bytes", logicalType: "decimal", precision, scale });
const fixedDecimal = (size: number, precision: number, scale: number) => ({ ...decimal(precision, scale), ...fixed(size, "decimal") });
const [MONEY, DATE, MILLIS, UUID, DURATION] = [
  decimal(6, 2),
  int("date"),
  long("timestamp-millis"),
  fixed(16, "uuid"),
  fixed(12, "duration"),
];
const BIG_DECIMAL = { type: "bytes", logicalType: "big-decimal" };

test.each<[string, unknown, string]>([
  ["129.99", MONEY, "32c7"],
  ["-0.05", MONEY, "fb"],
  ["1.28", MONEY, "0080"],
  ["0.00", MONEY, "00"],
  ["-1.29", fixedDecimal(4, 9, 2), "ffffff7f"],
  ["99999999999999999999.999999999999999999", decimal(38, 18), "4b3b4ca85a86c47a098a223fffffffff"],
  ["1e-2000000000", decimal(2e9, 2e9), "01"],
  ["1.50", BIG_DECIMAL, "04009604"],
  ["12e3", BIG_DECIMAL, "020c05"],
  ['"00112233-4455-6677-8899-aabbccddeeff"', UUID, "00112233445566778899aabbccddeeff"],
  ['"P1M2DT3.004S"', DURATION, "0100000002000000bc0b0000"],
  ['"1969-12-31"', DATE, "01"],
  ['"+5881580-07-11"', DATE, "feffffff0f"],
  ['"00:00:00.001"', int("time-millis"), "02"],
  ['"00:00:00.000001"', long("time-micros"), "02"],
  ['"1969-12-31T23:59:59.999Z"', MILLIS, "01"],
  ['"-292275055-05-16T16:47:04.192Z"', MILLIS, "ffffffffffffffffff01"],
  ['"2262-04-11T23:47:16.854775807Z"', long("timestamp-nanos"), "feffffffffffffffff01"],
  ['"1970-01-01T00:00:00.000001"', long("local-timestamp-micros"), "02"],
  // Unions
  ["129.99", ["null", MONEY], "020432c7"],
  ['{"bytes":129.99}', ["double", MONEY], "020432c7"],
  ['"a"', ["string", DATE], "000261"],
  ['{"int":"1970-01-01"}', ["string", DATE], "0200"],
  ['"1970-01-01"', [MILLIS, DATE], "0200"],
  // Invalid types
  ['"2Ç"', decimal(1, 2), "32c7"],
  ['"a"', fixedDecimal(1, 3, 0), "61"],
  ["1", long("date"), "02"],
  // Invalid values
  ["-1", int("time-millis"), "01"],
  ['{"int":-1}', ["double", int("time-millis")], "0201"],
  ['"2Ç"', decimal(4, 2), "32c7"],
  ['{"raw":"12"}', decimal(4, 2), "3132"],
  ['{"raw":""}', ["null", MONEY], "0200"],
  ['"\\u0002"', BIG_DECIMAL, "02"],
  ['"no UUID"', { type: "string", logicalType: "uuid" }, "0e6e6f2055554944"],
])("encode() and decode() convert %s", (json, schema, hex) => {
  expect(parse(schema).decode(Buffer.from(hex, "hex"))).toBe(json);
  expect(hexOf(parse(schema).encode(json))).toBe(hex);
});

test.each<[string, unknown, string]>([
  ["1.5", MONEY, "1.50"],
  ["1.500e2", MONEY, "150.00"],
  ["-0.000", MONEY, "0.00"],
  ['"129.99"', ["null", MONEY], "129.99"],
  ['"\\u00002Ç"', MONEY, "129.99"],
  ["1714564800000", ["null", MILLIS], '"2024-05-01T12:00:00.000Z"'],
  ['"2024-05-01 01:30+02:00"', MILLIS, '"2024-04-30T23:30:00.000Z"'],
  ['"P1YT1H"', DURATION, '"P12M0DT3600S"'],
])("encode() also accepts %s", (json, schema, shown) => {
  expect(parse(schema).decode(parse(schema).encode(json))).toBe(shown);
});

test("encode() reads defaults in the form of the underlying type", () => {
  const schema = parse({
    type: "record",
    name: "R",
    fields: [{ name: "a", type: MONEY, default: "12" }, { name: "b", type: DATE, default: 1 }],
  });
  expect(schema.decode(schema.encode("{}"))).toBe('{"a":125.94,"b":"1970-01-02"}');
});

test.each<[string, unknown, string]>([
  ["1.001", MONEY, "at most 2 digits after the point"],
  ["1e-999999999", MONEY, "at most 2 digits after the point"],
  ["10000", MONEY, "at most 6 digits"],
  ['"12,50"', ["null", MONEY], "such as 129.99"],
  ["1", decimal(2e9, 1e9), "at most 1000 digits"],
  ["1", fixedDecimal(2e9, 5, 0), "too large"],
  ["1e9999999999", BIG_DECIMAL, "a decimal number"],
  ['"2023-02-29"', ["null", DATE], "a date that exists"],
  ['"2024-05-01T00:00Z"', DATE, "a date that exists"],
  ['"+5881580-07-12"', DATE, "range of int"],
  ['"24:00"', int("time-millis"), "a time of day"],
  ['"2024-05-01T12:00:00"', MILLIS, "with a zone"],
  ['"2024-05-01T12:00:00Z"', long("local-timestamp-nanos"), "without a zone"],
  ['"2024-05-01T12:00:00.0001Z"', MILLIS, "at most 3 digits after the point"],
  ['"2263-01-01T00:00Z"', long("timestamp-nanos"), "range of long"],
  ['"0011223344556677"', UUID, "a UUID"],
  ['"PT0.0001S"', DURATION, "whole milliseconds"],
  ['"PT1200H"', DURATION, "fewer than 4294967296"],
  ['"1970-01-01"', ["string", DATE], "name the type"],
])("encode() refuses %s", (json, schema, message) => {
  expect(() => parse(schema).encode(json)).toThrow(InvalidPayload);
  expect(() => parse(schema).encode(json)).toThrow(message);
});

test("decode() limits its work on long decimals", () => {
  expect(parse(decimal(2e9, 0)).decode(Buffer.alloc(1_000_000, "é", "latin1"))).toBe(`"${"é".repeat(1_000_000)}"`);
  const many = parse({ type: "array", items: "bytes" }).encode(JSON.stringify(Array(5000).fill("a")));
  expect(() => parse({ type: "array", items: decimal(1000, 1000) }).decode(many)).toThrow("too large");
});

test("decode() prints timestamps as Date does", () => {
  const property = fc.property(fc.date({ noInvalidDate: true }), (date) => {
    expect(parse(MILLIS).decode(parse("long").encode(String(date.getTime())))).toBe(JSON.stringify(date));
  });
  fc.assert(property, { seed: 1, numRuns: 300 });
});

test("encode() reverses decode() for all values, in all unions", () => {
  const bytes = (minLength: number, maxLength = minLength) => fc.uint8Array({ minLength, maxLength });
  const text = (array: Uint8Array) => JSON.stringify(Buffer.from(array).toString("latin1"));
  // Padding is not kept.
  const shortest = bytes(0, 18).filter(([a, b]) => b === undefined || !(a === 0 && b < 128 || a === 255 && b >= 128)).map(text);
  const times = ["time-micros", ...["millis", "micros", "nanos"].flatMap((unit) => [`timestamp-${unit}`, `local-timestamp-${unit}`])];
  const branch = (json: fc.Arbitrary<string>, ...types: { type: string; name?: string }[]) => fc.tuple(fc.constantFrom(...types), json);
  const branches = fc.subarray([0, 1, 2, 3, 4, 5, 6, 7], { minLength: 1 }).chain((chosen) =>
    fc.tuple(...[
      branch(shortest, MONEY, decimal(38, 9), BIG_DECIMAL),
      branch(fc.integer().map(String), DATE, int("time-millis")),
      branch(fc.oneof(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), fc.nat()).map(String), ...times.map(long)),
      branch(bytes(16).map(text), UUID, fixedDecimal(16, 38, 38)),
      branch(bytes(12).map(text), DURATION),
      branch(fc.constantFrom('"1.5"', '"2024-05-01"', '"12:00"', '"a"'), { type: "string" }),
      branch(fc.constantFrom("1.5", '"NaN"'), { type: "double" }),
      branch(fc.constant("null"), { type: "null" }),
    ].filter((_, index) => chosen.includes(index)))
  );
  const property = fc.property(branches, (all) => {
    const schema = parse(all.map(([type]) => type));
    const underlying = parse(all.map(([type]) => ({ ...type, logicalType: undefined })));
    for (const [{ type, name = type }, json] of all) {
      const payload = underlying.encode(type === "null" ? json : `{"${name}":${json}}`);
      expect(hexOf(schema.encode(schema.decode(payload)))).toBe(hexOf(payload));
    }
  });
  fc.assert(property, { seed: 1, numRuns: 500 });
});
