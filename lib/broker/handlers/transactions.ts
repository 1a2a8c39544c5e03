/**
 * DescribeTransactions, version 0, and ListTransactions, versions 0-2: the transactions that this node coordinates (KIP-664, KIP-994,
 * KIP-1152).
 */
import { DescribeTransactions, errorCode, type KafkaErrorName, ListTransactions, TRANSACTION_STATES } from "../../protocol/mod.ts";
import { type StoredTransaction, type TransactionStateName } from "../../state/transactions/mod.ts";
import { fewRepeats } from "../duplicates.ts";
import { listTransactionsError } from "../error_mapping.ts";
import { both, checkedByHandler, denial, filtered, maySee, perItem } from "../security/access/rules.ts";
import { type AnyHandler, handler } from "../handler.ts";
import { namePattern } from "../../coordinator/mod.ts";

const STATES: ReadonlySet<string> = new Set(TRANSACTION_STATES);

export const transactions: readonly AnyHandler[] = [
  handler({
    api: DescribeTransactions,
    access: both(
      perItem("transactionalIds", "transactionStates", (id, context) => denial(context, "describe", "transactional-id", id)),
      filtered((response, context) => ({
        ...response,
        transactionStates: response.transactionStates.map((row) => ({
          ...row,
          topics: row.topics.filter(({ topic }) => maySee(context, "topic", topic)),
        })),
      })),
    ),
    handle: ({ transactionalIds }, { services }) => ({
      transactionStates: transactionalIds.filter(fewRepeats()).map((id) => {
        if (id === "") return errorRow(id, "INVALID_REQUEST");
        const { error, stored } = services.transactions.describe(id);
        return stored === null ? errorRow(id, error) : rowOf(id, stored);
      }),
    }),
    refuse: ({ transactionalIds }, error) => ({ transactionStates: transactionalIds.map((id) => errorRow(id, error)) }),
  }),

  handler({
    api: ListTransactions,
    access: checkedByHandler(),
    async handle({ stateFilters, producerIdFilters, durationFilter, transactionalIdPattern }, context) {
      const { services, deadline } = context;
      const unknownStateFilters = stateFilters.filter((state) => !STATES.has(state));
      const refused = (error: KafkaErrorName) => ({
        errorCode: errorCode(listTransactionsError(error)),
        unknownStateFilters,
        transactionStates: [],
      });
      const isWanted = transactionalIdPattern === null || transactionalIdPattern === "" ? () => true : namePattern(transactionalIdPattern);
      if (isWanted === null) return refused("INVALID_REGULAR_EXPRESSION");
      // With outdated metadata, this node may have missed its election as a coordinator.
      if (!await services.controller.current(deadline)) return refused("COORDINATOR_NOT_AVAILABLE");
      const { error, transactions } = services.transactions.list();
      if (error !== "NONE") return refused(error);
      const states = new Set<TransactionStateName>(TRANSACTION_STATES.filter((state) => stateFilters.includes(state)));
      const producerIds = new Set(producerIdFilters.map(Number));
      const startedBefore = services.io.clock.wall() - Number(durationFilter);
      const matches = transactions.filter(({ transactionalId, stored }) =>
        // `states` contains only known states. If the client requests only unknown ones, no transaction matches.
        (stateFilters.length === 0 || states.has(stored.state)) &&
        (producerIds.size === 0 || producerIds.has(stored.producerId)) &&
        // Producers without a transaction have the start time -1, so they match every duration, as in Apache Kafka.
        (durationFilter < 0 || stored.startedMs < startedBefore) &&
        maySee(context, "transactional-id", transactionalId) && isWanted(transactionalId)
      );
      return {
        errorCode: 0,
        unknownStateFilters,
        transactionStates: matches.map(({ transactionalId, stored: { producerId, state } }) => ({
          transactionalId,
          producerId,
          transactionState: state,
        })),
      };
    },
    refuse: (_request, error) => ({ errorCode: errorCode(listTransactionsError(error)), unknownStateFilters: [], transactionStates: [] }),
  }),
];

function rowOf(transactionalId: string, { state, timeoutMs, startedMs, producerId, producerEpoch, partitions }: StoredTransaction) {
  return {
    errorCode: 0,
    transactionalId,
    transactionState: state,
    transactionTimeoutMs: timeoutMs,
    transactionStartTimeMs: startedMs,
    producerId,
    producerEpoch,
    topics: Array.from(partitions, ([topic, numbers]) => ({ topic, partitions: numbers })),
  };
}

function errorRow(transactionalId: string, error: KafkaErrorName) {
  return {
    errorCode: errorCode(error),
    transactionalId,
    transactionState: "",
    transactionTimeoutMs: 0,
    transactionStartTimeMs: 0,
    producerId: 0,
    producerEpoch: 0,
    topics: [],
  };
}
