/**
 * Measures how fast a node catches up after a gigabyte was written without it: `bun bench/catch_up.ts`. Also prints the latency of a producer before, during
 * and after the outage. Reads everything back at the end, when the node leads a third of the partitions again.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually } from "../tests/support/wait.ts";
import { allInSync, createTopic, partitionsOf } from "../tests/support/real_cluster/metadata.ts";
import { BarnabasCluster, NODES } from "../tests/support/real_cluster/nodes.ts";
import { loadGenerator, type Produced } from "./support/librdkafka.ts";

const RECORDS = 1_000_000;
const RECORD_BYTES = 1024;
const PARTITIONS = 3;
const STOPPED = 3;

const directory = await mkdtemp(join(tmpdir(), "bench-catch-up-"));
const cluster = await BarnabasCluster.prepare({ directory });
const load = await loadGenerator("0-1");
const common = { bootstrap: cluster.bootstrap, partitions: PARTITIONS, bytes: RECORD_BYTES, batch: 10_000, inFlight: 5 };
const paced = (seconds: number) => load.produce({ ...common, topic: "paced", records: seconds * 1_000, rate: 1_000 });
const print = (when: string, { p50, p99 }: Produced) => console.log(`1,000 records a second, ${when}: p50 ${p50} ms, p99 ${p99} ms`);

try {
  await Promise.all(NODES.map((node) => cluster.start(node)));
  for (const topic of ["big", "paced"]) await createTopic(cluster, topic, PARTITIONS);
  // Write some records first. Otherwise the first figures would include the preparation of the write-ahead logs.
  await load.produce({ ...common, topic: "paced", records: RECORDS / 10, rate: 0 });
  print("all nodes", await paced(8));
  cluster.signal(STOPPED, "SIGKILL");
  await cluster.ended(STOPPED);
  await load.produce({ ...common, topic: "big", records: RECORDS, rate: 0 });
  print("one node down", await paced(8));
  const began = performance.now();
  await cluster.start(STOPPED);
  let seconds = 0;
  const caughtUp = allInSync(cluster, ["big"]).then(() => seconds = (performance.now() - began) / 1_000);
  print("while the node catches up", await paced(8));
  await caughtUp;
  console.log(`the node was in sync after ${seconds.toFixed(1)} s, ${(RECORDS * RECORD_BYTES / 1e6 / seconds).toFixed(0)} MB/s`);
  await eventually(
    "the preferred leaders",
    async () => (await partitionsOf(cluster, 1, "big")).some(({ leaderId }) => leaderId === STOPPED) ? true : null,
  );
  await load.consume(cluster.bootstrap, "big", PARTITIONS, RECORDS);
  console.log(`all ${RECORDS} records are there`);
} finally {
  await cluster.stop();
  await rm(directory, { recursive: true, force: true });
}
