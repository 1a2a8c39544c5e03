/**
 * The producer: groups records into batches by partition, and passes the batches to `Sender`. Once unacknowledged records fill
 * `bufferBytes`, new records wait in a queue.
 */
import { BufferPool, type Deadline, type Io } from "../../io/mod.ts";
import { KafkaError } from "../errors.ts";
import * as input from "../input/checks.ts";
import { argument } from "../input/arguments.ts";
import { partsOf } from "../input/records.ts";
import { openCluster } from "../pool.ts";
import type { Cluster, OutgoingRecord, ProducerApi, ProducerOptions, RecordMetadata, Transaction } from "../types.ts";
import { type PendingRecord, PendingRecords } from "./pending_records.ts";
import { Batch, type Delivery } from "./batch.ts";
import { ListDelivery, type RecordOwner, SingleDelivery } from "./deliveries.ts";
import { LingerQueue } from "./linger_queue.ts";
import type { PartitionQueue } from "./partition_queue.ts";
import { Sender } from "./sender.ts";
import { type ProducerSettings, producerSettings } from "./settings.ts";
import type { Topic } from "./topic.ts";
import { Topics } from "./topics.ts";
import { TransactionRequests } from "./transaction_requests.ts";
import { Transactions } from "./transactions.ts";

/**
 * Creates a producer without connecting. Sending the first record opens a connection.
 * @param cluster connection pool. The producer's `close` also closes the pool.
 * @throws {KafkaError} `INVALID_CONFIG`
 */
export function openProducer(io: Io, options: ProducerOptions, cluster: Cluster = openCluster(io, options)): Producer {
  return new Producer(io, cluster, producerSettings(options));
}

const CLOSED = new KafkaError("NETWORK_EXCEPTION", "Cannot send: the producer is closed", { retriable: false });
const OUTSIDE = new KafkaError("INVALID_TXN_STATE", `Cannot send outside of a transaction: the producer has a "transactionalId"`);

const WORK: input.Check<unknown> = (value, name) =>
  typeof value === "function" ? value : input.rejectType(name, value, "a function. The transaction commits when the function returns");
const RECORDS: input.Check<unknown> = (value, name) =>
  input.isList(value) || Symbol.asyncIterator in Object(value) ? value : input.rejectType(name, value, "a list of records");

/** A record's default timestamp and delivery deadline, both computed when it is passed to `send` or `sendAll`. */
interface SendTime {
  /** Default timestamp, used if the record has none of its own. */
  readonly timestamp: number;
  readonly deadlineAt: number;
}

/** Maximum total size of the free batch buffers that are kept for reuse. Chosen to roughly match the data in flight to one broker. */
const IDLE_BYTES_MAX = 2 * 1024 * 1024;

export class Producer implements ProducerApi {
  readonly #io: Io;
  readonly #cluster: Cluster;
  readonly #settings: ProducerSettings;
  readonly #topics: Topics;
  readonly #sender: Sender;
  /** Null without `transactionalId`. */
  readonly #transactions: Transactions | null;
  readonly #lingerQueue: LingerQueue;
  readonly #buffers = new BufferPool({ idleBytesMax: IDLE_BYTES_MAX });
  /** Records that wait because the buffer is full. */
  readonly #blocked: PendingRecords;
  /** Total size of keys, values and headers of unacknowledged records, excluding `#blocked`. */
  #bufferedBytes = 0;
  /** Callbacks that run when the buffer has space again. */
  #onBufferSpace: (() => void)[] = [];
  /** Whether `#releaseBytes` is moving blocked records into the buffer. */
  #isUnblocking = false;
  #closing: Promise<void> | null = null;

  constructor(io: Io, cluster: Cluster, settings: ProducerSettings) {
    this.#io = io;
    this.#cluster = cluster;
    this.#settings = settings;
    this.#topics = new Topics(io, cluster, settings, {
      addToBatch: (pending, topic) => this.#addToBatch(pending, topic),
      onFailed: ({ parts }) => this.#releaseBytes(parts.bytes),
    });
    const { transactionalId, transactionTimeoutMs, deliveryTimeoutMs } = settings;
    this.#transactions = transactionalId === null ? null : new Transactions({
      io,
      requests: new TransactionRequests(cluster, transactionalId, transactionTimeoutMs),
      timeoutMs: deliveryTimeoutMs,
      abortTimeoutMs: cluster.options.requestTimeoutMs,
      send: (record, owner) => this.#send(record, owner),
      sendAll: (records, owner) => this.#sendAll(records, owner),
      flush: () => this.flush(),
      discard: (error) => this.#discard(error),
    });
    this.#sender = new Sender(io, cluster, settings, this.#transactions, {
      refresh: (topic) => this.#topics.refresh(topic),
      close: (topic, queue) => this.#closeBatch(topic, queue),
      onIdle: () => this.#lingerQueue.check(),
    });
    this.#lingerQueue = new LingerQueue(io, settings.lingerMs, {
      onDue: (topic, queue) => this.#markDue(topic, queue),
      isIdle: (node) => this.#sender.isIdle(node),
    });
    this.#blocked = new PendingRecords(io.deadlines, "the buffer is full of records that were not acknowledged");
  }

  /** With a `transactionalId`, fences earlier producers with the same id. Otherwise does nothing. @throws {KafkaError} */
  async start(deadline: Deadline): Promise<void> {
    await this.#transactions?.start(deadline);
  }

  send(record: OutgoingRecord): Promise<RecordMetadata> {
    return this.#send(record, null);
  }

  sendAll(records: Iterable<OutgoingRecord> | AsyncIterable<OutgoingRecord>): Promise<readonly RecordMetadata[]> {
    return this.#sendAll(records, null);
  }

  async transaction<T>(work: (transaction: Transaction) => T | Promise<T>): Promise<T> {
    argument("producer.transaction", "work", WORK, work);
    if (this.#transactions !== null) return await this.#transactions.run(work);
    throw new KafkaError("INVALID_CONFIG", `Cannot begin a transaction: the producer has no "transactionalId"`);
  }

  #send(record: OutgoingRecord, owner: RecordOwner | null): Promise<RecordMetadata> {
    const delivery = new SingleDelivery(owner);
    this.#add(record, this.#sendTime(), delivery, 0, owner);
    return delivery.result;
  }

  async #sendAll(
    records: Iterable<OutgoingRecord> | AsyncIterable<OutgoingRecord>,
    owner: RecordOwner | null,
  ): Promise<readonly RecordMetadata[]> {
    argument("sendAll", "records", RECORDS, records);
    const deliveries = new ListDelivery(owner);
    let count = 0;
    // Reading the clocks takes as long as encoding a record. The records of an array are added at once, so they share the time.
    const isArray = Array.isArray(records);
    let time = this.#sendTime();
    const add = (record: OutgoingRecord): Promise<void> | null => {
      if (!isArray) time = this.#sendTime();
      this.#add(record, time, deliveries, count++, owner);
      return this.#isFull ? this.#waitForBufferSpace() : null;
    };
    if (Symbol.iterator in records) {
      for (const record of records) {
        const bufferSpace = add(record);
        if (bufferSpace !== null) {
          await bufferSpace;
          time = this.#sendTime();
        }
        if (deliveries.error !== null) break;
      }
    } else {
      for await (const record of records) {
        await add(record);
        if (deliveries.error !== null) break;
      }
    }
    deliveries.finish(count);
    return await deliveries.result;
  }

  /** Waits until the buffer has space. Sends all open batches without waiting for `lingerMs`, to free that space. */
  #waitForBufferSpace(): Promise<void> {
    this.#markAllDue();
    return new Promise((resolve) => this.#onBufferSpace.push(resolve));
  }

  async flush(): Promise<void> {
    this.#markAllDue();
    await this.#blocked.whenDrained();
    await Promise.all([...this.#topics.all()].map(({ pendingRecords }) => pendingRecords.whenDrained()));
    this.#markAllDue();
    const batches = [...this.#topics.all()].flatMap(({ queues }) =>
      queues.flatMap(({ inFlight, waiting, open }) => [...inFlight, ...waiting, ...open === null ? [] : [open]])
    );
    await Promise.all(batches.map((batch) => new Promise<void>((resolve) => batch.whenSettled(resolve))));
  }

  close(): Promise<void> {
    return this.#closing ??= this.#close().finally(() => this.#cluster.close());
  }

  async #close(): Promise<void> {
    await this.#transactions?.close(CLOSED);
    await this.flush();
    await this.#sender.whenReceived();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get #isFull(): boolean {
    return this.#bufferedBytes >= this.#settings.bufferBytes;
  }

  #sendTime(): SendTime {
    const { clock } = this.#io;
    return { timestamp: clock.wall(), deadlineAt: clock.mono() + this.#settings.deliveryTimeoutMs };
  }

  #add(record: OutgoingRecord, time: SendTime, delivery: Delivery, appendId: number, owner: RecordOwner | null): void {
    if (this.#closing !== null) return delivery.onFailed(appendId, CLOSED);
    if (owner === null && this.#transactions !== null) return delivery.onFailed(appendId, OUTSIDE);
    const refusal = owner?.refusal ?? null;
    if (refusal !== null) return delivery.onFailed(appendId, refusal);
    let parts;
    try {
      parts = partsOf(record);
    } catch (error) {
      return delivery.onFailed(appendId, error as KafkaError);
    }
    const pending = { record, parts, timestamp: record.timestamp ?? time.timestamp, delivery, appendId, deadlineAt: time.deadlineAt };
    if (this.#blocked.length === 0 && !this.#isFull) return this.#addToBuffer(pending);
    this.#blocked.push(pending);
    // Sends all open batches without waiting for `lingerMs`, to free buffer space.
    this.#markAllDue();
  }

  #addToBuffer(pending: PendingRecord): void {
    this.#bufferedBytes += pending.parts.bytes;
    const topic = this.#topics.get(pending.record.topic);
    // If the metadata has just arrived, earlier records may still be pending. This one must not overtake them.
    if (topic.view === null || topic.pendingRecords.length > 0) topic.pendingRecords.push(pending);
    else if (this.#topics.needsReload(topic, pending.record.partition ?? 0)) {
      topic.pendingRecords.push(pending);
      void this.#topics.reload(topic);
    } else this.#addToBatch(pending, topic);
  }

  #addToBatch(pending: PendingRecord, topic: Topic): void {
    const { record, parts, timestamp, delivery, appendId, deadlineAt } = pending;
    try {
      for (;;) {
        const queue = topic.queueFor(record);
        const batch = queue.open ?? this.#open(topic, queue, deadlineAt);
        if (batch.append(parts, timestamp, delivery, appendId)) return;
        // The batch is full. Close it and choose a partition again, because a record without a key may now go to another one.
        this.#closeBatch(topic, queue);
        this.#sender.offer(topic, queue);
      }
    } catch (error) {
      this.#releaseBytes(parts.bytes);
      const failure = error instanceof KafkaError
        ? error
        : new KafkaError("INVALID_RECORD", `Cannot send a record: ${String(error)}`, { cause: error });
      delivery.onFailed(appendId, failure);
    }
  }

  #open(topic: Topic, queue: PartitionQueue, deadlineAt: number): Batch {
    this.#topics.refreshIfOld(topic);
    const batch = queue.open = new Batch(queue.topic, queue.partition, this.#settings.batchBytes, deadlineAt, this.#buffers);
    this.#lingerQueue.add(topic, queue, batch);
    // Blocked records and `sendAll` calls get space only after this batch is sent, so it must not wait for `lingerMs`.
    if (this.#blocked.length > 0 || this.#onBufferSpace.length > 0) this.#markDue(topic, queue);
    const timer = this.#io.deadlines.wake({ op: "deliver", at: deadlineAt }, () => this.#onTimeout(queue, batch));
    batch.whenSettled(() => {
      timer.cancel();
      this.#releaseBytes(batch.payloadBytes);
    });
    return batch;
  }

  /** Closes the open batch of a partition: it accepts no more records. */
  #closeBatch(topic: Topic, queue: PartitionQueue): void {
    const batch = queue.open;
    if (batch === null) return;
    batch.seal(this.#settings.compression, this.#transactions !== null);
    queue.close(batch);
    topic.batchClosed(queue.partition);
  }

  /** Marks the open batch as ready to send. The batch keeps accepting records until it is actually sent. */
  #markDue(topic: Topic, queue: PartitionQueue): void {
    if (queue.open === null) return;
    queue.isDue = true;
    this.#sender.offer(topic, queue);
  }

  #markAllDue(): void {
    for (const topic of this.#topics.all()) for (const queue of topic.queues) this.#markDue(topic, queue);
  }

  /**
   * Fails a batch whose delivery timeout has passed. If the batch is in flight, it is removed from the queue only when the request ends.
   */
  #onTimeout(queue: PartitionQueue, batch: Batch): void {
    for (const half of batch.halves) this.#onTimeout(queue, half);
    if (batch.isSettled) return;
    const isInFlight = queue.inFlight.includes(batch);
    const isOutcomeUnknown = isInFlight || batch.mayBeWritten;
    const outcome = isOutcomeUnknown ? "whether the broker has written them is unknown" : "they were not written";
    const action = `deliver records to "${batch.topic}-${batch.partition}" in ${this.#settings.deliveryTimeoutMs} ms`;
    const cause = batch.lastFailure === null ? "" : `. The last attempt failed: ${batch.lastFailure}`;
    const why = `Cannot ${action}: ${outcome}${cause}`;
    if (!isInFlight) queue.abandon(batch);
    batch.fail(() => new KafkaError("REQUEST_TIMED_OUT", why, { isOutcomeUnknown }));
  }

  /**
   * Fails all unsent records with `error` and waits for the requests in flight. If one of these requests needs a retry, its records fail
   * with `error` too.
   */
  async #discard(error: KafkaError): Promise<void> {
    this.#discardUnsent(error);
    await this.#sender.whenAnswered();
    this.#discardUnsent(error);
  }

  #discardUnsent(error: KafkaError): void {
    this.#blocked.failAll(error);
    for (const topic of this.#topics.all()) {
      topic.pendingRecords.failAll(error);
      for (const queue of topic.queues) {
        for (const batch of [...queue.waiting, ...queue.open === null ? [] : [queue.open]]) {
          queue.abandon(batch);
          batch.fail(() => error);
        }
      }
    }
  }

  #releaseBytes(bytes: number): void {
    this.#bufferedBytes -= bytes;
    // A record that fails in the loop below releases its bytes too. A nested loop for each such record would overflow the stack.
    if (this.#isUnblocking) return;
    this.#isUnblocking = true;
    try {
      while (!this.#isFull && this.#blocked.length > 0) this.#addToBuffer(this.#blocked.shift()!);
    } finally {
      this.#isUnblocking = false;
    }
    if (this.#isFull || this.#onBufferSpace.length === 0) return;
    const callbacks = this.#onBufferSpace;
    this.#onBufferSpace = [];
    for (const callback of callbacks) callback();
  }
}
