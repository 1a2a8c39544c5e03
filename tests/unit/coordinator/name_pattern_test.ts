import { expect, test } from "bun:test";
import { namePattern } from "../../../lib/coordinator/mod.ts";

test.each([
  ["^orders\\..*", "orders.eu", "orders"],
  ["a|b", "b", "ab"],
  ["(?i)ORDERS-\\d{1,3}", "orders-12", "orders-1234"],
  [Array.from({ length: 500 }, (_, at) => `topic-number-${at}`).join("|"), "topic-number-499", "topic-number-500"],
])("namePattern() matches whole names (%#)", (source, matching, other) => {
  expect([matching, other].map(namePattern(source)!)).toEqual([true, false]);
});

test.each([
  ["a syntax error", "*"],
  ["many repetitions", "a{1000}".repeat(300)],
  ["repeated empty groups", "(){1000}".repeat(300)],
  ["wide ranges that ignore case", `(?i)${"[\\x{100}-\\x{10ffff}]".repeat(400)}`],
  ["many Unicode classes", "\\pL".repeat(3_000)],
])("namePattern() refuses an expression with %s", (_, source) => {
  expect(namePattern(source)).toBeNull();
});
