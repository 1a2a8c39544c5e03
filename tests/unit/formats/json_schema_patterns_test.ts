import { expect, test } from "bun:test";
import fc from "fast-check";
import { z } from "zod";
import { InvalidPayload } from "../../../lib/formats/format.ts";
import { Budget } from "../../../lib/formats/json_schema/node.ts";
import { Patterns } from "../../../lib/formats/json_schema/patterns.ts";
import { seedCount } from "../../support/seeds.ts";
import { encode, list } from "./json_schema_cases.ts";

const matches = (pattern: string, text: string) => new Patterns(new Budget(InvalidPayload, "too many steps"), "throw").test(pattern, text);
const ofZod = (type: z.ZodType) => z.toJSONSchema(type).pattern!;

/** From pydantic 2.12, for `condecimal(max_digits=10, decimal_places=2)`. */
const DECIMAL = String.raw`^(?!^[-+.]*$)[+-]?0*(?:\d{0,8}|(?=[\d.]{1,11}0*$)\d{0,8}\.\d{0,2}0*$)`;

test.each([
  [DECIMAL, "129.99", "-."],
  [ofZod(z.email()), "a.b@example.com", "a..b@example.com"],
  [ofZod(z.iso.duration()), "P1DT2H", "P1DT"],
  [ofZod(z.iso.datetime()), "2024-02-29T10:00:00Z", "2023-02-29T10:00:00Z"],
  [ofZod(z.hostname()), "example.com", "-.com"],
  [ofZod(z.emoji()), "😀", "a"],
  [String.raw`^[\w-.]+{$`, "a-.{", "a+{"],
  [String.raw`^\p{L}\_\-$`, "é_-", "p{L}_-"],
  [String.raw`\A(?P<x>\pL)(?P=x)\z`, "éé", "éa"],
  [String.raw`(?i)^(a)[b-c]\1$`, "ACa", "ADa"],
  ["(?ms:^a.(?-s:.)$)", "x\na\nb\ny", "a\n\n"],
])("the pattern %s matches %j, but not %j", (pattern, good, bad) => {
  expect([matches(pattern, good), matches(pattern, bad)]).toEqual([true, false]);
});

test("a record with many decimals stays within the limits", () => {
  expect(encode({ items: { pattern: DECIMAL } }, list(2000, () => "129.99")).length).toBeGreaterThan(18_000);
});

const one = fc.constantFrom;

function patterns(depth: number): fc.Arbitrary<string> {
  const repeat = one("", "", "", "*", "+", "?", "*?", "+?", "{2}", "{0,2}", "{1,2}?", "{2,}");
  const atom = fc.tuple(one("a", "a", "b", ".", "[^a]", "\\w", "\\s", "😀", "\\1", "\\2"), repeat);
  const terms: fc.Arbitrary<string[]>[] = [atom, atom, fc.tuple(one("^", "$", "\\b", "\\B"))];
  if (depth > 0) {
    const inner = patterns(depth - 1);
    terms.push(fc.tuple(one("(", "(", "(?:"), inner, one(")"), repeat), fc.tuple(one("(?=", "(?!", "(?<=", "(?<!"), inner, one(")")));
  }
  const sequence = fc.array(fc.oneof(...terms), { maxLength: 3 }).map((parts) => parts.flat().join(""));
  return fc.array(sequence, { minLength: 1, maxLength: 2 }).map((alternatives) => alternatives.join("|"));
}

test("patterns match as the runtime's RegExp does", () => {
  const texts = fc.array(fc.string({ unit: one("a", "a", "b", " ", "\n", "😀"), maxLength: 5 }), { minLength: 10 });
  fc.assert(
    fc.property(patterns(2), texts, (inner, texts) => {
      // The two groups give each backreference a target.
      const pattern = `^(?:${inner})$()()`;
      const native = new RegExp(pattern, "u");
      try {
        expect(texts.filter((text) => matches(pattern, text) !== native.test(text))).toEqual([]);
      } catch (error) {
        // Only a backreference can need exponential time.
        fc.pre(!(error instanceof InvalidPayload && error.message === "too many steps" && /\\\d/.test(pattern)));
        throw error;
      }
    }),
    { numRuns: seedCount(400) },
  );
});
