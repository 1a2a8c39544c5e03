/**
 * Reads local replicas for one connection to a forwarding listener, and reads ahead if the client has a backlog.
 *
 * Such a client has only one fetch in flight instead of one for each leader. Without read-ahead, it would be idle during each read.
 */
import { type Deadline, EXIT_SOFTWARE } from "../../io/mod.ts";
import type { Partition, Reader } from "../../replication/types.ts";
import { logOf } from "../../telemetry/mod.ts";
import { errorRow, type FetchCandidate, type FetchResult, nextOffsetOf, readRecords, wantedBytes } from "../fetch/fetch_read.ts";
import type { ConnectionInfo, RequestContext } from "../handler.ts";
import type { Services } from "../services.ts";
import { onRelease } from "./outgoing.ts";

/** Time limit for a read. If the local disk takes longer, the leaders send the records. */
const READ_MS = 2_000;
/** How long a connection does without local reads after one has timed out. */
const PAUSE_MS = 30_000;
/** How long records that were read ahead wait for the client's next fetch. */
const READ_AHEAD_MS = 500;

const log = logOf("broker");

export interface ReadPlan {
  readonly candidates: readonly FetchCandidate[];
  readonly reader: Reader;
  readonly bytesMax: number;
}

interface ReadAhead {
  readonly plan: ReadPlan;
  readonly result: Promise<FetchResult | null>;
  /** Cancels the callbacks that discard the result. */
  cancelExpiry(): void;
}

export const isReadable = (partition: Partition): boolean => partition.isLeader || partition.isReadableFollower;

/** Returns whether the replica has records at the fetch offset, and the leader epoch that the client expects. */
export function canRead({ target: { fetchOffset, currentLeaderEpoch }, partition }: FetchCandidate, reader: Reader): boolean {
  if (!isReadable(partition) || currentLeaderEpoch >= 0 && currentLeaderEpoch !== partition.leaderEpoch) return false;
  return fetchOffset >= Math.max(partition.logStartOffset, partition.localStartOffset) && partition.availableBytes(fetchOffset, reader) > 0;
}

const readers = new WeakMap<ConnectionInfo, ReplicaReader>();

export class ReplicaReader {
  readonly #services: Services;
  #ahead: ReadAhead | null = null;
  #pausedUntil = -Infinity;
  /** Time at which the latest response with a backlog was sent. */
  #sentAt = Infinity;
  /** Whether the client's latest fetch came too late for a read-ahead. */
  #isSlow = false;

  private constructor(services: Services) {
    this.#services = services;
  }

  /** Returns the reader of the request's connection. */
  static of({ connection, services }: RequestContext): ReplicaReader {
    if (!readers.has(connection)) readers.set(connection, new ReplicaReader(services));
    return readers.get(connection)!;
  }

  /**
   * Returns one row for each candidate, in the same order. Returns null if memory is short or the disk is slow. The caller must release the
   * result's buffers.
   */
  async read(plan: ReadPlan): Promise<FetchResult | null> {
    this.#isSlow = this.#services.io.clock.mono() - this.#sentAt > READ_AHEAD_MS;
    const ahead = this.#ahead;
    const positions = ahead === null ? null : positionsIn(ahead.plan, plan);
    if (ahead === null || positions === null) {
      // The new read needs the memory of the old one.
      await this.#discard();
      return await this.#read(plan);
    }
    this.#ahead = null;
    ahead.cancelExpiry();
    this.#services.io.coveragePoint("forwarding.read_ahead_used");
    const result = await ahead.result;
    return result && { ...result, rows: positions.map((at) => result.rows[at]!) };
  }

  /** If a size limit has ended the read of `result`, reads the next records as soon as the response has been sent. */
  readAheadAfter(plan: ReadPlan, { rows }: FetchResult, context: RequestContext): void {
    const next = rows.map((row, at) => {
      const { target, partition } = plan.candidates[at]!;
      return { row, partition, target: { ...target, fetchOffset: nextOffsetOf(row) } };
    });
    const endOf = plan.reader === "committed" ? "lastStableOffset" : "highWatermark";
    if (!next.some(({ row, target }) => target.fetchOffset < row[endOf])) return;
    // Partitions without records come first, so that none starves if the response cannot hold them all.
    next.sort((a, b) => Math.sign(a.row.byteLength) - Math.sign(b.row.byteLength));
    context.holdUntilSent(onRelease(() => {
      this.#sentAt = this.#services.io.clock.mono();
      const candidates = next.map(({ target, partition }) => ({ target, partition })).filter((one) => canRead(one, plan.reader));
      if (!context.isGone && !this.#isSlow && candidates.length > 0) this.#readAhead({ ...plan, candidates }, context);
    }));
  }

  #readAhead(plan: ReadPlan, context: RequestContext): void {
    const discard = () => void this.#discard();
    discard();
    const { deadlines } = this.#services.io;
    const timer = deadlines.wake(deadlines.in("fetch.readAhead", READ_AHEAD_MS), discard);
    const disconnect = context.whenInterrupted(discard);
    const cancelExpiry = (): void => {
      timer.cancel();
      disconnect.cancel();
    };
    this.#ahead = { plan, result: this.#read(plan), cancelExpiry };
  }

  async #discard(): Promise<void> {
    const ahead = this.#ahead;
    if (ahead === null) return;
    this.#ahead = null;
    ahead.cancelExpiry();
    release(await ahead.result);
  }

  /** Reads within `READ_MS`. Never rejects, because no request waits for a read-ahead. */
  async #read(plan: ReadPlan): Promise<FetchResult | null> {
    const { io } = this.#services;
    if (io.clock.mono() < this.#pausedUntil) return null;
    const deadline = io.deadlines.in("fetch.local", READ_MS);
    const reading = this.#readRecords(plan, deadline).catch((error: unknown) => {
      // A failed read becomes an error row, so this is a broken invariant.
      io.fatal(EXIT_SOFTWARE, error instanceof Error ? error.stack ?? error.message : String(error));
      return null;
    });
    // The log applies the deadline to its reads, but not to the rebuilding of an index.
    try {
      return await io.deadlines.guard(deadline, "local replicas", reading, (late) => release("ok" in late ? late.ok : null));
    } catch (error) {
      log("warn", "A read of local replicas has timed out. The leaders send this client's records for a while", { cause: String(error) });
      return null;
    } finally {
      if (io.clock.mono() >= deadline.at) this.#pausedUntil = io.clock.mono() + PAUSE_MS;
    }
  }

  async #readRecords({ candidates, reader, bytesMax }: ReadPlan, deadline: Deadline): Promise<FetchResult | null> {
    const { fetchBudget } = this.#services;
    const wanted = candidates.reduce((sum, candidate) => sum + wantedBytes(candidate, reader), 0);
    // This reader has its own part of the memory. With the connection's part, a fetch could wait for memory that it holds itself.
    const granted = fetchBudget.tryTake(Math.max(1, Math.min(wanted, bytesMax)), this);
    if (granted === 0) return null;
    const epochs = candidates.map(({ partition }) => partition.leaderEpoch);
    const refused = candidates.map((one) => canRead(one, reader) ? null : errorRow(one.target, "NOT_LEADER_OR_FOLLOWER"));
    const result = await readRecords(candidates, reader, granted, deadline, refused);
    result.bufferRefs.push(fetchBudget.settle(granted, result.byteLength, this));
    // Some reads start later than others. A follower that has got a new leader meanwhile may not have that leader's records.
    const rows = result.rows.map((row, at) => row.led?.leaderEpoch === epochs[at] ? row : errorRow(row.target, "NOT_LEADER_OR_FOLLOWER"));
    return { ...result, rows };
  }
}

function release(result: FetchResult | null): void {
  for (const bufferRef of result?.bufferRefs ?? []) bufferRef.release();
}

/** Returns the position of each candidate of `wanted` in `ahead`, or null if the two plans do not read the same records. */
function positionsIn(ahead: ReadPlan, wanted: ReadPlan): readonly number[] | null {
  if (ahead.reader !== wanted.reader || ahead.bytesMax > wanted.bytesMax || ahead.candidates.length !== wanted.candidates.length) {
    return null;
  }
  const byPartition = new Map(ahead.candidates.map(({ partition }, at) => [partition, at]));
  const positions = wanted.candidates.map(({ target, partition }) => {
    const at = byPartition.get(partition) ?? -1;
    const read = ahead.candidates[at]?.target;
    return read?.fetchOffset === target.fetchOffset && read.maxBytes === target.maxBytes ? at : -1;
  });
  return positions.includes(-1) ? null : positions;
}
