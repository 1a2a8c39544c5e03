/** Checks that a body is JSON in UTF-8, and then checks its fields. */
import type { z } from "@hono/zod-openapi";
import type { MiddlewareHandler } from "hono";
import { jsonProblem } from "../../base/mod.ts";
import { problem } from "../problem.ts";
import { earlyIssues } from "./early_issues.ts";
import { ERRORS_MAX, fieldErrors, invalidRequest } from "./validation.ts";

const utf8 = new TextDecoder("utf-8", { fatal: true });
const JSON_TYPE = /^application\/json\s*(?:;\s*charset\s*=\s*"?utf-?8"?\s*)?$/i;

/** Returns the response for a body that is not declared as JSON, or else null. */
export function refuseMediaType({ headers }: Request): Response | null {
  const type = headers.get("content-type") ?? "";
  if (JSON_TYPE.test(type)) return null;
  return problem(
    "unsupported-media-type",
    `Send the body as "content-type: application/json"${type === "" ? ": the header is missing" : `, not "${type.slice(0, 100)}"`}`,
  );
}

/**
 * Returns the text and the validated value of a body, or the response that rejects it.
 * @param isSecret keeps errors from quoting the body.
 */
export function parseBody<T extends z.ZodType>(
  bytes: Uint8Array,
  schema: T,
  isSecret: boolean,
): { readonly text: string; readonly value: z.output<T> } | Response {
  let text = "";
  let given: unknown;
  try {
    text = utf8.decode(bytes);
    given = JSON.parse(text);
  } catch (error) {
    if (isSecret) return problem("invalid-json", "Cannot read the body as JSON: check its quotes and commas");
    const why = bytes.length === 0 ? "it is empty" : error instanceof Error ? error.message : String(error);
    return problem("invalid-json", `Cannot read the body as JSON: ${why}`, {
      errors: [{ in: "body", path: "", accepted: "a JSON document", got: text.slice(0, 100) }],
    });
  }
  const inexact = jsonProblem(text);
  if (inexact !== null) return invalidRequest([{ in: "body", path: "", ...inexact }], isSecret);
  const early = earlyIssues(schema, given, ERRORS_MAX);
  if (early !== null) return invalidRequest(fieldErrors(early, given, "body"), isSecret);
  const result = schema.safeParse(given);
  return result.success ? { text, value: result.data } : invalidRequest(fieldErrors(result.error.issues, given, "body"), isSecret);
}

/** Middleware for operations without a body. Rejects a body instead of ignoring it. */
export const noBody: MiddlewareHandler = async ({ req }, next) => {
  if (Number(req.header("content-length") ?? 0) === 0 && req.header("transfer-encoding") === undefined) return await next();
  return problem("invalid-request", "This operation accepts no body: use query parameters, see /v1/docs", {
    errors: [{ in: "body", path: "", accepted: "absent", got: "a body" }],
  });
};
