/**
 * Workers of one share group accept, release, reject and renew records, are slow, and lose their connections. At the end, one worker accepts
 * what is left, and the dead letters are read.
 */
import { KafkaError, openAdmin, openCluster, openConsumer, openProducer, openWorker } from "../../client/mod.ts";
import { AlterShareGroupOffsets, DEAD_LETTER_HEADERS, DescribeShareGroupOffsets } from "../../protocol/mod.ts";
import { FIRST_WALL_MS } from "../machine.ts";
import { namedOracles } from "../oracles/mod.ts";
import { type Client, NO_RESTARTS, runClient } from "../workloads/client.ts";
import { atLeastOne, clientKnobs, knob, paceMs, patientOptions, restartKnobs } from "../workloads/knobs.ts";
import { offsetsAt, readAllRecords } from "../workloads/reading.ts";
import { type Budget, runClients } from "../workloads/run_clients.ts";
import { createTopic, partitionsOf } from "../workloads/set_up.ts";
import type { Workload, WorkloadContext } from "../workloads/types.ts";
import { recordIdIn, valueOf } from "../workloads/values.ts";
import { GROUP, ShareMember, TOPIC } from "./share_member.ts";

/** The workloads whose topic the group can read. Each has the name of its topic. */
export const SOURCES = ["log", "retention", "transactions"] as const;
const DEAD_LETTERS = "dlq.queues";
const PARTITIONS = 2;
const RETRY_MS = 200;

const topicsOf = (context: WorkloadContext): readonly string[] => [TOPIC, SOURCES[knob(context, "source")]!];

export const queues: Workload = {
  kind: TOPIC,

  plan(draws) {
    const operations = atLeastOne(draws.skewed(20, 150));
    const sometimes = (chance: number, min: number, max: number) => draws.chance(chance) ? atLeastOne(draws.skewed(min, max)) : 0;
    return {
      kind: TOPIC,
      clients: 2 + draws.below(3),
      operations,
      knobs: {
        ...clientKnobs(draws),
        ...restartKnobs(draws, 0.4),
        source: 0,
        pauseMs: paceMs(draws, operations, 200),
        failShare: draws.pick([0.05, 0.3, 0.7]),
        lockMs: atLeastOne(draws.skewed(100, 5_000)),
        deliveriesMax: 1 + draws.below(6),
        locksMax: atLeastOne(draws.skewed(2, 200)),
        waitingMax: atLeastOne(draws.skewed(5, 200)),
        backoffMs: sometimes(0.4, 10, 1_000),
        delayMs: sometimes(0.4, 100, 5_000),
        deadLettersAfterMs: sometimes(0.3, 1_000, 8_000),
        // A group with members cannot be reset, so only runs without a reset have heartbeats.
        resetAfterMs: sometimes(0.25, 2_000, 9_000),
      },
    };
  },

  async run(context) {
    await runClient(context, "queue-maker", async (client) => {
      await configure(client);
      // A node that knows this topic also knows the settings.
      await createTopic(client, TOPIC, PARTITIONS);
    });
    await Promise.all([
      runClient(context, "dead-letter-maker", async (client) => {
        await client.sleep(knob(context, "deadLettersAfterMs"));
        // A letter has the time of the node that writes it, and nothing corrects a clock that has jumped.
        const anyTime = { "message.timestamp.after.max.ms": String(Number.MAX_SAFE_INTEGER) };
        await createTopic(client, DEAD_LETTERS, 1, { "errors.deadletterqueue.group.enable": "true", ...anyTime });
      }),
      runClients(context, "queue-producer", produce, { clients: 1, restarts: NO_RESTARTS }),
      runClients(context, "queue-worker", async (client, budget) => {
        while (budget.left > 0) await new ShareMember(client, topicsOf(context), false).run(() => budget.left-- > 0);
      }),
      knob(context, "resetAfterMs") > 0
        ? runClient(context, "queue-admin", reset)
        : runClients(context, "queue-library", work, { clients: 1 }),
    ]);
  },

  finish: (context, reader) =>
    runClient(context, `queue-${reader}`, async (client) => {
      await readAllRecords(client, partitionsOf(TOPIC, PARTITIONS), reader);
      do {
        let left = 10;
        await new ShareMember(client, topicsOf(context), true).run(() => left-- > 0);
      } while (!await isDrained(client));
      for (const topic of topicsOf(context)) client.observe((invocation) => ({ ...invocation, kind: "queueDrained", topic }));
      await readDeadLetters(client);
    }),

  oracles: namedOracles(["lost-job", "finished-job", "two-locks", "wrong-delivery"]),
};

async function configure(client: Client): Promise<void> {
  const { context } = client;
  const settings = {
    "share.auto.offset.reset": "earliest",
    "share.isolation.level": topicsOf(context).includes("transactions") ? "read_committed" : "read_uncommitted",
    "share.record.lock.duration.ms": knob(context, "lockMs"),
    "share.delivery.count.limit": knob(context, "deliveriesMax"),
    "share.partition.max.record.locks": knob(context, "locksMax"),
    "share.partition.max.waiting.records": knob(context, "waitingMax"),
    "share.retry.backoff.ms": knob(context, "backoffMs"),
    "share.retry.backoff.max.ms": 2_000,
    "share.delayed.delivery.enable": knob(context, "delayMs") > 0,
    "errors.deadletterqueue.topic.name": DEAD_LETTERS,
    "errors.deadletterqueue.copy.record.enable": true,
  };
  const changes = Object.entries(settings).map(([name, value]) => ({ name, operation: "set", value: String(value) } as const));
  await using admin = openAdmin(client.io, patientOptions(context));
  await client.retryUntilOk(async () => {
    const [outcome] = await admin.alterConfigs([{ resource: { type: "group", name: GROUP }, changes }]);
    if (!outcome!.ok) throw outcome!.error;
  });
}

/** Writes batches in which some records have a timestamp in the future. */
async function produce(client: Client, budget: Budget): Promise<void> {
  const { context, draws, world } = client;
  const compression = draws.pick(["none", "none", "gzip"] as const);
  await using producer = openProducer(client.io, { ...patientOptions(context), compression });
  const send = async () => {
    const timestamp = Math.floor(FIRST_WALL_MS + world.now + (draws.chance(0.3) ? draws.between(0, knob(context, "delayMs")) : 0));
    const event = {
      kind: "produced",
      topic: TOPIC,
      partition: draws.below(PARTITIONS),
      recordId: context.nextRecordId(),
      idempotent: true,
    } as const;
    const complete = client.invoke((invocation) => ({ ...invocation, ...event, outcome: "unknown", offset: -1 }));
    const value = valueOf(event.recordId, draws.skewed(10, 3_000));
    const sent = await producer.send({ topic: TOPIC, partition: event.partition, value, timestamp }).catch(ignoreKafkaError);
    complete((invocation) => ({ ...invocation, ...event, outcome: sent === null ? "unknown" : "ok", offset: sent?.offset ?? -1 }));
  };
  for (; budget.left > 0; budget.left -= 3) {
    await Promise.all(Array.from({ length: 1 + draws.below(12) }, send));
    await client.sleep(draws.float() * 5 * knob(context, "pauseMs"));
  }
}

/** Runs the worker of the client library for a while. It does not report its confirmations, so their outcome counts as unknown. */
async function work(client: Client): Promise<void> {
  const { context, draws, world } = client;
  const startedAt = world.now;
  const member = client.nextReaderName();
  const options = { ...patientOptions(context), groupId: GROUP, topics: [TOPIC], concurrency: atLeastOne(draws.skewed(1, 20)) };
  const onError = (error: unknown) => error instanceof KafkaError || error instanceof JobFailed || world.fail(`${member}: ${error}`);
  const worker = openWorker(client.io, options, async (job) => {
    const place = { topic: job.topic, partition: job.partition, offset: job.offset, member };
    const dueAt = knob(context, "delayMs") > 0 ? Number(job.timestamp) - FIRST_WALL_MS : 0;
    client.observe((invocation) => ({ ...invocation, ...place, kind: "delivered", recordId: recordIdIn(job), dueAt }), startedAt);
    context.count("jobs");
    await client.sleep(draws.skewed(1, 2 * knob(context, "lockMs")));
    if (draws.chance(knob(context, "failShare"))) throw new JobFailed();
    client.observe((invocation) => ({ ...invocation, ...place, kind: "acknowledged", type: "accept", backoffMs: 0, outcome: "unknown" }));
  }, { onError });
  await worker.start().then(() => client.sleep(draws.between(0, 8_000)), ignoreKafkaError);
  await worker.close();
}

class JobFailed extends Error {}

function ignoreKafkaError(error: unknown): null {
  if (error instanceof KafkaError) return null;
  throw error;
}

/** Sets the group back to the beginning of its own topic. */
async function reset(client: Client): Promise<void> {
  const { io, context } = client;
  await client.sleep(knob(context, "resetAfterMs"));
  await using cluster = openCluster(io, patientOptions(context));
  const partitions = partitionsOf(TOPIC, PARTITIONS).map(({ partition }) => ({ partitionIndex: partition, startOffset: 0 }));
  for (let isDone = false; !isDone; await client.sleep(RETRY_MS)) {
    const deadline = io.deadlines.in("reset", 10_000);
    const node = await cluster.coordinator("group", GROUP, deadline).catch(ignoreKafkaError);
    if (node === null) continue;
    const complete = client.invoke(null);
    const request = { groupId: GROUP, topics: [{ topicName: TOPIC, partitions }] };
    const reply = await cluster.call(node, AlterShareGroupOffsets, request, { deadline }).catch(ignoreKafkaError);
    isDone = reply?.errorCode === 0 && reply.responses[0]!.partitions.every(({ errorCode }) => errorCode === 0);
    complete((invocation) => ({ ...invocation, kind: "positionsReset", topic: TOPIC, outcome: isDone ? "ok" : "unknown" }));
    cluster.forgetCoordinator("group", GROUP);
  }
  context.count("resets");
}

/** Returns whether the group has a position without lag in all partitions. */
async function isDrained({ io, context }: Client): Promise<boolean> {
  await using cluster = openCluster(io, patientOptions(context));
  const deadline = io.deadlines.in("describe the lag", 10_000);
  const describe = async () => {
    const views = await cluster.topics(topicsOf(context), deadline);
    const topics = Array.from(views, ([topicName, view]) => {
      if (view instanceof KafkaError) throw view;
      return { topicName, partitions: view.partitions.map(({ partition }) => partition) };
    });
    const node = await cluster.coordinator("group", GROUP, deadline);
    return (await cluster.call(node, DescribeShareGroupOffsets, { groups: [{ groupId: GROUP, topics }] }, { deadline })).groups[0]!;
  };
  const group = await describe().catch(ignoreKafkaError);
  return group?.errorCode === 0 && group.topics.every(({ partitions }) => partitions.every(({ lag }) => lag === 0));
}

async function readDeadLetters(client: Client): Promise<void> {
  const [place] = partitionsOf(DEAD_LETTERS, 1);
  const [end] = await offsetsAt(client, [place!], "latest");
  await using consumer = openConsumer(client.io, { ...patientOptions(client.context), autoOffsetReset: "earliest" });
  consumer.assign([place!]);
  while ((consumer.position(place!) ?? 0) < end!) {
    for (const { value, headers } of await consumer.poll(500)) {
      const header = (name: string) => new TextDecoder().decode(headers.find(({ key }) => key === name)!.value!);
      const { topic, partition, offset } = DEAD_LETTER_HEADERS;
      const origin = { topic: header(topic), partition: Number(header(partition)), offset: Number(header(offset)) };
      client.observe((invocation) => ({ ...invocation, ...origin, kind: "deadLetter", recordId: recordIdIn({ value, headers }) }));
      client.context.count("deadLetters");
    }
  }
}
