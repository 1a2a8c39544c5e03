/** Tests the filter of searches. */
import { expect, test } from "bun:test";
import { compileFilter, type FilterTerms } from "../../lib/protocol/mod.ts";

const ORDER =
  '{"id":9007199254740993,"total":9.50,"note":"a \\"1e999\\" é","paid":true,"items":[{"sku":"007"},{"sku":"008"}],"gift":null,' +
  '"unit price":{"a.b":-1},"@time":"2026-02-01T00:00:00Z","tags":["blue","red"]}';
const record = {
  key: Buffer.from("k-1"),
  value: Buffer.from(ORDER),
  headers: [{ key: "trace", value: Buffer.from("5f2a") }, { key: "", value: null }],
};

const CASES: readonly (readonly [FilterTerms, boolean])[] = [
  [{}, true],
  [{ contains: "é" }, true],
  [{ contains: "K-1" }, false],
  [{ contains: "k-1", in: "value" }, false],
  [{ contains: "trace", in: "headers" }, true],
  [{ contains: "5f2a", in: "key" }, false],
  [{ regex: "(?i)^K-\\d$" }, true],
  [{ regex: "^k", contains: "absent" }, false],
  [{ field: "id=9007199254740993" }, true],
  [{ field: "id=9007199254740992" }, false],
  [{ field: "id > 9007199254740992" }, true],
  [{ field: "total=9.5" }, true],
  [{ field: "total<10" }, true],
  [{ field: "note>5" }, false],
  [{ field: 'note="a \\"1e999\\" é"' }, true],
  [{ field: 'items.0.sku="007"' }, true],
  [{ field: "items.0.sku=7" }, false],
  [{ field: "paid!=false" }, true],
  [{ field: "gift=null" }, true],
  [{ field: "constructor.name=Object" }, false],
  [{ field: "absent!=1" }, false],
  [{ field: "paid == true" }, true],
  [{ field: '"unit price"."a.b">=-1.5' }, true],
  [{ field: "@time>2026-01-31T12:00" }, true],
  [{ field: 'note<"b"' }, true],
  [{ field: 'items.sku="008"' }, true],
  [{ field: 'items.2.sku="008"' }, false],
  [{ field: "items.length=2" }, true],
  [{ field: "tags=red" }, true],
  [{ field: "tags!=red" }, false],
  [{ field: "tags!=green" }, true],
];

test.each(CASES)("compileFilter(%j) matches: %p", async (terms, expected) => {
  expect((await compileFilter(terms)).matches(record)).toBe(expected);
});

test.each([{ regex: "(" }, { regex: "(a|b){900}" }, { field: "id" }, { field: "a..b=1" }, { contains: "a".repeat(257) }])(
  "compileFilter() rejects invalid term %#",
  (terms) => expect(compileFilter(terms)).rejects.toThrow("it must be"),
);

const UNSUPPORTED: Readonly<Record<string, readonly string[]>> = {
  'without "and" or "or"': ["status=paid and total>100", "a=1 OR a=2", "a=1&&b=2", "a=1 || b=2", 'a="x" and b="y"'],
  "items.0.sku=A": [
    "items[0].sku=A",
    "$.a=1",
    ".a=1",
    "@.a=1",
    "a.*.b=1",
    "/a/b=1",
    "(a=1)",
    "not a=1",
    "!a",
    "a b=1",
    "a:1",
    "a~x",
    "a->b",
  ],
  "put the value in double quotes": [
    ...["a=x*", "a=%x%", "a=x?", "a=/x/", "a=~x", "a===1", "a!==1", "a<>1", "a=>1", "a=1,b=2", "a=1&b=2", "a=x|y", "a=[1,2]", "a={}"],
    ...["a='x'", "a=x y", "a=", "a=1..5", "1<a<5", "a=1;", "a=$b", "a>.5"],
  ],
  "one JSON string": ['a="x', 'a="x"y', 'a="C:\\dir"', '"\\x"=1'],
  "After < or >": ["a>10k", "a>1_000", "a>now-1h", "a<b", "a>=007"],
};

test.each(Object.entries(UNSUPPORTED).flatMap(([advice, fields]) => fields.map((field) => [field, advice])))(
  "compileFilter() rejects the comparison %s, and says: %s",
  (field, advice) => expect(compileFilter({ field })).rejects.toThrow(advice),
);

test("filter.matches() reports a record whose fields it cannot read, unless another condition decides", async () => {
  const isReported = async (value: string | null, terms: FilterTerms = {}) => {
    let reports = 0;
    const filter = await compileFilter({ field: "id=7", ...terms });
    expect(filter.matches({ ...record, value: value === null ? null : Buffer.from(value) }, () => reports++)).toBe(false);
    return reports === 1;
  };
  for (const value of ['{"id":7', '{"id":7,"a":NaN}', "id=7", "\0\0\0\0\x01\x0e"]) expect(await isReported(value), value).toBe(true);
  for (const value of ['{"id":8}', "7", '"id"', "null", "", null]) expect(await isReported(value), String(value)).toBe(false);
  expect(await isReported("id=7", { regex: "absent" })).toBe(false);
  expect(await isReported("id=7", { in: "headers" })).toBe(false);
  expect(await isReported("{}", { in: "key" })).toBe(true);
});

test.each<[string, string, boolean]>([
  ["12345678901234567890.123456789", ">12345678901234567890.123456788", true],
  ["12345678901234567890.123456789", "=12345678901234567890.12345679", false],
  ["-0.10000000000000000001", "<-0.1", true],
  ["0.1", "<0.10000000000000000001", true],
  ["99.999999999999999999", "<1e2", true],
  ["100.000000000000000000", "=1e2", true],
  ["1e-2000", ">0", true],
  ["-0.0", "=0", true],
  ["9".repeat(400), ">1", true],
  ['"2024-05-01T00:00:00.000Z"', ">2024-05-01", false],
  ['"2024-05-01T00:00:00.000000001Z"', ">2024-05-01", true],
  ['"2024-05-01T12:00:00.000Z"', "=2024-05-01T14:00+02:00", true],
  ['"2024-05-01T12:00:00.000"', "<=2024-05-01T12:00", true],
  ['"2024-05-01"', ">2024-04", true],
  ['"+010000-01-01"', ">2024-05-01", true],
  ['"-000002-01-01"', "<-000001-01-01", true],
  ['"2024-05-01"', "<+010000-01-01", true],
  ['"12:00:00.000"', "=12:00", true],
  ['"12:00:00.000"', "<2024-05-01", false],
])("a field search compares numbers and times exactly, case %#", async (json, comparison, expected) => {
  const filter = await compileFilter({ field: `a${comparison}` });
  expect(filter.matches({ key: null, value: Buffer.from(`{"a":${json}}`), headers: [] })).toBe(expected);
});
