/**
 * Compares three nodes of Barnabas with three nodes of Apache Kafka 4.4.0: `bun bench/cluster.ts [--only barnabas|kafka] [scenario …]`. The nodes and the
 * client share all cores. All topics have three replicas, and producers use acks=all. Barnabas syncs every batch on all nodes before it acknowledges it;
 * Kafka runs with its defaults and does not.
 */
import { cpus } from "node:os";
import { type Rival, startBarnabasCluster, startKafkaCluster } from "../tests/support/processes/brokers.ts";
import { type LoadGenerator, loadGenerator } from "./support/librdkafka.ts";
import { fillPageCache } from "./support/page_cache.ts";
import { cpuMicros, residentMib, stolenMicros } from "../tests/support/processes/process_stats.ts";
import { quietDisk } from "./support/quiet_disk.ts";
import { syncedBytesPerMs } from "./support/raw_disk.ts";
import { median } from "./support/table.ts";
import { createTopics } from "../tests/support/processes/wire.ts";

const ROUNDS = 3;
const REPLICAS = 3;
const IDLE_MS = 10_000;
/** Number of records at the measured rate before the first round. Both brokers need about 20 seconds to compile the code for this load. */
const PACED_WARM_UP = 20_000;

interface Cluster {
  readonly nodes: readonly Rival[];
  readonly bootstrap: string;
}

/** One measured value per round. The table shows the median. */
type Values = Map<string, number[]>;
type Scenario = (cluster: Cluster, load: LoadGenerator, round: number, add: (what: string, value: number) => void) => Promise<void>;

const cpu = ({ nodes }: Cluster): number => nodes.reduce((sum, { pid }) => sum + cpuMicros(pid), 0);
const bulk = (cluster: Cluster, topic: string, partitions: number, records: number) => ({
  ...{ bootstrap: cluster.bootstrap, topic, partitions, records },
  ...{ bytes: 1024, batch: 10_000, inFlight: 5, rate: 0 },
});

async function timeToCreate(cluster: Cluster, prefix: string, count: number): Promise<number> {
  const names = Array.from({ length: count }, (_, at) => `${prefix}-${count}-${at}`);
  const began = performance.now();
  await createTopics(cluster.bootstrap, names, 1, REPLICAS);
  return performance.now() - began;
}

const scenarios: Record<string, Scenario> = {
  async throughput(cluster, load, round, add) {
    for (const partitions of [3, 30]) {
      const topic = `bulk-${partitions}-${round}`;
      await createTopics(cluster.bootstrap, [topic], partitions, REPLICAS);
      await quietDisk();
      const before = cpu(cluster);
      const { records, ms } = await load.produce(bulk(cluster, topic, partitions, 300_000));
      add(`1 KiB records, ${partitions} partitions: thousands a second`, records / ms);
      add(`1 KiB records, ${partitions} partitions: CPU of all nodes, us a record`, (cpu(cluster) - before) / records);
    }
    await quietDisk();
    add("the disk alone, three synced copies: thousand KiB a second", await syncedBytesPerMs(REPLICAS) / 1024);
  },

  async latency(cluster, load, round, add) {
    const topic = `paced-${round}`;
    await createTopics(cluster.bootstrap, [topic], 3, REPLICAS);
    if (round === 0) await load.produce({ ...bulk(cluster, topic, 3, PACED_WARM_UP), rate: 1_000 });
    await quietDisk();
    const before = cpu(cluster);
    const stolenBefore = stolenMicros();
    const { records, ms, p50, p99 } = await load.produce({ ...bulk(cluster, topic, 3, 8_000), rate: 1_000 });
    add("1,000 records a second: p50, ms", p50);
    add("1,000 records a second: p99, ms", p99);
    // Above 1 %, the host alone can determine the 99th percentile.
    add("1,000 records a second: machine stopped by its host, %", (stolenMicros() - stolenBefore) / ms / 10 / cpus().length);
    add("1,000 records a second: CPU of all nodes, us a record", (cpu(cluster) - before) / records);
  },

  async idle(cluster, _load, _round, add) {
    const before = cpu(cluster);
    const began = performance.now();
    await Bun.sleep(IDLE_MS);
    add("idle: CPU a node, % of a core", (cpu(cluster) - before) / (performance.now() - began) / 10 / cluster.nodes.length);
    add("memory a node, MB", median(cluster.nodes.map(({ pid }) => residentMib(pid).now)) * 1.048576);
  },

  async topics(cluster, _load, round, add) {
    for (const count of [1, 100, 1_000]) add(`create ${count} topics, ms`, await timeToCreate(cluster, `new-${round}`, count));
  },
};

const asked = process.argv.slice(2);
const only = asked[0] === "--only" ? asked.splice(0, 2)[1] : null;
const unknown = asked.filter((name) => !(name in scenarios));
if (unknown.length > 0) throw new Error(`No scenario "${unknown.join(", ")}": there are ${Object.keys(scenarios).join(", ")}`);
const chosen = Object.entries(scenarios).filter(([name]) => asked.length === 0 || asked.includes(name));

const load = await loadGenerator("0-1");
const empty = await fillPageCache();
const starts = { barnabas: startBarnabasCluster, kafka: startKafkaCluster };
const results: { readonly name: string; readonly cluster: Cluster; readonly values: Values }[] = [];
try {
  for (const [name, start] of Object.entries(starts)) {
    if (only !== null && only !== name) continue;
    const nodes = await start();
    const cluster = { nodes, bootstrap: nodes[0]!.bootstrap };
    results.push({ name, cluster, values: new Map() });
    if (chosen.some(([scenario]) => scenario === "throughput" || scenario === "latency")) {
      await createTopics(cluster.bootstrap, ["warm-up"], 3, REPLICAS);
      await load.produce(bulk(cluster, "warm-up", 3, 500_000));
    }
  }
  const addTo = (values: Values) => (what: string, value: number): void => void values.set(what, [...values.get(what) ?? [], value]);
  for (const [, scenario] of chosen) {
    for (let round = 0; round < ROUNDS; round++) {
      for (const { cluster, values } of results) await scenario(cluster, load, round, addTo(values));
    }
  }
  if (chosen.some(([name]) => name === "topics")) {
    for (const { cluster, values } of results) {
      await cluster.nodes[2]!.stop();
      for (const count of [1, 100, 1_000]) {
        addTo(values)(`create ${count} topics with one node down, ms`, await timeToCreate(cluster, "down", count));
      }
    }
  }
} finally {
  for (const { cluster } of results) for (const node of cluster.nodes) await node.stop();
  empty();
}
console.log(`\n${"".padEnd(64)}${results.map(({ name }) => name.padStart(12)).join("")}`);
for (const what of results[0]!.values.keys()) {
  console.log(what.padEnd(64) + results.map(({ values }) => median(values.get(what)!).toFixed(2).padStart(12)).join(""));
}
