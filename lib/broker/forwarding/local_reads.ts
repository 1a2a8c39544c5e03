/**
 * Reads the records of a fetch from this node's replicas, including its followers, so that the records cross the network only once.
 *
 * A follower cannot tell whether its offsets are current. So after the read, the fetch still goes to the leader, but asks for no records.
 * The response has the leader's offsets and errors, and the local records only if the leader has reported no problem.
 */
import { errorCode, type FetchRequest, type FetchResponse } from "../../protocol/mod.ts";
import { countFetched, type FetchCandidate, type FetchRow, hasMore, readerOf, replicaOf, WITHOUT_RECORDS } from "../fetch/fetch_read.ts";
import type { FetchTarget } from "../fetch/fetch_session.ts";
import type { RequestContext } from "../handler.ts";
import { canRead, isReadable, ReplicaReader } from "./replica_reader.ts";

type LeaderRow = FetchResponse["responses"][number]["partitions"][number];

const EPOCH_ERRORS: ReadonlySet<number> = new Set([errorCode("FENCED_LEADER_EPOCH"), errorCode("UNKNOWN_LEADER_EPOCH")]);

/** The records that one fetch has read from local replicas. */
export class LocalReads {
  readonly byteLength: number;
  readonly #rows: ReadonlyMap<FetchTarget, FetchRow>;

  constructor(rows: ReadonlyMap<FetchTarget, FetchRow>) {
    this.#rows = rows;
    this.byteLength = [...rows.values()].reduce((sum, { byteLength }) => sum + byteLength, 0);
  }

  /** Returns what to ask the leader for. If the partition was read locally, the leader must have the same epoch and send no records. */
  targetForLeader(target: FetchTarget): FetchTarget {
    const row = this.#rows.get(target);
    return row === undefined ? target : { ...target, maxBytes: WITHOUT_RECORDS, currentLeaderEpoch: row.led!.leaderEpoch };
  }

  /** Adds the local records to the leader's response for a partition, unless that response has an error or a diverging epoch. */
  complete(target: FetchTarget, leaderRow: LeaderRow): LeaderRow {
    const row = this.#rows.get(target);
    if (row === undefined || (leaderRow.divergingEpoch?.epoch ?? -1) >= 0) return leaderRow;
    if (leaderRow.errorCode === 0) {
      // The leader has fewer records only if the topic was created again under the same name.
      if (leaderRow.highWatermark < row.highWatermark) return leaderRow;
      return { ...leaderRow, records: row.chunks, abortedTransactions: row.abortedTransactions };
    }
    // A client that has sent no leader epoch may not know these errors.
    const isUnexpected = target.currentLeaderEpoch < 0 && EPOCH_ERRORS.has(leaderRow.errorCode);
    return isUnexpected ? { ...leaderRow, errorCode: errorCode("NOT_LEADER_OR_FOLLOWER") } : leaderRow;
  }
}

const NO_READS = new LocalReads(new Map());

/**
 * Reads the partitions whose local replica has records at the fetch offset. Returns no records if they are fewer than `min_bytes`, or if
 * memory is short. The leaders then send them, and also the records of each partition whose local read has failed.
 * @param bytesMax size limit of the whole response. The local replicas get a share according to their number.
 */
export async function readLocally(
  request: FetchRequest,
  targets: readonly FetchTarget[],
  bytesMax: number,
  context: RequestContext,
): Promise<LocalReads> {
  // On other listeners, a node forwards only while it stops.
  if (context.connection.onlyBroker === null) return NO_READS;
  const { partitions, controller, io } = context.services;
  // With outdated metadata, a name could lead to the replica of a deleted topic here, and to a new topic on the leader.
  if (!controller.readLease.isValid) return NO_READS;
  const reader = readerOf(request);
  const candidates = targets.flatMap((target): FetchCandidate[] => {
    const partition = replicaOf(target, partitions);
    return partition !== null && canRead({ target, partition }, reader) ? [{ target, partition }] : [];
  });
  if (candidates.length === 0) return NO_READS;

  const replicas = ReplicaReader.of(context);
  const plan = { candidates, reader, bytesMax: Math.ceil(bytesMax * candidates.length / targets.length) };
  const result = await replicas.read(plan);
  if (result === null) return NO_READS;
  const isValid = ({ led }: FetchRow) => led !== null && isReadable(led.partition) && led.partition.leaderEpoch === led.leaderEpoch;
  const reads = new LocalReads(new Map(result.rows.flatMap((row, at) => isValid(row) ? [[candidates[at]!.target, row]] : [])));
  if (reads.byteLength === 0 || reads.byteLength < request.minBytes && !hasMore(result, candidates, reader)) {
    for (const bufferRef of result.bufferRefs) bufferRef.release();
    return NO_READS;
  }
  if (candidates.some(({ partition }) => !partition.isLeader)) io.coveragePoint("forwarding.follower_read");
  for (const bufferRef of result.bufferRefs) context.holdUntilSent(bufferRef);
  countFetched(result.rows.filter(isValid), context.services, context.connection);
  replicas.readAheadAfter(plan, result, context);
  return reads;
}
