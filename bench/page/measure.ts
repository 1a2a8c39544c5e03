/** The workloads of the performance page. Their times in the schedule add up to 490 seconds. */
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { cpus, machine, release, tmpdir, totalmem } from "node:os";
import { dirname, join } from "node:path";
import { executable } from "../../tests/support/processes/broker.ts";
import { javaTools, python } from "../../tests/support/processes/install.ts";
import { mustRun } from "../../tests/support/processes/process.ts";
import { librdkafkaProducer } from "../../tests/support/real_cluster/clients.ts";
import { allInSync, createTopic, partitionsOf } from "../../tests/support/real_cluster/metadata.ts";
import { BarnabasCluster, type Cluster, NODES } from "../../tests/support/real_cluster/nodes.ts";
import { kill } from "../../tests/support/real_cluster/scene.ts";
import { type Rival, startBarnabas, startKafka } from "../../tests/support/processes/brokers.ts";
import { KafkaCluster } from "../../tests/support/processes/kafka_cluster.ts";
import { type LoadGenerator, loadGenerator } from "../support/librdkafka.ts";
import { cpuMicros, residentMib, stolenMicros } from "../../tests/support/processes/process_stats.ts";
import { BULK, isTiny, type Shape, SINGLE, WIDE } from "../support/side_by_side.ts";
import { startTlsPair } from "../support/tls_pair.ts";
import { createTopics } from "../../tests/support/processes/wire.ts";
import { type Broker, BROKERS, type Results } from "./results.ts";
import { Rounds } from "./rounds.ts";

/** A node or a cluster, with its client. */
interface Side {
  readonly name: Broker;
  readonly pids: readonly number[];
  /** Address without TLS, for creating topics. */
  readonly plain: string;
  readonly bootstrap: string;
  readonly load: LoadGenerator;
}

const PACED: Shape = { ...BULK, records: 3_000, rate: 1_000 };
const total = ({ pids }: Side, read: (pid: number) => number): number => pids.reduce((sum, pid) => sum + read(pid), 0);

/** Creates a topic with a replica on every node. Returns functions that write and read it. */
async function newTopic({ plain, pids, bootstrap, load }: Side, shape: Shape) {
  const topic = crypto.randomUUID();
  const records = isTiny ? 500 : shape.records;
  await createTopics(plain, [topic], shape.partitions, pids.length);
  // Kafka answers before the partitions are ready. A client that comes too early waits for a second, which must not be measured.
  await load.produce({ ...shape, records: shape.partitions, bootstrap, topic });
  return {
    records,
    write: () => load.produce({ ...shape, records, bootstrap, topic }),
    read: () => load.consume(bootstrap, topic, shape.partitions, records),
  };
}

async function throughput(rounds: Rounds, seconds: number, sides: readonly Side[], what: string, shape: Shape, withRead = false) {
  const steps = withRead ? ["write", "read"] as const : ["write"] as const;
  rounds.log(`warming up: ${what}`);
  for (const side of sides) {
    const topic = await newTopic(side, { ...shape, records: 3 * shape.records });
    for (const step of steps) await topic[step]();
  }
  await rounds.alternate(seconds, sides, async (side) => {
    const topic = await newTopic(side, shape);
    for (const step of steps) {
      await rounds.waitForDisk();
      const before = total(side, cpuMicros);
      const { ms } = await topic[step]();
      rounds.add(side.name, "cpu", `${step}, ${what}`, (total(side, cpuMicros) - before) / topic.records);
      rounds.add(side.name, "throughput", `${step}, ${what}`, topic.records / ms);
    }
  });
}

async function latency(rounds: Rounds, seconds: number, sides: readonly Side[], what: string, warmUpRecords: number) {
  rounds.log(`warming up: latency, ${what}`);
  // Every node leads a partition, so that all of them warm up as leaders.
  const shape = { ...PACED, partitions: sides[0]!.pids.length };
  await Promise.all(sides.map(async (side) => (await newTopic(side, { ...shape, records: warmUpRecords })).write()));
  await rounds.alternate(seconds, sides, async (side) => {
    const topic = await newTopic(side, shape);
    await rounds.waitForDisk();
    const { p50, p99 } = await topic.write();
    rounds.add(side.name, "latency", `${what}, median`, p50);
    rounds.add(side.name, "latency", `${what}, 99th percentile`, p99);
  });
}

function peakMemory(rounds: Rounds, sides: readonly Side[], what: string): void {
  for (const side of sides) rounds.add(side.name, "memory", `${what}, peak under load`, total(side, (pid) => residentMib(pid).peak));
}

async function oneNode(rounds: Rounds, folder: string, load: LoadGenerator): Promise<void> {
  await rounds.alternate(35, BROKERS, async (name) => {
    const node = await (name === "Barnabas" ? startBarnabas() : startKafka());
    rounds.add(name, "start", "one node", node.startMs / 1000);
    rounds.add(name, "memory", "one node, after the start", residentMib(node.pid).now);
    await node.stop();
  });
  const started: Rival[] = [];
  const tls = await startTlsPair(started, folder);
  const tlsLoad = await loadGenerator("1", tls.trusted);
  const sides = started.map(({ pid, bootstrap }, at) => ({ name: BROKERS[at]!, pids: [pid], plain: bootstrap, bootstrap, load }));
  const tlsSides = sides.map((side, at) => ({ ...side, bootstrap: tls.sides[at]![1], load: tlsLoad }));
  // Many small requests come first: they warm up the JVM best, and write little before the latency is measured.
  await throughput(rounds, 50, sides, "one record of 100 B per request", { ...SINGLE, records: 20_000 });
  await latency(rounds, 30, sides, "one node", 5_000);
  await throughput(rounds, 40, sides, "1 partition", BULK, true);
  await throughput(rounds, 30, sides, "100 partitions", WIDE);
  await throughput(rounds, 25, sides, "1 partition, zstd", { ...BULK, records: 80_000, compression: "zstd" });
  await throughput(rounds, 45, tlsSides, "1 partition, TLS", { ...BULK, records: 200_000 }, true);
  peakMemory(rounds, sides, "one node");
  for (const node of started) await node.stop();
}

/** Kills the leader of a partition and starts it again. Returns the longest wait of a producer. */
async function failoverMs(cluster: Cluster, directory: string, round: number): Promise<number> {
  const topic = `failover-${round}`;
  await createTopic(cluster, topic, 3);
  await allInSync(cluster, [topic]);
  const producer = await librdkafkaProducer({ cluster, topic, partitions: 3, directory, requestTimeoutMs: 30_000 });
  await producer.progress.continues(200);
  const leaders = (await partitionsOf(cluster, 1, topic)).map(({ leaderId }) => leaderId).sort();
  let gapMs = 0;
  producer.progress.reset();
  await kill(cluster, leaders[round % leaders.length]!, async () => {
    await producer.progress.continues(200);
    gapMs = producer.progress.longestGapMs;
    producer.kill();
  });
  await allInSync(cluster, [topic]);
  return gapMs;
}

async function threeNodes(rounds: Rounds, folder: string): Promise<void> {
  rounds.log("starting the clusters");
  const clusters = [await BarnabasCluster.prepare({ directory: folder }), await KafkaCluster.prepare(join(folder, "kafka"), "1g")];
  await rounds.waitForDisk();
  for (const cluster of clusters) {
    const began = rounds.seconds;
    await Promise.all(NODES.map((node) => cluster.start(node)));
    rounds.add(cluster.name, "start", "three nodes", rounds.seconds - began);
  }
  // Failover comes first, so that the killed nodes have little data to recover.
  await rounds.alternate(115, clusters, async (cluster, round) => {
    rounds.add(cluster.name, "failover", "kill -9 of a leader", await failoverMs(cluster, folder, round) / 1000);
  });
  const load = await loadGenerator(`0-${cpus().length - 1}`);
  const sides = clusters.map((cluster): Side => {
    const { name, bootstrap } = cluster;
    return { name, bootstrap, load, plain: cluster.address(1), pids: NODES.map((node) => cluster.pid(node)) };
  });
  await latency(rounds, 60, sides, "three nodes", 30_000);
  await throughput(rounds, 60, sides, "three nodes, 3 partitions", { ...WIDE, partitions: 3 });
  peakMemory(rounds, sides, "three nodes together");
  for (const cluster of clusters) await cluster.stop();
}

const firstLine = async (...command: string[]) => (await mustRun(command)).stdout.split("\n")[0]!.trim();

/** Installs missing tools, and returns the description of the machine and the versions. */
async function setUp(folder: string): Promise<Results["facts"]> {
  const kafka = /kafka-clients-([\d.]+)\.jar/.exec(readdirSync(dirname(await javaTools())).join())![1];
  const kind = /\bhypervisor\b/.test(await Bun.file("/proc/cpuinfo").text()) ? "virtual cores" : "cores";
  return {
    "Date": new Date().toISOString().slice(0, 10) + (isTiny ? ", with `--tiny`: the figures mean nothing" : ""),
    "Machine": `${cpus()[0]!.model}, ${cpus().length} ${kind}, ${(totalmem() / 2 ** 30).toFixed(0)} GiB of memory`,
    "System": `Linux ${release().split("-")[0]} on ${machine()}, ${await firstLine("findmnt", "-no", "FSTYPE", "-T", folder)}`,
    "Barnabas": (await firstLine(executable, "--version")).replace("barnabas ", ""),
    "Apache Kafka": `${kafka} on ${await firstLine("java", "--version")}`,
  };
}

export function measure(): Promise<Results> {
  return measureWith(async (rounds, folder) => {
    const load = await loadGenerator();
    const inPython = await firstLine(await python("librdkafka"), "-c", "import confluent_kafka as k; print(k.libversion()[0])");
    await oneNode(rounds, folder, load);
    await threeNodes(rounds, folder);
    return `librdkafka ${await load.version()}; for failover, ${inPython}`;
  });
}

/** Runs workloads with a temporary folder, and adds the conditions of the run. @param run returns the description of its client. */
export async function measureWith(run: (rounds: Rounds, folder: string) => Promise<string>): Promise<Results> {
  if (process.platform !== "linux" || cpus().length < 2) throw new Error("Cannot measure: this needs Linux and at least two cores");
  if (!existsSync(executable)) throw new Error(`Cannot measure: ${executable} does not exist. Run "npm run build" first`);
  const folder = process.env["TMPDIR"] = mkdtempSync(join(tmpdir(), "bench-page-"));
  // Ends all child processes after a failure or a signal, also those that are still starting.
  process.once("exit", () => {
    Bun.spawnSync(["pkill", "-KILL", "-P", String(process.pid)]);
    rmSync(folder, { recursive: true, maxRetries: 5 });
  });
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => process.exit(1));
  const facts = await setUp(folder);
  const [rounds, stolenBefore] = [new Rounds(), stolenMicros()];
  const client = await run(rounds, folder);
  const stolenPercent = (stolenMicros() - stolenBefore) / rounds.seconds / 10_000 / cpus().length;
  const busy = `${rounds.diskWaits.filter((isQuiet) => !isQuiet).length} of ${rounds.diskWaits.length}`;
  const noise = `${stolenPercent.toFixed(1)} % steal time; ${busy} measurements began while the disk was still slow`;
  return { facts: { ...facts, "Client": client, "Noise": noise }, rows: rounds.rows };
}
