/**
 * `bun bench/bucket.ts`: measures what a directory as bucket costs producers, how fast it is restored, and how many requests 1,000 busy
 * partitions cause. Takes about 3 minutes, and needs `npm run build`. The bucket is on the same disk as the data.
 */
import { mkdtemp, readdir, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type Rival, startBarnabas } from "../tests/support/processes/brokers.ts";
import { frameFile, removeFrameFiles, send } from "./support/frames.ts";
import { cpuMicros } from "../tests/support/processes/process_stats.ts";
import { type Figure, median, printTable } from "./support/table.ts";
import { createTopics, produceFrame } from "../tests/support/processes/wire.ts";

const ROUNDS = 3;
const FRAMES = 2_000;
const PARTITIONS = 1_000;
const BUSY_SECONDS = 120;
const PACK_BYTES = 16 * 1024 * 1024;

async function withFolder<T>(use: (folder: string, flags: readonly string[]) => Promise<T>): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), "bench-bucket-"));
  try {
    return await use(folder, ["--bucket", pathToFileURL(folder).href]);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

async function withBroker<T>(flags: readonly string[], use: (broker: Rival) => Promise<T>): Promise<T> {
  const broker = await startBarnabas(flags);
  try {
    return await use(broker);
  } finally {
    await broker.stop();
  }
}

async function sizesIn(folder: string): Promise<readonly number[]> {
  return await Promise.all((await readdir(folder)).map(async (name) => (await stat(join(folder, name))).size));
}

type Produced = { readonly rate: number; readonly cpu: number };

const sumOf = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0);

/** Rounds follow each other without a pause, so the uploads compete with the producer all the time. */
async function throughput(): Promise<readonly Figure[]> {
  const frame = produceFrame({ topic: "bulk", partitions: [0], recordsPerPartition: 900, recordBytes: 1024 });
  const [file, megabytes] = [await frameFile([frame]), FRAMES * frame.length / 1e6];
  const produce = async (broker: Rival) => {
    await createTopics(broker.bootstrap, ["bulk"], 1);
    const cpuBefore = cpuMicros(broker.pid);
    const { ms } = await send(broker, file, FRAMES, 8);
    return { rate: megabytes / ms * 1_000, cpu: (cpuMicros(broker.pid) - cpuBefore) / megabytes };
  };
  const rounds: { without: Produced; copied: Produced; restored: number }[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const without = await withBroker([], produce);
    rounds.push(
      await withFolder(async (folder, flags) => {
        const copied = await withBroker([...flags, "--set", "bucket.lag.ms=1000"], produce);
        const stored = sumOf(await sizesIn(join(folder, "packs"))) / 1e6;
        const restored = await withBroker([...flags, "--restore-copy"], ({ startMs }) => Promise.resolve(stored / startMs * 1_000));
        return { without, copied, restored };
      }),
    );
  }
  const of = (value: (round: typeof rounds[number]) => number) => median(rounds.map(value));
  const [rate, plain, restored] = [of(({ copied }) => copied.rate), of(({ without }) => without.rate), of(({ restored }) => restored)];
  const [cpu, plainCpu] = [of(({ copied }) => copied.cpu), of(({ without }) => without.cpu)];
  return [
    { what: "produce, MB/s", ours: rate.toFixed(0), beside: plain.toFixed(0), ratio: rate / plain, target: 0.85 },
    { what: "CPU, µs per MB", ours: cpu.toFixed(0), beside: plainCpu.toFixed(0), ratio: plainCpu / cpu, target: null },
    { what: "restore, MB/s", ours: restored.toFixed(0), beside: plain.toFixed(0), ratio: restored / plain, target: null },
  ];
}

/** Counts the written objects, with the default settings. Apart from a few requests at the start, there are no others. */
function requests(): Promise<Figure> {
  return withFolder((folder, flags) =>
    withBroker(flags, async (broker) => {
      await createTopics(broker.bootstrap, ["busy"], PARTITIONS);
      const partitions = Array.from({ length: PARTITIONS }, (_, partition) => partition);
      const file = await frameFile([produceFrame({ topic: "busy", partitions, recordsPerPartition: 1, recordBytes: 1024 })]);
      for (const endsAt = performance.now() + BUSY_SECONDS * 1_000; performance.now() < endsAt; await Bun.sleep(1_000)) {
        await send(broker, file, 1, 1);
      }
      const [packs, manifests] = [await sizesIn(join(folder, "packs")), await sizesIn(join(folder, "manifests"))];
      const perMinute = (packs.length + manifests.length - sumOf(packs) / PACK_BYTES) * 60 / BUSY_SECONDS;
      return {
        what: "requests a minute beyond one for each 16 MiB",
        ours: perMinute.toFixed(1),
        beside: "10",
        ratio: 10 / perMinute,
        target: 1,
      };
    })
  );
}

try {
  printTable("With a bucket, and without one", await throughput());
  printTable(`${PARTITIONS} busy partitions, and the limit`, [await requests()]);
} finally {
  await removeFrameFiles();
}
