/** Fault injection: an idempotent producer writes each record exactly once and in order, whatever the network and the broker do. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { KafkaError, openProducer } from "../../../lib/client/mod.ts";
import type { ProducerApi, ProducerOptions } from "../../../lib/client/mod.ts";
import { errorCode, InitProducerId, type KafkaErrorName } from "../../../lib/protocol/mod.ts";
import { createDeadlines } from "../../../lib/io/mod.ts";
import { Broker } from "../../../mod.ts";
import { recordsOf } from "../../support/client/scenarios/support.ts";
import { ManualTime } from "../../support/io/manual_time.ts";
import { type Fault, faultyIo } from "./faulty_net.ts";
import { ScriptedBroker } from "../../support/client/scripted_broker.ts";
import { io } from "../../support/client/setup.ts";

const PARTITIONS = 2;
const RECORDS = 60;

const REFUSED: readonly KafkaErrorName[] = [
  "NOT_LEADER_OR_FOLLOWER",
  "UNKNOWN_TOPIC_OR_PARTITION",
  "NOT_ENOUGH_REPLICAS",
  "LEADER_NOT_AVAILABLE",
  "CORRUPT_MESSAGE",
  "MESSAGE_TOO_LARGE",
  "OUT_OF_ORDER_SEQUENCE_NUMBER",
  "UNKNOWN_PRODUCER_ID",
  "INVALID_PRODUCER_EPOCH",
];
const SERVED: readonly KafkaErrorName[] = ["REQUEST_TIMED_OUT", "NOT_ENOUGH_REPLICAS_AFTER_APPEND", "KAFKA_STORAGE_ERROR"];

const faults: fc.Arbitrary<Fault> = fc.oneof(
  { weight: 4, arbitrary: fc.constant<Fault>("none") },
  { weight: 6, arbitrary: fc.constantFrom<Fault>("lost-request", "lost-reply", "cut-reply", "garbled-reply") },
  { weight: 4, arbitrary: fc.constantFrom(...REFUSED).map((refused): Fault => ({ refused })) },
  { weight: 2, arbitrary: fc.constantFrom(...SERVED).map((served): Fault => ({ served })) },
);

/** Returns a producer whose first requests meet the given faults, in order. */
function faulty(broker: Broker, script: readonly Fault[], options: Partial<ProducerOptions> = {}): ProducerApi {
  let at = 0;
  return openProducer(faultyIo(io, () => script[at++] ?? "none"), {
    bootstrapServers: broker.bootstrapServers,
    retryBackoffMs: 1,
    retryBackoffMaxMs: 3,
    lingerMs: 0,
    ...options,
  });
}

const valuesOf = async (broker: Broker, topic: string, partition = 0): Promise<readonly string[]> =>
  (await recordsOf(broker.bootstrapServers, topic, partition)).map(({ value }) => new TextDecoder().decode(value!));

test("random faults: each record is written once and in order", async () => {
  await using broker = await Broker.start({ storage: "memory", settings: { "num.partitions": String(PARTITIONS) } });
  let round = 0;
  await fc.assert(
    fc.asyncProperty(
      fc.array(faults, { maxLength: 25 }),
      fc.constantFrom(1, 2, 5),
      fc.constantFrom(80, 200, 2_000),
      fc.constantFrom("none" as const, "gzip" as const),
      async (script, inFlightMax, batchBytes, compression) => {
        const topic = `faults-${round++}`;
        await using producer = faulty(broker, script, { inFlightMax, batchBytes, compression });
        const sending = Array.from({ length: RECORDS }, (_, i) => producer.send({ topic, value: `${i}`, partition: i % PARTITIONS }));
        const sent = await Promise.all(sending);
        for (let partition = 0; partition < PARTITIONS; partition++) {
          const expected = Array.from({ length: RECORDS }, (_, i) => i).filter((i) => i % PARTITIONS === partition);
          expect(await valuesOf(broker, topic, partition)).toEqual(expected.map(String));
          // The offset is -1 if the broker only reports a duplicate.
          expected.forEach((i, offset) => expect([offset, -1]).toContain(sent[i]!.offset));
        }
      },
    ),
    { numRuns: 60, endOnFailure: true },
  );
}, 60_000);

test("a retry after a lost response returns the offset of the first attempt", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders"] });
  await using producer = faulty(broker, ["none", "lost-reply"]);
  await producer.send({ topic: "orders", value: "0" });
  expect(await producer.send({ topic: "orders", value: "1" })).toMatchObject({ offset: 1 });
  expect(await producer.send({ topic: "orders", value: "2" })).toMatchObject({ offset: 2 });
  expect(await valuesOf(broker, "orders")).toEqual(["0", "1", "2"]);
});

test("a record with a field of the wrong type does not fail the other records of its batch", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["t"] });
  await using producer = faulty(broker, []);
  const wrong = [{ value: 5 }, { value: undefined }, { value: new Uint16Array(1) }, { value: "v", key: {} }, {
    value: "v",
    headers: { h: 7 },
  }];
  const records = wrong.flatMap((fields) => [fields, { value: "good" }]) as { readonly value: string }[];
  const sent = await Promise.allSettled(records.map((record) => producer.send({ topic: "t", ...record })));
  expect(sent.map((result) => result.status === "fulfilled" || result.reason.error)).toEqual(wrong.flatMap(() => ["INVALID_RECORD", true]));
  expect(await valuesOf(broker, "t")).toEqual(wrong.map(() => "good"));
});

test("later records are written after a batch that the broker rejects", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders"] });
  await using producer = faulty(broker, ["none", { refused: "INVALID_RECORD" }], { batchBytes: 1, inFlightMax: 5 });
  await producer.send({ topic: "orders", value: "first" });
  const outcomes = await Promise.allSettled(["bad", "b", "c", "d"].map((value) => producer.send({ topic: "orders", value })));
  expect(outcomes.map(({ status }) => status)).toEqual(["rejected", "fulfilled", "fulfilled", "fulfilled"]);
  expect(await valuesOf(broker, "orders")).toEqual(["first", "b", "c", "d"]);
});

/**
 * Returns a producer with a simulated clock that advances only while the test waits, so that the delivery timeout does not depend on the
 * machine's load.
 */
function timed(broker: Broker, next: () => Fault) {
  const time = new ManualTime();
  const manual = { ...io, clock: time.clock, timers: time.timers, deadlines: createDeadlines(time.clock, time.timers) };
  const producer = openProducer(faultyIo(manual, next), {
    bootstrapServers: broker.bootstrapServers,
    lingerMs: 0,
    deliveryTimeoutMs: 10_000,
  });
  const outcomeOf = async (value: string): Promise<unknown> => {
    let outcome: unknown = null;
    producer.send({ topic: "orders", value }).then((sent) => outcome = sent, (error) => outcome = error);
    // Several event-loop turns per time step, so that data in transit arrives before a deadline passes.
    for (; outcome === null; time.advance(20)) for (let i = 0; i < 5; i++) await time.settle();
    return outcome;
  };
  return { producer, outcomeOf };
}

test("after the delivery timeout the error says that the outcome is unknown, and later records are written once", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders"] });
  // The broker writes the batch each time but reports a timeout.
  let fault: Fault = "none";
  const { producer, outcomeOf } = timed(broker, () => fault);
  await using _ = producer;
  expect(await outcomeOf("0")).toMatchObject({ offset: 0 });
  fault = { served: "REQUEST_TIMED_OUT" };
  const error = await outcomeOf("1");
  expect(error).toBeInstanceOf(KafkaError);
  expect(error).toMatchObject({ error: "REQUEST_TIMED_OUT", isOutcomeUnknown: true });
  expect((error as KafkaError).message).toBe(
    'Cannot deliver records to "orders-0" in 10000 ms: whether the broker has written them is unknown. The last attempt failed: REQUEST_TIMED_OUT',
  );
  fault = "none";
  expect(await outcomeOf("2")).toMatchObject({ offset: 2 });
  expect(await valuesOf(broker, "orders")).toEqual(["0", "1", "2"]);
});

test("after the delivery timeout the error says if records were certainly not written", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders"] });
  let fault: Fault = "none";
  const { producer, outcomeOf } = timed(broker, () => fault);
  await using _ = producer;
  expect(await outcomeOf("0")).toMatchObject({ offset: 0 });
  fault = { refused: "NOT_ENOUGH_REPLICAS" };
  const error = await outcomeOf("1");
  expect(error).toMatchObject({ error: "REQUEST_TIMED_OUT", isOutcomeUnknown: false });
  expect((error as KafkaError).message).toContain("they were not written");
  expect(await valuesOf(broker, "orders")).toEqual(["0"]);
});

test("without idempotence records may be duplicated but none is lost", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders"] });
  await using producer = faulty(broker, ["none", "lost-reply", "lost-request", "cut-reply"], { idempotent: false, batchBytes: 1 });
  const values = Array.from({ length: 20 }, (_, i) => `${i}`);
  await Promise.all(values.map((value) => producer.send({ topic: "orders", value })));
  expect([...new Set(await valuesOf(broker, "orders"))].toSorted((a, b) => Number(a) - Number(b))).toEqual(values);
});

test("a record fails at once if the broker refuses to give out a producer id", async () => {
  using broker = await ScriptedBroker.start((asked, broker) => {
    if (asked.api !== InitProducerId) return undefined;
    return broker.reply(asked, { errorCode: errorCode("CLUSTER_AUTHORIZATION_FAILED"), producerId: -1, producerEpoch: -1 });
  });
  await using producer = openProducer(io, { bootstrapServers: broker.address, deliveryTimeoutMs: 10_000 });
  await expect(producer.send({ topic: "t", value: "v" })).rejects.toMatchObject({ error: "CLUSTER_AUTHORIZATION_FAILED" });
  expect(broker.of(InitProducerId)).toHaveLength(1);
});
