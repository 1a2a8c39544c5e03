/** `barnabas doctor` with the executable, three real nodes and librdkafka. The tests share one cluster, and each starts where the last has ended. */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import type { Finding } from "../../../lib/diagnosis/doctor/mod.ts";
import { Producer } from "../../../lib/connect.ts";
import { executable } from "../../support/processes/broker.ts";
import { run } from "../../support/processes/process.ts";
import { freePorts } from "../../support/free_ports.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { type Client, librdkafkaProducer } from "../../support/real_cluster/clients.ts";
import { eventually } from "../../support/wait.ts";
import { allInSync, createTopic } from "../../support/real_cluster/metadata.ts";
import { BarnabasCluster, NODES } from "../../support/real_cluster/nodes.ts";

setDefaultTimeout(120_000);

const directory = ownFolder("barnabas-doctor-");
const admins = freePorts(3).map((port) => `127.0.0.1:${port}`);
let cluster: BarnabasCluster;
let producer: Client | undefined;

const start = (node: number, ...flags: readonly string[]) => cluster.start(node, ["--admin", admins[node - 1]!, ...flags]);

async function kill(...nodes: readonly number[]): Promise<void> {
  for (const node of nodes) cluster.signal(node, "SIGKILL");
  await Promise.all(nodes.map((node) => cluster.ended(node)));
}

/** Returns the exit code, and each finding as its id and its nodes. Leaves out the free space of the machine that runs the tests. */
async function doctor(node: number): Promise<{ readonly exitCode: number | null; readonly found: readonly string[] }> {
  const { exitCode, stdout } = await run([executable, "doctor", "--url", admins[node - 1]!, "--json"]);
  const { findings } = JSON.parse(stdout) as { readonly findings: readonly Finding[] };
  expect(exitCode === 0).toBe(findings.length === 0);
  return { exitCode, found: findings.filter(({ id }) => id !== "disk-nearly-full").map(({ id, nodes }) => `${id} ${nodes}`) };
}

const finds = (node: number, finding: string) =>
  eventually(`the finding "${finding}"`, async () => (await doctor(node)).found.includes(finding) || null);

beforeAll(async () => {
  cluster = await BarnabasCluster.prepare({ directory, withLinks: true, withDisks: true });
});
afterAll(async () => {
  producer?.kill();
  await cluster?.stop();
  removeFolder(directory);
});

test("three nodes that advertise the same address are reported, and work after the suggested fix", async () => {
  const shared = ["--advertise", cluster.address(1).replace("127.0.0.1", "localhost")];
  await Promise.all(NODES.map((node) => start(node, ...shared)));
  await createTopic(cluster, "orders", 3);
  expect(await doctor(2)).toEqual({ exitCode: 1, found: ["address-shared 1,2,3"] });

  await kill(...NODES);
  await Promise.all(NODES.map((node) => start(node, "--advertise", `PLAINTEXT://${cluster.address(node)}`)));
  producer = await librdkafkaProducer({ cluster, topic: "orders", partitions: 3, directory, requestTimeoutMs: 2_000 });
  await producer.progress.continues();
  for (const node of NODES) expect((await doctor(node)).found).toEqual([]);
});

test("a slow disk is reported by another node", async () => {
  cluster.disk(3).arm("slow", 0, 300);
  await finds(1, "disk-slow 3");
  cluster.disk(3).disarm();
});

test("a broken link between two nodes is reported by the third", async () => {
  cluster.cut(2, 3);
  cluster.cut(3, 2);
  await finds(1, "nodes-disconnected 2,3");
  cluster.heal();
});

test("a leader that loses large packets hands over, and is reported", async () => {
  await createTopic(cluster, "large", [[1, 2, 3]]);
  await allInSync(cluster, ["large"]);
  for (const to of [2, 3]) cluster.dropLarge(1, to);
  await using writer = await Producer.connect({ bootstrapServers: cluster.bootstrap });
  await writer.send({ topic: "large", value: crypto.getRandomValues(new Uint8Array(20_000)) });
  await finds(2, "large-packets-lost 1");
  cluster.heal();
});

test("a frozen node and a lost majority are reported, and a dead node does not answer", async () => {
  cluster.signal(3, "SIGSTOP");
  expect((await doctor(1)).found).toContain("node-unreachable 3");
  await kill(2, 3);
  expect((await doctor(1)).found).toContain("no-majority 2,3");
  expect(await doctor(2)).toEqual({ exitCode: 69, found: ["no-answer "] });
});
