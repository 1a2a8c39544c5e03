/** The start of a cluster node whose other nodes are not running or have no data, in virtual time. */
import { resetSync } from "@logtape/logtape";
import { afterEach, expect, spyOn, test } from "bun:test";
import { loadSettings, NodeSettings } from "../../../lib/config/mod.ts";
import { type BootTopic, type RunningNode, startNode } from "../../../lib/node/mod.ts";
import { Machine, Network, PageCacheDisk, World } from "../../../lib/sim/mod.ts";
import { configureLog } from "../../../lib/telemetry/mod.ts";

// A node loads this module on first use, which would never finish in virtual time.
await import("../../../lib/bucket/mod.ts");

afterEach(() => resetSync());

const VOTERS = "1@node1:9093,2@node2:9093,3@nowhere:9093";

/** Starts node 1 of three alone. */
function startAlone() {
  const log: { readonly event: string; readonly missing?: readonly string[] }[] = [];
  configureLog({ level: "info", format: "json", write: (line) => log.push(JSON.parse(line) as { event: string }) });
  const world = new World(1);
  const network = new Network(world);
  const disk = new PageCacheDisk(world, "node1");
  const machine = new Machine(world, "node1", disk, network);
  new Machine(world, "node2", new PageCacheDisk(world, "node2"), network).start();
  const { given, errors } = loadSettings({
    flags: new Map([["node.id", "1"], ["controller.quorum.voters", VOTERS], ["admin.listener", "none"], ["listeners", "node1:9092"]]),
  });
  expect(errors).toEqual([]);
  const interruption = new AbortController();
  let outcome: unknown = null;
  const io = machine.start();
  startNode({ io, config: new NodeSettings(given), directory: "data", inMemory: false, interrupted: interruption.signal })
    .then(() => outcome = "started", (error: unknown) => outcome = error);
  return { world, io, disk, log, interruption, outcome: () => outcome };
}

test("a node that waits for a majority names the missing nodes once, and then rarely", () => {
  const { world, log, outcome } = startAlone();
  world.run(60_000);
  expect(outcome()).toBeNull();
  expect(log.map(({ event }) => event)).toEqual([
    "Waiting for other nodes: all 3 nodes must run when a cluster starts for the first time, or when a node has lost its data",
  ]);
  expect(log[0]!.missing).toEqual([expect.stringContaining("node 2 at node2:9093: "), expect.stringContaining("node 3 at nowhere:9093: ")]);
  world.run(600_000);
  expect(log).toHaveLength(2);
});

test("a node that waits for a majority stops at once, and removes its new data directory", async () => {
  const { world, io, interruption, outcome } = startAlone();
  world.run(10_000);
  interruption.abort();
  world.run(10_100);
  expect(outcome()).toMatchObject({ name: "StartInterrupted" });
  const listing = io.disk.list("data", { op: "test", at: Infinity }).then(
    () => "exists",
    (error: { code: string }) => error.code,
  );
  world.run(10_200);
  expect(await listing).toBe("ENOENT");
});

test("a node that has waited for longer than the time limit of a start still closes its files when it stops", () => {
  const { world, disk, log, interruption, outcome } = startAlone();
  world.run(120_000);
  disk.apply({ kind: "syncStalls", node: 1, at: world.now, forMs: 200 });
  interruption.abort();
  world.run(130_000);
  expect(outcome()).toMatchObject({ name: "StartInterrupted" });
  expect(log.map(({ event }) => event).filter((event) => event.startsWith("Cannot"))).toEqual([]);
});

/** Returns three machines, and a function that starts a node on one of them. */
function threeMachines(settings: Readonly<Record<string, string>> = {}) {
  const events: string[] = [];
  configureLog({ level: "warn", format: "json", write: (line) => events.push((JSON.parse(line) as { event: string }).event) });
  const world = new World(1);
  const network = new Network(world);
  const machines = [1, 2, 3].map((id) => new Machine(world, `node${id}`, new PageCacheDisk(world, `node${id}`), network));
  const ios = machines.map((machine) => machine.start());
  const running: RunningNode[] = [];
  const start = (id: number, directory: string, topics: readonly BootTopic[] = []) => {
    const voters = "1@node1:9093,2@node2:9093,3@node3:9093";
    const flags = { "node.id": `${id}`, "controller.quorum.voters": voters, "admin.listener": "none", "listeners": `node${id}:9092` };
    const config = new NodeSettings(loadSettings({ flags: new Map(Object.entries({ ...flags, ...settings })) }).given);
    void startNode({ io: ios[id - 1]!, config, directory, inMemory: false, topics }).then((node) => running.push(node));
  };
  const warnings = () => events.filter((event) => event.startsWith("Waiting for nodes with data"));
  const restart = (id: number) => {
    machines[id - 1]!.end("process");
    ios[id - 1] = machines[id - 1]!.start();
  };
  return { world, ios, events, running, start, restart, warnings };
}

test("a node with data and two empty nodes all log that the empty nodes cannot vote", () => {
  const { world, running, start, warnings } = threeMachines();
  for (const id of [1, 2, 3]) start(id, "data");
  world.run(20_000);
  expect(running).toHaveLength(3);
  for (const node of running) node.stop().catch(() => {});
  world.run(60_000);
  start(1, "data");
  world.run(70_000);
  expect(warnings()).toEqual([]);

  for (const id of [2, 3]) start(id, "empty");
  world.run(100_000);
  expect(warnings()).toEqual(
    Array(3).fill(expect.stringContaining("an empty or outdated data directory (2, 3) cannot vote. Start a majority")),
  );
});

test("after the loss of two disks, the nodes say how to restore, and do so once the third directory is empty", () => {
  const settings: Record<string, string> = { "bucket.url": "s3://bucket/a", "bucket.lag.ms": "1000" };
  const { world, running, start, restart, warnings } = threeMachines(settings);
  for (const id of [1, 2, 3]) start(id, "data", [{ name: "t", partitions: 1, configs: new Map() }]);
  world.run(20_000);
  running.length = 0;
  settings["bucket.restore"] = "true";
  for (const id of [1, 2, 3]) restart(id);
  for (const id of [1, 2, 3]) start(id, id === 3 ? "data" : "empty");
  world.run(40_000);
  expect(warnings()).toEqual(Array(3).fill(expect.stringContaining("move their data directories aside")));
  expect(running).toEqual([]);

  restart(3);
  start(3, "empty");
  world.run(80_000);
  expect(running.map(({ controller }) => controller.image.topics.has("t"))).toEqual([true, true, true]);
});

test("a node that has copied the metadata but is not a voter yet is listed among the nodes that cannot vote", () => {
  const { world, running, start, restart, warnings } = threeMachines();
  for (const id of [1, 2, 3]) start(id, "data");
  world.run(20_000);
  const { leader } = running[0]!.controller.quorum();
  const [first, second] = [1, 2, 3].filter((id) => id !== leader) as [number, number];
  restart(first);
  restart(second);
  // The leader sends its log to this node, but cannot promote it without a majority.
  start(first, "empty");
  world.run(25_000);
  start(second, "empty");
  world.run(60_000);
  const warning = expect.stringContaining(`an empty or outdated data directory (${first}, ${second}) cannot vote`);
  expect(warnings()).toEqual([warning]);

  restart(first);
  start(first, "empty");
  world.run(90_000);
  expect(warnings()).toEqual([warning, warning]);
});

test("nodes that must create a topic wait for a late broker, and name it", () => {
  const { world, ios, events, running, start, restart } = threeMachines();
  const topics = [{ name: "t", partitions: 1, configs: new Map() }];
  // Node 3 founds the cluster with the others, but does not get as far as its registration.
  const { net } = ios[2]!;
  const listen = net.listen.bind(net);
  const hanging = spyOn(net, "listen").mockImplementation((...args) => args[0].port === 9092 ? new Promise(() => {}) : listen(...args));
  for (const id of [1, 2, 3]) start(id, "data", topics);
  world.run(100_000);
  expect(running).toEqual([]);
  expect(events.filter((event) => event.startsWith("Waiting for brokers"))).toEqual(Array(2).fill(expect.stringContaining("(missing: 3)")));

  hanging.mockRestore();
  restart(3);
  start(3, "data", topics);
  world.run(120_000);
  expect(running.map(({ controller }) => controller.image.topics.get("t")?.partitions[0]?.replicas.length)).toEqual([3, 3, 3]);
});
