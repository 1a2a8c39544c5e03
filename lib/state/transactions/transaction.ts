/** The in-memory state of one transactional id. `transactions_machine.ts` decides when it changes. */
import { invariant } from "../../base/mod.ts";
import { type Expiry, expiry } from "../groups/expiry_queue.ts";
import { isEnding } from "./transitions.ts";
import type { ClientCommand, MarkersToWrite, StoredTransaction } from "./types.ts";

export interface Transaction {
  readonly transactionalId: string;
  /** Latest state, which may not be durable yet. */
  stored: StoredTransaction;
  /** Latest state that is durable. Before the first successful write, the initial state. */
  durable: StoredTransaction;
  /**
   * The producer's previous epoch, or -1. InitProducerId still accepts this epoch, because the response with the new epoch may have been
   * lost. The field is not persisted, so the previous epoch is rejected after a coordinator failover.
   */
  lastProducerEpoch: number;
  /** Id of the latest append that wrote this transaction's state to the log. */
  lastToken: number;
  /** Whether the tombstone is being written. */
  isDeleting: boolean;
  /**
   * Whether the producer has already tried to commit this transaction while it was empty. The first attempt gets a retriable error, because
   * the Java producer sometimes commits before sending its records. Later attempts get INVALID_TXN_STATE.
   */
  isCommittedEarly: boolean;
  /** Commands that wait for the end of the transaction. */
  readonly waiting: ClientCommand[];
  readonly timer: Expiry<Transaction>;
}

export function transactionOf(transactionalId: string, stored: StoredTransaction): Transaction {
  const transaction: Partial<Transaction> = {
    transactionalId,
    stored,
    durable: stored,
    lastProducerEpoch: -1,
    lastToken: 0,
    isDeleting: false,
    isCommittedEarly: false,
    waiting: [],
  };
  return Object.assign(transaction, { timer: expiry(transaction as Transaction) }) as Transaction;
}

export function markersOf({ transactionalId, stored }: Transaction): MarkersToWrite {
  invariant(isEnding(stored), "markers are written only after a transaction is decided");
  const { state, producerId, producerEpoch, partitions, version } = stored;
  return { transactionalId, isCommit: state === "PrepareCommit", producerId, producerEpoch, isNewEpoch: version >= 2, partitions };
}
