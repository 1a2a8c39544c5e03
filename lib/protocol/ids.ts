/** Branded types for ids. The compiler rejects a plain number or string where one of these ids is expected. */

declare const brand: unique symbol;
type Branded<T, Name extends string> = T & { readonly [brand]: Name };

/** Id of a node, from 0 to 2^31-1. Kafka's broker id and Raft's server id are the same number. */
export type NodeId = Branded<number, "NodeId">;
/** UUID in Kafka's text form: 22 characters of unpadded URL-safe base64. `ZERO_UUID` means "none". */
export type Uuid = Branded<string, "Uuid">;
/** Id that the broker assigns to a producer (InitProducerId), from 0. -1 means "none". */
export type ProducerId = Branded<number, "ProducerId">;

export const nodeId = (id: number): NodeId => id as NodeId;
export const producerId = (id: number): ProducerId => id as ProducerId;
export const ZERO_UUID = "AAAAAAAAAAAAAAAAAAAAAA" as Uuid;

/** A partition, identified by topic id. Topic names can be reused after a deletion, topic ids cannot. */
export interface TopicIdPartition {
  readonly topicId: Uuid;
  readonly partition: number;
}

/** Returns the key of a partition in a map, by the name of its topic. */
export const partitionKey = ({ topic, partition }: { readonly topic: string; readonly partition: number }): string =>
  `${topic}/${partition}`;

/** Returns the key of a partition in a map, by the id of its topic. */
export const partitionIdKey = ({ topicId, partition }: { readonly topicId: string; readonly partition: number }): string =>
  `${topicId}/${partition}`;
