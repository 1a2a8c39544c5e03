/** `barnabas cluster upgrade` and `barnabas cluster may-stop`: the steps of a rolling upgrade. */
import type { Responses } from "../../admin/mod.ts";
import { sleep } from "../../io/mod.ts";
import { LOCAL_FLAG, openApi, URL_FLAG } from "../http/api.ts";
import { command } from "../framework/declare.ts";
import { CheckFailed, UsageError } from "../framework/exit.ts";
import type { Output } from "../framework/output.ts";
import { durationText } from "../../base/mod.ts";

const CHECK_INTERVAL_MS = 500;

export const upgrade = command({
  name: "upgrade",
  summary: "finish an upgrade: raise the version level of the cluster",
  details: `Run this after all nodes have the new executable. It turns on the features of the new version. Afterwards,
no node can go back. Without this command, the level rises by itself after version.level.delay.ms.`,
  connects: true,
  isDestructive: true,
  json: "level, possibleLevel, risesInMs, nodes (id, version, levelMax, levelDelayMs)",
  flags: { "url": URL_FLAG, "dry-run": { type: "boolean", help: "only show the level and the versions of the nodes" } },
  arguments: {},
  examples: [
    { command: "barnabas cluster upgrade --dry-run", does: "which nodes still have the old version" },
    { command: "barnabas cluster upgrade --yes", does: "without waiting and without a question" },
  ],
  async run(context, { flags }) {
    const api = await openApi(context, flags);
    let status = await api.json<Responses.VersionLevel>("/v1/version-level", "possibleLevel");
    const level = Math.max(...status.nodes.map(({ levelMax }) => levelMax ?? 0));
    if (!flags["dry-run"] && level > status.level) {
      const body = { level: Math.max(status.possibleLevel, status.level + 1) };
      // Otherwise the node refuses, and names the nodes that are in the way.
      if (body.level === status.possibleLevel) {
        await api.confirm(`Raise the version level to ${body.level}, after which no node can go back`);
      }
      status = await api.json<Responses.VersionLevel>("/v1/version-level", "possibleLevel", { method: "PUT", body });
    }
    await context.out.result(status, () => levelText(context.out, status, level));
  },
});

function levelText(out: Output, { level, possibleLevel, risesInMs, nodes }: Responses.VersionLevel, newestLevel: number): string {
  const table = out.table(
    [{ title: "NODE", align: "right" }, { title: "VERSION" }, { title: "HIGHEST LEVEL" }],
    nodes.map(({ id, version, levelMax }) => [id, version ?? "unknown", String(levelMax ?? "not reachable")]),
  );
  const now = `${table}\nThe cluster has version level ${level}`;
  if (risesInMs !== null) return `${now}. It rises to ${possibleLevel} in ${durationText(risesInMs)}\n`;
  if (possibleLevel > level) return `${now}. It can rise to ${possibleLevel}, but a node has "version.level.delay.ms=-1"\n`;
  if (newestLevel > level) return `${now}. It rises when all nodes run and support level ${newestLevel}\n`;
  return `${now}\n`;
}

export const mayStop = command({
  name: "may-stop",
  summary: "check whether a node may stop now; exit code 0 or 1",
  details: `A node may stop if the metadata keeps its majority, and each partition keeps a leader and min.insync.replicas.
The answer reserves nothing: stop one node at a time.`,
  connects: true,
  json: "node, mayStop, obstacles (message, isPermanent)",
  flags: {
    "url": URL_FLAG,
    "local": LOCAL_FLAG,
    "wait": { type: "duration", help: "repeat the check for this long, until the node may stop" },
    "allow-downtime": { type: "boolean", help: "ignore partitions and voters that are too few to spare a node at any time" },
  },
  arguments: { node: { label: "NODE", help: "id of the node; default the node at the address", optional: true } },
  examples: [
    { command: "barnabas cluster may-stop --local --wait 10m", does: "before a restart of the node on this machine" },
    { command: "barnabas cluster may-stop 2", does: "another node" },
  ],
  async run(context, { flags, args }) {
    const { io, out } = context;
    if (args.node !== null && !/^\d+$/.test(args.node)) {
      throw new UsageError(`Invalid NODE "${args.node}": write the id of a node, such as 2`);
    }
    const api = await openApi(context, flags);
    if (args.node === null && api.address.includes(",")) {
      throw new UsageError(`Argument NODE is missing, and "${api.address}" names several nodes. For the node on this machine, add --local`);
    }
    let query = args.node === null ? "" : `?node=${args.node}`;
    const until = io.clock.mono() + (flags.wait ?? 0);
    for (let isFirst = true;; isFirst = false) {
      const { node, obstacles } = await api.json<Responses.StopCheck>(`/v1/stop-check${query}`, "obstacles");
      // Another node may answer the next request.
      query = `?node=${node}`;
      const blocking = obstacles.filter(({ isPermanent }) => !isPermanent || !flags["allow-downtime"]);
      const isPermanent = blocking.some(({ isPermanent }) => isPermanent);
      if (blocking.length > 0 && !isPermanent && io.clock.mono() < until) {
        if (isFirst) out.note(`Waiting. ${blocking[0]!.message}`);
        await sleep(io.timers, CHECK_INTERVAL_MS);
        continue;
      }
      const mayStop = blocking.length === 0;
      const lines = [`Node ${node} ${mayStop ? "may stop" : "must not stop now"}`, ...obstacles.map(({ message }) => `  ${message}`)];
      if (isPermanent) lines.push("Waiting does not help. Add replicas or voters, or accept this with --allow-downtime");
      await out.result({ node, mayStop, obstacles }, () => `${lines.join("\n")}\n`);
      if (!mayStop) throw new CheckFailed();
      return;
    }
  },
});
