/** Returns the latest log lines of the node, for users who cannot read its standard error. */
import { z } from "@hono/zod-openapi";
import type { AdminContext } from "../../context.ts";
import { onCluster } from "../access.ts";
import type { Api } from "../operation.ts";
import { field, text } from "../params.ts";

const Logs = z.object({
  lines: field(
    z.array(
      text("One event as JSON: time, level, module, message and details", '{"time":"2026-01-02T03:04:05.678Z","level":"info"}'),
    ),
    "Oldest first, at most 1,000 lines or 256 KiB. Empty in an embedded broker",
    [],
  ),
}).openapi("Logs");

export function logRoutes(api: Api, { logs }: Pick<AdminContext, "logs">): void {
  api.add({
    method: "get",
    path: "/v1/logs",
    id: "getLogs",
    tag: "cluster",
    summary: "Show the last log lines",
    description: "The latest log lines of this node, including its audit log.",
    access: [onCluster("alter")],
    answer: Logs,
    answers: { 200: "The lines" },
    skipsMetadataUpdate: true,
  }, () => ({ status: 200, body: { lines: logs?.lines() ?? [] } }));
}
