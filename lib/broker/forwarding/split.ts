/**
 * Describes for each API which node must execute a request: the leader of a partition, or the coordinator of a group. Splits requests that
 * concern several nodes, and merges the responses.
 */
import {
  AddOffsetsToTxn,
  AddPartitionsToTxn,
  AlterShareGroupOffsets,
  type AnyApi,
  ConsumerGroupDescribe,
  ConsumerGroupHeartbeat,
  DeleteGroups,
  DeleteRecords,
  DeleteShareGroupOffsets,
  DescribeConfigs,
  DescribeGroups,
  DescribeProducers,
  DescribeShareGroupOffsets,
  DescribeTransactions,
  EndTxn,
  ExportSharePositions,
  Fetch,
  Heartbeat,
  ImportRecords,
  ImportSharePositions,
  InitProducerId,
  JoinGroup,
  LeaveGroup,
  ListGroups,
  ListOffsets,
  ListTransactions,
  type NodeId,
  OffsetCommit,
  OffsetDelete,
  OffsetFetch,
  OffsetForLeaderEpoch,
  Produce,
  ShareGroupDescribe,
  ShareGroupHeartbeat,
  StreamsGroupDescribe,
  SyncGroup,
  TxnOffsetCommit,
  type Uuid,
  WriteTxnMarkers,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { resourceType } from "../config_resources.ts";

/** Looks up partition leaders and coordinators. Falls back to the local node if the right node is unknown or unreachable. */
export interface Leaders {
  /** Id of this node. */
  readonly own: NodeId;
  /** Returns a function that finds the leader of a partition of the topic. */
  ofTopic(topic: TopicKey): (partition: number) => NodeId;
  /** @param name the id of a broker, as a config resource names it. */
  ofBroker(name: string): NodeId;
  ofGroup(groupId: string): NodeId;
  ofTransaction(transactionalId: string): NodeId;
  /** Returns all nodes that may be coordinators, even unreachable ones. */
  all(): readonly NodeId[];
  /** Returns an active node that the request needs, but that this node is cut off from. Returns null if there is none. */
  cutOffNodeFor(request: AnyMessage, split: Split): NodeId | null;
}

/** Identifies a topic in a request. Only one of the fields is set: newer versions of some APIs use topic ids instead of names. */
export interface TopicKey {
  readonly name: string;
  readonly topicId: Uuid;
}

/** A request or response of any API. Typed as `any`, because this file looks up fields by names that vary from API to API. */
// deno-lint-ignore no-explicit-any -- the fields of the APIs have different types
export type AnyMessage = any;

export interface Split {
  /** If true, the request is never forwarded on ordinary listeners, because their clients choose the brokers themselves. */
  readonly needsForwardingListener?: true;
  /** Splits a request into one request per node. Returns the original request if a single node can execute all of it. */
  split(request: AnyMessage, leaders: Leaders): ReadonlyMap<NodeId, AnyMessage>;
  /** Merges the responses to the parts of a request. Called only if there are at least two. */
  merge(responses: readonly AnyMessage[]): AnyMessage;
}

/** Names of the fields that contain topics and partitions. */
interface PartitionFields {
  /**
   * Field names in the request: the list of topics, a topic's list of partitions, and a partition's index. The third name is null if
   * partitions are plain numbers rather than objects.
   */
  readonly request: readonly [topics: string, partitions: string, index: string | null];
  /** Field names in the response: the list of topics, and a topic's list of partitions. */
  readonly response: readonly [topics: string, partitions: string];
}

const SPLITS: readonly (readonly [AnyApi, Split])[] = [
  [Produce, byPartition({ request: ["topicData", "partitionData", "index"], response: ["responses", "partitionResponses"] })],
  [Fetch, byPartition({ request: ["topics", "partitions", "partition"], response: ["responses", "partitions"] })],
  [ListOffsets, byPartition({ request: ["topics", "partitions", "partitionIndex"], response: ["topics", "partitions"] })],
  [OffsetForLeaderEpoch, byPartition({ request: ["topics", "partitions", "partition"], response: ["topics", "partitions"] })],
  [DeleteRecords, byPartition({ request: ["topics", "partitions", "partitionIndex"], response: ["topics", "partitions"] })],
  [DescribeProducers, byPartition({ request: ["topics", "partitionIndexes", null], response: ["topics", "partitions"] })],
  ...[ConsumerGroupHeartbeat, JoinGroup, SyncGroup, Heartbeat, LeaveGroup, OffsetCommit, OffsetDelete].map((api) =>
    [api, byGroup()] as const
  ),
  // ShareFetch and ShareAcknowledge run on the node of the client, which has their session and asks the leaders itself.
  ...[ShareGroupHeartbeat, AlterShareGroupOffsets, DeleteShareGroupOffsets, ExportSharePositions, ImportSharePositions].map((api) =>
    [api, byGroup()] as const
  ),
  [DescribeShareGroupOffsets, byGroup("groups", "groups")],
  [OffsetFetch, byGroup("groups", "groups")],
  [DescribeGroups, byGroup("groups", "groups")],
  ...[ConsumerGroupDescribe, ShareGroupDescribe, StreamsGroupDescribe].map((api) => [api, byGroup("groupIds", "groups")] as const),
  [DeleteGroups, byGroup("groupsNames", "results")],
  [ListGroups, everywhere("groups")],
  // The group coordinator executes TxnOffsetCommit. The transaction coordinator executes the other transaction APIs.
  [TxnOffsetCommit, byGroup()],
  [InitProducerId, byTransaction("transactionalId")],
  [AddPartitionsToTxn, byTransaction("v3AndBelowTransactionalId")],
  [AddOffsetsToTxn, byTransaction("transactionalId")],
  [EndTxn, byTransaction("transactionalId")],
  [DescribeTransactions, {
    split: (request, leaders) =>
      requestsOf(request, "transactionalIds", groupBy(request.transactionalIds, (id) => leaders.ofTransaction(id))),
    merge: (responses) => ({ ...responses[0], transactionStates: responses.flatMap(({ transactionStates }) => transactionStates) }),
  }],
  [ListTransactions, everywhere("transactionStates")],
  [WriteTxnMarkers, byMarker()],
  // Behind a load balancer, the only broker that the client sees can be another node than this one.
  [DescribeConfigs, {
    needsForwardingListener: true,
    split: (request, leaders) =>
      requestsOf(
        request,
        "resources",
        groupBy(
          request.resources,
          (resource) => resourceType(resource.resourceType) === "broker" ? leaders.ofBroker(resource.resourceName) : leaders.own,
        ),
      ),
    merge: (responses) => ({ ...responses[0], results: responses.flatMap(({ results }) => results) }),
  }],
  [ImportRecords, {
    split: (request, leaders) => new Map([[leaders.ofTopic(keyOf(request))(request.partition), request]]),
    merge: (responses) => responses[0],
  }],
];

/** Returns the rules for routing an API's requests to other nodes, or null if the API never needs forwarding. */
export const splitOf = (apiKey: number): Split | null => SPLITS.find(([{ key }]) => key === apiKey)?.[1] ?? null;

export const keyOf = ({ topicId = ZERO_UUID, name = "", topic = name }: AnyMessage): TopicKey => ({ name: topic, topicId });

function byPartition({ request: [topics, partitions, index], response }: PartitionFields): Split {
  return {
    split(request, leaders) {
      const parts = new Map<NodeId, AnyMessage[]>();
      for (const topic of request[topics]) {
        const leaderOf = leaders.ofTopic(keyOf(topic));
        const ofTopic = groupBy(topic[partitions], (at) => leaderOf(index === null ? at : at[index]));
        for (const [node, own] of ofTopic) addTo(parts, node, ofTopic.size === 1 ? topic : { ...topic, [partitions]: own });
      }
      return requestsOf(request, topics, parts);
    },
    merge: (responses) => mergeTopics(responses, ...response),
  };
}

/** Returns a `Split` that sends each transaction marker to the leaders of its partitions. The response has one result per producer. */
function byMarker(): Split {
  const ofMarker = byPartition({ request: ["topics", "partitionIndexes", null], response: ["topics", "partitions"] });
  return {
    split(request, leaders) {
      const parts = new Map<NodeId, AnyMessage[]>();
      for (const marker of request.markers) for (const [node, part] of ofMarker.split(marker, leaders)) addTo(parts, node, part);
      return requestsOf(request, "markers", parts);
    },
    merge(responses) {
      const byProducer = Map.groupBy(responses.flatMap(({ markers }) => markers), ({ producerId }) => producerId);
      return { markers: Array.from(byProducer.values(), (results) => ofMarker.merge(results)) };
    },
  };
}

/**
 * Returns a `Split` that sends the request to all nodes and concatenates their results, as ListGroups requires.
 * @param results name of the response field that holds the list of results.
 */
function everywhere(results: string): Split {
  return {
    needsForwardingListener: true,
    split: (request, leaders) => new Map(leaders.all().map((node) => [node, request])),
    merge: (responses) => ({
      ...failedOrFirst(responses),
      [results]: responses.flatMap((response) => response[results]),
    }),
  };
}

/**
 * Returns a `Split` that sends the request to its transaction coordinator. A request with a null transactional id runs on this node.
 * @param field name of the request field that holds the transactional id.
 */
function byTransaction(field: string): Split {
  return {
    split: (request, leaders) => new Map([[request[field] === null ? leaders.own : leaders.ofTransaction(request[field]), request]]),
    merge: (responses) => responses[0],
  };
}

/** Merges several responses into one. Combines entries for the same topic, because some clients expect each topic only once. */
export function mergeTopics(responses: readonly AnyMessage[], topics: string, partitions: string): AnyMessage {
  const merged = new Map<string, AnyMessage>();
  for (const topic of responses.flatMap((response) => response[topics])) {
    const { name, topicId } = keyOf(topic);
    const key = topicId === ZERO_UUID ? name : topicId;
    const known = merged.get(key);
    if (known === undefined) merged.set(key, { ...topic, [partitions]: [...topic[partitions]] });
    else for (const partition of topic[partitions]) known[partitions].push(partition);
  }
  // All lists that are not empty contain the same endpoint: that of the only broker that the client sees.
  const nodeEndpoints = responses.find((response) => response.nodeEndpoints?.length > 0)?.nodeEndpoints ?? [];
  return { ...failedOrFirst(responses), [topics]: [...merged.values()], nodeEndpoints };
}

/**
 * Returns a `Split` that routes each group in a request to its coordinator.
 * @param groups name of the request field that lists the groups. If omitted, or if the list is empty, the request's `groupId` is used.
 * @param results name of the response field that lists the results per group.
 */
function byGroup(groups?: string, results?: string): Split {
  return {
    split(request, leaders) {
      if (groups === undefined || request[groups].length === 0) return new Map([[leaders.ofGroup(request.groupId ?? ""), request]]);
      return requestsOf(request, groups, groupBy(request[groups], (group) => leaders.ofGroup(group.groupId ?? group)));
    },
    merge: (responses) => ({ ...responses[0], [results!]: responses.flatMap((response) => response[results!]) }),
  };
}

/** Returns the first response that has an error for the whole request. Without such an error, returns the first response. */
function failedOrFirst(responses: readonly AnyMessage[]): AnyMessage {
  return responses.find(({ errorCode = 0 }) => errorCode !== 0) ?? responses[0];
}

function requestsOf(request: AnyMessage, field: string, parts: ReadonlyMap<NodeId, AnyMessage[]>): ReadonlyMap<NodeId, AnyMessage> {
  return new Map(Array.from(parts, ([node, part]) => [node, parts.size === 1 ? request : { ...request, [field]: part }]));
}

function groupBy(items: readonly AnyMessage[], nodeOf: (item: AnyMessage) => NodeId): Map<NodeId, AnyMessage[]> {
  const groups = new Map<NodeId, AnyMessage[]>();
  for (const item of items) addTo(groups, nodeOf(item), item);
  return groups;
}

function addTo(groups: Map<NodeId, AnyMessage[]>, node: NodeId, item: AnyMessage): void {
  const group = groups.get(node);
  if (group === undefined) groups.set(node, [item]);
  else group.push(item);
}
