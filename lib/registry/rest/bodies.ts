/** Validates the request bodies of Confluent's REST API. Clients send null, 0 or -1 for fields that they do not use. */
import { z } from "@hono/zod-openapi";
import { REFERENCES_MAX, SCHEMA_TYPES } from "../../formats/mod.ts";
import { COMPATIBILITY_LEVELS, REGISTRY_MODES, RegistryError } from "../state/mod.ts";

/** Maximum number of values in a body. Validation takes time for each one. */
const VALUES_MAX = 20_000;

const optional = <T extends z.ZodType>(type: T) => type.nullish().transform((value) => value ?? undefined);
const named = <const T extends readonly string[]>(names: T) => z.string().toUpperCase().pipe(z.enum(names));
const positive = z.int32().nullish().transform((value) => value && value > 0 ? value : undefined);
const unsupported = z.unknown().refine((value) => !value || JSON.stringify(value) === "[]", "Barnabas does not support it: leave it out")
  .optional();
const unsupportedAll = (...names: readonly string[]): Record<never, never> => Object.fromEntries(names.map((name) => [name, unsupported]));

const texts = z.array(z.string());
const properties = z.record(z.string(), z.string());
const rules = z.array(z.record(z.string(), z.union([z.string(), z.boolean(), z.null(), texts, properties])));

const SchemaBody = z.object({
  schema: z.string().min(1),
  schemaType: z.preprocess((type) => type || "AVRO", named(SCHEMA_TYPES)).default("AVRO"),
  references: optional(z.array(z.object({ name: z.string().min(1), subject: z.string().min(1), version: z.int32() })).max(REFERENCES_MAX)),
  metadata: optional(
    z.object({ tags: optional(z.record(z.string(), texts)), properties: optional(properties), sensitive: optional(texts) }),
  ),
  ruleSet: optional(z.record(z.string(), z.union([rules, z.string(), z.null()]))),
  id: positive,
  version: positive,
  ...unsupportedAll("schemaTagsToAdd", "schemaTagsToRemove"),
});
export type SchemaBody = z.output<typeof SchemaBody>;

const ConfigBody = z.object({
  compatibility: optional(named(COMPATIBILITY_LEVELS)),
  compatibilityLevel: optional(named(COMPATIBILITY_LEVELS)),
  normalize: optional(z.boolean()),
  compatibilityGroup: optional(z.string().max(200)),
  ...unsupportedAll("alias", "compatibilityPolicy", "validateFields", "validateRules"),
  ...unsupportedAll("defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet"),
});

const ModeBody = z.object({ mode: named(REGISTRY_MODES) });

export const schemaBody = (text: string): SchemaBody => validated(text, SchemaBody, "invalid-schema");
export const configBody = (text: string) => validated(text, ConfigBody, "invalid-config");
export const modeBody = (text: string) => validated(text, ModeBody, "invalid-mode");

function validated<T extends z.ZodType>(text: string, shape: T, kind: RegistryError["kind"]): z.output<T> {
  const result = shape.safeParse(parse(text));
  if (result.success) return result.data;
  const { path, message } = result.error.issues[0]!;
  throw new RegistryError(kind, `Cannot use ${path.length === 0 ? "the body" : `the field "${path.join(".")}"`}. ${message}`);
}

function parse(text: string): unknown {
  let count = 0;
  try {
    return JSON.parse(text, (_key, value) => {
      if (++count > VALUES_MAX) throw new Error(`it has more than ${VALUES_MAX} values`);
      return value;
    });
  } catch (error) {
    throw new RegistryError("invalid-request", `Cannot read the body as JSON: ${(error as Error).message}`);
  }
}
