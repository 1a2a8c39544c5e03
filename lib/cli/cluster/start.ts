/** `barnabas cluster start`: runs a cluster of three nodes on this machine, each in its own process. */
import { faultsRefusal } from "../../config/mod.ts";
import { DeadlineExceeded, type Io, IoFailed } from "../../io/mod.ts";
import { createRealIo } from "../../io/real/mod.ts";
import type { ChildProgram, HostProcess } from "../../io/real/process.ts";
import { CLEANUP_WARNING, removalOf } from "../../node/mod.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed, ExitCode } from "../framework/exit.ts";
import { Output } from "../framework/output.ts";
import { shellWord } from "../framework/values.ts";
import { FAULTS_NOTICE, SERVE_FLAGS } from "../serve/serve_flags.ts";
import { addressOf, hasUsualPorts, type LocalNode, NODES, prepareNodes, runningNodes } from "./local_nodes.ts";
import { type LocalSecurity, secureNodes } from "./secure_nodes.ts";
import { checkSharedSettings } from "./shared_settings.ts";

const READY = "Barnabas is ready";
const FAULTS_ON = "admin.faults.enable=true";
const LOCK_MS = 5_000;

export const start = command({
  name: "start",
  summary: `run a cluster of ${NODES} nodes on this machine, to try it out`,
  details: `Each node is a process of its own, so that you can kill one and see what happens. Ctrl-C stops all of
them. The next start uses the same data, ports and settings: DIRECTORY/node-1.properties and so on.

--set and --schema-registry apply only to this start. To keep a setting, add it to these files. The command itself
chooses the node ids, voters, listeners and data directories. The listener for Kafka clients has the name PLAINTEXT.

To run the nodes on different machines, start each with \`barnabas serve --voters\`. To add a node, run
\`barnabas serve --join\` with one of the addresses that these files have in controller.quorum.voters.`,
  ownsProcess: true,
  flags: {
    "data": {
      type: "string",
      value: "DIRECTORY",
      default: "cluster",
      help: "directory for the data of all nodes",
      completes: "directory",
    },
    "secure": { type: "boolean", help: "require TLS and logins, and enforce ACLs, also at later starts; creates DIRECTORY/secrets" },
    "schema-registry": SERVE_FLAGS["schema-registry"],
    "faults": SERVE_FLAGS.faults,
    "set": { ...SERVE_FLAGS.set, help: "set a setting on all nodes, by its name" },
  },
  arguments: {},
  examples: [
    { command: "barnabas cluster start", does: "on 127.0.0.1:9092, 9093 and 9094, or on free ports" },
    { command: "barnabas cluster start --secure", does: "with a private CA and a first user" },
    { command: "barnabas cluster start --schema-registry", does: "with a schema registry on ports 8081 to 8083" },
    { command: "barnabas cluster start --set forwarding.listeners=PLAINTEXT", does: "clients need to reach only one node" },
  ],
  run({ host }, { flags: { data, set, secure, faults, "schema-registry": registry } }) {
    if (faults && secure) throw new CommandFailed(faultsRefusal("--secure"), ExitCode.config);
    return runCluster(host, data, [...set, ...faults ? [FAULTS_ON] : [], ...registry ? ["schema.registry.enable=true"] : []], secure);
  },
});

interface Running {
  readonly node: LocalNode;
  readonly child: ChildProgram;
  /** Resolves with the exit code or signal after the process has ended and its pid file is removed. */
  readonly ended: ChildProgram["ended"];
  isRunning: boolean;
}

async function runCluster(host: HostProcess, data: string, set: readonly string[], secure: boolean): Promise<void> {
  const directory = host.absolutePath(data);
  await checkSharedSettings(host, directory, set);
  const setFlags = set.flatMap((assignment) => ["--set", assignment]);
  const io = createRealIo({ onFatal: (code) => host.exit(code) });
  await lockDirectory(io, directory, data);
  let isStopping = false;
  const stopped = new Promise<void>((resolve) => {
    const stop = () => {
      isStopping = true;
      resolve();
    };
    host.onStopSignal(stop);
    // The nodes have their own process groups, so they would outlive the terminal.
    host.onTerminalClosed(stop);
  });
  // Check this before `prepareNodes`, which would find the ports of a running node in use and choose others.
  const running = await runningNodes(io, directory);
  if (running.length > 0) {
    const [verb, pronoun] = running.length === 1 ? ["is", "it"] : ["are", "them"];
    throw new CommandFailed(
      `Node ${running.join(" and node ")} ${verb} still running. Stop ${pronoun} with Ctrl-C, then start the cluster again`,
      ExitCode.config,
    );
  }
  const nodes = await prepareNodes(io, host, directory);
  const security = await secureNodes(io, host, directory, nodes, { secure, set });
  const all = await startAll(io, host, nodes, setFlags);
  // The other nodes wait for one that has failed, so do not wait for them.
  const members = new Set(all);
  const failure = Promise.withResolvers<Running>();
  const ready = all.map(async (one) => {
    if (await one.child.prints(READY)) return;
    if (await isRemoved(host, one) && members.size > 1) members.delete(one);
    else failure.resolve(one);
  });
  const slow = io.timers.after(SLOW_MS, () => {
    host.writeError(`The nodes are not ready yet. ${data}/node-1.log, node-2.log and node-3.log show what they wait for\n`);
  });
  const outcome = await Promise.race([failure.promise, stopped.then(() => null), Promise.all(ready).then(() => "ready" as const)]);
  slow.cancel();
  const failed = outcome === "ready" ? null : outcome;
  if (outcome === "ready") {
    if (set.includes(FAULTS_ON)) host.writeOut(`${FAULTS_NOTICE}\n\n`);
    host.writeOut(introduction(new Output(host, { json: false, quiet: false, color: true }), data, [...members], security));
    await repeatCleanupWarnings(host, nodes);
    for (const one of all) {
      void one.ended.then(async (how) => {
        const text = await isRemoved(host, one) ? removedText(one.node) : endedText(one.node, data, setFlags, how);
        if (!isStopping) host.writeOut(text);
      });
    }
    await stopped;
  }
  if (failed !== null) host.writeError(await failureText(host, failed, data, set.length > 0));
  await stopAll(io, all);
  host.exit(failed === null ? ExitCode.ok : ExitCode.failed);
}

/** Waits for the end of a node's process, and returns whether the reason is that the cluster has removed the node. */
async function isRemoved(host: HostProcess, { node: { id, path }, child }: Running): Promise<boolean> {
  await child.ended;
  // The other nodes must keep running if the log was removed.
  return (await host.readText(`${path}.log`).catch(() => "")).includes(removalOf(id));
}

const removedText = ({ id }: LocalNode): string => `\nNode ${id} was removed from the cluster, and does not run.\n`;

/** Shows the warnings about records that the nodes will delete, because a user does not read the logs after a successful start. */
async function repeatCleanupWarnings(host: HostProcess, nodes: readonly LocalNode[]): Promise<void> {
  for (const { id, path } of nodes) {
    // The nodes must keep running if their log was removed.
    const lines = (await host.readText(`${path}.log`).catch(() => "")).split("\n");
    for (const line of lines) if (line.includes(CLEANUP_WARNING)) host.writeError(`\nNode ${id}: ${line}\n`);
  }
}

async function lockDirectory(io: Io, directory: string, data: string): Promise<void> {
  const deadline = io.deadlines.in("cluster start", LOCK_MS);
  try {
    await io.disk.makeDirectory(directory, deadline);
    await io.disk.lock(`${directory}/lock`, deadline);
  } catch (error) {
    if (!(error instanceof IoFailed)) throw error;
    throw new CommandFailed(
      error.code === "EWOULDBLOCK"
        ? `A cluster is already running in "${data}". Stop it with Ctrl-C, or choose another directory with --data`
        : `Cannot use the directory "${data}": ${error.code}. Choose another one with --data`,
      ExitCode.config,
    );
  }
}

/** Creates a process for each node. After an error, stops those that it has created, because they would outlive this command. */
async function startAll(io: Io, host: HostProcess, nodes: readonly LocalNode[], setFlags: readonly string[]): Promise<readonly Running[]> {
  const all: Running[] = [];
  for (const node of nodes) {
    try {
      // The user's flags come last, so that they can override the log format.
      const args = ["serve", "--config", `${node.path}.properties`, "--set", "logging.format=text", ...setFlags];
      const child = await host.startAgain(args, `${node.path}.log`);
      const written = host.writeText(`${node.path}.pid`, `${child.processId}\n`);
      const ended = Promise.allSettled([written]).then(() => child.ended).finally(() => removePidFile(io, node));
      const running = { node, child, ended, isRunning: true };
      void child.ended.then(() => running.isRunning = false);
      all.push(running);
      await written;
    } catch (error) {
      await stopAll(io, all);
      const cause = error instanceof Error ? error.message : String(error);
      throw new CommandFailed(`Cannot start node ${node.id}: ${cause}. Check that you can write ${node.path}.log and ${node.path}.pid`);
    }
  }
  return all;
}

/** Removes a node's pid file after its process has exited. A stale file could point to an unrelated process that reuses the pid. */
async function removePidFile(io: Io, { path }: LocalNode): Promise<void> {
  try {
    await io.disk.removeFile(`${path}.pid`, io.deadlines.in("remove a pid file", LOCK_MS));
  } catch (error) {
    // The user may have removed the file. The other nodes must keep running in any case.
    if (!(error instanceof IoFailed || error instanceof DeadlineExceeded)) throw error;
  }
}

/** Time to wait for the nodes before printing that they are not ready yet. */
const SLOW_MS = 10_000;
/** Number of log lines to print if a node fails to start. */
const LINES = 5;

/** Returns the error message for a node that failed to start, with its last log lines and advice. */
async function failureText(host: HostProcess, { node: { id, path }, child }: Running, data: string, hasSet: boolean): Promise<string> {
  const how = await child.ended;
  const log = (await host.readText(`${path}.log`)).trim().split("\n").slice(-LINES).join("\n");
  const cause = log === "" ? "It has written no message" : log;
  const ending = typeof how === "number" ? `exit code ${how}` : how;
  const text = (advice: string) => `Node ${id} did not start (${ending}):\n${cause}\n${advice}, then run this command again\n`;
  if (how === ExitCode.config) return text(`Correct ${hasSet ? "--set or " : ""}${data}/node-${id}.properties`);
  if (typeof how === "string") return text("The system has ended the process. Check the free memory");
  return text(`Correct the cause. ${data}/node-${id}.log has more details`);
}

/** Time after which a node that does not stop is killed. Acknowledged records are on disk, so they are not lost. */
const STOP_MS = 30_000;

/** Stops one node after another, so that each can hand over its partitions. */
export async function stopAll({ timers }: Pick<Io, "timers">, all: readonly Omit<Running, "node">[]): Promise<void> {
  for (const { child, ended, isRunning } of all) {
    if (isRunning) child.stop();
    const timer = timers.after(STOP_MS, () => child.kill());
    await ended;
    timer.cancel();
  }
}

function introduction(out: Output, data: string, all: readonly Running[], { scheme, registryUrls, instructions }: LocalSecurity): string {
  const table = out.table(
    [{ title: "NODE", align: "right" }, { title: "KAFKA CLIENTS" }, { title: "HTTP ADMIN" }, { title: "PROCESS", align: "right" }, {
      title: "LOG",
    }],
    all.map(({ node: { id, ports }, child }) => [
      id,
      addressOf(ports.kafka),
      `${scheme}://${addressOf(ports.http)}`,
      child.processId,
      `${data}/node-${id}.log`,
    ]),
  );
  const otherPorts = all.every(({ node }) => hasUsualPorts(node))
    ? ""
    : `\nSome of the usual ports were in use, so the nodes have others. To try the usual ones again, remove ${data}/node-*.properties before the next start.\n`;
  const registry = registryUrls.join();
  const usage = `
In another terminal, so that the commands find the cluster while any node is down:

  export BARNABAS_BOOTSTRAP=${all.map(({ node }) => addressOf(node.ports.kafka)).join(",")}
${registry && `  export BARNABAS_SCHEMA_REGISTRY_URL=${registry}\n`}  barnabas cluster brokers

`;
  return `${table}${registry && `\nSchema registry on ${registry}\n`}${otherPorts}${
    instructions ?? usage
  }Kill a node to see what happens: kill -9 ${all.at(-1)!.child.processId}
Ctrl-C stops all nodes and keeps their data.
`;
}

function endedText({ id }: LocalNode, data: string, setFlags: readonly string[], how: number | string): string {
  const again = ["barnabas", "serve", "--config", `${data}/node-${id}.properties`, ...setFlags.map(shellWord)].join(" ");
  const cause = typeof how === "number" ? `exit code ${how}` : how;
  return `\nNode ${id} has ended (${cause}). To start it again, run in another terminal:\n\n  ${again}\n`;
}
