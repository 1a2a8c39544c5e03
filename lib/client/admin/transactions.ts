/**
 * Lists, describes and aborts transactions. Finds hanging transactions: those that are open in a partition although their coordinator has
 * forgotten them. They block `read_committed` consumers until they are aborted. Source: KIP-664.
 */
import { expectNoError, failureOf, KafkaError } from "../errors.ts";
import type { Outcome, PartitionOutcome, PartitionTransaction, TransactionDescription, TransactionListing } from "../admin_types.ts";
import type { TopicPartition } from "../types.ts";
import { atAllCoordinators } from "./at_all_coordinators.ts";
import { atCoordinators } from "./at_coordinators.ts";
import { DescribeTransactions, InitProducerId, ListTransactions, partitionKey, WriteTxnMarkers } from "../../protocol/mod.ts";
import { atLeaders } from "./at_leaders.ts";
import type { AdminContext } from "./context.ts";
import { byName, noAnswer, outcomeOf } from "./outcomes.ts";
import { describeProducers } from "./records.ts";

const DURATION_SINCE = 1;

export interface TransactionFilter {
  readonly states?: readonly string[];
  readonly producerIds?: readonly number[];
  readonly olderThanMs?: number;
}

export async function listTransactions(
  admin: AdminContext,
  { states = [], producerIds = [], olderThanMs }: TransactionFilter,
): Promise<readonly TransactionListing[]> {
  const { cluster } = admin;
  const deadline = admin.deadline("list transactions");
  const request = { stateFilters: states, producerIdFilters: producerIds, durationFilter: olderThanMs ?? -1 };
  const minVersion = olderThanMs === undefined ? 0 : DURATION_SINCE;
  const listed = await atAllCoordinators(cluster, "transactions", deadline, async (id) => {
    const reply = await cluster.call(id, ListTransactions, request, { deadline, minVersion });
    expectNoError(reply.errorCode, `list the transactions of node ${id}`);
    const [unknown] = reply.unknownStateFilters;
    if (unknown !== undefined) throw new KafkaError("INVALID_REQUEST", `Cannot list transactions: there is no state "${unknown}"`);
    return reply.transactionStates.map(({ transactionalId, producerId, transactionState }) => ({
      ...{ transactionalId, producerId, state: transactionState, coordinator: id },
    }));
  });
  // Remove duplicates: while a transactional id moves to another coordinator, two brokers may list it.
  const found = new Map(listed.map((one) => [one.transactionalId, one]));
  return [...found.values()].sort((a, b) => a.transactionalId < b.transactionalId ? -1 : 1);
}

export async function describeTransactions(
  admin: AdminContext,
  ids: readonly string[],
): Promise<ReadonlyMap<string, Outcome<TransactionDescription>>> {
  const { cluster } = admin;
  const deadline = admin.deadline("describe transactions");
  const outcomes = await atCoordinators<TransactionDescription>(cluster, "transaction", deadline, ids, async (node, batch) => {
    const { transactionStates } = await cluster.call(node, DescribeTransactions, { transactionalIds: batch }, { deadline });
    return batch.map((id) => {
      const row = transactionStates.find(({ transactionalId }) => transactionalId === id);
      const action = `describe the transaction of "${id}"`;
      if (row === undefined) return noAnswer(action);
      return outcomeOf(row.errorCode, action, null, () => ({
        transactionalId: id,
        coordinator: node,
        state: row.transactionState,
        producerId: row.producerId,
        producerEpoch: row.producerEpoch,
        timeoutMs: row.transactionTimeoutMs,
        startTimestamp: row.transactionStartTimeMs,
        partitions: row.topics.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition }))),
      }));
    });
  });
  return byName(ids, outcomes);
}

/** Requests a new epoch for each transactional id. The coordinator then aborts the open transaction and rejects the old producer. */
export async function fenceProducers(admin: AdminContext, ids: readonly string[]): Promise<ReadonlyMap<string, Outcome<void>>> {
  const { cluster } = admin;
  const deadline = admin.deadline("fence producers");
  const outcomes = await atCoordinators<void>(
    cluster,
    "transaction",
    deadline,
    ids,
    (node, batch) =>
      Promise.all(batch.map(async (transactionalId) => {
        const transactionTimeoutMs = cluster.options.requestTimeoutMs;
        const reply = await cluster.call(node, InitProducerId, { transactionalId, transactionTimeoutMs }, { deadline });
        return outcomeOf(reply.errorCode, `fence the producer "${transactionalId}"`, null, () => undefined);
      })),
  );
  return byName(ids, outcomes);
}

/** Writes an abort marker to the partition, without the transaction's coordinator. */
export async function abortTransaction(admin: AdminContext, transaction: PartitionTransaction): Promise<Outcome<void>> {
  const { cluster } = admin;
  const deadline = admin.deadline("abort transaction");
  const { topic, partition, producerId, producerEpoch, coordinatorEpoch } = transaction;
  const action = "abort a transaction in";
  const [outcome] = await atLeaders<PartitionTransaction, void>(cluster, deadline, action, [transaction], async (node) => {
    const topics = [{ name: topic, partitionIndexes: [partition] }];
    const { markers } = await cluster.call(node, WriteTxnMarkers, {
      markers: [{ producerId, producerEpoch, coordinatorEpoch, transactionResult: false, topics }],
    }, { deadline });
    const row = markers[0]?.topics[0]?.partitions[0];
    const name = `${action} "${topic}-${partition}"`;
    return new Map([[
      partitionKey(transaction),
      row === undefined ? noAnswer(name) : outcomeOf(row.errorCode, name, null, () => undefined),
    ]]);
  });
  return outcome!;
}

/**
 * Returns the hanging transactions of each partition.
 * @param olderThanMs minimum age of a transaction's last record. Transactions that wrote more recently are ignored.
 */
export async function findHangingTransactions(
  admin: AdminContext,
  partitions: readonly TopicPartition[],
  olderThanMs: number,
): Promise<readonly PartitionOutcome<readonly PartitionTransaction[]>[]> {
  const before = admin.now() - olderThanMs;
  const open = (await describeProducers(admin, partitions)).map((row): PartitionOutcome<readonly PartitionTransaction[]> => {
    const { topic, partition } = row;
    if (!row.ok) return row;
    const value = row.value.filter(({ currentTransactionStart, lastTimestamp }) => currentTransactionStart >= 0 && lastTimestamp <= before)
      .map(({ producerId, producerEpoch, coordinatorEpoch, currentTransactionStart: startOffset, lastTimestamp }) => ({
        ...{ topic, partition, producerId, producerEpoch, coordinatorEpoch, startOffset, lastTimestamp },
      }));
    return { topic, partition, ok: true, value };
  });
  const producerIds = new Set(open.flatMap((row) => row.ok ? row.value.map(({ producerId }) => producerId) : []));
  if (producerIds.size === 0) return open;
  const known = await knownTransactions(admin, [...producerIds]);
  return open.map((row) => {
    if (!row.ok) return row;
    return { ...row, value: row.value.filter((one) => !known.get(one.producerId)?.has(partitionKey(one))) };
  });
}

/** Returns the partitions of each producer's open transaction, as the transaction coordinators report them. Keyed by producer id. */
async function knownTransactions(admin: AdminContext, producerIds: readonly number[]): Promise<ReadonlyMap<number, ReadonlySet<string>>> {
  const ids = (await listTransactions(admin, { producerIds })).map(({ transactionalId }) => transactionalId);
  const known = new Map<number, ReadonlySet<string>>();
  for (const outcome of (await describeTransactions(admin, ids)).values()) {
    if (outcome.ok) known.set(outcome.value.producerId, new Set(outcome.value.partitions.map(partitionKey)));
    // Ignore missing ids: the coordinator removes transactional ids that are not used for a long time.
    else if (outcome.error.error !== "TRANSACTIONAL_ID_NOT_FOUND") throw failureOf(outcome.error.error, "find hanging transactions");
  }
  return known;
}
