/**
 * Encodes the whole metadata as a list of records in a fixed order. Equal states have equal bytes, so that nodes can compare a hash of
 * their snapshots.
 */
import { sortedTiers } from "../bucket/decide_tiers.ts";
import { nodeId, producerId, ZERO_UUID } from "../../../protocol/mod.ts";
import type { ConfigResourceType } from "../image.ts";
import { byKey, decodeRecords, encodeRecords, type MetadataRecord } from "./records.ts";
import { MetadataState } from "../state.ts";

const overridable: readonly ConfigResourceType[] = ["broker", "group", "client-metrics"];

export function encodeSnapshot(state: MetadataState): Uint8Array {
  return encodeRecords([...records(state)]);
}

/** Decodes a snapshot. @param index Raft index of the snapshot. @throws {UnreadableMetadata} */
export function decodeSnapshot(bytes: Uint8Array, index: number): MetadataState {
  const state = new MetadataState();
  for (const record of decodeRecords(bytes)) state.replay(record);
  state.index = index;
  state.takeDelta();
  return state;
}

function* records(state: MetadataState): Iterable<MetadataRecord> {
  if (state.clusterId !== ZERO_UUID) yield { type: "clusterCreated", clusterId: state.clusterId };
  for (const [feature, level] of [...state.features].sort(byKey)) yield { type: "featureSet", feature, level };
  for (const start of state.terms) yield { type: "termBegun", start };
  if (state.oldCopyWitnesses.size > 0) yield { type: "oldCopyWitnessed", ids: [...state.oldCopyWitnesses] };
  if (state.originId !== ZERO_UUID) {
    yield { type: "nodeListCreated", originId: state.originId };
    // Keeps the counters that removed nodes have raised. If this node still exists, the next records add it again.
    yield { type: "nodeRemoved", id: nodeId(state.highestNodeId), brokerEpoch: state.brokerEpoch };
    for (const node of [...state.nodes.values()].sort((a, b) => a.id - b.id)) yield { type: "nodeRegistered", node };
  }
  for (const broker of [...state.brokers.values()].sort((a, b) => a.id - b.id)) yield { type: "brokerRegistered", broker };
  for (const id of [...state.leaving].sort((a, b) => a - b)) yield { type: "nodeLeaving", id, isLeaving: true };
  if (state.nextProducerId > 0) yield { type: "producerIdsReserved", next: producerId(state.nextProducerId) };
  for (const topicId of state.deletedTopics) yield { type: "topicDeleted", topicId };
  for (const [, topic] of [...state.topics].sort(byKey)) {
    yield { type: "topicCreated", topic };
    if (topic.restore !== undefined) yield { type: "topicRestoreChanged", topicId: topic.topicId, restore: topic.restore };
    if (topic.tiers !== undefined) yield { type: "tiersChanged", topicId: topic.topicId, tiers: sortedTiers(topic) };
  }
  if (state.bucket !== null) yield { type: "bucketChanged", bucket: state.bucket };
  for (const topicId of [...state.pinned].sort()) yield { type: "topicPinned", topicId, isPinned: true };
  for (const resource of overridable) {
    for (const name of [...state.configured(resource)].sort()) {
      yield { type: "configsChanged", resource, name, changes: [...state.configs(resource, name)].sort(byKey) };
    }
  }
  for (const [, record] of [...state.access.records].sort(byKey)) yield record;
}

/** Returns 32 hexadecimal digits that are equal for equal states. */
export const stateHash = (state: MetadataState): string => snapshotHash(encodeSnapshot(state));

/** Returns a 128-bit hash of an encoded snapshot, in hexadecimal. Uses a variant of FNV-1a, which is not cryptographic. */
export function snapshotHash(bytes: Uint8Array): string {
  const { length } = bytes;
  let [one, two, three, four] = [0x811c9dc5 | 0, 0x01000193, 0x9e3779b9 | 0, 0x85ebca6b | 0];
  for (let at = 0; at < length; at += 4) {
    one = Math.imul(one ^ bytes[at]! ^ (four >>> 15), PRIME);
    if (at + 1 < length) two = Math.imul(two ^ bytes[at + 1]! ^ (one >>> 15), PRIME);
    if (at + 2 < length) three = Math.imul(three ^ bytes[at + 2]! ^ (two >>> 15), PRIME);
    if (at + 3 < length) four = Math.imul(four ^ bytes[at + 3]! ^ (three >>> 15), PRIME);
  }
  return [one, two, three, four].map((lane) => (lane >>> 0).toString(16).padStart(8, "0")).join("");
}

const PRIME = 0x01000193;
