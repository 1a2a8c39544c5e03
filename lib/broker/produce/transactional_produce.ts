/**
 * Handles transactional Produce requests: adds their partitions to the transaction, then appends the records (KIP-890). Each connection's
 * transactional requests go through these steps one at a time, so that records stay in order.
 */
import type { KafkaErrorName, ProduceRequest, ProduceResponse } from "../../protocol/mod.ts";
import { isTransactional, readBatchHeader, wholeBatchAt, ZERO_UUID } from "../../protocol/mod.ts";
import type { Partition } from "../../replication/types.ts";
import type { TransactionJoin } from "../../replication/types.ts";
import type { NO_REPLY, RequestContext } from "../handler.ts";
import { AppendOrder } from "./append_order.ts";

/** First Produce version in which the producer epoch is bumped for every transaction (KIP-890). */
export const NEW_EPOCHS_SINCE = 12;
/** First Produce version that supports the error TRANSACTION_ABORTABLE. */
const ABORTABLE_SINCE = 11;

/** Outcome of adding a request's partitions to the transaction. `refused` has the error of each partition that could not be added. */
export interface Joins {
  readonly joined: ReadonlyMap<Partition, TransactionJoin>;
  readonly refused: ReadonlyMap<Partition, KafkaErrorName>;
}

type Response = ProduceResponse | typeof NO_REPLY;

const NO_JOINS: Joins = { joined: new Map(), refused: new Map() };
const order = new AppendOrder();

export const hasTransaction = (request: ProduceRequest): boolean =>
  request.topicData.some(({ partitionData }) => partitionData.some(({ records }) => isInTransaction(records)));

/**
 * Adds the request's partitions to the transaction if necessary, then calls `append`.
 * @param append must append the records before its first `await`, so that they stay in order.
 */
export function appendInTransaction(
  request: ProduceRequest,
  context: RequestContext,
  append: (joins: Joins) => Response | Promise<Response>,
): Response | Promise<Response> {
  if (order.isIdle(context) && producersToJoin(request, context).size === 0) return append(NO_JOINS);
  const joined = new Map<Partition, TransactionJoin>();
  return order.later(context, () => join(request, context, joined), (refused) => append({ joined, refused }), () => {
    for (const [partition, join] of joined) partition.joins.end(join);
  });
}

/** Asks the transaction coordinator to add the partitions to the transaction. Returns the partitions that failed, with their errors. */
async function join(
  request: ProduceRequest,
  context: RequestContext,
  joined: Map<Partition, TransactionJoin>,
): Promise<ReadonlyMap<Partition, KafkaErrorName>> {
  const refused = new Map<Partition, KafkaErrorName>();
  // Refuse partitions that this node does not lead. They are not added to the transaction, so they must not get records even if this node
  // becomes their leader before the append.
  for (const { partition } of partitionsOf(request, context)) if (!partition.isLeader) refused.set(partition, "NOT_LEADER_OR_FOLLOWER");
  const isNewEpoch = context.apiVersion >= NEW_EPOCHS_SINCE;
  const leaderEpochs = new Map(Array.from(partitionsOf(request, context), ({ partition }) => [partition, partition.leaderEpoch]));
  for (const { producerId, producerEpoch, partitions } of producersToJoin(request, context).values()) {
    const byTopic = new Map<string, number[]>();
    for (const partition of partitions) {
      // A request may name a partition more than once.
      if (joined.has(partition)) partition.joins.end(joined.get(partition)!);
      joined.set(partition, partition.joins.begin(producerId, producerEpoch));
      const indexes = byTopic.get(partition.topic);
      if (indexes === undefined) byTopic.set(partition.topic, [partition.partition]);
      else indexes.push(partition.partition);
    }
    const joining = { transactionalId: request.transactionalId!, producerId, producerEpoch, partitions: byTopic, isNewEpoch };
    const error = await context.services.transactionPartitions.join(joining, context.deadline);
    if (error !== "NONE") { for (const partition of partitions) refused.set(partition, errorFor(error, context.apiVersion)); }
  }
  // Another leader may have written the marker of the transaction meanwhile, which does not invalidate a join on this node.
  for (const partition of joined.keys()) {
    if (partition.leaderEpoch === leaderEpochs.get(partition)) continue;
    refused.set(partition, partition.isLeader ? "NOT_ENOUGH_REPLICAS" : "NOT_LEADER_OR_FOLLOWER");
  }
  return refused;
}

interface Producer {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly partitions: Partition[];
}

/** Returns the partitions that still have to be added to a transaction, grouped by producer. A request usually has only one producer. */
function producersToJoin(request: ProduceRequest, context: RequestContext): ReadonlyMap<string, Producer> {
  const producers = new Map<string, Producer>();
  for (const { partition, producerId, producerEpoch } of partitionsOf(request, context)) {
    if (!partition.isLeader || producerId < 0 || partition.isInTransaction(producerId, producerEpoch)) continue;
    const key = `${producerId}/${producerEpoch}`;
    const known = producers.get(key);
    if (known === undefined) producers.set(key, { producerId, producerEpoch, partitions: [partition] });
    else known.partitions.push(partition);
  }
  return producers;
}

/** Yields each local partition to which the request writes transactional records. */
function* partitionsOf({ topicData }: ProduceRequest, { services, apiVersion }: RequestContext) {
  for (const { name, topicId, partitionData } of topicData) {
    for (const { index, records } of partitionData) {
      if (!isInTransaction(records)) continue;
      const partition = topicId === ZERO_UUID || apiVersion < 13
        ? services.partitions.byName(name, index)
        : services.partitions.byId(topicId, index);
      const { producerId, producerEpoch } = readBatchHeader(records!);
      if (partition !== null) yield { partition, producerId, producerEpoch };
    }
  }
}

function isInTransaction(records: Uint8Array | null): boolean {
  return records !== null && wholeBatchAt(records, 0) > 0 && isTransactional(readBatchHeader(records));
}

/** Maps a transaction coordinator error to an error that clients expect in a Produce response. */
function errorFor(error: KafkaErrorName, apiVersion: number): KafkaErrorName {
  switch (error) {
    case "CONCURRENT_TRANSACTIONS":
    case "COORDINATOR_LOAD_IN_PROGRESS":
    case "COORDINATOR_NOT_AVAILABLE":
    case "NOT_COORDINATOR":
      // Producers retry this error on the same leader.
      return "NOT_ENOUGH_REPLICAS";
    case "PRODUCER_FENCED":
      return "INVALID_PRODUCER_EPOCH";
    case "TRANSACTION_ABORTABLE":
      return apiVersion >= ABORTABLE_SINCE ? error : "INVALID_TXN_STATE";
    default:
      return error;
  }
}
