/**
 * Compares transactions with Apache Kafka 4.4.0: `bun bench/transactions.ts [scenario …]`. Broker and client have one core each, and the brokers are measured in
 * turn. Barnabas syncs all records of a transaction before it acknowledges the commit; Kafka runs with its defaults and does not.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { compileJava, javaTools } from "../tests/support/processes/install.ts";
import { mustRun } from "../tests/support/processes/process.ts";
import { type Rival, startBarnabas, startKafka } from "../tests/support/processes/brokers.ts";
import { cpuMicros } from "../tests/support/processes/process_stats.ts";
import { quietDisk } from "./support/quiet_disk.ts";
import { type Figure, median, printTable } from "./support/table.ts";
import { createTopics } from "../tests/support/processes/wire.ts";

const ROUNDS = 3;
const SECONDS = 8;
const PARTITIONS = 10;

interface Measured {
  readonly perSecond: number;
  readonly cpuMicros: number;
  readonly p50: number;
  readonly p99: number;
}

type Load = (topic: string) => readonly (string | number)[];

const produce = (producers: number, records: number): Load => (topic) => ["produce", topic, PARTITIONS, producers, records, SECONDS];
const transform = (rate: number): Load => (topic) => ["transform", topic, `${topic}-copy`, rate, SECONDS];

/** @param client the command of a load generator. */
async function measure(client: readonly string[], rival: Rival, topic: string, load: Load): Promise<Measured> {
  await createTopics(rival.bootstrap, [topic, `${topic}-copy`], PARTITIONS);
  await quietDisk();
  const [kind, ...flags] = load(topic).map(String);
  const before = cpuMicros(rival.pid);
  const { stdout } = await mustRun(["taskset", "-c", "1", ...client, kind!, rival.bootstrap, ...flags], { timeoutMs: 120_000 });
  const { count, ms, p50, p99 } = JSON.parse(stdout) as { count: number; ms: number; p50: number; p99: number };
  return { perSecond: count / ms * 1000, cpuMicros: (cpuMicros(rival.pid) - before) / count, p50, p99 };
}

/** Each scenario has a load, and compares either the number of transactions or the latency. */
interface Scenario {
  readonly what: string;
  readonly load: Load;
  readonly compares: "rate" | "latency";
  readonly target: number | null;
  /** The fast client sends the same requests with less CPU time. Default: the Java client. */
  readonly client?: "fast";
}

const scenarios: Readonly<Record<string, Scenario>> = {
  // The Java client would limit the rate, because it needs about as much CPU time for a small transaction as Barnabas.
  single: { what: "one record each, 50 producers", load: produce(50, 1), compares: "rate", target: 3, client: "fast" },
  java: { what: "  the same with the Java client", load: produce(50, 1), compares: "rate", target: null },
  bulk: { what: "1,000 records each, 4 producers", load: produce(4, 1_000), compares: "rate", target: 1.2 },
  // At most 0.7 × the latency.
  transform: { what: "consume, transform, produce", load: transform(50), compares: "latency", target: 1 / 0.7 },
};

const asked = process.argv.slice(2);
const unknown = asked.filter((name) => !(name in scenarios));
if (unknown.length > 0) throw new Error(`No scenario "${unknown.join(", ")}": there are ${Object.keys(scenarios).join(", ")}`);

const directory = await mkdtemp(join(tmpdir(), "bench-transactions-"));
const classPath = await compileJava(join(import.meta.dir, "support/TransactionLoad.java"), directory, await javaTools());
const java = ["java", "-Xmx1g", "-XX:+UseSerialGC", "-cp", classPath, "TransactionLoad"];
const fast = [process.execPath, join(import.meta.dir, "support/transaction_load.ts")];
const rivals = [await startBarnabas(), await startKafka()] as const;
try {
  const figures: Figure[] = [];
  for (const [name, { what, load, compares, target, client }] of Object.entries(scenarios)) {
    if (asked.length > 0 && !asked.includes(name)) continue;
    const results: [Measured[], Measured[]] = [[], []];
    for (let round = 0; round < ROUNDS; round++) {
      for (const [at, rival] of rivals.entries()) {
        results[at]!.push(await measure(client === "fast" ? fast : java, rival, `${name}-${round}`, load));
      }
    }
    const [ours, theirs] = results.map((all) => ({
      perSecond: median(all.map((m) => m.perSecond)),
      cpuMicros: median(all.map((m) => m.cpuMicros)),
      p50: median(all.map((m) => m.p50)),
      p99: median(all.map((m) => m.p99)),
    })) as [Measured, Measured];
    const latency = (m: Measured): string => `${m.p50.toFixed(2)} / ${m.p99.toFixed(2)} ms`;
    const rate = (m: Measured): string => `${m.perSecond.toFixed(0)}/s ${m.cpuMicros.toFixed(0)} us`;
    const isRate = compares === "rate";
    if (isRate) figures.push({ what, ours: rate(ours), beside: rate(theirs), ratio: ours.perSecond / theirs.perSecond, target });
    figures.push({
      what: isRate ? "  latency: p50 / p99" : `${what}: p50 / p99`,
      ours: latency(ours),
      beside: latency(theirs),
      ratio: theirs.p50 / ours.p50,
      target: isRate ? null : target,
    });
    printTable("Barnabas (durable)                                    Apache Kafka 4.4.0 (as shipped), same client, a core each", figures);
  }
} finally {
  for (const rival of rivals) await rival.stop();
  await rm(directory, { recursive: true, force: true });
}
