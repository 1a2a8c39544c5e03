/**
 * Encoding of the metadata records. It uses Kafka's flexible format, so that tagged fields can be added without a new version. The ids are
 * stored on disk: never reuse the id of a removed record or field.
 */
import {
  array,
  bool,
  bytes,
  float64,
  int16,
  int32,
  int64,
  int8,
  message,
  nullable,
  string,
  tagged,
  uuid,
  ZERO_UUID,
} from "../../../protocol/mod.ts";

const stored = { versions: [0, 0], flexible: 0 } as const;

const partition = {
  partition: int32,
  leader: int32,
  leaderEpoch: int32,
  partitionEpoch: int32,
  replicas: array(int32),
  isr: array(int32),
  elr: tagged(0, 0, array(int32), []),
  uncleanEpoch: tagged(1, 0, int32, 0),
  neverInSync: tagged(2, 0, array(int32), []),
  adding: tagged(3, 0, array(int32), []),
  removing: tagged(4, 0, array(int32), []),
  doubtful: tagged(5, 0, array(int32), []),
} as const;

/** Schema of a Raft entry or snapshot: a list of records. A reader may skip a record of an unknown type only if `required` is false. */
export const entrySchema = message({
  name: "MetadataEntry",
  ...stored,
  fields: { records: array({ type: int16, version: int16, required: bool, body: bytes }) },
});

export const clusterCreated = message({ name: "ClusterCreated", ...stored, fields: { clusterId: uuid } });

export const brokerRegistered = message({
  name: "BrokerRegistered",
  ...stored,
  fields: {
    id: int32,
    rack: nullable(string),
    brokerEpoch: int64,
    fenced: bool,
    directoryId: tagged(0, 0, uuid, ZERO_UUID),
    endpoints: array({ listener: string, host: string, port: int32, securityProtocol: int8 }),
  },
});

export const brokerFenced = message({ name: "BrokerFenced", ...stored, fields: { id: int32, fenced: bool } });

export const topicPinned = message({ name: "TopicPinned", ...stored, fields: { topicId: uuid, isPinned: bool } });

export const nodeLeaving = message({ name: "NodeLeaving", ...stored, fields: { id: int32, isLeaving: bool } });

export const nodeRegistered = message({
  name: "NodeRegistered",
  ...stored,
  fields: { id: int32, host: string, port: int32, hasMoved: bool, isBroker: bool, mayVote: bool, directoryId: uuid },
});

export const nodeRemoved = message({ name: "NodeRemoved", ...stored, fields: { id: int32, brokerEpoch: int64 } });

export const nodeListCreated = message({ name: "NodeListCreated", ...stored, fields: { originId: uuid } });

const topic = {
  name: string,
  topicId: uuid,
  internal: bool,
  partitions: array(partition),
  configs: array({ key: string, value: string }),
} as const;

export const topicCreated = message({ name: "TopicCreated", ...stored, fields: topic });

export const topicDeleted = message({ name: "TopicDeleted", ...stored, fields: { topicId: uuid } });

export const partitionsAdded = message({ name: "PartitionsAdded", ...stored, fields: { topicId: uuid, partitions: array(partition) } });

export const partitionsChanged = message({ name: "PartitionsChanged", ...stored, fields: { topicId: uuid, partitions: array(partition) } });

export const configsChanged = message({
  name: "ConfigsChanged",
  ...stored,
  fields: { resource: int8, name: string, changes: array({ key: string, value: nullable(string) }) },
});

export const producerIdsReserved = message({ name: "ProducerIdsReserved", ...stored, fields: { next: int64 } });

export const termBegun = message({ name: "TermBegun", ...stored, fields: { index: int64, term: int64, id: int64, wallMs: int64 } });

export const oldCopyWitnessed = message({ name: "OldCopyWitnessed", ...stored, fields: { ids: array(int32) } });

export const stateCheckRequested = message({ name: "StateCheckRequested", ...stored, fields: {} });

export const stateReported = message({ name: "StateReported", ...stored, fields: { id: int32, index: int64, checksum: int64 } });

export const featureSet = message({ name: "FeatureSet", ...stored, fields: { feature: string, level: int16 } });

export const versionLevelSet = message({ name: "VersionLevelSet", ...stored, fields: { level: int16 } });

export const aclChanged = message({
  name: "AclChanged",
  ...stored,
  fields: {
    resourceType: int8,
    resourceName: string,
    patternType: int8,
    principal: string,
    host: string,
    operation: int8,
    permission: int8,
    isPresent: bool,
  },
});

/** Zero iterations remove the credential. */
export const credentialChanged = message({
  name: "CredentialChanged",
  ...stored,
  fields: { user: string, mechanism: int8, salt: string, iterations: int32, storedKey: string, serverKey: string },
});

/** Each list has one name, or null for the default, or is empty. A value of zero removes the quota. */
export const quotaChanged = message({
  name: "QuotaChanged",
  ...stored,
  fields: { user: array({ name: nullable(string) }), clientId: array({ name: nullable(string) }), key: int8, value: float64 },
});

export const firstUserCreated = message({ name: "FirstUserCreated", ...stored, fields: {} });

export const bucketChanged = message({
  name: "BucketChanged",
  ...stored,
  fields: {
    url: string,
    ownerId: uuid,
    isReadOnly: bool,
    isRestoring: bool,
    restoredManifest: int64,
    neededManifest: tagged(0, 0, int64, 0),
    neededChecksum: tagged(1, 0, int64, 0),
    announcedManifest: tagged(2, 0, int64, 0),
    announcedId: tagged(3, 0, int64, 0),
    isRescued: tagged(4, 0, bool, false),
    isAhead: tagged(5, 0, bool, false),
    offlineExpiryMs: tagged(6, 0, int64, 0),
  },
});

/** A `startOffset` of -1 ends the tiering of a partition. */
export const tiersChanged = message({
  name: "TiersChanged",
  ...stored,
  fields: { topicId: uuid, tiers: array({ partition: int32, startOffset: int64, checkedEpoch: int32 }) },
});

/** `source` has one item, or is empty. */
export const topicRestoreChanged = message({
  name: "TopicRestoreChanged",
  ...stored,
  fields: {
    topicId: uuid,
    source: array({ topicId: uuid, manifestNumber: int64, withDeletedRecords: bool }),
    isUnconfirmed: bool,
    replicationFactor: int32,
  },
});
