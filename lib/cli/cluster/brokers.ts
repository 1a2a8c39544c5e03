/** `barnabas cluster info` shows a summary of the cluster. `barnabas cluster brokers` lists the brokers with their state and addresses. */
import { command } from "../framework/declare.ts";
import { controllerState, MAJORITY_MUST_RUN, NO_CONTROLLER } from "../framework/majority.ts";
import { damageOf, damageTable } from "./damage.ts";
import { impairedPartitions, impairedTable } from "./impaired.ts";

/** Maximum wait for the damage of a broker. A frozen broker must not delay the summary for long. */
const DAMAGE_MS = 2_000;

export const info = command({
  name: "info",
  summary: "show a summary of the cluster",
  connects: true,
  json:
    "clusterId, controller, brokers, fenced, topics, partitions, offline, underReplicated, impaired (partitions with their replicas), " +
    "damage (found, repaired, unrepaired, unknown: brokers that did not answer)",
  flags: {},
  arguments: {},
  examples: [{ command: "barnabas cluster info", does: "the cluster of the broker on this machine" }],
  async run(context) {
    const { clients, out, io } = context;
    const admin = await clients.admin();
    const [cluster, topics] = await Promise.all([admin.describeCluster({ fenced: true }), admin.listTopics({ internal: true })]);
    const impaired = await impairedPartitions(clients, topics, io.deadlines.in("cluster info", clients.timeoutMs));
    const active = cluster.nodes.filter(({ isFenced }) => !isFenced).map(({ id }) => id);
    const damage = await damageOf(await clients.cluster(), active, io.deadlines.in("cluster info", Math.min(DAMAGE_MS, clients.timeoutMs)));
    const value = {
      clusterId: cluster.clusterId,
      controller: await controllerState(context) === "none" ? null : cluster.controller,
      brokers: cluster.nodes.length,
      fenced: cluster.nodes.filter(({ isFenced }) => isFenced).map(({ id }) => id),
      topics: topics.length,
      partitions: topics.reduce((sum, { partitions }) => sum + partitions.length, 0),
      offline: impaired.filter(({ isOffline }) => isOffline).length,
      underReplicated: impaired.filter(({ outOfSync }) => outOfSync.length > 0).length,
      impaired,
      damage,
    };
    await out.result(value, () =>
      [
        out.fields([
          ["Cluster id", value.clusterId],
          ["Controller", value.controller ?? `none: ${MAJORITY_MUST_RUN}. The rows below may be outdated`],
          ["Brokers", value.brokers],
          ["Fenced broker ids", value.fenced.length === 0 ? "none" : value.fenced.join(",")],
          ["Topics", value.topics],
          ["Partitions", value.partitions],
          ["Offline", value.offline],
          ["Under-replicated", value.underReplicated],
          ...damage.found === 0 ? [] : [["Damage", `${damage.found} found, ${damage.repaired} repaired`] as const],
        ]),
        impairedTable(out, impaired),
        damageTable(out, damage),
      ].filter((part) => part !== "").join("\n"));
  },
});

export const brokers = command({
  name: "brokers",
  summary: "list the brokers with their state and addresses",
  details: "A fenced broker does not respond, cannot write to its disk, or is stopping. Other brokers have taken over its partitions.",
  connects: true,
  json: "an array of id, host, port, rack, isFenced, isController, leads, inSync, replicas",
  flags: {},
  arguments: {},
  examples: [{ command: "barnabas cluster brokers", does: "the addresses that clients connect to" }],
  async run(context) {
    const { clients, out } = context;
    const admin = await clients.admin();
    const [cluster, topics] = await Promise.all([admin.describeCluster({ fenced: true }), admin.listTopics({ internal: true })]);
    const isOutdated = await controllerState(context) === "none";
    if (isOutdated) out.note(`${NO_CONTROLLER}. The rows below may be outdated`);
    const partitions = topics.flatMap((topic) => topic.partitions);
    const rows = cluster.nodes.toSorted((a, b) => a.id - b.id).map(({ id, host, port, rack, isFenced }) => ({
      id,
      host,
      port,
      rack,
      isFenced,
      isController: !isOutdated && id === cluster.controller,
      leads: partitions.filter(({ leader }) => leader === id).length,
      inSync: partitions.filter(({ isr }) => isr.includes(id)).length,
      replicas: partitions.filter(({ replicas }) => replicas.includes(id)).length,
    }));
    await out.result(rows, () =>
      out.table(
        [
          { title: "ID", align: "right" },
          { title: "HOST" },
          { title: "PORT", align: "right" },
          { title: "RACK" },
          { title: "STATE" },
          { title: "CONTROLLER" },
          { title: "LEADS", align: "right" },
          { title: "IN SYNC", align: "right" },
          { title: "REPLICAS", align: "right" },
        ],
        rows.map(({ id, host, port, rack, isFenced, isController, leads, inSync, replicas }) => [
          id,
          host,
          port,
          rack,
          isOutdated ? "unknown" : isFenced ? "fenced" : "active",
          isController ? "yes" : "no",
          leads,
          inSync,
          replicas,
        ]),
      ));
  },
});
