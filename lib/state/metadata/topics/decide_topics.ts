/** Handles CreateTopics, DeleteTopics and CreatePartitions with Kafka's checks. */
import { type NodeId, nodeId, SCHEMAS_TOPIC, type Uuid, ZERO_UUID } from "../../../protocol/mod.ts";
import type { Decision } from "../../machine.ts";
import { isActive } from "../nodes/decide_brokers.ts";
import { done, type PartitionsToAdd, refused, type Result, type TopicKey, type TopicToCreate } from "../commands.ts";
import { ConfigBudget, configBytesOf } from "../configs/config_budget.ts";
import type { PartitionImage, TopicImage } from "../image.ts";
import { pinRecords } from "../partitions/pins.ts";
import { newPartition, Placement, withEligibleReplicas } from "../partitions/placement.ts";
import { targetReplicas } from "../partitions/moves.ts";
import { deletionProblem, growthProblem, isProtectedTopic, protectedConfigsProblem } from "./protected_topics.ts";
import type { MetadataRecord } from "../encoding/records.ts";
import { type MetadataRules, minInSyncOf, PARTITIONS_PER_REQUEST_MAX } from "../rules.ts";
import type { MetadataState } from "../state.ts";
import { growsWithCluster, isInternalTopic, RESERVED_TOPIC, topicNameProblem } from "./topic_name.ts";

type Rows = Decision<MetadataRecord, readonly Result<TopicImage>[]>;
type Placed = Result<readonly PartitionImage[]>;

export function createTopics(
  state: MetadataState,
  topics: readonly TopicToCreate[],
  rules: MetadataRules,
  voters: readonly NodeId[],
): Rows {
  // A restored topic may have grown in several requests.
  const planned = new PlannedTopics(state, rules, topics.some(({ restore }) => restore !== undefined) ? Infinity : undefined);
  const budget = new ConfigBudget(state.configBytes);
  // Returns whether the first attempt of a repeated request has created the topic, and the topic was deleted since. It must not be created
  // again, because brokers delete the logs of this topic id.
  const wasDeleted = ({ topicId }: { readonly topicId: Uuid }) => state.deletedTopics.has(topicId);
  const rows = topics.map((topic): Result<TopicImage> => {
    const present = state.topicById(topic.topicId);
    if (present !== null) return done(present); // An earlier attempt has created the topic.
    const isDeleted = wasDeleted(topic);
    const problem = isDeleted ? null : nameRefusal(state, topic.name) ?? planned.nameRefusal(topic.name);
    if (problem !== null) return problem;
    const configs = initialConfigs(state, topic, rules);
    if (!configs.ok) return configs;
    const partitions = topic.assignments.length > 0 ? manual(state, topic) : automatic(state, topic, rules, planned, voters);
    if (!partitions.ok) return partitions;
    // Groups and transactions need their internal topics, even if other settings have used up the limit.
    const addedBytes = isInternalTopic(topic.name) ? 0 : configBytesOf(topic.name, configs.value);
    const limit = limitRefusal(topic.name, partitions.value.length, partitions.value.length, planned, rules) ??
      budget.take(`Cannot create "${topic.name}"`, topic.name, configs.value, addedBytes);
    if (limit !== null) return limit;
    const { name, topicId, leaderEpoch = 0 } = topic;
    if (!isDeleted) planned.add(name, partitions.value.length);
    const withEpochs = partitions.value.map((partition) => ({ ...partition, leaderEpoch }));
    const placed = withEligibleReplicas(withEpochs, minInSyncOf(state, configs.value, rules));
    return done({ name, topicId, internal: isInternalTopic(name), partitions: placed, configs: configs.value });
  });
  const created = rows.flatMap((row) => row.ok && state.topicById(row.value.topicId) === null && !wasDeleted(row.value) ? [row.value] : []);
  const byHand = new Set(topics.filter(({ assignments }) => assignments.length > 0).map(({ topicId }) => topicId));
  const restores = new Map(topics.map(({ topicId, restore }) => [topicId, restore]));
  const records = created.flatMap((topic): MetadataRecord[] => {
    const [{ topicId }, restore] = [topic, restores.get(topic.topicId)];
    return [{ type: "topicCreated", topic }, ...restore === undefined ? [] : [{ type: "topicRestoreChanged", topicId, restore } as const]];
  });
  return { records: [...records, ...pinRecords(state, created.filter(({ topicId }) => byHand.has(topicId)))], reply: rows };
}

/** Returns the topic that a deletion names, or the error for a topic that does not exist. */
export function topicToDelete(state: MetadataState, key: TopicKey): Result<TopicImage> {
  const topic = "topicId" in key ? state.topicById(key.topicId) : state.topics.get(key.name) ?? null;
  if (topic !== null) return done(topic);
  return "topicId" in key
    ? refused("UNKNOWN_TOPIC_ID", `Cannot delete the topic with id ${key.topicId}: it does not exist`)
    : refused("UNKNOWN_TOPIC_OR_PARTITION", `Cannot delete "${key.name}": it does not exist`);
}

export function deleteTopics(state: MetadataState, topics: readonly TopicKey[], isRetry = false): Rows {
  const deleted = new Set<string>();
  const rows = topics.map((key): Result<TopicImage> => {
    const byId = "topicId" in key;
    const found = topicToDelete(state, key);
    const knownId = byId ? undefined : key.knownId;
    const isReplaced = found.ok && knownId !== undefined && found.value.topicId !== knownId;
    const isGone = !found.ok || isReplaced;
    if (isRetry && isGone) {
      return done({
        name: byId ? "" : key.name,
        topicId: byId ? key.topicId : knownId ?? ZERO_UUID,
        internal: false,
        partitions: [],
        configs: new Map(),
      });
    }
    if (!found.ok) return found;
    const topic = found.value;
    if (deleted.has(topic.name)) return refused("INVALID_REQUEST", `Cannot delete "${topic.name}": the request names it more than once`);
    const problem = deletionProblem(topic);
    if (problem !== null) return refused("POLICY_VIOLATION", problem);
    deleted.add(topic.name);
    return done(topic);
  });
  const records = [...deleted].map((name): MetadataRecord => ({ type: "topicDeleted", topicId: state.topics.get(name)!.topicId }));
  return { records, reply: rows };
}

export function createPartitions(
  state: MetadataState,
  requests: readonly PartitionsToAdd[],
  rules: MetadataRules,
  isRetry = false,
): Rows {
  const planned = new PlannedTopics(state, rules);
  const records: MetadataRecord[] = [];
  const rows = requests.map((request): Result<TopicImage> => {
    const present = state.topics.get(request.topic);
    if (isRetry && present?.partitions.length === request.totalCount) return done(present);
    const added = partitionsToAdd(state, request, rules, planned);
    if (!added.ok) return added;
    const topic = state.topics.get(request.topic)!;
    planned.add(topic.name, added.value.length);
    const partitions = withEligibleReplicas(added.value, minInSyncOf(state, topic.configs, rules));
    records.push({ type: "partitionsAdded", topicId: topic.topicId, partitions });
    if (request.assignments !== null) records.push(...pinRecords(state, [topic]));
    return done({ ...topic, partitions: [...topic.partitions, ...partitions] });
  });
  return { records, reply: rows };
}

function partitionsToAdd(state: MetadataState, request: PartitionsToAdd, rules: MetadataRules, planned: PlannedTopics): Placed {
  const { totalCount, assignments } = request;
  const cannot = `Cannot add partitions to "${request.topic}"`;
  const topic = state.topics.get(request.topic);
  if (topic === undefined) return refused("UNKNOWN_TOPIC_OR_PARTITION", `${cannot}: it does not exist`);
  if (planned.has(topic.name)) return refused("INVALID_REQUEST", `${cannot}: the request names it more than once`);
  const current = topic.partitions.length;
  const count = totalCount - current;
  if (count === 0) return refused("INVALID_PARTITIONS", `${cannot}: it already has ${current} partition(s)`);
  if (count < 0) {
    return refused("INVALID_PARTITIONS", `${cannot}: it has ${current} partition(s), ${totalCount} is not more`);
  }
  const problem = growthProblem(topic.name);
  if (problem !== null) return refused("INVALID_PARTITIONS", problem);
  const limit = limitRefusal(topic.name, totalCount, count, planned, rules);
  if (limit !== null) return limit;
  const replicationFactor = targetReplicas(topic.partitions[0]!).length;
  if (assignments === null) {
    const tooFew = factorRefusal(planned.placement, replicationFactor, cannot);
    if (tooFew !== null) return tooFew;
    const placed = planned.placement.place(topic.partitions, count, replicationFactor);
    return done(placed.map((replicas, at) => newPartition(current + at, replicas, state.brokers)));
  }
  if (assignments.length !== count) {
    return refused("INVALID_REPLICA_ASSIGNMENT", `${cannot}: ${count} assignment(s) are needed, the request has ${assignments.length}`);
  }
  const rows = assignments.map((replicas, at) => ({ partition: current + at, replicas }));
  return assigned(state, rows, cannot, replicationFactor);
}

/** Tracks the topics and partitions accepted so far in one request, so that later items of the request are checked against them. */
class PlannedTopics {
  readonly #names = new Set<string>();
  readonly #folded = new Map<string, string>();
  #added = 0;
  readonly placement: Placement;

  constructor(readonly state: MetadataState, readonly rules: MetadataRules, readonly addedMax = PARTITIONS_PER_REQUEST_MAX) {
    this.placement = new Placement(state);
  }

  get partitions(): number {
    return this.state.partitionCount + this.#added;
  }
  get added(): number {
    return this.#added;
  }
  has(name: string): boolean {
    return this.#names.has(name);
  }
  add(name: string, partitions: number): void {
    this.#names.add(name);
    this.#folded.set(name.replaceAll(".", "_"), name);
    this.#added += partitions;
  }
  nameRefusal(name: string): Result<never> | null {
    if (this.#names.has(name)) return refused("INVALID_REQUEST", `Cannot create "${name}": the request names it more than once`);
    const other = this.#folded.get(name.replaceAll(".", "_"));
    return other === undefined ? null : collision(name, other);
  }
}

function nameRefusal(state: MetadataState, name: string): Result<never> | null {
  const problem = topicNameProblem(name);
  if (problem !== null) return refused("INVALID_TOPIC_EXCEPTION", problem);
  if (name === RESERVED_TOPIC) return refused("INVALID_REQUEST", `Cannot create "${name}": the name is reserved for the metadata`);
  if (state.topics.has(name)) return refused("TOPIC_ALREADY_EXISTS", `Cannot create "${name}": it already exists`);
  const other = state.collidingTopic(name);
  return other === null ? null : collision(name, other);
}

const collision = (name: string, other: string): Result<never> =>
  refused(
    "INVALID_TOPIC_EXCEPTION",
    `Cannot create "${name}": it differs from "${other}" only in "." and "_", which collide in metric names`,
  );

function initialConfigs(state: MetadataState, topic: TopicToCreate, rules: MetadataRules): Result<ReadonlyMap<string, string>> {
  const cannot = `Cannot create "${topic.name}"`;
  const configs = new Map<string, string>(isProtectedTopic(topic.name) ? [["cleanup.policy", "compact"]] : []);
  for (const { name, value } of topic.configs) {
    if (value === null) return refused("INVALID_CONFIG", `${cannot}: setting "${name}" has no value`);
    const problem = rules.checkConfig("topic", name, value);
    if (problem !== null) return refused("INVALID_CONFIG", problem);
    configs.set(name, value);
  }
  // A restore must succeed, also in a cluster with other defaults.
  const conflict = topic.restore === undefined ? rules.checkChange?.(state, "topic", topic.name, configs) : null;
  const problem = rules.checkConfigs("topic", configs) ?? conflict ?? protectedConfigsProblem(topic.name, configs);
  return problem === null ? done(configs) : refused("INVALID_CONFIG", problem);
}

function automatic(
  state: MetadataState,
  topic: TopicToCreate,
  rules: MetadataRules,
  planned: PlannedTopics,
  voters: readonly NodeId[],
): Placed {
  const cannot = `Cannot create "${topic.name}"`;
  const { partitions, replicationFactor } = topic;
  if (replicationFactor < -1 || replicationFactor === 0) {
    return refused(
      "INVALID_REPLICATION_FACTOR",
      `${cannot}: replication factor is ${replicationFactor}, it must be above 0, or -1 for the default`,
    );
  }
  if (partitions < -1 || partitions === 0) {
    return refused("INVALID_PARTITIONS", `${cannot}: number of partitions is ${partitions}, it must be above 0, or -1 for the default`);
  }
  const wanted = replicationFactor === -1 ? rules.defaultReplicationFactor : replicationFactor;
  // Internal topics are created with as many replicas as there are brokers. The missing ones are added when more brokers register.
  // But the founders of a new cluster count before they register. Otherwise one disk could have the only copy of a record.
  const brokerCount = planned.placement.brokers.length;
  const awaited = voters.filter((id) => !state.brokers.has(id) && state.nodes.get(id)?.isBroker !== false).length;
  const factor = growsWithCluster(topic.name) ? Math.min(wanted, Math.max(1, brokerCount, Math.min(3, brokerCount + awaited))) : wanted;
  const count = partitions !== -1 ? partitions : topic.name === SCHEMAS_TOPIC ? 1 : rules.defaultPartitions;
  const limit = factorRefusal(planned.placement, factor, cannot) ?? limitRefusal(topic.name, count, count, planned, rules);
  if (limit !== null) return limit; // Check this first: the number of partitions may be in the billions.
  const placed = planned.placement.place([], count, factor);
  return done(placed.map((replicas, partition) => newPartition(partition, replicas, state.brokers)));
}

function manual(state: MetadataState, topic: TopicToCreate): Placed {
  const cannot = `Cannot create "${topic.name}"`;
  if (topic.replicationFactor !== -1) {
    return refused("INVALID_REQUEST", `${cannot}: replicas are assigned manually, so the replication factor must be -1`);
  }
  if (topic.partitions !== -1) {
    return refused("INVALID_REQUEST", `${cannot}: replicas are assigned manually, so the number of partitions must be -1`);
  }
  const rows = [...topic.assignments].sort((a, b) => a.partition - b.partition);
  for (const [at, { partition }] of rows.entries()) {
    if (partition === at) continue;
    const why = partition === rows[at - 1]?.partition ? `partition ${partition} occurs twice` : `partition ${at} is missing`;
    return refused("INVALID_REPLICA_ASSIGNMENT", `${cannot}: the assignment must cover 0 to ${rows.length - 1}, ${why}`);
  }
  return assigned(state, rows, cannot, rows[0]!.replicas.length);
}

function assigned(
  state: MetadataState,
  rows: readonly { readonly partition: number; readonly replicas: readonly number[] }[],
  cannot: string,
  replicationFactor: number,
): Placed {
  for (const { partition, replicas } of rows) {
    const why = assignmentProblem(state, replicas, replicationFactor);
    if (why !== null) return refused("INVALID_REPLICA_ASSIGNMENT", `${cannot}: the assignment of partition ${partition} ${why}`);
  }
  return done(rows.map(({ partition, replicas }) => newPartition(partition, replicas.map(nodeId), state.brokers)));
}

function assignmentProblem(state: MetadataState, replicas: readonly number[], replicationFactor: number): string | null {
  if (replicas.length === 0) return "names no broker";
  if (new Set(replicas).size !== replicas.length) return "names a broker twice";
  const unknown = replicas.find((id) => !state.brokers.has(id as NodeId));
  if (unknown !== undefined) return `names broker ${unknown}, which is not registered`;
  if (!replicas.some((id) => isActive(state, id as NodeId))) return "names only brokers that do not respond";
  if (replicas.length !== replicationFactor) return `has ${replicas.length} replica(s), the others have ${replicationFactor}`;
  return null;
}

function limitRefusal(topic: string, total: number, added: number, planned: PlannedTopics, rules: MetadataRules): Result<never> | null {
  const cannot = `Cannot create ${added} partition(s) of "${topic}"`;
  if (topic === SCHEMAS_TOPIC && total > 1) return refused("INVALID_PARTITIONS", `${cannot}: the schema registry needs exactly one`);
  if (planned.added + added > planned.addedMax) {
    return refused(
      "POLICY_VIOLATION",
      `${cannot}: a request can create at most ${PARTITIONS_PER_REQUEST_MAX} partitions, use several requests`,
    );
  }
  if (total > rules.partitionsPerTopicMax) {
    return refused("INVALID_PARTITIONS", `${cannot}: ${total} exceed the limit of ${rules.partitionsPerTopicMax} for a topic`);
  }
  if (planned.partitions + added > rules.partitionsPerClusterMax) {
    return refused(
      "POLICY_VIOLATION",
      `${cannot}: the cluster has ${planned.partitions} of at most ${rules.partitionsPerClusterMax} partitions`,
    );
  }
  return null;
}

/** Refuses if there are fewer than `factor` brokers, or if all are fenced. Fenced ones count, so that topics can be created during an outage. */
function factorRefusal({ brokers }: Placement, factor: number, cannot: string): Result<never> | null {
  const count = brokers.some(({ fenced }) => !fenced) ? brokers.length : 0;
  if (factor <= count) return null;
  return refused("INVALID_REPLICATION_FACTOR", `${cannot}: replication factor is ${factor}, the number of available brokers is ${count}`);
}
