/**
 * Measures what a producer notices while a third of all data moves: `bun bench/moves.ts [SECONDS [MOVE_BYTES_PER_SECOND]]`. It writes for
 * SECONDS before and after. Three nodes have six partitions with two replicas each.
 * Four of the twelve replicas move, two of them with their leadership.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Producer } from "../lib/connect.ts";
import { eventually } from "../tests/support/wait.ts";
import { createTopic } from "../tests/support/real_cluster/metadata.ts";
import { BarnabasCluster, NODES } from "../tests/support/real_cluster/nodes.ts";
import { freePorts } from "../tests/support/free_ports.ts";
import { loadGenerator } from "./support/librdkafka.ts";

const [phaseSeconds = "8", rate] = process.argv.slice(2);
const RECORD_BYTES = 1024;
const RECORDS_PER_RUN = 100_000;
const PHASE_MS = Number(phaseSeconds) * 1_000;
const BEFORE = [[1, 2], [2, 3], [3, 1], [1, 3], [2, 1], [3, 2]];
const AFTER = [[3, 2], [1, 3], [3, 2], [1, 2]];

const directory = await mkdtemp(join(tmpdir(), "bench-moves-"));
const cluster = await BarnabasCluster.prepare({ directory, flags: rate === undefined ? [] : ["--set", `move.bytes.per.second=${rate}`] });
const admin = `127.0.0.1:${freePorts(1)[0]}`;
const load = await loadGenerator("0-1");
const common = {
  bootstrap: cluster.bootstrap,
  topic: "big",
  partitions: BEFORE.length,
  bytes: RECORD_BYTES,
  batch: 10_000,
  inFlight: 5,
  rate: 0,
};

async function moves(request: RequestInit = {}): Promise<{ readonly moveCount: number }> {
  const response = await fetch(`http://${admin}/v1/moves`, { ...request, headers: { "content-type": "application/json" } });
  if (response.status !== 200) throw new Error(await response.text());
  return await response.json() as { moveCount: number };
}

/** Writes at full speed until `work` has ended. A second producer waits for each of its records, one partition after the other. */
async function measure(when: string, work: Promise<unknown>): Promise<number> {
  let isOver = false;
  let [records, ms, longestMs] = [0, 0, 0];
  const began = performance.now();
  const ended = work.finally(() => isOver = true).then(() => (performance.now() - began) / 1_000);
  const flood = async () => {
    while (!isOver) {
      const produced = await load.produce({ ...common, records: RECORDS_PER_RUN });
      records += produced.records;
      ms += produced.ms;
    }
  };
  const probe = async () => {
    await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrap.split(","), lingerMs: 0 });
    for (let sent = 0; !isOver; sent++) {
      const sentAt = performance.now();
      await producer.send({ topic: "big", partition: sent % BEFORE.length, value: "probe" });
      longestMs = Math.max(longestMs, performance.now() - sentAt);
    }
  };
  const [seconds] = await Promise.all([ended, flood(), probe()]);
  const speed = records * RECORD_BYTES / 1_000 / ms;
  console.log(`${when} (${seconds.toFixed(1)} s): ${speed.toFixed(0)} MB/s, longest wait ${longestMs.toFixed(0)} ms`);
  return speed;
}

try {
  await Promise.all(NODES.map((node) => cluster.start(node, node === 1 ? ["--admin", admin] : [])));
  await createTopic(cluster, "big", BEFORE);
  await measure("warming up", load.produce({ ...common, records: RECORDS_PER_RUN }));
  const before = await measure("before", Bun.sleep(PHASE_MS));
  await moves({
    method: "POST",
    body: JSON.stringify({ moves: AFTER.map((replicas, partition) => ({ topic: "big", partition, replicas })) }),
  });
  const during = await measure("during the moves", eventually("the moves", async () => (await moves()).moveCount === 0 ? true : null));
  const after = await measure("after", Bun.sleep(PHASE_MS));
  console.log(`the producer kept ${(200 * during / (before + after)).toFixed(0)} % of its throughput`);
} finally {
  await cluster.stop();
  await rm(directory, { recursive: true, force: true });
}
