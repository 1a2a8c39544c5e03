/**
 * Requests of every API that needs a permission. Tests give ACLs to names that start with `ok-`, and none to those with `other-`. Most
 * requests change nothing even if they are permitted, so that many users can send them to the same broker.
 */
import { type AnyApi, APIS, encodeBatch, type Layout, layoutOf, type Shape, type Uuid, ZERO_UUID } from "../../../lib/protocol/mod.ts";

export interface AclRequest {
  readonly what: string;
  readonly api: AnyApi;
  readonly version: number;
  readonly body: unknown;
}

/** APIs that need no ACL. The APIs of delegation tokens refuse every request. */
export const OPEN_APIS = /^(ApiVersions|Sasl\w+|\w+DelegationToken)$/;
/** Topics that must exist, with one partition each. */
export const TOPICS = ["ok-topic", "other-topic", "ok-doomed", "other-doomed"];

const NAMES = ["ok-topic", "other-topic", "ok-missing", "other-missing"];
const GROUPS = ["ok-group", "other-group", "ok-unused"];
const UNKNOWN_ID = "AAAAAAAAAAAAAAAAAAAQkg" as Uuid;
const PRODUCER = { transactionalId: "ok-unused", producerId: 4242, producerEpoch: 0 };
const MEMBER = { groupId: "ok-group", memberId: "stranger", generationId: 1 };
const ALL_ACLS = { resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 };
const OPERATIONS = { includeAuthorizedOperations: true, includeTopicAuthorizedOperations: true, includeClusterAuthorizedOperations: true };

/** A body has the fields of all versions. `since` is the first version for which it makes sense. */
type Row = readonly [api: string, what: string, body: object, since?: number];

/** Returns the requests for all versions. Those that delete topics come last. */
export function aclRequests(topicIds: ReadonlyMap<string, Uuid>): readonly AclRequest[] {
  const topics: Topics = (fields, names = NAMES) =>
    names.map((name) => ({ name, topic: name, topicName: name, topicId: topicIds.get(name) ?? UNKNOWN_ID, ...fields }));
  const rows = [...recordRows(topics), ...groupRows(topics), ...transactionRows(topics), ...clusterRows(topics), ...topicRows(topics)];
  return rows.flatMap(([name, what, body, since = 0]) => {
    const api = APIS.find((api) => api.name === name)!;
    const versions = Array.from({ length: api.maxVersion + 1 }, (_, version) => version).slice(Math.max(since, api.minVersion));
    return versions.map((version) => ({ what, api, version, body: completed(api, version, body) }));
  });
}

type Topics = (fields: object, names?: readonly string[]) => readonly object[];
/** Without the second missing topic, because both have the same id. */
const WITH_IDS = NAMES.slice(0, 3);

function recordRows(topics: Topics): readonly Row[] {
  const records = [{ key: null, value: new Uint8Array(1), timestamp: Date.now(), headers: [] }];
  const inTransaction = encodeBatch({ records, producerId: 4242, producerEpoch: 0, baseSequence: 0, transactional: true });
  const data = (batch: Uint8Array) => topics({ partitionData: [{ records: batch }] }, WITH_IDS);
  return [
    ["Produce", "plain", { acks: -1, topicData: data(encodeBatch({ records })) }],
    ["Produce", "in a transaction", { ...PRODUCER, acks: -1, topicData: data(inTransaction) }],
    ["Fetch", "topics", { topics: topics({ partitions: [{ partitionMaxBytes: 1 }] }, WITH_IDS) }],
    ["ListOffsets", "topics", { replicaId: -1, topics: topics({ partitions: [{ timestamp: -1 }] }) }],
    ["OffsetForLeaderEpoch", "topics", { topics: topics({ partitions: [{}] }) }],
    ["DeleteRecords", "topics", { topics: topics({ partitions: [{}] }) }],
    ["DescribeProducers", "topics", { topics: topics({ partitionIndexes: [0] }) }],
  ];
}

function groupRows(topics: Topics): readonly Row[] {
  const offsetsOf = (wanted: unknown) => ({
    groupId: "ok-group",
    topics: wanted,
    groups: GROUPS.map((groupId) => ({ groupId, topics: wanted })),
  });
  const modern = { ...MEMBER, memberEpoch: 5, groupId: "ok-modern" };
  const shared = { groupId: "ok-unused", memberId: "stranger" };
  return [
    ["FindCoordinator", "groups", { key: "ok-group", coordinatorKeys: GROUPS }],
    ["JoinGroup", "stranger", { ...MEMBER, sessionTimeoutMs: 10_000, protocolType: "consumer", protocols: [{ name: "range" }] }],
    ["SyncGroup", "stranger", { ...MEMBER, protocolType: "consumer", protocolName: "range" }],
    ["Heartbeat", "stranger", MEMBER],
    ["LeaveGroup", "stranger", { ...MEMBER, members: [MEMBER] }],
    ["ConsumerGroupHeartbeat", "one topic", { ...modern, subscribedTopicNames: ["ok-topic"] }],
    ["ConsumerGroupHeartbeat", "two topics", { ...modern, subscribedTopicNames: ["ok-topic", "other-topic"] }],
    ["ConsumerGroupDescribe", "groups", { ...OPERATIONS, groupIds: [...GROUPS, "ok-modern", "ok-greedy"] }],
    ["DescribeGroups", "groups", { ...OPERATIONS, groups: GROUPS }],
    ["ListGroups", "all", {}],
    ["OffsetFetch", "topics", offsetsOf(topics({ partitionIndexes: [0] }, WITH_IDS))],
    ["OffsetFetch", "all", offsetsOf(null), 2],
    ["OffsetCommit", "topics", { groupId: "ok-group", topics: topics({ partitions: [{}] }, WITH_IDS) }],
    ["OffsetDelete", "topics", { groupId: "ok-group", topics: topics({ partitions: [{}] }) }],
    ["DeleteGroups", "groups", { groupsNames: ["ok-unused", "other-group"] }],
    ["ShareGroupDescribe", "groups", { groupIds: GROUPS }],
    ["ShareGroupHeartbeat", "one topic", { ...shared, memberEpoch: 5, subscribedTopicNames: ["ok-topic"] }],
    ["ShareGroupHeartbeat", "two topics", { ...shared, memberEpoch: 5, subscribedTopicNames: ["ok-topic", "other-topic"] }],
    ["ShareFetch", "no session", { ...shared, shareSessionEpoch: 5 }],
    ["ShareAcknowledge", "no session", { ...shared, shareSessionEpoch: 5 }],
    ["AlterShareGroupOffsets", "consumer group", { groupId: "ok-group", topics: topics({ partitions: [{}] }, ["ok-topic"]) }],
    ["StreamsGroupDescribe", "groups", { groupIds: GROUPS }],
    ["DescribeShareGroupOffsets", "topics", offsetsOf(topics({ partitions: [0] }))],
    ["DeleteShareGroupOffsets", "topics", { groupId: "ok-unused", topics: topics({}, ["ok-topic"]) }],
  ];
}

function transactionRows(topics: Topics): readonly Row[] {
  const adding = (names: readonly string[]) => ({
    transactions: [{ ...PRODUCER, topics: topics({ partitions: [0] }, names) }],
    v3AndBelowTransactionalId: PRODUCER.transactionalId,
    v3AndBelowTopics: topics({ partitions: [0] }, names),
  });
  const ids = ["ok-open", "other-open", "ok-unused"];
  return [
    ["FindCoordinator", "transactions", { keyType: 1, key: "ok-open", coordinatorKeys: ids }, 1],
    ["InitProducerId", "idempotent", { transactionalId: null }],
    ["InitProducerId", "invalid timeout", { transactionalId: "ok-unused", transactionTimeoutMs: -1 }],
    ["AddPartitionsToTxn", "one topic", adding(["ok-topic"])],
    ["AddPartitionsToTxn", "two topics", adding(["ok-topic", "other-topic"])],
    ["AddOffsetsToTxn", "group", { ...PRODUCER, groupId: "ok-group" }],
    ["TxnOffsetCommit", "topics", { ...PRODUCER, groupId: "ok-group", topics: topics({ partitions: [{}] }, WITH_IDS) }],
    ["EndTxn", "unknown", PRODUCER],
    ["WriteTxnMarkers", "missing topic", { markers: [{ ...PRODUCER, topics: topics({ partitionIndexes: [0] }, ["ok-missing"]) }] }],
    ["DescribeTransactions", "ids", { transactionalIds: ids }],
    ["ListTransactions", "all", {}],
  ];
}

function clusterRows(topics: Topics): readonly Row[] {
  const acl = {
    resourceType: 2,
    resourceName: "x",
    resourcePatternType: 3,
    principal: "User:x",
    host: "*",
    operation: 3,
    permissionType: 3,
  };
  const resources = (fields: (setting: string) => object) => [
    ...NAMES.map((resourceName) => ({ resourceType: 2, resourceName, ...fields("retention.ms") })),
    ...GROUPS.map((resourceName) => ({ resourceType: 32, resourceName, ...fields("consumer.session.timeout.ms") })),
    // Kafka refuses an AlterConfigs request for all brokers without this setting.
    { resourceType: 4, resourceName: "", ...fields("min.insync.replicas") },
    { resourceType: 16, resourceName: "ok-metrics", ...fields("interval.ms") },
  ];
  const changes = { validateOnly: true, resources: resources((name) => ({ configs: [{ name, value: "50000" }] })) };
  const one = (fields: object) => topics(fields, ["ok-topic"]);
  return [
    ["DescribeCluster", "operations", OPERATIONS],
    ["DescribeConfigs", "resources", { resources: resources(() => ({ configurationKeys: ["none"] })) }],
    ["AlterConfigs", "resources", changes],
    ["IncrementalAlterConfigs", "resources", changes],
    ["ListConfigResources", "groups", { resourceTypes: [32] }],
    ["CreateAcls", "one", { creations: [acl] }],
    ["DescribeAcls", "one", { ...ALL_ACLS, principalFilter: "User:none" }],
    ["DeleteAcls", "one", { filters: [{ ...ALL_ACLS, principalFilter: "User:x" }] }],
    ["DescribeClientQuotas", "all", {}],
    ["AlterClientQuotas", "one", {
      validateOnly: true,
      entries: [{ entity: [{ entityType: "user", entityName: "x" }], ops: [{ key: "producer_byte_rate", value: 1024 }] }],
    }],
    ["DescribeUserScramCredentials", "one", { users: [{ name: "x" }] }],
    ["AlterUserScramCredentials", "one", { deletions: [{ name: "x", mechanism: 1 }] }],
    ["DescribeLogDirs", "none", { topics: [] }],
    ["AlterReplicaLogDirs", "unknown directory", { dirs: [{ path: "/none", topics: one({ partitions: [0] }) }] }],
    ["ElectLeaders", "preferred", { topicPartitions: one({ partitions: [0] }) }],
    ["AlterPartitionReassignments", "cancel", { topics: one({ partitions: [{ replicas: null }] }) }],
    ["ListPartitionReassignments", "all", { topics: null }],
    ["DescribeQuorum", "metadata", { topics: topics({ partitions: [{}] }, ["__cluster_metadata"]) }],
    ["UpdateFeatures", "unknown", { featureUpdates: [{ feature: "none", maxVersionLevel: 1 }] }],
    ["UnregisterBroker", "unknown", { brokerId: 99 }],
    ["AddRaftVoter", "invalid", { clusterId: null, voterId: -1 }],
    ["RemoveRaftVoter", "invalid", { clusterId: null, voterId: -1 }],
  ];
}

function topicRows(topics: Topics): readonly Row[] {
  const byName = { topicId: ZERO_UUID };
  const doomed = ["ok-doomed", "ok-missing", "other-missing"];
  return [
    ["Metadata", "all", { ...OPERATIONS, topics: null }, 1],
    ["Metadata", "names", { ...OPERATIONS, topics: topics(byName), allowAutoTopicCreation: false }, 4],
    ["Metadata", "ids", { ...OPERATIONS, topics: topics({ name: null }, WITH_IDS) }, 12],
    ["DescribeTopicPartitions", "all", { responsePartitionLimit: 1_000 }],
    ["DescribeTopicPartitions", "names", { topics: topics({}), responsePartitionLimit: 1_000 }],
    ["CreateTopics", "names", { topics: topics({ numPartitions: 1, replicationFactor: 1 }), validateOnly: true }],
    ["CreatePartitions", "names", { topics: topics({ count: 2, assignments: null }), validateOnly: true }],
    ["Metadata", "creation", { topics: topics(byName, ["ok-new", "other-new"]), allowAutoTopicCreation: true }],
    ["DeleteTopics", "ids", { topics: topics({ name: null }, ["other-doomed", "ok-missing"]) }, 6],
    ["DeleteTopics", "names", { topics: topics(byName, doomed), topicNames: doomed }],
  ];
}

/** Returns a request with the fields of `body` that the version has. The other fields are null, empty or the default. */
export const completed = (api: AnyApi, version: number, body: object): unknown => structOf(layoutOf(api.request, version), body);

function structOf({ slots }: Layout, given: object): object {
  const fields: Record<string, unknown> = { timeoutMs: 10_000, ...given };
  return Object.fromEntries(slots.map(({ name, present, shape, fallback }) => {
    const value = fields[name] === undefined && shape.nullable ? null : fields[name];
    return [name, !present || value === undefined ? fallback : valueOf(shape, value)];
  }));
}

function valueOf(shape: Shape, value: unknown): unknown {
  if (value === null) return null;
  if (shape.kind === "array") return (value as readonly unknown[]).map((item) => valueOf(shape.of, item));
  return shape.kind === "struct" ? structOf(shape.layout, value as object) : value;
}
