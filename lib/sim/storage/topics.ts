/** The topics of a run, with the expected content of each partition. They remain when the simulated process restarts. */
import type { TopicConfig } from "../../config/mod.ts";
import { type NodeId, nodeId, type Uuid, ZERO_UUID } from "../../protocol/mod.ts";
import type { MetadataImage, TopicImage } from "../../state/metadata/image.ts";
import { AccessState } from "../../state/mod.ts";
import { RetentionLimits } from "./limits.ts";
import { PartitionModel } from "./partition_model.ts";
import { type Knobs, NODE_ID, topicConfig } from "./settings.ts";

const OTHER_NODE_ID = 2;

export class TopicModel {
  readonly topicId: Uuid;
  readonly name: string;
  readonly config: TopicConfig;
  readonly partitions: readonly PartitionModel[];
  /** True if the simulated node follows this topic's partitions, false if it leads them. */
  readonly isFollowed: boolean;
  /** True if this node had earlier logs of the same partitions. */
  readonly isReassigned: boolean;

  constructor(name: string, number: number, knobs: Knobs, wall: () => number | null, topicId?: Uuid) {
    this.name = name;
    this.isReassigned = topicId !== undefined;
    this.topicId = topicId ?? `${String(number).padStart(21, "T")}A` as Uuid;
    this.config = topicConfig(knobs);
    this.isFollowed = knobs["followed"] === 1;
    const limits = new RetentionLimits(this.config.log, wall);
    this.partitions = Array.from(
      { length: knobs["partitions"] ?? 1 },
      (_, partition) => new PartitionModel(`${name}-${partition} (${number})`, limits, this.isFollowed),
    );
  }

  image(leaderEpoch: number): TopicImage {
    const self = nodeId(NODE_ID);
    const replicas: NodeId[] = this.isFollowed ? [nodeId(OTHER_NODE_ID), self] : [self];
    const partitions = this.partitions.map((_, partition) => ({
      partition,
      leader: replicas[0]!,
      leaderEpoch,
      partitionEpoch: 0,
      uncleanEpoch: 0,
      replicas,
      isr: replicas,
      elr: [],
    }));
    return { name: this.name, topicId: this.topicId, internal: false, partitions, configs: new Map() };
  }
}

export class Topics {
  readonly #topics = new Map<string, TopicModel>();
  readonly #deleted = new Set<Uuid>();
  readonly #wall: () => number | null;
  #created = 0;

  /** @param wall returns the simulated machine's wall-clock time, or null in runs where that clock can jump. */
  constructor(wall: () => number | null) {
    this.#wall = wall;
  }

  /** Creates a topic. Replaces an existing topic with the same name. @param topicId the id of that topic, to replace only its logs. */
  create(name: string, knobs: Knobs, topicId?: Uuid): TopicModel {
    const topic = new TopicModel(name, ++this.#created, knobs, this.#wall, topicId);
    const replaced = this.#topics.get(name);
    if (replaced !== undefined && !topic.isReassigned) this.#deleted.add(replaced.topicId);
    this.#topics.set(name, topic);
    return topic;
  }

  byName(name: string): TopicModel {
    return this.#topics.get(name)!;
  }
  all(): Iterable<TopicModel> {
    return this.#topics.values();
  }

  image(leaderEpoch: number): MetadataImage {
    const images = [...this.#topics.values()].map((topic) => topic.image(leaderEpoch));
    return {
      index: 1,
      clusterId: ZERO_UUID,
      originId: ZERO_UUID,
      nodes: new Map(),
      brokers: new Map(),
      topics: new Map(images.map((topic) => [topic.name, topic])),
      topicById: (id) => images.find((topic) => topic.topicId === id) ?? null,
      deletedTopics: this.#deleted,
      terms: [],
      oldCopyWitnesses: new Set(),
      leaving: new Set(),
      pinned: new Set(),
      configs: () => new Map(),
      configured: () => [],
      features: new Map(),
      access: new AccessState(),
      bucket: null,
      partitionCount: images.reduce((sum, { partitions }) => sum + partitions.length, 0),
    };
  }
}
