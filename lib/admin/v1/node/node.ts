/** Read-only operations about this node: its data directory and its connections. */
import { z } from "@hono/zod-openapi";
import type { ConnectionState } from "../../../broker/mod.ts";
import { formatAddress } from "../../../config/mod.ts";
import type { AdminContext } from "../../context.ts";
import {
  type Api,
  count,
  field,
  nextCursor,
  onCluster,
  pageByNumber,
  pageByText,
  pageQuery,
  partitionIndex,
  partitionSortKey,
  text,
  topicName,
} from "../../../http/api/mod.ts";

const tag = "node";

export const LogDirs = z.object({
  path: text("The data directory", "/var/lib/barnabas"),
  totalBytes: count("Size of the volume", 107374182400),
  usableBytes: count("Free space for this node", 53687091200),
  logs: field(
    z.array(z.object({
      topic: topicName,
      partition: partitionIndex,
      sizeBytes: count("Size of the log", 524288),
      offsetLag: count("Number of records that this replica is behind", 0),
    })),
    "A page of the logs, ordered by topic and partition",
    [],
  ),
  nextCursor,
}).openapi("LogDirs");

const Connection = z.object({
  id: count("Id of the connection, in ascending order", 17),
  listener: text("Name of the listener", "PLAINTEXT"),
  remote: text("Address of the client", "127.0.0.1:51544"),
  local: text("Address of the broker", "127.0.0.1:9092"),
  principal: text("The client's user, from its login or its certificate", "User:alice"),
  clientId: field(z.string().nullable(), "Client id of the last request; null if it had none", "billing-1"),
  softwareName: field(z.string().nullable(), "Client library; null if unknown", "librdkafka"),
  softwareVersion: field(z.string().nullable(), "Version of the client library; null if unknown", "2.12.1"),
  openedAtMs: count("Time of the connection, in milliseconds since 1970", 1760000000000),
  idleMs: count("Milliseconds since the last received byte", 250),
  receivedBytes: count("Bytes received", 10240),
  sentBytes: count("Bytes sent", 20480),
  requestsInFlight: count("Requests in progress", 1),
  unsentBytes: count("Response bytes that the client has not received yet", 0),
}).openapi("Connection");

export const ConnectionPage = z.object({
  connections: field(z.array(Connection), "Oldest first", []),
  openCount: count("Total number of open connections", 12),
  nextCursor,
}).openapi("ConnectionPage");

export function nodeRoutes(api: Api, { services, server }: AdminContext): void {
  api.add({
    method: "get",
    path: "/v1/log-dirs",
    id: "listLogDirs",
    tag,
    summary: "Show the data directory",
    description: "Path and free space of the data directory, and the size of each log.",
    query: pageQuery,
    access: [onCluster("describe")],
    answer: LogDirs,
    answers: { 200: "The data directory with a page of its logs" },
    problems: [507],
    skipsMetadataUpdate: true,
  }, async ({ query, deadline }) => {
    const { path, totalBytes, usableBytes } = await services.storage.usage(deadline);
    const { rows, nextCursor } = pageByText(
      services.partitions.all(),
      ({ topic, partition }) => partitionSortKey(topic, partition),
      query,
    );
    const logs = rows.map(({ topic, partition, sizeBytes, highWatermark, logEndOffset }) => ({
      topic,
      partition,
      sizeBytes,
      offsetLag: Math.max(0, highWatermark - logEndOffset),
    }));
    return { status: 200, body: { path, totalBytes, usableBytes, logs, nextCursor } };
  });

  api.add({
    method: "get",
    path: "/v1/connections",
    id: "listConnections",
    tag,
    summary: "List connections",
    description: "Kafka clients that are connected to this node.",
    query: pageQuery,
    access: [onCluster("describe")],
    answer: ConnectionPage,
    answers: { 200: "A page of connections" },
    skipsMetadataUpdate: true,
  }, ({ query }) => {
    const open = [...server.connections()];
    const { rows, nextCursor } = pageByNumber(open, ({ info }) => info.id, query);
    return { status: 200, body: { connections: rows.map(connectionView), openCount: open.length, nextCursor } };
  });
}

function connectionView(
  { info, openedAtMs, idleMs, receivedBytes, sentBytes, requestsInFlight, unsentBytes }: ConnectionState,
): z.output<typeof Connection> {
  return {
    id: info.id,
    listener: info.listener,
    remote: formatAddress(info.remote.host, info.remote.port),
    local: formatAddress(info.local.host, info.local.port),
    principal: info.principal,
    clientId: info.clientId,
    softwareName: info.clientSoftwareName || null,
    softwareVersion: info.clientSoftwareVersion || null,
    openedAtMs,
    idleMs: Math.max(0, Math.round(idleMs)),
    receivedBytes,
    sentBytes,
    requestsInFlight,
    unsentBytes,
  };
}
