/** Tests the filter of searches. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { createEnvironment } from "../../../lib/search/filter/language.ts";
import { compileFilter, type FilterTerms, type InvalidFilter } from "../../../lib/search/filter/mod.ts";

const ORDER =
  '{"id":9007199254740993,"total":9.50,"note":"a \\"1e999\\" é","paid":true,"items":[{"sku":"007"},{"sku":"008","count":3}],"gift":null,' +
  '"unit price":{"a.b":-1},"time":"2026-02-01T02:00:00.123456+02:00","tags":[1,"red"],"ids":[-9223372036854775807,1e21],' +
  '"odd":{"constructor":1,"__proto__":18446744073709551615,"if":2}}';
const record = {
  partition: 2,
  offset: 5,
  timestamp: Date.UTC(2026, 1, 1),
  key: Buffer.from("k-1"),
  value: Buffer.from(ORDER),
  headers: [{ key: "trace", value: Buffer.from("old") }, { key: "trace", value: Buffer.from("5f2a") }, { key: "", value: null }],
};
const compile = (terms: FilterTerms) => compileFilter(terms, { regex: 100_000, filter: 100_000 });
const withValue = (value: string | null) => ({ ...record, value: value === null ? null : Buffer.from(value) });
const resultOf = async (filter: string, value: string | null = ORDER) => (await compile({ filter })).test(withValue(value));

test.each<[FilterTerms, boolean]>([
  [{}, true],
  [{ contains: "é" }, true],
  [{ contains: "K-1" }, false],
  [{ contains: "k-1", in: "value" }, false],
  [{ contains: "trace", in: "headers" }, true],
  [{ contains: "5f2a", in: "key" }, false],
  [{ regex: "(?i)^K-\\d$" }, true],
  [{ regex: "^k", contains: "absent" }, false],
  [{ contains: "k-1", in: "key", filter: "value.paid" }, true],
  [{ contains: "absent", filter: "value.paid" }, false],
])("compileFilter(%j) matches: %p", async (terms, expected) => {
  expect((await compile(terms)).test(record)).toBe(expected);
});

test.each<FilterTerms>([{ regex: "(" }, { regex: "(a|b){900}" }, { contains: "a".repeat(257) }, { in: "key", filter: "true" }])(
  "compileFilter() rejects invalid term %#",
  (terms) => expect(compile(terms)).rejects.toThrow("it must be"),
);

test.each([
  "value.id == 9007199254740993 && value.id != 9007199254740992 && value.id > 9007199254740992",
  'value.id % 2 == 1 && string(value.id) == "9007199254740993"',
  "-9223372036854775807 in value.ids && value.ids[1] == 1e21",
  "value.total == 9.5 && value.total < 10 && value.total * 2 == 19 && 2 * value.total == 19.0 && value.items[1].count / 2 == 1.5",
  'value.note == "a \\"1e999\\" \\u00e9" && value.note < "b" && value.note.upperAscii().startsWith("A ")',
  'value.note.matches("(?i)^A.*\\\\pL$")',
  'value["unit price"]["a.b"] == -1 && value.gift == null && value.paid != null',
  'value.items.exists(x, x.count == 3) && value.items.map(x, x.sku) == ["007", "008"] && value.items[0] == {"sku": "007"}',
  'value.items.exists(value, value.sku == "008") && value.exists(name, name == "paid")',
  '"red" in value.tags && 1 in value.tags && "gift" in value && size(value.tags + value.ids) == 4 && value.total in [1, 9.5, "a"]',
  "has(value.gift) && !has(value.absent.deeper) && !has(value.constructor) && !has(value.items.length)",
  "value.odd.constructor == 1 && value.odd.__proto__ == 18446744073709551615 && value.odd.if == 2",
  'has(value.items[1].count) && !has(value.items[2].count) && has(headers["trace"])',
  "value.absent == 1 || value.paid",
  'key == "k-1" && keyText.endsWith("1") && valueText.contains("9.50") && headers["trace"] == "5f2a" && headers[""] == null',
  "partition == 2 && offset > 4.5 && timestampMs == 1769904000000 && type(value.tags) == list && type(key) == string",
  'timestamp == timestamp("2026-02-01") && timestamp(value.time) - timestamp == duration("123ms")',
])("the filter %s matches, and its negation does not", async (filter) => {
  expect([await resultOf(filter), await resultOf(`!(${filter})`)]).toEqual([true, false]);
});

test.each([["42", 'value == 42 && value == "42"'], ["tea", 'value == "tea"'], ['"tea"', 'value == "tea"'], ["", 'value == ""']])(
  "the value %p matches %s",
  async (value, filter) => expect([await resultOf(filter, value), await resultOf(filter, null)]).toEqual([true, false]),
);

test("a text that is a number by chance still matches as text", async () => {
  expect(await resultOf('value.startsWith("12") && value.matches("e4$") && "12e4" == value', "12e4")).toBe(true);
});

test("a filter finds each field by the JSON of its name and value", async () => {
  const text = fc.string({ unit: "binary" });
  const json = fc.oneof(fc.oneof(text, fc.double(), fc.boolean()).map((value) => JSON.stringify(value)), fc.bigInt().map(String));
  const isFound = async (name: string, value: string) => await resultOf(`value[${name}] == ${value}`, `{${name}:${value}}`) === true;
  await fc.assert(fc.asyncProperty(text.map((name) => JSON.stringify(name)), json, isFound), { seed: 1, numRuns: 200 });
});

test("an empty text is not the number 0", async () => {
  for (const convert of ["int", "uint", "double"]) {
    const results = await Promise.all(["0", "", " "].map((a) => resultOf(`${convert}(value.a) < 1`, JSON.stringify({ a }))));
    expect([convert, ...results]).toEqual([convert, true, false, false]);
  }
});

test("a filter agrees with the evaluator of the library", async () => {
  const value = { a: 1, b: 2.5, list: [1, 2, 3], none: [] };
  const form = (...parts: (string[] | fc.Arbitrary<string>)[]) =>
    fc.tuple(...parts.map((part) => Array.isArray(part) ? fc.constantFrom(...part) : part)).map((texts) => `(${texts.join(" ")})`);
  const { condition } = fc.letrec<Record<"number" | "list" | "condition", string>>((tie) => {
    const [number, list, condition] = [tie("number"), tie("list"), tie("condition")];
    const oneOf = (...forms: fc.Arbitrary<string>[]) => fc.oneof({ maxDepth: 4, depthIdentifier: "filter" }, ...forms);
    return {
      number: oneOf(
        form(["value.a", "value.b", "value.absent", "x", "x", "value.list[2]"]),
        form(number, ["+", "-", "*"], number),
        form(condition, ["?"], number, [":"], number),
      ),
      list: oneOf(form(["value.list", "value.none"]), form(list, [".filter(x,"], condition, [")"]), form(list, [".map(x,"], number, [")"])),
      condition: oneOf(
        form(number, ["==", "!=", "<", "<=", ">", ">="], number),
        form(["", "!"], condition, ["&&", "||"], condition),
        form(list, [".exists(x,", ".all(x,", ".exists_one(x,"], condition, [")"]),
        form(number, ["in"], list),
      ),
    };
  });
  const library = createEnvironment();
  for (const filter of fc.sample(form(["", "!"], ["[value.a].all(x,"], condition, [")"]), { seed: 1, numRuns: 300 })) {
    const expected = await Promise.try(() => library.evaluate(filter, { value })).catch(({ code }) => code !== "no_such_key" && code);
    expect(await resultOf(filter, JSON.stringify(value)), filter).toBe(expected);
  }
});

test.each([
  ["value.a == 1 «and» value.b == 2", "Write &&"],
  ['(key == "😀" «OR» true)', "Write ||"],
  ["«not» value.a", "Write !"],
  ["«not»(value.a)", "Write !"],
  ["value.a «not» in [1]", "Write !"],
  ["value.a «=» 1", "Compare with =="],
  ["value.a «>» ", "incomplete"],
  ["(value.a > «1»", "closing bracket"],
  ['value.a == «"b»', "closing quote"],
  ["value.items.«0».sku == 1", "[0]"],
  ["«optional» == 1", "no variable"],
  ["«[][0] + 1 == 1»", "do not fit"],
  ["«has(value)»", "Name a field"],
  ["«status» == 1", "value.status"],
  ["value.status == «paid»", '"paid" for a text'],
  ["«vaule».a == 1", 'did you mean "value"'],
  ["«record».value.a == 1", "Leave out"],
  ["headers.trace-«id» == 1", "hyphen"],
  ['key.«startswith»("a")', 'did you mean "startsWith"'],
  ["«constructor»() == 1", "no function"],
  ["«value.a + 1»", "true or false"],
  ['«"paid"»', "true or false"],
  ['«partition == "1"»', "do not fit: int == string"],
  ['key.matches(«"(?=a)"»)', "RE2"],
  ["key.matches(«value.a»)", "in quotes"],
  ['key.matches("a{900}") || key.matches("b{900}") || key.matches(«"c{900}"»)', "simpler"],
  ['timestamp > «timestamp("yesterday")»', "2026-01-31"],
  ["«value.a.exists(x.b == 1)»", "Name the item"],
  ["«cel.bind(x, 1, x == 1)»", "bind()"],
  [`[1].map(x, {«x»: x})${".map(x, {x: x})".repeat(50)} == []`, "plain values"],
  [`true${" ".repeat(1_996)}« »`, "2000 characters"],
])("compileFilter() marks the mistake in case %#", async (marked, advice) => {
  const error = await compile({ filter: marked.replace(/[«»]/g, "") }).catch((error) => error) as InvalidFilter;
  expect(error.message).toContain(advice);
  expect(error.span).toEqual({ start: marked.indexOf("«"), end: marked.indexOf("»") - 1 });
});

test.each([
  ["value.totl != 1 && value.total > 100", 'Records without value.totl do not match: did you mean "total"?'],
  ['value.items.sku == "007"', "value.items is a list"],
  ['value.total == "9.5"', "compares a number with text"],
  ['value.total in ["9.5"]', "compares a number with text"],
  ["value.note > 5", "do not fit: string > int"],
  ["value.total", "not true or false"],
])("the filter %s warns: %s", async (source, warning) => {
  const filter = await compile({ filter: source });
  expect(filter.test(record)).toBe(false);
  expect(filter.warnings()).toEqual([expect.stringContaining(warning)]);
});

test("a filter does not warn about mixed kinds of records, tombstones, or a field in has()", async () => {
  const filter = await compile({ filter: "has(value.b.c) || value.a == 1 || value.a > 5" });
  for (const value of ["{}", '{"a":"x"}', '{"a":2}', null, "[]"]) expect(filter.test(withValue(value))).toBe(false);
  expect(filter.warnings()).toEqual([]);
});

test("a filter reports a record whose fields it cannot read, unless another condition decides", async () => {
  for (const value of ['{"id":7', '{"id":7,"a":NaN}', "id=7", "\0\0\0\0\x01\x0e"]) {
    expect(await resultOf("value.id == 7", value), value).toEqual({ notJson: "value" });
  }
  for (const value of ['{"id":8}', "7", '"id"', "null", "", null]) expect(await resultOf("value.id == 7", value)).toBe(false);
  expect(await resultOf("value.id == 7 && partition == 0", "id=7")).toBe(false);
  expect(await resultOf("has(key.id)")).toEqual({ notJson: "key" });
});

test.each([
  ["nested macros", `${"[1, 2, 3].all(x, ".repeat(30)}true${")".repeat(30)} || true`, "1"],
  ["growing text", `[key]${".map(x, x + x)".repeat(60)} == []`, "1"],
  ["growing lists", `[[1]]${".map(x, x + x)".repeat(60)} == []`, "1"],
  ["shared lists", `[1]${".map(x, [x, x])".repeat(60)}.all(x, x == x)`, "1"],
  ["deep JSON", "value == value", "[".repeat(10_000) + "]".repeat(10_000)],
  ["large JSON", "value[0] == 1", `[${"1,".repeat(30_000)}1]`],
  ["a long duration", 'duration(valueText) > duration("1s")', "1".repeat(5_000)],
  ["a slow search", 'value.contains(value.substring(2000) + "b")', "a".repeat(5_000)],
  ["a slow pattern", 'value.matches("(a|aa){50}b")', "a".repeat(5_000)],
])("a filter stops at its limit: %s", async (_, filter, value) => expect(await resultOf(filter, value)).toBe("tooCostly"));

test("the conditions in docs/develop/filters.md match an order", async () => {
  const page = await Bun.file(new URL("../../../docs/develop/filters.md", import.meta.url)).text();
  const order = '{"status":"paid","total":120,"items":[{"sku":"A","unit price":1.5}],"tags":["gift"],"createdAt":"2026-01-31T12:00:00Z"}';
  const example = { ...withValue(order), key: Buffer.from("A-1"), headers: [{ key: "trace-id", value: Buffer.from("5f2a") }] };
  for (const filter of /```js\n([^`]+)\n```/.exec(page)![1]!.split("\n")) {
    expect((await compile({ filter })).test(example), filter).toBe(true);
  }
});
