/**
 * Kafka API that returns the state, topology and members of streams groups.
 * Source: KIP-1071, KIP-1331 (description of the topology), KIP-1357 (assignor).
 */
import {
  api,
  array,
  bool,
  type Draft,
  explanation,
  type Infer,
  int16,
  int32,
  int64,
  int8,
  message,
  nullable,
  optional,
  since,
  string,
  struct,
  uint16,
} from "../schema/mod.ts";

export const StreamsGroupDescribeRequest = message({
  name: "StreamsGroupDescribeRequest",
  apiKey: 89,
  versions: [0, 1],
  flexible: 0,
  fields: {
    groupIds: array(string),
    includeAuthorizedOperations: bool,
    includeTopologyDescription: since(1, bool, false),
  },
});
export type StreamsGroupDescribeRequest = Infer<typeof StreamsGroupDescribeRequest>;

const keyValue = { key: string, value: string };
const topicInfo = { name: string, partitions: int32, replicationFactor: int16, topicConfigs: array(keyValue) };
const endpoint = { host: string, port: uint16 };
const taskOffset = { subtopologyId: string, partition: int32, offset: int64 };
const taskIds = { subtopologyId: string, partitions: array(int32) };
const assignment = { activeTasks: array(taskIds), standbyTasks: array(taskIds), warmupTasks: array(taskIds) };
const topologyNode = {
  name: string,
  nodeType: int8,
  sourceTopics: array(string),
  sinkTopic: optional(nullable(string), null),
  stores: array(string),
  successors: array(string),
};
const topologyDescription = {
  subtopologies: array({ subtopologyId: string, nodes: array(topologyNode) }),
  globalStores: array({ source: struct(topologyNode), processor: struct(topologyNode) }),
};

export const StreamsGroupDescribeResponse = message({
  name: "StreamsGroupDescribeResponse",
  apiKey: 89,
  versions: [0, 1],
  flexible: 0,
  fields: {
    throttleTimeMs: optional(int32, 0),
    groups: array({
      errorCode: int16,
      errorMessage: optional(nullable(explanation), null),
      groupId: string,
      groupState: string,
      groupEpoch: int32,
      assignmentEpoch: int32,
      topology: optional(
        nullable(
          struct({
            epoch: int32,
            subtopologies: optional(
              nullable(
                array({
                  subtopologyId: string,
                  sourceTopics: array(string),
                  repartitionSinkTopics: array(string),
                  stateChangelogTopics: array(topicInfo),
                  repartitionSourceTopics: array(topicInfo),
                }),
              ),
              null,
            ),
          }),
        ),
        null,
      ),
      members: array({
        memberId: string,
        memberEpoch: int32,
        instanceId: optional(nullable(string), null),
        rackId: optional(nullable(string), null),
        clientId: string,
        clientHost: string,
        topologyEpoch: int32,
        processId: string,
        userEndpoint: optional(nullable(struct(endpoint)), null),
        clientTags: array(keyValue),
        taskOffsets: array(taskOffset),
        taskEndOffsets: array(taskOffset),
        assignment: struct(assignment),
        targetAssignment: struct(assignment),
        isClassic: bool,
      }),
      authorizedOperations: optional(int32, -2147483648),
      topologyDescription: since(1, nullable(struct(topologyDescription)), null),
      topologyDescriptionStatus: since(1, int8, 0),
      assignorName: since(1, nullable(string), null),
    }),
  },
});
export type StreamsGroupDescribeResponse = Draft<typeof StreamsGroupDescribeResponse>;

export const StreamsGroupDescribe = api("StreamsGroupDescribe", StreamsGroupDescribeRequest, StreamsGroupDescribeResponse);
