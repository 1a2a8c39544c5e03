/** Finds the leaders of partitions and looks up offsets on those leaders, whether they are local or remote. */
import { confirmLeadership, EARLIEST, leadershipOf, ledPartition, type NodeRequests, offsetAt, type Services } from "../broker/mod.ts";
import { type Deadline, InvariantBroken } from "../io/mod.ts";
import { errorName, type Int64, ListOffsets, type NodeId, nodeId } from "../protocol/mod.ts";
import type { Partition } from "../replication/types.ts";
import type { Row } from "../state/mod.ts";

const LIST_OFFSETS_VERSION = 7;

export interface PartitionName {
  readonly topic: string;
  readonly partition: number;
}

export interface RemoteLeader {
  readonly node: NodeId;
  readonly requests: NodeRequests;
}

/**
 * Returns the partition if this node leads it. Fails with NOT_LEADER_OR_FOLLOWER if another node is the leader, and with
 * LEADER_NOT_AVAILABLE if there is no working leader.
 */
export function ledHere(services: Services, { topic, partition }: PartitionName): Row<Partition> {
  const led = ledPartition(services, topic, partition);
  if (led.ok) return led;
  const leader = services.controller.image.topics.get(topic)?.partitions[partition]?.leader;
  if (leader === -1) {
    return noLeader(`Partition ${partition} of "${topic}" has no leader: see /v1/under-replicated-partitions`);
  }
  return leader === services.nodeId ? noLeader(led.message) : led;
}

/** Returns the local partition if this node is its leader, and otherwise the remote leader. Fails if there is no reachable leader. */
export function leaderOf(services: Services, { topic, partition }: PartitionName): Row<Partition | RemoteLeader> {
  const led = ledHere(services, { topic, partition });
  if (led.ok || led.error !== "NOT_LEADER_OR_FOLLOWER") return led;
  const node = nodeId(services.controller.image.topics.get(topic)!.partitions[partition]!.leader);
  const requests = services.nodeRequests;
  if (requests?.canReach(node)) return { ok: true, value: { node, requests } };
  return noLeader(`Cannot reach node ${node}, which leads partition ${partition} of "${topic}": retry in a moment`);
}

/**
 * Looks up the offset for `timestamp` (or `EARLIEST` or `LATEST`) in each partition, with one request per remote leader. If a request
 * fails, only that leader's partitions get an error.
 * @returns the offsets in the order of `partitions`, with -1 where no record matches.
 */
export async function leaderOffsets(
  services: Services,
  partitions: readonly PartitionName[],
  timestamp: Int64,
  deadline: Deadline,
): Promise<readonly Row<number>[]> {
  // Removes duplicates, because ListOffsets rejects them.
  const names = new Map(partitions.map((name) => [keyOf(name), name]));
  const rows = new Map<string, Row<number>>();
  const local: Partition[] = [];
  const remote: (PartitionName & RemoteLeader)[] = [];
  for (const [key, name] of names) {
    const leader = leaderOf(services, name);
    if (!leader.ok) rows.set(key, leader);
    else if ("node" in leader.value) remote.push({ ...name, ...leader.value });
    else local.push(leader.value);
  }
  await Promise.all([
    localOffsets(services, local, timestamp, deadline).then((found) => found.forEach((row, at) => rows.set(keyOf(local[at]!), row))),
    ...Array.from(Map.groupBy(remote, ({ node }) => node).values(), async (own) => {
      for (const [name, row] of await remoteOffsets(own[0]!, own, timestamp, deadline)) rows.set(keyOf(name), row);
    }),
  ]);
  return partitions.map((name) => rows.get(keyOf(name))!);
}

async function localOffsets(
  services: Services,
  partitions: readonly Partition[],
  timestamp: Int64,
  deadline: Deadline,
): Promise<readonly Row<number>[]> {
  const led = partitions.map(leadershipOf);
  const rows = await Promise.all(partitions.map((partition) => localOffset(partition, timestamp, deadline)));
  const isStillLed = await confirmLeadership(led, { services, deadline });
  return rows.map((row, at) => isStillLed(led[at]!) ? row : unavailable(partitions[at]!, "this node may have been replaced as the leader"));
}

async function localOffset(partition: Partition, timestamp: Int64, deadline: Deadline): Promise<Row<number>> {
  // A new leader may know a high watermark that is too low (KIP-207).
  if (timestamp !== EARLIEST && !partition.isHighWatermarkCurrent) return unavailable(partition, "the leader has just changed");
  return { ok: true, value: (await offsetAt(partition, timestamp, partition.highWatermark, deadline))?.offset ?? -1 };
}

async function remoteOffsets(
  { node, requests }: RemoteLeader,
  names: readonly PartitionName[],
  timestamp: Int64,
  deadline: Deadline,
): Promise<readonly (readonly [PartitionName, Row<number>])[]> {
  const topics = Array.from(Map.groupBy(names, ({ topic }) => topic), ([name, own]) => ({
    name,
    partitions: own.map(({ partition }) => ({ partitionIndex: partition, currentLeaderEpoch: -1, timestamp })),
  }));
  try {
    const request = { replicaId: -1, isolationLevel: 0, topics, timeoutMs: 0 };
    const response = await requests.send(node, ListOffsets, LIST_OFFSETS_VERSION, request, deadline);
    return response.topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partitionIndex: partition, errorCode, offset = -1 }): [PartitionName, Row<number>] => {
        const name = { topic, partition };
        return [name, errorCode === 0 ? { ok: true, value: offset } : unavailable(name, `node ${node} returned ${errorName(errorCode)}`)];
      })
    );
  } catch (error) {
    if (!(error instanceof Error) || error instanceof InvariantBroken) throw error;
    return names.map((name) => [name, unavailable(name, error.message)]);
  }
}

const noLeader = (message: string): Row<never> => ({ ok: false, error: "LEADER_NOT_AVAILABLE", message });

const keyOf = ({ topic, partition }: PartitionName): string => `${topic}/${partition}`;

const unavailable = ({ topic, partition }: PartitionName, reason: string): Row<number> =>
  noLeader(`Cannot get the offsets of partition ${partition} of "${topic}": ${reason}; retry in a moment`);
