/**
 * Defines each HTTP operation in one place: its path, request schemas, documentation and handler. The caller's permissions are checked before the
 * body is read, and the request is validated before the handler runs. Each handler has a caller and a deadline.
 * A request that would lose data runs only with `confirm=true` (decision 68). A handler that throws `OnOtherNode` runs again on that node.
 */
import { createRoute, OpenAPIHono, type RouteConfig, z } from "@hono/zod-openapi";
import type { Context } from "hono";
import { auditChange, type Authorizer, type Call, type NodeRequests } from "../../broker/mod.ts";
import { InvariantBroken } from "../../base/mod.ts";
import { type Deadline, DeadlineExceeded, type Deadlines } from "../../io/mod.ts";
import type { Properties } from "../../telemetry/mod.ts";
import { Denied } from "../callers/denial.ts";
import { forwardHttp, type ValidRequest } from "../forwarding.ts";
import { problem, problemOf } from "../problem.ts";
import { announcedBytesOf, type BodyServices, SMALL_BODY_BYTES_MAX, withBody } from "../request_body.ts";
import type { Proof, RequestEnv } from "../requests_in_progress.ts";
import { type Access, accessText, checkAccess, checkAnyAccess } from "./access.ts";
import { noBody, parseBody, refuseMediaType } from "./body.ts";
import type { EventSource, EventStreams } from "./event_streams.ts";
import type { IdempotencyKeys } from "./idempotency.ts";
import { booleanParam, integerParam } from "./params.ts";
import { ProblemBody } from "./schemas.ts";
import { OnOtherNode, Refused } from "./status.ts";
import { fieldErrors, invalidRequest } from "./validation.ts";

type Shape = z.core.$ZodLooseShape;

export interface Operation<P extends Shape, Q extends Shape, B extends z.ZodType, A extends z.ZodType> {
  readonly method: "get" | "post" | "put" | "patch" | "delete";
  /** Path in the format of the OpenAPI document, for example `/v1/topics/{topic}`. */
  readonly path: string;
  /** Name of the operation in generated clients. */
  readonly id: string;
  readonly tag: string;
  readonly summary: string;
  readonly description: string;
  readonly params?: P;
  readonly query?: Q;
  readonly body?: B;
  /** Checked on the node that receives the request, and again on a node to which the request is forwarded. */
  readonly access: NoInfer<Access<OperationRequest<P, Q, B>>>;
  /** Returns details for the audit line of a change, which already has the URL. Null means no line. Must not return secrets. */
  readonly audited?: NoInfer<(request: OperationRequest<P, Q, B>) => Properties | null>;
  /**
   * Describes in whole sentences the data that the request would lose, or returns null if it loses nothing. Runs before the handler,
   * unless the request has `confirm=true` or is a preview. May throw like the handler.
   */
  readonly loses?: NoInfer<(request: OperationRequest<P, Q, B>) => string | null | Promise<string | null>>;
  /** Whether the body contains a password, so that errors must not quote the body. */
  readonly hasSecretBody?: true;
  /** Whether the handler returns an `EventSource`. `answer` then describes the data of its events. */
  readonly isEventStream?: true;
  readonly answer: A;
  /** Description of each status with which the operation can succeed. */
  readonly answers: Readonly<Record<number, string>>;
  /** Possible error statuses, in addition to those that all operations have. */
  readonly problems?: readonly number[];
  /** Whether the operation starts without waiting for current metadata, so that it responds at once during an outage. */
  readonly skipsMetadataUpdate?: boolean;
  /** Whether `admin.read.only` allows the operation although its method is not GET. */
  readonly worksReadOnly?: true;
}

export interface OperationRequest<P extends Shape, Q extends Shape, B extends z.ZodType> extends Call {
  readonly params: z.output<z.ZodObject<P, z.core.$strict>>;
  readonly query: z.output<z.ZodObject<Q, z.core.$strict>>;
  readonly body: z.output<B>;
  readonly headers: Headers;
  readonly proof: Proof | undefined;
  readonly connection: RequestEnv["connection"];
  /** Whether the query has `confirm=true`. */
  readonly isConfirmed: boolean;
}

export interface Reply<A extends z.ZodType> {
  /** One of the statuses in the operation's `answers`. */
  readonly status: number;
  readonly body: ReadonlyDeep<z.input<A>>;
  readonly headers?: Readonly<Record<string, string>>;
}

type ReadonlyDeep<T> = T extends object ? { readonly [K in keyof T]: ReadonlyDeep<T[K]> } : T;

export const TIMEOUT_MS_MAX = 300_000;
const KEY_FORM = "1 to 200 visible ASCII characters";

const PROBLEM_TEXTS: Readonly<Record<number, string>> = {
  400: "The request is invalid",
  401: "The request needs a login, or its credentials are wrong",
  403: "The caller lacks a permission, the host or origin is not allowed, or the API is read-only",
  404: "The path names something that does not exist",
  408: "The body has not arrived in time",
  409: "Conflicts with the current state, needs `confirm=true`, or the idempotency key is in use",
  413: "The body or a record is too large",
  415: "The body is not application/json",
  422: "The idempotency key was used with a different request before",
  429: "The caller has used up a quota: retry later",
  500: "Unexpected error",
  503: "Temporarily not possible: retry later",
  504: "The request timed out: its outcome is unknown",
  507: "The disk has failed or is nearly full",
};
const ALWAYS = [400, 401, 403, 500, 503, 504];

export interface ApiOptions {
  readonly deadlines: Deadlines;
  readonly services: BodyServices;
  readonly authorizer: Authorizer;
  readonly isForwarded: boolean;
  readonly isReadOnly: boolean;
  readonly defaultTimeoutMs: () => number;
  readonly idempotencyKeys: IdempotencyKeys;
  readonly eventStreams: EventStreams;
  /** Null on a single node. */
  readonly nodeRequests: NodeRequests | null;
  /** Waits briefly until this node has applied the metadata changes that other nodes have confirmed. */
  readonly updateMetadata: (deadline: Deadline) => Promise<unknown>;
  /** Receives the error of a handler that fails after the client has received status 504. */
  readonly onLateError: (error: unknown) => void;
  /** Converts an exception to a response. */
  readonly errorResponse: (error: Error) => Response;
}

/** Collects the operations of the application. */
export class Api {
  readonly app = new OpenAPIHono();
  /** Supported HTTP methods by path. Used to build helpful 404 and 405 responses. */
  readonly paths = new Map<string, string[]>();
  /** Whether this application answers the requests that other nodes forward. Clients cannot reach it. */
  readonly isForwarded: boolean;
  readonly #options: ApiOptions;

  constructor(options: ApiOptions) {
    this.#options = options;
    this.isForwarded = options.isForwarded;
    this.app.onError(options.errorResponse);
  }

  add<P extends Shape, Q extends Shape, B extends z.ZodType, A extends z.ZodType>(
    operation: Operation<P, Q, B, A>,
    handle: (asked: OperationRequest<P, Q, B>) => Reply<A> | Promise<Reply<A> | EventSource>,
  ): void {
    const { id, method, path, body } = operation;
    const { authorizer, services, updateMetadata } = this.#options;
    this.paths.set(path, [...this.paths.get(path) ?? [], method]);
    const route = this.#route(operation);
    const bodyForm = body && { body: { required: true, content: { "application/json": { schema: body } } } };
    this.app.openAPIRegistry.registerPath({ ...route, request: { ...route.request, ...bodyForm } });
    // The route has no body, because Hono would read it before the permissions are checked.
    this.app.openapi({ ...route, hide: true, middleware: body === undefined ? [noBody] : [] }, async (context) => {
      const { raw } = context.req;
      const head = this.#validated(id, context) as OperationRequest<P, Q, B>;
      if (!operation.skipsMetadataUpdate && !(context.env as RequestEnv).isLate) await updateMetadata(head.deadline);
      checkAccess(authorizer, head.caller, operation.access, head, "head");
      if (body === undefined) return await this.#answer(operation, handle, context, head, "");
      // A small body is worth reading, so that the denial can name its resources.
      if (announcedBytesOf(raw) > SMALL_BODY_BYTES_MAX) checkAnyAccess(authorizer, head.caller, operation.access);
      return refuseMediaType(raw) ?? await withBody(services, raw, head, async (bytes) => {
        const parsed = parseBody(bytes, body, operation.hasSecretBody ?? false);
        if (parsed instanceof Response) return parsed;
        const asked = { ...head, body: parsed.value };
        checkAccess(authorizer, head.caller, operation.access, asked, "body");
        return await this.#answer(operation, handle, context, asked, parsed.text);
      });
    }, (result) => {
      if (result.success) return;
      const where = result.target === "param" ? "path" : result.target === "query" ? "query" : "header";
      return invalidRequest(fieldErrors(result.error.issues, "data" in result ? result.data : undefined, where), false);
    });
  }

  /** Answers a request that is valid and allowed. */
  async #answer<P extends Shape, Q extends Shape, B extends z.ZodType, A extends z.ZodType>(
    operation: Operation<P, Q, B, A>,
    handle: (asked: OperationRequest<P, Q, B>) => Reply<A> | Promise<Reply<A> | EventSource>,
    { req, env }: Context,
    asked: OperationRequest<P, Q, B>,
    bodyText: string,
  ): Promise<Response> {
    const { idempotencyKeys, errorResponse } = this.#options;
    const { id, method, audited = () => ({}) } = operation;
    const { caller, isLate, forwardedUntil, isOverKafka } = env as RequestEnv;
    // The setting concerns only the HTTP listener of the node that receives the request.
    const isFromListener = forwardedUntil === undefined && !isOverKafka;
    if (this.#options.isReadOnly && isFromListener && isChange(operation, asked.body)) return readOnly();
    const { pathname, search } = new URL(req.url);
    const request = { method: method.toUpperCase(), url: req.url, body: bodyText };
    const run = async (): Promise<Response> => {
      if (isLate) return stopping();
      const handleIfConfirmed = async () => {
        if (operation.loses && !asked.isConfirmed && isChange(operation, asked.body)) refuseLoss(await operation.loses(asked));
        return await handle(asked);
      };
      const outcome = await this.#execute(request, asked, handleIfConfirmed, env as RequestEnv).catch((error: Error) => error);
      const response = outcome instanceof Error ? errorResponse(outcome) : outcome;
      // Hono drops the body without closing it, so the stream would count as open.
      if (operation.isEventStream && req.method === "HEAD") await response.body?.cancel();
      const details = method === "get" || forwardedUntil !== undefined || outcome instanceof Denied ? null : audited(asked);
      if (details !== null) auditChange(caller, id, { path: pathname + search, ...details, status: response.status });
      return response;
    };
    const key = acceptsKey(method) ? req.header("idempotency-key") : undefined;
    // A repeated request gets its first response, also while the node is stopping.
    return await (key === undefined
      ? run()
      : idempotencyKeys.once(caller.principal, key, `${method} ${pathname}${search}\n${bodyText}`, run));
  }

  /** Returns the validated parts of a request except its body, with its caller and deadline. */
  #validated(id: string, { req, env }: Context): OperationRequest<Shape, Shape, z.ZodType> {
    const { deadlines, defaultTimeoutMs } = this.#options;
    const { caller, proof, connection, forwardedUntil } = env as RequestEnv;
    const { timeoutMs, confirm = false, ...query } = req.valid("query" as never) as { timeoutMs?: number; confirm?: boolean };
    const op = `admin.${id}`;
    const deadline = forwardedUntil === undefined
      ? deadlines.in(op, timeoutMs ?? Math.min(defaultTimeoutMs(), TIMEOUT_MS_MAX))
      : { op, at: forwardedUntil.at };
    return {
      params: req.valid("param" as never),
      query,
      body: undefined,
      headers: req.raw.headers,
      proof,
      connection,
      isConfirmed: confirm,
      caller,
      deadline,
    };
  }

  /** Runs a handler until the deadline. Forwards the request if the handler names another node. */
  async #execute(
    request: ValidRequest,
    call: Call,
    handle: () => Promise<Reply<z.ZodType> | EventSource>,
    env: RequestEnv,
  ): Promise<Response> {
    const { deadlines, onLateError, eventStreams } = this.#options;
    try {
      const reply = await deadlines.guard(call.deadline, new URL(request.url).pathname, handle(), (late) => {
        if ("failed" in late) onLateError(late.failed);
      });
      if ("next" in reply) return eventStreams.open(reply, env);
      return Response.json(reply.body, { status: reply.status, headers: { ...reply.headers, "cache-control": "no-store" } });
    } catch (error) {
      if (!(error instanceof OnOtherNode) || env.forwardedUntil !== undefined) throw error;
      return await this.#forward(error, request, call);
    }
  }

  async #forward(target: OnOtherNode, request: ValidRequest, call: Call): Promise<Response> {
    const { nodeRequests } = this.#options;
    if (!nodeRequests?.canReach(target.node)) throw target;
    try {
      return await forwardHttp(nodeRequests, target.node, request, call);
    } catch (error) {
      if (!(error instanceof Error) || error instanceof InvariantBroken || error instanceof DeadlineExceeded) throw error;
      // The other node may have executed the request.
      throw new Refused(request.method === "GET" ? target.error : "REQUEST_TIMED_OUT", error.message);
    }
  }

  #route<P extends Shape, Q extends Shape, B extends z.ZodType>(operation: Operation<P, Q, B, z.ZodType>) {
    const { method, path, id, tag, summary, description, params = {}, query = {}, body, answer, answers, problems = [] } = operation;
    const takesKey = acceptsKey(method);
    const statuses = [...ALWAYS, ...problems, ...(body === undefined ? [] : [408, 413, 415]), ...(takesKey ? [409, 422] : [])];
    if (operation.loses) statuses.push(409);
    const responses: Record<string, RouteConfig["responses"][string]> = {};
    for (const [status, description] of Object.entries(answers)) {
      responses[status] = {
        description,
        content: { [operation.isEventStream ? "text/event-stream" : "application/json"]: { schema: answer } },
      };
    }
    for (const status of [...new Set(statuses)].sort((a, b) => a - b)) {
      responses[status] = { description: PROBLEM_TEXTS[status]!, content: { "application/problem+json": { schema: ProblemBody } } };
    }
    return createRoute({
      method,
      path,
      operationId: id,
      tags: [tag],
      summary,
      description: `${description} ${accessText(operation.access)}`,
      request: {
        params: z.strictObject(params),
        query: z.strictObject({ ...query, ...(operation.loses && { confirm }), timeoutMs }),
        ...(takesKey && { headers: z.looseObject({ "idempotency-key": idempotencyKey }) }),
      },
      responses,
    });
  }
}

const acceptsKey = (method: string): boolean => method === "post" || method === "patch";

/** Returns false for reads and previews. */
function isChange({ method, worksReadOnly }: { readonly method: string; readonly worksReadOnly?: true }, body: unknown): boolean {
  const { validateOnly, dryRun } = (body ?? {}) as { readonly validateOnly?: boolean; readonly dryRun?: boolean };
  return method !== "get" && !worksReadOnly && !validateOnly && !dryRun;
}

function refuseLoss(loss: string | null): void {
  if (loss !== null) throw new Refused(problemOf("confirmation-required", loss));
}

const readOnly = (): Response =>
  problem("read-only", 'The HTTP API of this node is read-only ("admin.read.only"): use the command line or a Kafka client');

const stopping = (): Response =>
  problem("stopping", "The node is stopping and has not executed this request: send it to another node, or retry after the restart", {
    headers: { "retry-after": "1" },
  });

const timeoutMs = integerParam(
  { min: 1, max: TIMEOUT_MS_MAX, example: 5000 },
  "Time limit in milliseconds, after which the status is 504. Default: `request.timeout.ms`",
)
  .optional();

const confirm = booleanParam(
  false,
  "Accepts the loss of data. Without it, a request that would lose data gets status 409, which names the loss",
);

const idempotencyKey = z.string().regex(/^[\x21-\x7e]{1,200}$/, KEY_FORM).optional().openapi({
  description: `A new key for each request, of ${KEY_FORM}. If the same caller repeats the request with the same key ` +
    "within ten minutes, it gets the first response and is not executed again",
  example: "7f1c8f3a-create-orders",
});
