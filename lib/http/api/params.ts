/** Parameters and fields that several operations share, with their limits and descriptions. */
import { z } from "@hono/zod-openapi";
import { type Int64, INT64_MAX, int64FromJson, parseInt64, STRING_BYTES_MAX } from "../../protocol/mod.ts";

interface IntegerForm {
  readonly min: number;
  readonly max: number;
  readonly default?: number;
  readonly example: number;
}

/** Returns the schema of an integer in a query or path. */
export function integerParam({ min, max, default: otherwise, example }: IntegerForm, description: string) {
  return z.string()
    .regex(/^-?\d{1,16}$/, `a whole number from ${min} to ${max}`)
    .transform(Number)
    .pipe(z.int().min(min).max(max))
    .openapi({ type: "integer", minimum: min, maximum: max, description, example, ...(otherwise !== undefined && { default: otherwise }) });
}

/** Returns the schema of an integer from 0 to 2^63 - 1 in a query. */
export function int64Param(description: string, example: number) {
  return z.string().regex(/^\d{1,19}$/, INT64_FORM).transform((text, context): Int64 => {
    const value = parseInt64(text);
    if (value === null) context.addIssue({ code: "custom", message: INT64_FORM, input: text });
    return value ?? -1;
  }).openapi({ type: "integer", format: "int64", minimum: 0, description, example });
}
const INT64_FORM = `a whole number from 0 to ${INT64_MAX}`;

/** Returns the schema of `true` or `false` in a query. */
export function booleanParam(otherwise: boolean, description: string) {
  return z.enum(["true", "false"]).optional().transform((text) => text === undefined ? otherwise : text === "true")
    .openapi({ type: "boolean", default: otherwise, description, example: !otherwise });
}

/** Adds a description and an example to a schema. */
export function field<T extends z.ZodType>(schema: T, description: string, example: unknown): T {
  return schema.openapi({ description, examples: [example] } as never);
}

/**
 * Returns a nullable version of `schema`. It is built as a union so that the OpenAPI document can reference `schema` instead of inlining a
 * copy.
 */
export function orNull<T extends z.ZodType>(schema: T, description: string): z.ZodUnion<readonly [T, z.ZodNull]> {
  return z.union([schema, z.null()]).openapi({ description });
}

export const OFFSET_MAX = Number.MAX_SAFE_INTEGER;

export const offset = (description: string, example = 1042) => field(z.int().min(0).max(OFFSET_MAX), description, example);
/**
 * Returns the schema of a 64-bit integer. Values beyond 2^53 are sent as strings, because most JSON parsers would round them (RFC 7493).
 * Convert values with `int64ToJson` and `int64FromJson`.
 */
export const int64 = (description: string, example: number) =>
  field(
    z.union([
      z.int(),
      z.string().regex(/^-?\d{16,19}$/, "a string of digits").refine((digits) => parseInt64(digits) !== null, "64 bits at most"),
    ]),
    `${description}. A string of digits beyond 2^53`,
    example,
  );
/** Returns the schema of a non-negative 64-bit integer in a request body. */
export const unsignedInt64 = (description: string, example: number) =>
  int64(description, example).transform(int64FromJson).refine((value) => value >= 0, "at least 0");
export const count = (description: string, example = 3) => field(z.int().min(0), description, example);
export const text = (description: string, example: string) => field(z.string(), description, example);
export const flag = (description: string, example = true) => field(z.boolean(), description, example);

const TOPIC_NAME = /^[a-zA-Z0-9._-]{1,249}$/;
const topicForm = '1 to 249 letters, digits, dots, underscores and hyphens, and neither "." nor ".."';

export const topicName = z.string()
  .regex(TOPIC_NAME, topicForm)
  .refine((name) => name !== "." && name !== "..", topicForm)
  .openapi({ description: `Name of a topic: ${topicForm}`, example: "orders" });

/** A group id, a transactional id, or a prefix of such an id. Each can be as long as a string of the Kafka protocol. */
const idText = z.string().max(STRING_BYTES_MAX);
export const groupId = idText.min(1).openapi({ description: "Id of a consumer group", example: "billing" });
export const transactionalId = idText.min(1).openapi({ description: "`transactional.id` of the producer", example: "billing-1" });
export const idPrefix = idText.optional().openapi({ description: "Only ids with this prefix", example: "bil" });

export const subjectName = z.string().min(1).max(1_000).openapi({ description: "Name of a subject", example: "orders-value" });

export const partitionParam = integerParam({ min: 0, max: 2 ** 31 - 1, example: 0 }, "Index of a partition, from 0");
export const brokerParam = integerParam({ min: 0, max: 2 ** 31 - 1, example: 1 }, "Id of a node");
export const partitionIndex = field(z.int().min(0).max(2 ** 31 - 1), "Index of a partition, from 0", 0);

export const validateOnly = field(
  z.boolean().default(false),
  "Checks the request and returns the expected result, but changes nothing",
  true,
);
