/** The keywords of the drafts of JSON Schema, and the values that they allow. Source: the specifications at json-schema.org. */
import type { Schema } from "@cfworker/json-schema";
import { BOUNDS, COUNTS, TYPES } from "./node.ts";

export type Draft = 4 | 6 | 7 | 2019 | 2020;

/** Returns the draft that `$schema` names, if it is a known one. */
export function draftOf(uri: unknown): Draft | undefined {
  if (typeof uri === "string" && /^https?:\/\/json-schema\.org\/schema#?$/.test(uri)) return 4;
  const match = typeof uri === "string" && /^https?:\/\/json-schema\.org\/draft(?:-0([467])|\/(2019)-09|\/(2020)-12)\/schema#?$/.exec(uri);
  return match ? Number(match[1] ?? match[2] ?? match[3]) as Draft : undefined;
}

interface Syntax {
  /** Schema of the value. Subschemas are checked separately. */
  readonly schema: Schema;
  /** Schema of the values that are ignored and are no defect, because Confluent's registry accepts them in a new schema. */
  readonly tolerated?: Schema;
  readonly expected: string;
  /** Content of the value: one or more schemas, schemas by name, or a constraint. Absent for identifiers and annotations. */
  readonly holds?: "schemas" | "named" | "constraint";
}

const constraint = (expected: string, schema: Schema): Syntax => ({ holds: "constraint", expected, schema });
const tolerating = (tolerated: Schema, syntax: Syntax): Syntax => ({ ...syntax, tolerated });
const NUMBER: Schema = { type: "number" };
const EMPTY: Schema = { type: "array", maxItems: 0 };
const TEXT: Syntax = { expected: "a string", schema: { type: "string" } };
const ONE: Syntax = { holds: "schemas", expected: "a schema", schema: { type: ["object", "boolean"] } };
const LIST: Syntax = { holds: "schemas", expected: "an array of schemas", schema: { type: "array", minItems: 1 }, tolerated: EMPTY };
const NAMED: Syntax = { holds: "named", expected: "an object", schema: { type: "object" } };
const FLAG = constraint("true or false", { type: "boolean" });
const COUNT = tolerating(NUMBER, constraint("an integer of at least 0", { type: "integer", minimum: 0 }));
const TYPE: Schema = { enum: [...TYPES] };

/** Later rows replace earlier ones. */
const ROWS: readonly [keywords: readonly string[], syntax: Syntax, first?: Draft, last?: Draft][] = [
  [["$schema", "$ref", "title", "description", "format"], TEXT],
  [["id"], TEXT, 4, 4],
  [["$id"], TEXT, 6, 7],
  [["$id", "$anchor"], tolerating({}, TEXT), 2019],
  [["$recursiveRef"], tolerating({}, TEXT), 2019, 2019],
  [["$dynamicRef"], TEXT, 2020],
  [["$dynamicAnchor"], tolerating({}, TEXT), 2020],
  [
    ["type"],
    tolerating(EMPTY, constraint(`one of ${TYPES.join(", ")}, or an array of these`, { type: "array", minItems: 1, items: TYPE })),
  ],
  [["enum"], constraint("an array", { type: "array" })],
  [["required"], constraint("an array of property names", { type: "array", items: TEXT.schema })],
  [["pattern"], { ...TEXT, holds: "constraint" }],
  [["uniqueItems"], FLAG],
  [
    ["multipleOf"],
    tolerating({ type: "number", exclusiveMaximum: 0 }, constraint("a number above 0", { type: "number", exclusiveMinimum: 0 })),
  ],
  [BOUNDS, constraint("a number", NUMBER)],
  [["exclusiveMinimum", "exclusiveMaximum"], { expected: "true or false in draft 4", schema: FLAG.schema }, 4, 4],
  [COUNTS, COUNT],
  [["minContains", "maxContains"], tolerating({}, COUNT), 2019],
  [["not", "additionalProperties", "items"], ONE],
  [["items"], { ...ONE, schema: { type: ["object", "boolean", "array"] } }, 4, 2019],
  [["additionalItems"], ONE, 4, 2019],
  [["contains", "propertyNames"], ONE, 6],
  [["if", "then", "else"], ONE, 7],
  [["unevaluatedItems", "unevaluatedProperties"], ONE, 2019],
  [["allOf", "anyOf", "oneOf"], LIST],
  [["prefixItems"], LIST, 2020],
  [["properties", "patternProperties", "dependencies"], NAMED],
  [["definitions", "$defs"], tolerating({}, NAMED)],
  [["dependentRequired", "dependentSchemas"], NAMED, 2019],
];

const SYNTAX = new Map([4, 6, 7, 2019, 2020].map((draft) => {
  const rows = ROWS.filter(([, , first = 4, last = 2020]) => first <= draft && draft <= last);
  return [draft, new Map(rows.flatMap(([keywords, syntax]) => keywords.map((keyword) => [keyword, syntax])))];
}));

export function syntaxOf(keyword: string, draft: Draft): Syntax | undefined {
  return SYNTAX.get(draft)!.get(keyword);
}

/** Returns whether the members of a keyword can be lists of required properties. */
export function listsDependencies(keyword: string): boolean {
  return keyword === "dependencies" || keyword === "dependentRequired";
}

/** Returns whether Confluent's registry skips a keyword of this schema, and so accepts any content in it. */
export function isUnchecked(keyword: string, schema: object, draft: Draft): boolean {
  if (keyword === "then" || keyword === "else") return !("if" in schema);
  if (draft >= 2019) return ["definitions", "dependencies", "dependentRequired", "additionalItems"].includes(keyword);
  return keyword === "definitions" || keyword === "$defs" || ("$ref" in schema && keyword !== "$ref");
}
