/** Returns the latest log lines of a node, for users who cannot read its standard error. */
import { z } from "@hono/zod-openapi";
import type { AdminContext } from "../../context.ts";
import { type Api, brokerWithId, field, integerParam, onCluster, OnOtherNode, text } from "../../../http/api/mod.ts";

export const Logs = z.object({
  lines: field(
    z.array(
      text("One event as JSON: time, level, module, message and details", '{"time":"2026-01-02T03:04:05.678Z","level":"info"}'),
    ),
    "Oldest first, at most 1,000 lines or 256 KiB. Empty in an embedded broker",
    [],
  ),
}).openapi("Logs");

export function logRoutes(api: Api, { services, logs }: Pick<AdminContext, "services" | "logs">): void {
  api.add({
    method: "get",
    path: "/v1/logs",
    id: "getLogs",
    tag: "cluster",
    summary: "Show the last log lines",
    description: "The latest log lines of a node, including its audit log.",
    query: { node: integerParam({ min: 0, max: 2 ** 31 - 1, example: 1 }, "Id of the node. Default: this one").optional() },
    access: [onCluster("alter")],
    answer: Logs,
    answers: { 200: "The lines" },
    problems: [404],
    skipsMetadataUpdate: true,
  }, ({ query: { node = services.nodeId } }) => {
    if (node !== services.nodeId) throw new OnOtherNode(brokerWithId(node, services).id, "BROKER_NOT_AVAILABLE", "has this log");
    return { status: 200, body: { lines: logs?.lines() ?? [] } };
  });
}
