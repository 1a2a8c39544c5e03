/** Operations on transactions: list, show, and abort them. */
import { z } from "@hono/zod-openapi";
import type { Call, Services } from "../../../broker/mod.ts";
import type { Deadline } from "../../../io/mod.ts";
import { DescribeTransactions, errorName, ListTransactions, TRANSACTION_STATES, TRANSACTIONS_TOPIC } from "../../../protocol/mod.ts";
import type { StoredTransaction } from "../../../state/transactions/mod.ts";
import {
  type Api,
  confirmCoordinator,
  field,
  idPrefix,
  nextCursor,
  notCoordinator,
  onTransaction,
  pageByText,
  pageQuery,
  partitionIndex,
  Refused,
  text,
  topicName,
  topicsText,
  transactionalId,
  visibleTopic,
} from "../../../http/api/mod.ts";

const tag = "transactions";
const LIST_TRANSACTIONS_VERSION = 2;

const state = field(z.enum(TRANSACTION_STATES), "State of the latest transaction", "Ongoing");

const Transaction = z.object({
  transactionalId,
  state,
  producerId: field(z.int().min(0), "Producer id", 4001),
  producerEpoch: field(z.int().min(0), "Producer epoch", 3),
  startedAtMs: field(z.int().nullable(), "Start of the transaction, in milliseconds since 1970; null if none has started", 1767225600000),
  timeoutMs: field(z.int(), "Time after which the transaction is aborted", 60000),
}).openapi("Transaction");

export const TransactionDetail = Transaction.extend({
  partitions: field(
    z.array(z.object({ topic: topicName, partitions: field(z.array(partitionIndex), "Indexes of partitions", [0, 1]) })),
    "Partitions with records or offsets of this transaction",
    [{ topic: "orders", partitions: [0, 1] }],
  ),
}).openapi("TransactionDetail");

export const TransactionPage = z.object({ transactions: field(z.array(Transaction), "Ordered by id", []), nextCursor }).openapi(
  "TransactionPage",
);
export const Aborted = z.object({ transactionalId, result: text("What was done", "aborted") }).openapi("AbortedTransaction");

export function transactionRoutes(api: Api, services: Services): void {
  listTransactionsRoute(api, services);
  getTransactionRoute(api, services);
  abortTransactionRoute(api, services);
}

function listTransactionsRoute(api: Api, services: Services): void {
  api.add({
    method: "get",
    path: "/v1/transactions",
    id: "listTransactions",
    tag,
    summary: "List transactions",
    description: "Transactional ids of all nodes, with the state of their latest transaction.",
    query: {
      state: z.enum(TRANSACTION_STATES).optional().openapi({ description: "Only transactions in this state", example: "Ongoing" }),
      prefix: idPrefix,
      ...pageQuery,
    },
    access: "filtered",
    answer: TransactionPage,
    answers: { 200: "A page of transactions" },
  }, async ({ query: { state, prefix = "", ...page }, ...call }) => {
    const all = await listedIds(services, { stateFilters: state === undefined ? [] : [state], producerIdFilters: [] }, call);
    const ids = [...all].filter((id) => id.startsWith(prefix));
    const { rows: transactionalIds, nextCursor } = pageByText(ids, (id) => id, page);
    const rows = await services.execute(DescribeTransactions, 0, { transactionalIds }, call, (response) => response.transactionStates);
    // A transaction may have expired or changed its state since it was listed.
    const transactions = rows.filter(({ errorCode }) => errorName(errorCode) !== "TRANSACTIONAL_ID_NOT_FOUND").map((row) => {
      checkListed(row.errorCode);
      return viewOf(row.transactionalId, {
        state: row.transactionState as StoredTransaction["state"],
        producerId: Number(row.producerId),
        producerEpoch: row.producerEpoch,
        startedMs: Number(row.transactionStartTimeMs),
        timeoutMs: row.transactionTimeoutMs,
      });
    }).filter((row) => state === undefined || row.state === state).sort((a, b) => a.transactionalId < b.transactionalId ? -1 : 1);
    return { status: 200, body: { transactions, nextCursor } };
  });
}

function getTransactionRoute(api: Api, services: Services): void {
  api.add({
    method: "get",
    path: "/v1/transactions/{transactionalId}",
    id: "getTransaction",
    tag,
    summary: "Show a transaction",
    description: "State and partitions of the latest transaction of a producer.",
    params: { transactionalId },
    access: [onTransaction("describe")],
    answer: TransactionDetail,
    answers: { 200: "The transaction" },
    problems: [404],
  }, async ({ params, caller, deadline }) => {
    const found = await stored(services, params.transactionalId, deadline);
    const partitions = Array.from(found.partitions, ([topic, partitions]) => ({ topic, partitions: [...partitions] }))
      .filter(visibleTopic(services.authorizer, caller));
    return { status: 200, body: { ...viewOf(params.transactionalId, found), partitions } };
  });
}

function abortTransactionRoute(api: Api, services: Services): void {
  api.add({
    method: "post",
    path: "/v1/transactions/{transactionalId}/abort",
    id: "abortTransaction",
    tag,
    summary: "Abort a transaction",
    description: "Aborts the open transaction of a producer. The producer is fenced: it gets an error, and must be started again.",
    params: { transactionalId },
    access: [onTransaction("write")],
    loses: async ({ params: { transactionalId }, caller, deadline }) => {
      const { state, partitions } = await stored(services, transactionalId, deadline);
      if (state !== "Ongoing") return null;
      const topics = topicsText(services, caller, [...partitions.keys()]);
      return `Discards the records and offsets that the open transaction of "${transactionalId}" has written to ${topics}. ` +
        "Its producer gets an error, and must be started again.";
    },
    answer: Aborted,
    answers: { 200: "The transaction is aborted, or there was none" },
    problems: [404, 507],
  }, async ({ params, deadline }) => {
    const { transactionalId } = params;
    const { state } = await stored(services, transactionalId, deadline);
    const error = state === "Ongoing" ? await services.transactions.abort(transactionalId, deadline) : "INVALID_TXN_STATE";
    if (error === "INVALID_TXN_STATE") return { status: 200, body: { transactionalId, result: "no open transaction" } };
    if (error === "NONE") return { status: 200, body: { transactionalId, result: "aborted" } };
    throw new Refused(error, error === "REQUEST_TIMED_OUT" ? "The abort is not confirmed, and its outcome is unknown" : null);
  });
}

/** Returns the state of a transactional id. @throws {Refused} if the id is unknown. @throws {OnOtherNode} */
async function stored(services: Services, id: string, deadline: Deadline): Promise<StoredTransaction> {
  const { transactions, controller } = services;
  const what = `transactional id "${id}"`;
  await confirmCoordinator(services, what, { topic: TRANSACTIONS_TOPIC, partition: transactions.partitionFor(id) }, deadline);
  const { error, stored } = transactions.describe(id);
  if (stored !== null) return stored;
  const isUnknown = error === "TRANSACTIONAL_ID_NOT_FOUND" || !controller.image.topics.has(TRANSACTIONS_TOPIC);
  if (isUnknown) throw new Refused("TRANSACTIONAL_ID_NOT_FOUND", `There is no transactional id "${id}": list them at /v1/transactions`);
  if (error === "COORDINATOR_LOAD_IN_PROGRESS") throw new Refused(error, "The node is still loading its transactions: retry in a moment");
  throw notCoordinator(services, what, TRANSACTIONS_TOPIC, transactions.partitionFor(id));
}

/** Returns the matching transactional ids of all nodes. @throws {Refused} */
export async function listedIds(
  services: Services,
  filters: { readonly stateFilters: readonly string[]; readonly producerIdFilters: readonly number[] },
  call: Call,
): Promise<ReadonlySet<string>> {
  const request = { ...filters, durationFilter: -1, transactionalIdPattern: null };
  const all = await services.execute(ListTransactions, LIST_TRANSACTIONS_VERSION, request, call, (response) => response);
  checkListed(all.errorCode);
  return new Set(all.transactionStates.map(({ transactionalId }) => transactionalId));
}

export function checkListed(errorCode: number): void {
  if (errorCode === 0) return;
  throw new Refused(errorName(errorCode), "Cannot list the transactions of all nodes: retry in a moment, or see /v1/diagnosis");
}

type Shown = Pick<StoredTransaction, "state" | "producerId" | "producerEpoch" | "startedMs" | "timeoutMs">;

function viewOf(transactionalId: string, { state, producerId, producerEpoch, startedMs, timeoutMs }: Shown) {
  return { transactionalId, state, producerId, producerEpoch, startedAtMs: startedMs < 0 ? null : startedMs, timeoutMs };
}
