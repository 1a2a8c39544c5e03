/** A group coordinator with simulated time, whose writes become durable when the test says so. */
import {
  type CoordinatorSettings,
  coordinatorSettings,
  Groups,
  MarkerWriter,
  Transactions,
  transactionSettings,
} from "../../../lib/coordinator/mod.ts";
import { NodeSettings } from "../../../lib/config/mod.ts";
import type { Controller } from "../../../lib/controller/types.ts";
import type { Deadline, Io } from "../../../lib/io/mod.ts";
import { OFFSETS_TOPIC, producerId } from "../../../lib/protocol/mod.ts";
import { ReplicaSet } from "../../../lib/replication/mod.ts";
import type { MetadataDelta, MetadataImage, PartitionImage, TopicImage } from "../../../lib/state/metadata/image.ts";
import type { Storage } from "../../../lib/storage/types.ts";
import { BROKER, settle } from "../broker/handlers/broker_setup.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";
import { type MemoryLog, MemoryStorage } from "../../support/replication/memory_log.ts";
import { metadataDelta, metadataImage, topicImage } from "../replication/metadata.ts";
import { NODE, SETTINGS, timeOnly } from "../../support/replication/partition_setup.ts";

export const PARTITIONS = 4;

export class TestNode {
  readonly time = new ManualTime();
  readonly log: { readonly event: string; readonly properties: Readonly<Record<string, unknown>> }[] = [];
  /** Reasons with which the node has stopped. */
  readonly fatal: string[] = [];
  storage = new MemoryStorage();
  topics: TopicImage[];
  /** Number of `createTopics` calls. They wait for `created` if it is set. */
  creations = 0;
  created: Promise<void> | null = null;
  /** Reason why `createTopics` refuses. Null if it succeeds. */
  refusal: string | null = null;
  groups!: Groups;
  markers!: MarkerWriter;
  transactions!: Transactions;
  replicaSet!: ReplicaSet;
  /** Listeners for metadata changes, in order. */
  #listeners: ((delta: MetadataDelta, image: MetadataImage) => void)[] = [];
  readonly #settings: Partial<CoordinatorSettings>;
  #drawn = 0;
  #producerIds = 100;

  constructor(topics: readonly TopicImage[] = [], settings: Partial<CoordinatorSettings> = {}) {
    this.topics = [...topics];
    this.#settings = settings;
    this.#start();
  }

  get image(): MetadataImage {
    return metadataImage(this.topics, [BROKER]);
  }

  get io(): Io {
    const bytes = (length: number) => new Uint8Array(length).fill(++this.#drawn);
    const fatal = (_: number, why: string) => void this.fatal.push(why);
    return Object.assign(timeOnly(this.time), { random: () => ({ float: () => 0.5, bytes }), fatal });
  }

  get controller(): Controller {
    const image = () => this.image;
    return {
      get image() {
        return image();
      },
      onApplied: (listener: (delta: MetadataDelta, image: MetadataImage) => void) => {
        this.#listeners.push(listener);
        return { cancel: () => this.#listeners = this.#listeners.filter((each) => each !== listener) };
      },
      current: async () => true,
      nextProducerId: async () => producerId(this.#producerIds++),
      createTopics: async ([topic]: readonly { readonly name: string; readonly partitions: number }[]) => {
        this.creations++;
        await this.created;
        if (this.refusal !== null) return [{ ok: false, error: "POLICY_VIOLATION", message: this.refusal }];
        return [{ ok: true, value: this.create(topicImage(topic!.name, 900, topic!.partitions)) }];
      },
    } as unknown as Controller;
  }

  create(topic: TopicImage): TopicImage {
    this.topics.push(topic);
    this.#apply(metadataDelta({ topicsCreated: [topic] }));
    return topic;
  }

  /** Changes all partitions of a topic in one step, as a snapshot of the metadata does. */
  change(name: string, changes: Partial<PartitionImage>): void {
    const known = this.topics.find((topic) => topic.name === name)!;
    const topic = { ...known, partitions: known.partitions.map((partition) => ({ ...partition, ...changes })) };
    this.topics = this.topics.map((each) => each === known ? topic : each);
    this.#apply(metadataDelta({ topicsChanged: [topic] }));
  }

  delete(topic: TopicImage): void {
    this.topics = this.topics.filter(({ name }) => name !== topic.name);
    this.#apply(metadataDelta({ topicsDeleted: [topic] }));
  }

  /** Returns the log that stores the group. */
  logOf(groupId: string): MemoryLog {
    const topic = this.topics.find(({ name }) => name === OFFSETS_TOPIC)!;
    return this.storage.log(topic.topicId, this.groups.partitionFor(groupId))!;
  }

  /** Runs all pending work, and makes every write durable. */
  async settle(): Promise<void> {
    for (let i = 0; i < 4; i++) {
      await settle();
      this.storage.sync();
      this.time.advance(0);
    }
    await settle();
  }

  /** Simulates a crash: data that is not durable is lost. */
  restart(): void {
    const survived = new MemoryStorage();
    for (const [key, log] of this.storage.byId) survived.byId.set(key, log.recovered());
    this.groups.close();
    this.transactions.close();
    this.#listeners = [];
    this.storage = survived;
    this.#start();
  }

  deadline(ms = 60_000): Deadline {
    return this.time.deadlines.in("test", ms);
  }

  #start(): void {
    const storage = this.storage as unknown as Storage;
    this.replicaSet = new ReplicaSet({ io: this.io, nodeId: NODE, storage, settingsOf: () => SETTINGS, warn: () => {} });
    // Without a registration of an earlier process, the node may lead at once.
    this.replicaSet.start(metadataImage(this.topics, []));
    this.#listeners.push((delta, image) => this.replicaSet.apply(delta, image));
    this.groups = new Groups({
      nodeId: NODE,
      io: this.io,
      controller: this.controller,
      partitions: this.replicaSet,
      settings: { ...coordinatorSettings(new NodeSettings().values), offsetsTopicPartitions: PARTITIONS, ...this.#settings },
      log: (_level, event, properties = {}) => this.log.push({ event, properties }),
    });
    this.markers = new MarkerWriter({ io: this.io, controller: this.controller, partitions: this.replicaSet, groups: this.groups });
    this.transactions = new Transactions({
      io: this.io,
      nodeId: NODE,
      controller: this.controller,
      partitions: this.replicaSet,
      settings: transactionSettings(new NodeSettings().values),
      writer: this.markers,
      remote: null,
      log: (_level, event, properties = {}) => this.log.push({ event, properties }),
    });
  }

  #apply(delta: MetadataDelta): void {
    for (const listener of this.#listeners) listener(delta, this.image);
  }
}

/** Returns a JoinGroup request of an old client, which needs no separate request for its id. */
export function joining(groupId: string, clientId: string, memberId = "") {
  return {
    groupId,
    memberId,
    instanceId: null,
    clientId,
    clientHost: "/127.0.0.1",
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    protocolType: "consumer",
    protocols: [{ name: "range", metadata: new Uint8Array([0, 0, 0, 0, 0, 0]) }],
    requireKnownMemberId: false,
    canSkipAssignment: true,
  } as const;
}
