/**
 * Measures how long clients wait for a broker that was killed or stopped: `bun bench/recovery.ts [scenario …]`. Each time is from starting the
 * executable to the first Metadata response. `load` kills the broker 30 times under full load. `partitions` has 20,000 partitions and writes to half of
 * them before each kill and each stop.
 */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { launch } from "../tests/support/processes/broker.ts";
import { type Figure, median, printTable } from "./support/table.ts";
import { createTopics, firstMetadata, produceFrame } from "../tests/support/processes/wire.ts";

const KILLS = Number(process.env["KILLS"] ?? 30);
const ROUNDS = Number(process.env["ROUNDS"] ?? 5);
const LOADED_PARTITIONS = 7;
const TOPICS = 20;
const PARTITIONS_PER_TOPIC = 1000;
const directory = await mkdtemp(join(tmpdir(), "bench-recovery-"));

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

type Broker = Awaited<ReturnType<typeof launch>>;

async function start(name: string): Promise<{ readonly broker: Broker; readonly ms: number }> {
  const began = performance.now();
  const broker = await launch(join(directory, name));
  await firstMetadata(broker.bootstrap);
  return { broker, ms: performance.now() - began };
}

async function kill(broker: Broker): Promise<void> {
  process.kill(broker.pid, "SIGKILL");
  await broker.exited;
}

/** Sends the frames of `file` until the broker closes the connection. */
function load(broker: Broker, file: string): Bun.Subprocess {
  const command = [process.execPath, join(import.meta.dir, "support/frame_load.ts"), broker.bootstrap, file, "1000000000", "8", "2"];
  return Bun.spawn(command, { stdout: "ignore", stderr: "ignore" });
}

const row = (what: string, times: readonly number[], targetMs: number, reached: number): Figure => ({
  what,
  ours: `${reached.toFixed(0)} ms`,
  beside: `${targetMs} ms, of ${times.length}`,
  ratio: targetMs / reached,
  target: 1,
});

const scenarios: Record<string, () => Promise<readonly Figure[]>> = {
  async load() {
    const file = join(directory, "frames");
    const shapes = [[200, 1024], [20, 1024], [900, 1024], [1000, 100]] as const;
    const frames = shapes.flatMap(([recordsPerPartition, recordBytes]) =>
      Array.from(
        { length: LOADED_PARTITIONS },
        (_, partition) => produceFrame({ topic: "load", partitions: [partition], recordsPerPartition, recordBytes }),
      )
    );
    await writeFile(file, Buffer.concat(frames));
    await Bun.$`mkdir -p ${join(directory, "load")}`;
    let { broker } = await start("load");
    await createTopics(broker.bootstrap, ["load"], LOADED_PARTITIONS);
    const times: number[] = [];
    for (let round = 0; round < KILLS; round++) {
      const sender = load(broker, file);
      // Kill the broker after 0.2 to 1.5 s. Multiples of the golden ratio are spread evenly over this time, and are the same in each run.
      await sleep(200 + 1300 * (round * 0.618 % 1));
      await kill(broker);
      await sender.exited;
      const started = await start("load");
      broker = started.broker;
      times.push(started.ms);
    }
    await broker.stop();
    console.log(`load: ${times.map((ms) => ms.toFixed(0)).join(" ")} ms`);
    return [
      row("start after kill -9 under full load, median", times, 300, median(times)),
      row("start after kill -9 under full load, worst", times, 1000, Math.max(...times)),
    ];
  },

  async partitions() {
    await Bun.$`mkdir -p ${join(directory, "partitions")}`;
    let { broker } = await start("partitions");
    const names = Array.from({ length: TOPICS }, (_, i) => `topic${i}`);
    for (const name of names) await createTopics(broker.bootstrap, [name], PARTITIONS_PER_TOPIC);
    const half = Array.from({ length: PARTITIONS_PER_TOPIC / 2 }, (_, i) => i);
    const file = join(directory, "frames-partitions");
    const shape = { partitions: half, recordsPerPartition: 1, recordBytes: 1024 };
    await writeFile(file, Buffer.concat(names.map((topic) => produceFrame({ ...shape, topic }))));
    const write = async (count: number): Promise<void> => {
      const command = [process.execPath, join(import.meta.dir, "support/frame_load.ts"), broker.bootstrap, file, String(count), "4", "1"];
      await Bun.spawn(command, { stdout: "ignore", stderr: "inherit" }).exited;
    };
    const [killed, stopping, stopped]: [number[], number[], number[]] = [[], [], []];
    for (let round = 0; round < ROUNDS; round++) {
      await write(TOPICS);
      await kill(broker);
      let started = await start("partitions");
      killed.push(started.ms);
      broker = started.broker;
      await write(TOPICS);
      const began = performance.now();
      await broker.stop();
      stopping.push(performance.now() - began);
      started = await start("partitions");
      stopped.push(started.ms);
      broker = started.broker;
    }
    await kill(broker);
    for (const [what, times] of Object.entries({ killed, stopping, stopped })) {
      console.log(`partitions, ${what}: ${times.map((ms) => ms.toFixed(0)).join(" ")} ms`);
    }
    return [
      row("start after kill -9, 10,000 of 20,000 written", killed, 700, median(killed)),
      row("stop with 10,000 written", stopping, 2000, median(stopping)),
      row("start after that stop", stopped, 700, median(stopped)),
    ];
  },
};

const asked = process.argv.slice(2);
const unknown = asked.filter((name) => !(name in scenarios));
if (unknown.length > 0) throw new Error(`No scenario "${unknown.join(", ")}": there are ${Object.keys(scenarios).join(", ")}`);
try {
  const figures: Figure[] = [];
  for (const [name, scenario] of Object.entries(scenarios)) {
    if (asked.length === 0 || asked.includes(name)) figures.push(...await scenario());
  }
  printTable("Start and stop                    Barnabas                     target", figures);
} finally {
  await rm(directory, { recursive: true, force: true });
}
