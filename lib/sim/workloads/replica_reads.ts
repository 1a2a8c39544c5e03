/**
 * Workload that fetches the topic of the workload `unclean` through each node with a replica, as a client behind a port-forward does. A
 * forwarding node may answer from its follower replica, and the response must still show the leader's log (`oracles/leader_log.ts`).
 *
 * A follower is outdated only for moments, mostly just after its start. So each reader connects as soon as its node listens. Each fetch
 * names the leader epoch that it expects. Some also name the epoch of an earlier record, to detect that the record was replaced (KIP-595).
 */
import { baseOffsetOf, Fetch, forEachBatch, lastOffsetOf, leaderEpochOf, Metadata, ZERO_UUID } from "../../protocol/mod.ts";
import { nodeName, PORT } from "../broker/names.ts";
import type { Fetched } from "../history.ts";
import { namedOracles } from "../oracles/mod.ts";
import { type Client, runClient } from "./client.ts";
import { knob } from "./knobs.ts";
import { FETCH_BY_NAME_MAX } from "./plain_requests.ts";
import type { Workload } from "./types.ts";
import { UNCLEAN_MS, UNCLEAN_TOPIC } from "./unclean.ts";
import { WireConnection } from "./wire.ts";

const KIND = "replica-reads";
/** The readers continue after the faults, because the last nodes return only then. */
const END_MS = UNCLEAN_MS + 2_000;
const TIMEOUT_MS = 1_000;
const RECONNECT_MS = 20;
const METADATA_VERSION = 12;
const BYTES_MAX = 20_000;
/** Fraction of the fetches that continue after a known record. The others start at an offset without naming an epoch. */
const CONTINUE_CHANCE = 0.5;

type LogEntry = Fetched["entries"][number];
/** The records that the readers have seen in each partition, including those that were deleted or replaced later. */
type Seen = Map<number, Map<string, LogEntry>>;

export const replicaReads: Workload = {
  kind: KIND,

  // `clients` is the number of nodes with a replica. The readers stop at a fixed time, so `operations` has no effect.
  plan: (draws) => ({ kind: KIND, clients: 2, operations: 1, knobs: { pauseMs: draws.between(30, 100) } }),

  async run(context) {
    const seen: Seen = new Map();
    const start = (node: number) => runClient(context, `replica-reader${node}`, (client) => readThrough(client, node, seen));
    await Promise.all(Array.from({ length: context.plan.clients }, (_, at) => start(at + 1)));
  },

  finish: () => Promise.resolve(),

  oracles: namedOracles(["leader-log"]),
};

async function readThrough(client: Client, node: number, seen: Seen): Promise<void> {
  const { context, draws, io, world } = client;
  for (; world.now < END_MS; await client.sleep(RECONNECT_MS)) {
    const connection = await WireConnection.open(client, { host: nodeName(node), port: PORT }, client.name, TIMEOUT_MS);
    if (connection === null) continue;
    while (!connection.isClosed && world.now < END_MS) {
      const timeout = io.timers.after(TIMEOUT_MS, () => connection.close());
      await fetchEach(client, connection, seen);
      timeout.cancel();
      await client.sleep(draws.float() * 2 * knob(context, "pauseMs"));
    }
    connection.close();
  }
}

/** Fetches once from each partition, in the leader epoch that the node knows. */
async function fetchEach(client: Client, connection: WireConnection, seen: Seen): Promise<void> {
  const request = { topics: [{ name: UNCLEAN_TOPIC, topicId: ZERO_UUID }], allowAutoTopicCreation: false };
  const metadata = await connection.call(Metadata, METADATA_VERSION, request);
  await Promise.all((metadata?.topics[0]?.partitions ?? []).map(({ partitionIndex, leaderEpoch }) => {
    if (!seen.has(partitionIndex)) seen.set(partitionIndex, new Map());
    return fetchPartition(client, connection, partitionIndex, leaderEpoch, seen.get(partitionIndex)!);
  }));
}

async function fetchPartition(
  client: Client,
  connection: WireConnection,
  partition: number,
  leaderEpoch: number,
  seen: Map<string, LogEntry>,
): Promise<void> {
  const { draws, world } = client;
  const known = seen.size === 0 ? null : draws.pick([...seen.values()]);
  const previous = draws.chance(CONTINUE_CHANCE) ? known : null;
  const fetchOffset = previous === null ? known?.[0] ?? 0 : previous[0] + 1;
  const position = { partition, fetchOffset, currentLeaderEpoch: leaderEpoch, lastFetchedEpoch: previous?.[1] ?? -1 };
  const topics = [{ topic: UNCLEAN_TOPIC, topicId: ZERO_UUID, partitions: [{ ...position, partitionMaxBytes: BYTES_MAX }] }];
  const invokedAt = world.now;
  const response = await connection.call(Fetch, FETCH_BY_NAME_MAX, { maxWaitMs: 0, minBytes: 0, maxBytes: BYTES_MAX, topics });
  const row = response?.responses[0]?.partitions[0];
  if (row === undefined) return;
  const { errorCode, divergingEpoch, logStartOffset: logStart, highWatermark } = row;
  const entries = entriesIn(row.records).filter(([offset]) => offset >= fetchOffset);
  if (errorCode !== 0 || divergingEpoch.epoch >= 0) {
    if (entries.length === 0) return;
    return world.fail(`${UNCLEAN_TOPIC}-${partition}: ${client.name} got records together with an error or a diverging epoch`);
  }
  for (const entry of entries) seen.set(entry.join(), entry);
  // Without a diverging epoch, the response confirms the previous record, unless the leader has deleted that record.
  if (previous !== null && previous[0] >= logStart) entries.unshift(previous);
  const event = { kind: "fetched", topic: UNCLEAN_TOPIC, partition, leaderEpoch, logStart, highWatermark, entries } as const;
  client.observe((invocation) => ({ ...invocation, ...event }), invokedAt);
  client.context.count("fetched");
}

function entriesIn(batches: Uint8Array | null): readonly LogEntry[] {
  if (batches === null) return [];
  const entries: LogEntry[] = [];
  forEachBatch(batches, (at) => {
    const epoch = leaderEpochOf(batches, at);
    for (let offset = baseOffsetOf(batches, at); offset <= lastOffsetOf(batches, at); offset++) entries.push([offset, epoch]);
  });
  return entries;
}
