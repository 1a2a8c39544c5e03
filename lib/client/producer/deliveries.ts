/** Promises for the results of `send` (one record) and `sendAll` (a list). */
import type { KafkaError } from "../errors.ts";
import type { RecordMetadata } from "../types.ts";
import type { Delivery } from "./batch.ts";

/** The transaction that a record belongs to. */
export interface RecordOwner {
  /** Error for new records once the transaction has failed or ended. Null while the transaction accepts records. */
  readonly refusal: KafkaError | null;
  /** Called synchronously when a record fails. Returns the error to report to the application. */
  fail(error: KafkaError): KafkaError;
}

export class SingleDelivery implements Delivery {
  readonly result: Promise<RecordMetadata>;
  readonly #owner: RecordOwner | null;
  #resolve!: (metadata: RecordMetadata) => void;
  #reject!: (error: KafkaError) => void;

  constructor(owner: RecordOwner | null = null) {
    this.#owner = owner;
    this.result = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  onDelivered(_appendId: number, metadata: RecordMetadata): void {
    this.#resolve(metadata);
  }

  onFailed(_appendId: number, error: KafkaError): void {
    this.#reject(this.#owner?.fail(error) ?? error);
  }
}

/**
 * Collects the results of one `sendAll` call. The `result` promise settles once every record has succeeded or failed. If any failed, it
 * rejects with the first error.
 */
export class ListDelivery implements Delivery {
  readonly result: Promise<readonly RecordMetadata[]>;
  /** The first failure. After it, `sendAll` adds no more records. */
  error: KafkaError | null = null;
  readonly #owner: RecordOwner | null;
  readonly #results: RecordMetadata[] = [];
  #finished = 0;
  #expected = Infinity;
  #resolve!: (all: readonly RecordMetadata[]) => void;
  #reject!: (error: KafkaError) => void;

  constructor(owner: RecordOwner | null = null) {
    this.#owner = owner;
    this.result = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  /** Sets the total number of records, once all have been added. The `result` promise stays pending at least until this call. */
  finish(count: number): void {
    this.#expected = count;
    this.#settle();
  }

  onDelivered(appendId: number, metadata: RecordMetadata): void {
    this.#results[appendId] = metadata;
    this.#finished++;
    this.#settle();
  }

  onFailed(_appendId: number, error: KafkaError): void {
    const failure = this.#owner?.fail(error) ?? error;
    this.error ??= failure;
    this.#finished++;
    this.#settle();
  }

  #settle(): void {
    if (this.#finished < this.#expected) return;
    if (this.error === null) this.#resolve(this.#results);
    else this.#reject(this.error);
  }
}
