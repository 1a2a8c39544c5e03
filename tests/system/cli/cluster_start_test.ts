/** `barnabas cluster start`, with real processes. */
import { afterEach, expect, setDefaultTimeout, test } from "bun:test";
import { mkdir, mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { prepareNodes, runningNodes } from "../../../lib/cli/cluster/local_nodes.ts";
import { stopAll } from "../../../lib/cli/cluster/start.ts";
import { createRealIo } from "../../../lib/io/real/mod.ts";
import { hostProcess } from "../../../lib/io/real/process.ts";
import { chooseFreePorts } from "../../support/free_cluster_ports.ts";
import { linesUntil } from "../../support/lines.ts";
import { FROM_SOURCE, run, start } from "../../support/cli/program.ts";

setDefaultTimeout(60_000);

const io = createRealIo({ onFatal: (_, why) => expect(why).toBe("") });
const folders: string[] = [];
afterEach(async () => {
  for (const folder of folders.splice(0)) await rm(folder, { recursive: true, force: true });
});
async function folder(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), "barnabas-cluster-"));
  folders.push(path);
  return path;
}
const fileOf = (directory: string, id: number) => Bun.file(`${directory}/node-${id}.properties`);

test("prepareNodes() avoids ports that are in use, and keeps free ports and the settings of the user", async () => {
  const directory = await folder();
  await chooseFreePorts(io, directory);
  const [first, second] = await prepareNodes(io, hostProcess, directory);
  expect(first!.ports.kafka).not.toBe(9092);
  await Bun.write(fileOf(directory, 1), `${await fileOf(directory, 1).text()}num.partitions=7\n`);
  expect((await prepareNodes(io, hostProcess, directory))[0]).toEqual(first!);
  expect(await fileOf(directory, 1).text()).toContain("num.partitions=7");

  using _taken = Bun.listen({ hostname: "127.0.0.1", port: second!.ports.peers, socket: { data() {} } });
  const changed = await prepareNodes(io, hostProcess, directory);
  expect(changed[0]!.ports).toEqual(first!.ports);
  expect(changed[1]!.ports.peers).not.toBe(second!.ports.peers);
  expect(await fileOf(directory, 3).text()).toContain(`2@127.0.0.1:${changed[1]!.ports.peers},`);
  const rewritten = await fileOf(directory, 1).text();
  expect(rewritten).toContain("\nnum.partitions=7\n");
  expect(rewritten.match(/^(?:#|controller\.quorum\.voters=)/gm)).toHaveLength(2);
});

test("cluster start refuses while a node is still running, and keeps its ports", async () => {
  const directory = await folder();
  await chooseFreePorts(io, directory);
  const before = await fileOf(directory, 2).text();
  await mkdir(`${directory}/node-2`);
  const lock = await io.disk.lock(`${directory}/node-2/lock`, io.deadlines.in("test", 5_000));
  expect(await run(["cluster", "start", "--data", directory])).toMatchObject({
    code: 78,
    error: expect.stringContaining("Node 2 is still running. Stop it with Ctrl-C"),
  });
  await mkdir(`${directory}/node-3`);
  const other = await io.disk.lock(`${directory}/node-3/lock`, io.deadlines.in("test", 5_000));
  expect((await run(["cluster", "start", "--data", directory])).error).toContain("Node 2 and node 3 are still running. Stop them with");
  other.release();
  lock.release();
  expect(await fileOf(directory, 2).text()).toBe(before);
});

test("cluster start names the node that did not start, the cause and what to do", async () => {
  const directory = await folder();
  await chooseFreePorts(io, directory);
  await Bun.write(fileOf(directory, 2), `${await fileOf(directory, 2).text()}num.partitions=many\n`);
  const { code, error } = await run(["cluster", "start", "--data", directory]);
  expect(code).toBe(1);
  expect(error).toStartWith(`Node 2 did not start (exit code 78):\nInvalid value "many" for "num.partitions"`);
  expect(error).toEndWith(`Correct ${directory}/node-2.properties, then run this command again\n`);
});

test("cluster start --schema-registry --secure names the registry of each node in the client properties", async () => {
  const directory = await folder();
  await chooseFreePorts(io, directory);
  const cluster = start(["cluster", "start", "--data", directory, "--schema-registry", "--secure"]);
  try {
    const urls = /Schema registry on (\S+)/.exec((await linesUntil(cluster.stdout, /Ctrl-C/)).text)![1]!.split(",");
    const env = { BARNABAS_COMMAND_CONFIG: `${directory}/secrets/client.properties` };
    expect(await run(["schema", "register", "a", "-", "--type", "avro"], env, '"long"')).toMatchObject({ error: "", code: 0 });
    expect(await run(["schema", "show", "a", "--registry", urls[2]!], env)).toMatchObject({ out: '"long"\n' });
  } finally {
    cluster.kill("SIGINT");
    await cluster.exited;
  }
});

test("cluster start runs three nodes, reports a killed one, and stops all with Ctrl-C", async () => {
  const directory = await folder();
  await chooseFreePorts(io, directory);
  for (const topics of [[], ["orders"]]) {
    const cluster = start(["cluster", "start", "--data", directory]);
    const lines = cluster.stdout.pipeThrough(new TextDecoderStream() as never) as unknown as AsyncIterable<string>;
    let printed = "";
    let killed = false;
    let hasStalePid = false;
    for await (const chunk of lines) {
      printed += chunk;
      const bootstrap = /BARNABAS_BOOTSTRAP=(.+)/.exec(printed)?.[1];
      if (bootstrap === undefined || !printed.includes("Ctrl-C")) continue;
      if (!killed) {
        const list = JSON.parse((await run(["topic", "list", "--json"], { BARNABAS_BOOTSTRAP: bootstrap })).out) as { name: string }[];
        expect(list.map(({ name }) => name)).toEqual([...topics]);
        if (topics.length === 0) {
          expect(await run(["topic", "create", "orders"], { BARNABAS_BOOTSTRAP: bootstrap })).toMatchObject({ code: 0 });
        }
        expect((await run(["cluster", "start", "--data", directory])).error).toContain("A cluster is already running in");
        process.kill(Number(await Bun.file(`${directory}/node-2.pid`).text()), "SIGKILL");
        killed = true;
      } else if (printed.includes("node-2.properties\n")) {
        hasStalePid ||= await Bun.file(`${directory}/node-2.pid`).exists();
        cluster.kill("SIGINT");
      }
    }
    expect(printed).toContain("Node 2 has ended (SIGKILL)");
    expect(await cluster.exited).toBe(0);
    expect(await readdir(directory)).toContain("node-1");
    expect(hasStalePid).toBe(false);
    expect((await readdir(directory)).filter((name) => name.endsWith(".pid"))).toEqual([]);
  }
});

test("cluster start runs the other nodes after one was removed", async () => {
  const directory = await folder();
  await chooseFreePorts(io, directory);
  for (const round of ["removal", "with its data", "without its data"]) {
    if (round === "without its data") await rm(`${directory}/node-3`, { recursive: true });
    const cluster = start(["cluster", "start", "--data", directory]);
    let printed = "";
    let removal: Promise<unknown> | null = null;
    for await (const chunk of cluster.stdout) {
      printed += new TextDecoder().decode(chunk);
      const bootstrap = /BARNABAS_BOOTSTRAP=(.+)\n/.exec(printed)?.[1];
      if (round === "removal" && bootstrap !== undefined) {
        removal ??= run(["cluster", "remove", "3", "--yes"], { BARNABAS_BOOTSTRAP: bootstrap });
      }
      if (printed.includes("Node 3 was removed from the cluster")) void Promise.resolve(removal).then(() => cluster.kill("SIGINT"));
    }
    expect([round, await cluster.exited]).toEqual([round, 0]);
    expect(/BARNABAS_BOOTSTRAP=(.+)/.exec(printed)![1]!.split(",")).toHaveLength(round === "removal" ? 3 : 2);
  }
});

test("cluster start stops all nodes with Ctrl-C while one is suspended", async () => {
  const directory = await folder();
  await chooseFreePorts(io, directory);
  const cluster = start(["cluster", "start", "--data", directory]);
  await cluster.stdout.getReader().read(); // The first output follows when all nodes are ready.
  process.kill(Number(await Bun.file(`${directory}/node-1.pid`).text()), "SIGSTOP");
  cluster.kill("SIGINT");
  expect(await cluster.exited).toBe(0);
  expect(await runningNodes(io, directory)).toEqual([]);
});

test("cluster start stops all nodes when its terminal is closed", async () => {
  const directory = await folder();
  await chooseFreePorts(io, directory);
  const { promise: isReady, resolve } = Promise.withResolvers<void>();
  // Always from the source code, which starts its nodes with another command than the executable.
  const cluster = Bun.spawn([...FROM_SOURCE, "cluster", "start", "--data", directory], { terminal: { data: () => resolve() } });
  await isReady; // The first output follows when all nodes are ready.
  cluster.terminal!.close();
  cluster.kill("SIGHUP");
  expect(await cluster.exited).toBe(0);
  expect(await runningNodes(io, directory)).toEqual([]);
});

test("stopAll() kills a node that does not stop in time, and continues with the next one", async () => {
  const calls: string[] = [];
  const nodes = [1, 2].map((id) => {
    const { promise: ended, resolve } = Promise.withResolvers<string>();
    const stop = () => void calls.push(`stop ${id}`);
    const kill = () => {
      calls.push(`kill ${id}`);
      resolve("SIGKILL");
    };
    return { child: { processId: id, ended, prints: () => Promise.resolve(true), stop, kill }, ended, isRunning: true };
  });
  await stopAll({ timers: { ...io.timers, after: (_ms, fire) => io.timers.after(0, fire) } }, nodes);
  expect(calls).toEqual(["stop 1", "kill 1", "stop 2", "kill 2"]);
});

test("cluster start stops the other nodes if it cannot create the process of one", async () => {
  const directory = await folder();
  await chooseFreePorts(io, directory);
  await mkdir(`${directory}/node-2.log`);
  const { code, error } = await run(["cluster", "start", "--data", directory]);
  expect(code).toBe(1);
  expect(error).toStartWith("Cannot start node 2: EISDIR");
  expect(await runningNodes(io, directory)).toEqual([]);
  expect((await readdir(directory)).filter((name) => name.endsWith(".pid"))).toEqual([]);
});

test.each([
  ["num.partitions", 64, 'Invalid "--set num.partitions": write --set NAME=VALUE'],
  ["num.partitions=many", 78, 'Invalid value "many" for "num.partitions"'],
  ["num.partition=3", 78, 'Unknown setting "num.partition"'],
  ["forwarding.listeners=OTHER", 78, 'Cannot forward requests from listener "OTHER"'],
  ["broker.id=7", 78, 'Cannot set "broker.id": this command chooses it for each node. To choose it yourself, start each node with'],
  ["controller.quorum.voters=1@a:1", 78, 'Cannot set "controller.quorum.voters"'],
  ["listeners=127.0.0.1:1", 78, "To use another port, change it in node-1.properties"],
  ["log.dir=other", 78, "Use --data"],
])("cluster start refuses --set %s once, before it creates anything", async (assignment, code, message) => {
  const parent = await folder();
  const ended = await run(["cluster", "start", "--data", `${parent}/cluster`, "--set", assignment]);
  expect(ended.error.split(message)).toHaveLength(2);
  expect(ended.code).toBe(code);
  expect(await readdir(parent)).toEqual([]);
});

test("cluster start checks --set together with the properties file of each node", async () => {
  const directory = await folder();
  await Bun.write(fileOf(directory, 3), "group.max.session.timeout.ms=10000\n");
  expect(await run(["cluster", "start", "--data", directory, "--set", "group.min.session.timeout.ms=20000"])).toMatchObject({
    code: 78,
    error: expect.stringContaining('it is above "group.max.session.timeout.ms=10000"'),
  });
});

test("cluster start passes --set to all nodes, and to the command that restarts one", async () => {
  const directory = await folder();
  await chooseFreePorts(io, directory);
  const set = ["--set", "forwarding.listeners=PLAINTEXT", "--set", "broker.rack=Ann's desk"];
  const cluster = start(["cluster", "start", "--data", directory, ...set]);
  const reader = cluster.stdout.getReader();
  let printed = "";
  const readUntil = async (text: string) => {
    while (!printed.includes(text)) {
      const { done, value } = await reader.read();
      expect(done).toBe(false);
      printed += new TextDecoder().decode(value);
    }
  };
  try {
    await readUntil("Ctrl-C");
    const addresses = /BARNABAS_BOOTSTRAP=(.+)/.exec(printed)![1]!.split(",");
    expect(addresses).toHaveLength(3);
    for (const address of addresses) {
      expect(JSON.parse((await run(["cluster", "brokers", "--json", "--bootstrap", address])).out)).toHaveLength(1);
    }
    process.kill(Number(await Bun.file(`${directory}/node-2.pid`).text()), "SIGKILL");
    await readUntil("node-2.properties");
    expect(printed).toEndWith(`node-2.properties --set forwarding.listeners=PLAINTEXT --set 'broker.rack=Ann'\\''s desk'\n`);
  } finally {
    cluster.kill("SIGINT");
    await cluster.exited;
  }
  expect(await fileOf(directory, 1).text()).not.toContain("forwarding");
});
