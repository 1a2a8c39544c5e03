/**
 * The topics that a producer writes to. Loads a topic's metadata on first use and refreshes it when it is old. Creates missing topics if
 * the cluster allows it.
 */
import type { Io } from "../../io/mod.ts";
import { KafkaError } from "../errors.ts";
import type { Cluster, TopicView } from "../types.ts";
import { type PendingRecord, PendingRecords } from "./pending_records.ts";
import type { ProducerSettings } from "./settings.ts";
import { Topic } from "./topic.ts";

export interface TopicsCallbacks {
  /** Called for each pending record when the topic's metadata has arrived. */
  addToBatch(record: PendingRecord, topic: Topic): void;
  /** Called when a pending record has failed. */
  onFailed(record: PendingRecord): void;
}

export class Topics {
  readonly #io: Io;
  readonly #cluster: Cluster;
  readonly #settings: ProducerSettings;
  readonly #callbacks: TopicsCallbacks;
  readonly #known = new Map<string, Topic>();

  constructor(io: Io, cluster: Cluster, settings: ProducerSettings, callbacks: TopicsCallbacks) {
    this.#io = io;
    this.#cluster = cluster;
    this.#settings = settings;
    this.#callbacks = callbacks;
  }

  all(): Iterable<Topic> {
    return this.#known.values();
  }

  /**
   * Returns the state of a topic, creating it on first use. Callers must queue records in `pendingRecords` until its metadata is loaded.
   */
  get(name: string): Topic {
    return this.#known.get(name) ?? this.#create(name);
  }

  /** Returns whether a record for the partition must wait for `reload`. The topic's metadata must have been loaded. */
  needsReload(topic: Topic, partition: number): boolean {
    // The partition may have been added since the metadata was loaded.
    if (partition >= topic.view!.partitions.length) return true;
    // With `acks` 0, a former leader drops the records and closes the connection. It gives no other sign.
    return this.#settings.acks === 0 && topic.connectionFailures !== this.#cluster.connectionFailures;
  }

  /** Reloads the topic's metadata if it is old. */
  refreshIfOld(topic: Topic): void {
    const now = this.#io.clock.mono();
    if (now - topic.loadedAt <= this.#cluster.options.metadataMaxAgeMs) return;
    topic.loadedAt = now;
    void this.refresh(topic);
  }

  /** Reloads the topic's metadata, ignoring Kafka errors. If the metadata never arrives, the records waiting for it time out. */
  async refresh(topic: Topic): Promise<void> {
    try {
      this.#update(topic, await this.#lookUp(topic.name));
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
    }
  }

  /** Reloads the topic's metadata from a broker, and then adds the pending records to batches, even if the request has failed. */
  async reload(topic: Topic): Promise<void> {
    topic.connectionFailures = this.#cluster.connectionFailures;
    this.#cluster.forgetTopic(topic.name);
    await this.refresh(topic);
    this.#addPending(topic);
  }

  #addPending(topic: Topic): void {
    for (let record = topic.pendingRecords.shift(); record !== null; record = topic.pendingRecords.shift()) {
      this.#callbacks.addToBatch(record, topic);
    }
  }

  #create(name: string): Topic {
    const pendingRecords = new PendingRecords(
      this.#io.deadlines,
      `topic "${name}" is not in the metadata`,
      (record) => this.#callbacks.onFailed(record),
    );
    const topic = new Topic(name, this.#settings, this.#io.random("client"), pendingRecords);
    this.#known.set(name, topic);
    void this.#load(topic);
    return topic;
  }

  async #load(topic: Topic): Promise<void> {
    // Use the shorter timeout: a topic that is being created appears soon, and a missing topic should fail early.
    const budgetMs = Math.min(this.#settings.deliveryTimeoutMs, this.#cluster.options.requestTimeoutMs);
    try {
      const deadline = this.#io.deadlines.in(`find topic ${topic.name}`, budgetMs);
      this.#update(topic, await this.#cluster.retry(deadline, () => this.#lookUp(topic.name)));
      this.#addPending(topic);
    } catch (error) {
      this.#known.delete(topic.name);
      topic.pendingRecords.failAll(
        error instanceof KafkaError
          ? new KafkaError(error.error, error.message, { cause: error, retriable: error.retriable })
          : new KafkaError("UNKNOWN_SERVER_ERROR", `Cannot find topic "${topic.name}": ${String(error)}`, { cause: error }),
      );
    }
  }

  async #lookUp(name: string): Promise<TopicView> {
    const view = (await this.#cluster.topics([name], this.#io.deadlines.in("metadata", this.#cluster.options.requestTimeoutMs), true)).get(
      name,
    )!;
    if (view instanceof KafkaError) throw view;
    if (view.partitions.length === 0) throw new KafkaError("LEADER_NOT_AVAILABLE", `Cannot send to "${name}": it has no partitions yet`);
    return view;
  }

  #update(topic: Topic, view: TopicView): void {
    topic.update(view, this.#io.clock.mono());
  }
}
