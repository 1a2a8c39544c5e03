/**
 * Workload that checks that the cluster stays available while one node is down. One producer per partition sends records at a steady rate,
 * and a consumer reads them. Every record must be acknowledged and consumed within a time limit.
 */
import { openConsumer } from "../../client/mod.ts";
import { COMPRESSION_TYPES } from "../../protocol/mod.ts";
import { namedOracles, RECORD_ORACLES } from "../oracles/mod.ts";
import { consumerWaits, producerWaits } from "../oracles/waits.ts";
import { type Client, NO_RESTARTS, runAlongside, runClient } from "./client.ts";
import { clientOptions, knob } from "./knobs.ts";
import { RecordingProducer } from "./producing.ts";
import { readOwnTopic, recordRead } from "./reading.ts";
import { type Budget, runClients } from "./run_clients.ts";
import { createTopic } from "./set_up.ts";
import type { Workload } from "./types.ts";

const KIND = "steady";
const UNUSED_TOPIC = "unused";
const GROUP = "steady-readers";
const PARTITIONS = 3;
/** Time for which the producers send records. */
export const STEADY_MS = 45_000;
/** Request timeout of the clients. Clients detect a frozen node only through this timeout. */
const REQUEST_TIMEOUT_MS = 2_000;
/**
 * Time limit for a record to be acknowledged, and again for it to be consumed. Long enough for two requests to a frozen node to time out:
 * the original request and the metadata refresh that follows it.
 */
export const WAIT_MS_MAX = 5_000;

export const steady: Workload = {
  kind: KIND,

  plan(draws) {
    const pauseMs = Math.round(draws.skewed(100, 500));
    return {
      kind: KIND,
      clients: PARTITIONS,
      operations: Math.ceil(STEADY_MS / pauseMs),
      knobs: {
        ...{ partitions: PARTITIONS, pauseMs, valueBytes: 50, lingerMs: 0, batchBytes: 16_384, bufferBytes: 1_000_000, inFlightMax: 5 },
        ...{ acks0Share: 0, acks1Share: 0, plainShare: 0, compression: COMPRESSION_TYPES.indexOf("none"), deliveryTimeoutMs: 60_000 },
        ...{ requestTimeoutMs: REQUEST_TIMEOUT_MS, connectTimeoutMs: 1_000, retryBackoffMs: 100 },
        ...{ metadataMaxAgeMs: 300_000, connectionsMaxIdleMs: 300_000 },
      },
    };
  },

  async run(context) {
    await runClient(context, "steady-maker", (client) => createTopic(client, context.plan.kind, knob(context, "partitions")));
    // Each node has the only replica of an unused partition. This must not keep the node from handing over the other partitions.
    const single = context.bootstrap.map((_, at) => [at + 1]);
    await runClient(context, "unused-maker", (client) => createTopic(client, UNUSED_TOPIC, single.length, {}, single));
    await runAlongside(
      (isOver) => [runClient(context, "steady-member", (client) => consume(client, isOver))],
      () => runClients(context, "steady-producer", produce, { restarts: NO_RESTARTS }),
    );
  },

  finish: readOwnTopic,

  oracles: [...namedOracles(RECORD_ORACLES), producerWaits(WAIT_MS_MAX), consumerWaits(WAIT_MS_MAX)],
};

/** Longest stall of all disks in a run of `steadyThroughStalls`. */
export const SHARED_STALL_MS_MAX = 20_000;

/** The same workload for runs in which all disks stall together. Producers may wait for as long as such a stall lasts. */
export const steadyThroughStalls: Workload = {
  ...steady,
  kind: "steadyThroughStalls",
  oracles: [...namedOracles(RECORD_ORACLES), producerWaits(SHARED_STALL_MS_MAX + WAIT_MS_MAX), consumerWaits(WAIT_MS_MAX)],
};

/** Time by which a node begins to lose large packets in a run of `steadyWithLargeRecords`. */
export const LARGE_LOST_AT_MS = 8_000;
/** Time in which the node must notice the loss and hand its partitions over. */
const HANDOVER_MS_MAX = 10_000;
/** The limit for later records. It is too short for another handover, so the partitions must not return to the node. */
const LATER_WAIT_MS_MAX = 2_000;

/** The same workload with records that do not fit into a small packet. */
export const steadyWithLargeRecords: Workload = {
  ...steady,
  kind: "steadyWithLargeRecords",
  plan(draws) {
    const plan = steady.plan(draws);
    return { ...plan, kind: this.kind, knobs: { ...plan.knobs, valueBytes: 10_000 } };
  },
  oracles: [
    ...namedOracles(RECORD_ORACLES),
    ...[producerWaits(HANDOVER_MS_MAX), consumerWaits(HANDOVER_MS_MAX)],
    (history) =>
      producerWaits(LATER_WAIT_MS_MAX)(
        history.filter((event) => "invokedAt" in event && event.invokedAt > LARGE_LOST_AT_MS + 2 * HANDOVER_MS_MAX),
      ),
  ],
};

/** Sends records at a steady rate without waiting for acknowledgements, so that sending continues throughout a failure. */
async function produce(client: Client, budget: Budget, index: number): Promise<void> {
  const { context } = client;
  const producer = new RecordingProducer(client);
  const sent: Promise<void>[] = [];
  while (budget.left-- > 0) {
    sent.push(producer.send(context.plan.kind, index % knob(context, "partitions")));
    await client.sleep(knob(context, "pauseMs"));
  }
  await Promise.all(sent);
  await producer.close();
}

/** Reads until the producers have ended, and then for another `WAIT_MS_MAX` to get their last records. */
async function consume(client: Client, isOver: () => boolean): Promise<void> {
  const { context, io, world } = client;
  const consumer = openConsumer(io, { ...clientOptions(context), groupId: GROUP, autoOffsetReset: "earliest", autoCommitIntervalMs: 500 });
  consumer.subscribe([context.plan.kind]);
  for (let endsAt = Infinity; world.now < endsAt;) {
    const invokedAt = world.now;
    for (const record of await consumer.poll(1_000)) recordRead(client, record, GROUP, invokedAt);
    if (isOver()) endsAt = Math.min(endsAt, world.now + WAIT_MS_MAX);
  }
  await consumer.close();
}
