/**
 * The interface of API handlers. Each API has one file in `handlers/` and one line in `handlers/mod.ts`. The router decodes the request,
 * sets the deadline, calls `handle` and encodes the response.
 */
import type { BufferRef } from "../io/buffers.ts";
import type { Deadline } from "../io/deadline.ts";
import type { KafkaErrorName } from "../protocol/errors.ts";
import type { Uuid } from "../protocol/ids.ts";
import type { Api } from "../protocol/schema/mod.ts";
import type { Refusal } from "../state/mod.ts";
import type { ConnectionInfo, NO_REPLY } from "./call.ts";
import type { Services } from "./services.ts";
import type { UnansweredAppends } from "./produce/unanswered_appends.ts";

export { type ConnectionInfo, NO_REPLY } from "./call.ts";

/** Estimated memory of one array element of a request, with the objects that a handler creates for it. */
export const ELEMENT_BYTES = 200;

export interface RequestContext {
  readonly connection: ConnectionInfo;
  readonly clientId: string | null;
  readonly apiVersion: number;
  readonly deadline: Deadline;
  /**
   * Reference-counted handle to the request's buffer, which backs the request's `records` fields. A handler that uses those fields after an
   * `await` must call `retain` first.
   */
  readonly bufferRef: BufferRef;
  readonly services: Services;
  /** Tracks this connection's `acks=0` appends, so that its later requests wait until those records are readable. */
  readonly unansweredAppends: UnansweredAppends;
  /**
   * Keeps a buffer allocated until the response is sent or the connection closes, then releases `bufferRef`. The caller must not release it.
   */
  holdUntilSent(bufferRef: BufferRef): void;
  /** Counts memory that the handler keeps beyond the decoded request. Absent if no client connection is charged for it. */
  holds?(bytes: number): void;
  /** True after the connection has closed. */
  readonly isGone: boolean;
  /**
   * Registers a callback that runs once when the handler should stop waiting: the connection has closed, or the node that forwarded the
   * request needs the response now. Runs the callback immediately if that has already happened.
   */
  whenInterrupted(fire: () => void): { cancel(): void };
  /** Closes the connection. This is how a request without a response (acks=0) reports an error. */
  closeConnection(why: string): void;
}

export type Outcome<Response> = Response | typeof NO_REPLY | Promise<Response | typeof NO_REPLY>;

/**
 * Checks the permissions of the caller, and passes the permitted part of the request to `next.handle`. A rule of a pipelined API must do so
 * synchronously. `access/rules.ts` has the building blocks.
 */
export type Access<Request, Response> = (
  request: Request,
  context: RequestContext,
  next: Pick<Handler<Request, Response>, "handle" | "refuse">,
) => Outcome<Response>;

export interface Handler<Request, Response> {
  readonly api: Api<Request, Response>;
  /** The permissions that a request needs. Applied only if ACLs are on. */
  readonly access: Access<NoInfer<Request>, NoInfer<Response>>;
  /**
   * True if consecutive requests of this API on one connection may run concurrently. By default, a request waits until all earlier ones
   * have been answered. Set this only if the handler applies requests in the order in which it receives them.
   */
  readonly isPipelined?: boolean;
  /** True if this API appends client records to the log. Such requests are held back while the disk is overloaded. */
  readonly appendsRecords?: boolean;
  /** Returns true if the client expects no response. The router then closes the connection instead of sending an error. */
  expectsNoReply?(request: Request): boolean;
  /** Returns the time limit for a request in milliseconds, usually based on a timeout in the request. Default: `request.timeout.ms`. */
  budgetMs?(request: Request): number;
  /** Returns the partitions of a request, if the handler asks their leaders itself instead of having the request forwarded. */
  partitionsOf?(request: Request, services: Services): readonly { readonly topicId: Uuid; readonly partition: number }[];
  handle(request: Request, context: RequestContext): Outcome<NoInfer<Response>>;
  /**
   * Returns the response to send, in version 0, if the request's version is unsupported. Only ApiVersions implements this (KIP-511). For
   * other APIs, an unsupported version closes the connection.
   */
  unsupportedVersion?(): Response;
  /** Returns a response with `error` for every item of the request. Used for exceptions and timeouts. */
  refuse(request: Request, error: KafkaErrorName, message: string): NoInfer<Response>;
}

/** Returns the definition unchanged. Lets TypeScript infer the types of the request and the response. */
export function handler<Request, Response>(definition: Handler<Request, Response>): Handler<Request, Response> {
  return definition;
}

/** Creates a handler for an unsupported feature. It refuses every request with the error that `whyRefused` returns. */
export function refusingHandler<Request, Response>(
  api: Api<Request, Response>,
  access: Handler<Request, Response>["access"],
  whyRefused: (request: Request, context: RequestContext) => Pick<Refusal, "error" | "message">,
  refuse: Handler<Request, Response>["refuse"],
): Handler<Request, Response> {
  return {
    api,
    access,
    handle(request, context) {
      const { error, message } = whyRefused(request, context);
      return refuse(request, error, message);
    },
    refuse,
  };
}

/** A handler of any API. The `any` types are safe, because the router passes each handler only requests of its own API. */
// deno-lint-ignore no-explicit-any -- no other type is compatible with all handlers
export type AnyHandler = Handler<any, any>;
