/** Checks that a body is JSON in UTF-8 and not too large, before its fields are checked. */
import type { MiddlewareHandler } from "hono";
import { jsonProblem } from "../../protocol/mod.ts";
import { problem } from "../problem.ts";
import { invalidRequest } from "./validation.ts";

/** Maximum size of a request body in the `/v1` API (HAZARDS S3). The HTTP server has its own, higher limit. */
export const BODY_BYTES_MAX = 1024 * 1024;

const utf8 = new TextDecoder("utf-8", { fatal: true });
const JSON_TYPE = /^application\/json\s*(?:;\s*charset\s*=\s*"?utf-?8"?\s*)?$/i;

/**
 * Returns a middleware that rejects a request unless its body is valid JSON within the size limit.
 * @param isSecret keeps errors from quoting the body.
 */
export const jsonBody = (isSecret: boolean): MiddlewareHandler => async ({ req }, next) => {
  const type = req.header("content-type") ?? "";
  if (!JSON_TYPE.test(type)) {
    return problem(
      "unsupported-media-type",
      `Send the body as "content-type: application/json"${type === "" ? ": the header is missing" : `, not "${type.slice(0, 100)}"`}`,
    );
  }
  if (Number(req.header("content-length") ?? 0) > BODY_BYTES_MAX) return tooLarge();
  const bytes = await readWithinLimit(req.raw);
  if (bytes === null) return tooLarge();
  let text = "";
  try {
    text = utf8.decode(bytes);
    JSON.parse(text);
  } catch (error) {
    if (isSecret) return problem("invalid-json", "Cannot read the body as JSON: check its quotes and commas");
    const why = bytes.length === 0 ? "it is empty" : error instanceof Error ? error.message : String(error);
    return problem("invalid-json", `Cannot read the body as JSON: ${why}`, {
      errors: [{ in: "body", path: "", accepted: "a JSON document", got: text.slice(0, 100) }],
    });
  }
  const inexact = jsonProblem(text);
  if (inexact !== null) return invalidRequest([{ in: "body", path: "", ...inexact }], isSecret);
  // The body of the original request can be read only once.
  req.raw = new Request(req.url, { method: req.method, headers: req.raw.headers, body: text });
  return await next();
};

/**
 * Returns the body, or null as soon as it exceeds the limit. The HTTP servers of Node.js and Deno do not limit a chunked body.
 *
 * Hono's `bodyLimit` fails in these runtimes for every chunked body within the limit. It calls `new Request(req.raw, …)`, but the requests
 * of `@hono/node-server` are not native ones. That call needs the adapter to replace the global `Request`, which would also affect an
 * application that embeds the broker.
 * @param onChunk receives the number of bytes so far. It can throw to end the reading.
 */
export async function readWithinLimit({ body }: Request, onChunk?: (length: number) => void): Promise<Uint8Array | null> {
  if (body === null) return new Uint8Array();
  const reader = body.getReader();
  let bytes = new Uint8Array();
  let length = 0;
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const end = length + chunk.value.length;
    if (end > BODY_BYTES_MAX) return null;
    onChunk?.(end);
    if (end > bytes.length) {
      const larger = new Uint8Array(Math.max(end, 2 * length));
      larger.set(bytes);
      bytes = larger;
    }
    bytes.set(chunk.value, length);
    length = end;
  }
  return bytes.subarray(0, length);
}

/** Middleware for operations without a body. Rejects a body instead of ignoring it. */
export const noBody: MiddlewareHandler = async ({ req }, next) => {
  if (Number(req.header("content-length") ?? 0) === 0 && req.header("transfer-encoding") === undefined) return await next();
  return problem("invalid-request", "This operation accepts no body: use query parameters, see /v1/docs", {
    errors: [{ in: "body", path: "", accepted: "absent", got: "a body" }],
  });
};

const tooLarge = () => problem("body-too-large", `The body is larger than ${BODY_BYTES_MAX} bytes: send several smaller requests`);
