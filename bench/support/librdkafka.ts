/** librdkafka's C client as load generator, compiled here from `rdkafka_load.c` and pinned to the second core. */
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun, run } from "../../tests/support/processes/process.ts";

export interface ProduceLoad {
  readonly bootstrap: string;
  readonly topic: string;
  readonly partitions: number;
  readonly records: number;
  readonly bytes: number;
  /** Maximum number of records in a request. */
  readonly batch: number;
  readonly inFlight: number;
  /** Records per second, or 0 for no limit. */
  readonly rate: number;
  readonly compression?: "zstd";
}

export interface Produced {
  readonly records: number;
  readonly ms: number;
  /** Milliseconds from produce to acknowledgement. */
  readonly p50: number;
  readonly p99: number;
  readonly p999: number;
}

export interface LoadGenerator {
  /** Returns the version of librdkafka. */
  version(): Promise<string>;
  produce(load: ProduceLoad): Promise<Produced>;
  consume(bootstrap: string, topic: string, partitions: number, records: number): Promise<{ readonly bytes: number; readonly ms: number }>;
}

/**
 * @param cores the processor cores that the client may use, as for `taskset`.
 * @param authority PEM file of the brokers' authority. With it, the client uses TLS.
 */
export async function loadGenerator(cores = "1", authority?: string): Promise<LoadGenerator> {
  if ((await run(["sh", "-c", "test -f /usr/include/librdkafka/rdkafka.h"])).exitCode !== 0) {
    await mustRun(["sh", "-c", "apt-get update -qq && apt-get install -y -qq gcc librdkafka-dev"], { timeoutMs: 300_000 });
  }
  const binary = join(await mkdtemp(join(tmpdir(), "bench-load-")), "rdkafka_load");
  await mustRun(["gcc", "-O2", "-o", binary, join(import.meta.dir, "rdkafka_load.c"), "-lrdkafka", "-lpthread"]);
  const env = authority === undefined ? {} : { TLS_AUTHORITY: authority };
  const load = async (args: readonly (string | number)[]) =>
    JSON.parse((await mustRun(["taskset", "-c", cores, binary, ...args.map(String)], { env, timeoutMs: 300_000 })).stdout);
  return {
    version: () => load(["version"]),
    produce: (l) =>
      load(["produce", l.bootstrap, l.topic, l.partitions, l.records, l.bytes, l.batch, l.inFlight, l.rate, l.compression ?? "none"]),
    consume: (bootstrap, topic, partitions, records) => load(["consume", bootstrap, topic, partitions, records]),
  };
}
