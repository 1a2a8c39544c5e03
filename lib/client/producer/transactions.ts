/**
 * Runs the transactions of a producer, one after another, and keeps its producer id and epoch. If the outcome of a commit or abort is
 * unknown, repeats that request before the next transaction begins. Source: KIP-98, KIP-360, KIP-890.
 */
import type { Deadline } from "../../io/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { KafkaError } from "../errors.ts";
import type { Transaction } from "../types.ts";
import type { Identity, PartitionQueue } from "./partition_queue.ts";
import { OpenTransaction, type TransactionContext } from "./transaction.ts";
import type { TransactionVersion } from "./transaction_requests.ts";

export interface TransactionsContext extends TransactionContext {
  /** Timeout for aborting a failed transaction. It limits how long the application waits before it gets the transaction's error. */
  readonly abortTimeoutMs: number;
}

export class Transactions {
  readonly #context: TransactionsContext;
  readonly #log = logOf("client");
  #identity: Identity | null = null;
  /** Whether the next transaction needs a new epoch from the coordinator. */
  #needsEpoch = true;
  #current: OpenTransaction | null = null;
  /** The previous transaction, if the outcome of its EndTxn request is unknown. That request is resent before a new transaction starts. */
  #unresolved: { readonly transaction: OpenTransaction; readonly isCommit: boolean } | null = null;
  /** The EndTxn request in progress. */
  #ending: { readonly transaction: OpenTransaction; readonly result: Promise<void> } | null = null;
  /** Error after which the producer cannot be used any more. */
  #fatal: KafkaError | null = null;
  /** Resolves when the latest transaction has ended. */
  #latest: Promise<void> = Promise.resolve();

  constructor(context: TransactionsContext) {
    this.#context = context;
  }

  /** Producer id and epoch for the batches of the open transaction. */
  get identity(): Identity | null {
    return this.#current?.identity ?? null;
  }

  get version(): TransactionVersion | null {
    return this.#current?.version ?? null;
  }

  /** Returns whether batches can be sent to these partitions now. False without an open transaction. See `OpenTransaction.isReady`. */
  isReady(queues: readonly PartitionQueue[], resume: () => void): boolean {
    return this.#current?.isReady(queues, resume) ?? false;
  }

  /** Gets a producer id. The coordinator then fences earlier producers with the same transactional id, and aborts their transaction. */
  async start(deadline: Deadline): Promise<void> {
    await this.#begin(deadline);
  }

  async run<T>(work: (transaction: Transaction) => T | Promise<T>): Promise<T> {
    const previous = this.#latest;
    let end!: () => void;
    const ended = new Promise<void>((resolve) => end = resolve);
    this.#latest = previous.then(() => ended);
    try {
      await this.#waitFor(previous);
      return await this.#run(work);
    } finally {
      end();
    }
  }

  /** Aborts the open transaction, or waits for the commit in progress. Later transactions fail. */
  async close(why: KafkaError): Promise<void> {
    this.#fatal ??= why;
    const transaction = this.#current;
    transaction?.fail(why);
    if (transaction !== null) await this.#abort(transaction);
    await Promise.allSettled([this.#ending?.result]);
  }

  async #run<T>(work: (transaction: Transaction) => T | Promise<T>): Promise<T> {
    const transaction = this.#current = await this.#begin(this.#deadline("begin a transaction"));
    let result: T;
    try {
      result = await work(transaction);
      await transaction.finish();
    } catch (error) {
      await this.#abort(transaction);
      // If another producer has fenced this one, throw the coordinator's error. The partition leader returns INVALID_PRODUCER_EPOCH both in
      // this case and after a transaction timeout.
      throw this.#fatal !== null && error instanceof KafkaError && error.error === "INVALID_PRODUCER_EPOCH" ? this.#fatal : error;
    }
    await this.#end(transaction, true, this.#deadline("commit"));
    return result;
  }

  async #begin(deadline: Deadline): Promise<OpenTransaction> {
    if (this.#fatal !== null) throw this.#fatal;
    const { requests } = this.#context;
    await this.#resolvePrevious(deadline);
    const version = await requests.version(deadline);
    if (this.#needsEpoch || this.#identity === null) {
      this.#identity = await requests.initProducerId(this.#identity, deadline).catch((error) => this.#onError(error));
      this.#needsEpoch = false;
    }
    if (this.#fatal !== null) throw this.#fatal;
    return new OpenTransaction(this.#context, this.#identity, version);
  }

  /**
   * Resends the previous transaction's EndTxn request if its outcome is unknown.
   * @throws {KafkaError} if the outcome is still unknown, or the producer can no longer be used.
   */
  async #resolvePrevious(deadline: Deadline): Promise<void> {
    if (this.#unresolved === null) return;
    const { transaction, isCommit } = this.#unresolved;
    try {
      await this.#end(transaction, isCommit, deadline);
    } catch (error) {
      if (this.#unresolved !== null || this.#fatal !== null) throw error;
    }
  }

  /** Aborts the transaction. Never throws, so that the application sees the error that caused the abort. */
  async #abort(transaction: OpenTransaction): Promise<void> {
    await transaction.stop();
    try {
      await this.#end(transaction, false, this.#context.io.deadlines.in("abort", this.#context.abortTimeoutMs));
    } catch (error) {
      this.#log("debug", "Cannot abort a transaction. The next transaction tries again", { cause: String(error) });
    }
  }

  #end(transaction: OpenTransaction, isCommit: boolean, deadline: Deadline): Promise<void> {
    if (this.#ending?.transaction === transaction) return this.#ending.result;
    const result = this.#sendEnd(transaction, isCommit, deadline).finally(() => this.#ending = null);
    this.#ending = { transaction, result };
    return result;
  }

  async #sendEnd(transaction: OpenTransaction, isCommit: boolean, deadline: Deadline): Promise<void> {
    const hasEnded = this.#current !== transaction && this.#unresolved?.transaction !== transaction;
    if (this.#current === transaction) this.#current = null;
    if (hasEnded || !transaction.hasStarted) return;
    const isFirstAttempt = this.#unresolved === null;
    this.#unresolved = { transaction, isCommit };
    const { identity, version } = transaction;
    try {
      this.#identity = await this.#context.requests.end(identity, version, isCommit, deadline);
      this.#unresolved = null;
      // In version 1 of the transaction protocol, the aborted transaction may have left gaps in the sequence numbers. A new epoch starts
      // them again at 0.
      this.#needsEpoch = !isCommit && version === 1;
    } catch (error) {
      const isKnown = error instanceof KafkaError && (error.error === "INVALID_TXN_STATE" || !(error.isOutcomeUnknown || error.retriable));
      if (isKnown) {
        this.#unresolved = null;
        this.#needsEpoch = true;
      } else if (isFirstAttempt && error instanceof KafkaError && !error.isOutcomeUnknown) {
        // The coordinator has not received the request, and the application learns that the transaction has failed. Never commit it later.
        this.#unresolved = { transaction, isCommit: false };
      }
      this.#onError(error);
    }
  }

  #onError(error: unknown): never {
    if (error instanceof KafkaError && error.isFenced) this.#fatal ??= error;
    throw error;
  }

  async #waitFor(previous: Promise<void>): Promise<void> {
    const { io, timeoutMs } = this.#context;
    try {
      await io.deadlines.guard(this.#deadline("wait for the previous transaction"), "producer", previous);
    } catch (cause) {
      const why = `the previous transaction of this producer did not end in ${timeoutMs} ms`;
      throw new KafkaError("CONCURRENT_TRANSACTIONS", `Cannot begin a transaction: ${why}`, { cause });
    }
  }

  #deadline(op: string): Deadline {
    return this.#context.io.deadlines.in(op, this.#context.timeoutMs);
  }
}
