/**
 * A client for the broker's HTTP API that classifies each operation as `ok`, `failed` (certainly no effect) or `unknown`. If a response is
 * lost, it repeats the request, with an idempotency key for POST and PATCH. Status 500 is a violation.
 */
import { DeadlineExceeded, IoFailed } from "../../io/mod.ts";
import { ADMIN_PORT, nodeName } from "../broker/names.ts";
import type { RequestOutcome } from "../history.ts";
import type { Client } from "./client.ts";
import { knob } from "./knobs.ts";

const TRIES_MAX = 5;
const PAUSE_MS = 100;
/** The `type` field of the HTTP error that means: an earlier request with the same idempotency key is still running. */
const KEY_IN_USE = "/v1/docs#problem-key-in-use";

// deno-lint-ignore no-explicit-any -- the type of a body depends on the operation
type Body = any;

export interface HttpResponse {
  readonly status: number;
  readonly body: Body;
  /** True if this is a replay: the broker recognized the idempotency key and returned the saved response without executing the request. */
  readonly isReplayed: boolean;
}

/** The outcome of an operation, which may have needed several requests. */
export interface HttpResult {
  readonly outcome: RequestOutcome;
  /** The response that ended the operation, or null if no request got one. */
  readonly response: HttpResponse | null;
  /** True if the operation is known to have run at most once: either it was sent only once, or the retry got a replayed response. */
  readonly isOnce: boolean;
  /** True if a request without an idempotency key got no response. It may still take effect later. */
  readonly mayComeLate: boolean;
}

export interface HttpOperation {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  /** Path and query. */
  readonly path: string;
  readonly body?: object;
}

export interface HttpOptions {
  /**
   * If true, each operation goes to a random node, which forwards it if necessary. The client has no timeout of its own, so a
   * request that a node never answers is a liveness violation. If false, all requests go to node 1.
   */
  readonly usesAllNodes?: boolean;
}

export class HttpClient {
  readonly #client: Client;
  readonly #usesAllNodes: boolean;
  #keys = 0;

  constructor(client: Client, { usesAllNodes = false }: HttpOptions = {}) {
    this.#client = client;
    this.#usesAllNodes = usesAllNodes;
  }

  /** Returns a new idempotency key. */
  newKey(): string {
    return `${this.#client.name}-${++this.#keys}`;
  }

  /** Sends a request once. @returns the response, null if the outcome is unknown, or `refused` if no connection was possible. */
  async send({ method, path, body }: HttpOperation, key: string | null = null, node = 1): Promise<HttpResponse | "refused" | null> {
    const { context, io, machine, world } = this.#client;
    const timeoutMs = knob(context, "requestTimeoutMs");
    const url = `http://${nodeName(node)}:${ADMIN_PORT}${path}${path.includes("?") ? "&" : "?"}timeoutMs=${timeoutMs}`;
    const headers = { "content-type": "application/json", ...(key !== null && { "idempotency-key": key }) };
    const givenUp = new AbortController();
    const request = new Request(url, {
      method,
      headers,
      signal: givenUp.signal,
      ...(body !== undefined && { body: JSON.stringify(body) }),
    });
    try {
      const responding = context.http(machine, request);
      const response = this.#usesAllNodes
        ? await responding
        : await io.deadlines.guard(io.deadlines.in(`${method} ${path}`, timeoutMs), nodeName(node), responding);
      const content: Body = await response.json();
      if (response.status === 500) world.fail(`http-status: ${method} ${path} got status 500 from node ${node}: ${content.detail}`);
      return { status: response.status, body: content, isReplayed: response.headers.get("idempotency-replayed") === "true" };
    } catch (error) {
      if (error instanceof IoFailed) return error.code === "ECONNREFUSED" ? "refused" : null;
      if (!(error instanceof DeadlineExceeded)) throw error;
      givenUp.abort();
      return null;
    }
  }

  /** Sends a GET request, at most once to each node. Returns null if there is no response. */
  async get(path: string): Promise<HttpResponse | null> {
    for (const node of this.#chooseNodes()) {
      const response = await this.send({ method: "GET", path }, null, node);
      if (response === null || response !== "refused") return response;
    }
    return null;
  }

  /**
   * Sends a mutating request, and retries until it gets a response or has tried `TRIES_MAX` times.
   * @param key idempotency key, which must be unique to this operation.
   */
  async change(operation: HttpOperation, key = this.newKey()): Promise<HttpResult> {
    const takesKey = operation.method === "POST" || operation.method === "PATCH";
    // The operation stays at its node, because nodes do not share idempotency keys.
    const [node] = this.#chooseNodes();
    let lostResponses = 0;
    let response: HttpResponse | null = null;
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      if (tries > 0) await this.#client.sleep(PAUSE_MS);
      const result = await this.send(operation, takesKey ? key : null, node);
      if (result === "refused") continue;
      if (result === null) lostResponses++;
      else if (result.body?.type !== KEY_IN_USE) {
        response = result;
        break;
      }
    }
    const outcome = response === null ? "failed" : outcomeOf(response);
    // If the last request was rejected, an earlier one without a response may still have been executed.
    return {
      outcome: outcome === "failed" && lostResponses > 0 ? "unknown" : outcome,
      response,
      isOnce: lostResponses === 0 || (lostResponses === 1 && response?.isReplayed === true),
      mayComeLate: lostResponses > 0 && !takesKey,
    };
  }

  /** Returns the nodes that an operation may try, in order. */
  #chooseNodes(): number[] {
    if (!this.#usesAllNodes) return [1];
    const count = this.#client.context.bootstrap.length;
    const first = this.#client.draws.below(count);
    return Array.from({ length: count }, (_, at) => 1 + (first + at) % count);
  }
}

/** Maps an HTTP status to an outcome. 503 counts as `failed`, because nothing was changed. All other 5xx codes are `unknown`. */
function outcomeOf({ status }: HttpResponse): RequestOutcome {
  if (status < 300) return "ok";
  return status < 500 || status === 503 ? "failed" : "unknown";
}
