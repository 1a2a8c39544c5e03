/**
 * The core of `ShareConsumer` and `Worker`: decides which request each share session sends next, and watches the time of the locks.
 *
 * Each delivery uses up one of a record's attempts. The fetches in flight therefore never ask for more records than the application can
 * take. If that is less than one record per leader, the leaders take turns.
 */
import { type Deadline, type Io, nextTurn, type Timer } from "../../io/mod.ts";
import { Signal } from "../consumer/signal.ts";
import { KafkaError } from "../errors.ts";
import { openCluster } from "../pool.ts";
import type { Cluster } from "../types.ts";
import type { Lock, SharePartition } from "./locks.ts";
import { ShareMember } from "./member.ts";
import { ShareSession } from "./session.ts";
import type { ShareSettings } from "./settings.ts";

/** Wait of a fetch while leaders take turns. Also the interval at which locks are checked. */
const TURN_MS = 100;
/** Shortest wait of a fetch that may delay acknowledgements. */
const WAIT_MS_MIN = 10;
/** Longest time that an acquired record waits for the application. */
const BUFFERED_MS_MAX = 5_000;
/** Longest time without a request in a session that holds locks. */
const SILENT_MS_MAX = 5_000;
/** Longest time that closing waits for the coordinator. */
const LEAVE_MS_MAX = 5_000;

export interface Application {
  /** Returns the number of records to fetch, given the number in the buffer. */
  demand(buffered: number): number;
  /** Called when there may be records to take, and after each request. */
  onChange(): void;
  /** Called when a third of a lock's time has passed since the last call, if the broker can renew locks. */
  onAging?(lock: Lock): void;
  /** Receives the errors that are not retriable, or that last. The receiver keeps trying. */
  onError(error: unknown): void;
}

export class Receiver {
  readonly cluster: Cluster;
  readonly #io: Io;
  readonly #settings: ShareSettings;
  readonly #application: Application;
  readonly #member: ShareMember;
  readonly #sessions = new Map<number, ShareSession>();
  /** Acquired records that the application has not taken yet. */
  readonly #buffered = new Set<Lock>();
  readonly #changed = new Signal();
  #isScheduled = false;
  #timer: Timer | null = null;
  #isClosing = false;

  constructor(io: Io, settings: ShareSettings, application: Application, cluster: Cluster = openCluster(io, settings.client)) {
    this.#io = io;
    this.#settings = settings;
    this.#application = application;
    this.cluster = cluster;
    const onLeaders = (leaders: ReadonlyMap<number, readonly SharePartition[]>) => this.#assign(leaders);
    this.#member = new ShareMember({ io, cluster, groupId: settings.groupId, onLeaders, onError: application.onError });
  }

  get isAssigned(): boolean {
    return this.#all.some(({ wanted }) => wanted.size > 0);
  }

  get isFetching(): boolean {
    return this.#all.some(({ inFlight }) => inFlight !== null && inFlight.maxRecords > 0 && !inFlight.isOverdue);
  }

  /** Whether each leader has had no record for a whole `fetchMaxWaitMs`. */
  get isIdle(): boolean {
    return this.isAssigned && !this.#member.isRecovering &&
      this.#all.every(({ wanted, emptyMs }) => wanted.size === 0 || emptyMs >= this.#settings.fetchMaxWaitMs);
  }

  connect(): Promise<void> {
    return this.cluster.connect(this.#io.deadlines.in("connect", this.cluster.options.connectTimeoutMs));
  }

  subscribe(topics: readonly string[]): void {
    this.#member.subscribe(topics);
  }

  /** Removes up to `count` records from the buffer. */
  take(count: number): readonly Lock[] {
    const locks: Lock[] = [];
    for (const lock of this.#buffered) {
      if (locks.length >= count) break;
      this.#buffered.delete(lock);
      if (lock.lost === null) locks.push(lock);
    }
    return locks;
  }

  /** Sends requests in the next turn of the event loop, so that the acknowledgements of this turn share them. */
  readonly wake = (): void => {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    void nextTurn(this.#io).then(() => {
      this.#isScheduled = false;
      this.#application.onChange();
      this.dispatch();
      this.#changed.notifyAll();
    });
  };

  /** Sends the next request of each session that has none in flight. */
  dispatch(): void {
    const demand = this.#isClosing ? 0 : this.#application.demand(this.#buffered.size);
    this.#startFetches(demand);
    for (const session of this.#all) {
      if (session.inFlight === null && (session.hasQueued("renewals") || session.hasQueued("outcomes"))) session.acknowledge();
    }
    const needsTimer = this.#all.some((session) => session.holdsLocks || (demand > 0 && session.canFetch));
    if (needsTimer && !this.#isClosing) this.#timer ??= this.#io.timers.after(TURN_MS, () => this.#onTimer());
  }

  /** Sends the queued acknowledgements, closes the sessions, leaves the group and closes the connections. */
  async close(): Promise<void> {
    const deadline = this.#io.deadlines.in("close", this.#settings.closeTimeoutMs);
    const why = new KafkaError("INVALID_REQUEST", "The client is closed");
    this.#isClosing = true;
    this.#timer?.cancel();
    this.#member.stop();
    const left = this.#member.leave({ op: "leave group", at: Math.min(deadline.at, this.#io.clock.mono() + LEAVE_MS_MAX) });
    this.dispatch();
    await Promise.all([left, ...this.#all.map((session) => this.#closeSession(session, deadline, why))]);
    for (const session of this.#all) session.abandon(why);
    await this.cluster.close();
  }

  async #closeSession(session: ShareSession, deadline: Deadline, why: KafkaError): Promise<void> {
    // Only acknowledgements are worth waiting for a silent leader. Closing the connection also releases the records.
    const isBusy = ({ inFlight } = session) =>
      inFlight !== null && (inFlight.hasAcknowledgements || !inFlight.isOverdue) ||
      session.hasQueued("outcomes") || session.hasQueued("renewals");
    while (isBusy()) if (!await this.#changed.wait(this.#io, deadline)) return;
    if (session.inFlight === null) void session.close(why);
    while (isBusy()) if (!await this.#changed.wait(this.#io, deadline)) return;
  }

  get #all(): readonly ShareSession[] {
    return [...this.#sessions.values()];
  }

  #assign(leaders: ReadonlyMap<number, readonly SharePartition[]>): void {
    const context = {
      ...{ io: this.#io, cluster: this.cluster, groupId: this.#settings.groupId, memberId: this.#member.id },
      onAcquired: (locks: readonly Lock[]) => locks.forEach((lock) => this.#buffered.add(lock)),
      onChange: this.wake,
      onDropped: (error: KafkaError) => this.#member.recoverFrom(error),
      onError: this.#application.onError,
    };
    for (const node of leaders.keys()) if (!this.#sessions.has(node)) this.#sessions.set(node, new ShareSession(context, node));
    for (const [node, session] of this.#sessions) session.assign(leaders.get(node) ?? []);
    this.wake();
  }

  /** Divides `demand` among the leaders. A leader without a backlog gets one record, so that its long poll leaves the rest to others. */
  #startFetches(demand: number): void {
    const now = this.#io.clock.mono();
    const active = this.#all.filter(({ wanted, inFlight }) => inFlight === null ? wanted.size > 0 : !inFlight.isOverdue);
    const withBacklog = active.filter(({ hasBacklog }) => hasBacklog).length;
    let free = active.reduce((left, { inFlight }) => left - (inFlight?.maxRecords ?? 0), demand);
    const ready = active
      .filter((session) => session.canFetch && (session.hasBacklog || withBacklog === 0 || now >= session.fetchedAt + TURN_MS))
      .sort((a, b) => a.fetchedAt < b.fetchedAt ? -1 : 1);
    const longestWaitMs = withBacklog > 0 ? 0 : demand < active.length ? TURN_MS : Infinity;
    for (const session of ready) {
      if (free <= 0) return;
      const maxRecords = Math.min(free, session.hasBacklog || active.length === 1 ? Math.ceil(demand / Math.max(1, withBacklog)) : 1);
      free -= maxRecords;
      session.fetch(maxRecords, Math.ceil(Math.min(longestWaitMs, this.#waitMsOf(session, now))));
    }
  }

  /** Returns how long a fetch may wait. It delays the session's acknowledgements, so it waits only a fraction of the age of the locks. */
  #waitMsOf(session: ShareSession, now: number): number {
    if (session.hasQueued("outcomes")) return 0;
    const limitMs = session.holdsLocks ? Math.max(WAIT_MS_MIN, Math.min(now - session.acquiredAt, session.lockMs / 2) / 4) : Infinity;
    return Math.min(this.#settings.fetchMaxWaitMs, limitMs);
  }

  #onTimer(): void {
    const now = this.#io.clock.mono();
    const silentMs = Math.min(SILENT_MS_MAX, this.cluster.options.connectionsMaxIdleMs / 2);
    this.#timer = null;
    for (const session of this.#all) {
      for (const lock of session.locks()) this.#checkLock(session, lock, now);
      if (session.inFlight === null && session.holdsLocks && now >= session.answeredAt + silentMs) session.acknowledge();
    }
    for (const lock of this.#buffered) if (lock.lost !== null || lock.outcome !== null) this.#buffered.delete(lock);
    this.wake();
  }

  #checkLock({ lockMs, canRenew }: ShareSession, lock: Lock, now: number): void {
    if (now >= lock.lockedAt + lockMs) return lock.owner.lose(lock, `it has expired after ${lockMs} ms`);
    if (this.#buffered.has(lock)) {
      // A broker without renewals also has no record limit. It would send the same surplus again, and use up its attempts.
      if (now >= lock.lockedAt + Math.min(lockMs / 2, canRenew ? BUFFERED_MS_MAX : Infinity)) lock.owner.queueLock(lock, "release");
    } else if (canRenew && now >= lock.renewedAt + lockMs / 3) {
      lock.renewedAt = now;
      this.#application.onAging?.(lock);
    }
  }
}
