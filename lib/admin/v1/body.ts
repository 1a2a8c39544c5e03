/** Checks that a body is JSON in UTF-8 and not too large, before its fields are checked. */
import type { MiddlewareHandler } from "hono";
import { problem } from "../problem.ts";

/** Maximum size of a request body in the `/v1` API (HAZARDS S3). The HTTP server has its own, much higher limit. */
export const BODY_BYTES_MAX = 1024 * 1024;

const JSON_TYPE = /^application\/json\s*(?:;\s*charset\s*=\s*"?utf-?8"?\s*)?$/i;

/** Middleware that rejects a request unless its body is valid JSON within the size limit. */
export const jsonBody: MiddlewareHandler = async ({ req }, next) => {
  const type = req.header("content-type") ?? "";
  if (!JSON_TYPE.test(type)) {
    return problem(
      "unsupported-media-type",
      `Send the body as "content-type: application/json"${type === "" ? ": the header is missing" : `, not "${type.slice(0, 100)}"`}`,
    );
  }
  if (Number(req.header("content-length") ?? 0) > BODY_BYTES_MAX) return tooLarge();
  const text = await req.text();
  if (text.length > BODY_BYTES_MAX || new TextEncoder().encode(text).byteLength > BODY_BYTES_MAX) return tooLarge();
  try {
    JSON.parse(text);
  } catch (error) {
    const why = text === "" ? "it is empty" : error instanceof Error ? error.message : String(error);
    return problem("invalid-json", `Cannot read the body as JSON: ${why}`, {
      errors: [{ in: "body", path: "", accepted: "a JSON document", got: text.slice(0, 100) }],
    });
  }
  return await next();
};

/** Middleware for operations without a body. Rejects a body instead of ignoring it. */
export const noBody: MiddlewareHandler = async ({ req }, next) => {
  if (Number(req.header("content-length") ?? 0) === 0 && req.header("transfer-encoding") === undefined) return await next();
  return problem("invalid-request", "This operation accepts no body: use query parameters, see /v1/docs", {
    errors: [{ in: "body", path: "", accepted: "absent", got: "a body" }],
  });
};

const tooLarge = () => problem("body-too-large", `The body is larger than ${BODY_BYTES_MAX} bytes: send several smaller requests`);
