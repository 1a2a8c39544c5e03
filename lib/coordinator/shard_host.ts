/**
 * Runs a shard, which is the coordinator's state machine for one partition of an internal topic. The host first loads the state from the
 * log. It then appends the records that the shard produces, and notifies the shard when they are durable.
 *
 * Many appends can be in flight at once. The shard receives their results in log order.
 */
import { invariant } from "../base/mod.ts";
import { type Deadline, EXIT_SOFTWARE, expiryTime, type Io, type TimerHandle } from "../io/mod.ts";
import { kafkaError, type KafkaErrorName } from "../protocol/mod.ts";
import type { Partition } from "../replication/types.ts";
import type { Now } from "../state/groups/mod.ts";
import { coordinatorError } from "./errors.ts";
import { loadLog } from "./loader.ts";
import { PendingRequests } from "./pending_requests.ts";
import type { ReplayBudget } from "./replay_budget.ts";
import type { Shard, ShardEffects } from "./shard.ts";
import type { Awaitable } from "./types.ts";

/**
 * Timeout for the acknowledgement of an append. After a timeout, the host waits again. It cannot skip the append, because the state
 * machine must receive all results in log order.
 */
const ACKNOWLEDGE_BUDGET_MS = 30_000;
/**
 * Limit for the appends, reads and expired requests that wait behind an append that has timed out. They stay in memory until that append
 * ends, which can take hours if replicas are down. Above the limit, the shard is closed and loaded again, and refuses requests meanwhile.
 */
const BACKLOG_MAX = 1_000;

interface InFlight<Append> {
  readonly append: Append;
  /** Offset of the last appended record. Null if the log rejected the append. */
  readonly lastOffset: number | null;
  readonly error: KafkaErrorName | null;
}

export type ShardState = "loading" | "active" | "closed";

export class ShardHost<Command, Append extends { readonly token: number }, S extends Shard<Command, Append>> {
  readonly partition: Partition;
  /** The state machine. Callers may only read its state: all changes go through `request` and `submit`. */
  readonly shard: S;
  readonly #io: Io;
  readonly #onClosed: () => void;
  readonly #pending: PendingRequests;
  readonly #watching: { cancel(): void };
  /** Appends whose results have not been passed to the state machine yet, in log order. `BACKLOG_MAX` limits the list. */
  readonly #inFlight: InFlight<Append>[] = [];
  /** Commands that arrived while the state was being loaded from the log. They run when loading is complete. */
  readonly #postponed: Command[] = [];
  /** One callback per pending `drained()` call. A callback resolves its call and returns true once the wait is over. */
  #drained: (() => boolean)[] = [];
  #lastToken = -1;
  #isWaiting = false;
  #state: ShardState = "loading";
  #timer: TimerHandle | null = null;
  #wakeAt = Infinity;

  constructor(io: Io, partition: Partition, shard: S, onClosed: () => void) {
    this.#onClosed = onClosed;
    this.partition = partition;
    this.shard = shard;
    this.#io = io;
    this.#pending = new PendingRequests(io.deadlines);
    const { leaderEpoch } = partition;
    this.#watching = partition.subscribe(() => {
      // A snapshot of the metadata can skip an epoch in which another node led. That coordinator may have fenced the markers of this one.
      if (!partition.isLeader || partition.leaderEpoch !== leaderEpoch) this.close();
    });
  }

  get state(): ShardState {
    return this.#state;
  }

  get waitingCount(): number {
    return this.#pending.size;
  }

  /** If the log is empty, marks the state as loaded and returns true. Otherwise does nothing and returns false. */
  loadIfEmpty(): boolean {
    if (this.partition.logEndOffset > this.partition.logStartOffset) return false;
    this.#loaded();
    return true;
  }

  /** Loads the state from the log. During loading, requests fail with COORDINATOR_LOAD_IN_PROGRESS. Rejects if the log cannot be read. */
  async load(bufferBytes: number, budget: ReplayBudget, onWait: () => void): Promise<void> {
    const isClosed = () => this.#state === "closed";
    const isWhole = await loadLog(this.#io, this.partition, bufferBytes, budget, (bytes) => this.shard.replay(bytes), onWait, isClosed);
    if (isWhole) this.#loaded();
    else this.close();
  }

  #loaded(): void {
    if (this.#state !== "loading") return;
    this.#state = "active";
    this.#perform(this.shard.loaded(this.#now()));
    for (const command of this.#postponed.splice(0)) this.submit(command);
  }

  /**
   * Runs a command. Returns its reply, or a promise if the reply comes later. @param timeoutError error in the reply if `deadline` passes
   * first.
   */
  request<Reply>(
    command: (requestId: number) => Command,
    errorReply: (error: KafkaErrorName) => Reply,
    timeoutError: KafkaErrorName,
    deadline: Deadline,
  ): Awaitable<Reply> {
    if (this.#state === "loading") return errorReply("COORDINATOR_LOAD_IN_PROGRESS");
    if (this.#state === "closed") return errorReply("NOT_COORDINATOR");
    return this.#pending.open(
      deadline,
      errorReply,
      timeoutError,
      (requestId) => this.#perform(this.shard.step(command(requestId), this.#now())),
    );
  }

  /** Runs a command that needs no reply. If the state is still being loaded from the log, the command runs after loading. */
  submit(command: Command): void {
    if (this.#state === "active") this.#perform(this.shard.step(command, this.#now()));
    else if (this.#state === "loading") this.#postponed.push(command);
  }

  /** Waits until the state machine has received the results of all appends made so far, or until this host is closed. */
  drained(): Promise<void> {
    if (this.#inFlight.length === 0 || this.#state === "closed") return Promise.resolve();
    const last = this.#inFlight.at(-1)!.append.token;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#drained.push(() => {
      if (this.#state !== "closed" && (this.#inFlight[0]?.append.token ?? Infinity) <= last) return false;
      resolve();
      return true;
    });
    return promise;
  }

  /** Rejects all pending requests, so that clients look for the new coordinator. Used when leadership is lost or the node stops. */
  close(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#watching.cancel();
    this.#timer?.cancel();
    this.#inFlight.length = 0;
    this.#postponed.length = 0;
    this.#pending.refuseAll("NOT_COORDINATOR");
    this.#wakeDrained();
    this.shard.closed?.();
    this.#onClosed();
  }

  #now(): Now {
    const { clock } = this.#io;
    return { mono: clock.mono(), wall: clock.wall(), expiry: expiryTime(clock) };
  }

  #perform(effects: ShardEffects<Append>): void {
    if (effects.append !== null) this.#append(effects.append);
    for (const { requestId, reply } of effects.replies) this.#pending.answer(requestId, reply);
    this.#arm(effects.wakeAt);
  }

  #append(append: Append): void {
    invariant(this.#state !== "loading", "a shard writes only after it has loaded its log");
    invariant(append.token > this.#lastToken, "a shard numbers its appends in log order");
    this.#lastToken = append.token;
    // The state machine does not know yet that the previous append was refused, so these records may depend on it. For example, they may
    // give away the partitions of a member whose removal is not in the log. Permanent errors concern one request and must not fail others.
    const refusal = this.#inFlight.at(-1)?.error ?? null;
    if (refusal !== null && kafkaError(refusal).retriable) return void this.#inFlight.push({ append, lastOffset: null, error: refusal });
    let lastOffset = -1;
    for (const result of this.shard.write(append, this.partition, this.#io.clock.wall())) {
      if (result.ok) {
        lastOffset = result.lastOffset;
      } else if (lastOffset === -1) {
        this.#inFlight.push({ append, lastOffset: null, error: coordinatorError(result.error) });
        return this.#drainSoon();
      } else {
        // The log has accepted only some of the batches. Close the shard, so that its state is loaded again from the log.
        return this.close();
      }
    }
    this.#inFlight.push({ append, lastOffset, error: null });
    this.#drainSoon();
    for (const { requestId, reply } of this.shard.written?.(append) ?? []) this.#pending.answer(requestId, reply);
  }

  /** Starts the loop that passes the results of pending appends to the state machine, unless the loop is already running. */
  #drainSoon(): void {
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    this.#drain().catch((error) =>
      this.#io.fatal(EXIT_SOFTWARE, `Cannot continue "${this.partition.topic}-${this.partition.partition}": ${error}`)
    );
  }

  async #drain(): Promise<void> {
    while (this.#inFlight.length > 0) await this.#settleOldest();
    this.#isWaiting = false;
  }

  async #settleOldest(): Promise<void> {
    const { append, lastOffset, error } = this.#inFlight[0]!;
    if (lastOffset !== null && this.partition.highWatermark <= lastOffset) {
      const deadline = this.#io.deadlines.in("coordinator.append", ACKNOWLEDGE_BUDGET_MS);
      const { promise, resolve } = Promise.withResolvers<KafkaErrorName | null>();
      this.partition.whenAcknowledged(lastOffset, -1, deadline, { acknowledged: (_, error) => resolve(error) }, 0);
      const outcome = await promise;
      const isBacklogFull = this.#inFlight.length + this.#drained.length + this.#pending.timeouts > BACKLOG_MAX;
      // The append may still succeed. Later appends must wait until its outcome is known.
      if (outcome === "REQUEST_TIMED_OUT" && !isBacklogFull) return this.#io.coveragePoint("coordinator.append.slow");
      // This node can no longer learn the outcome of the append. The next coordinator reads the log, which shows it.
      if (outcome !== null) return this.close();
    } else {
      // Apply the result in a later microtask, because the step that made this append may still be running.
      await null;
    }
    if (this.#state === "closed") return;
    invariant(lastOffset === null || lastOffset < this.partition.highWatermark, "an append succeeds only when its records are committed");
    this.#inFlight.shift();
    this.#pending.timeouts = 0;
    this.#perform(this.shard.appended(append.token, error, this.#now()));
    this.#wakeDrained();
    if (error === null) this.shard.committed?.(append);
  }

  #wakeDrained(): void {
    this.#drained = this.#drained.filter((isDone) => !isDone());
  }

  /**
   * Sets the timer that calls the state machine's `tick` at `wakeAt`, for example to expire a session. Keeps the existing timer if that
   * fires earlier.
   */
  #arm(wakeAt: number | null): void {
    if (wakeAt === null || wakeAt >= this.#wakeAt || this.#state === "closed") return;
    this.#timer?.cancel();
    this.#wakeAt = wakeAt;
    const tick = () => {
      this.#timer = null;
      this.#wakeAt = Infinity;
      if (this.#state === "active") this.#perform(this.shard.tick(this.#now()));
    };
    if (wakeAt > this.#io.clock.mono()) {
      this.#timer = this.#io.deadlines.wake({ op: "coordinator.timer", at: wakeAt }, tick);
    } else {
      // The tick is due now. Run it in the next event-loop turn, so that it includes members that join in this turn.
      this.#timer = null;
      this.#io.timers.soon(tick);
    }
  }
}
