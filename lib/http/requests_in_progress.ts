/** Counts the HTTP requests in progress, so that a stopping node can complete them and refuse later ones. */
import type { Caller, Identity, LoggedIn } from "../broker/mod.ts";
import type { Deadline, Io } from "../io/mod.ts";
import type { NodeId } from "../protocol/mod.ts";

export interface SessionName {
  readonly node: NodeId;
  /** Hash of the secret. The secret itself is neither stored nor sent to other nodes. */
  readonly id: string;
}

/** A password or token, or a session. */
export type Proof = LoggedIn | Identity & { readonly ok: true; readonly session: SessionName };

/** Facts about a request that the routes receive as Hono's `env`. */
export interface RequestEnv {
  /** Whether the request arrived after the node had begun to stop. Operations refuse such a request. */
  readonly isLate: boolean;
  readonly caller: Caller;
  /** The credentials in the headers of the request. */
  readonly proof?: Proof;
  /** Deadline of a request that another node has forwarded to this one. Such a request is never forwarded again. */
  readonly forwardedUntil?: Deadline;
  /** Set if the request has arrived on a Kafka connection, and not at the HTTP listener. */
  readonly isOverKafka?: true;
  /** Aborted when the node begins to stop. Absent for a forwarded request. */
  readonly stopping?: AbortSignal;
  /** Set at the HTTP listener: the end of the connection, and the number of connections that the listener allows. */
  readonly connection?: { readonly closed: AbortSignal; readonly countMax: number } | undefined;
  /** Returns whether the credentials of the request are still valid. Absent if it has none. */
  readonly isStillLoggedIn?: () => Promise<boolean>;
}

/** Time after a response in which the client may send its next request. */
const QUIET_MS = 100;

export class RequestsInProgress {
  readonly #io: Pick<Io, "clock" | "deadlines">;
  /** Resolves when the node is stopping and has answered all earlier requests. */
  readonly #drained = Promise.withResolvers<void>();
  /** Number of unanswered requests. Excludes late ones, so that busy clients cannot delay the stop. */
  #count = 0;
  #lateCount = 0;
  #answeredAt = -Infinity;
  readonly #stop = new AbortController();

  constructor(io: Pick<Io, "clock" | "deadlines">) {
    this.#io = io;
  }

  get stopping(): AbortSignal {
    return this.#stop.signal;
  }

  /** Runs the handler of a request. */
  async run(handle: (isLate: boolean) => Promise<Response>): Promise<Response> {
    const isLate = this.stopping.aborted;
    if (isLate) this.#lateCount++;
    else this.#count++;
    try {
      const response = await handle(isLate);
      // If the node exits while a client reuses the connection, that client cannot know the outcome of its request.
      if (this.stopping.aborted) response.headers.set("connection", "close");
      return response;
    } finally {
      this.#answeredAt = this.#io.clock.mono();
      if (isLate) this.#lateCount--;
      else if (--this.#count === 0 && this.stopping.aborted) this.#drained.resolve();
    }
  }

  /** Marks all further requests as late. Resolves when the earlier ones are answered, or at the deadline. */
  async drain(deadline: Deadline): Promise<void> {
    this.#stop.abort();
    if (this.#count === 0) return;
    const timeout = Promise.withResolvers<void>();
    const timer = this.#io.deadlines.wake(deadline, timeout.resolve);
    await Promise.race([this.#drained.promise, timeout.promise]);
    timer.cancel();
  }

  /**
   * Waits until clients have stopped sending requests, or until the deadline. Closing the port earlier would reset their new connections
   * before they get status 503.
   */
  async whenQuiet(deadline: Deadline): Promise<void> {
    for (;;) {
      const now = this.#io.clock.mono();
      const at = Math.min(deadline.at, (this.#lateCount > 0 ? now : this.#answeredAt) + QUIET_MS);
      if (at <= now) return;
      await new Promise<void>((resolve) => this.#io.deadlines.wake({ op: deadline.op, at }, resolve));
    }
  }
}
