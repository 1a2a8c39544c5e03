/**
 * Caches cluster metadata: brokers, the controller, and topics with their partition leaders. Concurrent lookups share one request. An older
 * leader epoch never replaces a newer one (KIP-320).
 */
import type { Deadline, Deadlines } from "../io/mod.ts";
import { type Draft, type Infer, type Metadata, ZERO_UUID } from "../protocol/mod.ts";
import { expectNoError, failureOf, inTime, KafkaError } from "./errors.ts";
import type { ClusterNode, PartitionView, TopicView } from "./types.ts";

/** Maximum number of cached topics. The least recently loaded is removed first. */
const TOPICS_MAX = 20_000;

type Reply = Infer<typeof Metadata.response>;
type TopicRow = Reply["topics"][number];
export type SendMetadataRequest = (request: Draft<typeof Metadata.request>, deadline: Deadline) => Promise<Reply>;
type TopicResults = ReadonlyMap<string, TopicView | KafkaError>;

interface CachedTopic {
  view: TopicView;
  /** Monotonic time at which the metadata arrived. Set to -Infinity to force a reload. */
  loadedAt: number;
  /** Number of the latest request that returned this topic id. */
  readonly requestNumber: number;
}

/** Queued and in-flight requests for topic metadata. There is one instance for requests that allow auto-creation, and one for the rest. */
interface TopicLookups {
  /** The metadata request that will be sent at the end of this event-loop turn, or null if none is queued. */
  next: { readonly names: Set<string>; readonly results: Promise<TopicResults> } | null;
  readonly inFlight: Map<string, Promise<TopicResults>>;
}

export interface MetadataContext {
  readonly deadlines: Deadlines;
  mono(): number;
  readonly maxAgeMs: number;
  readonly requestTimeoutMs: number;
}

export class MetadataCache {
  readonly #context: MetadataContext;
  readonly #sendRequest: SendMetadataRequest;
  readonly #topics = new Map<string, CachedTopic>();
  readonly #nodesById = new Map<number, ClusterNode>();
  #brokers: readonly ClusterNode[] = [];
  #clusterId: string | null = null;
  #controllerId = -1;
  #nodesLoadedAt = -Infinity;
  readonly #lookups: TopicLookups = { next: null, inFlight: new Map() };
  readonly #creatingLookups: TopicLookups = { next: null, inFlight: new Map() };
  #nodesInFlight: Promise<void> | null = null;
  #requestCount = 0;

  constructor(context: MetadataContext, sendRequest: SendMetadataRequest) {
    this.#context = context;
    this.#sendRequest = sendRequest;
  }

  /** Returns the cached broker without sending a request. */
  nodeById(id: number): ClusterNode | null {
    return this.#nodesById.get(id) ?? null;
  }

  get knownNodes(): readonly ClusterNode[] {
    return this.#brokers;
  }

  /** Adds a broker whose address was in the response to another API, for example FindCoordinator. */
  addNode(node: ClusterNode): void {
    const cached = this.#nodesById.get(node.id);
    if (cached?.host !== node.host || cached.port !== node.port) this.#nodesById.set(node.id, node);
  }

  async nodes(deadline: Deadline): Promise<readonly ClusterNode[]> {
    await this.#refreshNodes(deadline);
    return this.#brokers;
  }

  async clusterId(deadline: Deadline): Promise<string | null> {
    await this.#refreshNodes(deadline);
    return this.#clusterId;
  }

  /** Returns the controller's node id. @throws {KafkaError} `NOT_CONTROLLER` (retriable) if the cluster has no controller. */
  async controller(deadline: Deadline): Promise<number> {
    await this.#refreshNodes(deadline);
    if (this.#controllerId >= 0) return this.#controllerId;
    this.forgetNodes();
    throw new KafkaError("NOT_CONTROLLER", "Cannot find the controller: the cluster has none at the moment");
  }

  forgetNodes(): void {
    this.#nodesLoadedAt = -Infinity;
  }

  forgetTopic(name: string): void {
    const cached = this.#topics.get(name);
    if (cached !== undefined) cached.loadedAt = -Infinity;
    // Later lookups must not share the requests in flight, whose responses may be as old as the cached data.
    this.#lookups.inFlight.delete(name);
    this.#creatingLookups.inFlight.delete(name);
  }

  hintLeader(topic: Pick<TopicView, "name" | "topicId">, partition: number, leader: number, leaderEpoch: number): void {
    const cached = this.#topics.get(topic.name);
    // Ignore a late hint for a deleted topic. Its high epoch would make the metadata of the new topic look out of date.
    if (cached === undefined || cached.view.topicId !== topic.topicId) return;
    const at = cached.view.partitions.findIndex((view) => view.partition === partition);
    const old = cached.view.partitions[at];
    if (old === undefined || leaderEpoch <= old.leaderEpoch) return;
    cached.view = { ...cached.view, partitions: cached.view.partitions.with(at, { ...old, leader, leaderEpoch }) };
  }

  async topics(names: readonly string[], deadline: Deadline, allowAutoCreate: boolean): Promise<TopicResults> {
    const found = new Map<string, TopicView | KafkaError>();
    const missing: string[] = [];
    const freshFrom = this.#context.mono() - this.#context.maxAgeMs;
    for (const name of new Set(names)) {
      const cached = this.#topics.get(name);
      if (cached !== undefined && cached.loadedAt >= freshFrom) found.set(name, cached.view);
      else missing.push(name);
    }
    if (missing.length === 0) return found;
    const results = await inTime(this.#context.deadlines, deadline, "get metadata", this.#lookUp(missing, allowAutoCreate));
    for (const name of missing) found.set(name, results.get(name) ?? failureOf("UNKNOWN_TOPIC_OR_PARTITION", `find topic "${name}"`));
    return found;
  }

  async allTopics(deadline: Deadline): Promise<readonly TopicView[]> {
    const views = (await this.#load({ topics: null, allowAutoTopicCreation: false }, deadline)).values();
    return [...views].filter((view): view is TopicView => !(view instanceof KafkaError));
  }

  async #lookUp(names: readonly string[], allowAutoCreate: boolean): Promise<TopicResults> {
    const lookups = allowAutoCreate ? this.#creatingLookups : this.#lookups;
    const requests = new Set<Promise<TopicResults>>();
    for (const name of names) requests.add(lookups.inFlight.get(name) ?? this.#join(lookups, name, allowAutoCreate));
    const parts = await Promise.all(requests);
    return parts.length === 1 ? parts[0]! : new Map(parts.flatMap((part) => [...part]));
  }

  /**
   * Adds the topic to the metadata request that is sent at the end of this event-loop turn. Several callers share the request, so it uses
   * its own timeout rather than any caller's deadline.
   */
  #join(lookups: TopicLookups, name: string, allowAutoCreate: boolean): Promise<TopicResults> {
    const { names, results } = lookups.next ??= this.#nextRequest(lookups, allowAutoCreate);
    names.add(name);
    lookups.inFlight.set(name, results);
    return results;
  }

  #nextRequest(lookups: TopicLookups, allowAutoTopicCreation: boolean): NonNullable<TopicLookups["next"]> {
    const names = new Set<string>();
    const results = Promise.resolve().then(async () => {
      lookups.next = null;
      const topics = [...names].map((name) => ({ name, topicId: ZERO_UUID }));
      try {
        return await this.#load({ topics, allowAutoTopicCreation }, this.#requestDeadline());
      } finally {
        for (const name of names) if (lookups.inFlight.get(name) === results) lookups.inFlight.delete(name);
      }
    });
    return { names, results };
  }

  #requestDeadline(): Deadline {
    return this.#context.deadlines.in("metadata", this.#context.requestTimeoutMs);
  }

  async #refreshNodes(deadline: Deadline): Promise<void> {
    if (this.#nodesLoadedAt >= this.#context.mono() - this.#context.maxAgeMs) return;
    this.#nodesInFlight ??= this.#load({ topics: [], allowAutoTopicCreation: false }, this.#requestDeadline())
      .then(() => {}).finally(() => this.#nodesInFlight = null);
    await inTime(this.#context.deadlines, deadline, "get metadata", this.#nodesInFlight);
  }

  /** Sends a request and updates the cache with its response. */
  async #load(request: Draft<typeof Metadata.request>, deadline: Deadline): Promise<TopicResults> {
    const requestNumber = ++this.#requestCount;
    const reply = await this.#sendRequest(request, deadline);
    expectNoError(reply.errorCode, "get metadata");
    this.#updateNodes(reply);
    const results = new Map<string, TopicView | KafkaError>();
    for (const row of reply.topics) {
      if (row.name === null) continue; // Cannot happen: only responses to requests by topic id have rows without a name.
      results.set(
        row.name,
        row.errorCode === 0 ? this.#updateTopic(row, row.name, requestNumber) : this.#removeTopic(row.name, row.errorCode),
      );
    }
    return results;
  }

  #updateNodes({ brokers, clusterId, controllerId }: Reply): void {
    this.#brokers = brokers.map(({ nodeId, host, port, rack }) => ({ id: nodeId, host, port, rack }));
    this.#nodesById.clear();
    for (const node of this.#brokers) this.#nodesById.set(node.id, node);
    this.#clusterId = clusterId;
    this.#controllerId = controllerId;
    this.#nodesLoadedAt = this.#context.mono();
  }

  #removeTopic(name: string, code: number): KafkaError {
    this.#topics.delete(name);
    return failureOf(code, `find topic "${name}"`);
  }

  #updateTopic(row: TopicRow, name: string, requestNumber: number): TopicView {
    const { view: old, requestNumber: oldNumber = 0 } = this.#topics.get(name) ?? {};
    const isSameTopic = old !== undefined && old.topicId === row.topicId;
    // Topic ids have no order, so trust the later request. A consumer would take the id of a deleted topic for yet another new topic.
    if (old !== undefined && !isSameTopic && requestNumber < oldNumber) return old;
    const partitions = row.partitions.map((one): PartitionView => {
      const { partitionIndex: partition, leaderId: leader, leaderEpoch, replicaNodes: replicas, isrNodes: isr } = one;
      const before = isSameTopic ? old.partitions[partition] : undefined;
      const isOlder = before?.partition === partition && leaderEpoch >= 0 && leaderEpoch < before.leaderEpoch;
      const offline = one.offlineReplicas.length > 0 ? { offlineReplicas: one.offlineReplicas } : null;
      return isOlder ? before : { partition, leader, leaderEpoch, replicas, isr, ...offline };
    }).sort((a, b) => a.partition - b.partition);
    const view: TopicView = { name, topicId: row.topicId ?? ZERO_UUID, isInternal: row.isInternal, partitions };
    this.#topics.delete(name); // Delete the topic first, so that `set` adds it at the end of the eviction order.
    this.#topics.set(name, { view, loadedAt: this.#context.mono(), requestNumber: Math.max(requestNumber, oldNumber) });
    if (this.#topics.size > TOPICS_MAX) this.#topics.delete(this.#topics.keys().next().value!);
    return view;
  }
}
