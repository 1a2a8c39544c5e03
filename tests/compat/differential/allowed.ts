/** Accepted differences between the responses of Barnabas and Apache Kafka 4.4.0, with their reasons. */
import type { Difference } from "./compare.ts";

export interface Allowed {
  /** Matches the name that `compare` gives to the field. */
  readonly where: RegExp;
  readonly reason: string;
  readonly kafka?: RegExp;
  readonly barnabas?: RegExp;
}

const NOTHING = /^(null|"")$/;
const ABSENT = /^absent$/;
const TEXT = /^"<text>"$/;
const ERROR_TEXT = "docs/decisions/14_answers_unlike_kafkas.md: Barnabas explains the error, Kafka leaves the message empty";
const SETTINGS = "docs/decisions/07_settings.md";
const GROUPS = "docs/decisions/13_groups_and_features.md";
const UNLIKE = "docs/decisions/14_answers_unlike_kafkas.md";
const SHARE = "docs/decisions/84_share_groups.md";
/** Ends of the names of the group settings that accept more values than in Kafka. */
const WIDER = "(delivery.count.limit|partition.max.record.locks|record.lock.duration.ms)";
const KAFKA_FAILS = "Kafka has an internal error (UNKNOWN_SERVER_ERROR, or no response)";

/** API keys that only Kafka lists in ApiVersions. */
const NOT_SERVED: readonly (readonly [keys: readonly number[], feature: string])[] = [
  [[83, 84, 85, 86, 87], "state of share groups, requested only by brokers"],
  [[88, 93], "members and topologies of streams groups"],
  [[94], "UnregisterController, because UnregisterBroker removes any node"],
];

export const ALLOWED: readonly Allowed[] = [
  // ── supported APIs ──
  ...NOT_SERVED.map(([keys, feature]): Allowed => ({
    where: new RegExp(`^ApiVersions .* apiKeys key (${keys.join("|")})$`),
    barnabas: ABSENT,
    reason: `not supported: ${feature}`,
  })),
  { where: /^ApiVersions .* (supported|finalized)Features \S+$/, barnabas: ABSENT, reason: GROUPS },
  { where: /^ApiVersions .* (supported|finalized)Features .*barnabas\.version$/, reason: "docs/decisions/59_version_level.md" },
  {
    where: /^FindCoordinator .*: share/,
    reason: `${SHARE}: there is no share coordinator`,
  },
  { where: /^ListConfigResources .*types (4,)?8/, reason: `${UNLIKE}: there are no configurable loggers` },
  {
    where: /^DescribeConfigs .*type 8, loggers of this broker results 8:1 errorCode$/,
    reason: `${UNLIKE}: there are no configurable loggers`,
  },
  {
    where: /^DescribeQuorum v2: metadata log .* replicaDirectoryId$/,
    reason: "the voters can change, so they have directory ids. Kafka's have none with a static list",
  },
  {
    where: /^DescribeQuorum .* nodes \[1\] listeners (CONTROLLER|PLAINTEXT)$/,
    reason: "the node has no separate listener for controllers",
  },

  {
    where: /^Unserved key 18 .* apiKeys /,
    kafka: ABSENT,
    reason: "docs/decisions/01_unsupported_versions.md: the response lists all APIs",
  },

  // ── error messages ──
  {
    where: /^(Produce|CreatePartitions|DescribeConfigs|FindCoordinator) .* errorMessage$/,
    kafka: NOTHING,
    barnabas: TEXT,
    reason: ERROR_TEXT,
  },

  // ── settings ──
  {
    where: /^DescribeConfigs .*: broker( with synonyms)? results 4:1 configs \S+$/,
    barnabas: ABSENT,
    reason: `${SETTINGS}: settings of features that Barnabas does not have`,
  },
  {
    where: /^DescribeConfigs .*: broker( with synonyms)? results 4:1 configs \S+$/,
    kafka: ABSENT,
    reason: `${SETTINGS}: settings of features that Kafka does not have`,
  },
  {
    where: /^DescribeConfigs .*: broker.* configs (log\.dirs?|listeners|advertised\.listeners|listener\.security\.protocol\.map) /,
    reason: "each node has its own directory and addresses",
  },
  {
    where: /^DescribeConfigs .*: broker.* (controller\.quorum\.(voters|bootstrap\.servers)|process\.roles) (value|configSource|synonyms)/,
    reason: "a single node needs no list of voters and no roles",
  },
  {
    where: /^DescribeConfigs .*: broker.* replica\.selector\.class (value|synonyms)/,
    reason: "consumers read from their rack by default: docs/decisions/60_reads_from_followers.md",
  },
  {
    where:
      /^DescribeConfigs .*: broker.* (group\.(consumer\.)?max\.size|max\.connections\S*|max\.connection\.creation\.rate|queued\.max\.request\.bytes|log\.cleaner\.dedupe\.buffer\.size) (value|synonyms)/,
    reason: `${SETTINGS}: every queue has a maximum`,
  },
  {
    where:
      /^DescribeConfigs .*: broker.* (offsets\.topic\.replication\.factor|transaction\.state\.log\.(replication\.factor|min\.isr)|group\.initial\.rebalance\.delay\.ms) synonyms \S+ again 1 value$/,
    reason: `${SETTINGS}: different default`,
  },
  {
    where: /^DescribeConfigs .*: broker.* (num\.partitions|default\.replication\.factor) readOnly$/,
    kafka: /^true$/,
    reason: `${SETTINGS}: Barnabas can change it without a restart`,
  },
  {
    where:
      /^DescribeConfigs .*: broker.* (group\.consumer\.assignment\.interval\.ms|producer\.id\.expiration\.ms|max\.connections\S*|max\.connection\.creation\.rate|log\.cleaner\.dedupe\.buffer\.size) readOnly$/,
    kafka: /^false$/,
    reason: `${SETTINGS}: Barnabas needs a restart to change it`,
  },
  {
    where: /^DescribeConfigs .* results 2:\S+ configs (retention|segment|segment\.jitter|flush)\.ms synonyms log\.\S+\.ms$/,
    kafka: ABSENT,
    reason: `${SETTINGS}: a topic with a value of its own also lists the inherited one`,
  },
  {
    where: /^DescribeConfigs .* (node|broker)\.id synonyms \S+ again 1( value)?$/,
    reason: `${SETTINGS}: it has a default in Barnabas`,
  },
  {
    where: /^DescribeConfigs .*: broker.* configs (ssl|sasl|principal)\.\S+ readOnly$/,
    kafka: /^false$/,
    reason: `${SETTINGS}: settings of security cannot be changed through an API`,
  },
  {
    where:
      /^DescribeConfigs .*: broker.* configs (security\.inter\.broker\.protocol|controller\.listener\.names|inter\.broker\.listener\.name) (value|configSource|synonyms)/,
    barnabas: /^(""|5)$|"value":""/,
    reason: `${SETTINGS}: Barnabas needs no listener for the other nodes, so the default is empty`,
  },
  {
    where: /^DescribeConfigs .*: broker.* configs sasl\.enabled\.mechanisms (value|synonyms)/,
    kafka: /GSSAPI/,
    reason: `${SETTINGS}: Barnabas has no Kerberos`,
  },
  {
    where: /^DescribeConfigs .*: broker.* configs (ssl|sasl)\.\S+ (value|synonyms \S+)$/,
    kafka: /^(null|absent)$/,
    barnabas: /^""$|"value":(""|null),"source":5/,
    reason: `${SETTINGS}: the default is empty in Barnabas, and null in Kafka`,
  },
  {
    where: /^DescribeConfigs .*: broker.* configs \S+\.class configType$/,
    kafka: /^8$/,
    barnabas: /^2$/,
    reason: `${SETTINGS}: the name of a Java class is only text for Barnabas`,
  },
  {
    where: /^DescribeConfigs .*: one of an unknown type results .* errorCode$/,
    kafka: /^42$/,
    reason: `${UNLIKE}: only the invalid resource fails`,
  },
  { where: /^(Incremental)?AlterConfigs .*: broker, unknown responses/, kafka: /^0$/, barnabas: /^42$/, reason: GROUPS },
  {
    where: /^IncrementalAlterConfigs .*: (client metrics, nonsense|interval\.ms|match|metrics) responses/,
    kafka: /^40$/,
    barnabas: /^42$/,
    reason: `${GROUPS}: one error code for invalid values of client metrics`,
  },
  {
    where: /^IncrementalAlterConfigs .*: streams\.rack\.aware\.assignment\.tags responses 32:value "delete,delete" errorCode$/,
    barnabas: /^0$/,
    reason: `${GROUPS}: a list of tags may repeat a tag`,
  },
  {
    where: /^CreateTopics .*: internal\.segment\.bytes topics v(-|0 )/,
    kafka: /^0$/,
    barnabas: /^40$/,
    reason: `${SETTINGS}: the minimum is 1`,
  },

  {
    where: /^CreateTopics .*: make setting-forms topics \S+ configs \S+ value$/,
    reason: `${SETTINGS}: CreateTopics returns the same value as DescribeConfigs`,
  },

  // ── features that are not in use ──
  { where: /^(Add|Remove)RaftVoter .*: of another cluster errorMessage$/, reason: "each cluster has its own id" },
  {
    where: /^AlterPartitionReassignments .*: nothing errorMessage$/,
    kafka: NOTHING,
    barnabas: NOTHING,
    reason: "null and an empty string both mean no message",
  },
  {
    where: /^ElectLeaders .*: invalid type errorCode$/,
    kafka: /^0$/,
    barnabas: /^42$/,
    reason: `${UNLIKE}: an unknown election type is invalid`,
  },
  {
    where: /^ElectLeaders .*: all .* __share_group_state$/,
    barnabas: ABSENT,
    reason: `${SHARE}: there is no share coordinator`,
  },
  { where: /^(Consumer|Share|Streams)GroupDescribe .*: empty id .* errorMessage$/, kafka: NOTHING, reason: ERROR_TEXT },

  // ── metadata ──
  {
    where: /^Metadata .*: to create topics \S+ errorCode$/,
    kafka: /^3$/,
    barnabas: /^0$/,
    reason: `${UNLIKE}: an automatically created topic is in the same response; Kafka returns it from the next request on`,
  },
  { where: /^Metadata v1[23]: null name and zero id/, reason: KAFKA_FAILS },
  { where: /^DescribeTopicPartitions .*: bad name topics/, kafka: /^-1$|slash/, reason: KAFKA_FAILS },
  { where: /^IncrementalAlterConfigs .*operation 9/, kafka: /^-1$/, reason: KAFKA_FAILS },

  // ── records ──
  {
    where: /^Produce .*: (one partition twice|one topic in two rows) responses/,
    reason: `${UNLIKE}: all acknowledged records are written, and the response has the rows of the request`,
  },
  { where: /^Produce .*: compression 7/, kafka: /^-1$/, reason: `docs/decisions/03_batch_checks.md; ${KAFKA_FAILS}` },
  {
    where: /^Produce .*old epoch: epoch -1.* errorCode$/,
    kafka: /^47$/,
    barnabas: /^87$/,
    reason: `${UNLIKE}: a batch with a producer id and without an epoch is malformed`,
  },
  {
    where: /^Produce .*repeated.* logAppendTimeMs$/,
    kafka: /<now>/,
    barnabas: /^-1$/,
    reason: `${UNLIKE}: topics with timestamps of the producers have no append time, also for repeated batches`,
  },
  {
    where: /^Produce .*: repeated, forgotten: .* errorCode$/,
    kafka: /^45$/,
    barnabas: /^46$/,
    reason: `${UNLIKE}: a batch that was written long ago is a duplicate`,
  },
  { where: /^(Fetch|ListOffsets) .*: isolation level 9/, kafka: /^-1$/, reason: KAFKA_FAILS },
  { where: /^Fetch .*: maximum for two batches.* records$/, reason: `${UNLIKE}: a response contains only complete batches` },
  { where: /^Fetch .*: the same partition twice/, reason: `${UNLIKE}: the response has a row for each requested row` },
  {
    where: /^Fetch .*: as a follower/,
    reason: `${UNLIKE}: only the nodes of the cluster copy records, over connections of their own`,
  },
  {
    where: /^Fetch v1[368]: (out of range|an unknown topic).* responses/,
    reason: `${UNLIKE}: partitions of a topic are grouped in one row`,
  },
  { where: /^ListOffsets .*: -3 after all/, reason: `${UNLIKE}: Kafka returns the offset of a deleted record` },

  // ── transactions ──
  {
    where: /^Fetch .*: transactions, .* records$/,
    reason: "markers contain the time at which they were written, and the epoch of their coordinator (docs/decisions/27_abort_markers.md)",
  },
  {
    where: /^EndTxn v5: nothing, commit errorCode$/,
    kafka: /^48$/,
    barnabas: /^51$/,
    reason: `${UNLIKE}: a commit without records can be repeated once`,
  },
  { where: /^WriteTxnMarkers .*: old epoch/, kafka: /^-1$/, reason: KAFKA_FAILS },

  // ── groups ──
  {
    where: /^ConsumerGroupHeartbeat .* heartbeatIntervalMs$/,
    kafka: /^5000$/,
    barnabas: /^500$/,
    reason: "docs/decisions/05_group_machine.md: members that wait for partitions send heartbeats more often",
  },
  {
    where: /^JoinGroup .*: to a consumer group, replaces its last consumer (leader|skipAssignment|members .*)$/,
    reason: "the new classic group has a leader from the start, so that the leader notices new partitions of its topics",
  },
  {
    where: /^ConsumerGroup(Heartbeat|Describe) .* (member|group|assignment)Epoch$|^JoinGroup .*: to a consumer group.* generationId$/,
    reason: "the first epoch is 1, and changes between two assignments share one epoch",
  },
  {
    where: /^DeleteGroups .*what nobody joined/,
    reason: `${UNLIKE}: a join that only requested a member id creates no group`,
  },

  // ── share groups ──
  {
    where: /^DescribeConfigs .* configs share\.(delayed\.delivery\.enable|partition\.max\.waiting\.records|retry\.backoff\S+)$/,
    kafka: ABSENT,
    reason: `${SHARE}: Kafka has no back-off and no delay`,
  },
  {
    where: new RegExp(`^DescribeConfigs .*: broker.* group\\.share\\.(max\\.(size|share\\.sessions)|(min|max)\\.${WIDER}) value$`),
    reason: `${UNLIKE}: share groups have wider limits`,
  },
  {
    where: new RegExp(`^IncrementalAlterConfigs .*: share\\.${WIDER} responses 32:value "[ +]?\\d+ ?" errorCode$`),
    kafka: /^40$/,
    barnabas: /^0$/,
    reason: `${UNLIKE}: share groups have wider limits`,
  },
  {
    where: /^Share(GroupHeartbeat|Fetch|Acknowledge) .* (e|acknowledgeE)rrorMessage$/,
    kafka: NOTHING,
    barnabas: TEXT,
    reason: ERROR_TEXT,
  },
  {
    where: /^ShareGroup(Heartbeat|Describe) .* (member|group|assignment)Epoch$/,
    barnabas: /^\d+$/,
    reason: "an assignment needs no epoch of its own, and a member keeps its epoch until its assignment changes",
  },
  {
    where: /^ShareGroupHeartbeat v1: first .* assignment topicPartitions <id of (workers|more-work)>$/,
    kafka: ABSENT,
    reason: `${SHARE}: the first response has the partitions`,
  },
  { where: /^ShareGroupDescribe v1: another subscription .* subscribedTopicNames \[\d\]$/, reason: "Kafka has the order of a hash set" },
  {
    where: /^DescribeShareGroupOffsets v1: starts at the end .* (startOffset|lag)$/,
    kafka: /^-1$/,
    barnabas: /^[03]$/,
    reason: `${SHARE}: the start offset is fixed when the first member joins`,
  },
  {
    where: /^DescribeShareGroupOffsets v1: \S+, (at the end|after (the|all)|beyond the limit).* startOffset$/,
    reason: `${UNLIKE}: the start offset includes the last acknowledgement`,
  },
  { where: /^DescribeShareGroupOffsets v1: beyond the end .* lag$/, barnabas: /^0$/, reason: `${UNLIKE}: a lag is never negative` },
  {
    where: /^ShareFetch .* responses <id of \S+>$/,
    kafka: ABSENT,
    barnabas: /"errorCode":0,.*"acknowledgeErrorCode":0,.*"acquiredRecords":\[\]/,
    reason: `${UNLIKE}: each partition of the request has a row`,
  },
  { where: /^Share(Fetch|Acknowledge) .*, empty group errorCode$/, barnabas: /^42$/, reason: `${UNLIKE}: a group needs an id` },
  {
    where: /^Share(Fetch|Acknowledge) .* beyond the end .*rrorCode$/,
    kafka: /^42$/,
    barnabas: /^121$/,
    reason: `${UNLIKE}: one error for all records that the member does not hold`,
  },
  { where: /^ShareFetch .*, (unknown group|acquire mode 9) .*errorCode$/, kafka: /^-1$/, reason: KAFKA_FAILS },
  {
    where: /^ShareFetch v2: modes, (exactly 4|ranges of 5).* acquiredRecords (\[0\] lastOffset|\[1\])$/,
    reason: `${UNLIKE}: neighbouring records with the same delivery count are one range`,
  },
  {
    where: /^ShareFetch v2: locks, behind one slow record /,
    kafka: /^(""|absent)$/,
    reason: `${SHARE}: the limit counts records, not distance`,
  },
  {
    where: /^ShareFetch v2: read-(un)?committed, .* (records|acquiredRecords .*)$/,
    reason: `${UNLIKE}: markers and aborted batches are not sent`,
  },
  { where: /^Dead letters: .* headers trace$/, kafka: ABSENT, reason: `${UNLIKE}: a dead letter keeps the headers of its record` },
];

/** API versions for which the tests cannot get a successful response, or cannot get an error. All others are tested with both. */
export const ONE_SIDED: readonly (readonly [where: RegExp, reason: string])[] = [
  [/^Sasl\S+ v\d+ succeeded$/, "no listener has SASL"],
  [/^ApiVersions v[0-2] failed$/, "no request is invalid"],
  [/^(ListGroups|DescribeCluster v0|ListConfigResources v0|FindCoordinator v0).* failed$/, "no request is invalid"],
  [/^DescribeGroups v[0-5] failed$/, "an unknown group is returned as dead, without an error"],
  [/^DescribeLogDirs v\d failed$/, "unknown names are left out of the response"],
  [
    /^(DescribeAcls|(Create|Renew|Expire|Describe)DelegationToken|(Add|Remove)RaftVoter) v\d succeeded$/,
    "the default configuration does not support it",
  ],
  [/^UnregisterBroker v0 succeeded$/, "there is no other broker to remove"],
  [/^(ListPartitionReassignments|ListTransactions|DescribeShareGroupOffsets) v\d failed$/, "unknown names are left out of the response"],
  [/^OffsetFetch v[1-9] failed$/, "unknown topics have no offset, and topic ids exist only since v10"],
];

export interface Orderless {
  /** Matches the name that `compare` gives to the list, including ` order`. */
  readonly where: RegExp;
  readonly reason: string;
}

/** Lists whose order has no meaning. In Kafka it is random or that of a hash map, in Barnabas that of the request or of names. */
export const ORDERLESS: readonly Orderless[] = [
  {
    where: /^DeleteTopics .* responses order$/,
    reason: "Kafka shuffles them, to reveal nothing about topics that the client must not see",
  },
  { where: /^Describe(Configs|LogDirs) .* (configs|partitions) order$/, reason: "a hash map" },
  { where: /^Produce .* partitionResponses order$/, reason: "a hash map, then failed partitions" },
  { where: /^ListOffsets .* topics order$/, reason: "a hash map" },
  { where: /^Metadata .* topics order$/, reason: "existing topics, then unknown ones" },
  { where: /^ElectLeaders .*: all replicaElectionResults order$/, reason: "a hash map" },
  { where: /^CreatePartitions .* results order$/, reason: "topics that fail validation, then the others" },
  { where: /^(JoinGroup|DescribeGroups) .* members order$/, reason: "a hash map of random ids" },
  { where: /^(DescribeGroups|DeleteGroups|ListGroups) .* (groups|results) order$/, reason: "grouped by coordinator, each with a hash map" },
  { where: /^ShareGroupDescribe .* members order$/, reason: "a hash map" },
  { where: /^ApiVersions .*Features order$/, reason: "a hash map" },
  { where: /^(AddPartitionsToTxn|TxnOffsetCommit) .* order$/, reason: "failed partitions, then the others" },
  { where: /^DescribeTransactions .* topics order$/, reason: "a hash map" },
  { where: /^ListTransactions .* transactionStates order$/, reason: "a hash map" },
];

export function reasonFor(difference: Difference): Allowed | undefined {
  return ALLOWED.find(({ where, kafka, barnabas }) =>
    where.test(difference.where) && (kafka?.test(difference.kafka) ?? true) && (barnabas?.test(difference.barnabas) ?? true)
  );
}

export const isOrderless = ({ where }: Difference): boolean => ORDERLESS.some((list) => list.where.test(where));
