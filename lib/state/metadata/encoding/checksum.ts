/** Computes a checksum of all metadata. Nodes compare their checksums to detect diverging state. */
import { keyOf } from "../../access/state.ts";
import type { AccessRecord } from "../../access/types.ts";
import { bucketParts, restoreParts } from "../bucket/decide_restores.ts";
import { sortedTiers } from "../bucket/decide_tiers.ts";
import type { BrokerImage, ConfigResourceType, NodeImage, TopicImage } from "../image.ts";
import { byKey } from "./records.ts";
import type { MetadataState } from "../state.ts";

/** Hashes of topics, brokers, users, ACLs and quotas. These objects never change, so each one is hashed only once. */
const known = new WeakMap<object, number>();
const OVERRIDABLE: readonly ConfigResourceType[] = ["broker", "group", "client-metrics"];
/** Modulus for sums of hashes. It keeps each sum exact in a JavaScript number, so that the order of addition does not matter. */
const MODULUS = 2 ** 52;

/** Returns the same number for equal states. Fast if few topics have changed since the last call. */
export function stateChecksum(state: MetadataState): number {
  let sum = hashOf(smallParts(state));
  for (const node of state.nodes.values()) sum = (sum + hashOnce(node, nodeParts)) % MODULUS;
  for (const broker of state.brokers.values()) sum = (sum + hashOnce(broker, brokerParts)) % MODULUS;
  if (state.bucket !== null) sum = (sum + hashOf(bucketParts(state.bucket))) % MODULUS;
  for (const id of state.leaving) sum = (sum + hashOf(["leaving", id])) % MODULUS;
  for (const id of state.oldCopyWitnesses) sum = (sum + hashOf(["witness", id])) % MODULUS;
  for (const topicId of state.pinned) sum = (sum + hashOf(["pinned", topicId])) % MODULUS;
  for (const topic of state.topics.values()) sum = (sum + hashOnce(topic, topicParts)) % MODULUS;
  for (const record of state.access.records.values()) sum = (sum + hashOnce(record, accessParts)) % MODULUS;
  return sum;
}

function hashOnce<Image extends object>(image: Image, partsOf: (image: Image) => Parts): number {
  let hash = known.get(image);
  if (hash === undefined) known.set(image, hash = hashOf(partsOf(image)));
  return hash;
}

type Parts = readonly (string | number | boolean | null | undefined | Parts)[];

const configParts = (configs: ReadonlyMap<string, string>): Parts => configs.size === 0 ? [] : [...configs].sort(byKey);

const topicParts = ({ name, topicId, internal, partitions, configs, restore, tiers }: TopicImage): Parts => [
  name,
  topicId,
  internal,
  configParts(configs),
  ...restore === undefined ? [] : restoreParts(restore),
  ...sortedTiers({ tiers }).map(([partition, { startOffset, checkedEpoch }]) => [partition, startOffset, checkedEpoch]),
  // Omits `uncleanEpoch` and `neverInSync`. Adding them needs a version level, because a different checksum stops a node.
  ...partitions.map(({ partition, leader, leaderEpoch, partitionEpoch, replicas, isr, elr, adding, removing, doubtful = [] }) => {
    const move = adding || removing ? [adding, removing] : [];
    return [partition, leader, leaderEpoch, partitionEpoch, replicas, isr, elr, ...move, ...doubtful];
  }),
];

const nodeParts = (
  { id, address, isBroker, mayVote, directoryId }: NodeImage,
): Parts => [id, address.host, address.port, isBroker, mayVote, directoryId];

const brokerParts = ({ id, rack, brokerEpoch, directoryId, fenced, endpoints }: BrokerImage): Parts => [
  id,
  rack,
  brokerEpoch,
  directoryId,
  fenced,
  ...endpoints.map(({ listener, host, port, securityProtocol }) => [listener, host, port, securityProtocol] as const),
];

const accessParts = (record: AccessRecord): Parts => [
  keyOf(record),
  record.type === "credentialChanged" ? record.credential?.storedKey : record.type === "quotaChanged" && record.value,
];

function smallParts(state: MetadataState): Parts {
  const { clusterId, features, nextProducerId, brokerEpoch, deletedTopics } = state;
  const configs = OVERRIDABLE.map((type) =>
    [...state.configured(type)].sort().map((name) => [name, configParts(state.configs(type, name))])
  );
  return [clusterId, [...features].sort(byKey), nextProducerId, brokerEpoch, deletedTopics.size, [...deletedTopics].at(-1), configs];
}

/** Returns a 52-bit hash of `parts` as JSON, built from two FNV-1a hashes. Hashing the JSON text is faster than visiting each value. */
function hashOf(parts: Parts): number {
  const text = JSON.stringify(parts);
  let [high, low] = [0x811c9dc5 | 0, 0x9e3779b9 | 0];
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    high = Math.imul(high ^ code, PRIME);
    low = Math.imul(low ^ code ^ (high >>> 15), PRIME);
  }
  return (high >>> 12) * 2 ** 32 + (low >>> 0);
}

const PRIME = 0x01000193;
