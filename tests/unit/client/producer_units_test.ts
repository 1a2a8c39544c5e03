/** Unit tests of the producer's parts: partitioner, batches, and the order and sequence numbers of a partition queue. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { partsOf } from "../../../lib/client/input/records.ts";
import { Batch } from "../../../lib/client/producer/batch.ts";
import { murmur2 } from "../../../lib/client/producer/murmur2.ts";
import { PartitionQueue } from "../../../lib/client/producer/partition_queue.ts";
import { PendingRecords } from "../../../lib/client/producer/pending_records.ts";
import { mayBeWrittenAfter, produceErrorKind } from "../../../lib/client/producer/produce_error_kind.ts";
import { producerSettings } from "../../../lib/client/producer/settings.ts";
import { Topic } from "../../../lib/client/producer/topic.ts";
import { KafkaError } from "../../../lib/client/mod.ts";
import { BufferPool, type Random } from "../../../lib/io/mod.ts";
import type { OutgoingRecord, TopicView } from "../../../lib/client/mod.ts";
import { COMPRESSION_TYPES, decodeBatch, encodeBatch, hasValidCrc, KAFKA_ERRORS, readBatchHeader } from "../../../lib/protocol/mod.ts";
import { io } from "../../support/client/setup.ts";

const buffers = new BufferPool({ idleBytesMax: 1024 * 1024 });
const noCallbacks = { onDelivered() {}, onFailed() {} };

test("murmur2() returns the hashes from the Java client's tests", () => {
  const hashes = {
    "21": -973932308,
    foobar: -790332482,
    "a-little-bit-long-string": -985981536,
    "a-little-bit-longer-string": -1486304829,
    lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8: -58897971,
    abc: 479470107,
  };
  for (const [text, hash] of Object.entries(hashes)) {
    const bytes = Buffer.from(text);
    expect(murmur2(bytes)).toBe(hash);
    expect(murmur2(Buffer.concat([Buffer.from("before"), bytes, Buffer.from("after")]), 6, 6 + bytes.length)).toBe(hash);
  }
});

const field = fc.option(fc.oneof(fc.string({ unit: "grapheme" }), fc.uint8Array({ maxLength: 300 })), { nil: null });
const records = fc.array(
  fc.record({
    topic: fc.constant("t"),
    key: field,
    value: field,
    timestamp: fc.integer({ min: 0, max: 2 ** 42 }),
    headers: fc.array(fc.record({ key: fc.string(), value: fc.option(fc.uint8Array({ maxLength: 20 }), { nil: null }) }), { maxLength: 3 }),
  }),
  { minLength: 1, maxLength: 40 },
);
const bytesOf = (of: string | Uint8Array | null | undefined): Uint8Array | null =>
  of === null || of === undefined ? null : typeof of === "string" ? Buffer.from(of) : of;

test("recycle() releases the buffer of a batch, unless an earlier connection may still send it", () => {
  for (const [tries, pieces] of [[1, 0], [2, 1]] as const) {
    const pool = new BufferPool({ idleBytesMax: 0 });
    const batch = new Batch("t", 0, Infinity, 0, pool);
    batch.append(partsOf({ topic: "t", value: "v".repeat(5_000) }), 0, noCallbacks, 0);
    batch.seal("none");
    batch.tries = tries;
    batch.recycle();
    expect(pool.stats.pieces).toBe(pieces);
  }
});

test("adding records one by one produces the same bytes as encodeBatch()", () => {
  fc.assert(fc.property(records, fc.constantFrom(...COMPRESSION_TYPES), (given, compression) => {
    const batch = new Batch("t", 0, Infinity, 0, buffers);
    for (const record of given) expect(batch.append(partsOf(record as OutgoingRecord), record.timestamp, noCallbacks, 0)).toBe(true);
    batch.seal(compression);
    batch.identify(4711, 3, 99);
    const whole = encodeBatch({
      records: given.map(({ key, value, timestamp, headers }) => ({ key: bytesOf(key), value: bytesOf(value), timestamp, headers })),
      compression,
      producerId: 4711,
      producerEpoch: 3,
      baseSequence: 99,
    });
    expect(Buffer.from(batch.bytes).toString("hex")).toBe(Buffer.from(whole).toString("hex"));
  }));
});

test("a batch exceeds its maximum size only if a single record does", () => {
  fc.assert(fc.property(records, fc.integer({ min: 1, max: 600 }), (given, bytesMax) => {
    const batch = new Batch("t", 0, bytesMax, 0, buffers);
    for (const record of given) if (!batch.append(partsOf(record as OutgoingRecord), record.timestamp, noCallbacks, 0)) break;
    batch.seal("none");
    expect(batch.count === 1 || batch.bytes.length <= bytesMax).toBe(true);
  }));
});

test("batch.split() keeps all records in order and passes on the results of both halves", () => {
  const results: string[] = [];
  const delivery = {
    onDelivered: (appendId: number, { offset }: { readonly offset: number }) => void results.push(`${appendId}@${offset}`),
    onFailed: (appendId: number, error: KafkaError) => void results.push(`${appendId} ${error.error}`),
  };
  const batch = new Batch("t", 0, Infinity, 0, buffers);
  for (let i = 0; i < 5; i++) batch.append(partsOf({ topic: "t", value: `${i}` }), 1_000 + i, delivery, i);
  batch.seal("gzip");
  batch.whenSettled(() => results.push("settled"));
  const halves = batch.split("gzip");
  const valuesOf = (half: Batch) =>
    decodeBatch(half.bytes, 0, 1_000).map(({ value, timestamp }) => `${new TextDecoder().decode(value!)} ${timestamp}`);
  expect(halves.map(valuesOf)).toEqual([["0 1000", "1 1001", "2 1002"], ["3 1003", "4 1004"]]);
  halves[0].succeed(10, -1);
  halves[1].fail(() => new KafkaError("MESSAGE_TOO_LARGE", "too large"));
  batch.fail(() => new KafkaError("REQUEST_TIMED_OUT", "late"));
  expect(results).toEqual(["0@10", "1@11", "2@12", "3 MESSAGE_TOO_LARGE", "4 MESSAGE_TOO_LARGE", "settled"]);
});

function filled(count: number, recordsEach = 2): { readonly queue: PartitionQueue; readonly batches: readonly Batch[] } {
  const queue = new PartitionQueue("t", 0, 5);
  const batches = Array.from({ length: count }, () => {
    const batch = new Batch("t", 0, Infinity, 0, buffers);
    for (let i = 0; i < recordsEach; i++) batch.append(partsOf({ topic: "t", value: "v" }), 0, noCallbacks, 0);
    batch.seal("none");
    queue.close(batch);
    return batch;
  });
  return { queue, batches };
}
const identity = { producerId: 7, producerEpoch: 0 };
const identityOf = (batch: Batch): string => {
  const { producerId, producerEpoch, baseSequence } = readBatchHeader(batch.bytes);
  expect(hasValidCrc(batch.bytes)).toBe(true);
  return `${producerId}.${producerEpoch}:${baseSequence}`;
};

test("the first batch is sent alone, later ones are pipelined, and sequence numbers count records", () => {
  const { queue, batches } = filled(8);
  expect(queue.take(identity)).toBe(batches[0]!);
  expect(queue.isSendable(0)).toBe(false);
  queue.acknowledge(batches[0]!);
  while (queue.isSendable(0)) queue.take(identity);
  expect(queue.inFlight).toEqual(batches.slice(1, 6));
  expect(queue.inFlight.map(identityOf)).toEqual(["7.0:2", "7.0:4", "7.0:6", "7.0:8", "7.0:10"]);
});

test("a failed batch is retried alone, before later ones, with the same sequence number", () => {
  const { queue, batches: [first, second, third, fourth] } = filled(4);
  queue.acknowledge(queue.take(identity));
  queue.take(identity);
  queue.take(identity);
  queue.requeue(third!);
  queue.requeue(second!);
  expect(queue.waiting).toEqual([second!, third!, fourth!]);
  expect(identityOf(queue.take(identity))).toBe("7.0:2");
  expect(queue.isSendable(0)).toBe(false);
  expect(first).toBeDefined();
});

test("later batches cannot push a retried batch out of the five that the broker remembers", () => {
  const { queue } = filled(8);
  queue.acknowledge(queue.take(identity));
  const [failed, written] = [queue.take(identity), queue.take(identity)];
  queue.requeue(failed);
  queue.acknowledge(written);
  while (queue.isSendable(0)) queue.take(identity);
  // If these responses are lost, the broker must still recognize the next retry of `failed`.
  expect(queue.inFlight.at(-1)!.ordinal - failed.ordinal).toBeLessThan(5);
});

test("dropping a batch closes the sequence gap if it was not written, and starts a new epoch if it may have been", () => {
  for (const [mayBeWritten, head] of [[false, "7.0:2"], [true, "7.1:0"]] as const) {
    const { queue, batches: [, second, third] } = filled(3);
    queue.acknowledge(queue.take(identity));
    second!.mayBeWritten = mayBeWritten;
    queue.take(identity);
    queue.abandon(second!);
    expect(queue.take(identity)).toBe(third!);
    expect(identityOf(third!)).toBe(head);
  }
});

test("a late acknowledgement of an earlier batch does not reset the next sequence number", () => {
  const { queue, batches: [, second, third, fourth, fifth] } = filled(5);
  queue.acknowledge(queue.take(identity));
  for (let i = 0; i < 3; i++) queue.take(identity);
  queue.acknowledge(third!);
  queue.acknowledge(second!);
  queue.abandon(fourth!);
  expect(queue.take(identity)).toBe(fifth!);
  expect(identityOf(fifth!)).toBe("7.0:6");
});

test("a batch that may have been written keeps its sequence number until its result is known", () => {
  const { queue, batches: [, second, third] } = filled(3);
  queue.acknowledge(queue.take(identity));
  queue.take(identity);
  queue.take(identity);
  third!.mayBeWritten = true;
  queue.requeue(third!);
  second!.mayBeWritten = true;
  queue.abandon(second!);
  expect(identityOf(queue.take(identity))).toBe("7.0:4");
  third!.mayBeWritten = false;
  queue.requeue(third!);
  expect(identityOf(queue.take(identity))).toBe("7.1:0");
});

test("a rejected producer id and an exhausted epoch both need a new producer id", () => {
  const { queue, batches: [, second] } = filled(2);
  queue.acknowledge(queue.take(identity));
  queue.take(identity);
  expect(queue.needsIdentity(identity)).toBe(false);
  queue.requeue(second!, "identity");
  expect(queue.needsIdentity(identity)).toBe(true);
  const next = { producerId: 8, producerEpoch: 0 };
  expect(queue.needsIdentity(next)).toBe(false);
  expect(identityOf(queue.take(next))).toBe("8.0:0");

  const last = { producerId: 9, producerEpoch: 32_767 };
  const exhausted = filled(1);
  const batch = exhausted.queue.take(last);
  exhausted.queue.requeue(batch, "epoch");
  expect(exhausted.queue.needsIdentity(last)).toBe(true);
});

test("sequence numbers wrap around after 31 bits", () => {
  const { queue, batches } = filled(2);
  const first = queue.take(identity);
  first.identify(7, 0, 2 ** 31 - 2);
  queue.acknowledge(first);
  queue.abandon(Object.assign(queue.take(identity), { mayBeWritten: false }));
  const { batches: [next] } = filled(1);
  queue.close(next!);
  expect(identityOf(queue.take(identity))).toBe("7.0:0");
  expect(batches).toHaveLength(2);
});

test("a topic that was created again with fewer partitions gets no records for the missing ones", () => {
  const settings = producerSettings({ bootstrapServers: "127.0.0.1:1" });
  const topic = new Topic("t", settings, { float: () => 0.5 } as Random, new PendingRecords(io.deadlines, ""));
  const withPartitions = (count: number): TopicView => ({
    ...{ name: "t", topicId: "AAAAAAAAAAAAAAAAAAAAAQ", isInternal: false },
    partitions: Array.from({ length: count }, (_, partition) => ({ partition, leader: 1, leaderEpoch: 0, replicas: [1], isr: [1] })),
  });
  const partitionOf = (record: Partial<OutgoingRecord>): number => topic.queueFor({ topic: "t", value: "v", ...record }).partition;
  const keys = Array.from({ length: 20 }, (_, i) => `key-${i}`);
  topic.update(withPartitions(100), 0);
  expect([partitionOf({}), partitionOf({ key: keys[0]! })]).toEqual([50, 41]);
  topic.update(withPartitions(1), 0);
  expect([partitionOf({}), ...keys.map((key) => partitionOf({ key }))]).toEqual([0, ...keys.map(() => 0)]);
  expect(() => partitionOf({ partition: 1 })).toThrow('Cannot send to "t-1": the last partition of the topic is 0');
});

test("produceErrorKind() classifies every Kafka error, and only some errors prove that nothing was written", () => {
  for (const { name, retriable } of KAFKA_ERRORS) {
    const plain = produceErrorKind(name, false);
    const isTooLarge = name === "MESSAGE_TOO_LARGE" || name === "RECORD_LIST_TOO_LARGE";
    expect(plain).toBe(isTooLarge ? "too-large" : retriable ? "retriable" : "fatal");
  }
  expect(produceErrorKind("OUT_OF_ORDER_SEQUENCE_NUMBER", true)).toBe("out-of-order");
  expect(produceErrorKind("DUPLICATE_SEQUENCE_NUMBER", true)).toBe("duplicate");
  expect(mayBeWrittenAfter("NOT_LEADER_OR_FOLLOWER", false)).toBe(true);
  expect(mayBeWrittenAfter("NOT_ENOUGH_REPLICAS", false)).toBe(false);
  expect(mayBeWrittenAfter("NOT_ENOUGH_REPLICAS", true)).toBe(true);
  expect(mayBeWrittenAfter("REQUEST_TIMED_OUT", false)).toBe(true);
  expect(mayBeWrittenAfter("MESSAGE_TOO_LARGE", true)).toBe(false);
  // The broker's clock or the topic's settings may have changed since an attempt with an unknown outcome.
  for (const error of ["INVALID_TIMESTAMP", "INVALID_RECORD"] as const) {
    expect([mayBeWrittenAfter(error, false), mayBeWrittenAfter(error, true)]).toEqual([false, true]);
  }
});

test("batch.identify() does not change the bytes that an earlier attempt may still send", () => {
  const batch = new Batch("t", 0, Infinity, 0, buffers);
  batch.append(partsOf({ topic: "t", value: "v" }), 0, noCallbacks, 0);
  batch.seal("none");
  batch.identify(1, 0, 7);
  const sent = batch.bytes;
  batch.identify(2, 0, 0);
  expect(readBatchHeader(batch.bytes, 0)).toMatchObject({ producerId: 2, baseSequence: 0 });
  expect(readBatchHeader(sent, 0)).toMatchObject({ producerId: 1, baseSequence: 7 });
});
