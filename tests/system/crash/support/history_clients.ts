/**
 * Clients that record their operations in a history: librdkafka in separate processes, kafkajs and Barnabas' own client in this process.
 * Each runs until it is stopped, whatever happens to the broker. They know nothing about the faults.
 */
import { join } from "node:path";
import { type Consumer as KafkajsConsumer, Kafka, logLevel } from "kafkajs";
import type { Assigned, Produced, RequestOutcome } from "../../../../lib/sim/mod.ts";
import { Admin, Consumer, KafkaError, Producer } from "../../../../mod.ts";
import { type Invocation, now, type Recorder } from "./history_recorder.ts";
import { WholeReplies } from "./whole_replies.ts";

export interface Where {
  readonly recorder: Recorder;
  /** Address of the proxy. */
  readonly bootstrap: string;
  readonly topic: string;
  readonly partitions: number;
}

export interface Client {
  readonly name: string;
  /** Stops the client and resolves when all its operations have completed. */
  stop(): Promise<void>;
}

const SCRIPT = join(import.meta.dir, "history_client.py");
const QUICK = { requestTimeoutMs: 4_000, connectTimeoutMs: 4_000, retryBackoffMs: 20, retryBackoffMaxMs: 200, metadataMaxAgeMs: 1_000 };

// ── librdkafka ────────────────────────────────────────────────────────────────────────────────────────────────────────

export interface ProcessClient extends Client {
  /** Kills the process. */
  kill(): Promise<void>;
}

export function librdkafka(python: string, where: Where, log: string, name: string, args: readonly string[]): ProcessClient {
  const [mode, ...rest] = args as [string, ...string[]];
  const child = Bun.spawn([python, SCRIPT, mode, name, where.topic, ...rest], {
    env: { ...process.env, BOOTSTRAP: where.bootstrap },
    stdin: "pipe",
    stdout: "pipe",
    stderr: Bun.file(log),
  });
  const following = where.recorder.follow(child.stdout);
  const ended = async () => {
    const code = await child.exited;
    await following;
    where.recorder.gone(name);
    return code;
  };
  return {
    name,
    async stop() {
      child.stdin.write("stop\n");
      await child.stdin.end();
      const code = await ended();
      if (code !== 0) throw new Error(`${name} ended with ${code}: ${await Bun.file(log).text()}`);
    },
    async kill() {
      child.kill("SIGKILL");
      await ended();
    },
  };
}

// ── Barnabas' own client ───────────────────────────────────────────────────────────────────────────────────────────────

/** Returns the outcome of an operation that failed with this error. */
const outcomeOf = (error: unknown): RequestOutcome => error instanceof KafkaError && !error.isOutcomeUnknown ? "failed" : "unknown";

/** Idempotent, with a short delivery timeout, so that many records fail or have an unknown outcome. */
export async function ownProducer(where: Where, name: string, deliveryTimeoutMs: number, draw: (count: number) => number): Promise<Client> {
  const { recorder, topic, partitions } = where;
  const producer = await Producer.connect({ bootstrapServers: where.bootstrap, ...QUICK, lingerMs: 1, deliveryTimeoutMs });
  let sequence = 0;
  const one = async (): Promise<void> => {
    const recordId = `${name}:${String(sequence++).padStart(7, "0")}`;
    const invocation: Invocation = { client: name, invokedAt: now(), topic, partition: draw(partitions), recordId, idempotent: true };
    recorder.invoke(invocation);
    // Sometimes sends a batch that is too large for a single durable write, so that the group commit needs a sync.
    const bytes = draw(200) === 0 ? 160_000 : draw(500);
    try {
      const { offset } = await producer.send({ topic, partition: invocation.partition, value: `${recordId} ${"y".repeat(bytes)}` });
      recorder.complete(invocation, "ok", offset);
    } catch (error) {
      recorder.complete(invocation, outcomeOf(error));
    }
  };
  return looping(name, async () => void await Promise.all(Array.from({ length: 20 }, one)), () => producer.close());
}

/** Reads from the first offset without a group. It must not skip or repeat any record. */
export async function ownReader(where: Where, name: string): Promise<Client> {
  const { recorder, topic, partitions } = where;
  const consumer = await Consumer.connect({ bootstrapServers: where.bootstrap, ...QUICK, autoOffsetReset: "none", fetchMaxWaitMs: 100 });
  const all = Array.from({ length: partitions }, (_, partition) => ({ topic, partition }));
  consumer.assign(all);
  for (const place of all) await consumer.seek(place, 0);
  const since = now();
  return looping(name, async () => {
    for (const { partition, offset, value } of await consumer.poll(200)) {
      const recordId = recordIdIn(value);
      recorder.add({ kind: "read", client: name, group: "", invokedAt: since, completedAt: now(), topic, partition, offset, recordId });
    }
  }, () => consumer.close());
}

/** Creates, enlarges, lists and deletes its own topics. */
export async function ownAdmin(where: Where, name: string, draw: (count: number) => number): Promise<Client> {
  const { recorder } = where;
  const admin = await Admin.connect({ bootstrapServers: where.bootstrap, ...QUICK });
  const change = async (
    change: "createTopic" | "deleteTopic" | "createPartitions",
    topic: string,
    partition: number,
    ask: () => Promise<ReadonlyMap<string, { readonly ok: true } | { readonly ok: false; readonly error: KafkaError }>>,
  ): Promise<void> => {
    const at = now();
    let outcome: RequestOutcome = "ok";
    try {
      const result = (await ask()).get(topic);
      if (result?.ok !== true) throw result?.error;
    } catch (error) {
      // A retried request may find the result of the first attempt.
      const met = error instanceof KafkaError && /^(TOPIC_ALREADY_EXISTS|UNKNOWN_TOPIC_OR_PARTITION|INVALID_PARTITIONS)$/.test(error.error);
      outcome = met ? "unknown" : outcomeOf(error);
    }
    recorder.add({ kind: "changed", client: name, invokedAt: at, completedAt: now(), change, topic, partition, detail: "", outcome });
  };
  let number = 0;
  return looping(name, async () => {
    const topic = `made-${number++ % 40}`;
    const partitions = 1 + draw(3);
    await change("createTopic", topic, partitions, () => admin.createTopics([{ name: topic, partitions }]));
    await list(where, name, admin);
    if (draw(2) === 0) {
      await change("createPartitions", topic, partitions + 2, () => admin.createPartitions({ [topic]: partitions + 2 }));
      await list(where, name, admin);
    }
    const old = `made-${draw(40)}`;
    await change("deleteTopic", old, 0, () => admin.deleteTopics([old]));
  }, () => admin.close());
}

async function list({ recorder }: Where, client: string, admin: Admin): Promise<void> {
  const at = now();
  try {
    const topics = Object.fromEntries((await admin.listTopics()).map(({ name, partitions }) => [name, partitions.length]));
    recorder.add({ kind: "listed", client, invokedAt: at, completedAt: now(), topics });
  } catch (error) {
    // Without a response there is nothing to record.
    if (!(error instanceof KafkaError)) throw error;
  }
}

/** After all faults have ended: reads topics, committed offsets and all records. */
export async function ownWhole(where: Where, reader: string, groups: readonly string[]): Promise<void> {
  const { recorder, topic, partitions, bootstrap } = where;
  await using admin = await Admin.connect({ bootstrapServers: bootstrap, ...QUICK });
  await using consumer = await Consumer.connect({ bootstrapServers: bootstrap, ...QUICK, autoOffsetReset: "none" });
  await list(where, reader, admin);
  for (const group of groups) {
    const at = now();
    const committed = await admin.listGroupOffsets(group);
    const query = { client: reader, group, topic, invokedAt: at, completedAt: now() };
    for (let partition = 0; partition < partitions; partition++) {
      const offset = committed.find((row) => row.topic === topic && row.partition === partition)?.offset ?? -1;
      recorder.add({ kind: "committedOffsetSeen", ...query, partition, offset });
    }
  }
  for (let partition = 0; partition < partitions; partition++) {
    const bounds = await admin.listOffsets([{ topic, partition, position: "earliest" }, { topic, partition, position: "latest" }]);
    const [logStart, end] = bounds.map((outcome) => {
      if (!outcome.ok) throw outcome.error;
      return outcome.value ?? 0;
    }) as [number, number];
    const records: [number, string][] = [];
    consumer.assign([{ topic, partition }]);
    await consumer.seek({ topic, partition }, logStart);
    while ((records.at(-1)?.[0] ?? logStart - 1) < end - 1) {
      for (const { offset, value } of await consumer.poll(5_000)) if (offset < end) records.push([offset, recordIdIn(value)]);
    }
    recorder.add({ kind: "finalRead", reader, topic, partition, logStart, end, records });
  }
}

// ── kafkajs ───────────────────────────────────────────────────────────────────────────────────────────────────────────

const kafkajs = ({ bootstrap }: Where, retries: number) =>
  new Kafka({
    brokers: [bootstrap],
    logLevel: logLevel.NOTHING,
    requestTimeout: 4_000,
    connectionTimeout: 2_000,
    socketFactory: ({ host, port, onConnect }) => new WholeReplies().connect({ host, port }, onConnect),
    retry: { retries, initialRetryTime: 30, maxRetryTime: 300 },
  });

/** Not idempotent: retries may cause duplicates. */
export async function kafkajsProducer(where: Where, name: string, draw: (count: number) => number): Promise<Client> {
  const { recorder, topic, partitions } = where;
  const producer = kafkajs(where, 8).producer({ metadataMaxAge: 1_000 });
  await producer.connect();
  let sequence = 0;
  return looping(name, async () => {
    const at = now();
    const partition = draw(partitions);
    const invocations = Array.from({ length: 5 }, (): Invocation => {
      const recordId = `${name}:${String(sequence++).padStart(7, "0")}`;
      return { client: name, invokedAt: at, topic, partition, recordId, idempotent: false };
    });
    for (const one of invocations) recorder.invoke(one);
    let first: number | null = null;
    try {
      const messages = invocations.map(({ recordId }) => ({ partition, value: `${recordId} ${"z".repeat(draw(300))}` }));
      first = Number((await producer.send({ topic, acks: -1, messages }))[0]!.baseOffset);
    } catch (error) {
      if (!(error instanceof Error && error.name.startsWith("KafkaJS"))) throw error;
    }
    invocations.forEach((one, index) => recorder.complete(one, first === null ? "unknown" : "ok", first === null ? -1 : first + index));
  }, () => producer.disconnect());
}

/**
 * Commits the records it has read. Uses a new client name for each assignment. kafkajs reveals the generation only with the next heartbeat.
 */
export async function kafkajsMember(where: Where, name: string, group: string): Promise<Client> {
  const { recorder, topic } = where;
  const consumer: KafkajsConsumer = kafkajs(where, 50).consumer({
    groupId: group,
    sessionTimeout: 6_000,
    heartbeatInterval: 500,
    maxWaitTimeInMs: 100,
    retry: { retries: 50, initialRetryTime: 30, maxRetryTime: 300, restartOnFailure: () => Promise.resolve(true) },
  });
  let stint = 0;
  let client = `${name}#0`;
  let since = now();
  let joined: Omit<Assigned, "generation"> | null = null;
  let membership = { member: name, generation: -1 };
  const seen = ({ payload }: { readonly payload: { readonly memberId: string; readonly groupGenerationId: number } }): void => {
    membership = { member: payload.memberId, generation: payload.groupGenerationId };
    if (joined?.member === payload.memberId) recorder.add({ ...joined, generation: payload.groupGenerationId });
    joined = null;
  };
  consumer.on("consumer.group_join", ({ payload: { memberId, memberAssignment, duration } }) => {
    client = `${name}#${++stint}`;
    since = now();
    membership = { member: memberId, generation: -1 };
    const partitions = Object.entries(memberAssignment).flatMap(([of, numbers]) => numbers.map((partition) => `${of}-${partition}`));
    joined = { kind: "assigned", client, group, member: memberId, invokedAt: since - duration, completedAt: since, partitions };
  });
  consumer.on("consumer.heartbeat", seen);
  // `commitOffsets` also resolves if the commit fails while the consumer stops. Only this event shows that the broker has confirmed it.
  let outcome: RequestOutcome = "unknown";
  consumer.on("consumer.commit_offsets", (event) => {
    outcome = "ok";
    seen(event);
  });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    autoCommit: false,
    async eachBatch({ batch: { partition, messages }, isRunning, isStale }) {
      const of = { client, group, topic, partition };
      let next = -1;
      for (const { offset, value } of messages) {
        if (!isRunning() || isStale()) break;
        next = Number(offset) + 1;
        recorder.add({ kind: "read", ...of, invokedAt: since, completedAt: now(), offset: Number(offset), recordId: recordIdIn(value) });
      }
      if (next < 0) return;
      const at = now();
      outcome = "unknown";
      try {
        await consumer.commitOffsets([{ topic, partition, offset: String(next) }]);
      } finally {
        recorder.add({ kind: "committed", ...of, ...membership, invokedAt: at, completedAt: now(), offset: next, outcome });
      }
    },
  });
  return { name, stop: () => consumer.disconnect() };
}

// ── all ───────────────────────────────────────────────────────────────────────────────────────────────────────────────

/** Runs `step` repeatedly. `stop` waits for the current step. */
function looping(name: string, step: () => Promise<void>, close: () => Promise<void>): Client {
  let isRunning = true;
  const running = (async () => {
    while (isRunning) await step();
  })();
  // `stop` throws the error, even if it happened earlier.
  running.catch(() => {});
  return {
    name,
    async stop() {
      isRunning = false;
      await running;
      await close();
    },
  };
}

const recordIdIn = (value: Uint8Array | null): Produced["recordId"] => new TextDecoder().decode(value ?? undefined).split(" ", 1)[0]!;
