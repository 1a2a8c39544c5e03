/** Turns the metadata of the last surviving node into that of a cluster in which all other brokers are lost (decision 36). */
import { type NodeId, producerId, type Uuid } from "../../../protocol/mod.ts";
import { changePartitions } from "./decide_brokers.ts";
import { LOST_BROKER_EPOCH, type PartitionImage } from "../image.ts";
import type { MetadataRecord } from "../encoding/records.ts";
import type { MetadataState } from "../state.ts";
import { VERSION_LEVELS, versionLevel } from "../version_level.ts";

/**
 * The lost nodes may have committed changes that the survivor has never seen. Counters jump by these amounts, so that they do not repeat a
 * value that clients or a returning node still know.
 */
const EPOCH_JUMP = 1_000_000;
const PRODUCER_ID_JUMP = 1_000_000_000;

/**
 * Returns the records that make `survivor` the only in-sync replica of its partitions, as an unclean election does. All other partitions
 * get no leader.
 * @param directoryId the data directory of the survivor.
 */
export function rescueRecords(state: MetadataState, survivor: NodeId, directoryId: Uuid): readonly MetadataRecord[] {
  const brokers = Array.from(state.brokers.values(), (broker): MetadataRecord => ({
    type: "brokerRegistered",
    broker: broker.id === survivor
      ? { ...broker, directoryId, brokerEpoch: state.brokerEpoch + EPOCH_JUMP, fenced: false }
      : { ...broker, brokerEpoch: LOST_BROKER_EPOCH, fenced: true },
  }));
  const node = state.nodes.get(survivor);
  const bucket = versionLevel(state) >= VERSION_LEVELS.lineage ? state.bucket : null;
  return [
    ...bucket === null ? [] : [{ type: "bucketChanged", bucket: { ...bucket, isRescued: !bucket.isAhead } } as const],
    ...node === undefined ? [] : [{ type: "nodeRegistered", node: { ...node, directoryId, mayVote: true } } as const],
    ...brokers,
    { type: "producerIdsReserved", next: producerId(state.nextProducerId + PRODUCER_ID_JUMP) },
    ...changePartitions(state, (partition) => rescued(partition, survivor)),
  ];
}

function rescued({ doubtful: _, ...partition }: PartitionImage, survivor: NodeId): PartitionImage {
  const leaderEpoch = partition.leaderEpoch + EPOCH_JUMP;
  const next = { ...partition, leaderEpoch, partitionEpoch: partition.partitionEpoch + EPOCH_JUMP, elr: [] };
  if (!partition.replicas.includes(survivor)) return { ...next, leader: -1, isr: [] };
  const neverInSync = partition.replicas.filter((id) => id !== survivor);
  return { ...next, leader: survivor, isr: [survivor], uncleanEpoch: leaderEpoch, neverInSync };
}
