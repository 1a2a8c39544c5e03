import { expect, test } from "bun:test";
import { counted, isInSubnet, once, parseSubnet, suggestion, sumOf } from "../../../lib/base/mod.ts";

test("counted() groups the digits, and uses the singular only for one", () => {
  expect([0, 1, 12_000].map((count) => counted(count, "record"))).toEqual(["0 records", "1 record", "12,000 records"]);
});

test("sumOf() adds up a number of each item", () => {
  expect([[], ["a", "bcd"]].map((words) => sumOf(words, ({ length }) => length))).toEqual([0, 4]);
});

test("once() loads only for the first call, also if the result is undefined", () => {
  let loads = 0;
  const load = once(() => void loads++);
  expect(loads).toBe(0);
  load();
  load();
  expect(loads).toBe(1);
});

test("suggestion() names only a similar word", () => {
  const known = ["retention.ms", "segment.ms"];
  expect(["retentoin.ms", "colour"].map((name) => suggestion(name, known))).toEqual([': did you mean "retention.ms"?', ""]);
});

test("isInSubnet() compares the prefix, and parseSubnet() refuses one that is too long", () => {
  expect(["10.1.255.7", "10.2.0.1", "::1"].map((address) => isInSubnet(address, "10.1.0.0/16"))).toEqual([true, false, false]);
  expect(parseSubnet("10.1.0.0/33")).toBeNull();
});
