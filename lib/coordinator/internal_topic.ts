/**
 * The internal topics in which coordinators store their state: `__consumer_offsets` and `__transaction_state`. A topic is created when a
 * client first requests its coordinator or its metadata.
 */
import type { Controller } from "../controller/types.ts";
import type { Deadline } from "../io/mod.ts";
import type { KafkaErrorName } from "../protocol/errors.ts";
import type { TopicImage } from "../state/metadata/image.ts";
import type { Log } from "../telemetry/mod.ts";
import { partitionFor } from "./partition_for.ts";

/** Settings with which an internal topic is created. */
export interface InternalTopicSettings {
  readonly partitions: number;
  /** Number of replicas, or -1 for the broker's default. */
  readonly replicationFactor: number;
  readonly configs: readonly { readonly name: string; readonly value: string }[];
}

export class InternalTopic {
  readonly name: string;
  readonly #controller: Controller;
  readonly #settings: () => InternalTopicSettings;
  readonly #log: Log;
  /** Text that is logged if the topic cannot be created, for example "Transactions do not work". */
  readonly #consequence: string;
  #creating: Promise<KafkaErrorName> | null = null;
  /** Reason of the last logged failure. Clients retry often, so the same reason is logged once. */
  #loggedReason = "";

  constructor(name: string, controller: Controller, settings: () => InternalTopicSettings, log: Log, consequence: string) {
    this.name = name;
    this.#controller = controller;
    this.#settings = settings;
    this.#log = log;
    this.#consequence = consequence;
  }

  /** Null if the topic does not exist yet. */
  get image(): TopicImage | null {
    return this.#controller.image.topics.get(this.name) ?? null;
  }

  /** The number of partitions, or the configured number if the topic does not exist yet. */
  get partitionCount(): number {
    return this.image?.partitions.length ?? this.#settings().partitions;
  }

  /** Returns the partition that stores the state of a group or transactional id. */
  partitionFor(key: string): number {
    return partitionFor(key, this.partitionCount);
  }

  /** Creates the topic if necessary. Concurrent callers share one request. Returns NONE if the topic exists. */
  async ensure(deadline: Deadline): Promise<KafkaErrorName> {
    if (this.image !== null) return "NONE";
    this.#creating ??= this.#create(deadline).finally(() => this.#creating = null);
    return this.#creating;
  }

  async #create(deadline: Deadline): Promise<KafkaErrorName> {
    const [row] = await this.#controller.createTopics([{ name: this.name, assignments: [], ...this.#settings() }], false, deadline);
    if (row === undefined || row.ok || row.error === "TOPIC_ALREADY_EXISTS") return "NONE";
    if (row.message !== this.#loggedReason) {
      this.#loggedReason = row.message;
      this.#log("error", `Cannot create an internal topic. ${this.#consequence}`, { topic: this.name, reason: row.message });
    }
    // After this error, clients try again.
    return "COORDINATOR_NOT_AVAILABLE";
  }
}
