/**
 * Measures what the search for damage and its repair cost in a cluster with a segment of 500 MB: `bun bench/repair.ts`. Prints the speed of reads from the
 * segment, the time from the read of a damaged batch to its repair, and the latency of a producer with and without the scrubber.
 */
import { statSync } from "node:fs";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { allInSync, createTopic, partitionsOf, preferredLeaders } from "../tests/support/real_cluster/metadata.ts";
import { BarnabasCluster, NODES } from "../tests/support/real_cluster/nodes.ts";
import { changeByte, largestSegment } from "../tests/support/real_cluster/segments.ts";
import { loadGenerator } from "./support/librdkafka.ts";

const RECORDS = 500_000;
const RECORD_BYTES = 1024;

const directory = await mkdtemp(join(tmpdir(), "bench-repair-"));
const cluster = await BarnabasCluster.prepare({ directory });
const load = await loadGenerator("0-1");
const common = { bootstrap: cluster.bootstrap, partitions: 1, bytes: RECORD_BYTES, batch: 10_000, inFlight: 5 };
const readAll = () => load.consume(cluster.bootstrap, "big", 1, RECORDS);

async function restart(flags: readonly string[]): Promise<void> {
  for (const node of NODES) cluster.signal(node, "SIGTERM");
  await Promise.all(NODES.map((node) => cluster.ended(node)));
  await Promise.all(NODES.map((node) => cluster.start(node, flags)));
  await allInSync(cluster, ["big", "paced"]);
  for (const topic of ["big", "paced"]) await preferredLeaders(cluster, topic);
}

try {
  await Promise.all(NODES.map((node) => cluster.start(node)));
  for (const topic of ["big", "paced"]) await createTopic(cluster, topic, 1);
  await load.produce({ ...common, topic: "big", records: RECORDS, rate: 0 });
  await restart([]);
  for (let round = 1; round <= 5; round++) {
    const { bytes, ms } = await readAll();
    console.log(`read ${round}: ${(bytes / 1e3 / ms).toFixed(0)} MB/s`);
  }
  const { leaderId } = (await partitionsOf(cluster, 1, "big"))[0]!;
  const segment = largestSegment(directory, leaderId)!;
  changeByte(segment, statSync(segment).size >> 1);
  await readAll();
  const lines = (await readFile(join(directory, String(leaderId), "stderr.log"), "utf8")).split("\n");
  const timeOf = (event: string) => Date.parse(lines.find((line) => line.includes(event))!.split(" ")[0]!);
  console.log(`repair of one batch: ${timeOf("Repaired damaged") - timeOf("Found damaged")} ms`);
  for (const isScrubbing of [false, true, false, true]) {
    await restart(["--set", isScrubbing ? "log.scrub.interval.ms=1" : "log.scrub.bytes.per.second=0"]);
    const { p50, p99 } = await load.produce({ ...common, topic: "paced", records: 8_000, rate: 1_000 });
    console.log(`1,000 records a second, scrubber ${isScrubbing ? "on" : "off"}: p50 ${p50} ms, p99 ${p99} ms`);
  }
} finally {
  await cluster.stop();
  await rm(directory, { recursive: true, force: true });
}
