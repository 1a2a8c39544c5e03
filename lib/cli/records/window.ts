/**
 * Limits the number of unacknowledged records in `barnabas produce`. Also keeps the first failed record, so that the command can report
 * where in the input it failed.
 */
import type { OutgoingRecord, ProducerApi, RecordMetadata } from "../../client/mod.ts";

export interface WindowLimits {
  readonly records: number;
  readonly bytes: number;
}

/** Maximum number and total size of unacknowledged records. The size limit is below the producer's buffer size, so `send` never blocks. */
export const WINDOW_LIMITS: WindowLimits = { records: 20_000, bytes: 16 * 1024 * 1024 };

/** Called when a record is acknowledged. @param mark the value that the caller passed to `send` with the record. */
type OnDone<Mark> = (metadata: RecordMetadata, bytes: number, mark: Mark) => void;

export interface Failure<Mark> {
  readonly mark: Mark;
  readonly error: unknown;
}

export class SendWindow<Mark> {
  readonly #producer: ProducerApi;
  readonly #limits: WindowLimits;
  readonly #onDone: OnDone<Mark>;
  #records = 0;
  #bytes = 0;
  #failure: Failure<Mark> | null = null;
  #failed = 0;
  readonly #firstFailure = new AbortController();
  /** Wakes the pending `waitForSpace` or `drained` call. Called when a record was acknowledged or has failed. */
  #wake: (() => void) | null = null;

  constructor(producer: ProducerApi, onDone: OnDone<Mark>, limits: WindowLimits = WINDOW_LIMITS) {
    this.#producer = producer;
    this.#onDone = onDone;
    this.#limits = limits;
  }

  /** The first record that could not be sent, with its error. Null if there is none. */
  get failure(): Failure<Mark> | null {
    return this.#failure;
  }
  get failed(): number {
    return this.#failed;
  }

  /** Signal that is aborted when the first record fails. */
  get failureSignal(): AbortSignal {
    return this.#firstFailure.signal;
  }

  get isFull(): boolean {
    return this.#records >= this.#limits.records || this.#bytes >= this.#limits.bytes;
  }

  /** Waits until another record can be sent. Only one caller can wait at a time. */
  async waitForSpace(): Promise<void> {
    while (this.isFull) await this.#change();
  }

  /**
   * Sends a record without waiting for the result.
   * @param mark a value that identifies the record to the caller, such as its input line. Reported back with the record's result.
   */
  send(record: OutgoingRecord, mark: Mark): void {
    const bytes = sizeOf(record);
    const heldBytes = bytes + headerBytes(record);
    this.#records++;
    this.#bytes += heldBytes;
    this.#producer.send(record).then(
      (metadata) => {
        this.#left(heldBytes);
        this.#onDone(metadata, bytes, mark);
      },
      (error: unknown) => {
        this.#left(heldBytes);
        this.#failed++;
        this.#failure ??= { mark, error };
        this.#firstFailure.abort();
      },
    );
  }

  /** Waits for the results of all records. */
  async drained(): Promise<void> {
    await this.#producer.flush();
    while (this.#records > 0) await this.#change();
  }

  #left(bytes: number): void {
    this.#records--;
    this.#bytes -= bytes;
    this.#wake?.();
  }

  #change(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = () => {
        this.#wake = null;
        resolve();
      };
    });
  }
}

function sizeOf({ key, value }: Pick<OutgoingRecord, "key" | "value">): number {
  return (key?.length ?? 0) + (value?.length ?? 0);
}

function headerBytes({ headers = [] }: OutgoingRecord): number {
  const list = Array.isArray(headers) ? headers : Object.entries(headers).map(([key, value]) => ({ key, value }));
  let bytes = 0;
  for (const header of list) bytes += sizeOf(header);
  return bytes;
}
