/** Lists and aborts transactions that are open in a partition, but forgotten by their coordinator. Source: KIP-664. */
import { z } from "@hono/zod-openapi";
import { type Call, NODE_CALLER, type Services } from "../../../broker/mod.ts";
import {
  type Api,
  count,
  field,
  integerParam,
  missingNodes,
  NodeQuery,
  offset,
  onCluster,
  partitionIndex,
  type QueriedNode,
  Refused,
  text,
  topicName,
} from "../../../http/api/mod.ts";
import { DescribeTransactions, errorName, TRANSACTIONS_TOPIC, WriteTxnMarkers } from "../../../protocol/mod.ts";
import { IDLE_TRANSACTION_MS, idleTransactions } from "../../../diagnosis/mod.ts";
import { checkListed, listedIds } from "./transactions.ts";

const tag = "transactions";
const PER_NODE_MAX = 1_000;

const identity = {
  topic: topicName,
  partition: partitionIndex,
  producerId: count("Producer id", 4001),
  startOffset: offset("First offset of the transaction in the partition"),
};

export const HangingTransactions = z.object({
  transactions: field(
    z.array(z.object({
      ...identity,
      producerEpoch: count("Producer epoch"),
      coordinatorEpoch: field(z.int(), "Epoch of the coordinator that wrote the producer's last marker; -1 if there is none", 0),
      lastWriteMs: field(z.number(), "Timestamp of the producer's last record, in milliseconds since 1970", 1760000000000),
    })),
    "The hanging ones among the 1,000 oldest open transactions of each node",
    [],
  ),
  missingNodes,
}).openapi("HangingTransactions");

const Abort = z.strictObject(identity).openapi("AbortHangingTransaction");
const Aborted = z.object({ result: text("`aborted`, or `no hanging transaction`", "aborted") }).openapi("AbortedHangingTransaction");

const openTransactions = new NodeQuery(
  "open-transactions",
  ({ services }, idleMs: number) => idleTransactions(services, idleMs).sort((a, b) => a.lastWriteMs - b.lastWriteMs).slice(0, PER_NODE_MAX),
);

export function hangingTransactionRoutes(api: Api, node: QueriedNode): void {
  openTransactions.serve(api, node);
  if (api.isForwarded) return;
  const form = { min: 0, max: Number.MAX_SAFE_INTEGER, default: IDLE_TRANSACTION_MS, example: 900_000 };
  api.add({
    method: "get",
    path: "/v1/hanging-transactions",
    id: "listHangingTransactions",
    tag,
    summary: "List hanging transactions",
    description: "Transactions that are open in a partition, but that no coordinator knows. They block consumers with `read_committed`.",
    query: { olderThanMs: integerParam(form, "Only transactions whose last record is at least this old").optional() },
    access: [onCluster("describe")],
    answer: HangingTransactions,
    answers: { 200: "The transactions" },
  }, async ({ query, ...call }) => ({ status: 200, body: await findHanging(node, query.olderThanMs ?? form.default, call) }));

  api.add({
    method: "post",
    path: "/v1/hanging-transactions/abort",
    id: "abortHangingTransaction",
    tag,
    summary: "Abort a hanging transaction",
    description: "Checks that the transaction still hangs, and writes an abort marker to its partition.",
    body: Abort,
    access: [onCluster("alter")],
    audited: ({ body }) => body,
    loses: async ({ body, ...call }) => {
      if (await hangingOne(node, body, call) === null) return null;
      return `Discards the records that producer ${body.producerId} has written to "${body.topic}-${body.partition}" from offset ` +
        `${body.startOffset} on. If its transaction was committed in other partitions, it stays incomplete.`;
    },
    answer: Aborted,
    answers: { 200: "The transaction is aborted, or there was none" },
    problems: [507],
  }, async ({ body, ...call }) => {
    const found = await hangingOne(node, body, call);
    if (found === null) return { status: 200, body: { result: "no hanging transaction" } };
    const { topic: name, partition, producerId, producerEpoch, coordinatorEpoch } = found;
    const topics = [{ name, partitionIndexes: [partition] }];
    const markers = [{ producerId, producerEpoch, coordinatorEpoch, transactionResult: false, transactionVersion: 0, topics }];
    const row = await node.services.execute(WriteTxnMarkers, 1, { markers }, call, ({ markers }) => markers[0]!.topics[0]!.partitions[0]!);
    if (row.errorCode !== 0) throw new Refused(errorName(row.errorCode));
    return { status: 200, body: { result: "aborted" } };
  });
}

const keyOf = (one: { readonly topic: string; readonly partition: number; readonly producerId: number }): string =>
  `${one.producerId}/${one.topic}/${one.partition}`;

/** Returns the transaction if it hangs, or null. @throws {Refused} if the leader of its partition does not respond. */
async function hangingOne(node: QueriedNode, wanted: z.output<typeof Abort>, call: Call) {
  const { transactions, missingNodes } = await findHanging(node, 0, call);
  const found = transactions.find((one) => keyOf(one) === keyOf(wanted) && one.startOffset === wanted.startOffset);
  if (found !== undefined) return found;
  const leader = node.services.controller.image.topics.get(wanted.topic)?.partitions[wanted.partition]?.leader;
  if (leader === -1 || missingNodes.some((id) => id === leader)) throw new Refused("LEADER_NOT_AVAILABLE");
  return null;
}

async function findHanging(node: QueriedNode, idleMs: number, call: Call) {
  const { answers, missingNodes } = await openTransactions.ask(node, idleMs, call);
  const open = [...answers.values()].flat();
  if (open.length === 0) return { transactions: open, missingNodes };
  // A transaction that the caller may not describe does not hang.
  const known = await knownTransactions(node.services, open.map(({ producerId }) => producerId), { ...call, caller: NODE_CALLER });
  return { transactions: open.filter((one) => !known.has(keyOf(one))), missingNodes };
}

/** Returns the keys of the producers' transactions. @throws {Refused} unless all coordinators respond. */
async function knownTransactions(services: Services, producerIds: readonly number[], call: Call): Promise<ReadonlySet<string>> {
  if (services.controller.image.topics.get(TRANSACTIONS_TOPIC)?.partitions.some(({ leader }) => leader === -1)) {
    throw new Refused("COORDINATOR_NOT_AVAILABLE", "Cannot tell which transactions hang: a coordinator is missing, see /v1/diagnosis");
  }
  const transactionalIds = [...await listedIds(services, { stateFilters: [], producerIdFilters: producerIds }, call)];
  const rows = await services.execute(DescribeTransactions, 0, { transactionalIds }, call, (response) => response.transactionStates);
  return new Set(rows.flatMap(({ errorCode, producerId, topics }) => {
    if (errorName(errorCode) !== "TRANSACTIONAL_ID_NOT_FOUND") checkListed(errorCode);
    return topics.flatMap(({ topic, partitions }) =>
      partitions.map((partition) => keyOf({ topic, partition, producerId: Number(producerId) }))
    );
  }));
}
