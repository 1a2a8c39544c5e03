/**
 * The share session with one leader. It has at most one request in flight, because each request needs the next epoch. All requests use the
 * same connection, because the broker releases the records when that connection closes. Source: KIP-932, KIP-1206, KIP-1222.
 */
import type { Io } from "../../io/mod.ts";
import { type Infer, SHARE_ACQUIRE_MODES, SHARE_SESSION_EPOCHS, ShareAcknowledge, ShareFetch, type Uuid } from "../../protocol/mod.ts";
import { expectNoError, failureOf, KafkaError } from "../errors.ts";
import type { CallOptions, Cluster } from "../types.ts";
import { readAcquired } from "./acquired.ts";
import { type Acknowledgements, type Lock, PartitionLocks, type Queue, type SharePartition } from "./locks.ts";

const RESPONSE_BYTES_MAX = 16 * 1024 * 1024;
/** First version of ShareFetch and ShareAcknowledge with record limits and renewals. */
const RENEW_SINCE = 2;
/** A leader counts as silent if its answer is this late. */
const OVERDUE_MS = 2_000;
/** Errors that show that the leader has dropped the locks of a partition. */
const LOCKS_GONE: ReadonlySet<string> = new Set([
  "NOT_LEADER_OR_FOLLOWER",
  "FENCED_LEADER_EPOCH",
  "FENCED_STATE_EPOCH",
  "UNKNOWN_TOPIC_OR_PARTITION",
  "UNKNOWN_TOPIC_ID",
]);
/** Errors with which the broker refuses acknowledgements before it writes them. */
const REFUSED: ReadonlySet<string> = new Set([
  "INVALID_RECORD_STATE",
  "INVALID_REQUEST",
  "SHARE_SESSION_NOT_FOUND",
  "INVALID_SHARE_SESSION_EPOCH",
  "GROUP_AUTHORIZATION_FAILED",
  "TOPIC_AUTHORIZATION_FAILED",
]);

export interface SessionContext {
  readonly io: Io;
  readonly cluster: Cluster;
  readonly groupId: string;
  readonly memberId: string;
  onAcquired(locks: readonly Lock[]): void;
  /** Called when a request has ended, or an acknowledgement is queued. */
  onChange(): void;
  /** Called after the session has stopped fetching some partitions because of an error, and repeatedly while its leader is silent. */
  onDropped(error: KafkaError): void;
  onError(error: unknown): void;
}

type Sent = ReadonlyMap<PartitionLocks, Acknowledgements>;
type FetchResponse = Infer<typeof ShareFetch.response>;

export class ShareSession {
  /** The partitions to fetch. */
  readonly wanted = new Set<PartitionLocks>();
  /** The request in flight. `maxRecords` is 0 unless it is a fetch. */
  inFlight: { readonly maxRecords: number; readonly hasAcknowledgements: boolean; isOverdue: boolean } | null = null;
  /** Whether the last fetch has acquired anything, so that more records are likely. */
  hasBacklog = true;
  /** Time that fetches have waited in vain since the last record. */
  emptyMs = 0;
  fetchedAt = -Infinity;
  acquiredAt = -Infinity;
  answeredAt = -Infinity;
  lockMs = Infinity;
  canRenew = true;
  readonly #context: SessionContext;
  readonly #node: number;
  readonly #partitions = new Map<string, PartitionLocks>();
  /** The partitions that the broker has in this session. */
  #added = new Set<PartitionLocks>();
  #epoch: number = SHARE_SESSION_EPOCHS.open;

  constructor(context: SessionContext, node: number) {
    this.#context = context;
    this.#node = node;
  }

  /** Replaces the partitions to fetch. The locks in other partitions stay valid. */
  assign(partitions: readonly SharePartition[]): void {
    this.wanted.clear();
    for (const of of partitions) {
      const key = `${of.topicId}/${of.partition}`;
      if (!this.#partitions.has(key)) this.#partitions.set(key, new PartitionLocks(of, this.#context.onChange));
      this.wanted.add(this.#partitions.get(key)!);
    }
    for (const [key, one] of this.#partitions) {
      const isUsed = this.wanted.has(one) || this.#added.has(one) || one.held.size > 0 || one.queued.outcomes || one.queued.renewals;
      if (!isUsed && this.inFlight === null) this.#partitions.delete(key);
    }
  }

  get holdsLocks(): boolean {
    return [...this.#partitions.values()].some(({ held }) => held.size > 0);
  }

  locks(): readonly Lock[] {
    return [...this.#partitions.values()].flatMap(({ held }) => [...held.values()]);
  }

  hasQueued(queue: Queue): boolean {
    return [...this.#partitions.values()].some(({ queued }) => queued[queue] !== null);
  }

  /** Whether a fetch can be the next request. A fetch cannot carry renewals, and adds each acknowledged partition to the session. */
  get canFetch(): boolean {
    if (this.inFlight !== null || this.wanted.size === 0) return false;
    for (const partition of this.#partitions.values()) {
      const { renewals, outcomes } = partition.queued;
      if (renewals !== null) return false;
      if (outcomes !== null && !this.wanted.has(partition)) return false;
    }
    return true;
  }

  /** Acquires records, and sends the queued outcomes. */
  fetch(maxRecords: number, maxWaitMs: number): void {
    const { io, cluster, groupId, memberId } = this.#context;
    const sent = this.#take("outcomes");
    const named = [...this.wanted].filter((one) => !this.#added.has(one) || sent.has(one));
    const forgotten = [...this.#added].filter((one) => !this.wanted.has(one));
    this.#added = new Set(this.wanted);
    this.fetchedAt = io.clock.mono();
    void this.#run(sent, maxRecords, maxWaitMs, async (options) => {
      if (this.#epoch === SHARE_SESSION_EPOCHS.open) {
        this.canRenew = (await cluster.versionOf(this.#node, ShareFetch, options.deadline) ?? 0) >= RENEW_SINCE;
      }
      const reply = await cluster.call(this.#node, ShareFetch, {
        ...{ groupId, memberId, shareSessionEpoch: this.#epoch, maxWaitMs, minBytes: 1, maxBytes: RESPONSE_BYTES_MAX },
        ...{ maxRecords, batchSize: maxRecords },
        shareAcquireMode: this.canRenew ? SHARE_ACQUIRE_MODES.recordLimit : SHARE_ACQUIRE_MODES.batchOptimized,
        topics: topicsOf(named, sent),
        forgottenTopicsData: byTopicId(forgotten, ({ of }) => of.partition),
      }, options);
      this.#onAnswer(reply, "fetch");
      for (const [one, row] of this.#rowsOf(reply.responses)) {
        this.#settle(one, sent.get(one), row.acknowledgeErrorCode, row.acknowledgeErrorMessage);
      }
      this.hasBacklog = await this.#receive(reply);
      this.emptyMs = this.hasBacklog ? 0 : this.emptyMs + maxWaitMs;
    });
  }

  /** Sends the queued renewals, or else the queued outcomes. A request without either keeps the connection open and checks the session. */
  acknowledge(): void {
    const isRenewAck = this.hasQueued("renewals");
    void this.#acknowledge(this.#take(isRenewAck ? "renewals" : "outcomes"), this.#epoch, isRenewAck);
  }

  /** Closes the session, which releases its records. No request may be in flight. */
  async close(why: KafkaError): Promise<void> {
    this.abandon(why);
    if (this.#epoch !== SHARE_SESSION_EPOCHS.open) await this.#acknowledge(new Map(), SHARE_SESSION_EPOCHS.close, false);
  }

  /** Gives up all locks and partitions, without a request. */
  abandon(why: KafkaError): void {
    this.wanted.clear();
    for (const one of this.#partitions.values()) one.loseAll(why);
  }

  #acknowledge(sent: Sent, shareSessionEpoch: number, isRenewAck: boolean): Promise<void> {
    const { io, cluster, groupId, memberId } = this.#context;
    const sentAt = io.clock.mono();
    return this.#run(sent, 0, 0, async (options) => {
      const request = { groupId, memberId, shareSessionEpoch, isRenewAck, topics: topicsOf([...sent.keys()], sent) };
      const reply = await cluster.call(this.#node, ShareAcknowledge, request, options);
      this.#onAnswer(reply, "acknowledge");
      for (const [one, { errorCode, errorMessage }] of this.#rowsOf(reply.responses)) {
        for (const { first } of isRenewAck && errorCode === 0 ? sent.get(one)?.ranges ?? [] : []) {
          const lock = one.held.get(first);
          if (lock !== undefined) lock.lockedAt = sentAt;
        }
        this.#settle(one, sent.get(one), errorCode, errorMessage);
      }
    });
  }

  /** Runs a request. After a failure, the epoch is unknown, so the next fetch opens a new session. */
  async #run(
    sent: Sent,
    maxRecords: number,
    waitMs: number,
    request: (options: CallOptions) => Promise<void>,
  ): Promise<void> {
    const { io, cluster, onDropped, onChange } = this.#context;
    const inFlight = this.inFlight = { maxRecords, hasAcknowledgements: sent.size > 0, isOverdue: false as boolean };
    // A frozen node loses its partitions long before the request times out.
    const onOverdue = () => {
      inFlight.isOverdue = true;
      timer = io.timers.after(OVERDUE_MS, onOverdue);
      onDropped(failureOf("LEADER_NOT_AVAILABLE", `fetch from node ${this.#node}`, "it does not answer"));
      onChange();
    };
    let timer = io.timers.after(waitMs + OVERDUE_MS, onOverdue);
    let failure: KafkaError | null = null;
    try {
      await request({ deadline: io.deadlines.in("share session", waitMs + cluster.options.requestTimeoutMs), channel: "fetch" });
    } catch (cause) {
      failure = cause instanceof KafkaError ? cause : new KafkaError("UNKNOWN_SERVER_ERROR", `Cannot fetch: ${cause}`, { cause });
    }
    for (const [one, acknowledgements] of sent) {
      if (acknowledgements.isSettled) continue;
      acknowledgements.settle(
        refusal(failure ?? failureOf("UNKNOWN_SERVER_ERROR", `acknowledge in ${one.name}`, "the broker left it out")),
      );
    }
    timer.cancel();
    this.inFlight = null;
    onChange();
    if (failure === null) return;
    this.#epoch = SHARE_SESSION_EPOCHS.open;
    this.#added.clear();
    this.hasBacklog = false;
    this.abandon(failure);
    onDropped(failure);
  }

  #onAnswer(reply: Pick<FetchResponse, "errorCode" | "errorMessage" | "acquisitionLockTimeoutMs">, verb: string): void {
    const { io, groupId } = this.#context;
    expectNoError(reply.errorCode, `${verb} records of group "${groupId}" at node ${this.#node}`, reply.errorMessage);
    this.#epoch = this.#epoch === 0x7fffffff ? 1 : this.#epoch + 1;
    this.answeredAt = io.clock.mono();
    if (reply.acquisitionLockTimeoutMs > 0) this.lockMs = reply.acquisitionLockTimeoutMs;
  }

  /** Passes on the acquired records. Returns whether any offset was acquired. */
  async #receive(reply: FetchResponse): Promise<boolean> {
    const { io, cluster, onAcquired, onError } = this.#context;
    let hasAcquired = false;
    for (const [one, row] of this.#rowsOf(reply.responses)) {
      if (row.errorCode !== 0) this.#drop(one, failureOf(row.errorCode, `fetch from ${one.name}`, row.errorMessage));
      if (row.errorCode !== 0 || row.acquiredRecords.length === 0) continue;
      const deadline = io.deadlines.in("decompress", cluster.options.requestTimeoutMs);
      const { records, others, errors } = await readAcquired(io, deadline, one.of, row);
      hasAcquired = true;
      this.acquiredAt = this.answeredAt;
      for (const range of others) one.queue(range);
      for (const error of errors) onError(error);
      onAcquired(records.map((record) => one.add(record, this.answeredAt)));
    }
    return hasAcquired;
  }

  #settle(one: PartitionLocks, acknowledgements: Acknowledgements | undefined, code: number, message: string | null): void {
    const error = code === 0 ? null : failureOf(code, `acknowledge records of ${one.name}`, message);
    acknowledgements?.settle(error && refusal(error));
    if (error !== null && LOCKS_GONE.has(error.error)) this.#drop(one, error);
  }

  #drop(one: PartitionLocks, error: KafkaError): void {
    if (LOCKS_GONE.has(error.error)) one.loseAll(error);
    this.wanted.delete(one);
    this.#context.onDropped(error);
  }

  #take(queue: Queue): Sent {
    const taken = new Map<PartitionLocks, Acknowledgements>();
    for (const one of this.#partitions.values()) {
      if (one.queued[queue] !== null) taken.set(one, one.queued[queue]);
      one.queued[queue] = null;
    }
    return taken;
  }

  #rowsOf<Row extends { readonly partitionIndex: number }>(
    topics: readonly { readonly topicId: string; readonly partitions: readonly Row[] }[],
  ): readonly (readonly [PartitionLocks, Row])[] {
    return topics.flatMap(({ topicId, partitions }) =>
      partitions.flatMap((row) => {
        const one = this.#partitions.get(`${topicId}/${row.partitionIndex}`);
        return one === undefined ? [] : [[one, row] as const];
      })
    );
  }
}

/** Returns the error of a failed acknowledgement. A retry cannot help, because the client has given up the lock. */
function refusal(cause: KafkaError): KafkaError {
  const options = { cause, retriable: false, isOutcomeUnknown: !REFUSED.has(cause.error) };
  return new KafkaError(cause.error, `${cause.message}. The group may deliver the record again`, options);
}

function byTopicId<Row>(partitions: readonly PartitionLocks[], rowOf: (one: PartitionLocks) => Row) {
  const topics = new Map<string, Row[]>();
  for (const one of partitions) {
    if (topics.get(one.of.topicId)?.push(rowOf(one)) === undefined) topics.set(one.of.topicId, [rowOf(one)]);
  }
  return Array.from(topics, ([topicId, partitions]) => ({ topicId: topicId as Uuid, partitions }));
}

const topicsOf = (partitions: readonly PartitionLocks[], sent: Sent) =>
  byTopicId(partitions, (one) => ({ partitionIndex: one.of.partition, acknowledgementBatches: sent.get(one)?.batches() ?? [] }));
