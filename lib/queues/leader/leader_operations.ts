/**
 * The operations of a partition's leader for share groups. They need no session, so the client may be connected to any node.
 * Waiting and acquiring are separate: a fetch can wait at several leaders without getting records from all of them.
 */
import { narrow } from "../../io/mod.ts";
import {
  acquiredRecords,
  array,
  bool,
  int32,
  int64,
  nullable,
  type ReadStruct,
  records,
  string,
  struct,
  type Type,
  uuid,
} from "../../protocol/mod.ts";
import type { Result } from "../../state/mod.ts";
import type { Acknowledgement, Claim } from "../../state/share/mod.ts";
import { firstBatchBytes, kafkaErrorOf, nodeOperation, type OperationCall, type Outcome, outcome, SUCCESS } from "../../broker/mod.ts";
import { acquire, bytesFor, type ResponseBytes } from "./acquire.ts";
import { NOT_LEADER, notHeld, type SharePartition } from "./share_partition.ts";
import { keptEnd, type SharePartitions } from "./share_partitions.ts";
import type { PartitionId, Received } from "../types.ts";

const id = { topicId: uuid, partition: int32 };
const inGroup = { groupId: string, partitions: array(id) };
const backlog = { startOffset: int64, waiting: int64, inProgress: int64, delayed: int64, pendingDeadLetters: int64, oldestOffset: int64 };

/** `waitMs` limits only the wait for memory. */
const ACQUIRE = {
  name: "PeerShareAcquire",
  apiKey: 10_102,
  request: { ...inGroup, memberId: string, maxRecords: int32, isRecordLimit: bool, maxBytes: int32, waitMs: int32 },
  result: { partitions: array({ ...id, ...outcome, records, acquired: acquiredRecords }) },
};
const WAIT = { name: "PeerShareWait", apiKey: 10_103, request: { ...inGroup, waitMs: int32 }, result: {} };
const ACKNOWLEDGE = {
  name: "PeerShareAcknowledge",
  apiKey: 10_104,
  request: {
    groupId: string,
    partitions: array({
      ...id,
      memberId: string,
      acknowledgements: array({ first: int64, last: int64, type: string as Type<Acknowledgement["type"]> }),
    }),
  },
  result: { partitions: array(outcome) },
};
const RELEASE = { name: "PeerShareRelease", apiKey: 10_105, request: { ...inGroup, memberId: string }, result: {} };
/** The result has null for a partition that this node does not lead, and no backlog for one that it does not have in memory. */
const INSPECT = {
  name: "PeerShareInspect",
  apiKey: 10_106,
  request: { groupId: string, partitions: array({ ...id, hasDeadLetters: bool, leaderEpoch: int32 }) },
  result: {
    partitions: array({
      log: nullable(struct({ startOffset: int64, endOffset: int64, keptEnd: int64 })),
      backlog: nullable(struct(backlog)),
    }),
  },
};
const FENCE = { name: "PeerShareFence", apiKey: 10_107, request: { writers: array(uuid) }, result: {} };

const DISPLACED: Outcome = { error: "KAFKA_STORAGE_ERROR", message: "The partition has left the memory of this node: try again" };

const unstored = (cause: string): Outcome => ({ error: "COORDINATOR_NOT_AVAILABLE", message: `Cannot store the position: ${cause}` });

const ok = <T>(value: T): Result<T> => ({ ok: true, value });

export const failed = ({ topicId, partition }: PartitionId, { error, message }: Outcome): Received => (
  { topicId, partition, error, message, records: [], acquired: [] }
);

export type LeaderOperations = ReturnType<typeof leaderOperations>;

export function leaderOperations(shares: SharePartitions) {
  const { services } = shares;
  const led = ({ topicId, partition }: PartitionId) => [services.partitions.byId(topicId, partition)].find((one) => one?.isLeader);
  return {
    acquire: nodeOperation(services, ACQUIRE, async (request, call) => ok({ partitions: await acquireAll(shares, request, call) })),

    wait: nodeOperation(services, WAIT, async ({ groupId, partitions, waitMs }, call) => {
      const open = partitions.map((id) => shares.find(groupId, id));
      if (open.some((share) => share === null || !share.refresh() || share.next() !== null)) return ok({});
      const { promise, resolve } = Promise.withResolvers<void>();
      const watches: { cancel(): void }[] = [];
      const wake = () => {
        for (const watch of watches) watch.cancel();
        resolve();
      };
      const { deadlines, clock } = services.io;
      watches.push(deadlines.wake(narrow(call.deadline, "share.wait", clock.mono(), waitMs), wake));
      for (const share of open) watches.push(share!.wait(wake));
      watches.push(call.whenInterrupted(wake));
      await promise;
      return ok({});
    }),

    acknowledge: nodeOperation(services, ACKNOWLEDGE, async ({ groupId, partitions }, { deadline }) => {
      const outcomes = partitions.map(({ memberId, acknowledgements, ...id }) =>
        shares.find(groupId, id)?.acknowledge(memberId, acknowledgements, deadline) ??
          (led(id) ? notHeld(acknowledgements[0]!.first) : NOT_LEADER)
      );
      return ok({ partitions: await Promise.all(outcomes) });
    }),

    release: nodeOperation(services, RELEASE, ({ groupId, memberId, partitions }) => {
      for (const id of partitions) shares.find(groupId, id)?.releaseAll(memberId);
      return Promise.resolve(ok({}));
    }),

    inspect: nodeOperation(services, INSPECT, async ({ groupId, partitions }) => {
      // After a change of the leader, dead letters would otherwise wait for the next fetch.
      await Promise.all(partitions.filter(({ hasDeadLetters }) => hasDeadLetters).map((id) => shares.open(groupId, id)));
      const rows = partitions.map(async (id) => {
        const partition = led(id);
        const end = partition ? await keptEnd(services, partition, id.leaderEpoch) : null;
        const log = partition && end?.ok
          ? { startOffset: partition.logStartOffset, endOffset: partition.highWatermark, keptEnd: end.value }
          : null;
        return { log, backlog: shares.find(groupId, id)?.backlog() ?? null };
      });
      return ok({ partitions: await Promise.all(rows) });
    }),

    fence: nodeOperation(services, FENCE, ({ writers }) => {
      shares.fence(new Set(writers));
      return Promise.resolve(ok({}));
    }),
  };
}

type AcquireRequest = ReadStruct<typeof ACQUIRE.request>;

/** Returns the partitions that have records or an error. */
async function acquireAll(shares: SharePartitions, request: AcquireRequest, call: OperationCall): Promise<readonly Received[]> {
  // Those in memory are looked up first. Otherwise one that was displaced a moment ago would displace the next, and so on.
  const known = request.partitions.map((id) => [shares.find(request.groupId, id)].find((share) => share?.refresh()));
  const opened = await Promise.all(request.partitions.map((id, at) => known[at] ? ok(known[at]) : shares.open(request.groupId, id)));
  const rows: Received[] = [];
  const open: SharePartition[] = [];
  for (const [at, row] of opened.entries()) {
    const problem = row.ok ? row.value.storeProblem : null;
    if (!row.ok) rows.push(failed(request.partitions[at]!, row));
    // Without an error, the fetch would open the partition again at once, and displace another one of its own.
    else if (row.value.isClosed) rows.push(failed(row.value.position, DISPLACED));
    else if (problem === null) open.push(row.value);
    else rows.push(failed(row.value.position, unstored(problem)));
  }
  try {
    const ready = open.filter((share) => share.next() !== null);
    return ready.length === 0 ? rows : [...rows, ...await acquireFrom(shares, ready, request, call)];
  } finally {
    for (const share of open) share.fetched();
  }
}

async function acquireFrom({ services }: SharePartitions, ready: readonly SharePartition[], request: AcquireRequest, call: OperationCall) {
  const { fetchBudget, io, settings, traffic } = services;
  const confirmed = await Promise.all(ready.map((share) => share.confirmLease(call.deadline)));
  const rows = ready.filter((_, at) => !confirmed[at]).map(({ position }) => failed(position, NOT_LEADER));
  const max = Math.min(request.maxBytes, settings.fetchMaxBytes);
  const wanted = Math.min(max, ready.reduce((most, share) => Math.max(most, 2 * bytesFor(share, request.maxRecords)), 0));
  const batchBytes = ready.reduce((most, { partition }) => Math.max(most, firstBatchBytes(partition)), 0);
  const until = narrow(call.deadline, "share.memory", io.clock.mono(), request.waitMs);
  const granted = await fetchBudget.take(wanted, call.connection, until, batchBytes, call);
  if (granted === 0) return rows;
  const size: ResponseBytes = { max, sent: 0, granted, held: 0, decoded: 0 };
  let left = request.maxRecords;
  for (const share of ready.filter((_, at) => confirmed[at])) {
    if (left <= 0) break;
    const claim: Claim = { owner: request.memberId, wanted: left, isRecordLimit: request.isRecordLimit, isClosed: false, acquired: [] };
    const records: Uint8Array[] = [];
    const problem = await share.inTurn(() => acquire(share, claim, records, size, call, io)).then(
      () => share.isClosed ? NOT_LEADER : null,
      (error: Error): Outcome => ({ error: kafkaErrorOf(error, "fetch"), message: error.message }),
    );
    const { topicId, partition } = share.position;
    if (claim.acquired.length > 0 && !share.isClosed) rows.push({ topicId, partition, ...SUCCESS, records, acquired: claim.acquired });
    else if (problem !== null) rows.push(failed(share.position, problem));
    left = claim.wanted;
  }
  call.holdUntilSent(fetchBudget.settle(Math.max(granted, batchBytes), size.held, call.connection));
  traffic.bytesOut += size.sent;
  traffic.recordsOut += request.maxRecords - left;
  return rows;
}
