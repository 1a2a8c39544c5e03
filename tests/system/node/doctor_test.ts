/** `barnabas doctor` against broken nodes in this process. The tests also run the commands that it suggests. */
import { expect, setDefaultTimeout, test } from "bun:test";
import type { Finding } from "../../../lib/diagnosis/doctor/mod.ts";
import { Admin, Consumer, Producer } from "../../../lib/connect.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { rescue } from "../../../lib/node/mod.ts";
import type { StoredLog } from "../../../lib/storage/log/partition_log.ts";
import { runWith } from "../../support/cli/fake.ts";
import { type ClusterOptions, DIRECTORY, TestCluster } from "../../support/cluster.ts";
import { changeByte, namesIn } from "../../support/files.ts";
import { freePort } from "../../support/free_ports.ts";
import { loseTransactions } from "../../support/lose_transactions.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { untilTrue } from "./damaged_files.ts";

setDefaultTimeout(60_000);

const ORDERS = { name: "orders", partitions: 3, configs: new Map() };

const start = ({ settings, ...options }: ClusterOptions = {}) =>
  TestCluster.start({
    topics: [ORDERS],
    settings: {
      "admin.listener": "127.0.0.1:0",
      "offsets.topic.num.partitions": "1",
      "transaction.state.log.num.partitions": "1",
      ...settings,
    },
    ...options,
  });
const urlOf = (cluster: TestCluster, id: number) => `127.0.0.1:${cluster.node(id).adminAddress!.port}`;

/** Returns the findings by their ids, after checking the exit code. */
async function doctorAt(url: string): Promise<Partial<Record<Finding["id"], Finding>>> {
  const { code, out } = await runWith({ isReal: true }, "doctor", "--url", url, "--json");
  const { findings } = JSON.parse(out) as { readonly findings: readonly Finding[] };
  expect(code).toBe(findings.length === 0 ? 0 : 1);
  return Object.fromEntries(findings.map((finding) => [finding.id, finding]));
}
const doctor = (cluster: TestCluster, id = 1) => doctorAt(urlOf(cluster, id));

/** Runs all commands of a finding as a user would, and returns their output. */
async function follow(finding: Finding | undefined, env: Readonly<Record<string, string>> = {}): Promise<string> {
  let output = "";
  for (const { command } of finding!.fixes) {
    if (!command?.startsWith("barnabas ")) continue;
    const ended = await runWith({ isReal: true, answer: "y", env }, ...command.replace("TOPIC", "orders").split(" ").slice(1));
    expect({ command, ...ended }).toMatchObject({ code: 0 });
    output += ended.out;
  }
  return output;
}

const untilFenced = (cluster: TestCluster, id: number) =>
  cluster.until(({ brokers }) => [...brokers.values()].some((broker) => broker.id === id && broker.fenced));
const untilInSync = (cluster: TestCluster) =>
  cluster.until(({ topics }) =>
    [...topics.values()].every(({ partitions }) => partitions.every((one) => one.isr.length === one.replicas.length))
  );

test.each([[1, "node 1"], [3, "nodes 1, 2 and 3"]])("doctor finds nothing in %d healthy nodes, also under load", async (nodes, names) => {
  using _clock = useSteadyClock();
  await using cluster = await start({ nodes });
  const ended = await runWith({ isReal: true }, "doctor", "--url", urlOf(cluster, 1));
  expect(ended).toEqual({ code: 0, out: `Checked ${names}: nothing is wrong\n`, error: "" });

  const { bootstrapServers } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await using producer = await Producer.connect({ bootstrapServers, transactionalId: "replay" });
  let isDone = false;
  const load = (async () => {
    // Old timestamps must not make these transactions look as if they hang.
    while (!isDone) await producer.transaction((open) => open.send({ topic: "orders", value: "a", timestamp: 1 }));
  })();
  for (let round = 0; round < 6; round++) {
    await admin.createTopics([{ name: `new-${round}`, partitions: 20 }]);
    expect(await doctor(cluster, 1 + round % nodes)).toEqual({});
  }
  isDone = true;
  await load;
});

test("doctor reports failed nodes and their partitions, also without a majority", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start();
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.createTopics([{ name: "single", assignments: new Map([[0, [3]]]) }, {
    name: "strict",
    configs: { "min.insync.replicas": "3" },
  }]);
  cluster.kill(3);
  await untilFenced(cluster, 3);
  expect(await doctor(cluster)).toEqual({
    "node-unreachable": expect.objectContaining({ nodes: [3], problem: expect.stringContaining("no program listens there") }),
    "partitions-leaderless": expect.objectContaining({ nodes: [3], problem: "There is no leader for 1 partition (single:0)" }),
    "partitions-under-min-isr": expect.objectContaining({ nodes: [3], problem: expect.stringContaining("(strict:0)") }),
    "partitions-under-replicated": expect.objectContaining({ nodes: [3], problem: expect.stringContaining("3 partitions (orders:0, ") }),
    "topics-single-replica": expect.objectContaining({ problem: expect.stringContaining("1 topic (single)") }),
  });
  cluster.kill(2);
  expect((await doctor(cluster))["no-majority"]).toMatchObject({ severity: "error", nodes: [2, 3] });

  cluster.replaceDisk(3);
  await Promise.all([cluster.start(2), cluster.start(3)]);
  await follow((await doctor(cluster))["partitions-lost"]);
  await untilInSync(cluster);
  expect(Object.keys(await doctor(cluster)).filter((id) => id !== "repeated-elections")).toEqual(["topics-single-replica"]);
});

test("doctor says what a starting node waits for", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start();
  for (const id of cluster.ids) cluster.kill(id);
  const url = `127.0.0.1:${freePort()}`;
  const down = await runWith({ isReal: true }, "doctor", "--url", url);
  expect(down).toMatchObject({ code: 69, out: expect.stringContaining(`Error: No node answers at http://${url}`) });

  const started = cluster.start(1, { "admin.listener": url });
  while (!await fetch(`http://${url}/livez`).then(({ ok }) => ok, () => false));
  expect(await doctorAt(url)).toMatchObject({
    "no-majority": { nodes: [2, 3] },
    "node-starting": { severity: "error", problem: expect.stringContaining("a majority of the 3 nodes must run") },
  });
  expect((await fetch(`http://${url}/v1/diagnosis`, { headers: { host: "evil.example" } })).status).toBe(403);
  await Promise.all([started, cluster.start(2)]);
});

test("doctor suggests a rescue after the loss of most disks, and then sees no lack of a majority", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start();
  for (const id of [2, 3]) cluster.kill(id);
  expect((await doctor(cluster))["no-majority"]!.fixes.at(-1)!.command).toBe("barnabas cluster rescue --data DIRECTORY");
  cluster.kill(1);
  await rescue({ ...createMemoryIo({ onFatal: (_, why) => void cluster.failures.push(why) }), disk: cluster.disk(1) }, DIRECTORY);
  await cluster.start(1);
  expect(Object.keys(await doctor(cluster))).toEqual(["node-unreachable", "partitions-under-replicated"]);
});

test("doctor reports the disks and clocks of other nodes", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start({ settings: { "wal.sync.exit.ms": "60000" } });
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  const resume = cluster.stallDisk(3);
  cluster.setClockAhead(2, -90_000);
  const fenced = new Promise<void>((resolve) =>
    cluster.node(1).controller.onApplied((_, { brokers }) => [...brokers.values()].some(({ fenced }) => fenced) && resolve())
  );
  await Promise.all([fenced, admin.createTopics([{ name: "other" }])]);
  expect(await doctor(cluster)).toMatchObject({
    "disk-stalled": { nodes: [3] },
    "node-fenced": { nodes: [3] },
    "node-refuses-clients": { nodes: [3] },
    "clocks-differ": { nodes: [2], problem: expect.stringMatching(/^The clock of node 2 is \d\d s behind that of node [13]$/) },
  });
  resume();
});

test("doctor reports a full disk, and its commands delete records", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start({ nodes: 1 });
  await cluster.stop(1);
  cluster.setDiskFull(1, true);
  await cluster.start(1);
  const findings = await doctor(cluster);
  expect(Object.keys(findings)).toEqual(["disk-full"]);
  expect(await follow(findings["disk-full"])).toContain("orders");
});

test("doctor reports addresses that are equal, lead elsewhere, or do not answer", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start();
  await using other = await start({ nodes: 1 });
  const findingsWith = async (address: string) => {
    await cluster.stop(3);
    await cluster.start(3, { "advertised.listeners": `PLAINTEXT://${address}` });
    await untilInSync(cluster);
    return Object.values(await doctor(cluster)).filter(({ id }) => id !== "repeated-elections").map(({ id, problem }) =>
      `${id}: ${problem}`
    );
  };
  const first = cluster.address(1).port;
  expect(await findingsWith(`127.0.0.1:${first}`)).toEqual([expect.stringMatching(/^address-shared: .* by nodes 1 and 3$/)]);
  expect(await findingsWith(`localhost:${first}`)).toEqual([expect.stringMatching(/^address-misdirected: .* leads to node 1 /)]);
  expect(await findingsWith(other.bootstrapServers[0]!)).toEqual([expect.stringMatching(/^address-misdirected: .* another cluster/)]);
  expect(await findingsWith(`127.0.0.1:${freePort()}`)).toEqual([expect.stringMatching(/^address-unreachable: .*ECONNREFUSED/)]);
});

test("doctor accepts one address for forwarding listeners", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start({ settings: { "forwarding.listeners": "PLAINTEXT" } });
  await cluster.stop(3);
  await cluster.start(3, { "advertised.listeners": `PLAINTEXT://${cluster.bootstrapServers[0]}` });
  await untilInSync(cluster);
  expect(await doctor(cluster, 3)).toEqual({});
});

test("doctor reports an internal topic with too few replicas, and restarts add them", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start();
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  await admin.createTopics([{ name: "__consumer_offsets", assignments: new Map([[0, [1, 2]]]) }]);
  expect(await doctor(cluster)).toEqual({ "internal-topic-replicas": expect.objectContaining({ nodes: [3] }) });
  await cluster.stop(3);
  await cluster.start(3);
  await untilInSync(cluster);
  expect(await doctor(cluster)).toEqual({});
});

test("doctor reports topics with one replica, old throttles and a protection that is off, and its commands fix them", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start();
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  const set = (type: "broker" | "topic", name: string, settings: Readonly<Record<string, string>>) => {
    const changes = Object.entries(settings).map(([name, value]) => ({ name, operation: "set" as const, value }));
    return admin.alterConfigs([{ resource: { type, name }, changes }]);
  };
  const singles = Array.from({ length: 7 }, (_, at) => ({ name: `single-${at}`, partitions: 1, replicationFactor: 1 }));
  await admin.createTopics([...singles, { name: "_schemas" }]);
  await set("topic", "_schemas", { "allow.loss.of": "schemas" });
  await set("topic", "orders", { "leader.replication.throttled.replicas": "0:1", "follower.replication.throttled.replicas": "0:2" });
  await set("broker", "2", { "leader.replication.throttled.rate": "1000000", "follower.replication.throttled.rate": "1000000" });
  await set("broker", "", { "follower.replication.throttled.rate": "1000000" });

  const findings = await doctor(cluster);
  expect(findings).toEqual({
    "topics-single-replica": expect.objectContaining({ problem: expect.stringContaining("7 topics") }),
    "throttles-left": expect.objectContaining({ problem: expect.stringContaining("(broker, broker/2, topic/orders)") }),
    "protection-off": expect.objectContaining({ problem: expect.stringContaining("_schemas") }),
  });
  for (const finding of Object.values(findings)) await follow(finding, { BARNABAS_ADMIN_URL: urlOf(cluster, 1) });
  expect(await doctor(cluster)).toEqual({});
});

test("doctor reports repeated elections", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start();
  await using admin = await Admin.connect({ bootstrapServers: cluster.bootstrapServers });
  const term = () => cluster.node(1).controller.quorum().term;
  for (let elections = 0; elections < 5; elections++) {
    const before = term();
    cluster.node(cluster.controllerId).controller.resign();
    await cluster.until(() => term() > before);
    await admin.createTopics([{ name: `after-${elections}` }]);
  }
  expect((await doctor(cluster))["repeated-elections"]).toMatchObject({ severity: "warning" });
});

test("doctor reports long and hanging transactions, and its commands abort them", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start();
  const { bootstrapServers } = cluster;
  const begin = async (transactionalId: string) => {
    const producer = await Producer.connect({ bootstrapServers, transactionalId, transactionTimeoutMs: 900_000 });
    const sent = Promise.withResolvers<unknown>();
    const finish = Promise.withResolvers<void>();
    const ended = producer.transaction((open) => {
      sent.resolve(open.send({ topic: "orders", partition: 1, value: "a", timestamp: Date.now() - 400_000 }));
      return finish.promise;
    });
    await sent.promise;
    return async () => {
      finish.resolve();
      await expect(ended).rejects.toThrow();
      await producer.close();
    };
  };
  for (const id of cluster.ids) cluster.setClockAhead(id, -400_000);
  await untilTrue(cluster, () => cluster.ids.every((id) => cluster.node(id).services.io.clock.wall() < Date.now() - 390_000));
  const commitSlow = await begin("slow");
  for (const id of cluster.ids) cluster.setClockAhead(id, 0);
  const long = await doctor(cluster);
  expect(Object.keys(long)).toEqual(["transactions-long"]);
  expect(await follow(long["transactions-long"])).toContain("slow");
  await commitSlow();

  const commitForgotten = await begin("forgotten");
  await using admin = await Admin.connect({ bootstrapServers });
  await loseTransactions(admin);
  const hanging = await doctor(cluster);
  expect(hanging).toEqual({ "transactions-hanging": expect.objectContaining({ problem: expect.stringContaining("(orders:1)") }) });
  await follow(hanging["transactions-hanging"]);
  expect(await doctor(cluster)).toEqual({});
  await commitForgotten();
});

test("doctor reports offline partitions and groups that cannot be loaded, and its commands delete them", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start({ nodes: 1 });
  const logOf = (topic: string) => {
    const { services: { storage }, controller } = cluster.node(1);
    return storage.log(controller.image.topics.get(topic)!.topicId, 0) as StoredLog;
  };
  {
    await using consumer = await Consumer.connect({ bootstrapServers: cluster.bootstrapServers, groupId: "billing" });
    for (const offset of [1, 2, 3]) await consumer.commit([{ topic: "orders", partition: 0, offset }]);
  }
  await cluster.stop(1);
  const { io } = (await cluster.start(1)).services;
  const offsets = logOf("__consumer_offsets");
  const deadline = io.deadlines.in("test", 10_000);
  const file = await io.disk.open(offsets.store.path(offsets.segments[0]!, ".log"), { mode: "write" }, deadline);
  await file.write([new Uint8Array([0x55])], 70, deadline);
  await file.close(deadline);
  await cluster.stop(1);
  await cluster.start(1);
  logOf("orders").takeOffline("a segment is missing");

  const findings = await doctor(cluster);
  expect(findings).toEqual({
    "replicas-offline": expect.objectContaining({ problem: expect.stringContaining("(orders:0): a segment is missing") }),
    "records-damaged": expect.objectContaining({ problem: expect.stringContaining("(__consumer_offsets:0)") }),
    "groups-not-loaded": expect.objectContaining({ problem: expect.stringContaining("(__consumer_offsets:0)") }),
  });
  for (const finding of Object.values(findings)) await follow(finding);
  expect(await doctor(cluster)).toEqual({});
});

test("doctor asks for the stopped node while another one waits with an empty disk", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start();
  await cluster.stop(3);
  cluster.kill(2);
  await untilTrue(cluster, () => cluster.node(1).controller.quorum().leader === null);
  cluster.replaceDisk(2);
  const started = cluster.start(2);
  let findings = await doctor(cluster);
  while (!("no-controller" in findings || "no-answer" in findings)) findings = await doctor(cluster);
  expect(findings).toMatchObject({ "no-controller": { nodes: [3] }, "node-unreachable": { nodes: [3] }, "node-starting": { nodes: [2] } });
  expect(findings["no-controller"]!.fixes[0]!.action).toStartWith("Start node 3 with the same settings and data");
  expect(findings["check-failed"]).toBeUndefined();
  await Promise.all([started, cluster.start(3)]);
  await untilInSync(cluster);
});

test("doctor reports the checks that fail, and the results of the others", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start();
  cluster.kill(3);
  const fail = () => {
    throw new Error("out of order");
  };
  const { groups, transactions } = cluster.node(1).services;
  for (const [owner, name] of [[groups, "listLoaded"], [transactions, "list"]] as const) {
    Object.assign(owner, { [name]: fail });
    expect(await doctor(cluster)).toMatchObject({
      "check-failed": { nodes: [1], problem: expect.stringContaining("out of order") },
      "node-unreachable": { nodes: [3] },
    });
    Reflect.deleteProperty(owner, name);
  }
});

test("doctor says that a node with damaged files waits for the others", async () => {
  using _clock = useSteadyClock();
  await using cluster = await start();
  for (const id of cluster.ids) await cluster.stop(id);
  await changeByte(cluster.disk(1), `${DIRECTORY}/raft/state`, () => 20);
  const url = `127.0.0.1:${freePort()}`;
  const started = cluster.start(1, { "admin.listener": url });
  while (!await fetch(`http://${url}/livez`).then(({ ok }) => ok, () => false));
  expect((await doctorAt(url))["node-starting"]!.problem).toMatch(/"raft" of this node is damaged.* Start nodes 2, 3/);
  expect(await namesIn(cluster.disk(1), DIRECTORY)).not.toContain("damaged");
  await Promise.all([started, cluster.start(2), cluster.start(3)]);
  await untilInSync(cluster);
});
