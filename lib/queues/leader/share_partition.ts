/**
 * One share group in one partition that this node leads. It runs the window: follows the log and the clock, stores the changes, writes the
 * dead letters, and wakes waiting fetches. It lives for one leader epoch. Source: KIP-932.
 */
import type { ShareGroupConfig } from "../../config/mod.ts";
import { type Deadline, EXIT_SOFTWARE, type TimerHandle } from "../../io/mod.ts";
import type { Partition } from "../../replication/types.ts";
import type { Now } from "../../state/groups/mod.ts";
import {
  type Acknowledgement,
  type Backlog,
  type DeliveryCounts,
  DeliveryWindow,
  type Span,
  type StoredWindow,
} from "../../state/share/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { confirmLeadership, type Leadership, type Outcome, type Services } from "../../broker/mod.ts";
import { writeDeadLetters } from "./dead_letters.ts";
import { sleep } from "./sleep.ts";
import type { OpenPosition, PositionStore } from "./position_store.ts";
import { PositionWriter } from "./position_writer.ts";

/** A share partition without locks leaves the memory after this time without a request. */
const IDLE_MS = 60_000;
/** Time for a woken fetch to come for its records, before the next one is woken too. It may have found records elsewhere. */
const WOKEN_MS = 20;
const DEAD_LETTER_MS = 10_000;
const DEAD_LETTER_RETRY_MS = 1_000;
/** Records that a partition may lock, and let wait, even if the memory for share groups is used up. */
const RECORDS_MIN = 32;
/** The lock time of a redrive. With that of the jobs, the letters of a failed node could stay locked for hours. */
const DEAD_LETTER_LOCK_MS = 30_000;

export const NOT_LEADER: Outcome = { error: "NOT_LEADER_OR_FOLLOWER", message: "This node does not lead the partition" };

/** The services, counters and limits that all share partitions of a node use. */
export interface ShareNode {
  readonly services: Services;
  readonly store: PositionStore;
  readonly counts: DeliveryCounts;
  /** Number of further unfinished records for which there is memory. May be negative. */
  freeRecords: number;
  configOf(groupId: string): ShareGroupConfig;
  closed(share: SharePartition): void;
}

export class SharePartition {
  readonly partition: Partition;
  readonly position: OpenPosition;
  readonly window: DeliveryWindow;
  isClosed = false;
  /** Leader epoch of the last record that the window has reached, or -1. */
  lastEpoch = -1;
  /** Estimate from the latest read. */
  bytesPerRecord = 256;
  /** Why the latest dead letters were not written, or null. */
  deadLetterProblem: string | null = null;
  readonly #node: ShareNode;
  readonly #leadership: Leadership;
  readonly #writer: PositionWriter;
  readonly #watching: { cancel(): void };
  /** The waiting fetches, oldest first. */
  readonly #waiters = new Set<() => void>();
  /** Until this time, a fetch that was woken is on its way. */
  #wokenUntil = 0;
  #reads: Promise<unknown> = Promise.resolve();
  #isWritingDeadLetters = false;
  #unfinished = 0;
  #usedAt: number;
  #timer: TimerHandle | null = null;
  #timerAt = Infinity;
  #config: { readonly index: number; readonly value: ShareGroupConfig } | null = null;

  constructor(node: ShareNode, leadership: Leadership, position: OpenPosition, stored: StoredWindow) {
    this.#node = node;
    this.#leadership = leadership;
    this.partition = leadership.partition;
    this.position = position;
    this.window = new DeliveryWindow(stored, node.counts);
    this.#writer = new PositionWriter(node.services, node.store, this, this.window);
    this.#usedAt = node.services.io.clock.mono();
    this.#watching = this.partition.subscribe(() => this.changed());
  }

  get now(): Now {
    const { clock } = this.#node.services.io;
    return { mono: clock.mono(), wall: clock.wall() };
  }

  /** The settings of the group, with the limits that the node's memory allows now. */
  get rules(): ShareGroupConfig {
    const { services: { controller: { image: { index } } }, freeRecords } = this.#node;
    if (this.#config?.index !== index) this.#config = { index, value: this.#resolveConfig() };
    const config = this.#config.value;
    if (freeRecords >= config.locksMax + config.waitingMax) return config;
    const limited = (max: number, used: number) => Math.min(max, Math.max(RECORDS_MIN, used + Math.floor(freeRecords / 2)));
    return {
      ...config,
      locksMax: limited(config.locksMax, this.window.lockedCount),
      waitingMax: limited(config.waitingMax, this.window.waitingCount),
    };
  }

  /** Why nothing is delivered although this node leads the partition, or null. */
  get storeProblem(): string | null {
    return this.#writer.problem;
  }

  /** Whether the share partition can leave the memory without any effect. */
  get isIdle(): boolean {
    return this.window.lockedCount + this.window.deadCount + this.#waiters.size === 0 && this.#writer.isIdle;
  }

  /** Whether no other node can lead the partition now. */
  get hasLease(): boolean {
    return !this.isClosed && (!this.partition.isReplicated || this.#node.services.controller.readLease.isValid);
  }

  /** Like `hasLease`, but waits a moment for the renewal of the lease. */
  async confirmLease(deadline: Deadline): Promise<boolean> {
    if (!this.hasLease) await confirmLeadership([this.#leadership], { services: this.#node.services, deadline });
    return this.hasLease;
  }

  /** Returns the first offsets from `from` on that a fetch may get. While changes cannot be stored, there are none. */
  next(from = 0): Span | null {
    if (this.isClosed || this.storeProblem !== null) return null;
    const { rules, partition } = this;
    const span = this.window.next(from, rules.isCommittedOnly ? partition.lastStableOffset : partition.highWatermark, rules);
    // A download from the bucket must not delay the other partitions of a fetch. Its end wakes the waiting fetches.
    return span !== null && partition.prepareRead(span.first) ? span : null;
  }

  /** Runs the reads of fetches one after the other. Otherwise they would all read the same records. Each read has a deadline. */
  inTurn<T>(read: () => Promise<T>): Promise<T> {
    return this.#reads = this.#reads.then(read, read) as Promise<T>;
  }

  /** Calls `wake` once, when this fetch is the oldest one and there are records, or when the share partition closes. */
  wait(wake: () => void): { cancel(): void } {
    this.#waiters.add(wake);
    return { cancel: () => void this.#waiters.delete(wake) };
  }

  /** Call this when a fetch has taken what it wanted. The next one gets the rest. */
  fetched(): void {
    this.#usedAt = this.#node.services.io.clock.mono();
    this.#wokenUntil = 0;
    this.changed();
  }

  /** Applies the acknowledgements before it returns, and resolves when they are durable. */
  async acknowledge(memberId: string, acknowledgements: readonly Acknowledgement[], deadline: Deadline): Promise<Outcome> {
    if (!this.refresh()) return NOT_LEADER;
    const { rules, now } = this;
    const renews = acknowledgements.some(({ type }) => type === "renew");
    if (renews && !rules.mayRenew) {
      return { error: "INVALID_RECORD_STATE", message: 'Cannot renew a lock: the group has "share.renew.acknowledge.enable=false"' };
    }
    const offset = this.window.acknowledge(memberId, acknowledgements, rules, now);
    if (offset !== null) return notHeld(offset);
    this.#usedAt = now.mono;
    this.changed();
    const outcome = await this.#writer.durable(deadline);
    // The coordinator does not learn of a renewal, so it cannot refuse that of a former leader.
    return renews && !await this.confirmLease(deadline) ? NOT_LEADER : outcome;
  }

  releaseAll(memberId: string): void {
    if (!this.refresh()) return;
    this.window.releaseAll(memberId, this.rules, this.now);
    this.changed();
  }

  backlog(): Backlog {
    this.changed();
    return this.window.backlog(this.partition.highWatermark);
  }

  /** Applies retention, and ends expired locks and delays. Returns false if the share partition is closed. */
  refresh(): boolean {
    const { partition } = this;
    if (!partition.isLeader || partition.leaderEpoch !== this.#leadership.leaderEpoch) this.close();
    if (!this.isClosed) this.window.update(partition.logStartOffset, this.rules, this.now);
    return !this.isClosed;
  }

  /** Does all that a change of the window, the log or the time requires. */
  changed(): void {
    if (!this.refresh()) return;
    const { window, now } = this;
    this.#count(window.lockedCount + window.waitingCount);
    // The disk may lack the epoch of a record that is only in the bucket. No election loses such a record.
    const isInBucket = window.endOffset > this.partition.logStartOffset && window.endOffset <= this.partition.localStartOffset;
    this.lastEpoch = isInBucket ? -1 : this.partition.epochAt(window.endOffset - 1);
    this.#writer.flush();
    if (window.deadCount > 0 && !this.#isWritingDeadLetters) this.#startDeadLetters();
    const [oldest] = this.#waiters;
    if (oldest !== undefined && now.mono >= this.#wokenUntil && this.next() !== null) {
      this.#waiters.delete(oldest);
      this.#wokenUntil = now.mono + WOKEN_MS;
      oldest();
    }
    const wakesNextAt = this.#waiters.size > 0 && this.#wokenUntil > now.mono ? this.#wokenUntil : Infinity;
    this.#arm(Math.min(window.wakeAt(now), wakesNextAt, now.mono + IDLE_MS));
  }

  /** Ends all locks. Changes that are not durable yet get one more chance. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#watching.cancel();
    this.#timer?.cancel();
    this.#count(0);
    this.#node.closed(this);
    for (const wake of [...this.#waiters]) wake();
  }

  /** Dead letters that are being sent back must not die again, or wait. */
  #resolveConfig(): ShareGroupConfig {
    const config = this.#node.configOf(this.position.groupId);
    if (config.deadLetterTopic !== this.partition.topic) return config;
    return { ...config, deadLetterTopic: null, deliveriesMax: Infinity, lockMs: DEAD_LETTER_LOCK_MS, backoffMs: 0, isDelayed: false };
  }

  #count(unfinished: number): void {
    this.#node.freeRecords += this.#unfinished - unfinished;
    this.#unfinished = unfinished;
  }

  #arm(at: number): void {
    if (at >= this.#timerAt) return;
    this.#timer?.cancel();
    this.#timerAt = at;
    this.#timer = this.#node.services.io.deadlines.wake({ op: "share.timer", at }, () => {
      this.#timerAt = Infinity;
      if (this.isIdle && this.now.mono >= this.#usedAt + IDLE_MS) this.close();
      else this.changed();
    });
  }

  #startDeadLetters(): void {
    const { io } = this.#node.services;
    this.#isWritingDeadLetters = true;
    this.#writeDeadLetters().catch((error) => io.fatal(EXIT_SOFTWARE, `Cannot write dead letters: ${error.stack ?? error}`));
  }

  /** A record is finished only after its dead letter is durable. A failure in between repeats the dead letter. */
  async #writeDeadLetters(): Promise<void> {
    const { services, counts } = this.#node;
    const { window, partition, position: { groupId } } = this;
    while (this.refresh() && window.deadCount > 0) {
      const deadline = services.io.deadlines.in("share.deadLetters", DEAD_LETTER_MS);
      const ranges = window.deadRanges();
      // Otherwise the next leader could deliver a record that has a dead letter.
      if ((await this.#writer.durable(deadline)).error !== "NONE" || !this.refresh()) continue;
      const written = await writeDeadLetters(services, { groupId, config: this.rules, partition, ranges }, deadline);
      if (!this.refresh()) return;
      if (!written.ok) {
        const properties = { group: groupId, topic: partition.topic, partition: partition.partition, cause: written.message };
        if (this.deadLetterProblem === null) logOf("broker")("warn", "Dead letters wait until they can be written", properties);
        this.deadLetterProblem = written.message;
        await sleep(services, DEAD_LETTER_RETRY_MS);
        continue;
      }
      const before = window.deadCount;
      for (const { first, last } of ranges) window.finish({ first, last: Math.min(last, written.value - 1) });
      counts.deadLettered += before - window.deadCount;
      this.deadLetterProblem = null;
      this.changed();
    }
    this.deadLetterProblem = null;
    this.#isWritingDeadLetters = false;
  }
}

export const notHeld = (offset: number): Outcome => ({
  error: "INVALID_RECORD_STATE",
  message: `The member does not hold the record at offset ${offset}: it is finished, its lock has expired, or the leader has changed`,
});
