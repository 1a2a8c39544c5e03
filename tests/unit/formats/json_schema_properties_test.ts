import Ajv2020 from "ajv/dist/2020";
import { expect, test } from "bun:test";
import fc from "fast-check";
import { InvalidPayload, type ParsedSchema } from "../../../lib/formats/format.ts";
import { seedCount } from "../../support/seeds.ts";
import { DRAFT_2020, NAMES, parse } from "./json_schema_cases.ts";

const RUNS = seedCount(80);

const SIMPLE = [null, true, 0, 1, 2, 1.5, "", "a", "ab", [], {}];
const VALUES = SIMPLE.flatMap((x) => [x, [x], [x, 1], ["a", x], { a: x }, { b: x }, { ab: x }, { a: 1, b: x }, { a: { a: x } }]);
const LIMITS = ["Length", "Items", "Properties", "imum"].flatMap((end) => [`min${end}`, `max${end}`]);

const one = fc.constantFrom;
const few = <T>(item: fc.Arbitrary<T>) => fc.uniqueArray(item, { minLength: 1, maxLength: 2 });
const keyed = (keys: string[], value: fc.Arbitrary<unknown>) => fc.tuple(one(...keys), value).map(([key, each]) => ({ [key]: each }));

/** Leaves out the two exceptions of the rules: defaults, and overlaps in `oneOf`. */
function schemas(depth: number): fc.Arbitrary<object> {
  const keywords = [
    keyed(["type"], few(one("null", "string", "integer", "number", "array", "object"))),
    keyed(["enum"], few(one<unknown>(...SIMPLE))),
    keyed([...LIMITS, "exclusiveMinimum", "exclusiveMaximum", "multipleOf"], one(1, 2)),
    keyed(["required"], few(one("a", "b"))),
    one({ pattern: "^a" }, { pattern: "b" }, { uniqueItems: true }, { dependentRequired: { a: ["b"] } }, { const: 1 }),
  ];
  if (depth > 0) {
    const inner = fc.oneof({ arbitrary: schemas(depth - 1), weight: 4 }, fc.boolean());
    const member = fc.oneof({ arbitrary: inner, weight: 4 }, one({ $ref: "#" }));
    keywords.push(
      keyed(["properties"], keyed(["a", "b"], member)),
      keyed(["patternProperties"], keyed(["^a", "b"], member)),
      keyed(["additionalProperties", "items"], member),
      keyed(["propertyNames", "contains", "not"], inner),
      keyed(["dependentSchemas"], keyed(["a", "b"], inner)),
      keyed(["anyOf", "allOf", "prefixItems"], few(inner)),
      keyed(["oneOf"], few(inner).map((members) => members.map((each, i) => ({ type: ["object", "string"][i], allOf: [each] })))),
      fc.record({ if: inner, then: inner, else: inner }),
    );
  }
  return fc.array(fc.oneof(...keywords), { minLength: 1, maxLength: 3 }).map((parts) => Object.assign({}, ...parts));
}

function accepts(schema: ParsedSchema, value: unknown): boolean {
  try {
    return schema.encode(JSON.stringify(value)).length > 0;
  } catch (error) {
    if (error instanceof InvalidPayload) return false;
    throw error;
  }
}

test("a compatible reader accepts all records of the writer", () => {
  let compatible = 0;
  fc.assert(
    fc.property(schemas(2), schemas(2), schemas(1), (a, b, c) => {
      const versions = [a, b, c, { ...a, ...b }, { ...a, ...c }].map((schema) => parse({ ...DRAFT_2020, ...schema }));
      const accepted = new Map(versions.map((schema) => [schema, VALUES.filter((value) => accepts(schema, value))]));
      for (const [reader, read] of accepted) {
        for (const [writer, written] of accepted) {
          if (reader === writer || reader.problemsReading(writer, NAMES).length > 0) continue;
          compatible++;
          expect(written.filter((value) => !read.includes(value))).toEqual([]);
        }
      }
    }),
    { numRuns: RUNS },
  );
  expect(compatible).toBeGreaterThan(2 * RUNS);
});

test("a schema reads its normalized form", () => {
  fc.assert(
    fc.property(schemas(2), (json) => {
      const schema = parse({ ...DRAFT_2020, ...json });
      const normalized = parse(schema.normalized());
      expect(normalized.normalized()).toBe(normalized.canonical);
      expect(schema.problemsReading(normalized, NAMES)).toEqual([]);
    }),
    { numRuns: RUNS },
  );
});

test("encode() agrees with Ajv", () => {
  const ajv = new Ajv2020({ strict: false, allErrors: true });
  // The code that tracks evaluated properties throws for some of these schemas.
  ajv.opts.unevaluated = false;
  fc.assert(
    fc.property(schemas(2), (json) => {
      const schema = parse({ ...DRAFT_2020, ...json });
      const validate = ajv.compile(json);
      expect(VALUES.filter((value) => accepts(schema, value) !== validate(value))).toEqual([]);
    }),
    { numRuns: RUNS },
  );
});
