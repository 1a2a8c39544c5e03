/**
 * Kafka API that returns the brokers, topics and partition leaders. Clients use it to find the broker for a partition.
 * Source: KIP-4 (creation on request), KIP-320 (leader epochs), KIP-430 (operations), KIP-516 (topic ids), KIP-1102 (rebootstrap).
 */
import { api, array, between, bool, type Draft, type Infer, int16, int32, message, nullable, since, string, uuid } from "../schema/mod.ts";

export const MetadataRequest = message({
  name: "MetadataRequest",
  apiKey: 3,
  versions: [0, 13],
  flexible: 9,
  fields: {
    /** Topics to describe, or null for all. In version 0 of the request, an empty list means all. */
    topics: nullable(
      array({
        /** Id of the topic, or the zero UUID if the topic is requested by `name`. */
        topicId: since(10, uuid),
        name: nullable(string, 10),
      }),
      1,
    ),
    allowAutoTopicCreation: since(4, bool, true),
    includeClusterAuthorizedOperations: between(8, 10, bool, false),
    includeTopicAuthorizedOperations: since(8, bool, false),
  },
});
export type MetadataRequest = Infer<typeof MetadataRequest>;

export const MetadataResponse = message({
  name: "MetadataResponse",
  apiKey: 3,
  versions: [0, 13],
  flexible: 9,
  fields: {
    throttleTimeMs: since(3, int32, 0),
    brokers: array({ nodeId: int32, host: string, port: int32, rack: since(1, nullable(string), null) }),
    clusterId: since(2, nullable(string), null),
    /** -1 if unknown. */
    controllerId: since(1, int32, -1),
    topics: array({
      errorCode: int16,
      /** Null if the client requested the topic by an unknown id. */
      name: nullable(string, 12),
      topicId: since(10, uuid),
      isInternal: since(1, bool, false),
      partitions: array({
        errorCode: int16,
        partitionIndex: int32,
        /** -1 if the partition has no leader. */
        leaderId: int32,
        leaderEpoch: since(7, int32, -1),
        replicaNodes: array(int32),
        isrNodes: array(int32),
        offlineReplicas: since(5, array(int32)),
      }),
      /** Bit field of allowed operations. The smallest int32 if the client did not request it. */
      topicAuthorizedOperations: since(8, int32, -2147483648),
    }),
    clusterAuthorizedOperations: between(8, 10, int32, -2147483648),
    errorCode: since(13, int16, 0),
  },
});
export type MetadataResponse = Draft<typeof MetadataResponse>;

export const Metadata = api("Metadata", MetadataRequest, MetadataResponse);
