/** Tests the filter of searches. */
import { expect, test } from "bun:test";
import { compileFilter, type FilterTerms } from "../../lib/protocol/mod.ts";

const ORDER = '{"id":9007199254740993,"total":9.50,"note":"a \\"1e999\\" é","paid":true,"items":[{"sku":"007"}],"gift":null}';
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
  [{ field: 'note=a "1e999" é' }, true],
  [{ field: 'items.0.sku="007"' }, true],
  [{ field: "items.0.sku=7" }, false],
  [{ field: "paid!=false" }, true],
  [{ field: "gift=null" }, true],
  [{ field: "constructor.name=Object" }, false],
  [{ field: "absent!=1" }, false],
];

test.each(CASES)("compileFilter(%j) matches: %p", async (terms, expected) => {
  expect((await compileFilter(terms)).matches(record)).toBe(expected);
});

test.each([{ regex: "(" }, { regex: "(a|b){900}" }, { field: "id" }, { field: "a..b=1" }, { contains: "a".repeat(257) }])(
  "compileFilter() rejects invalid term %#",
  (terms) => expect(compileFilter(terms)).rejects.toThrow("it must be"),
);
