/**
 * The transaction coordinator's state machine for one `__transaction_state` partition. It does no I/O: its methods return the records to
 * append, the replies to send and the markers to write. `coordinator/shard_host.ts` does the I/O. Source: KIP-98, KIP-360, KIP-890.
 *
 * A command changes the in-memory state at once, but its replies and markers wait until its records are durable. Markers and
 * AddPartitionsToTxn replies skip this wait if all affected logs are only on the local node, where writes reach the disk in order.
 *
 * While a transaction is ending, new commands for it are queued. (Apache Kafka rejects them with CONCURRENT_TRANSACTIONS instead.)
 */
import type { KafkaErrorName } from "../../protocol/errors.ts";
import type { Now } from "../groups/types.ts";
import { ExpiryQueue } from "../groups/expiry_queue.ts";
import { checkTransition } from "./invariants.ts";
import { type Callback, contextAt, refuse, reply, replyTo, type StepContext, wait } from "./step_context.ts";
import { markersOf, type Transaction, transactionOf } from "./transaction.ts";
import {
  abandoned,
  completed,
  created,
  ended,
  hasCurrentEpoch,
  initialized,
  isEnding,
  isEpochExhausted,
  isFenced,
  missingFrom,
  withPartitions,
} from "./transitions.ts";
import type {
  AddPartitionsCommand,
  ClientCommand,
  EndCommand,
  InitCommand,
  StoredTransaction,
  TransactionPartitions,
  TransactionRecord,
  TransactionsCommand,
  TransactionsEffects,
} from "./types.ts";

/** Delay before a retry when the commit or abort of a transaction could not be written to `__transaction_state`. */
const RETRY_MS = 1_000;

export interface TransactionSettings {
  /** Time after which an unused transactional id is deleted: `transactional.id.expiration.ms`. */
  readonly transactionalIdExpirationMs: number;
}

export class TransactionsMachine {
  readonly #settings: TransactionSettings;
  readonly #isOnSameDisk: (partitions: TransactionPartitions) => boolean;
  readonly #transactions = new Map<string, Transaction>();
  readonly #timers = new ExpiryQueue<Transaction>();
  readonly #inFlight = new Map<number, Callback[]>();
  #lastToken = 0;

  /**
   * @param isOnSameDisk returns true if the given partitions and this `__transaction_state` partition are stored only on the local node.
   */
  constructor(settings: TransactionSettings, isOnSameDisk: (partitions: TransactionPartitions) => boolean = () => false) {
    this.#settings = settings;
    this.#isOnSameDisk = isOnSameDisk;
  }

  step(command: TransactionsCommand, now: Now): TransactionsEffects {
    const context = contextAt(now);
    if (command.kind === "markersWritten") this.#complete(context, command);
    else if (command.kind === "cleanUp") this.#cleanUp(context);
    else this.#run(context, command);
    return this.#effects(context);
  }

  /** Reports the result of an append. `error` is null if the records are durable. Otherwise they must be certain never to reach the log. */
  appended(token: number, error: KafkaErrorName | null, now: Now): TransactionsEffects {
    const context = contextAt(now);
    const callbacks = this.#inFlight.get(token)!;
    this.#inFlight.delete(token);
    for (const callback of callbacks) callback(context, error);
    return this.#effects(context);
  }

  /** Aborts transactions whose timeout has passed. */
  tick(now: Now): TransactionsEffects {
    const context = contextAt(now);
    for (let timer = this.#timers.popDue(now.mono); timer !== null; timer = this.#timers.popDue(now.mono)) {
      const { target } = timer;
      // The abort raises the producer's epoch. Pass the current epoch, so that the producer can continue with InitProducerId.
      if (target.stored.state === "Ongoing") this.#abandon(context, target, target.stored.producerEpoch);
      else if (isEnding(target.stored)) context.markers.push(markersOf(target));
    }
    return this.#effects(context);
  }

  /** Applies one record during log replay. */
  replay({ transactionalId, value }: TransactionRecord): void {
    if (value === null) this.#transactions.delete(transactionalId);
    else this.#transactions.set(transactionalId, transactionOf(transactionalId, value));
  }

  /** Finishes log replay. Resumes the commits and aborts that were in progress, and starts the timeouts of open transactions. */
  loaded(now: Now): TransactionsEffects {
    const context = contextAt(now);
    for (const transaction of this.#transactions.values()) {
      if (isEnding(transaction.stored)) context.markers.push(markersOf(transaction));
      else this.#startTimeout(transaction, now);
    }
    return this.#effects(context);
  }

  get count(): number {
    return this.#transactions.size;
  }

  /** Returns all transactional ids with their latest states. */
  *list(): Iterable<{ readonly transactionalId: string; readonly stored: StoredTransaction }> {
    yield* this.#transactions.values();
  }

  describe(transactionalId: string): StoredTransaction | null {
    return this.#transactions.get(transactionalId)?.stored ?? null;
  }

  /** Returns whether the producer epoch has reached its maximum, so that the next bump requires a new producer id. */
  isEpochExhausted(transactionalId: string): boolean {
    return isEpochExhausted(this.#transactions.get(transactionalId)?.stored.producerEpoch ?? 0);
  }

  #run(context: StepContext, command: ClientCommand): void {
    const transaction = this.#transactions.get(command.transactionalId);
    if (transaction !== undefined && (isEnding(transaction.stored) || transaction.isDeleting)) return wait(context, transaction, command);
    if (command.kind === "init") this.#initialize(context, transaction, command);
    else if (transaction === undefined) refuse(context, command, "INVALID_PRODUCER_ID_MAPPING");
    else if (command.kind === "end") this.#end(context, transaction, command);
    else this.#addPartitions(context, transaction, command);
  }

  #initialize(context: StepContext, transaction: Transaction | undefined, command: InitCommand): void {
    if (transaction === undefined) {
      transaction = transactionOf(command.transactionalId, created(command, context.now.wall));
      this.#transactions.set(command.transactionalId, transaction);
      return this.#write(context, transaction, transaction.stored, command);
    }
    const { stored, lastProducerEpoch } = transaction;
    if (isFenced(command, stored, lastProducerEpoch)) return refuse(context, command, "PRODUCER_FENCED");
    if (stored.state === "Ongoing") {
      // A producer that aborts its own transaction is not fenced: it repeats the request if the markers take too long.
      const isOwn = command.producerId === stored.producerId && command.producerEpoch === stored.producerEpoch;
      this.#abandon(context, transaction, isOwn ? stored.producerEpoch : -1);
      // The abort fences all other epochs, so a second check after the wait would fail.
      return wait(context, transaction, isOwn ? command : { ...command, producerId: -1, producerEpoch: -1 });
    }
    const transition = initialized(stored, command, context.now.wall);
    transaction.lastProducerEpoch = transition.lastProducerEpoch;
    this.#write(context, transaction, transition.next, command);
  }

  #addPartitions(context: StepContext, transaction: Transaction, command: AddPartitionsCommand): void {
    const { stored } = transaction;
    if (command.producerId !== stored.producerId) return refuse(context, command, "INVALID_PRODUCER_ID_MAPPING");
    if (!hasCurrentEpoch(command, stored)) return refuse(context, command, "PRODUCER_FENCED");
    const missing = missingFrom(stored, command.partitions);
    if (command.isCheck || missing.size === 0) {
      return this.#whenDurable(context, transaction, (later, error) => reply(later, command, stored, error, missing));
    }
    const next = withPartitions(stored, command, context.now.wall);
    this.#write(context, transaction, next, command);
    // With `transaction.version` 2, the partition leader sends this request and then appends the producer's first records to the same disk,
    // so the reply need not wait. Older producers send the request themselves, and a crash before their first records could lose the
    // partitions. The second reply, which follows when the record is durable, is ignored.
    if (command.version >= 2 && this.#isOnSameDisk(command.partitions)) context.early.replies.push(replyTo(command, next));
    if (stored.state !== "Ongoing") this.#startTimeout(transaction, context.now);
  }

  #end(context: StepContext, transaction: Transaction, command: EndCommand): void {
    const { stored } = transaction;
    const transition = ended(stored, command, context.now.wall);
    if (transition === "repeated") {
      return this.#whenDurable(context, transaction, (later, error) => reply(later, command, stored, error));
    }
    if (transition === "empty") {
      // Java's producer 4.3.1 sometimes commits before it has sent the records, and fails after INVALID_TXN_STATE. After this retriable
      // error, it sends the records and then repeats the request.
      const error = transaction.isCommittedEarly ? "INVALID_TXN_STATE" : "CONCURRENT_TRANSACTIONS";
      transaction.isCommittedEarly = true;
      return refuse(context, command, error);
    }
    if (typeof transition === "string") return refuse(context, command, transition);
    const { next, lastProducerEpoch } = transition;
    transaction.lastProducerEpoch = lastProducerEpoch;
    // Without partitions, there are no markers to wait for.
    if (next.partitions.size === 0) return this.#write(context, transaction, completed(next, context.now.wall), command);
    this.#timers.cancel(transaction.timer);
    this.#write(context, transaction, next, command);
    this.#writeMarkers(context, transaction);
  }

  /**
   * Aborts the transaction of a producer that is fenced or has timed out.
   * @param lastProducerEpoch old epoch that InitProducerId will still accept, so that the producer can recover. -1 for none.
   */
  #abandon(context: StepContext, transaction: Transaction, lastProducerEpoch: number): void {
    this.#timers.cancel(transaction.timer);
    transaction.lastProducerEpoch = lastProducerEpoch;
    this.#write(context, transaction, abandoned(transaction.stored, context.now.wall), null);
    this.#writeMarkers(context, transaction);
  }

  /**
   * Writes the transaction markers after the commit or abort decision is durable. Does not wait if all affected logs are only on the local
   * node, because their writes then reach the disk in order.
   */
  #writeMarkers(context: StepContext, transaction: Transaction): void {
    const { stored } = transaction;
    const isEarly = this.#isOnSameDisk(stored.partitions);
    if (isEarly) context.early.markers.push(markersOf(transaction));
    context.callbacks.push((later, error) => {
      if (error === null) {
        if (!isEarly) later.markers.push(markersOf(transaction));
      } else if (transaction.stored !== stored) {
        this.#startTimeout(transaction, later.now, RETRY_MS);
        // The abort or commit could not be stored, so the transaction is still ongoing. Refuse the waiting commands, so that the clients
        // try again. If an InitProducerId request ran now, it would abort the transaction again at once, in an endless loop.
        for (const command of transaction.waiting.splice(0)) refuse(later, command, error);
      }
    });
  }

  #complete(
    context: StepContext,
    { transactionalId, producerId, producerEpoch }: Extract<TransactionsCommand, { kind: "markersWritten" }>,
  ): void {
    const transaction = this.#transactions.get(transactionalId);
    const stored = transaction?.stored;
    if (stored === undefined || !isEnding(stored) || stored.producerId !== producerId || stored.producerEpoch !== producerEpoch) return;
    this.#write(context, transaction!, completed(stored, context.now.wall), null);
    // Commands for the next transaction need not wait until the end of this one is durable, because their records follow in the same log.
    this.#resume(context, transaction!);
  }

  /** Runs the commands that have waited for the end of the transaction. */
  #resume(context: StepContext, { waiting }: Transaction): void {
    for (const command of waiting.splice(0)) if (command.untilMs > context.now.mono) this.#run(context, command);
  }

  /** Deletes transactional ids that have not been used for a long time. */
  #cleanUp(context: StepContext): void {
    const oldestMs = (context.now.expiry ?? context.now.wall) - this.#settings.transactionalIdExpirationMs;
    for (const transaction of this.#transactions.values()) {
      const { transactionalId, stored, isDeleting } = transaction;
      if (isDeleting || stored.state === "Ongoing" || isEnding(stored) || stored.updatedMs > oldestMs) continue;
      transaction.isDeleting = true;
      context.records.push({ transactionalId, value: null });
      context.callbacks.push((later, error) => {
        transaction.isDeleting = false;
        if (error === null) this.#transactions.delete(transactionalId);
        this.#resume(later, transaction);
      });
    }
  }

  /** Changes the state, and replies to `command` when the record is durable. If it cannot be written, the durable state is restored. */
  #write(context: StepContext, transaction: Transaction, next: StoredTransaction, command: ClientCommand | null): void {
    const { transactionalId } = transaction;
    checkTransition(transaction.stored, next);
    transaction.stored = next;
    transaction.isCommittedEarly = false;
    context.records.push({ transactionalId, value: next });
    context.changed.add(transaction);
    context.callbacks.push((later, error) => {
      if (error === null) transaction.durable = next;
      else if (transaction.stored === next) {
        transaction.stored = transaction.durable;
        // If the end of the transaction cannot be stored, repeat both steps later: writing the markers, which has no effect the second
        // time, and storing the end.
        if (isEnding(transaction.stored)) this.#timers.schedule(transaction.timer, later.now.mono + RETRY_MS);
      }
      if (command !== null) reply(later, command, next, error);
    });
  }

  /** Runs `callback` when the latest state of the transaction is durable. */
  #whenDurable(context: StepContext, transaction: Transaction, callback: Callback): void {
    const pending = context.changed.has(transaction) ? context.callbacks : this.#inFlight.get(transaction.lastToken);
    if (pending === undefined) callback(context, null);
    else pending.push(callback);
  }

  #startTimeout(transaction: Transaction, now: Now, delayMinMs = 0): void {
    const { state, startedMs, timeoutMs } = transaction.stored;
    const elapsedMs = Math.max(0, now.wall - startedMs); // This node's clock may be behind that of the previous coordinator.
    if (state === "Ongoing") this.#timers.schedule(transaction.timer, now.mono + Math.max(delayMinMs, timeoutMs - elapsedMs));
  }

  #effects({ records, changed, callbacks, replies, markers, early }: StepContext): TransactionsEffects {
    let append: TransactionsEffects["append"] = null;
    if (records.length > 0) {
      append = { token: ++this.#lastToken, records, ...early };
      this.#inFlight.set(append.token, callbacks);
      for (const transaction of changed) transaction.lastToken = append.token;
    }
    return { append, replies, markers, wakeAt: this.#timers.nextAt };
  }
}
