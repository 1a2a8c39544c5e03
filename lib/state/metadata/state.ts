/**
 * The in-memory cluster metadata. It changes only through `replay`, which never rejects a record. Topic, partition and broker objects are
 * immutable, so clones of the state can share them.
 */
import { type NodeId, type ProducerId, producerId, type Uuid, ZERO_UUID } from "../../protocol/mod.ts";
import { AccessState } from "../access/state.ts";
import { configBytesOf } from "./configs/config_budget.ts";
import { DeltaRecorder } from "./delta.ts";
import type {
  BrokerImage,
  BucketImage,
  ConfigResourceType,
  MetadataDelta,
  MetadataImage,
  NodeImage,
  PartitionImage,
  TermStart,
  TopicImage,
  TopicRestore,
} from "./image.ts";
import { TERMS_MAX } from "./image.ts";
import type { MetadataRecord } from "./encoding/records.ts";

/**
 * Maximum number of deleted topic ids to remember. If more topics are deleted while a node is down, some of their logs stay on its disk.
 */
const DELETED_TOPICS_MAX = 10_000;
const NO_CONFIGS: ReadonlyMap<string, string> = new Map();

export class MetadataState implements MetadataImage {
  index = 0;
  terms: readonly TermStart[] = [];
  oldCopyWitnesses: ReadonlySet<NodeId> = new Set();
  #clusterId: Uuid = ZERO_UUID;
  #originId: Uuid = ZERO_UUID;
  #nodes = new Map<NodeId, NodeImage>();
  #highestNodeId = -1;
  #brokers = new Map<NodeId, BrokerImage>();
  #leaving = new Set<NodeId>();
  #topics = new Map<string, TopicImage>();
  #pinned = new Set<Uuid>();
  #names = new Map<Uuid, string>();
  /** Ids of the most recently deleted topics, oldest first. */
  #deletedTopics = new Set<Uuid>();
  /** Topic names, keyed by the name with each `.` replaced by `_`. Detects topics whose metric names would collide. */
  #folded = new Map<string, string>();
  /** Config overrides, keyed by resource type and then by resource name. Excludes topics. Contains no empty maps. */
  #configs = new Map<ConfigResourceType, Map<string, ReadonlyMap<string, string>>>();
  #features = new Map<string, number>();
  #access = new AccessState();
  #bucket: BucketImage | null = null;
  #partitionCount = 0;
  #configBytes = 0;
  #nextProducerId: ProducerId = producerId(0);
  #brokerEpoch = 0;
  #delta = new DeltaRecorder();

  get clusterId(): Uuid {
    return this.#clusterId;
  }
  get originId(): Uuid {
    return this.#originId;
  }
  get nodes(): ReadonlyMap<NodeId, NodeImage> {
    return this.#nodes;
  }
  /** The highest id that was ever in `nodes`, or -1. A node that joins without an id gets the next one. */
  get highestNodeId(): number {
    return this.#highestNodeId;
  }
  get brokers(): ReadonlyMap<NodeId, BrokerImage> {
    return this.#brokers;
  }
  get leaving(): ReadonlySet<NodeId> {
    return this.#leaving;
  }
  get topics(): ReadonlyMap<string, TopicImage> {
    return this.#topics;
  }
  get pinned(): ReadonlySet<Uuid> {
    return this.#pinned;
  }
  get features(): ReadonlyMap<string, number> {
    return this.#features;
  }
  get access(): AccessState {
    return this.#access;
  }
  get bucket(): BucketImage | null {
    return this.#bucket;
  }
  get partitionCount(): number {
    return this.#partitionCount;
  }
  /** Total size of the config overrides of all resources, including topics. */
  get configBytes(): number {
    return this.#configBytes;
  }
  get deletedTopics(): ReadonlySet<Uuid> {
    return this.#deletedTopics;
  }
  /** Lowest producer id that is not reserved yet. */
  get nextProducerId(): ProducerId {
    return this.#nextProducerId;
  }
  /** The last assigned broker epoch. */
  get brokerEpoch(): number {
    return this.#brokerEpoch;
  }

  topicById(topicId: Uuid): TopicImage | null {
    const name = this.#names.get(topicId);
    return name === undefined ? null : this.#topics.get(name) ?? null;
  }
  configs(type: ConfigResourceType, name: string): ReadonlyMap<string, string> {
    if (type === "topic") return this.#topics.get(name)?.configs ?? NO_CONFIGS;
    return this.#configs.get(type)?.get(name) ?? NO_CONFIGS;
  }
  configured(type: ConfigResourceType): readonly string[] {
    if (type === "topic") return [...this.#topics.values()].filter((topic) => topic.configs.size > 0).map((topic) => topic.name);
    return [...this.#configs.get(type)?.keys() ?? []];
  }
  /** Returns another topic whose name differs from `name` only in `.` and `_`, or null. */
  collidingTopic(name: string): string | null {
    const other = this.#folded.get(fold(name));
    return other === undefined || other === name ? null : other;
  }

  replay(record: MetadataRecord): void {
    switch (record.type) {
      case "clusterCreated":
        this.#clusterId = record.clusterId;
        return;
      case "nodeListCreated":
        this.#originId = record.originId;
        return;
      case "nodeRegistered":
        this.#nodes.set(record.node.id, record.node);
        this.#highestNodeId = Math.max(this.#highestNodeId, record.node.id);
        return this.#delta.brokers();
      case "nodeRemoved":
        return this.#removeNode(record.id, record.brokerEpoch);
      case "brokerRegistered":
        this.#brokers.set(record.broker.id, record.broker);
        this.#brokerEpoch = Math.max(this.#brokerEpoch, record.broker.brokerEpoch);
        return this.#delta.brokers();
      case "brokerFenced":
        return this.#fence(record.id, record.fenced);
      case "nodeLeaving":
        if (record.isLeaving) this.#leaving.add(record.id);
        else this.#leaving.delete(record.id);
        return this.#delta.brokers();
      case "topicCreated":
        return this.#create(record.topic);
      case "topicPinned":
        if (record.isPinned) this.#pinned.add(record.topicId);
        else this.#pinned.delete(record.topicId);
        return;
      case "topicRestoreChanged":
        return this.#changeRestore(record.topicId, record.restore);
      case "tiersChanged":
        return this.#changeTiers(record);
      case "bucketChanged":
        this.#bucket = record.bucket;
        return;
      case "topicDeleted":
        return this.#delete(record.topicId);
      case "partitionsAdded":
        return this.#addPartitions(record.topicId, record.partitions);
      case "partitionsChanged":
        return this.#changePartitions(record.topicId, record.partitions);
      case "configsChanged":
        return this.#changeConfigs(record.resource, record.name, record.changes);
      case "producerIdsReserved":
        this.#nextProducerId = producerId(Math.max(this.#nextProducerId, record.next));
        return;
      case "featureSet":
        // Also stores level 0: a feature without a stored level has its largest one.
        this.#features.set(record.feature, record.level);
        return;
      case "aclChanged":
      case "credentialChanged":
      case "quotaChanged":
      case "firstUserCreated":
        return this.#access.replay(record);
      case "termBegun":
        this.terms = [...this.terms, record.start].slice(-TERMS_MAX);
        return;
      case "oldCopyWitnessed":
        this.oldCopyWitnesses = new Set(record.ids);
        return;
      case "stateCheckRequested":
      case "stateReported":
        return; // These records do not change the state.
    }
  }

  /** Returns the changes since the last call. */
  takeDelta(): MetadataDelta {
    return this.#delta.take();
  }

  /** Returns an independent copy. Records can be tried on the copy without changing this state. */
  clone(): MetadataState {
    const copy = new MetadataState();
    copy.index = this.index;
    copy.terms = this.terms;
    copy.oldCopyWitnesses = this.oldCopyWitnesses;
    copy.#clusterId = this.#clusterId;
    copy.#originId = this.#originId;
    copy.#nodes = new Map(this.#nodes);
    copy.#highestNodeId = this.#highestNodeId;
    copy.#brokers = new Map(this.#brokers);
    copy.#leaving = new Set(this.#leaving);
    copy.#topics = new Map(this.#topics);
    copy.#pinned = new Set(this.#pinned);
    copy.#names = new Map(this.#names);
    copy.#deletedTopics = new Set(this.#deletedTopics);
    copy.#folded = new Map(this.#folded);
    copy.#configs = new Map([...this.#configs].map(([type, byName]) => [type, new Map(byName)]));
    copy.#features = new Map(this.#features);
    copy.#access = this.#access.clone();
    copy.#bucket = this.#bucket;
    copy.#partitionCount = this.#partitionCount;
    copy.#configBytes = this.#configBytes;
    copy.#nextProducerId = this.#nextProducerId;
    copy.#brokerEpoch = this.#brokerEpoch;
    return copy;
  }

  #create(topic: TopicImage): void {
    this.#topics.set(topic.name, topic);
    this.#names.set(topic.topicId, topic.name);
    this.#folded.set(fold(topic.name), topic.name);
    this.#partitionCount += topic.partitions.length;
    this.#configBytes += configBytesOf(topic.name, topic.configs);
    this.#delta.created(topic);
  }

  #delete(topicId: Uuid): void {
    this.#deletedTopics.add(topicId);
    if (this.#deletedTopics.size > DELETED_TOPICS_MAX) {
      const [oldest] = this.#deletedTopics;
      this.#deletedTopics.delete(oldest!);
    }
    const topic = this.topicById(topicId);
    if (topic === null) return;
    this.#topics.delete(topic.name);
    this.#names.delete(topicId);
    this.#pinned.delete(topicId);
    this.#folded.delete(fold(topic.name));
    this.#partitionCount -= topic.partitions.length;
    this.#configBytes -= configBytesOf(topic.name, topic.configs);
    this.#delta.deleted(topic);
  }

  #addPartitions(topicId: Uuid, partitions: readonly PartitionImage[]): void {
    const topic = this.topicById(topicId);
    if (topic === null) return;
    this.#change({ ...topic, partitions: [...topic.partitions, ...partitions] });
    this.#partitionCount += partitions.length;
  }

  #changePartitions(topicId: Uuid, changed: readonly PartitionImage[]): void {
    const topic = this.topicById(topicId);
    if (topic === null) return;
    const partitions = [...topic.partitions];
    for (const partition of changed) if (partition.partition < partitions.length) partitions[partition.partition] = partition;
    this.#change({ ...topic, partitions });
  }

  #changeRestore(topicId: Uuid, restore: TopicRestore): void {
    const found = this.topicById(topicId);
    if (found === null) return;
    const { restore: _, ...topic } = found;
    const isFinished = restore.source === null && !restore.isUnconfirmed && restore.replicationFactor === 0;
    this.#change(isFinished ? topic : { ...topic, restore });
  }

  #changeTiers({ topicId, tiers: changes }: Extract<MetadataRecord, { readonly type: "tiersChanged" }>): void {
    const found = this.topicById(topicId);
    if (found === null) return;
    const { tiers: before, ...topic } = found;
    const tiers = new Map(before);
    for (const [partition, tier] of changes) {
      if (tier === null) tiers.delete(partition);
      else tiers.set(partition, tier);
    }
    this.#change(tiers.size === 0 ? topic : { ...topic, tiers });
  }

  #removeNode(id: NodeId, brokerEpoch: number): void {
    this.#nodes.delete(id);
    this.#brokers.delete(id);
    this.#leaving.delete(id);
    this.#highestNodeId = Math.max(this.#highestNodeId, id);
    this.#brokerEpoch = Math.max(this.#brokerEpoch, brokerEpoch);
    this.#delta.brokers();
  }

  #fence(id: NodeId, fenced: boolean): void {
    const broker = this.#brokers.get(id);
    if (broker === undefined) return;
    this.#brokers.set(id, { ...broker, fenced });
    this.#delta.brokers();
  }

  #changeConfigs(type: ConfigResourceType, name: string, changes: readonly (readonly [string, string | null])[]): void {
    const before = this.configs(type, name);
    const configs = new Map(before);
    for (const [key, value] of changes) {
      if (value === null) configs.delete(key);
      else configs.set(key, value);
    }
    if (type === "topic") {
      const topic = this.#topics.get(name);
      if (topic === undefined) return;
      this.#change({ ...topic, configs });
    } else {
      const byName = this.#configs.get(type) ?? new Map<string, ReadonlyMap<string, string>>();
      this.#configs.set(type, byName);
      if (configs.size === 0) byName.delete(name);
      else byName.set(name, configs);
    }
    this.#configBytes += configBytesOf(name, configs) - configBytesOf(name, before);
    this.#delta.configs(type, name);
  }

  #change(topic: TopicImage): void {
    this.#topics.set(topic.name, topic);
    this.#delta.changed(topic);
  }
}

const fold = (name: string): string => name.replaceAll(".", "_");
