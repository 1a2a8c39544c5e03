/** `barnabas cluster rescue`: makes the last surviving node a working cluster. Works on the data directory of the stopped node. */
import { parseAddress } from "../../config/mod.ts";
import { DeadlineExceeded, type Io, IoFailed } from "../../io/mod.ts";
import { planRescue, rescue as rescueDirectory, type RescuePlan } from "../../node/mod.ts";
import { CorruptLog, DataDirectoryRefused } from "../../storage/mod.ts";
import { clusterName, confirm } from "../framework/confirm.ts";
import type { Context } from "../framework/context.ts";
import { command } from "../framework/declare.ts";
import { isKafkaError } from "../framework/errors.ts";
import { CommandFailed, ExitCode } from "../framework/exit.ts";
import type { Output } from "../framework/output.ts";
import { counted } from "../../base/mod.ts";

/** Time limit for finding out whether another node runs. */
const PROBE_MS = 2_000;
const BUCKET_EFFECT = "the node takes it over. If this directory is a clone, and the original still runs, start it with --restore-copy";

export const rescue = command({
  name: "rescue",
  summary: "continue with one node after most nodes have lost their data",
  details: `Use this only if most nodes cannot return with their data. Stop the surviving node first. If several have
survived, stop all, and choose the one with the largest offsets in --dry-run.

The node becomes a working cluster. Records and metadata changes that it has not copied are lost, even
acknowledged ones. Start it with the same settings as before, and the other nodes with empty data directories.
They copy its data, and then count as replicas and voters again. A node that returns with its old directory
sets aside the records that the rescued node lacks: see "barnabas set-aside --help".

The rescued node becomes the only voter, so its process.roles must contain "controller". In a cluster that has
grown, start the empty nodes with --join and their --node-id. Keep the directories of all nodes that still have
one: they have the partitions of which the rescued node has no replica.`,
  isDestructive: true,
  json:
    "nodeId, clusterId, lostNodes, lostAddresses, securedAddresses, bucketUrl, and partitions with topic, partition, state and endOffset",
  flags: {
    "data": { type: "string", value: "DIRECTORY", default: "./data", help: "data directory of the surviving node", completes: "directory" },
    "dry-run": { type: "boolean", help: "only show what may be lost" },
  },
  arguments: {},
  examples: [
    { command: "barnabas cluster rescue --data /var/lib/barnabas --dry-run", does: "shows what the node has" },
    { command: "barnabas cluster rescue --data /var/lib/barnabas", does: "after two of three disks are lost" },
  ],
  async run(context, { flags }) {
    try {
      await run(context, context.host.absolutePath(flags.data), flags["dry-run"]);
    } catch (error) {
      if (error instanceof DataDirectoryRefused) throw new CommandFailed(error.message, ExitCode.config);
      throw error instanceof CorruptLog ? new CommandFailed(error.message, ExitCode.damaged) : error;
    }
  },
});

async function run(context: Context, directory: string, isDryRun: boolean): Promise<void> {
  const { io, out } = context;
  const plan = await planRescue(io, directory);
  const lost = `${plan.lostNodes.length === 1 ? "node" : "nodes"} ${plan.lostNodes.join(", ")}`;
  await out.result(plan, () => report(out, plan));
  if (isDryRun) return;
  await refuseIfOthersRun(context, plan);
  await confirm(
    context,
    `Give up the data of ${lost}, and continue the cluster with node ${plan.nodeId} alone`,
    () => clusterName(plan.clusterId, directory),
  );
  await rescueDirectory(io, directory);
  out.note(`Rescued. Start node ${plan.nodeId} as before, and then ${lost}, with empty data directories if theirs are lost`);
  if (plan.partitions.some(({ state }) => state === "no replica")) {
    out.note('When they run, "barnabas cluster elect-leaders --lose-records" lets the partitions without a replica start again');
  }
}

/** Fails if another node of the cluster answers. It has data, and may belong to a working majority whose records a rescue would remove. */
async function refuseIfOthersRun({ io, clientsOf }: Context, { lostAddresses, securedAddresses, clusterId }: RescuePlan): Promise<void> {
  const isRunning = async (address: string): Promise<boolean> => {
    // Without credentials, a secured broker does not reveal its cluster.
    if (securedAddresses.includes(address)) return await acceptsConnections(io, address);
    const clients = clientsOf(address, PROBE_MS);
    try {
      return (await (await clients.admin()).describeCluster()).clusterId === clusterId;
    } catch (error) {
      if (error instanceof CommandFailed || isKafkaError(error)) return clients.wasReached;
      throw error;
    } finally {
      await clients.close();
    }
  };
  const answers = await Promise.all(lostAddresses.map(isRunning));
  const running = lostAddresses.filter((_, at) => answers[at]);
  if (running.length === 0) return;
  throw new CommandFailed(
    `Cannot rescue: other nodes of this cluster still run, at ${running.join(", ")}. If they are a majority, just start this node. ` +
      "Otherwise stop them, and rescue the node with the most records",
  );
}

async function acceptsConnections(io: Io, address: string): Promise<boolean> {
  const parsed = parseAddress(address);
  if (!parsed.ok) return false;
  try {
    (await io.net.dial(parsed.value, () => ({ onData() {}, onDrain() {}, onClose() {} }), io.deadlines.in("probe", PROBE_MS))).destroy();
    return true;
  } catch (error) {
    if (error instanceof IoFailed || error instanceof DeadlineExceeded) return false;
    throw error;
  }
}

function report(out: Output, { nodeId, clusterId, partitions, bucketUrl }: RescuePlan): string {
  const count = (wanted: string) => counted(partitions.filter(({ state }) => state === wanted).length, "partition");
  const columns = [{ title: "TOPIC" }, { title: "PARTITION", align: "right" }, { title: "END OFFSET", align: "right" }, {
    title: "STATE",
  }] as const;
  // Internal topics have many partitions, of which most are empty.
  const shown = partitions.filter(({ topic, endOffset }) => !topic.startsWith("__") || endOffset !== 0);
  const table = out.table(columns, shown.map(({ topic, partition, endOffset, state }) => [topic, partition, endOffset, state]));
  return `${table}${table === "" ? "" : "\n"}${
    out.fields([
      ["Node", `${nodeId} of cluster ${clusterId}`],
      ["In sync", `${count("in sync")}: complete, unless the other nodes continued after this one had stopped`],
      ["Behind", `${count("behind")}: acknowledged records from the end offset on are lost`],
      ["No replica", `${count("no replica")}: all records are lost, unless another node returns with its data`],
      ...bucketUrl === null ? [] : [["Bucket", `${bucketUrl}: ${BUCKET_EFFECT}`] as const],
    ])
  }`;
}
