/**
 * Incremental fetch sessions (KIP-227). The broker caches each consumer's partitions and their last reported state, so that requests and
 * responses need to contain only changes. When the cache is full, sessions are evicted as in Kafka.
 */
import type { Clock, Random } from "../../io/io.ts";
import { type KafkaErrorName, TOPIC_NAME_LENGTH_MAX, type Uuid, ZERO_UUID } from "../../protocol/mod.ts";

/** One partition of a fetch request. */
export interface FetchTarget {
  /** Empty if the request uses topic ids. */
  readonly topic: string;
  /** Id of the topic, or `ZERO_UUID` if the request identifies topics by name. */
  readonly topicId: Uuid;
  readonly partition: number;
  readonly fetchOffset: number;
  readonly maxBytes: number;
  readonly currentLeaderEpoch: number;
  readonly lastFetchedEpoch: number;
}

/** Summary of one partition's fetch result. Used to detect whether the partition has changed since the previous response. */
export interface FetchOutcome {
  readonly target: FetchTarget;
  readonly error: KafkaErrorName | null;
  readonly highWatermark: number;
  readonly logStartOffset: number;
  readonly byteLength: number;
  readonly diverging: boolean;
  /** The node from which the consumer should read instead (KIP-392). */
  readonly preferredReplica?: number;
}

export interface SessionRequest {
  readonly sessionId: number;
  readonly sessionEpoch: number;
  readonly usesTopicIds: boolean;
  readonly targets: readonly FetchTarget[];
  readonly forgotten: readonly { readonly topic: string; readonly topicId: Uuid; readonly partition: number }[];
}

/** A fetch request combined with the partitions cached in its fetch session. */
export interface SessionFetch {
  /** All partitions to read. Partitions that returned records recently come last. */
  readonly targets: readonly FetchTarget[];
  /**
   * Records the fetch results in the session, and returns the results to send to the client. For an incremental fetch, these are only the
   * partitions that have changed. Call this once per fetch.
   */
  complete<T extends FetchOutcome>(
    outcomes: readonly T[],
  ): { readonly error: KafkaErrorName | null; readonly sessionId: number; readonly rows: readonly T[] };
}

export interface FetchSessionLimits {
  /**
   * Maximum number of cached sessions (`max.incremental.fetch.session.cache.slots`). When the cache is full and no session can be evicted,
   * new fetches run without a session.
   */
  readonly slots: number;
  /**
   * Time after which a session may be evicted from a full cache.
   * - A session that has been idle for this long can be replaced by any new session.
   * - A session that has been active for this long can be replaced only by one with more partitions.
   */
  readonly evictionMs: number;
  /** Maximum number of partitions in a session. If a session grows beyond this, it is deleted and the client falls back to full fetches. */
  readonly partitionsMax: number;
  /**
   * Maximum number of partitions in all sessions together. At this limit, idle sessions are evicted. If that is not enough, new fetches run
   * without a session, and a session that grows is deleted.
   */
  readonly totalPartitionsMax: number;
}

export const FETCH_SESSION_LIMITS: FetchSessionLimits = {
  slots: 1_000,
  evictionMs: 120_000,
  partitionsMax: 100_000,
  totalPartitionsMax: 500_000,
};

const NO_SESSION = 0;
const INITIAL_EPOCH = 0;
const FINAL_EPOCH = -1;
const EPOCH_MAX = 0x7fffffff;

/**
 * Returns the epoch that follows `epoch`. Epochs start at 1 and wrap around to 1. In a request, 0 creates a session and -1 means no
 * session.
 */
export function nextEpoch(epoch: number): number {
  if (epoch < 0) return FINAL_EPOCH;
  return epoch === EPOCH_MAX ? 1 : epoch + 1;
}

function keyOf(at: { readonly topic: string; readonly topicId: Uuid; readonly partition: number }): string {
  return at.topicId === ZERO_UUID ? `${at.topic}\n${at.partition}` : `${at.topicId}${at.partition}`;
}

/** Names that are too long for a topic are not cached: the key of each partition would hold a copy of up to 32 KiB. */
const hasLongName = ({ topic }: FetchTarget): boolean => topic.length > TOPIC_NAME_LENGTH_MAX;

interface CachedPartition {
  readonly key: string;
  target: FetchTarget;
  /** High watermark last sent to the client. Set to -1 after an error, which forces the next response to include the partition. */
  highWatermark: number;
  logStartOffset: number;
}

interface FetchSession {
  readonly id: number;
  /** Principal that created the session. For all others, the session does not exist. */
  readonly owner: string;
  readonly usesTopicIds: boolean;
  readonly createdAt: number;
  lastUsedAt: number;
  /** Epoch that the next request must have (KIP-227). */
  epoch: number;
  /** Partitions in the order in which they are read. A partition that returned records moves to the end. */
  readonly partitions: Map<string, CachedPartition>;
}

export class FetchSessions {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #limits: FetchSessionLimits;
  /** Sessions by id, least recently used first. */
  readonly #sessions = new Map<number, FetchSession>();
  #evictions = 0;
  #partitionCount = 0;

  constructor(clock: Clock, random: Random, limits: FetchSessionLimits = FETCH_SESSION_LIMITS) {
    this.#clock = clock;
    this.#random = random;
    this.#limits = limits;
  }

  get size(): number {
    return this.#sessions.size;
  }
  get evictions(): number {
    return this.#evictions;
  }
  get partitionCount(): number {
    return this.#partitionCount;
  }

  /** Returns the partitions of a session. Empty for an unknown session. */
  targetsOf(sessionId: number): readonly FetchTarget[] {
    return Array.from(this.#sessions.get(sessionId)?.partitions.values() ?? [], ({ target }) => target);
  }

  /** Looks up or creates the request's session, and updates its partition list. After an error, the client must start a new session. */
  open(request: SessionRequest, principal: string): SessionFetch | KafkaErrorName {
    const session = this.#sessions.get(request.sessionId);
    const isOwn = session?.owner === principal;
    if (request.sessionEpoch === INITIAL_EPOCH || request.sessionEpoch === FINAL_EPOCH) {
      if (isOwn) this.#delete(request.sessionId);
      return request.sessionEpoch === FINAL_EPOCH ? withoutSession(request.targets) : this.#full(request, principal);
    }
    if (!isOwn) return "FETCH_SESSION_ID_NOT_FOUND";
    if (session.epoch !== request.sessionEpoch) return "INVALID_FETCH_SESSION_EPOCH";
    if (session.usesTopicIds !== request.usesTopicIds) return "FETCH_SESSION_TOPIC_ID_ERROR";
    if (request.targets.some(hasLongName)) {
      this.#delete(session.id);
      return "FETCH_SESSION_ID_NOT_FOUND";
    }
    const sizeBefore = session.partitions.size;
    for (const target of request.targets) {
      const key = keyOf(target);
      const cached = session.partitions.get(key);
      if (cached !== undefined) cached.target = target;
      else session.partitions.set(key, { key, target, highWatermark: -1, logStartOffset: -1 });
    }
    for (const gone of request.forgotten) session.partitions.delete(keyOf(gone));
    this.#partitionCount += session.partitions.size - sizeBefore;
    if (session.partitions.size === 0) {
      this.#delete(session.id);
      return withoutSession(request.targets);
    }
    // Mark the session as used first, so that it is not evicted as idle.
    this.#touch(session);
    if (session.partitions.size > this.#limits.partitionsMax || !this.#evictIdleFor(0)) {
      this.#delete(session.id);
      return "FETCH_SESSION_ID_NOT_FOUND";
    }
    session.epoch = nextEpoch(session.epoch);
    return incremental(session);
  }

  #full(request: SessionRequest, owner: string): SessionFetch {
    return {
      targets: request.targets,
      complete: (outcomes) => {
        const session = this.#create(request, owner, outcomes.length);
        if (session !== null) {
          for (const { target, highWatermark, logStartOffset } of outcomes) {
            const key = keyOf(target);
            session.partitions.set(key, { key, target, highWatermark, logStartOffset });
          }
          this.#partitionCount += session.partitions.size;
        }
        return { error: null, sessionId: session?.id ?? NO_SESSION, rows: outcomes };
      },
    };
  }

  #create(request: SessionRequest, owner: string, size: number): FetchSession | null {
    if (size > this.#limits.partitionsMax || request.targets.some(hasLongName) || !this.#evictIdleFor(size)) return null;
    if (this.#sessions.size >= this.#limits.slots && !this.#evictFor(size)) return null;
    const now = this.#clock.mono();
    const session: FetchSession = {
      id: this.#newId(),
      owner,
      usesTopicIds: request.usesTopicIds,
      createdAt: now,
      lastUsedAt: now,
      epoch: nextEpoch(INITIAL_EPOCH),
      partitions: new Map(),
    };
    this.#sessions.set(session.id, session);
    return session;
  }

  #newId(): number {
    for (;;) {
      const id = 1 + Math.floor(this.#random.float() * EPOCH_MAX);
      if (!this.#sessions.has(id)) return id;
    }
  }

  #delete(id: number): void {
    this.#partitionCount -= this.#sessions.get(id)?.partitions.size ?? 0;
    this.#sessions.delete(id);
  }

  /** Evicts idle sessions until `added` more partitions fit into `totalPartitionsMax`. Returns false if too few sessions are idle. */
  #evictIdleFor(added: number): boolean {
    while (this.#partitionCount + added > this.#limits.totalPartitionsMax) {
      const oldest: FetchSession | undefined = this.#sessions.values().next().value;
      if (oldest === undefined || this.#clock.mono() - oldest.lastUsedAt <= this.#limits.evictionMs) return false;
      this.#delete(oldest.id);
      this.#evictions++;
    }
    return true;
  }

  #touch(session: FetchSession): void {
    session.lastUsedAt = this.#clock.mono();
    this.#sessions.delete(session.id);
    this.#sessions.set(session.id, session);
  }

  /**
   * Evicts one session to make room for a new session with `size` partitions. Returns false if no session qualifies.
   * - First choice: a session that has been idle for `evictionMs`.
   * - Second choice: a session that has been in use for `evictionMs` and has fewer than `size` partitions.
   */
  #evictFor(size: number): boolean {
    const { evictionMs } = this.#limits;
    const oldest: FetchSession | undefined = this.#sessions.values().next().value;
    if (oldest === undefined) return false;
    let victim: FetchSession | null = null;
    if (this.#clock.mono() - oldest.lastUsedAt > evictionMs) victim = oldest;
    else {
      for (const session of this.#sessions.values()) {
        const isOldEnough = session.lastUsedAt - session.createdAt > evictionMs;
        if (isOldEnough && (victim === null || evictsBefore(session, victim))) victim = session;
      }
      if (victim !== null && size <= victim.partitions.size) victim = null;
    }
    if (victim === null) return false;
    this.#delete(victim.id);
    this.#evictions++;
    return true;
  }
}

/** Returns true if `a` must be evicted before `b`. As in Kafka, smaller sessions are evicted first. */
function evictsBefore(a: FetchSession, b: FetchSession): boolean {
  if (a.partitions.size !== b.partitions.size) return a.partitions.size < b.partitions.size;
  return a.id < b.id;
}

function withoutSession(targets: readonly FetchTarget[]): SessionFetch {
  return { targets, complete: (outcomes) => ({ error: null, sessionId: NO_SESSION, rows: outcomes }) };
}

function incremental(session: FetchSession): SessionFetch {
  const { epoch } = session;
  const targets: FetchTarget[] = [];
  for (const cached of session.partitions.values()) targets.push(cached.target);
  return {
    targets,
    complete: (outcomes) => {
      // The epoch has changed, because a later request of the same session has already started.
      if (session.epoch !== epoch) return { error: "INVALID_FETCH_SESSION_EPOCH", sessionId: session.id, rows: [] };
      return { error: null, sessionId: session.id, rows: outcomes.filter((outcome) => updateIfChanged(session, outcome)) };
    },
  };
}

/** Saves a partition's fetch result in the session. Returns true if the result has records, an error or any other change to report. */
function updateIfChanged(session: FetchSession, outcome: FetchOutcome): boolean {
  const cached = session.partitions.get(keyOf(outcome.target));
  if (cached === undefined) return true;
  let hasChanged = outcome.byteLength > 0 || outcome.diverging || outcome.preferredReplica !== undefined;
  if (cached.highWatermark !== outcome.highWatermark) {
    hasChanged = true;
    cached.highWatermark = outcome.highWatermark;
  }
  if (cached.logStartOffset !== outcome.logStartOffset) {
    hasChanged = true;
    cached.logStartOffset = outcome.logStartOffset;
  }
  if (outcome.error !== null) {
    hasChanged = true;
    cached.highWatermark = -1;
  }
  if (outcome.byteLength > 0) {
    session.partitions.delete(cached.key);
    session.partitions.set(cached.key, cached);
  }
  return hasChanged;
}
