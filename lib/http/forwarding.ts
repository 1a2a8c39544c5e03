/**
 * Forwards an HTTP request to the node that has the state for it: a leader, a coordinator, or the broker whose settings it concerns. The
 * request travels like a forwarded Kafka request, with its caller and deadline (docs/decisions/41_one_set_of_operations.md).
 */
import { Lazy } from "@std/async/lazy";
import { type AnyHandler, type Call, checkedByHandler, handler, NO_REPLY, type NodeRequests } from "../broker/mod.ts";
import { api, array, bytes, int16, message, type NodeId, string } from "../protocol/mod.ts";
import { problem, problemOf } from "./problem.ts";
import type { RequestEnv } from "./requests_in_progress.ts";

const HEAD = { apiKey: 10_033, versions: [0, 0], flexible: 0 } as const;

const PeerHttp = api(
  "PeerHttp",
  message({ ...HEAD, name: "PeerHttpRequest", fields: { method: string, pathAndQuery: bytes, body: bytes } }),
  message({ ...HEAD, name: "PeerHttpResponse", fields: { status: int16, headers: array({ name: string, value: string }), body: bytes } }),
);

/** Start of the path of a forwarded request to the schema registry. */
export const REGISTRY_PREFIX = "/registry";

export interface App {
  fetch(request: Request, env: RequestEnv): Response | Promise<Response>;
}

/** A request that has passed the validation. Its headers, including the idempotency key, stay on the node that has received it. */
export interface ValidRequest {
  readonly method: string;
  readonly url: string;
  /** JSON, or empty. */
  readonly body: string;
}

export const jsonHeaders = (body: Uint8Array) => ({ "content-type": "application/json", "content-length": String(body.length) });

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);
const decode = (data: Uint8Array): string => new TextDecoder().decode(data);

/** Returns the response of `node`. After an exception, the request may or may not have been executed. */
export async function forwardHttp(
  requests: NodeRequests,
  node: NodeId,
  { method, url, body }: ValidRequest,
  call: Call,
): Promise<Response> {
  const { pathname, search } = new URL(url);
  const request = { method, pathAndQuery: encode(pathname + search), body: encode(body) };
  const response = await requests.send(node, PeerHttp, 0, request, call.deadline, call.caller);
  // A route that exists responds with JSON.
  if (response.status === 404 && !response.headers.some(({ value }) => value.endsWith("+json"))) {
    return problem("not-found", `Node ${node} runs a version that does not support this request: upgrade it`);
  }
  return new Response(decode(response.body), {
    status: response.status,
    headers: response.headers.map(({ name, value }) => [name, value]),
  });
}

/** Returns the handler that executes forwarded requests. @param load creates the routes. Called for the first request. */
export function forwardedHttp(load: () => Promise<App>): AnyHandler {
  const app = new Lazy(load);
  return handler({
    api: PeerHttp,
    // Each route has its own rule.
    access: checkedByHandler(),
    // The deadline of the sender is the limit.
    budgetMs: () => Infinity,
    async handle({ method, pathAndQuery, body }, context) {
      const { connection, deadline } = context;
      if (!connection.isForwarded) {
        context.closeConnection("only other nodes may send this request");
        return NO_REPLY;
      }
      const content = body.length === 0 ? {} : { body: new Uint8Array(body), headers: jsonHeaders(body) };
      const request = new Request(`http://localhost${decode(pathAndQuery)}`, { method, ...content });
      return await encoded(await (await app.get()).fetch(request, { isLate: false, caller: connection, forwardedUntil: deadline }));
    },
    refuse: (_request, _error, detail) => ({
      status: 504,
      headers: [{ name: "content-type", value: "application/problem+json" }],
      body: encode(JSON.stringify(problemOf("timed-out", `${detail}; check the current state before you retry`))),
    }),
  });
}

async function encoded(response: Response) {
  const headers = Array.from(response.headers, ([name, value]) => ({ name, value }));
  return { status: response.status, headers, body: encode(await response.text()) };
}
