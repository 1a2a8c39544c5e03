import { describe, expect, test } from "bun:test";
import { NO_REPLY } from "../../../../lib/broker/handler.ts";
import { produce } from "../../../../lib/broker/handlers/produce.ts";
import { unpooled } from "../../../../lib/io/mod.ts";
import {
  encodeBatch,
  errorCode,
  errorName,
  type ProduceRequest,
  type ProduceResponse,
  type Uuid,
  ZERO_UUID,
} from "../../../../lib/protocol/mod.ts";
import { DiskFull } from "../../../../lib/storage/errors.ts";
import { batch, BATCH_RULES, partitionState, SETTINGS } from "../../../support/replication/partition_setup.ts";
import { topicId, topicImage } from "../../replication/metadata.ts";
import { settle, TestBroker } from "./broker_setup.ts";

const ORDERS = topicImage("orders", 1, 3);
const OFFSETS = topicImage("__consumer_offsets", 2, 1, { internal: true });
const AWAY = topicImage("away", 3, 1, { partitions: [partitionState({ leader: 2, leaderEpoch: 7, replicas: [], isr: [] })] });

function broker(more = {}) {
  return new TestBroker({ topics: [ORDERS, OFFSETS], elsewhere: [AWAY], ...more });
}

interface RequestRow {
  readonly name?: string;
  readonly topicId?: Uuid;
  readonly index?: number;
  readonly records?: Uint8Array | null;
}

function request(partitions: readonly RequestRow[], more: Partial<ProduceRequest> = {}): ProduceRequest {
  return {
    transactionalId: null,
    acks: -1,
    timeoutMs: 1_000,
    topicData: partitions.map(({ name = "orders", topicId = ZERO_UUID, index = 0, records = batch() }) => ({
      name,
      topicId,
      partitionData: [{ index, records }],
    })),
    ...more,
  };
}

function rowOf(response: ProduceResponse | typeof NO_REPLY | Promise<unknown>, topic = 0, partition = 0) {
  return (response as ProduceResponse).responses[topic]!.partitionResponses[partition]!;
}

async function errorOf(asked: RequestRow, version = 9, more: Partial<ProduceRequest> = {}, setup = broker()): Promise<string> {
  const response = await produce.handle(request([asked], more), setup.context(version));
  return errorName(rowOf(response as ProduceResponse).errorCode);
}

describe("Produce returns the error", () => {
  test.each<[string, RequestRow, number, Partial<ProduceRequest>, string]>([
    ["of an unknown topic", { name: "nobody" }, 9, {}, "UNKNOWN_TOPIC_OR_PARTITION"],
    ["of an unknown partition", { index: 3 }, 9, {}, "UNKNOWN_TOPIC_OR_PARTITION"],
    ["of an unknown topic id", { topicId: topicId(9) }, 13, {}, "UNKNOWN_TOPIC_ID"],
    ["of an unknown partition of a topic id", { topicId: topicId(1), index: 9 }, 13, {}, "UNKNOWN_TOPIC_OR_PARTITION"],
    ["of a partition that another node leads", { name: "away" }, 9, {}, "NOT_LEADER_OR_FOLLOWER"],
    ["of acks that do not exist", {}, 9, { acks: 2 }, "INVALID_REQUIRED_ACKS"],
    ["of no records", { records: null }, 9, {}, "INVALID_RECORD"],
    ["of empty records", { records: new Uint8Array(0) }, 9, {}, "INVALID_RECORD"],
    ["of damaged records", { records: batch().fill(7, 62) }, 9, {}, "CORRUPT_MESSAGE"],
    ["of two batches", { records: new Uint8Array([...batch(), ...batch()]) }, 9, {}, "INVALID_RECORD"],
    ["of zstd before version 7", { records: batch(1, { compression: "zstd" }) }, 6, {}, "UNSUPPORTED_COMPRESSION_TYPE"],
    ["of an internal topic", { name: "__consumer_offsets" }, 9, {}, "INVALID_TOPIC_EXCEPTION"],
    [
      "of transactional records without a transactional id",
      { records: batch(1, { transactional: true, producerId: 1, producerEpoch: 0, baseSequence: 0 }) },
      9,
      {},
      "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
    ],
  ])("%s", async (_name, asked, version, more, expected) => {
    expect(await errorOf(asked, version, more)).toBe(expected);
  });

  test("of a batch that is too large", async () => {
    const setup = broker({ settings: () => ({ ...SETTINGS, batch: { ...BATCH_RULES, maxMessageBytes: 100 } }) });
    expect(await errorOf({ records: batch(20) }, 9, {}, setup)).toBe("MESSAGE_TOO_LARGE");
  });

  test("of records without keys, each named", async () => {
    const setup = broker({ settings: () => ({ ...SETTINGS, batch: { ...BATCH_RULES, compacted: true } }) });
    const records = batch(1, {
      records: [{ timestamp: 1, key: new Uint8Array(1), value: null }, { timestamp: 1, key: null, value: null }],
    });
    const row = rowOf(await produce.handle(request([{ records }]), setup.context(9)));
    expect(row).toMatchObject({ errorCode: errorCode("INVALID_RECORD"), baseOffset: -1, recordErrors: [{ batchIndex: 1 }] });
    expect(row.errorMessage).toContain("key");
  });

  test("of a full disk, and nothing is written", async () => {
    const setup = broker();
    setup.log(ORDERS).appendError = new DiskFull("Cannot append: the disk is nearly full");
    expect(await errorOf({}, 9, {}, setup)).toBe("KAFKA_STORAGE_ERROR");
    expect(setup.log(ORDERS).logEndOffset).toBe(0);
  });
});

test.each<[string, Uint8Array | null, number]>([
  ["no records", null, -1],
  ["empty records", new Uint8Array(0), -1],
  ["half a batch", batch(9).subarray(0, 80), -1],
  ["two batches", new Uint8Array([...batch(), ...batch()]), -1],
  ["an old format", batch().fill(1, 16, 17), -1],
  ["a wrong checksum", batch().fill(7, 62), -1],
  ["a control batch", batch(1, { control: true, producerId: 1, producerEpoch: 0, baseSequence: 0 }), 1],
  ["a gap in the sequence", batch(1, { producerId: 1, producerEpoch: 0, baseSequence: 5 }), 1],
])("Produce refuses %s, with the log start offset only if Kafka returns it", async (_name, records, expected) => {
  const setup = broker();
  setup.partition(ORDERS).append(batch(2, { producerId: 1, producerEpoch: 0, baseSequence: 0 }), unpooled, { internal: false });
  setup.storage.sync();
  await setup.partition(ORDERS).advanceLogStart(1, setup.deadline(1_000));
  const row = rowOf(await produce.handle(request([{ records }]), setup.context(9)));
  expect(row.errorCode).not.toBe(0);
  expect(row).toMatchObject({ baseOffset: -1, logAppendTimeMs: -1, logStartOffset: expected });
});

test("Produce waits for the disk with acks=-1 and acks=1, and keeps the order of the partitions", async () => {
  for (const acks of [-1, 1]) {
    const setup = broker();
    const response = produce.handle(request([{ index: 2, records: batch(2) }, { index: 0 }], { acks }), setup.context(9)) as Promise<
      ProduceResponse
    >;
    // All batches are appended before the first `await`, so records are in the log in the order of arrival.
    expect([setup.log(ORDERS, 2).logEndOffset, setup.log(ORDERS, 0).logEndOffset]).toEqual([2, 1]);
    let answered = false;
    void response.then(() => answered = true);
    await settle();
    expect(answered).toBe(false);
    setup.storage.sync();
    const { responses } = await response;
    expect(responses.map(({ partitionResponses }) => partitionResponses[0])).toMatchObject([
      { index: 2, errorCode: 0, baseOffset: 0, logAppendTimeMs: -1, logStartOffset: 0 },
      { index: 0, errorCode: 0, baseOffset: 0 },
    ]);
  }
});

test("Produce does not answer acks=0, and closes the connection if it fails", () => {
  const setup = broker();
  expect(produce.handle(request([{}], { acks: 0 }), setup.context(9))).toBe(NO_REPLY);
  expect([setup.log(ORDERS).logEndOffset, setup.closeReasons]).toEqual([1, []]);
  expect(produce.handle(request([{}, { name: "nobody" }], { acks: 0 }), setup.context(9))).toBe(NO_REPLY);
  expect(setup.log(ORDERS).logEndOffset).toBe(2);
  expect(setup.closeReasons).toEqual(["acks is 0 and partition 0 failed with UNKNOWN_TOPIC_OR_PARTITION"]);
});

test("Produce with acks=0 holds later requests back until its last record is durable, or its timeout has passed", () => {
  const setup = broker();
  const send = (index: number, timeoutMs = 1_000) => produce.handle(request([{ index }], { acks: 0, timeoutMs }), setup.context(9));
  send(0);
  send(1);
  expect(setup.openSlots).toBe(1);
  setup.log(ORDERS, 0).sync();
  expect(setup.openSlots).toBe(1);
  setup.log(ORDERS, 1).sync();
  expect(setup.openSlots).toBe(0);
  send(2, 100);
  setup.time.advance(90);
  expect(setup.openSlots).toBe(1);
  setup.time.advance(20);
  expect(setup.openSlots).toBe(0);
});

test("Produce returns REQUEST_TIMED_OUT for partitions that are not durable after timeout_ms", async () => {
  const setup = broker();
  const response = produce.handle(request([{ index: 0 }, { index: 1 }], { timeoutMs: 100 }), setup.context(9)) as Promise<ProduceResponse>;
  setup.log(ORDERS, 1).sync();
  setup.time.advance(150);
  expect((await response).responses.map(({ partitionResponses: [row] }) => errorName(row!.errorCode))).toEqual([
    "REQUEST_TIMED_OUT",
    "NONE",
  ]);
});

test("Produce writes a repeated batch only once, and returns its original offset", async () => {
  const setup = broker();
  const records = () => batch(3, { producerId: 7, producerEpoch: 0, baseSequence: 0 });
  const first = produce.handle(request([{ records: records() }]), setup.context(9)) as Promise<ProduceResponse>;
  const again = produce.handle(request([{ records: records() }]), setup.context(9)) as Promise<ProduceResponse>;
  setup.storage.sync();
  expect([rowOf(await first), rowOf(await again)]).toMatchObject([{ errorCode: 0, baseOffset: 0 }, { errorCode: 0, baseOffset: 0 }]);
  expect(setup.log(ORDERS).logEndOffset).toBe(3);
});

test("Produce accepts topic ids since version 13", async () => {
  const setup = broker();
  const response = produce.handle(request([{ name: "", topicId: topicId(1) }]), setup.context(13)) as Promise<ProduceResponse>;
  setup.storage.sync();
  expect((await response).responses).toMatchObject([{ topicId: topicId(1), partitionResponses: [{ errorCode: 0, baseOffset: 0 }] }]);
});

test("Produce returns the current leader and its address since version 10", async () => {
  const setup = new TestBroker({
    topics: [topicImage("led", 4, 1, { partitions: [partitionState({ leader: 1, leaderEpoch: 7, replicas: [], isr: [] })] })],
  });
  const ask = async (version: number) => await produce.handle(request([{ name: "led" }]), setup.context(version)) as ProduceResponse;
  expect(rowOf(await ask(10)).currentLeader).toEqual({ leaderId: 1, leaderEpoch: 7 });
  expect((await ask(10)).nodeEndpoints).toEqual([{ nodeId: 1, host: "broker.test", port: 9092, rack: null }]);
  expect((await ask(9)).nodeEndpoints).toEqual([]);
});

test("Produce refuses internal topics also for the client id __admin_client", async () => {
  const setup = broker();
  const response = produce.handle(request([{ name: "__consumer_offsets" }]), setup.context(9, { clientId: "__admin_client" }));
  setup.storage.sync();
  expect(rowOf(await response as ProduceResponse).errorCode).toBe(errorCode("INVALID_TOPIC_EXCEPTION"));
});

test("Produce to 1,000 partitions in one request appends and acknowledges each", async () => {
  const wide = topicImage("wide", 5, 1_000);
  const setup = new TestBroker({ topics: [wide] });
  const records = batch();
  const topicData = [{
    name: "wide",
    topicId: ZERO_UUID,
    partitionData: Array.from({ length: 1_000 }, (_, index) => ({ index, records: records.slice() })),
  }];
  const response = produce.handle({ transactionalId: null, acks: -1, timeoutMs: 1_000, topicData }, setup.context(9)) as Promise<
    ProduceResponse
  >;
  setup.storage.sync();
  const rows = (await response).responses[0]!.partitionResponses;
  expect(rows.every((row, at) => row.index === at && row.errorCode === 0 && row.baseOffset === 0)).toBe(true);
});

test("produce.refuse() returns the error for every partition", () => {
  const response = produce.refuse(request([{ index: 1 }, { name: "nobody", index: 5 }]), "REQUEST_TIMED_OUT", "late");
  expect(response.responses.map(({ partitionResponses: [row] }) => [row!.index, errorName(row!.errorCode)])).toEqual([
    [1, "REQUEST_TIMED_OUT"],
    [5, "REQUEST_TIMED_OUT"],
  ]);
});

describe("Produce returns a retriable error for the remaining batches of a request", () => {
  const record = (bytes: number) => ({ key: null, value: new Uint8Array(bytes), timestamp: 0, headers: [] });
  test.each<[string, Parameters<typeof encodeBatch>[0], number, string]>([
    ["after it has decompressed 32 MiB", { compression: "gzip", records: [record(1_000_000)] }, 40, "INVALID_RECORD"],
    ["after too many batches were too large", { compression: "gzip", records: [record(5_000_000)] }, 10, "MESSAGE_TOO_LARGE"],
    ["after it has decompressed thousands of batches", { compression: "snappy", records: [record(1)] }, 9_000, "INVALID_RECORD"],
    ["after it has listed too many invalid records", { records: new Array(1_000).fill(record(1)) }, 40, "INVALID_RECORD"],
  ])("%s", (_name, content, count, firstError) => {
    const setup = broker({ settings: () => ({ ...SETTINGS, batch: { ...BATCH_RULES, maxMessageBytes: 1_048_588, compacted: true } }) });
    const costly = request(new Array(count).fill({ records: encodeBatch(content) }));
    // The second request has its own limit.
    for (let sent = 0; sent < 2; sent++) {
      const response = produce.handle(costly, setup.context(9));
      expect([0, count - 1].map((at): string => errorName(rowOf(response, at).errorCode))).toEqual([firstError, "NOT_ENOUGH_REPLICAS"]);
    }
  });
});

test("Produce keeps the order of a new idempotent producer whose first batch was beyond the validation limit", () => {
  const setup = broker({ settings: () => ({ ...SETTINGS, batch: { ...BATCH_RULES, compacted: true } }) });
  const keyless = { index: 1, records: encodeBatch({ records: new Array(1_000).fill({ key: null, value: null, timestamp: 0 }) }) };
  const send = (baseSequence: number, before: readonly RequestRow[] = []) => {
    const rows = [...before, { records: batch(1, { producerId: 1, producerEpoch: 0, baseSequence }) }];
    void produce.handle(request(rows, { acks: 0 }), setup.context(9));
    return setup.log(ORDERS).logEndOffset;
  };
  const costly = new Array(40).fill(keyless);
  expect([send(0, costly), send(1), send(0), send(1)]).toEqual([0, 0, 1, 2]);
  // A refused duplicate does not hold back later batches.
  expect([send(0, costly), send(2)]).toEqual([2, 3]);
});

describe("after a retriable error for the first batch of an idempotent producer, Produce", () => {
  function refusedOnce() {
    const setup = broker();
    const send = (baseSequence: number) => {
      const records = batch(1, { producerId: 1, producerEpoch: 0, baseSequence });
      void produce.handle(request([{ records }], { acks: 0 }), setup.context(9));
      return setup.log(ORDERS).logEndOffset;
    };
    setup.log(ORDERS).appendError = new DiskFull("Cannot append: the disk is nearly full");
    expect(send(0)).toBe(0);
    setup.log(ORDERS).appendError = null;
    return { send, time: setup.time };
  }

  test("does not let the second batch overtake it", () => {
    expect([1, 0, 1].map(refusedOnce().send)).toEqual([0, 1, 2]);
  });

  test("accepts any sequence again after a minute, because another leader may have taken the batch", () => {
    const { send, time } = refusedOnce();
    time.advance(60_000);
    expect(send(50)).toBe(1);
  });
});
