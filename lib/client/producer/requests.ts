/** Builds Produce requests and finds the result of each batch in the response. Source: KIP-516, KIP-951. */
import { type CompressionType, type Draft, type Infer, type Produce, type Uuid, ZERO_UUID } from "../../protocol/mod.ts";
import type { Cluster } from "../types.ts";
import type { Batch } from "./batch.ts";
import type { PartitionQueue } from "./partition_queue.ts";
import type { Topic } from "./topic.ts";
import type { TransactionVersion } from "./transaction_requests.ts";

/** A batch in a request, with its topic and queue. */
export interface OutgoingBatch {
  readonly topic: Topic;
  /** Topic id that was sent in the request. Stored separately, because `topic.id` changes if the topic is deleted and created again. */
  readonly topicId: Uuid;
  /** Epoch of the leader to which the batch is sent, or -1 if it is unknown. */
  readonly leaderEpoch: number;
  readonly queue: PartitionQueue;
  readonly batch: Batch;
}

export type ProduceReply = Infer<typeof Produce.response>;
export type ProduceRow = ProduceReply["responses"][number]["partitionResponses"][number];

/** Last version of Produce that identifies topics by name. Later versions use ids. */
const BY_NAME_MAX = 12;
/** First version of Produce that allows zstd compression (KIP-110). */
const ZSTD_SINCE = 7;
/**
 * First Produce version that implicitly adds partitions to the transaction (KIP-890).
 * With version 1 of the transaction protocol, the producer must stay below this Produce version.
 */
const JOINS_TRANSACTION_SINCE = 12;

export function produceRequest(
  batches: readonly OutgoingBatch[],
  { acks, timeoutMs, transactionalId }: { readonly acks: number; readonly timeoutMs: number; readonly transactionalId: string | null },
): Draft<typeof Produce.request> {
  const byTopic = Map.groupBy(batches, ({ topic }) => topic);
  return {
    transactionalId,
    acks,
    timeoutMs,
    topicData: [...byTopic].map(([topic, rows]) => ({
      name: topic.name,
      topicId: rows[0]!.topicId,
      partitionData: rows.map(({ queue, batch }) => ({ index: queue.partition, records: batch.bytes })),
    })),
  };
}

/** Returns the versions of Produce that can be used for these batches. @param transactionVersion null outside of a transaction. */
export function versionLimits(
  batches: readonly OutgoingBatch[],
  compression: CompressionType,
  transactionVersion: TransactionVersion | null,
): { readonly minVersion: number; readonly maxVersion: number } {
  const haveIds = batches.every(({ topicId }) => topicId !== ZERO_UUID);
  return {
    minVersion: transactionVersion === 2 ? JOINS_TRANSACTION_SINCE : compression === "zstd" ? ZSTD_SINCE : 0,
    maxVersion: transactionVersion === 1 ? JOINS_TRANSACTION_SINCE - 1 : haveIds ? Infinity : BY_NAME_MAX,
  };
}

/** Returns the broker's result for each batch, in the order of `batches`. An entry is undefined if the response omits that batch. */
export function rowsOf(batches: readonly OutgoingBatch[], { responses }: ProduceReply): readonly (ProduceRow | undefined)[] {
  return batches.map(({ topic, topicId, queue }) =>
    responses.find((response) => response.name === "" ? response.topicId === topicId : response.name === topic.name)
      ?.partitionResponses.find(({ index }) => index === queue.partition)
  );
}

/**
 * Returns whether the response has an older leader epoch than the client's metadata. This means that the broker was just elected leader and
 * has not learned of it yet, or that the topic was created again.
 */
export const hasStaleLeaderEpoch = ({ leaderEpoch }: OutgoingBatch, { currentLeader }: ProduceRow): boolean =>
  currentLeader.leaderEpoch >= 0 && currentLeader.leaderEpoch < leaderEpoch;

/** Updates the metadata cache with the current leader from a Produce response. Returns false if the response names no newer leader. */
export function learnLeader(cluster: Cluster, outgoing: OutgoingBatch, row: ProduceRow, { nodeEndpoints }: ProduceReply): boolean {
  const { topic: { name }, topicId, queue } = outgoing;
  const { leaderId, leaderEpoch } = row.currentLeader;
  if (leaderId < 0 || leaderEpoch <= outgoing.leaderEpoch) return false;
  const node = nodeEndpoints.find(({ nodeId }) => nodeId === leaderId);
  const { host, port, rack } = node ?? { host: "", port: -1, rack: null };
  const leader = node === undefined ? null : { id: leaderId, host, port, rack };
  cluster.hintLeader({ name, topicId }, queue.partition, leaderId, leaderEpoch, leader);
  return true;
}
