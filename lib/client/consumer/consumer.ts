/**
 * The consumer: reads records, alone or as a member of a group. Delivery is at least once: a record counts as processed only when the
 * application polls again or calls `commit`. Each step of the iterator counts as a poll. The code also calls a poll a "read".
 *
 * Rebalance callbacks and errors from background work are deferred until the next poll.
 *
 * `Membership` and `Assignment` decide which partitions to read, `PositionResolver` finds the start offsets, `Fetcher` loads records,
 * `RecordQueue` returns them, and `CommitScheduler` commits offsets.
 */
import { type Deadline, type Io, nextTurn } from "../../io/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { failureOf, KafkaError } from "../errors.ts";
import { argument, OFFSET } from "../input/arguments.ts";
import { clientSettings } from "../options.ts";
import type { Cluster, ConsumerApi, ConsumerOptions, IncomingRecord, OffsetAndMetadata, Position, TopicPartition } from "../types.ts";
import type { AssignedPartition } from "./assigned_partition.ts";
import { Assignment } from "./assignment.ts";
import { Signal } from "./signal.ts";
import { CommitScheduler } from "./group/commit_scheduler.ts";
import { Fetcher } from "./fetcher.ts";
import { ConsumerGroupMember } from "./group/consumer_group_member.ts";
import { GroupMember } from "./group/group_member.ts";
import type { Membership } from "./group/membership.ts";
import { PositionResolver } from "./position_resolver.ts";
import { OffsetCommits, type OffsetRow } from "./group/offset_commits.ts";
import { partitionKey } from "../../protocol/mod.ts";
import type { GroupProtocol } from "./group/protocol_choice.ts";
import { RecordQueue } from "./record_queue.ts";
import { type ConsumerSettings, consumerSettings } from "./settings.ts";
import { TopicWatch } from "./topic_watch.ts";

/** Longest time that the consumer returns buffered records without yielding to the event loop. Yielding lets heartbeats run. */
const YIELD_AFTER_MS = 20;

export class Consumer implements ConsumerApi {
  readonly #io: Io;
  readonly #settings: ConsumerSettings;
  readonly #cluster: Cluster;
  readonly #commitScheduler: CommitScheduler;
  #member: Membership | null;
  readonly #watch: TopicWatch;
  readonly #assignment: Assignment;
  readonly #positions: PositionResolver;
  readonly #fetcher: Fetcher;
  readonly #queue: RecordQueue;
  readonly #log = logOf("client");
  /** Wakes blocked calls, such as `poll` and `seek`, when there may be new records, callbacks or errors. */
  readonly #signal = new Signal();
  #mode: "none" | "subscribed" | "assigned" = "none";
  #polls = 0;
  #isPolling = false;
  #failure: { readonly error: unknown } | null = null;
  #yieldedAt = 0;
  #callbacks: Promise<void> | null = null;
  #closing: Promise<void> | null = null;

  /** Creates a consumer without connecting. @throws {KafkaError} `INVALID_CONFIG` for an invalid option. */
  constructor(io: Io, options: ConsumerOptions, cluster: Cluster, defaultProtocol?: GroupProtocol) {
    this.#io = io;
    const settings = this.#settings = consumerSettings(options, clientSettings(options), defaultProtocol);
    this.#cluster = cluster;
    const { groupId } = settings;
    const onError = (error: unknown) => this.#fail(error);
    const commits = groupId === null ? null : new OffsetCommits(cluster, groupId);
    this.#commitScheduler = new CommitScheduler({
      ...{ io, settings, commits },
      assignment: () => this.#assignment,
      member: () => this.#mode === "subscribed" ? this.#member : null,
    });
    const Member = settings.groupProtocol === "consumer" ? ConsumerGroupMember : GroupMember;
    this.#member = groupId === null ? null : new Member({
      ...{ io, cluster, settings, groupId, onError },
      progress: () => ({ polls: this.#polls, isPolling: this.#isPolling }),
      onChange: () => this.#signal.notifyAll(),
    });
    this.#watch = new TopicWatch({
      ...{ io, cluster, settings, onError },
      onTopics: (topics) => this.#member?.start(topics, "the topics of the pattern changed"),
      checkTopics: async (deadline) => await this.#member?.checkTopics(deadline),
      hasMissingTopics: () => this.#member?.hasMissingTopics ?? false,
    });
    this.#assignment = new Assignment({ settings, commitBefore: (partitions) => this.#commitScheduler.commitBeforeRevoke(partitions) });
    this.#positions = new PositionResolver({
      ...{ io, cluster, settings, commits, onError },
      assigned: () => this.#assignment.partitions.values(),
      onNewTopic: () => this.#watch.check(),
      onFound: () => {
        this.#signal.notifyAll();
        this.#fetcher.wake();
      },
    });
    this.#fetcher = new Fetcher({
      ...{ io, cluster, settings, onError },
      assigned: () => this.#assignment.partitions,
      onRecords: () => this.#signal.notifyAll(),
      resolvePositions: () => this.#positions.wake(),
      forgetRoute: (partition) => this.#positions.forgetRoute(partition),
      reset: (partition, why) => this.#positions.reset(partition, why),
      awaitsSeek: (partition) => this.#positions.awaitsSeek(partition),
    });
    this.#queue = new RecordQueue({
      ...{ io, settings },
      assigned: () => this.#assignment.partitions,
      batchTaken: (partition, bytes) => this.#fetcher.batchTaken(partition, bytes),
    });
  }

  // ── subscription and position ──

  subscribe(topics: readonly string[] | RegExp): void {
    this.#expectOpen();
    if (this.#member === null) {
      throw new KafkaError("INVALID_GROUP_ID", `Cannot subscribe: the consumer has no "groupId". Without a group, use "assign"`);
    }
    if (this.#mode === "assigned") this.#assignment.clear();
    this.#mode = "subscribed";
    this.#commitScheduler.start();
    if (topics instanceof RegExp) return this.#watch.watch(topics);
    this.#watch.watch(null);
    this.#member.start([...new Set(topics)], "the subscription changed");
  }

  assign(partitions: readonly TopicPartition[]): void {
    this.#expectOpen();
    if (this.#mode === "subscribed") {
      this.#assignment.clear();
      this.#watch.watch(null);
      void this.#member?.leave(this.#deadline("leave group"));
    }
    this.#mode = "assigned";
    this.#commitScheduler.start();
    const wanted = new Set(partitions.map(partitionKey));
    this.#assignment.remove([...this.#assignment.partitions.values()].filter(({ key }) => !wanted.has(key)));
    this.#assignment.add(partitions);
    this.#positions.wake();
  }

  get assignment(): readonly TopicPartition[] {
    return Array.from(this.#assignment.partitions.values(), ({ topic, partition }) => ({ topic, partition }));
  }

  /**
   * Changes the position of a partition. An offset applies at once. Any other position, such as the log end, is looked up first.
   * @throws {KafkaError}
   */
  async seek(partition: TopicPartition, position: Position): Promise<void> {
    const assigned = this.#expectAssigned(partition, "seek in");
    if (typeof position === "number") {
      assigned.moveTo(argument("consumer.seek", "position", OFFSET, position), -1);
      return this.#fetcher.wake();
    }
    assigned.seek(position);
    this.#positions.wake();
    const deadline = this.#deadline("seek");
    while (assigned.seekTarget !== null && this.#closing === null && this.#assignment.get(partition) === assigned) {
      this.#throwFailure();
      if (!await this.#signal.wait(this.#io, deadline)) {
        throw new KafkaError("REQUEST_TIMED_OUT", `Cannot seek in "${nameOf(partition)}" in time: its leader did not return an offset`);
      }
    }
  }

  pause(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) this.#expectAssigned(partition, "pause").isPaused = true;
    // The buffers of these partitions may have stopped the fetching of others.
    this.#fetcher.wake();
  }

  resume(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) this.#expectAssigned(partition, "resume").isPaused = false;
    this.#signal.notifyAll();
    this.#fetcher.wake();
  }

  position(partition: TopicPartition): number | null {
    return this.#assignment.get(partition)?.position ?? null;
  }

  lag(partition: TopicPartition): number | null {
    const assigned = this.#assignment.get(partition);
    const end = this.#settings.isCommittedOnly ? assigned?.lastStableOffset : assigned?.highWatermark;
    return assigned?.position == null || end == null ? null : Math.max(0, end - assigned.position);
  }

  // ── reading ──

  async poll(waitMs: number): Promise<readonly IncomingRecord[]> {
    const deadline = this.#io.deadlines.in("poll", waitMs);
    this.#beginRead();
    try {
      while (this.#closing === null) {
        await this.#handleEvents();
        await this.#yield();
        const records = await this.#queue.takeAll();
        if (records.length > 0) return records;
        if (!await this.#waitForEvent(deadline)) break;
      }
      return [];
    } finally {
      this.#isPolling = false;
    }
  }

  [Symbol.asyncIterator](): AsyncIterableIterator<IncomingRecord> {
    const iterator: AsyncIterableIterator<IncomingRecord> = {
      next: () => {
        // Fast path: the current batch has more records, and there are no errors or callbacks to handle.
        if (!this.#isPolling && this.#closing === null && this.#failure === null && !this.#member?.session.needsPoll) {
          this.#polls++;
          this.#queue.markProcessed();
          const record = this.#queue.pop();
          if (record !== null) return Promise.resolve({ done: false, value: record });
        }
        return this.#next();
      },
      return: () => Promise.resolve({ done: true, value: undefined }),
      [Symbol.asyncIterator]: () => iterator,
    };
    return iterator;
  }

  async #next(): Promise<IteratorResult<IncomingRecord, undefined>> {
    if (this.#closing !== null) return { done: true, value: undefined };
    this.#beginRead();
    try {
      while (this.#closing === null) {
        await this.#handleEvents();
        await this.#yield();
        if (await this.#queue.fill()) {
          const record = this.#queue.pop();
          if (record !== null) return { done: false, value: record };
        }
        await this.#waitForEvent(null);
      }
      return { done: true, value: undefined };
    } finally {
      this.#isPolling = false;
    }
  }

  #beginRead(): void {
    this.#expectOpen();
    if (this.#isPolling) throw new KafkaError("INVALID_REQUEST", "Cannot read: another read is already in progress");
    if (this.#mode === "none") throw new KafkaError("INVALID_REQUEST", "Cannot read: subscribe to topics or assign partitions first");
    this.#isPolling = true;
    this.#polls++;
    this.#queue.markProcessed();
    this.#positions.retryBlocked();
    this.#member?.resume();
    this.#watch.resume();
  }

  /** Throws pending background errors and runs rebalance callbacks. Called only while the application waits for records. */
  async #handleEvents(): Promise<void> {
    for (;;) {
      this.#throwFailure();
      const session = this.#member?.session;
      if (session === undefined || !session.needsPoll || this.#mode !== "subscribed" || this.#closing !== null) return;
      const { stateVersion } = session;
      const action = session.next();
      try {
        if (action.do === "revoke" || action.do === "apply" || action.do === "fail") {
          await (this.#callbacks = this.#assignment.apply(action));
        }
      } finally {
        this.#callbacks = null;
        if (action.do === "revoke") session.revoked(stateVersion, action.revoked);
        if (action.do === "apply") session.applied(stateVersion);
        this.#member?.wake();
        this.#positions.wake();
        this.#watch.schedule();
      }
      if (action.do !== "fail") continue;
      const classic = this.#member?.fallBack(action.error);
      if (!classic) throw failureOf(action.error, `stay in group "${this.#settings.groupId}"`, action.why);
      this.#member = classic;
      // The `onLost` callback may have called `assign` or `close`.
      if (this.#mode === "subscribed" && this.#closing === null) classic.start(session.topics, "the consumer protocol was refused");
    }
  }

  /** Waits for records, callbacks or errors. Returns false if the deadline passes first. */
  #waitForEvent(deadline: Deadline | null): Promise<boolean> | boolean {
    const hasEvent = this.#failure !== null || this.#queue.hasRecords || this.#member?.session.needsPoll || this.#closing !== null;
    if (hasEvent && (deadline === null || this.#io.clock.mono() < deadline.at)) return true;
    if (deadline !== null && this.#io.clock.mono() >= deadline.at) return false;
    return this.#signal.wait(this.#io, deadline).then((wasSignalled) => {
      this.#yieldedAt = this.#io.clock.mono();
      return wasSignalled;
    });
  }

  async #yield(): Promise<void> {
    if (this.#io.clock.mono() - this.#yieldedAt < YIELD_AFTER_MS) return;
    await nextTurn(this.#io);
    this.#yieldedAt = this.#io.clock.mono();
  }

  // ── committing ──

  async commit(offsets?: readonly OffsetRow[]): Promise<void> {
    if (offsets !== undefined) return await this.#commitScheduler.commit(offsets, this.#deadline("commit offsets"));
    this.#queue.markProcessed();
    await this.#commitScheduler.commitAll(this.#deadline("commit offsets"));
  }

  async committed(partitions: readonly TopicPartition[]): Promise<readonly (OffsetAndMetadata | null)[]> {
    const found = await this.#commitScheduler.commits.committed(partitions, this.#deadline("read committed offsets"));
    return partitions.map((partition) => found.get(partitionKey(partition)) ?? null);
  }

  offsetsForTransaction(): ReturnType<ConsumerApi["offsetsForTransaction"]> {
    this.#expectOpen();
    this.#queue.markProcessed();
    return this.#commitScheduler.offsetsForTransaction();
  }

  // ── closing ──

  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    const deadline = this.#io.deadlines.in("close consumer", this.#settings.closeTimeoutMs);
    this.#commitScheduler.stop();
    this.#watch.stop();
    this.#positions.stop();
    this.#fetcher.stop();
    const failures: unknown[] = [];
    try {
      await this.#io.deadlines.guard(deadline, "consumer", this.#leave(deadline, failures));
    } catch (error) {
      this.#log("warn", "The consumer closed before it could commit and leave its group", {
        group: this.#settings.groupId,
        cause: String(error),
      });
    }
    await this.#cluster.close();
    this.#signal.notifyAll();
    if (failures.length > 0) throw failures[0];
  }

  /** Commits offsets if auto-commit is on, runs the `onRevoked` callback, and leaves the group. */
  async #leave(deadline: Deadline, failures: unknown[]): Promise<void> {
    this.#signal.notifyAll();
    // Waits for callbacks that a read has already started.
    await Promise.allSettled([this.#callbacks]);
    const all = [...this.#assignment.partitions.values()];
    if (this.#mode === "subscribed") await this.#assignment.revoke(all, failures);
    else if (this.#mode === "assigned") await this.#commitScheduler.commitBeforeRevoke(all);
    await this.#member?.close(deadline);
  }

  // ── helpers ──

  #fail(error: unknown): void {
    if (this.#closing !== null) return;
    this.#failure ??= { error };
    this.#signal.notifyAll();
  }

  #throwFailure(): void {
    const failure = this.#failure;
    this.#failure = null;
    if (failure !== null) throw failure.error;
  }

  #deadline(op: string): Deadline {
    return this.#io.deadlines.in(op, this.#settings.client.requestTimeoutMs);
  }

  #expectOpen(): void {
    if (this.#closing !== null) throw new KafkaError("INVALID_REQUEST", "Cannot use the consumer: it is closed");
  }

  #expectAssigned(partition: TopicPartition, action: string): AssignedPartition {
    this.#expectOpen();
    const assigned = this.#assignment.get(partition);
    if (assigned !== undefined) return assigned;
    throw new KafkaError("INVALID_REQUEST", `Cannot ${action} "${nameOf(partition)}": it is not assigned to this consumer`);
  }
}

const nameOf = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`;
