/**
 * Makes the data directory of one node the start of a working cluster, after most nodes have lost their data (decision 36). Works on the
 * files of a stopped node.
 */
import { formatAddress } from "../config/mod.ts";
import type { Io } from "../io/mod.ts";
import { type NodeId, nodeId, ZERO_UUID } from "../protocol/mod.ts";
import {
  decodeRecords,
  decodeSnapshot,
  encodeSnapshot,
  MetadataState,
  RESCUE_WALL_MS,
  rescueRecords,
  VERSION_LEVELS,
  versionLevel,
} from "../state/mod.ts";
import { DataDirectoryRefused, type DirectoryRepair, type NodeStorage, openStorage, type RaftStore, readIdentity } from "../storage/mod.ts";
import { refuseOldLog } from "./old_level.ts";

/** The expected result of a rescue for one partition. */
export interface RescuedPartition {
  readonly topic: string;
  readonly partition: number;
  /**
   * - `in sync`: the node had all committed records when it last heard from the cluster.
   * - `behind`: the node was out of sync, so acknowledged records are probably lost.
   * - `no replica`: only another node can still have the records.
   */
  readonly state: "in sync" | "behind" | "no replica";
  /** Offset after the last record that the node has. Null if it has no replica. */
  readonly endOffset: number | null;
}

export interface RescuePlan {
  readonly nodeId: number;
  readonly clusterId: string;
  /** The nodes whose data is given up. */
  readonly lostNodes: readonly number[];
  /** The addresses at which the lost nodes have served clients. */
  readonly lostAddresses: readonly string[];
  /** The part of `lostAddresses` that needs TLS or a login. */
  readonly securedAddresses: readonly string[];
  readonly partitions: readonly RescuedPartition[];
  /** The bucket to which the rescued cluster will write, or null. */
  readonly bucketUrl: string | null;
}

const STEP_MS = 60_000;
/** The Raft term and index jump by these amounts, so that the snapshot replaces the log of any old node that returns. */
const TERM_JUMP = 1_000_000;
const INDEX_JUMP = 1_000_000_000;

/**
 * Returns what `rescue` would keep and lose. Recovers the directory like any start, but does not change its content.
 * @throws {DataDirectoryRefused} if the node is running, or is no node of a cluster. @throws {CorruptLog}
 */
export function planRescue(io: Io, directory: string): Promise<RescuePlan> {
  return withStorage(io, directory, null, (storage, id, state) => {
    const partitions = [...state.topics.values()].flatMap(({ name: topic, topicId, partitions }) =>
      partitions.map(({ partition, replicas, isr, elr }): RescuedPartition => {
        if (!replicas.includes(id)) return { topic, partition, state: "no replica", endOffset: null };
        const isInSync = (isr.includes(id) || elr.includes(id)) && state.brokers.get(id)!.directoryId === storage.identity.directoryId;
        return { topic, partition, state: isInSync ? "in sync" : "behind", endOffset: storage.log(topicId, partition)?.logEndOffset ?? 0 };
      })
    );
    const lostNodes = (state.nodes.size > 0 ? [...state.nodes.keys()].sort((a, b) => a - b) : storage.identity.voters!).filter((other) =>
      other !== id
    );
    const endpoints = lostNodes.flatMap((other) => state.brokers.get(nodeId(other))?.endpoints ?? []);
    const lostAddresses = [...new Set(endpoints.map(({ host, port }) => formatAddress(host, port)))];
    const secured = endpoints.filter(({ securityProtocol }) => securityProtocol !== "PLAINTEXT");
    const securedAddresses = [...new Set(secured.map(({ host, port }) => formatAddress(host, port)))];
    const bucketUrl = state.bucket?.isReadOnly === false ? state.bucket.url : null;
    return { nodeId: id, clusterId: state.clusterId, lostNodes, lostAddresses, securedAddresses, partitions, bucketUrl };
  });
}

/** Makes the node the only voter, and the only in-sync replica of its partitions. After a failure, call this again. */
export function rescue(io: Io, directory: string): Promise<void> {
  // The repair gives the directory a new id, so that no old node takes it for an outdated copy. Until the last step, the node cannot vote.
  return withStorage(io, directory, "outdated", async (storage, id, state) => {
    const deadline = io.deadlines.in("rescue", STEP_MS);
    const others = [...state.brokers.values(), ...state.nodes.values()].filter((other) =>
      other.id !== id && other.directoryId !== ZERO_UUID
    );
    await storage.witness.retireAll(others.map(({ id, directoryId }) => ({ nodeId: id, directoryId })));
    for (const record of rescueRecords(state, id, storage.identity.directoryId)) state.replay(record);
    const { hardState, entries, snapshot } = storage.raft.recovered;
    const term = Math.max(hardState?.term ?? 0, entries.at(-1)?.term ?? 0, snapshot?.meta.term ?? 0) + TERM_JUMP;
    const index = state.index + INDEX_JUMP;
    const start = { index: state.index + 1, term, id: Math.floor(io.random("term").float() * 2 ** 52), wallMs: RESCUE_WALL_MS };
    if (versionLevel(state) >= VERSION_LEVELS.faultModel) state.replay({ type: "termBegun", start });
    await storage.raft.saveSnapshot({ index, term, voters: [id] }, encodeSnapshot(state), deadline);
    await storage.raft.persist({ term, votedFor: null, commit: index }, [], deadline);
  });
}

async function withStorage<T>(
  io: Io,
  directory: string,
  repair: DirectoryRepair | null,
  use: (storage: NodeStorage, id: NodeId, state: MetadataState) => T | Promise<T>,
): Promise<T> {
  const refused = (why: string) => new DataDirectoryRefused(`Cannot rescue "${directory}": ${why}`);
  const identity = await readIdentity(io, directory, io.deadlines.in("rescue", STEP_MS));
  if (identity === null) throw refused("it has no data. Pass the data directory of the surviving node");
  if (identity.voters === undefined) throw refused("it does not belong to a cluster. A single node needs no rescue");
  const id = nodeId(identity.nodeId);
  const storage = await openStorage(io, { nodeId: id, repair, checkRaft: (stored) => refuseOldLog(directory, stored) }, directory, false);
  try {
    const state = latestState(storage.raft.recovered);
    if (state.clusterId === ZERO_UUID || !state.brokers.has(id) && !state.nodes.has(id)) {
      throw refused("it has no metadata. Use the directory of another node");
    }
    if (state.nodes.size === 1) throw refused("its cluster has no other nodes. A single node needs no rescue");
    return await use(storage, id, state);
  } finally {
    await storage.close(io.deadlines.in("rescue", STEP_MS));
  }
}

/** Returns the metadata after all stored entries. The last ones may be committed although this node has not learned that. */
export function latestState({ snapshot, entries }: RaftStore["recovered"]): MetadataState {
  const state = snapshot === null ? new MetadataState() : decodeSnapshot(snapshot.data, snapshot.meta.index);
  for (const entry of entries) {
    if (entry.kind === "command") { for (const record of decodeRecords(entry.data)) state.replay(record); }
    state.index = entry.index;
  }
  return state;
}
