/**
 * Compares the client of Barnabas with kafkajs, @platformatic/kafka and librdkafka in C: `bun bench/client.ts [--runtime bun] [--data DIR]
 * [scenario …]`. Each client runs in its own process on the second core, in Node.js or Bun; the broker has the first core, and stores its data in memory
 * or in DIR. Prints medians of interleaved rounds.
 *
 * librdkafka runs without JavaScript here, as an upper limit. The package that wraps it, @confluentinc/kafka-javascript, has to be compiled and is much
 * slower: version 1.2.0 needed 9 µs for each consumed record of 100 B, where this client needed 0.5 µs.
 */
import { existsSync } from "node:fs";
import { cp, statfs } from "node:fs/promises";
import { freemem, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { buildPackage } from "../scripts/build_package.ts";
import { node, nodePackage } from "../tests/support/processes/install.ts";
import { mustRun } from "../tests/support/processes/process.ts";
import { startBarnabas } from "../tests/support/processes/brokers.ts";
import { type LoadGenerator, loadGenerator } from "./support/librdkafka.ts";
import { type Figure, median, printTable } from "./support/table.ts";
import { createTopics } from "../tests/support/processes/wire.ts";

const ROUNDS = 3;
const PARTITIONS = 3;

type Name = "barnabas" | "kafkajs" | "platformatic" | "librdkafka";
type Scripts = Readonly<Record<Exclude<Name, "librdkafka">, string>>;

interface Load {
  readonly records: number;
  readonly bytes: number;
  /** Records per call of `send`. */
  readonly perCall: number;
  /** Number of concurrent calls. */
  readonly calls: number;
}

/** What `client_load.mjs` prints. The load generator in C measures only the time. */
interface Measured {
  readonly ms: number;
  readonly cpuMs?: number;
  readonly memoryMiB?: number;
  readonly p50?: number;
  readonly p99?: number;
}

interface Scenario {
  readonly title: string;
  readonly what: "produce" | "latency" | "consume";
  readonly load: Load;
  /** The clients to compare with, and the minimum throughput (or inverse latency) compared with each. */
  readonly targets: Partial<Record<Exclude<Name, "barnabas">, number>>;
}

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  batches: {
    title: "Produce: 1,000 records of 100 B per call, 5 concurrent calls",
    what: "produce",
    load: { records: 400_000, bytes: 100, perCall: 1_000, calls: 5 },
    targets: { kafkajs: 1.5, platformatic: 1.5 },
  },
  large: {
    title: "Produce: 100 records of 1 KiB per call, 5 concurrent calls",
    what: "produce",
    load: { records: 100_000, bytes: 1_024, perCall: 100, calls: 5 },
    targets: { kafkajs: 1.5, platformatic: 1.5 },
  },
  stream: {
    title: "Produce: 100 B records as fast as the client accepts them",
    what: "produce",
    load: { records: 1_000_000, bytes: 100, perCall: 1_000, calls: 100 },
    targets: { librdkafka: 0.7 },
  },
  single: {
    title: "Produce: one record of 100 B per call, 100 concurrent calls",
    what: "produce",
    load: { records: 40_000, bytes: 100, perCall: 1, calls: 100 },
    targets: { kafkajs: 1, platformatic: 1 },
  },
  latency: {
    title: "Produce: one record at a time",
    what: "latency",
    load: { records: 3_000, bytes: 100, perCall: 1, calls: 1 },
    targets: { kafkajs: 1, platformatic: 1 },
  },
  consume: {
    title: "Consume: 100 B records in a group",
    what: "consume",
    load: { records: 400_000, bytes: 100, perCall: 1_000, calls: 5 },
    targets: { kafkajs: 1.5, platformatic: 1.5, librdkafka: 0.7 },
  },
};

const { values, positionals } = parseArgs({
  options: { runtime: { type: "string", default: "node22" }, data: { type: "string" } },
  allowPositionals: true,
});
const unknown = positionals.filter((name) => !(name in SCENARIOS));
if (unknown.length > 0) throw new Error(`Unknown scenario "${unknown.join(", ")}": use ${Object.keys(SCENARIOS).join(", ")}`);
if (values.runtime !== "bun" && values.runtime !== "node22") throw new Error(`Unknown runtime "${values.runtime}": use bun or node22`);

const runtime = values.runtime === "bun" ? process.execPath : await node(values.runtime);
const broker = await startBarnabas([], undefined, values.data ?? await dataDirectory());
try {
  const scripts = await installClients();
  const native = await loadGenerator();
  for (const [name, scenario] of Object.entries(SCENARIOS)) {
    if (positionals.length === 0 || positionals.includes(name)) await compare(name, scenario, scripts, native);
  }
} finally {
  await broker.stop();
}

/**
 * Returns a directory in memory if it has enough space for the data of all scenarios, which is about 3 GB. Otherwise the disk would limit all clients
 * to the same speed.
 */
async function dataDirectory(): Promise<string> {
  const memory = "/dev/shm";
  if (!existsSync(memory)) return tmpdir();
  const { bavail, bsize } = await statfs(memory);
  return Math.min(bavail * bsize, freemem()) > 8 * 1024 ** 3 ? memory : tmpdir();
}

/** Builds and installs the packages, and copies the load generator next to each. Returns its paths. */
async function installClients(): Promise<Scripts> {
  const source = join(import.meta.dir, "support/client_load.mjs");
  // Build the package next to node_modules, so that it finds its dependencies.
  await buildPackage(join(import.meta.dir, "../dist/npm"));
  const install = async (name: "kafkajs" | "platformatic"): Promise<string> => {
    const script = join(await nodePackage(name), "client_load.mjs");
    await cp(source, script);
    return script;
  };
  return { barnabas: source, kafkajs: await install("kafkajs"), platformatic: await install("platformatic") };
}

async function compare(name: string, { title, what, load, targets }: Scenario, scripts: Scripts, native: LoadGenerator): Promise<void> {
  const measure = (client: Name, what: Scenario["what"], topic: string): Promise<Measured> =>
    client === "librdkafka" ? measureNative(native, what, topic, load) : measureScript(client, scripts[client], what, topic, load);
  const filled = `${name}-filled`;
  if (what === "consume") {
    await createTopics(broker.bootstrap, [filled], PARTITIONS);
    await measure("barnabas", "produce", filled);
  }
  const clients = ["barnabas", ...Object.keys(targets)] as readonly Name[];
  const rounds = new Map(clients.map((client): [Name, Measured[]] => [client, []]));
  for (let round = 0; round < ROUNDS; round++) {
    for (const client of clients) {
      const topic = what === "consume" ? filled : `${name}-${client}-${round}`;
      if (what !== "consume") await createTopics(broker.bootstrap, [topic], PARTITIONS);
      rounds.get(client)!.push(await measure(client, what, topic));
    }
  }
  const middle = (client: Name, value: (measured: Measured) => number | undefined): number =>
    median(rounds.get(client)!.map((measured) => value(measured) ?? NaN));
  const figures = Object.entries(targets).flatMap(([rival, target]): readonly Figure[] => {
    const row = (label: string, value: (measured: Measured) => number | undefined, unit: string, target: number | null): Figure => {
      const [ours, theirs] = [middle("barnabas", value), middle(rival as Name, value)];
      return {
        what: `${label}, ${rival}`,
        ours: `${ours.toFixed(2)} ${unit}`,
        beside: Number.isNaN(theirs) ? "" : `${theirs.toFixed(2)} ${unit}`,
        ratio: theirs / ours,
        target,
      };
    };
    return [
      ...(what === "latency"
        ? [row("median latency", ({ p50 }) => p50, "ms", target), row("p99 latency", ({ p99 }) => p99, "ms", null)]
        : [row("time per record", ({ ms }) => ms * 1000 / load.records, "µs", target)]),
      row("CPU per record", ({ cpuMs }) => cpuMs && cpuMs * 1000 / load.records, "µs", null),
      row("memory", ({ memoryMiB }) => memoryMiB, "MiB", null),
    ];
  });
  printTable(`${title} (${values.runtime})`, figures);
}

async function measureScript(name: Name, script: string, what: Scenario["what"], topic: string, load: Load): Promise<Measured> {
  const library = join(import.meta.dir, "../dist/npm/mod.js");
  const options = JSON.stringify({ ...load, bootstrap: broker.bootstrap, topic, library });
  const { stdout } = await mustRun(["taskset", "-c", "1", runtime, script, name, what, options], { timeoutMs: 300_000 });
  return JSON.parse(stdout.trim().split("\n").at(-1)!) as Measured;
}

function measureNative(native: LoadGenerator, what: Scenario["what"], topic: string, { records, bytes }: Load): Promise<Measured> {
  const { bootstrap } = broker;
  if (what === "consume") return native.consume(bootstrap, topic, PARTITIONS, records);
  return native.produce({ bootstrap, topic, partitions: PARTITIONS, records, bytes, batch: 10_000, inFlight: 5, rate: 0 });
}
