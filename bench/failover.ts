/**
 * Measures how long producers wait when a node of a cluster fails, and reads everything back at the end:
 * `bun bench/failover.ts FAULT [ROUNDS [KAFKA_ROUNDS]] [--kafka] [--partitions N] [--librdkafka NAME=VALUE]`. With `--kafka`, three nodes of Apache Kafka then get the same
 * fault. `--librdkafka` changes a setting of the librdkafka producer. With `--partitions 1`, the producers lose the only leader that they use.
 */
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { BarnabasCluster, type Cluster } from "../tests/support/real_cluster/nodes.ts";
import { cut, type Fault, freeze, kill, killAll, Scene, stallDisk, terminate } from "../tests/support/real_cluster/scene.ts";
import { KafkaCluster } from "../tests/support/processes/kafka_cluster.ts";
import { type GapRound, printGaps, textOf } from "./support/gaps.ts";

/** Faults that any cluster can have. */
const common: Readonly<Record<string, Fault>> = { kill, terminate, freeze, killAll };
const faults: Readonly<Record<string, Fault<BarnabasCluster>>> = { ...common, cut, stallDisk };
/** Time in which the effects of a fault are measured. Some start only after a timeout. */
const OBSERVED_MS: Readonly<Record<string, number>> = { kill: 2_000, terminate: 1_000, freeze: 4_000, cut: 5_000, stallDisk: 10_000 };

/** The default of Kafka's Java client. */
const REQUEST_TIMEOUT_MS = 30_000;
/** For frozen nodes, which clients only notice by the timeout of a request. */
const SHORT_TIMEOUT_MS = 2_000;

const { positionals, values: flags } = parseArgs({
  allowPositionals: true,
  options: {
    kafka: { type: "boolean", default: false },
    partitions: { type: "string", default: "3" },
    librdkafka: { type: "string", multiple: true, default: [] },
  },
});

async function measure<Kind extends Cluster>(cluster: Kind, directory: string, name: string, fault: Fault<Kind>, rounds: number) {
  const results: GapRound[] = [];
  let scene: Scene | null = null;
  try {
    const requestTimeoutMs = name === "freeze" ? SHORT_TIMEOUT_MS : REQUEST_TIMEOUT_MS;
    const partitions = Number(flags.partitions);
    const started = scene = await Scene.start(cluster, { directory, requestTimeoutMs, partitions, librdkafka: flags.librdkafka });
    for (let round = 0; round < rounds; round++) {
      await started.healthy();
      const { node, leadsMetadata } = await started.leader(round % partitions);
      started.reset();
      let staleReads = (): Promise<readonly string[]> => Promise.resolve([]);
      let during: Readonly<Record<string, number>> = {};
      const began = performance.now();
      await fault(cluster, node, async () => {
        await started.continues();
        await Bun.sleep(Math.max(0, (OBSERVED_MS[name] ?? 0) - (performance.now() - began)));
        await started.continues();
        during = started.gaps();
        if (name === "freeze") staleReads = await started.askFrozen(node);
        started.reset();
      });
      await started.healthy();
      await started.continues();
      const after = started.gaps();
      const stale = await staleReads();
      results.push({ leadsMetadata, during, after, staleReads: stale.length });
      console.log(
        `${name} ${round}: node ${node}${leadsMetadata ? " (metadata)" : ""}: ${textOf(during)}; return: ${textOf(after)}; ${
          [(performance.now() - began).toFixed(0) + " ms", ...stale].join("; ")
        }`,
      );
    }
    printGaps(`${cluster.name}, ${name}, ${rounds} rounds`, results, await started.finish());
  } finally {
    scene?.kill();
    await cluster.stop();
  }
}

const [name = "", rounds = "5", kafkaRounds = rounds] = positionals;
const known = flags.kafka ? common : faults;
if (!(name in known)) throw new Error(`No fault "${name}": there are ${Object.keys(known).join(", ")}`);
const directory = await mkdtemp(join(tmpdir(), "bench-failover-"));
try {
  const ours = join(directory, "barnabas");
  await mkdir(ours);
  const cluster = await BarnabasCluster.prepare({ directory: ours, withLinks: name === "cut", withDisks: name === "stallDisk" });
  await measure(cluster, ours, name, faults[name]!, Number(rounds));
  if (flags.kafka) {
    const theirs = join(directory, "kafka");
    await mkdir(theirs);
    await measure(await KafkaCluster.prepare(theirs), theirs, name, common[name]!, Number(kafkaRounds));
  }
} finally {
  if (process.env["KEEP"] === undefined) await rm(directory, { recursive: true, force: true });
  else console.log(directory);
}
