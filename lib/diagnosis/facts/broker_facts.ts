/** Reads the facts of a started node from its modules. Waits for no other node, so that it also works without a majority. */
import type { KafkaServer, Readiness, Services } from "../../broker/mod.ts";
import { cleanupDefaults, formatAddress, isLoopback, type Listener, resolveTopicConfig } from "../../config/mod.ts";
import type { Feature } from "../../feature.ts";
import { effectiveMinInSync, type NodeId, OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from "../../protocol/mod.ts";
import { COMPARED_LOGS_MIN, isUnderReplicated, originalReplicas, type PartitionImage, type TopicImage } from "../../state/mod.ts";
import { DiskSpace } from "./disk_space.ts";
import {
  type BrokerFacts,
  type CertificateFacts,
  ELECTIONS_WINDOW_MS,
  EXAMPLES_MAX,
  IDLE_TRANSACTION_MS,
  type ImpairedPartitions,
  type InternalTopicFacts,
  type ListenerFacts,
  LONG_TRANSACTION_MS,
  type MetadataFacts,
  type PartitionProblem,
  type Sample,
  sampleOf,
  type TransactionFacts,
} from "./facts.ts";
import { idleTransactions } from "./idle_transactions.ts";
import { setAsideFacts } from "../findings/set_aside.ts";
import { settingFacts } from "./setting_facts.ts";

export interface BrokerParts {
  readonly services: Services;
  readonly server: KafkaServer;
  readonly readiness: Readiness;
  readonly features: readonly Feature[];
  readonly listeners: readonly Listener[];
  readonly certificates: () => readonly CertificateFacts[];
}

/** Maximum number of elections that a node remembers. */
const ELECTIONS_MAX = 100;
/** Maximum length of the lists in `TransactionFacts`. */
const TRANSACTIONS_MAX = 10_000;

export class BrokerFactsReader {
  readonly #parts: BrokerParts;
  readonly #disk: DiskSpace;
  /** Monotonic times of the latest elections of a Raft leader, oldest first. */
  #elections: readonly number[] = [];

  constructor(parts: BrokerParts) {
    const { controller, storage, io } = parts.services;
    this.#parts = parts;
    this.#disk = new DiskSpace(storage, io.deadlines);
    let { term } = controller.quorum();
    // Each new leader commits an entry.
    controller.onApplied(() => {
      const before = term;
      ({ term } = controller.quorum());
      if (term !== before) this.#elections = [...this.#elections, io.clock.mono()].slice(-ELECTIONS_MAX);
    });
  }

  async read(): Promise<BrokerFacts> {
    const { services, server, readiness, features } = this.#parts;
    const [disk, ...ofFeatures] = await Promise.all([this.#disk.look(), ...features.map((feature) => feature.facts?.())]);
    const { controller, storage, groups, transactions, io } = services;
    return {
      unready: readiness.reasons(),
      recentElections: this.#elections.filter((at) => io.clock.mono() - at < ELECTIONS_WINDOW_MS).length,
      snapshotFailure: controller.quorum().snapshotFailure,
      allowsFaults: services.settings.adminFaultsEnable,
      cleanupDefaults: controller.image.brokers.has(services.nodeId)
        ? Object.fromEntries(cleanupDefaults(services.nodeSettings))
        : undefined,
      disk: disk === null ? null : { totalBytes: disk.totalBytes, usableBytes: disk.usableBytes },
      logBytes: [...storage.logs()].reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      recentCommitMs: storage.stats.recentCommitMs,
      offlineReplicas: offlineReplicas(services),
      lostRecords: damagedRecords(services, "lost"),
      unrepairedRecords: damagedRecords(services, "waiting"),
      ...setAsideFacts(services),
      unloadableGroups: problemsIn(OFFSETS_TOPIC, groups.stats().loadFailures),
      unloadableTransactions: problemsIn(TRANSACTIONS_TOPIC, transactions.stats().loadFailures),
      transactions: { idle: idleFacts(services), ...coordinatedTransactions(services) },
      ...Object.assign({}, ...ofFeatures) as object,
      listeners: listenerFacts(this.#parts),
      certificates: this.#parts.certificates(),
      hasServedRecords: server.stats.apis.some(({ name, requests }) => (name === "Produce" || name === "Fetch") && requests.some(Boolean)),
      metadata: metadataFacts(services),
    };
  }
}

const problemsIn = (topic: string, causes: ReadonlyMap<number, string>): Sample<PartitionProblem> =>
  sampleOf([...causes].map(([partition, cause]) => ({ partition: `${topic}:${partition}`, cause })));

function offlineReplicas({ storage, controller }: Services): Sample<PartitionProblem> {
  return sampleOf([...storage.logs()].flatMap(({ topicId, partition, offlineReason: cause }) => {
    const topic = cause === null ? null : controller.image.topicById(topicId);
    return topic === null ? [] : [{ partition: `${topic.name}:${partition}`, cause: cause! }];
  }));
}

function damagedRecords({ storage, controller }: Services, wanted: "lost" | "waiting"): Sample<PartitionProblem> {
  const problems = new Map<string, PartitionProblem>();
  for (const { topicId, partition: index, offset, nextOffset, cause, state } of storage.damage.current) {
    const partition = `${controller.image.topicById(topicId)?.name ?? topicId}:${index}`;
    if (state === wanted && !problems.has(partition)) {
      problems.set(partition, { partition, cause: `offsets ${offset} to ${nextOffset - 1}: ${cause}` });
    }
  }
  return sampleOf([...problems.values()]);
}

function idleFacts(services: Services): TransactionFacts["idle"] {
  return idleTransactions(services, IDLE_TRANSACTION_MS).slice(0, TRANSACTIONS_MAX)
    .map(({ topic, partition, producerId }) => ({ partition: `${topic}:${partition}`, producerId }));
}

function coordinatedTransactions({ transactions, io }: Services): Omit<TransactionFacts, "idle"> {
  const now = io.clock.wall();
  const { error, transactions: all } = transactions.list();
  // The nodes read their facts at slightly different times. A partition may therefore still show a transaction that has just ended.
  const known = all.filter(({ stored }) => /^(?:Ongoing|Prepare)/.test(stored.state) || now - stored.updatedMs < IDLE_TRANSACTION_MS);
  const long = all.filter(({ stored }) => stored.state === "Ongoing" && now - stored.startedMs >= LONG_TRANSACTION_MS);
  return {
    knownProducers: error === "NONE" && known.length <= TRANSACTIONS_MAX ? known.map(({ stored }) => stored.producerId) : null,
    long: sampleOf(long.map(({ transactionalId }) => transactionalId)),
  };
}

function listenerFacts({ services: { controller, nodeId }, listeners }: BrokerParts): readonly ListenerFacts[] {
  const endpoints = controller.image.brokers.get(nodeId)?.endpoints ?? [];
  return listeners.filter(({ securityProtocol }) => securityProtocol === "PLAINTEXT").flatMap(({ name, host: bound, isForwarding }) =>
    endpoints.filter(({ listener }) => listener === name).map(({ host, port }) => (
      { name, address: formatAddress(host, port), isForwarding, mayBePublished: isLoopback(host) && !isLoopback(bound) }
    ))
  );
}

class Impaired {
  #count = 0;
  readonly #examples: string[] = [];
  readonly #electable: string[] = [];
  readonly #nodes = new Set<number>();

  add({ name }: TopicImage, { partition }: PartitionImage, waitsFor: readonly number[], isElectable = false): void {
    if (this.#count++ < EXAMPLES_MAX) this.#examples.push(`${name}:${partition}`);
    if (isElectable && this.#electable.length < EXAMPLES_MAX) this.#electable.push(`${name}:${partition}`);
    for (const node of waitsFor) this.#nodes.add(node);
  }

  get facts(): ImpairedPartitions {
    return { count: this.#count, examples: this.#examples, electable: this.#electable, nodes: [...this.#nodes].sort((a, b) => a - b) };
  }
}

function metadataFacts({ controller, settings }: Services): MetadataFacts {
  const { image } = controller;
  const [leaderless, lost, underMinInSync, underReplicated] = [new Impaired(), new Impaired(), new Impaired(), new Impaired()];
  // The topics of users come first, because they are the better examples.
  const topics = [...image.topics.values()].sort((a, b) => Number(a.internal) - Number(b.internal));
  for (const topic of topics) {
    const impaired = topic.partitions.filter((partition) => partition.leader === -1 || isUnderReplicated(partition));
    if (impaired.length === 0) continue;
    const minInSync = resolveTopicConfig(topic.configs, settings).minInsyncReplicas;
    for (const partition of impaired) {
      const { leader, replicas, isr, elr } = partition;
      const missing = originalReplicas(partition).filter((id) => !isr.includes(id));
      const isActive = (id: NodeId) => image.brokers.get(id)?.fenced === false;
      // A running replica that has crashed waits for a second eligible one. With two of them, the election is a matter of moments.
      const awaited = elr.every(isActive) ? elr : elr.filter((id) => !isActive(id));
      const isElectable = replicas.some(isActive) && elr.filter(isActive).length < COMPARED_LOGS_MIN;
      if (leader !== -1) {
        (isr.length < effectiveMinInSync(minInSync, partition) ? underMinInSync : underReplicated).add(topic, partition, missing);
      } else if (elr.length > 0) leaderless.add(topic, partition, awaited, isElectable);
      else lost.add(topic, partition, replicas, isElectable);
    }
  }
  const brokers = [...image.brokers.values()].sort((a, b) => a.id - b.id);
  return {
    index: image.index,
    clusterId: image.clusterId,
    voters: controller.quorum().voters.map(({ id }) => id),
    fenced: brokers.filter(({ fenced }) => fenced).map(({ id }) => id),
    leaderless: leaderless.facts,
    lost: lost.facts,
    underMinInSync: underMinInSync.facts,
    underReplicated: underReplicated.facts,
    ...settingFacts(image),
    bucketUrl: image.bucket?.isReadOnly ? undefined : image.bucket?.url,
    internalTopics: topics.filter(({ internal }) => internal).map(({ name, partitions }): InternalTopicFacts => {
      const { replicas } = partitions.reduce((fewest, next) => next.replicas.length < fewest.replicas.length ? next : fewest);
      return { name, replicaCount: replicas.length, otherBrokers: brokers.map(({ id }) => id).filter((id) => !replicas.includes(id)) };
    }),
  };
}
