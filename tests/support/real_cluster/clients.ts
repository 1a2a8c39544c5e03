/** Clients of a cluster as separate processes: librdkafka and Java producers, and members of a consumer group. */
import { join } from "node:path";
import { javaTools, python } from "../processes/install.ts";
import { eachLine } from "../lines.ts";
import type { Cluster } from "./nodes.ts";
import { JAVA } from "../processes/java.ts";

export interface Place {
  readonly cluster: Cluster;
  readonly topic: string;
  readonly partitions: number;
  /** Folder for the output of the clients. */
  readonly directory: string;
  /** Time after which producers repeat a request. A frozen node is only noticed by this timeout. */
  readonly requestTimeoutMs: number;
  /** Further settings of the librdkafka producer, each as `name=value`. */
  readonly librdkafka?: readonly string[];
}

const SCRIPT = join(import.meta.dir, "client.py");
const WAIT_MS = 60_000;

/** Remembers the records that one client has sent or read, and the longest time between two of them in each partition. */
export class Progress {
  readonly name: string;
  /** Sequence numbers by partition and offset. */
  readonly records: readonly Map<number, number>[];
  /** Sequence numbers of acknowledged records with an unknown offset, by partition. Clients do not always learn the offset after a failover. */
  readonly withoutOffset: readonly Set<number>[];
  readonly problems: string[] = [];
  /** Number of records that were added again. */
  repeatedCount = 0;
  #lastAt: number[];
  #longest: number[];
  #wake: () => void = () => {};

  constructor(name: string, partitions: number) {
    this.name = name;
    this.records = Array.from({ length: partitions }, () => new Map());
    this.withoutOffset = this.records.map(() => new Set());
    this.#lastAt = this.records.map(() => Date.now());
    this.#longest = this.records.map(() => 0);
  }

  add(partition: number, offset: number, sequence: number, at: number): void {
    const known = this.records[partition]!;
    if (known.has(offset) && known.get(offset) !== sequence) {
      this.problem(`offset ${offset} of partition ${partition} has the records ${known.get(offset)} and ${sequence}`);
    }
    if (known.has(offset)) this.repeatedCount++;
    if (offset < 0) this.withoutOffset[partition]!.add(sequence);
    else known.set(offset, sequence);
    this.#longest[partition] = Math.max(this.#longest[partition]!, at - this.#lastAt[partition]!);
    this.#lastAt[partition] = at;
    this.#wake();
  }

  problem(text: string): void {
    this.problems.push(`${this.name}: ${text}`);
    this.#wake();
  }

  /** Starts a new measurement. */
  reset(): void {
    this.#longest = this.records.map(() => 0);
  }

  /** Longest time between two records of a partition since `reset`, including the time since the last one. */
  get longestGapMs(): number {
    return Math.max(...this.#longest, ...this.#lastAt.map((at) => Date.now() - at));
  }

  /** Waits for more records in every partition. @throws after 60 seconds, or if the client reports a problem. */
  async continues(more = 20): Promise<void> {
    const targets = this.records.map(({ size }) => size + more);
    await this.until(
      () => this.records.every(({ size }, partition) => size >= targets[partition]!),
      `${more} more records in each partition`,
    );
  }

  async until(condition: () => boolean, what: string): Promise<void> {
    const late = setTimeout(
      () => this.problem(`waited ${WAIT_MS / 1000} s for ${what}. Records: ${this.records.map(({ size }) => size)}`),
      WAIT_MS,
    );
    while (!condition() && this.problems.length === 0) await new Promise<void>((resolve) => this.#wake = resolve);
    clearTimeout(late);
    if (this.problems.length > 0) throw new Error(this.problems.slice(0, 5).join("\n"));
  }
}

export interface Client {
  readonly progress: Progress;
  /** Lets the client complete its work, and resolves when it has ended. */
  stop(): Promise<void>;
  kill(): void;
}

type Handle = (line: string, progress: Progress) => void;

function start(
  name: string,
  { partitions, directory }: Place,
  command: readonly string[],
  env: Record<string, string>,
  handle: Handle,
): Client {
  const progress = new Progress(name, partitions);
  const log = join(directory, `${name}.log`);
  const child = Bun.spawn([...command], {
    cwd: directory,
    env: { ...process.env, ...env },
    stdin: "pipe",
    stdout: "pipe",
    stderr: Bun.file(log),
  });
  let isStopping = false;
  const ended = eachLine(child.stdout, (line) => handle(line, progress)).then(async () => {
    await child.exited;
    if (!isStopping) progress.problem(`ended with ${child.exitCode}: ${(await Bun.file(log).text()).slice(-2_000)}`);
  });
  return {
    progress,
    async stop() {
      isStopping = true;
      if (command[0] === "java") child.kill("SIGTERM");
      else child.stdin.write("stop\n");
      await child.stdin.end();
      await ended;
    },
    kill() {
      isStopping = true;
      child.kill("SIGKILL");
    },
  };
}

function handleLine(line: string, progress: Progress): void {
  const [kind, ...values] = line.split(" ");
  const [partition, offset, sequence, at] = values.map(Number) as [number, number, number, number];
  if ((kind === "ack" || kind === "read") && [partition, offset, sequence, at].every(Number.isFinite)) {
    progress.add(partition, offset, sequence, at);
  } else if (line !== "done 0") progress.problem(line);
}

const environment = ({ cluster, topic, partitions, requestTimeoutMs }: Place) => ({
  REQUEST_TIMEOUT_MS: String(requestTimeoutMs),
  BOOTSTRAP: cluster.bootstrap,
  TOPIC: topic,
  PARTITIONS: String(partitions),
});

/** An idempotent librdkafka producer. @param intervalMs time between the records of a partition. */
export async function librdkafkaProducer(place: Place, intervalMs = 5): Promise<Client> {
  const env = { ...environment(place), INTERVAL_MS: String(intervalMs) };
  return start("librdkafka", place, [await python("librdkafka"), SCRIPT, "produce", ...place.librdkafka ?? []], env, handleLine);
}

/** A member of the consumer group `<topic>-readers`. */
export async function groupMember(place: Place, name: string): Promise<Client> {
  return start(name, place, [await python("librdkafka"), SCRIPT, "group"], environment(place), handleLine);
}

/** Kafka's own test producer with idempotence: 600 records a second, distributed to the partitions by key. */
export async function javaProducer(place: Place): Promise<Client> {
  const config = join(place.directory, "producer.properties");
  const settings = [
    "enable.idempotence=true",
    "acks=all",
    "retries=2147483647",
    "linger.ms=0",
    `request.timeout.ms=${place.requestTimeoutMs}`,
  ];
  await Bun.write(config, settings.join("\n"));
  const tool = [...JAVA, "-cp", await javaTools(), "org.apache.kafka.tools.VerifiableProducer"];
  const flags = ["--bootstrap-server", place.cluster.bootstrap, "--topic", place.topic, "--throughput", "600"];
  const command = [...tool, ...flags, "--repeating-keys", "12", "--command-config", config];
  return start("java", place, command, {}, (line, progress) => {
    const event = JSON.parse(line) as { name: string; partition: number; offset: number; value: string; timestamp: number };
    if (event.name === "producer_send_success") progress.add(event.partition, event.offset, Number(event.value), event.timestamp);
    else if (event.name === "producer_send_error") progress.problem(line);
  });
}
