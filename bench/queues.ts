/**
 * `bun bench/queues.ts [--tiny] [--workers]`: measures share groups beside Apache Kafka, and then 1,000 workers on one partition of Barnabas.
 * `--workers` runs only the second part. `--tiny` only checks that everything runs. Takes under 3 minutes, and needs `npm run build`.
 */
import { Producer, Worker } from "../mod.ts";
import { measureQueues } from "./page/queues.ts";
import { BROKERS, winnerOf } from "./page/results.ts";
import { startBarnabas } from "../tests/support/processes/brokers.ts";
import { cpuMicros, residentMib } from "../tests/support/processes/process_stats.ts";
import { isTiny } from "./support/side_by_side.ts";
import { median, printTable } from "./support/table.ts";
import { createTopics } from "../tests/support/processes/wire.ts";

const [WORKERS, JOBS, IDLE_MS] = isTiny ? [20, 500, 500] : [1_000, 20_000, 5_000];
const JOINING_MAX = 50;
const TIMEOUT_MS = 60_000;

async function besideKafka(): Promise<void> {
  const figures = (await measureQueues()).rows.map((row) => {
    const [ours, beside] = BROKERS.map((broker) => median(row.values[broker]).toPrecision(4)) as [string, string];
    const { broker, factor = NaN } = winnerOf(row) ?? {};
    return { what: `${row.metric}, ${row.what}`, ours, beside, ratio: broker === "Barnabas" ? factor : 1 / factor, target: null };
  });
  printTable("Barnabas and Apache Kafka: µs of CPU per record, thousand records per second, ms until the first record", figures);
}

/** Each worker takes one job at a time. All of them share this process, which can be the limit. */
async function manyWorkers({ bootstrap: bootstrapServers, pid }: { readonly bootstrap: string; readonly pid: number }): Promise<void> {
  await createTopics(bootstrapServers, ["jobs"], 1);
  const counts = Array<number>(WORKERS).fill(0);
  const done = Promise.withResolvers<void>();
  let left = JOBS;
  const options = { bootstrapServers, groupId: "workers", topics: ["jobs"], onError: done.reject };
  const start = (at: number) =>
    Worker.start(options, () => {
      counts[at]!++;
      if (--left === 0) done.resolve();
    });
  const workers: Worker[] = [];
  while (workers.length < WORKERS) {
    const length = Math.min(JOINING_MAX, WORKERS - workers.length);
    workers.push(...await Promise.all(Array.from({ length }, (_, at) => start(workers.length + at))));
  }
  await Bun.sleep(IDLE_MS / 2);
  const idleFrom = cpuMicros(pid);
  await Bun.sleep(IDLE_MS);
  const [busyFrom, began] = [cpuMicros(pid), performance.now()];
  const timer = setTimeout(() => done.reject(new Error(`${left} jobs were not delivered within ${TIMEOUT_MS} ms`)), TIMEOUT_MS);
  await using producer = await Producer.connect({ bootstrapServers });
  const value = new Uint8Array(100);
  await Promise.all([done.promise, ...Array.from({ length: JOBS }, () => producer.send({ topic: "jobs", value }))]);
  clearTimeout(timer);
  const figures = {
    "jobs per second": (JOBS / (performance.now() - began) * 1000).toFixed(0),
    "broker's CPU per job": `${((cpuMicros(pid) - busyFrom) / JOBS).toFixed(0)} µs`,
    "jobs of a worker: least, median, most": `${Math.min(...counts)}, ${median(counts)}, ${Math.max(...counts)}`,
    "broker's CPU while all are idle": `${((busyFrom - idleFrom) / IDLE_MS / 10).toFixed(1)} % of a core`,
    "broker's peak memory": `${residentMib(pid).peak.toFixed(0)} MiB`,
  };
  const rows = Object.entries(figures).map(([what, ours]) => ({ what, ours, beside: "", ratio: NaN, target: null }));
  printTable(`${WORKERS} workers on one partition`, rows);
  await Promise.all(workers.map((worker) => worker.close()));
  if (counts.includes(0)) throw new Error("A worker got no job");
}

if (!process.argv.includes("--workers")) await besideKafka();
// All workers connect from one address, within a short time.
const node = await startBarnabas(["--set", "max.connections.per.ip=10000", "--set", "max.connection.creation.rate=10000"]);
try {
  await manyWorkers(node);
} finally {
  await node.stop();
}
