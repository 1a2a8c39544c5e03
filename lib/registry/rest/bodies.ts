/** Validates the request bodies of Confluent's REST API. Clients send null, 0 or -1 for fields that they do not use. */
import { z } from "@hono/zod-openapi";
import { REFERENCES_MAX, SCHEMA_TYPES } from "../../formats/mod.ts";
import {
  COMPATIBILITY_LEVELS,
  IDLE_SETTINGS,
  metadataIn,
  REGISTRY_MODES,
  RegistryError,
  type RuleSet,
  ruleSetIn,
  rulesOf,
} from "../state/mod.ts";

/** Maximum number of values in a body. Validation takes time for each one. */
const VALUES_MAX = 20_000;

const optional = <T extends z.ZodType>(type: T) => type.nullish().transform((value) => value ?? undefined);
const named = <const T extends readonly string[]>(names: T) => z.string().toUpperCase().pipe(z.enum(names));
const isUnused = (value: unknown): boolean => !value || JSON.stringify(value) === "[]";
const unsupported = z.unknown().refine(isUnused, "Barnabas does not support it: leave it out").optional();
/** Returns an object that refuses other fields, unless they are null. */
const closed = <T extends z.ZodRawShape>(shape: T) =>
  z.object(shape).catchall(z.null(`It is unknown: use only ${Object.keys(shape).join(", ")}`));

const texts = z.array(z.string());
const properties = z.record(z.string(), z.union([z.string(), z.number(), z.boolean()]).transform(String));
const Metadata = closed({ tags: z.record(z.string(), texts).nullish(), properties: properties.nullish(), sensitive: texts.nullish() });

const rules = (mode: z.ZodType) =>
  z.array(closed({
    name: z.string().max(256).regex(/^[\p{L}_][\p{L}\p{Nd}_-]*$/u, "Use letters, digits, _ and -, with a letter first"),
    doc: z.string().nullish(),
    kind: z.enum(["TRANSFORM", "CONDITION"]).nullish(),
    mode,
    type: z.string().min(1),
    tags: texts.nullish(),
    params: properties.nullish(),
    expr: z.string().nullish(),
    onSuccess: z.string().nullish(),
    onFailure: z.string().nullish(),
    disabled: z.boolean().nullish(),
  })).nullish();
const recordRules = rules(z.enum(["WRITE", "READ", "WRITEREAD"]).nullish());

const hasDistinctNames = (ruleSet: RuleSet) => new Set(rulesOf(ruleSet).map(({ name }) => name)).size === rulesOf(ruleSet).length;
const hasActionForEachMode = (ruleSet: RuleSet) =>
  rulesOf(ruleSet).every(({ mode, onSuccess = "", onFailure = "" }) =>
    ["WRITEREAD", "UPDOWN"].includes(mode) || !(onSuccess + onFailure).includes(",")
  );

const Rules = closed({
  migrationRules: rules(z.enum(["UPGRADE", "DOWNGRADE", "UPDOWN"])),
  domainRules: recordRules,
  encodingRules: recordRules,
  enableAt: z.enum(["ALL", "CLIENT", "GATEWAY", "SERVER", "NONE"]).nullish(),
}).transform((value) => ruleSetIn(value)!)
  .refine(hasDistinctNames, "Two rules have the same name: rename one")
  .refine(hasActionForEachMode, "Only a rule with the mode WRITEREAD or UPDOWN can have two actions");

const SchemaBody = z.object({
  /** Empty to keep the schema of the latest version. */
  schema: z.string().nullish().transform((text) => text?.trim() ? text : ""),
  schemaType: z.preprocess((type) => type || "AVRO", named(SCHEMA_TYPES)).default("AVRO"),
  references: optional(z.array(z.object({ name: z.string().min(1), subject: z.string().min(1), version: z.int32() })).max(REFERENCES_MAX)),
  metadata: Metadata.nullish().transform(metadataIn),
  ruleSet: optional(Rules),
  id: z.int32().nullish().transform((id) => (id ?? -1) < 0 ? undefined : id!),
  version: z.int32().min(-1).nullish().transform((version) => version || undefined),
  schemaTagsToAdd: unsupported,
  schemaTagsToRemove: unsupported,
  propagateSchemaTags: unsupported,
});
export type SchemaBody = z.output<typeof SchemaBody>;

const idle = Object.entries(IDLE_SETTINGS).map(([name, only]) =>
  [name, z.literal(only, `Barnabas supports only ${JSON.stringify(only)}: leave it out`).nullish()] as const
);

/** Null removes a setting. */
const ConfigBody = closed({
  compatibility: named(COMPATIBILITY_LEVELS).nullish(),
  compatibilityLevel: named(COMPATIBILITY_LEVELS).nullish(),
  normalize: z.boolean().nullish(),
  compatibilityGroup: z.string().max(200).nullish(),
  validateNewSchemas: z.boolean().nullish(),
  alias: z.string().nullish(),
  defaultMetadata: Metadata.nullish(),
  defaultRuleSet: Rules.nullish(),
  overrideMetadata: Metadata.nullish(),
  overrideRuleSet: Rules.nullish(),
  ...Object.fromEntries(idle) as Record<never, never>,
});

const ModeBody = z.object({ mode: named(REGISTRY_MODES).nullable() });

export const schemaBody = (text: string): SchemaBody => validated(text, SchemaBody, "invalid-schema");
export const configBody = (text: string) => validated(text, ConfigBody, "invalid-config");
export const modeBody = (text: string) => validated(text, ModeBody, "invalid-mode");

function validated<T extends z.ZodType>(text: string, shape: T, kind: RegistryError["kind"]): z.output<T> {
  const result = shape.safeParse(parse(text));
  if (result.success) return result.data;
  const { path, message } = result.error.issues[0]!;
  const place = path.length === 0 ? "the body" : `the field "${path.join(".")}"`;
  throw new RegistryError(/ruleSet$/i.test(String(path[0])) ? "invalid-rules" : kind, `Cannot use ${place}. ${message}`);
}

function parse(text: string): unknown {
  let count = 0;
  try {
    return JSON.parse(text, (key, value) => {
      // Validation would drop it silently.
      if (key === "__proto__") throw new Error('it has the name "__proto__"');
      if (++count > VALUES_MAX) throw new Error(`it has more than ${VALUES_MAX} values`);
      return value;
    });
  } catch (error) {
    throw new RegistryError("invalid-request", `Cannot read the body as JSON: ${(error as Error).message}`);
  }
}
