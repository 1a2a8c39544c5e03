/** Read-only operations about the cluster and its nodes. */
import { z } from "@hono/zod-openapi";
import { formatAddress } from "../../../config/mod.ts";
import type { FollowerLag } from "../../../replication/mod.ts";
import type { BrokerImage, MetadataImage } from "../../../state/mod.ts";
import { VERSION } from "../../../version.ts";
import type { AdminContext } from "../../context.ts";
import { type Api, brokerParam, brokerWithId, count, field, flag, onCluster, orNull, text } from "../../../http/api/mod.ts";
import { BucketHealth } from "../../../bucket/http/mod.ts";

const tag = "cluster";

export const Broker = z.object({
  id: field(z.int().min(0), "Id of the node", 1),
  rack: field(z.string().nullable(), "Rack of the node; null if not set", null),
  fenced: flag("Whether the cluster considers the node failed", false),
  leaderCount: count("Number of partitions that it leads"),
  inSyncCount: count("Number of partitions of which it has an in-sync replica, including those that it leads"),
  replicaCount: count("Number of partitions of which it has a replica"),
  lagRecords: field(
    z.int().min(0).nullable(),
    "Number of records that the broker does not have yet, in partitions led by the node that received the request; null if unknown",
    0,
  ),
  lagBytes: field(z.int().min(0).nullable(), "Approximate size of these records; null if unknown", 0),
  listeners: field(
    z.array(z.object({
      name: text("Name of the listener", "PLAINTEXT"),
      host: text("Host that clients connect to", "127.0.0.1"),
      port: field(z.int().min(0).max(65_535), "Port that clients connect to", 9092),
      securityProtocol: text("Security protocol of the listener", "PLAINTEXT"),
    })),
    "Addresses for Kafka clients",
    [],
  ),
}).openapi("Broker");

const Member = z.object({
  id: field(z.int().min(0), "Id of the node", 1),
  address: text("Address at which other nodes reach it, and at which new nodes can join", "a.example:9093"),
  roles: field(z.array(z.enum(["broker", "controller"])), "Its process.roles", ["broker", "controller"]),
  isVoter: flag("Whether it votes on the metadata", true),
}).openapi("ClusterMember");

export const Cluster = z.object({
  clusterId: text("Id of the cluster", "5L6g3nShT-eMCtK--X86sw"),
  nodeId: field(z.int().min(0), "Node that received the request", 1),
  version: text("Version of this node", "1.0.0"),
  controllerId: field(z.int().nullable(), "Id of the controller; null if there is none", 1),
  metadataIndex: count("Last entry of the metadata log that this node has applied", 42),
  topicCount: count("Number of topics, including internal ones"),
  partitionCount: count("Number of partitions of all topics", 12),
  features: z.record(z.string(), z.int()).openapi({
    description: "Levels of the cluster's features",
    examples: [{ "metadata.version": 1 }],
    additionalProperties: { type: "integer", description: "Level of the feature", examples: [1] },
  }),
  brokers: field(z.array(Broker), "Nodes that have served Kafka clients, ordered by id", []),
  nodes: field(z.array(Member), "All nodes, ordered by id. Empty on a single node", []),
  bucket: orNull(BucketHealth, "State of the copy in the bucket, as this node knows it; null without `bucket.url`"),
}).openapi("Cluster");

export function clusterRoutes(api: Api, { services, followerLags, bucket }: AdminContext): void {
  const { controller } = services;
  const viewOf = (broker: BrokerImage) => brokerView(broker, controller.image, followerLags().find(({ node }) => node === broker.id));

  api.add({
    method: "get",
    path: "/v1/cluster",
    id: "getCluster",
    tag,
    summary: "Show the cluster",
    description: "Id, nodes and size of the cluster.",
    access: [onCluster("describe")],
    answer: Cluster,
    answers: { 200: "The cluster" },
  }, () => {
    const { image } = controller;
    const { leader, voters } = controller.quorum();
    return {
      status: 200,
      body: {
        clusterId: image.clusterId,
        nodeId: services.nodeId,
        version: VERSION,
        controllerId: leader,
        metadataIndex: image.index,
        topicCount: image.topics.size,
        partitionCount: image.partitionCount,
        features: Object.fromEntries(image.features),
        brokers: [...image.brokers.values()].sort((a, b) => a.id - b.id).map(viewOf),
        nodes: [...image.nodes.values()].sort((a, b) => a.id - b.id).map(({ id, address, isBroker, mayVote }) => ({
          id,
          address: formatAddress(address.host, address.port),
          roles: [...isBroker ? ["broker" as const] : [], ...mayVote ? ["controller" as const] : []],
          isVoter: voters.some((voter) => voter.id === id),
        })),
        bucket: bucket?.health ?? null,
      },
    };
  });

  api.add({
    method: "get",
    path: "/v1/brokers/{broker}",
    id: "getBroker",
    tag,
    summary: "Show a broker",
    description: "A node and the addresses that clients connect to.",
    params: { broker: brokerParam },
    access: [onCluster("describe")],
    answer: Broker,
    answers: { 200: "The node" },
    problems: [404],
  }, ({ params }) => ({ status: 200, body: viewOf(brokerWithId(params.broker, services)) }));
}

function brokerView(
  { id, rack, fenced, endpoints }: BrokerImage,
  { topics }: MetadataImage,
  lag: FollowerLag | undefined,
): z.output<typeof Broker> {
  const partitions = [...topics.values()].flatMap((topic) => topic.partitions);
  return {
    id,
    rack,
    fenced,
    leaderCount: partitions.filter(({ leader }) => leader === id).length,
    inSyncCount: partitions.filter(({ isr }) => isr.includes(id)).length,
    lagRecords: lag?.records ?? null,
    lagBytes: lag?.bytes ?? null,
    replicaCount: partitions.filter(({ replicas }) => replicas.includes(id)).length,
    listeners: endpoints.map(({ listener, host, port, securityProtocol }) => ({ name: listener, host, port, securityProtocol })),
  };
}
