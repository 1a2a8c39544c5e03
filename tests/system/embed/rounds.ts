/**
 * Starts, uses and stops brokers in one process, and reports leaks of file descriptors, runtime handles, objects and memory.
 * Usage: `bun tests/system/embed/rounds.ts ROUNDS [memory|disk] [PLANTED]`. PLANTED leaks one resource per round (timer, file, listener or
 * object), to show that leaks are detected.
 */
import { heapStats } from "bun:jsc";
import { mkdtemp, open, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createRealIo } from "../../../lib/io/real/mod.ts";
import { Metadata } from "../../../lib/protocol/mod.ts";
import { Broker } from "../../../mod.ts";
import { TestClient } from "../../support/node/client.ts";

export interface Left {
  readonly rounds: number;
  readonly fileDescriptors: number;
  /** Handles that the runtime keeps for pending timers, sockets and calls. */
  readonly held: number;
  readonly objects: number;
  readonly residentBytes: number;
}

const kept: unknown[] = [];

async function round(storage: string, planted: string): Promise<void> {
  const broker = await Broker.start({ storage, topics: ["orders", { name: "clicks", partitions: 8 }], admin: "127.0.0.1:0" });
  const told: string[] = [];
  broker.on("recordsAppended", ({ topic }) => told.push(topic));
  broker.events("topicCreated");
  await broker.produce("orders", ["a"]);
  await broker.records("orders", { count: 1 });
  await broker.waitFor(() => told.length > 0);
  const client = await TestClient.connect(broker);
  await client.call(Metadata, { topics: null });
  await (await fetch(`http://127.0.0.1:${broker.adminAddress!.port}/metrics`)).text();
  client[Symbol.dispose]();
  // The files of a deleted topic are removed after a minute, or when the broker closes.
  await broker.produce("clicks", ["a"]);
  await broker.deleteTopic("clicks");
  await broker.close();
  if (planted === "timer") createRealIo({ onFatal() {} }).deadlines.wake({ op: "planted", at: performance.now() + 3_600_000 }, () => {});
  if (planted === "file") kept.push(await open("/dev/null"));
  if (planted === "listener") kept.push(Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } }));
  if (planted === "object") kept.push(broker);
}

/** Collects twice, because finalizers release more objects. */
async function collected(rounds: number): Promise<Left> {
  for (let i = 0; i < 2; i++) {
    await new Promise<void>((resolve) => setImmediate(resolve));
    Bun.gc(true);
  }
  const { objectCount, protectedObjectCount } = heapStats();
  const fileDescriptors = (await readdir("/proc/self/fd")).length;
  return { rounds, fileDescriptors, held: protectedObjectCount, objects: objectCount, residentBytes: process.memoryUsage.rss() };
}

/**
 * Objects per round that belong to the engine, such as compiled code and strings. For comparison: one leaked timer wheel is 770 objects.
 */
const OBJECTS_PER_ROUND_MAX = 150;
/**
 * The collector scans the stack conservatively, and can keep one closed broker for many rounds: 2,750 objects. Real leaks grow with every round.
 */
const OBJECTS_OF_ONE_BROKER = 3_000;
/** Memory growth per round above this is a leak. Checked only over many rounds, because single measurements vary. */
const RESIDENT_BYTES_PER_ROUND_MAX = 32 * 1024;
const ROUNDS_FOR_MEMORY = 500;

/** Number of measurements. A real leak is in all of them. */
const LAST_LOOKS = 3;

/** Returns the leaks as text, or an empty list. Ignores the first third of the measurements. */
export function leaks(seen: readonly Left[]): readonly string[] {
  const from = seen[Math.floor(seen.length / 3)]!;
  const last = seen.slice(-LAST_LOOKS);
  const found: string[] = [];
  const look = (what: keyof Left, allowed: (rounds: number) => number) => {
    if (!last.every((to) => to[what] - from[what] > allowed(to.rounds - from.rounds))) return;
    const to = last.at(-1)!;
    found.push(`${what}: ${to[what] - from[what]} more after ${to.rounds - from.rounds} rounds, ${from[what]} to ${to[what]}`);
  };
  look("fileDescriptors", () => 1);
  look("held", (rounds) => Math.max(3, rounds / 4));
  look("objects", (rounds) => rounds * OBJECTS_PER_ROUND_MAX + OBJECTS_OF_ONE_BROKER);
  if (last.at(-1)!.rounds - from.rounds >= ROUNDS_FOR_MEMORY) look("residentBytes", (rounds) => rounds * RESIDENT_BYTES_PER_ROUND_MAX);
  return found;
}

async function main(): Promise<void> {
  const [count = "20", storage = "memory", planted = ""] = process.argv.slice(2);
  const directory = storage === "disk" ? await mkdtemp(join(tmpdir(), "barnabas-rounds-")) : null;
  const seen: Left[] = [];
  try {
    // The first tenth is a warm-up: code is compiled and pools are filled.
    const rounds = Number(count);
    const step = Math.max(1, Math.floor(rounds / 10));
    for (let i = 1; i <= rounds; i++) {
      await round(directory === null ? "memory" : join(directory, `${i % 3}`), planted);
      if (i % step === 0) seen.push(await collected(i));
    }
  } finally {
    if (directory !== null) await rm(directory, { recursive: true, force: true });
  }
  console.log(JSON.stringify(seen));
  const found = leaks(seen);
  const last = seen.at(-1)!;
  console.log(found.length === 0 ? `${last.rounds} rounds, storage ${storage}: nothing is left` : found.join("\n"));
  // With a planted leak, the caller checks the output.
  process.exit(found.length === 0 || planted !== "" ? 0 : 1);
}

if (import.meta.main) await main();
