/**
 * A lock in an object store (decision 86). Its holder rewrites an object in `locks/` every few seconds. Another process takes over after it
 * has seen that object unchanged for `LEASE_MS`, and by then the holder has stopped. Their clocks need not agree.
 */
import { type Deadline, DeadlineExceeded, type Io, IoFailed, listAll, type ObjectStore, sleep, type Timer } from "../../io/mod.ts";
import { TransferFailed } from "../copy/types.ts";
import { FILE_MS, type Lock, locked } from "./files.ts";

const LEASE_MS = 60_000;
const RENEW_MS = 5_000;
/** The holder stops this much earlier, so that its last request has ended before another process begins. */
const MARGIN_MS = 15_000;

export class Lease implements Lock {
  readonly #io: Io;
  readonly #store: ObjectStore;
  readonly #key: string;
  /** The end of the lease on both clocks. The monotonic clock may stop while the machine sleeps. */
  #end = { mono: Infinity, wall: Infinity };
  #renewals = 0;
  #renewal: Promise<void> = Promise.resolve();
  #timer: Timer | null = null;

  private constructor(io: Io, store: ObjectStore) {
    this.#io = io;
    this.#store = store;
    this.#key = `locks/${io.random("backup").bytes(16).toHex()}`;
  }

  /** Waits until the locks of dead processes have expired. @throws {TransferFailed} if another process has the lock. */
  static async acquire(io: Io, store: ObjectStore): Promise<Lease> {
    const lease = new Lease(io, store);
    const found = await lease.#otherLocks();
    const remaining = async () => {
      const locks = await lease.#otherLocks();
      if (locks.entries().some(([key, content]) => found.get(key) !== content)) throw locked(store.url);
      return [...locks.keys()];
    };
    for (let waitedMs = 0, count = found.size; count > 0 && waitedMs < LEASE_MS; waitedMs += RENEW_MS) {
      await sleep(io.timers, RENEW_MS);
      count = (await remaining()).length;
    }
    await lease.#renew();
    lease.#renewLater();
    try {
      // Of two processes that start at the same time, at least one sees the other here.
      await store.delete(await remaining(), lease.deadline());
      return lease;
    } catch (error) {
      await lease.release();
      throw error;
    }
  }

  /** Returns the time until which the holder may change the store. @throws {TransferFailed} if it has passed. */
  deadline(): Deadline {
    if (this.#leftMs > 0) return this.#io.deadlines.in("backup", this.#leftMs);
    throw new TransferFailed(`Lost the lock of "${this.#store.url}": the bucket or this machine has paused for too long. Try again`);
  }

  async release(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = null;
    await this.#renewal;
    await this.#store.delete([this.#key], this.#io.deadlines.in("backup", MARGIN_MS)).catch(leaveToExpiry);
  }

  get #leftMs(): number {
    const { clock } = this.#io;
    return Math.min(this.#end.mono - clock.mono(), this.#end.wall - clock.wall());
  }

  async #renew(): Promise<void> {
    const { clock, deadlines } = this.#io;
    const end = { mono: clock.mono() + LEASE_MS - MARGIN_MS, wall: clock.wall() + LEASE_MS - MARGIN_MS };
    await this.#store.put(this.#key, new TextEncoder().encode(`${++this.#renewals}`), deadlines.in("backup", MARGIN_MS));
    // An expired lease stays expired, because another backup may have run meanwhile.
    if (this.#leftMs > 0) this.#end = end;
  }

  #renewLater(): void {
    this.#timer = this.#io.timers.after(RENEW_MS, () => {
      this.#renewal = this.#renew().catch(leaveToExpiry).then(() => {
        if (this.#timer !== null && this.#leftMs > 0) this.#renewLater();
      });
    });
  }

  /** Returns the contents by key. */
  async #otherLocks(): Promise<ReadonlyMap<string, string>> {
    const deadline = () => this.#io.deadlines.in("backup", FILE_MS);
    const locks = new Map<string, string>();
    for (const { key } of await listAll(this.#store, "locks/", deadline)) {
      const content = key === this.#key ? null : await this.#store.get(key, deadline());
      if (content !== null) locks.set(key, new TextDecoder().decode(content));
    }
    return locks;
  }
}

/** Accepts that a renewal or a release has failed. The lease then ends by itself, and `deadline` reports that. */
function leaveToExpiry(error: unknown): void {
  if (!(error instanceof IoFailed || error instanceof DeadlineExceeded)) throw error;
}
