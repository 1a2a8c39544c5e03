/** Starts the brokers to compare, each on the first core: Barnabas with its defaults (durable) and Apache Kafka 4.4.0 with its defaults. */
import { mkdtemp, open, rm } from "node:fs/promises";
import { cpus, tmpdir } from "node:os";
import { join } from "node:path";
import { executable } from "./broker.ts";
import { javaTools } from "./install.ts";
import { freePort } from "../free_ports.ts";
import { linesUntil } from "../lines.ts";
import { prepareKafka, READY } from "./kafka_node.ts";

export interface Rival {
  readonly name: "barnabas" | "kafka" | "raw";
  readonly bootstrap: string;
  readonly pid: number;
  /** Time from starting the process to its "ready" message. */
  readonly startMs: number;
  stop(): Promise<void>;
}

/** @param cores the processor cores that the broker may use, as for `taskset`. */
async function start(
  name: Rival["name"],
  command: readonly string[],
  ready: RegExp,
  directory: string,
  address?: string,
  cores = "0",
): Promise<Rival> {
  const began = performance.now();
  const child = Bun.spawn(["taskset", "-c", cores, ...command], {
    cwd: directory,
    stdin: "ignore",
    stdout: "pipe",
    stderr: Bun.file(join(directory, "stderr")),
  });
  const { text, found } = await linesUntil(child.stdout, ready);
  if (!found) {
    const said = text + await Bun.file(join(directory, "stderr")).text();
    throw new Error(`${command[0]} ended before it served (is it there? "npm run build" makes the executable):\n${said}`);
  }
  return {
    name,
    bootstrap: address ?? ready.exec(text)![1]!,
    pid: child.pid,
    startMs: performance.now() - began,
    async stop() {
      // A clean stop of Kafka may take a minute, and its data is not needed.
      child.kill(name === "kafka" ? "SIGKILL" : "SIGTERM");
      await child.exited;
      await rm(directory, { recursive: true, force: true });
    },
  };
}

/**
 * @param program the command that runs Barnabas.
 * @param parent directory in which the broker gets its own for its data.
 */
export async function startBarnabas(
  flags: readonly string[] = [],
  program: readonly string[] = [executable],
  parent = tmpdir(),
): Promise<Rival> {
  const directory = await mkdtemp(join(parent, "bench-barnabas-"));
  const admin = flags.includes("--admin") ? [] : ["--admin", "127.0.0.1:0"];
  const command = [...program, "serve", "--listen", "127.0.0.1:0", ...admin, "--data", join(directory, "data"), ...flags];
  return await start("barnabas", command, /PLAINTEXT:\/\/(127\.0\.0\.1:\d+)/, directory);
}

/** A node with the address of its HTTP API. */
export interface ClusterNode extends Rival {
  readonly admin: string;
}

/** Starts a cluster of three nodes of Barnabas. The nodes and the client share all cores. */
export function startBarnabasCluster(flags: readonly string[] = []): Promise<ClusterNode[]> {
  const voters = CLUSTER_IDS.map((id) => `${id}@127.0.0.1:${freePort()}`).join(",");
  return Promise.all(CLUSTER_IDS.map(async (id) => {
    const directory = await mkdtemp(join(tmpdir(), `bench-barnabas-${id}-`));
    const admin = `127.0.0.1:${freePort()}`;
    const addresses = ["--voters", voters, "--listen", "127.0.0.1:0", "--admin", admin, "--data", join(directory, "data")];
    const command = [executable, "serve", "--node-id", String(id), ...addresses, ...flags];
    return { ...await start("barnabas", command, /PLAINTEXT:\/\/(127\.0\.0\.1:\d+)/, directory, undefined, ALL_CORES), admin };
  }));
}

/** Starts a cluster of three nodes of Apache Kafka. */
export async function startKafkaCluster(): Promise<Rival[]> {
  await javaTools();
  const controllers = CLUSTER_IDS.map((id) => ({ id, port: freePort() }));
  return await Promise.all(CLUSTER_IDS.map((id) => startKafka(id, controllers, ALL_CORES)));
}

const CLUSTER_IDS = [1, 2, 3];
const ALL_CORES = `0-${cpus().length - 1}`;

/** @param controllers node ids and controller ports of all nodes of the cluster. */
export async function startKafka(id = 1, controllers = [{ id, port: freePort() }], cores?: string): Promise<Rival> {
  const directory = await mkdtemp(join(tmpdir(), "bench-kafka-"));
  const port = freePort();
  const command = await prepareKafka({ id, directory, port, controllers, heap: "1g" });
  return await start("kafka", command, READY, directory, `127.0.0.1:${port}`, cores);
}

/** Starts one node with further lines of server.properties. @param port of its listener PLAINTEXT. */
export async function startKafkaWith(port: number, settings: readonly string[], heap = "512m", cores = ALL_CORES): Promise<Rival> {
  const directory = await mkdtemp(join(tmpdir(), "bench-kafka-"));
  const controllers = [{ id: 1, port: freePort() }];
  const all = settings.map((line) => line.startsWith("listeners=") ? `${line},CONTROLLER://127.0.0.1:${controllers[0]!.port}` : line);
  const command = await prepareKafka({ id: 1, directory, port, controllers, heap, settings: all });
  return await start("kafka", command, READY, directory, `127.0.0.1:${port}`, cores);
}

/** Starts the minimal server of `raw_server.ts`. @param recycled whether it overwrites a preallocated file. */
export async function startRaw(recycled: boolean): Promise<Rival> {
  const directory = await mkdtemp(join(tmpdir(), "bench-raw-"));
  const command = [
    "env",
    `RECYCLE=${recycled ? 1 : 0}`,
    process.execPath,
    join(import.meta.dir, "../../../bench/support/raw_server.ts"),
    directory,
  ];
  return await start("raw", command, /PLAINTEXT:\/\/(127\.0\.0\.1:\d+)/, directory);
}

/** Starts the minimal server of `raw_reader.ts` with a new file of `fileBytes`. */
export async function startRawReader(fileBytes: number, chunkBytes: number): Promise<Rival> {
  const directory = await mkdtemp(join(tmpdir(), "bench-reader-"));
  const path = join(directory, "file.bin");
  const block = Buffer.alloc(1 << 20, 5);
  const file = await open(path, "w");
  for (let at = 0; at < fileBytes; at += block.length) await file.write(block, 0, block.length, at);
  await file.close();
  const command = [process.execPath, join(import.meta.dir, "../../../bench/support/raw_reader.ts"), path, String(chunkBytes)];
  return await start("raw", command, /PLAINTEXT:\/\/(127\.0\.0\.1:\d+)/, directory);
}
