/**
 * Compares a client that connects to the leader of each partition with a client that sends everything to one node, which forwards it:
 * `bun bench/forwarding.ts [ROUNDS]`. Also checks that the load opens no connections between the nodes.
 */
import { type ClusterNode, startBarnabasCluster } from "../tests/support/processes/brokers.ts";
import { loadGenerator } from "./support/librdkafka.ts";
import { fillPageCache } from "./support/page_cache.ts";
import { median } from "./support/table.ts";
import { createTopics } from "../tests/support/processes/wire.ts";

const PARTITIONS = 6;
const RECORDS = 200_000;
const rounds = Number(process.argv[2] ?? 3);

async function connectionsCreated(nodes: readonly ClusterNode[]): Promise<number> {
  const counts = nodes.map(async ({ admin }) => {
    const metrics = await (await fetch(`http://${admin}/metrics`)).text();
    return Number(/^barnabas_peer_connections_created_total(?:\{\})? (\d+)/m.exec(metrics)![1]);
  });
  return (await Promise.all(counts)).reduce((sum, count) => sum + count);
}

const load = await loadGenerator("0-1");
const empty = await fillPageCache();
const clusters = {
  direct: await startBarnabasCluster(),
  forwarded: await startBarnabasCluster(["--set", "forwarding.listeners=PLAINTEXT"]),
};
const results = { direct: [] as number[][], forwarded: [] as number[][] };
try {
  const measure = async (name: keyof typeof clusters, topic: string): Promise<number[]> => {
    const { bootstrap } = clusters[name][0]!;
    await createTopics(bootstrap, [topic], PARTITIONS, 3);
    const bulk = { bootstrap, topic, partitions: PARTITIONS, records: RECORDS, bytes: 1024, batch: 10_000, inFlight: 5, rate: 0 };
    const produced = await load.produce(bulk);
    const consumed = await load.consume(bootstrap, topic, PARTITIONS, RECORDS);
    const paced = await load.produce({ ...bulk, records: 2_000, rate: 1_000 });
    return [produced.records / produced.ms, RECORDS / consumed.ms, paced.p50, paced.p99];
  };
  for (const name of ["direct", "forwarded"] as const) await measure(name, "warm-up");
  const before = await connectionsCreated(clusters.forwarded);
  for (let round = 0; round < rounds; round++) {
    for (const name of ["direct", "forwarded"] as const) results[name].push(await measure(name, `round-${round}`));
  }
  const names = [
    "produce, thousands a second",
    "consume, thousands a second",
    "1,000 records a second: p50, ms",
    "1,000 records a second: p99, ms",
  ];
  console.log(`${"".padEnd(34)}${["direct", "forwarded", "ratio"].map((title) => title.padStart(12)).join("")}`);
  for (const [at, name] of names.entries()) {
    const [direct, forwarded] = [results.direct, results.forwarded].map((rows) => median(rows.map((row) => row[at]!))) as [number, number];
    console.log(name.padEnd(34) + [direct, forwarded, forwarded / direct].map((value) => value.toFixed(2).padStart(12)).join(""));
  }
  console.log(`connections opened between the nodes: ${before} before the load, ${await connectionsCreated(clusters.forwarded)} after it`);
} finally {
  await Promise.all(Object.values(clusters).flat().map((node) => node.stop()));
  empty();
}
