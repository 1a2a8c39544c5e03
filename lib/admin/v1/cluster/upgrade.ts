/** Operations for rolling upgrades: the version level, and whether a node may stop. */
import { z } from "@hono/zod-openapi";
import { isUnexpected } from "../../../broker/mod.ts";
import { nodeId } from "../../../protocol/mod.ts";
import type { AdminContext } from "../../context.ts";
import { stopObstacles } from "../../stop_check.ts";
import { type Api, brokerParam, count, field, flag, onCluster, Refused, shortWait, text } from "../../../http/api/mod.ts";

const tag = "cluster";

export const VersionLevel = z.object({
  level: count("Version level of the cluster", 6),
  possibleLevel: count("Highest level that all nodes are known to support", 7),
  risesInMs: field(z.int().min(0).nullable(), "Time until the level rises by itself; null if it does not", 3600000),
  nodes: field(
    z.array(z.object({
      id: field(z.int().min(0), "Id of the node", 1),
      version: field(z.string().nullable(), "Version of its executable; null if unknown", "1.0.0"),
      levelMax: field(z.int().nullable(), "Highest level that it supports; null if it is not reachable", 7),
      levelDelayMs: field(z.int(), "Its setting `version.level.delay.ms`; -1 holds the level back", 3600000),
    })),
    "Nodes, ordered by id",
    [],
  ),
}).openapi("VersionLevel");

const NewVersionLevel = z.strictObject({ level: field(z.int().min(1), "The new level", 7) }).openapi("NewVersionLevel");

export const StopCheck = z.object({
  node: field(z.int().min(0), "Id of the node", 1),
  mayStop: flag("Whether there are no obstacles", true),
  obstacles: field(
    z.array(z.object({
      message: text("What would become unavailable", "Other replicas are not in sync: orders-0"),
      isPermanent: flag("Whether waiting does not help, because there are too few replicas or voters", false),
    })),
    "Reasons why the node should not stop now",
    [],
  ),
}).openapi("StopCheck");

export function upgradeRoutes(api: Api, context: AdminContext): void {
  versionLevelRoutes(api, context);
  stopCheckRoute(api, context);
}

function versionLevelRoutes(api: Api, { services: { controller: { versions } } }: AdminContext): void {
  const body = () => {
    const status = versions.status();
    return { ...status, nodes: [...status.nodes] };
  };

  api.add({
    method: "get",
    path: "/v1/version-level",
    id: "getVersionLevel",
    tag,
    summary: "Show the version level",
    description: "The level decides which features the cluster may use, and to which executables its nodes can go back.",
    access: [onCluster("describe")],
    answer: VersionLevel,
    answers: { 200: "The level, and the versions of the nodes" },
  }, () => ({ status: 200, body: body() }));

  api.add({
    method: "put",
    path: "/v1/version-level",
    id: "raiseVersionLevel",
    tag,
    summary: "Raise the version level",
    description: "All nodes must run and support the level. Afterwards, no node can go back to an executable without this level.",
    body: NewVersionLevel,
    access: [onCluster("alter")],
    audited: ({ body: { level } }) => ({ versionLevel: level }),
    answer: VersionLevel,
    answers: { 200: "The cluster has this level" },
    problems: [409, 507],
  }, async ({ body: { level }, deadline }) => {
    const row = await versions.raise(level, false, deadline);
    if (!row.ok) throw new Refused(row.error, row.message);
    return { status: 200, body: body() };
  });
}

function stopCheckRoute(api: Api, { services }: AdminContext): void {
  const { controller, io, settings } = services;

  api.add({
    method: "get",
    path: "/v1/stop-check",
    id: "checkStop",
    tag,
    summary: "Check whether a node may stop",
    description:
      "A node may stop if the metadata keeps its majority, and each partition keeps a leader and `min.insync.replicas`. The answer " +
      "reserves nothing: stop one node at a time.",
    query: { node: brokerParam.optional().openapi({ description: "Id of the node. Default: the node that receives the request" }) },
    access: [onCluster("describe")],
    answer: StopCheck,
    answers: { 200: "The result of the check" },
    problems: [404],
    skipsMetadataUpdate: true,
  }, async ({ query, deadline }) => {
    const node = nodeId(query.node ?? services.nodeId);
    const quorum = await controller.leaderQuorum(shortWait(io, deadline)).catch((error) => {
      if (isUnexpected(error)) throw error;
      return null;
    });
    if (quorum?.leader == null || !await controller.current(shortWait(io, deadline))) {
      const message = `Node ${services.nodeId} cannot reach a controller, so the state of the cluster is unknown`;
      return { status: 200, body: { node, mayStop: false, obstacles: [{ message, isPermanent: false }] } };
    }
    const { image } = controller;
    if (!image.brokers.has(node) && !image.nodes.has(node) && !quorum.voters.some(({ id }) => id === node)) {
      throw new Refused("RESOURCE_NOT_FOUND", `There is no node ${node}`);
    }
    const obstacles = [...stopObstacles(image, settings, quorum, node)];
    return { status: 200, body: { node, mayStop: obstacles.length === 0, obstacles } };
  });
}
