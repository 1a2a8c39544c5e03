/**
 * Compares the broker in different runtimes: `bun bench/runtimes.ts`. Runs the executable, which contains Bun, and the npm package in Node.js and
 * Deno. Prints medians of interleaved rounds. The broker has the first core, the load generator the second.
 */
import { join } from "node:path";
import { buildPackage } from "../scripts/build_package.ts";
import { executable } from "../tests/support/processes/broker.ts";
import { node } from "../tests/support/processes/install.ts";
import { type Rival, startBarnabas } from "../tests/support/processes/brokers.ts";
import { frameFile, removeFrameFiles, send } from "./support/frames.ts";
import { fillPageCache } from "./support/page_cache.ts";
import { residentMib } from "../tests/support/processes/process_stats.ts";
import { median } from "./support/table.ts";
import { createTopics, firstMetadata, produceFrame } from "../tests/support/processes/wire.ts";

const ROUNDS = 3;

interface Measured {
  readonly startMs: number;
  readonly idleMiB: number;
  readonly bulkMb: number;
  readonly requests: number;
  readonly latencyMs: number;
  readonly loadedMiB: number;
}

const bin = join(import.meta.dir, "../node_modules/.bin");
// Build the package next to node_modules, so that it finds its dependencies.
const folder = join(import.meta.dir, "../dist/npm");
await buildPackage(folder);
const script = join(folder, "barnabas.mjs");
const programs: Readonly<Record<string, readonly string[]>> = {
  "executable": [executable],
  "Node.js 22": [await node("node22"), script],
  "Deno": [join(bin, "deno"), "run", "--allow-all", script],
};

const large = produceFrame({ topic: "bulk", partitions: [0], recordsPerPartition: 900, recordBytes: 1024 });
const small = produceFrame({ topic: "small", partitions: [0], recordsPerPartition: 1, recordBytes: 100 });
const [largeFile, smallFile] = [await frameFile([large]), await frameFile([small])];

async function load(broker: Rival): Promise<Pick<Measured, "bulkMb" | "requests" | "latencyMs">> {
  await createTopics(broker.bootstrap, ["bulk", "small"], 1);
  // Lets the runtime compile the code that is used often.
  await send(broker, largeFile, 600, 8);
  await send(broker, smallFile, 20_000, 100);
  const bulk = await send(broker, largeFile, 600, 8);
  const many = await send(broker, smallFile, 40_000, 100);
  const { p50 } = await send(broker, smallFile, 3_000, 1);
  return { bulkMb: bulk.frames * large.length / bulk.ms / 1000, requests: many.frames / many.ms * 1000, latencyMs: p50 };
}

async function measure(program: readonly string[]): Promise<Measured> {
  const began = performance.now();
  const broker = await startBarnabas([], program);
  try {
    await firstMetadata(broker.bootstrap);
    const startMs = performance.now() - began;
    const idleMiB = residentMib(broker.pid).now;
    const loaded = await load(broker);
    return { startMs, idleMiB, ...loaded, loadedMiB: residentMib(broker.pid).peak };
  } finally {
    await broker.stop();
  }
}

const rows: Readonly<Record<string, readonly [keyof Measured, digits: number]>> = {
  "start until the first Metadata response, ms": ["startMs", 0],
  "memory without load, MiB": ["idleMiB", 0],
  "produce in bulk, 1 KiB records, MB/s": ["bulkMb", 0],
  "produce requests with one record, per second": ["requests", 0],
  "one request in flight, median ms": ["latencyMs", 2],
  "peak memory under load, MiB": ["loadedMiB", 0],
};
const results = new Map(Object.keys(programs).map((name): [string, Measured[]] => [name, []]));
const removeFilling = await fillPageCache();
try {
  for (let round = 0; round < ROUNDS; round++) {
    for (const [name, program] of Object.entries(programs)) results.get(name)!.push(await measure(program));
  }
} finally {
  removeFilling();
  await removeFrameFiles();
}
console.log(`${"".padEnd(46)}${[...results.keys()].map((name) => name.padStart(12)).join("")}`);
for (const [what, [field, digits]] of Object.entries(rows)) {
  const values = [...results.values()].map((all) => median(all.map((one) => one[field])).toFixed(digits).padStart(12));
  console.log(`${what.padEnd(46)}${values.join("")}`);
}
