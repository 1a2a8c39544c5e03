/**
 * Encodes and decodes the member metadata and assignments inside JoinGroup and SyncGroup requests. Decodes data of an unknown newer version
 * like the newest known version. Source: KIP-429, KIP-792, KIP-881.
 */
import { ConsumerProtocolAssignment, ConsumerProtocolSubscription, decodeVersioned, encodeVersioned } from "../../../protocol/mod.ts";
import type { PartitionsByTopic, Subscription } from "../assignors/types.ts";

/** Protocol type in the requests of group members. Other applications, such as Kafka Connect, use other types. */
export const PROTOCOL_TYPE = "consumer";

export function encodeSubscription(subscription: Subscription): Uint8Array {
  return encodeVersioned(ConsumerProtocolSubscription, ConsumerProtocolSubscription.maxVersion, {
    topics: subscription.topics,
    userData: subscription.userData,
    ownedPartitions: rows(subscription.owned),
    generationId: subscription.generation,
    rackId: subscription.rackId,
  });
}

/** @throws {DecodeError} if the data is malformed. */
export function decodeSubscription(bytes: Uint8Array): Subscription {
  const { topics, userData, ownedPartitions, generationId, rackId } = decodeVersioned(ConsumerProtocolSubscription, bytes).value;
  return { topics, userData, owned: byTopic(ownedPartitions), generation: generationId, rackId };
}

export function encodeAssignment(partitions: PartitionsByTopic): Uint8Array {
  return encodeVersioned(ConsumerProtocolAssignment, ConsumerProtocolAssignment.maxVersion, {
    assignedPartitions: rows(partitions),
    userData: null,
  });
}

/** Decodes an assignment. Empty data means that the leader did not assign anything. @throws {DecodeError} */
export function decodeAssignment(bytes: Uint8Array): PartitionsByTopic {
  return bytes.length === 0 ? new Map() : byTopic(decodeVersioned(ConsumerProtocolAssignment, bytes).value.assignedPartitions);
}

type Rows = readonly { readonly topic: string; readonly partitions: readonly number[] }[];

const rows = (partitions: PartitionsByTopic): Rows => Array.from(partitions, ([topic, list]) => ({ topic, partitions: list }));

function byTopic(rows: Rows): PartitionsByTopic {
  const lists = new Map<string, readonly number[]>();
  for (const { topic, partitions } of rows) lists.set(topic, [...(lists.get(topic) ?? []), ...partitions]);
  return lists;
}
