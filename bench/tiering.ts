/**
 * `bun bench/tiering.ts [GB]`: writes a history of this size (default 20) to SeaweedFS, and adds 50 ms to each later request. Measures how fast
 * librdkafka reads it, what that costs other clients, and how long a join and a restore take. Needs `npm run build`, and space for the history.
 */
import { loadavg } from "node:os";
import { ListOffsets } from "../lib/protocol/mod.ts";
import { executable } from "../tests/support/processes/broker.ts";
import { seaweedFs } from "../tests/support/processes/install.ts";
import { mustRun } from "../tests/support/processes/process.ts";
import { Link } from "../tests/support/real_cluster/links.ts";
import { eventually } from "../tests/support/wait.ts";
import { allInSync } from "../tests/support/real_cluster/metadata.ts";
import { BarnabasCluster, NODES } from "../tests/support/real_cluster/nodes.ts";
import { freePort } from "../tests/support/free_ports.ts";
import { ownFolder, removeFolder } from "../tests/support/own_folder.ts";
import { startSeaweedFs } from "../tests/support/seaweed_fs.ts";
import { type Rival, startBarnabas } from "../tests/support/processes/brokers.ts";
import { frameFile, removeFrameFiles, send } from "./support/frames.ts";
import { loadGenerator } from "./support/librdkafka.ts";
import { cpuMicros, residentMib } from "../tests/support/processes/process_stats.ts";
import { type Figure, printTable } from "./support/table.ts";
import { ask, fetchFrame } from "../tests/support/processes/wire.ts";

const GIGABYTES = Number(process.argv[2] ?? 20);
const ROUND_TRIP_MS = 50;
const LAG_MS = 10_000;
/** The topics with their numbers of partitions. Each has half of the history. */
const TOPICS = { narrow: 1, wide: 50 };
const RECORD_BYTES = 10_000;
const RECORDS = Math.round(GIGABYTES * 1e9 / 2 / RECORD_BYTES);
/** Number of records that one client writes or reads. */
const RUN_RECORDS = Math.min(RECORDS, 100_000);
const BUCKET = ["--bucket", "s3://bucket/history"];
const [LATEST, EARLIEST_LOCAL] = [-1, -4];

const client = await loadGenerator();
const cli = ({ bootstrap }: Rival, ...words: readonly string[]) => mustRun([executable, ...words, "-b", bootstrap]);

const duration = (what: string, ms: number, besideMs: number, target: number | null = 1): Figure => ({
  what: `${what}, ms`,
  ours: ms.toFixed(1),
  beside: besideMs.toFixed(1),
  ratio: besideMs / ms,
  target,
});

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}

async function sumOfOffsets({ bootstrap }: Rival, name: string, count: number, timestamp: number): Promise<number> {
  const partitions = Array.from({ length: count }, (_, partitionIndex) => ({ partitionIndex, currentLeaderEpoch: -1, timestamp }));
  const request = { replicaId: -1, isolationLevel: 0, topics: [{ name, partitions }] };
  const { topics } = await ask<{ topics: { partitions: { offset: number }[] }[] }>(bootstrap, ListOffsets, 8, request);
  return topics[0]!.partitions.reduce((sum, { offset }) => sum + offset, 0);
}

async function write(broker: Rival, topic: string, partitions: number, records: number, settings: readonly string[]): Promise<void> {
  await cli(broker, "topic", "create", topic, "--partitions", `${partitions}`, ...settings.flatMap((one) => ["--config", one]));
  const load = { bootstrap: broker.bootstrap, topic, partitions, bytes: RECORD_BYTES, batch: 25, inFlight: 5, rate: 0 };
  for (let left = records; left > 0; left -= RUN_RECORDS) await client.produce({ ...load, records: Math.min(left, RUN_RECORDS) });
}

async function writeHistory(broker: Rival, topic: string, partitions: number): Promise<void> {
  await write(broker, topic, partitions, RECORDS, ["remote.storage.enable=true", "local.retention.ms=1000"]);
  const end = await sumOfOffsets(broker, topic, partitions, LATEST);
  await eventually("the upload", async () => await sumOfOffsets(broker, topic, partitions, EARLIEST_LOCAL) === end || null, 900_000);
}

async function coldRead({ bootstrap, pid }: Rival, topic: string, partitions: number): Promise<readonly Figure[]> {
  const first = await client.consume(bootstrap, topic, partitions, 1);
  const cpuBefore = cpuMicros(pid);
  const { bytes, ms } = await client.consume(bootstrap, topic, partitions, RUN_RECORDS);
  const [rate, cpu] = [bytes / ms / 1_000, (cpuMicros(pid) - cpuBefore) / bytes * 1e6];
  return [
    duration("first record", first.ms, 300),
    { what: "read, MB/s", ours: rate.toFixed(0), beside: "100", ratio: rate / 100, target: 1 },
    { what: "CPU of the node, µs per MB", ours: cpu.toFixed(0), beside: "", ratio: NaN, target: null },
  ];
}

/** Produces 100 records a second, and then fetches one of them again and again. */
async function hotLatencies(broker: Rival) {
  const load = { bootstrap: broker.bootstrap, topic: "hot", partitions: 1, records: 500, bytes: 100, batch: 100, inFlight: 5, rate: 100 };
  const frame = fetchFrame("hot", 0, 1);
  return { produce: await client.produce(load), fetch: await send(broker, await frameFile([frame]), 1_000, 1) };
}

/** A second broker shows how much of the delay comes from the machine, whose processors and disk also serve SeaweedFS and the consumer. */
async function printHarm(broker: Rival): Promise<void> {
  const bystander = await startBarnabas();
  for (const one of [broker, bystander]) await cli(one, "topic", "create", "hot", "--partitions", "1");
  await write(broker, "local", TOPICS.wide, RUN_RECORDS, ["bucket.enable=false"]);
  for (const [measured, which] of [[broker, "the same"], [bystander, "another"]] as const) {
    const alone = await hotLatencies(measured);
    for (const [topic, source] of [["wide", "bucket"], ["local", "disk"]] as const) {
      const measuring = hotLatencies(measured);
      while (Bun.peek.status(measuring) === "pending") await client.consume(broker.bootstrap, topic, TOPICS.wide, RUN_RECORDS);
      const beside = await measuring;
      const figures = (["produce", "fetch"] as const).flatMap((api) =>
        (["p50", "p99"] as const).map((rank) => duration(`${api}, ${rank}`, beside[api][rank], alone[api][rank], null))
      );
      printTable(`Recent records of ${which} broker while a consumer reads from the ${source} at full speed, and without it`, figures);
    }
  }
  await bystander.stop();
}

/** Two nodes join, and each gets a replica of all partitions. */
async function join(broker: Rival, start: () => Promise<Rival>): Promise<void> {
  await Promise.all([start(), start()]);
  await Promise.all(Object.keys(TOPICS).map((topic) => cli(broker, "topic", "set-replicas", topic, "--to", "3", "--wait")));
}

async function restore(cluster: BarnabasCluster): Promise<void> {
  await Promise.all(NODES.map((node) => cluster.start(node)));
  await allInSync(cluster, Object.keys(TOPICS));
  await client.consume(cluster.bootstrap, "narrow", TOPICS.narrow, 1);
}

const server = await startSeaweedFs(await seaweedFs());
const link = await Link.listen(Number(new URL(server.envOf("owner")["AWS_ENDPOINT_URL"]!).port));
const directory = ownFolder("bench-tiering-");
try {
  const env = { ...server.envOf("owner"), AWS_ENDPOINT_URL: `http://127.0.0.1:${link.port}` };
  const program = ["env", ...Object.entries(env).map((pair) => pair.join("=")), executable];
  const nodes: Rival[] = [];
  const start = async (port: number, ...flags: readonly string[]) => {
    nodes.push(await startBarnabas([...BUCKET, "--peer-listen", `127.0.0.1:${port}`, ...flags], program, directory));
    return nodes.at(-1)!;
  };
  const peerPort = freePort();
  const broker = await start(peerPort, "--set", `bucket.lag.ms=${LAG_MS}`);
  for (const [topic, partitions] of Object.entries(TOPICS)) await writeHistory(broker, topic, partitions);
  console.log(`The bucket has ${GIGABYTES} GB.`);
  link.delayMs = ROUND_TRIP_MS / 2;
  for (const [topic, count] of Object.entries(TOPICS)) {
    printTable(`Partitions: ${count}, and the aim`, await coldRead(broker, topic, count));
  }
  await printHarm(broker);
  console.log(`\nPeak memory: ${residentMib(broker.pid).peak.toFixed(0)} MiB. Load of the machine: ${loadavg()[0]!.toFixed(1)}`);

  const joinMs = await timed(() => join(broker, () => start(freePort(), "--join", `127.0.0.1:${peerPort}`)));
  // The bucket must have the new number of replicas.
  await Bun.sleep(LAG_MS);
  for (const { pid } of nodes) process.kill(pid, "SIGKILL");
  const cluster = await BarnabasCluster.prepare({ directory, env, flags: [...BUCKET, "--restore"] });
  printTable(`${GIGABYTES} GB of history, and the aim`, [
    duration("two nodes join, until in sync", joinMs, 10_000),
    duration("three nodes restore, until a record is read", await timed(() => restore(cluster)), 10_000),
  ]);
} finally {
  removeFolder(directory);
  link.close();
  await removeFrameFiles();
  await server.stop();
}
