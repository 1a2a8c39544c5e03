/**
 * The records of the metadata log and their encoding. A record stores the outcome of a command, so replay needs no validation or settings.
 * Decoding fails on a record written by a newer version, unless that record is marked as optional.
 */
import {
  type Acl,
  ACL_OPERATIONS,
  decode,
  DecodeError,
  type Draft,
  encode,
  type Infer,
  type Message,
  type NodeId,
  nodeId,
  PATTERN_TYPES,
  PERMISSIONS,
  type ProducerId,
  producerId,
  Reader,
  RESOURCE_TYPES,
  type Uuid,
  Writer,
} from "../../../protocol/mod.ts";
import { type AccessRecord, QUOTA_KEYS, SCRAM_MECHANISMS } from "../../access/types.ts";
import {
  type BrokerImage,
  type BucketImage,
  type ConfigResourceType,
  type EndpointImage,
  lineageParts,
  type NodeImage,
  type PartitionImage,
  type PartitionTier,
  type TermStart,
  type TopicImage,
  type TopicRestore,
} from "../image.ts";
import * as schema from "./schemas.ts";
import { levelOfRecordId, VERSION_FEATURE, VERSION_LEVEL_MAX, VERSION_LEVELS } from "../version_level.ts";

export type MetadataRecord =
  | AccessRecord
  | { readonly type: "clusterCreated"; readonly clusterId: Uuid }
  | { readonly type: "nodeListCreated"; readonly originId: Uuid }
  /** Adds a node, or replaces its entry. */
  | { readonly type: "nodeRegistered"; readonly node: NodeImage }
  /** Removes a node and its broker. Has the last assigned broker epoch, because no remaining broker may have it. */
  | { readonly type: "nodeRemoved"; readonly id: NodeId; readonly brokerEpoch: number }
  | { readonly type: "brokerRegistered"; readonly broker: BrokerImage }
  | { readonly type: "brokerFenced"; readonly id: NodeId; readonly fenced: boolean }
  /** Starts or cancels the removal of a node. */
  | { readonly type: "nodeLeaving"; readonly id: NodeId; readonly isLeaving: boolean }
  | { readonly type: "topicCreated"; readonly topic: TopicImage }
  | { readonly type: "topicPinned"; readonly topicId: Uuid; readonly isPinned: boolean }
  | { readonly type: "topicRestoreChanged"; readonly topicId: Uuid; readonly restore: TopicRestore }
  /** Null ends the tiering of a partition. */
  | { readonly type: "tiersChanged"; readonly topicId: Uuid; readonly tiers: readonly (readonly [number, PartitionTier | null])[] }
  | { readonly type: "bucketChanged"; readonly bucket: BucketImage }
  | { readonly type: "topicDeleted"; readonly topicId: Uuid }
  | { readonly type: "partitionsAdded"; readonly topicId: Uuid; readonly partitions: readonly PartitionImage[] }
  /** The new state of existing partitions: their leaders, replicas and epochs. */
  | { readonly type: "partitionsChanged"; readonly topicId: Uuid; readonly partitions: readonly PartitionImage[] }
  /** Changes the config overrides of a resource, such as a topic or broker. A null value removes the override. */
  | {
    readonly type: "configsChanged";
    readonly resource: ConfigResourceType;
    readonly name: string;
    readonly changes: readonly (readonly [key: string, value: string | null])[];
  }
  /** Reserves producer ids. All ids below `next` are reserved. */
  | { readonly type: "producerIdsReserved"; readonly next: ProducerId }
  /** Sets the level of a feature. Level 0 disables the feature. */
  | { readonly type: "featureSet"; readonly feature: string; readonly level: number }
  | { readonly type: "termBegun"; readonly start: TermStart }
  /** The new value of `MetadataImage.oldCopyWitnesses`. */
  | { readonly type: "oldCopyWitnessed"; readonly ids: readonly NodeId[] }
  /** Requests a checksum of the state from each node. See `controller/quorum/state_check.ts`. */
  | { readonly type: "stateCheckRequested" }
  /** Checksum of a node's state after the entry `index`. */
  | { readonly type: "stateReported"; readonly id: NodeId; readonly index: number; readonly checksum: number };

/** The stored metadata is damaged or was written by a newer version. The node must not start. */
export class UnreadableMetadata extends Error {
  override readonly name = "UnreadableMetadata";
}

interface Codec {
  /** Number of the record type on disk. Never reuse the number of a removed type. */
  readonly id: number;
  /** The version that this build writes, and the newest that it can read. */
  readonly version: number;
  write(record: MetadataRecord, out: Writer): void;
  read(input: Reader, version: number): MetadataRecord;
}

function codec<Type extends MetadataRecord["type"], Read, Written>(
  id: number,
  message: Message<Read, Written>,
  toWire: (record: Extract<MetadataRecord, { readonly type: Type }>) => Written,
  fromWire: (wire: Read) => Extract<MetadataRecord, { readonly type: Type }>,
): Codec {
  return {
    id,
    version: message.maxVersion,
    write: (record, out) => encode(message, message.maxVersion, toWire(record as Extract<MetadataRecord, { readonly type: Type }>), out),
    read: (input, version) => fromWire(decode(message, version, input)),
  };
}

/** The index of a value in these lists is its code on disk. Add new values only at the end. */
const resources: readonly ConfigResourceType[] = ["topic", "broker", "group", "client-metrics"];
const protocols: readonly EndpointImage["securityProtocol"][] = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];

const codecs: Readonly<Record<MetadataRecord["type"], Codec>> = {
  clusterCreated: codec<"clusterCreated", Infer<typeof schema.clusterCreated>, Draft<typeof schema.clusterCreated>>(
    1,
    schema.clusterCreated,
    ({ clusterId }) => ({ clusterId }),
    ({ clusterId }) => ({ type: "clusterCreated", clusterId }),
  ),
  brokerRegistered: codec<"brokerRegistered", Infer<typeof schema.brokerRegistered>, Draft<typeof schema.brokerRegistered>>(
    2,
    schema.brokerRegistered,
    ({ broker }) => ({ ...broker, endpoints: broker.endpoints.map(endpointToWire) }),
    (wire) => ({
      type: "brokerRegistered",
      broker: { ...wire, id: nodeId(wire.id), endpoints: wire.endpoints.map(endpointFromWire) },
    }),
  ),
  nodeRegistered: codec<"nodeRegistered", Infer<typeof schema.nodeRegistered>, Draft<typeof schema.nodeRegistered>>(
    17,
    schema.nodeRegistered,
    ({ node }) => ({ ...node, ...node.address }),
    ({ id, host, port, ...wire }) => ({ type: "nodeRegistered", node: { ...wire, id: nodeId(id), address: { host, port } } }),
  ),
  nodeRemoved: codec<"nodeRemoved", Infer<typeof schema.nodeRemoved>, Draft<typeof schema.nodeRemoved>>(
    18,
    schema.nodeRemoved,
    ({ id, brokerEpoch }) => ({ id, brokerEpoch }),
    ({ id, brokerEpoch }) => ({ type: "nodeRemoved", id: nodeId(id), brokerEpoch }),
  ),
  nodeListCreated: codec<"nodeListCreated", Infer<typeof schema.nodeListCreated>, Draft<typeof schema.nodeListCreated>>(
    19,
    schema.nodeListCreated,
    ({ originId }) => ({ originId }),
    ({ originId }) => ({ type: "nodeListCreated", originId }),
  ),
  topicCreated: codec<"topicCreated", Infer<typeof schema.topicCreated>, Draft<typeof schema.topicCreated>>(
    3,
    schema.topicCreated,
    ({ topic }) => ({ ...topic, configs: [...topic.configs].sort(byKey).map(([key, value]) => ({ key, value })) }),
    (wire) => ({
      type: "topicCreated",
      topic: {
        ...wire,
        partitions: wire.partitions.map(partitionFromWire),
        configs: new Map(wire.configs.map(({ key, value }) => [key, value])),
      },
    }),
  ),
  topicDeleted: codec<"topicDeleted", Infer<typeof schema.topicDeleted>, Draft<typeof schema.topicDeleted>>(
    4,
    schema.topicDeleted,
    ({ topicId }) => ({ topicId }),
    ({ topicId }) => ({ type: "topicDeleted", topicId }),
  ),
  partitionsAdded: codec<"partitionsAdded", Infer<typeof schema.partitionsAdded>, Draft<typeof schema.partitionsAdded>>(
    5,
    schema.partitionsAdded,
    ({ topicId, partitions }) => ({ topicId, partitions }),
    (wire) => ({ type: "partitionsAdded", topicId: wire.topicId, partitions: wire.partitions.map(partitionFromWire) }),
  ),
  partitionsChanged: codec<"partitionsChanged", Infer<typeof schema.partitionsChanged>, Draft<typeof schema.partitionsChanged>>(
    9,
    schema.partitionsChanged,
    ({ topicId, partitions }) => ({ topicId, partitions }),
    (wire) => ({ type: "partitionsChanged", topicId: wire.topicId, partitions: wire.partitions.map(partitionFromWire) }),
  ),
  brokerFenced: codec<"brokerFenced", Infer<typeof schema.brokerFenced>, Draft<typeof schema.brokerFenced>>(
    10,
    schema.brokerFenced,
    ({ id, fenced }) => ({ id, fenced }),
    ({ id, fenced }) => ({ type: "brokerFenced", id: nodeId(id), fenced }),
  ),
  nodeLeaving: codec<"nodeLeaving", Infer<typeof schema.nodeLeaving>, Draft<typeof schema.nodeLeaving>>(
    21,
    schema.nodeLeaving,
    ({ id, isLeaving }) => ({ id, isLeaving }),
    ({ id, isLeaving }) => ({ type: "nodeLeaving", id: nodeId(id), isLeaving }),
  ),
  topicPinned: codec<"topicPinned", Infer<typeof schema.topicPinned>, Draft<typeof schema.topicPinned>>(
    22,
    schema.topicPinned,
    ({ topicId, isPinned }) => ({ topicId, isPinned }),
    ({ topicId, isPinned }) => ({ type: "topicPinned", topicId, isPinned }),
  ),
  bucketChanged: codec<"bucketChanged", Infer<typeof schema.bucketChanged>, Draft<typeof schema.bucketChanged>>(
    25,
    schema.bucketChanged,
    ({ bucket }) => bucket,
    (bucket) => ({ type: "bucketChanged", bucket }),
  ),
  topicRestoreChanged: codec<"topicRestoreChanged", Infer<typeof schema.topicRestoreChanged>, Draft<typeof schema.topicRestoreChanged>>(
    26,
    schema.topicRestoreChanged,
    ({ topicId, restore }) => ({ topicId, ...restore, source: restore.source === null ? [] : [restore.source] }),
    ({ topicId, source: [source = null], ...rest }) => ({ type: "topicRestoreChanged", topicId, restore: { source, ...rest } }),
  ),
  tiersChanged: codec<"tiersChanged", Infer<typeof schema.tiersChanged>, Draft<typeof schema.tiersChanged>>(
    27,
    schema.tiersChanged,
    ({ topicId, tiers }) => ({
      topicId,
      tiers: tiers.map(([partition, tier]) => ({ partition, ...tier ?? { startOffset: -1, checkedEpoch: -1 } })),
    }),
    ({ topicId, tiers }) => ({
      type: "tiersChanged",
      topicId,
      tiers: tiers.map(({ partition, ...tier }) => [partition, tier.startOffset === -1 ? null : tier]),
    }),
  ),
  configsChanged: codec<"configsChanged", Infer<typeof schema.configsChanged>, Draft<typeof schema.configsChanged>>(
    6,
    schema.configsChanged,
    ({ resource, name, changes }) => ({
      resource: resources.indexOf(resource),
      name,
      changes: changes.map(([key, value]) => ({ key, value })),
    }),
    (wire) => ({
      type: "configsChanged",
      resource: known(resources, wire.resource, "config resource"),
      name: wire.name,
      changes: wire.changes.map(({ key, value }) => [key, value] as const),
    }),
  ),
  producerIdsReserved: codec<"producerIdsReserved", Infer<typeof schema.producerIdsReserved>, Draft<typeof schema.producerIdsReserved>>(
    7,
    schema.producerIdsReserved,
    ({ next }) => ({ next }),
    ({ next }) => ({ type: "producerIdsReserved", next: producerId(next) }),
  ),
  featureSet: codec<"featureSet", Infer<typeof schema.featureSet>, Draft<typeof schema.featureSet>>(
    8,
    schema.featureSet,
    ({ feature, level }) => ({ feature, level }),
    ({ feature, level }) => ({ type: "featureSet", feature, level }),
  ),
  termBegun: codec<"termBegun", Infer<typeof schema.termBegun>, Draft<typeof schema.termBegun>>(
    28,
    schema.termBegun,
    ({ start }) => start,
    (start) => ({ type: "termBegun", start }),
  ),
  oldCopyWitnessed: codec<"oldCopyWitnessed", Infer<typeof schema.oldCopyWitnessed>, Draft<typeof schema.oldCopyWitnessed>>(
    29,
    schema.oldCopyWitnessed,
    ({ ids }) => ({ ids }),
    ({ ids }) => ({ type: "oldCopyWitnessed", ids: ids.map(nodeId) }),
  ),
  stateCheckRequested: codec<"stateCheckRequested", Infer<typeof schema.stateCheckRequested>, Draft<typeof schema.stateCheckRequested>>(
    11,
    schema.stateCheckRequested,
    () => ({}),
    () => ({ type: "stateCheckRequested" }),
  ),
  stateReported: codec<"stateReported", Infer<typeof schema.stateReported>, Draft<typeof schema.stateReported>>(
    12,
    schema.stateReported,
    ({ id, index, checksum }) => ({ id, index, checksum }),
    ({ id, index, checksum }) => ({ type: "stateReported", id: nodeId(id), index, checksum }),
  ),
  aclChanged: codec<"aclChanged", Infer<typeof schema.aclChanged>, Draft<typeof schema.aclChanged>>(
    13,
    schema.aclChanged,
    ({ acl, isPresent }) => ({
      ...acl,
      resourceType: RESOURCE_TYPES.indexOf(acl.resourceType),
      patternType: PATTERN_TYPES.indexOf(acl.patternType),
      operation: ACL_OPERATIONS.indexOf(acl.operation),
      permission: PERMISSIONS.indexOf(acl.permission),
      isPresent,
    }),
    ({ isPresent, ...wire }) => ({
      type: "aclChanged",
      acl: {
        ...wire,
        resourceType: known(RESOURCE_TYPES, wire.resourceType, "resource type"),
        patternType: known(PATTERN_TYPES, wire.patternType, "pattern type"),
        operation: known(ACL_OPERATIONS, wire.operation, "operation"),
        permission: known(PERMISSIONS, wire.permission, "permission"),
      } as Acl,
      isPresent,
    }),
  ),
  credentialChanged: codec<"credentialChanged", Infer<typeof schema.credentialChanged>, Draft<typeof schema.credentialChanged>>(
    14,
    schema.credentialChanged,
    ({ user, mechanism, credential }) => ({
      user,
      mechanism: SCRAM_MECHANISMS.indexOf(mechanism) + 1,
      ...credential ?? { salt: "", iterations: 0, storedKey: "", serverKey: "" },
    }),
    ({ user, mechanism, ...credential }) => ({
      type: "credentialChanged",
      user,
      mechanism: known(SCRAM_MECHANISMS, mechanism - 1, "SCRAM mechanism"),
      credential: credential.iterations === 0 ? null : credential,
    }),
  ),
  quotaChanged: codec<"quotaChanged", Infer<typeof schema.quotaChanged>, Draft<typeof schema.quotaChanged>>(
    15,
    schema.quotaChanged,
    ({ entity: { user, clientId }, key, value }) => ({
      user: user === undefined ? [] : [{ name: user }],
      clientId: clientId === undefined ? [] : [{ name: clientId }],
      key: QUOTA_KEYS.indexOf(key),
      value: value ?? 0,
    }),
    ({ user: [user], clientId: [clientId], key, value }) => ({
      type: "quotaChanged",
      entity: { ...user && { user: user.name }, ...clientId && { clientId: clientId.name } },
      key: known(QUOTA_KEYS, key, "quota"),
      value: value === 0 ? null : value,
    }),
  ),
  firstUserCreated: codec<"firstUserCreated", Infer<typeof schema.firstUserCreated>, Draft<typeof schema.firstUserCreated>>(
    16,
    schema.firstUserCreated,
    () => ({}),
    () => ({ type: "firstUserCreated" }),
  ),
};

/** The version level has its own record type. A version that lacks the level thus stops here, before it misreads later records. */
const levelCodec = codec<"featureSet", Infer<typeof schema.versionLevelSet>, Draft<typeof schema.versionLevelSet>>(
  23,
  schema.versionLevelSet,
  ({ level }) => ({ level }),
  ({ level }) => {
    if (level < 1 || level > VERSION_LEVEL_MAX) throw newer(`version level ${level}`);
    return { type: "featureSet", feature: VERSION_FEATURE, level };
  },
);

const byId: ReadonlyMap<number, Codec> = new Map([...Object.values(codecs), levelCodec].map((each) => [each.id, each]));

function codecOf(record: MetadataRecord): Codec {
  return record.type === "featureSet" && record.feature === VERSION_FEATURE ? levelCodec : codecs[record.type];
}

/** Returns the lowest version level at which a record may be written. Add a rule here for each new field of an existing record type. */
export function levelOfRecord(record: MetadataRecord): number {
  if (record.type === "bucketChanged" && lineageParts(record.bucket).length > 0) return VERSION_LEVELS.lineage;
  const partitions = record.type === "topicCreated" ? record.topic.partitions : "partitions" in record ? record.partitions : [];
  if (partitions.some(({ doubtful }) => doubtful !== undefined)) return VERSION_LEVELS.faultModel;
  return levelOfRecordId(codecOf(record).id);
}

/** Encodes the records of one request as a Raft entry. */
export function encodeRecords(records: readonly MetadataRecord[]): Uint8Array {
  const bodies = new Writer(BODY_BYTES);
  const rows = records.map((record) => {
    const { id, version, write } = codecOf(record);
    write(record, bodies);
    return { type: id, version, required: true, body: bodies.finishJoined() };
  });
  const out = new Writer(BODY_BYTES);
  encode(schema.entrySchema, 0, { records: rows }, out);
  return out.finishJoined();
}

/** Initial buffer size. Most records are much smaller. */
const BODY_BYTES = 512;

/** Decodes only the id and the version level of the cluster, which is fast for a large snapshot. @throws {UnreadableMetadata} */
export const decodeIdAndLevel = (bytes: Uint8Array): MetadataRecord[] => decodeRecords(bytes, [codecs.clusterCreated.id, levelCodec.id]);

/** Decodes a Raft entry. @throws {UnreadableMetadata} */
export function decodeRecords(bytes: Uint8Array, onlyTypes?: readonly number[]): MetadataRecord[] {
  try {
    const records: MetadataRecord[] = [];
    for (const { type, version, required, body } of decode(schema.entrySchema, 0, new Reader(bytes)).records) {
      if (onlyTypes?.includes(type) === false) continue;
      const reader = byId.get(type);
      if (version < 0) {
        throw new UnreadableMetadata(`Cannot read the metadata: a record of type ${type} has version ${version}, it is damaged`);
      }
      if (reader !== undefined && version <= reader.version) records.push(reader.read(new Reader(body), version));
      else if (required) throw newer(`record type ${type} version ${version}`);
    }
    return records;
  } catch (error) {
    if (error instanceof DecodeError) throw new UnreadableMetadata(`Cannot read the metadata: ${error.message}`, { cause: error });
    throw error;
  }
}

const newer = (what: string): UnreadableMetadata =>
  new UnreadableMetadata(
    `Cannot read the metadata: ${what} is unknown because a newer version wrote it. Start that version or a newer one`,
  );

function known<T>(table: readonly T[], at: number, what: string): T {
  const value = table[at];
  if (value === undefined) throw newer(`${what} ${at}`);
  return value;
}

const endpointToWire = (endpoint: EndpointImage) => ({ ...endpoint, securityProtocol: protocols.indexOf(endpoint.securityProtocol) });

const endpointFromWire = (wire: Infer<typeof schema.brokerRegistered>["endpoints"][number]): EndpointImage => ({
  ...wire,
  securityProtocol: known(protocols, wire.securityProtocol, "security protocol"),
});

const partitionFromWire = (
  { neverInSync, adding, removing, doubtful, ...wire }: Infer<typeof schema.topicCreated>["partitions"][number],
): PartitionImage => ({
  ...wire,
  replicas: wire.replicas.map(nodeId),
  isr: wire.isr.map(nodeId),
  elr: wire.elr.map(nodeId),
  ...neverInSync.length > 0 && { neverInSync: neverInSync.map(nodeId) },
  ...adding.length > 0 && { adding: adding.map(nodeId) },
  ...removing.length > 0 && { removing: removing.map(nodeId) },
  ...doubtful.length > 0 && { doubtful: doubtful.map(nodeId) },
});

export const byKey = (a: readonly [string, unknown], b: readonly [string, unknown]): number => (a[0] < b[0] ? -1 : a[0] > b[0] ? 1 : 0);
