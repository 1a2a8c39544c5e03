/**
 * Metadata, versions 0-13: brokers with their endpoints for the client's listener, topics, and partition leaders.
 * - A request without a list of topics returns all topics. In v0, an empty list does the same. If a topic occurs twice in the request, the
 *   response contains it once.
 * - Topics can be requested by id since v12 (KIP-516). As in Kafka, v10 and v11 reject ids. If a request has both ids and names, the names
 *   are ignored.
 * - Creates missing topics, also internal ones, if the client and `auto.create.topics.enable` allow it. The response already contains them.
 * - The client sees only topics that it may describe, and creates only topics that it may create.
 * - Waits briefly if a leader has just gone down, so that the response can name its successor (pending_failovers.ts).
 * - Logs a warning if the client cannot reach the advertised address (advertised_check.ts).
 * - `offlineReplicas` includes this node if its log is offline. It stays the leader, so that clients get KAFKA_STORAGE_ERROR.
 * - Authorized operations are included on request (KIP-430). v13 has an error for the whole response (KIP-1102).
 */
import {
  errorCode,
  type KafkaErrorName,
  Metadata,
  type MetadataRequest,
  type MetadataResponse,
  type Uuid,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { isInternalTopic, type MetadataImage, type PartitionImage, type TopicImage, topicNameProblem } from "../../state/mod.ts";
import { authorizedOperations, clusterOperations, NOT_REQUESTED } from "../security/access/authorized_operations.ts";
import { autoCreate } from "../metadata/auto_create.ts";
import { controllerIdOf, reachableBrokers } from "../metadata/endpoints.ts";
import { checkedByHandler, maySee, topicDenial } from "../security/access/rules.ts";
import { handler, type RequestContext } from "../handler.ts";
import { offlineReplica } from "../metadata/offline_replica.ts";

type TopicRow = MetadataResponse["topics"][number];
type PartitionRow = TopicRow["partitions"][number];

export const metadata = handler<MetadataRequest, MetadataResponse>({
  api: Metadata,
  access: checkedByHandler(),

  async handle(request, context) {
    const { services, apiVersion } = context;
    const selection = selectedTopics(request, apiVersion);
    if (selection === null) return this.refuse(request, "INVALID_REQUEST", "Topic ids and null names need version 12");
    await services.controller.current(context.deadline);
    let problems: ReadonlyMap<string, KafkaErrorName> = new Map();
    if ("names" in selection && request.allowAutoTopicCreation && services.settings.autoCreateTopicsEnable) {
      const missing = selection.names.filter((name) =>
        !services.controller.image.topics.has(name) && topicNameProblem(name) === null && maySee(context, "topic", name)
      );
      if (missing.length > 0) problems = await autoCreate(context, missing);
    }
    // On a forwarding listener, the response is the same for every leader.
    if (services.pendingFailovers !== null && context.connection.onlyBroker === null) {
      await services.pendingFailovers.settled(() => existingTopics(selection, services.controller.image), context.deadline);
    }
    return response(request, selection, problems, context);
  },

  refuse: (request, error) => ({
    brokers: [],
    // Requests can contain null names since v10, but responses only since v12. Replace null by an empty name.
    topics: (request.topics ?? []).map(({ name, topicId }) => errorRow(error, name ?? "", topicId, NOT_REQUESTED)),
    errorCode: errorCode(error),
  }),
});

type TopicSelection = { readonly all: true } | { readonly names: readonly string[] } | { readonly ids: readonly Uuid[] };

/** Returns the requested topics. Returns null if the request is invalid: topic ids and null names are not allowed before v12. */
function selectedTopics({ topics }: MetadataRequest, apiVersion: number): TopicSelection | null {
  if (topics === null || (apiVersion === 0 && topics.length === 0)) return { all: true };
  if (apiVersion < 12 && topics.some(({ name, topicId }) => name === null || topicId !== ZERO_UUID)) return null;
  const ids = [...new Set(topics.map(({ topicId }) => topicId).filter((id) => id !== ZERO_UUID))];
  if (ids.length > 0) return { ids };
  return { names: [...new Set(topics.map(({ name }) => name).filter((name) => name !== null))] };
}

function existingTopics(selection: TopicSelection, image: MetadataImage): readonly TopicImage[] {
  if ("all" in selection) return [...image.topics.values()];
  if ("ids" in selection) return selection.ids.flatMap((id) => image.topicById(id) ?? []);
  return selection.names.flatMap((name) => image.topics.get(name) ?? []);
}

function response(
  request: MetadataRequest,
  selection: TopicSelection,
  problems: ReadonlyMap<string, KafkaErrorName>,
  context: RequestContext,
): MetadataResponse {
  const { services, connection } = context;
  const { controller } = services;
  const image = controller.image;
  const namesTopics = (request.topics?.length ?? 0) > 0;
  const brokers = reachableBrokers(image, connection).filter(({ nodeId, fenced }) =>
    !fenced || services.stoppedBrokers.isRecent(nodeId, namesTopics)
  );
  for (const broker of brokers) services.advertisedCheck.check(connection.listener, broker, connection.remote);
  const only = connection.onlyBroker === null ? null : brokers[0]?.nodeId ?? -1;
  const reachable = only === null ? brokers.filter(({ fenced }) => !fenced).map(({ nodeId }) => nodeId) : activeBrokers(image);
  const visible: Visible = { reachable: new Set(reachable), only, services };
  const operationsOf = (name: string) =>
    request.includeTopicAuthorizedOperations ? authorizedOperations(context, "topic", name) : NOT_REQUESTED;
  return {
    throttleTimeMs: 0,
    brokers,
    clusterId: image.clusterId,
    controllerId: controllerIdOf(controller, services.nodeId, brokers),
    topics: topicRows(selection, context, visible, operationsOf, problems),
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations ? clusterOperations(context) : NOT_REQUESTED,
    errorCode: 0,
  };
}

/** The brokers as the client sees them. */
interface Visible {
  /** Ids of the brokers that the client can reach, directly or through a node that forwards its requests. */
  readonly reachable: ReadonlySet<number>;
  /** Id of the broker to report as the leader of every partition. Null unless the client is on one of the `forwarding.listeners`. */
  readonly only: number | null;
  readonly services: RequestContext["services"];
}

const activeBrokers = (image: MetadataImage): readonly number[] =>
  [...image.brokers.values()].filter(({ fenced }) => !fenced).map(({ id }) => id);

function topicRows(
  selection: TopicSelection,
  context: RequestContext,
  visible: Visible,
  operationsOf: (name: string) => number,
  problems: ReadonlyMap<string, KafkaErrorName>,
): TopicRow[] {
  const { image } = context.services.controller;
  const rowOf = (topic: TopicImage) => topicRow(topic, visible, operationsOf(topic.name));
  if ("all" in selection) return [...image.topics.values()].filter(({ name }) => maySee(context, "topic", name)).map(rowOf);
  if ("ids" in selection) {
    return selection.ids.map((id) => {
      const topic = image.topicById(id);
      const error = topic === null ? "UNKNOWN_TOPIC_ID" : topicDenial(context, "describe", topic.name);
      return error === null ? rowOf(topic!) : errorRow(error, null, id, NOT_REQUESTED);
    });
  }
  return selection.names.map((name) => {
    const denied = topicDenial(context, "describe", name);
    if (denied !== null) return { ...errorRow(denied, name, ZERO_UUID, NOT_REQUESTED), isInternal: false };
    const topic = image.topics.get(name);
    if (topic !== undefined) return rowOf(topic);
    const unknown = topicNameProblem(name) === null ? "UNKNOWN_TOPIC_OR_PARTITION" : "INVALID_TOPIC_EXCEPTION";
    return errorRow(problems.get(name) ?? unknown, name, ZERO_UUID, operationsOf(name));
  });
}

function topicRow(topic: TopicImage, visible: Visible, topicAuthorizedOperations: number): TopicRow {
  return {
    errorCode: 0,
    name: topic.name,
    topicId: topic.topicId,
    isInternal: topic.internal,
    partitions: topic.partitions.map((partition) => partitionRow(topic.topicId, partition, visible)),
    topicAuthorizedOperations,
  };
}

function partitionRow(topicId: Uuid, partition: PartitionImage, { reachable, only, services }: Visible): PartitionRow {
  const offline = offlineReplica(services, topicId, partition.partition);
  const error = partition.leader === -1 ? "LEADER_NOT_AVAILABLE" : reachable.has(partition.leader) ? "NONE" : "LISTENER_NOT_FOUND";
  return {
    errorCode: errorCode(error),
    partitionIndex: partition.partition,
    leaderId: reachable.has(partition.leader) ? only ?? partition.leader : -1,
    leaderEpoch: partition.leaderEpoch,
    replicaNodes: partition.replicas,
    isrNodes: partition.isr,
    offlineReplicas: partition.replicas.filter((id) => id === offline || !reachable.has(id)),
  };
}

function errorRow(error: KafkaErrorName, name: string | null, topicId: Uuid, topicAuthorizedOperations: number): TopicRow {
  const isInternal = name !== null && isInternalTopic(name);
  return { errorCode: errorCode(error), name, topicId, isInternal, partitions: [], topicAuthorizedOperations };
}
