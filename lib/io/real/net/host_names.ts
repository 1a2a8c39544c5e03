/**
 * Resolves host names, bypassing the DNS cache of `Bun.connect`. That cache keeps addresses for up to 30 seconds. A node that restarts with
 * a new address, as in Kubernetes, would be unreachable for that long.
 *
 * Only one lookup runs at a time, because lookups and disk writes share a thread pool. If the name server does not respond, each lookup
 * blocks a thread for ten seconds, and just two such lookups can delay all writes.
 */
import { realTimers } from "../clock.ts";

/** Returns the IP addresses of a host name. @throws {Error} with a `code` if there are none. */
export type Lookup = (host: string) => Promise<readonly string[]>;

/** Time to wait for a DNS lookup before falling back to the host's last known addresses. */
const PATIENCE_MS = 300;
const KNOWN_MAX = 1_000;

// The backend "c-ares" needs no thread, but keeps results as long as the name server permits: Docker permits ten minutes.
const lookupNow: Lookup = async (host) => (await Bun.dns.lookup(host, { backend: "system" })).map(({ address }) => address);

/** Returns whether the error says that the name server cannot answer now. */
const isTemporary = (error: unknown): boolean => error instanceof Error && "code" in error && error.code === "DNS_EAI_AGAIN";

export class HostNames {
  readonly #lookup: Lookup;
  readonly #patienceMs: number;
  /** Running and queued lookups, by host name. */
  readonly #pending = new Map<string, Promise<readonly string[]>>();
  /** Last known addresses by host name. At most `KNOWN_MAX`, the oldest first. */
  readonly #known = new Map<string, readonly string[]>();
  /** Resolves when all queued lookups have finished. Each new lookup is chained to this promise, so that only one runs at a time. */
  #queue: Promise<unknown> = Promise.resolve();

  constructor(lookup: Lookup = lookupNow, patienceMs = PATIENCE_MS) {
    this.#lookup = lookup;
    this.#patienceMs = patienceMs;
  }

  /**
   * Returns the host's current addresses, or the last known ones if the name server does not answer.
   * @throws {Error} if the name does not exist.
   */
  async resolve(host: string): Promise<readonly string[]> {
    const pending = this.#pending.get(host) ?? this.#start(host);
    const known = this.#known.get(host);
    if (known === undefined) return await pending;
    const { promise: waited, resolve: stopWaiting } = Promise.withResolvers<readonly string[]>();
    const timer = realTimers.after(this.#patienceMs, () => stopWaiting(known));
    try {
      return await Promise.race([pending, waited]);
    } catch (error) {
      if (isTemporary(error)) return known;
      throw error;
    } finally {
      timer.cancel();
    }
  }

  #start(host: string): Promise<readonly string[]> {
    const pending = this.#queue.then(() => this.#lookup(host)).then((found) => {
      this.#known.delete(host);
      this.#known.set(host, found);
      if (this.#known.size > KNOWN_MAX) this.#known.delete(this.#known.keys().next().value!);
      return found;
    }).finally(() => this.#pending.delete(host));
    this.#pending.set(host, pending);
    // The next lookup also starts if this one fails. Its callers get the error.
    this.#queue = Promise.allSettled([pending]);
    return pending;
  }
}
