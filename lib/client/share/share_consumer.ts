/** The share consumer: the application polls for records, and acknowledges each of them. Source: KIP-932. */
import type { Io } from "../../io/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { Signal } from "../consumer/signal.ts";
import { CorruptBatch, KafkaError } from "../errors.ts";
import type { Cluster } from "../types.ts";
import type { Lock } from "./locks.ts";
import { Receiver } from "./receiver.ts";
import { shareSettings } from "./settings.ts";
import type { Acknowledgement, ShareConsumerApi, ShareConsumerOptions, ShareRecord } from "./types.ts";

/**
 * Creates a share consumer without connecting. Its first request opens a connection.
 * @throws {KafkaError} `INVALID_CONFIG` for an invalid option.
 */
export const openShareConsumer = (
  io: Io,
  options: ShareConsumerOptions,
  cluster?: Cluster,
): ShareConsumerApi & { connect(): Promise<void> } => new ShareConsumer(io, options, cluster);

class ShareConsumer implements ShareConsumerApi {
  readonly #io: Io;
  readonly #receiver: Receiver;
  readonly #locks = new WeakMap<ShareRecord, Lock>();
  readonly #changed = new Signal();
  /** `maxRecords` of the poll in progress, or 0. */
  #demand = 0;
  #isSubscribed = false;
  #failure: { readonly error: unknown } | null = null;
  #closing: Promise<void> | null = null;

  constructor(io: Io, options: ShareConsumerOptions, cluster?: Cluster) {
    const settings = shareSettings(options);
    this.#io = io;
    this.#receiver = new Receiver(io, settings, {
      // A poll returns as soon as it has a record, so further ones would wait in the buffer.
      demand: (buffered) => buffered > 0 ? 0 : this.#demand,
      onChange: () => this.#changed.notifyAll(),
      onError: (error) => {
        if (error instanceof KafkaError && error.retriable && !(error instanceof CorruptBatch)) {
          return logOf("client")("warn", "The share consumer keeps retrying", { group: settings.groupId, cause: error.message });
        }
        this.#failure ??= { error };
        this.#changed.notifyAll();
      },
    }, cluster);
  }

  /** Waits until a broker has answered. Closes the consumer if none does. */
  connect(): Promise<void> {
    return this.#receiver.connect().catch((error) => this.close().then(() => Promise.reject(error)));
  }

  subscribe(topics: readonly string[]): void {
    this.#expect(this.#closing === null, "subscribe: the consumer is closed");
    this.#isSubscribed = true;
    this.#receiver.subscribe(topics);
  }

  async poll(waitMs: number, { maxRecords = 100 }: { readonly maxRecords?: number } = {}): Promise<readonly ShareRecord[]> {
    this.#expect(this.#closing === null, "poll: the consumer is closed");
    this.#expect(this.#isSubscribed, "poll: subscribe to topics first");
    this.#expect(this.#demand === 0, "poll: another poll is in progress");
    const deadline = this.#io.deadlines.in("poll", waitMs);
    this.#demand = maxRecords;
    try {
      while (this.#closing === null) {
        const failure = this.#failure;
        this.#failure = null;
        if (failure !== null) throw failure.error;
        const locks = this.#receiver.take(maxRecords);
        for (const lock of locks) this.#locks.set(lock.record, lock);
        if (locks.length > 0) return locks.map(({ record }) => record);
        this.#receiver.dispatch();
        if (!await this.#changed.wait(this.#io, deadline)) break;
      }
      return [];
    } finally {
      this.#demand = 0;
    }
  }

  async acknowledge(record: ShareRecord, type: Acknowledgement = "accept"): Promise<void> {
    const lock = this.#locks.get(record);
    this.#expect(lock !== undefined, `${type} the record: pass an object that poll() of this consumer has returned`);
    this.#expect(this.#closing === null, `${type} the record: the consumer is closed`);
    await lock.owner.acknowledge(lock, type);
  }

  close(): Promise<void> {
    this.#changed.notifyAll();
    return this.#closing ??= this.#receiver.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #expect(condition: boolean, otherwise: string): asserts condition {
    if (!condition) throw new KafkaError("INVALID_REQUEST", `Cannot ${otherwise}`);
  }
}
