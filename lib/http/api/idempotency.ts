/**
 * Implements the `Idempotency-Key` header (IETF draft): a retried write request gets the stored response instead of running again.
 * Responses are kept in memory, limited by number, size and age. Each principal has its own keys. At a limit, the principal
 * that uses the most loses its oldest key.
 * - Reusing a key for a different request returns status 422. Retrying while the first attempt is still running returns 409.
 * - If a request is rejected (4xx, 503), its response is not stored, so a retry runs again.
 * - If a request may have taken effect (500, 504), its response is stored.
 */
import type { Clock } from "../../io/mod.ts";
import { hash } from "../../protocol/mod.ts";
import { problem } from "../problem.ts";

const KEYS_MAX = 1_000;
const KEPT_BYTES_MAX = 8 * 1024 * 1024;
const KEPT_MS = 10 * 60_000;

interface StoredResponse {
  readonly principal: string;
  /** Hash of the request. Used to detect when a client reuses a key for a different request. */
  readonly fingerprint: string;
  readonly keptAt: number;
  /** Stored response, replayed when the client retries. Null while the first attempt is in progress. */
  answer: { readonly status: number; readonly headers: Headers; readonly body: string } | null;
  bytes: number;
}

export class IdempotencyKeys {
  readonly #clock: Clock;
  /** Stored responses by key and principal, oldest first. */
  readonly #kept = new Map<string, StoredResponse>();
  #bytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Runs a request, or replays its stored response. The caller must have authorized the request.
   * @param request method, path, query and body.
   */
  async once(principal: string, givenKey: string, request: string, run: () => Promise<Response>): Promise<Response> {
    // A key contains no spaces.
    const key = `${givenKey} ${principal}`;
    const fingerprint = hash("sha256", request).toBase64();
    this.#forgetOld();
    const known = this.#kept.get(key);
    if (known !== undefined) {
      if (known.fingerprint !== fingerprint) {
        return problem("key-reused", "This Idempotency-Key was used with a different request: use a new key for each request");
      }
      if (known.answer === null) {
        return problem("key-in-use", "The first request with this Idempotency-Key is still in progress: retry later", {
          headers: { "retry-after": "1" },
        });
      }
      const { status, headers, body } = known.answer;
      const again = new Headers(headers);
      again.set("idempotency-replayed", "true");
      return new Response(body, { status, headers: again });
    }
    const entry: StoredResponse = {
      principal,
      fingerprint,
      keptAt: this.#clock.mono(),
      answer: null,
      bytes: key.length + fingerprint.length,
    };
    this.#kept.set(key, entry);
    this.#bytes += entry.bytes;
    let isKept = false;
    try {
      const response = await run();
      isKept = await this.#keep(key, entry, response);
      return response;
    } finally {
      if (!isKept) this.#forget(key, entry);
    }
  }

  async #keep(key: string, entry: StoredResponse, reply: Response): Promise<boolean> {
    const wasDone = reply.ok || (reply.status >= 500 && reply.status !== 503);
    if (!wasDone || this.#kept.get(key) !== entry) return false;
    const body = await reply.clone().text();
    entry.answer = { status: reply.status, headers: new Headers(reply.headers), body };
    entry.bytes += body.length;
    this.#bytes += body.length;
    this.#forgetOld();
    return true;
  }

  #forgetOld(): void {
    const oldest = this.#clock.mono() - KEPT_MS;
    for (const [key, entry] of this.#answered()) {
      if (entry.keptAt > oldest) break;
      this.#forget(key, entry);
    }
    while (this.#kept.size > KEYS_MAX || this.#bytes > KEPT_BYTES_MAX) {
      const isOverBytes = this.#bytes > KEPT_BYTES_MAX;
      const used = new Map<string, number>();
      for (const [, { principal, bytes }] of this.#answered()) used.set(principal, (used.get(principal) ?? 0) + (isOverBytes ? bytes : 1));
      const most = Math.max(...used.values());
      const found = this.#answered().find(([, { principal }]) => used.get(principal) === most);
      if (found === undefined) return;
      this.#forget(...found);
    }
  }

  /** Omits requests in progress. They must stay, so that a repeated request is not executed at the same time. */
  #answered() {
    return this.#kept.entries().filter(([, { answer }]) => answer !== null);
  }

  #forget(key: string, entry: StoredResponse): void {
    if (this.#kept.get(key) !== entry) return;
    this.#kept.delete(key);
    this.#bytes -= entry.bytes;
  }
}
