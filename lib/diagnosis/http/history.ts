/** Shows the last hour of traffic, latency and disk use of all nodes, and the throughput of a topic. */
import { z } from "@hono/zod-openapi";
import type { History } from "../history/history.ts";
import { atTimes, KEPT_MS, type Sample, seriesOf, STEP_MS } from "../history/samples.ts";
import { type Api, count, field, missingNodes, NodeQuery, onCluster, onTopic, text, topicName, topicNamed } from "../../http/api/mod.ts";

/** Time after the end of a step in which all nodes take their sample. */
const SAMPLING_MS = 1_000;

const values = (description: string) => field(z.array(z.number().nullable()), description, [12.5, null]);

const Series = z.object({
  bytesInPerSecond: values("Size of the batches that clients have produced"),
  bytesOutPerSecond: values("Size of the batches that clients have fetched"),
  recordsInPerSecond: values("Records that clients have produced"),
  recordsOutPerSecond: values("Records that clients have fetched, including transaction markers"),
  produceP50Ms: values("Median duration of Produce requests; null without requests"),
  produceP99Ms: values("99th percentile of the same"),
  fetchP50Ms: values("Median duration of Fetch requests, including their wait for new records; null without requests"),
  fetchP99Ms: values("99th percentile of the same"),
  logBytes: values("Size of all replicas"),
  freeBytes: values("Free space on the disk"),
}).openapi("Series", { description: "One value for each of `timesMs`; null if there is no sample" });

const Disk = z.object({
  totalBytes: count("Size of the volume", 107374182400),
  freeBytes: count("Free space for the node", 53687091200),
  logBytes: count("Size of the node's replicas", 524288),
});

export const ClusterHistory = z.object({
  timesMs: field(z.array(z.int()), "End of each step, in milliseconds since 1970, oldest first", [1760000000000, 1760000010000]),
  cluster: Series,
  nodes: field(
    z.array(z.object({
      id: count("Id of the node", 1),
      version: text("Version of the node; null if it has not responded", "1.0.0").nullable(),
      startedAtMs: count("Start of the node, in milliseconds since 1970; null if it has not responded", 1760000000000).nullable(),
      disk: field(Disk.nullable(), "Current disk use; null if the node or its disk has not responded", null),
      series: Series,
    })),
    "Ordered by id",
    [],
  ),
  missingNodes,
}).openapi("History");

export const TopicThroughput = z.object({
  bytesInPerSecond: field(z.number(), "Size of the batches that clients have produced", 2048),
  recordsInPerSecond: field(z.number(), "Records that clients have produced", 12.5),
  missingNodes,
}).openapi("TopicThroughput");

const topicThroughputs = new NodeQuery("topic-throughput", (node: History, topicId: string) => node.throughputOf(topicId));

const nodeReports = new NodeQuery("history", (node: History, _: null) => node.report());

export function historyRoutes(api: Api, history: History): void {
  nodeReports.serve(api, history);
  topicThroughputs.serve(api, history);
  if (api.isForwarded) return;
  /** The last hour that each node has reported. Keeps the plots intact when that node fails or restarts. */
  const known = new Map<number, readonly Sample[]>();
  api.add({
    method: "get",
    path: "/v1/history",
    id: "getHistory",
    tag: "cluster",
    summary: "Show the last hour",
    description: "Throughput, latency and disk use of each node and of the cluster, in steps of 10 seconds. Nodes keep their samples in " +
      "memory, so a restart leaves a gap. The values of the cluster cover the nodes that have a sample.",
    access: [onCluster("describe")],
    answer: ClusterHistory,
    answers: { 200: "The history, also if nodes are missing" },
    skipsMetadataUpdate: true,
  }, async (call) => {
    const lastMs = Math.floor((history.services.io.clock.wall() - SAMPLING_MS) / STEP_MS) * STEP_MS;
    const timesMs = Array.from({ length: KEPT_MS / STEP_MS }, (_, at) => lastMs - KEPT_MS + (at + 1) * STEP_MS);
    const { answers, missingNodes } = await nodeReports.ask(history, null, call);
    for (const [id, { samples }] of answers) {
      const earlier = known.get(id)?.filter(({ atMs }) => atMs < (samples[0]?.atMs ?? Infinity)) ?? [];
      known.set(id, [...earlier, ...samples].slice(-timesMs.length));
    }
    const ids = [...answers.keys(), ...missingNodes].sort((a, b) => a - b);
    const steps = ids.map((id) => atTimes(known.get(id) ?? [], timesMs));
    const nodes = ids.map((id, at) => {
      const { version = null, startedAtMs = null, disk = null } = answers.get(id) ?? {};
      return { id, version, startedAtMs, disk, series: seriesOf([steps[at]!]) };
    });
    return { status: 200, body: { timesMs, cluster: seriesOf(steps), nodes, missingNodes } };
  });

  api.add({
    method: "get",
    path: "/v1/topics/{topic}/throughput",
    id: "getTopicThroughput",
    tag: "topics",
    summary: "Show the throughput of a topic",
    description: "The average of about the last minute, on all nodes that respond.",
    params: { topic: topicName },
    access: [onTopic("describe")],
    answer: TopicThroughput,
    answers: { 200: "The throughput, also if nodes are missing" },
    problems: [404],
  }, async ({ params, ...call }) => {
    const { answers, missingNodes } = await topicThroughputs.ask(history, topicNamed(params.topic, history.services).topicId, call);
    const total = (rate: "bytesInPerSecond" | "recordsInPerSecond") => [...answers.values()].reduce((sum, node) => sum + node[rate], 0);
    const rates = { bytesInPerSecond: total("bytesInPerSecond"), recordsInPerSecond: total("recordsInPerSecond") };
    return { status: 200, body: { ...rates, missingNodes } };
  });
}
