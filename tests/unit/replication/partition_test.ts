import { describe, expect, test } from "bun:test";
import type { Deadline } from "../../../lib/io/mod.ts";
import type { Partition } from "../../../lib/replication/types.ts";
import { Closed, Overloaded, unpooled } from "../../../lib/io/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { type AppendResult, LocalPartition, RecordsNotDeletable } from "../../../lib/replication/mod.ts";
import { DiskFull, OffsetOutOfRange, StorageFailed } from "../../../lib/storage/errors.ts";
import { settle } from "../broker/handlers/broker_setup.ts";
import { MemoryLog } from "../../support/replication/memory_log.ts";
import {
  acknowledged,
  batch,
  BATCH_RULES,
  LOG_SETTINGS,
  partitionState,
  SETTINGS,
  setUp,
  timeOnly,
  TOPIC_ID,
} from "../../support/replication/partition_setup.ts";

const CLIENT = { internal: false } as const;

function ok(result: AppendResult): Extract<AppendResult, { ok: true }> {
  if (!result.ok) throw new Error(`${result.error}: ${result.message}`);
  return result;
}

function errorOf(result: AppendResult): string {
  return result.ok ? "NONE" : result.error;
}

describe("LocalPartition.append()", () => {
  test("assigns offsets in call order, and makes records readable when they are durable", () => {
    const { partition, log } = setUp();
    expect(ok(partition.append(batch(3), unpooled, CLIENT))).toMatchObject({ baseOffset: 0, lastOffset: 2, logAppendTimeMs: -1 });
    expect(ok(partition.append(batch(2), unpooled, CLIENT))).toMatchObject({ baseOffset: 3, lastOffset: 4 });
    expect([partition.highWatermark, partition.lastStableOffset, partition.logEndOffset]).toEqual([0, 0, 5]);
    log.sync();
    expect([partition.highWatermark, partition.lastStableOffset, partition.logEndOffset]).toEqual([5, 5, 5]);
  });

  test("writes the leader epoch into the batch", () => {
    const { partition, log } = setUp({ state: { leaderEpoch: 9 } });
    ok(partition.append(batch(), unpooled, CLIENT));
    expect(log.batches[0]!.epoch).toBe(9);
  });

  test.each([
    ["damaged records", () => batch().fill(0, 70), {}, "CORRUPT_MESSAGE"],
    ["more than one batch", () => new Uint8Array([...batch(), ...batch()]), {}, "INVALID_RECORD"],
    ["a batch beyond max.message.bytes", () => batch(100), { maxMessageBytes: 200 }, "MESSAGE_TOO_LARGE"],
    ["records without keys on a compacted topic", () => batch(1, { records: [{ timestamp: 1, key: null, value: null }] }), {
      compacted: true,
    }, "INVALID_RECORD"],
    ["control batches of clients", () => batch(1, { control: true }), {}, "INVALID_RECORD"],
  ])("refuses %s", (_name, records, rules, error) => {
    const { partition, log } = setUp({ settings: { batch: { ...BATCH_RULES, ...rules } } });
    expect(errorOf(partition.append(records(), unpooled, CLIENT))).toBe(error);
    expect(log.logEndOffset).toBe(0);
  });

  test("reports each record without a key", () => {
    const { partition } = setUp({ settings: { batch: { ...BATCH_RULES, compacted: true } } });
    const key = new Uint8Array([1]);
    const records = [{ timestamp: 1, key, value: null }, { timestamp: 1, key: null, value: null }];
    const result = partition.append(batch(1, { records }), unpooled, CLIENT);
    expect(result).toMatchObject({ ok: false, recordErrors: [{ batchIndex: 1 }] });
  });

  test("sets the timestamp if the topic uses LogAppendTime", () => {
    const { partition, time } = setUp({ settings: { batch: { ...BATCH_RULES, timestampType: "LogAppendTime" } } });
    expect(ok(partition.append(batch(), unpooled, CLIENT)).logAppendTimeMs).toBe(time.wall());
  });

  test("rejects batches if this node is not the leader", () => {
    const { partition } = setUp({ state: { leader: 2 } });
    expect(errorOf(partition.append(batch(), unpooled, CLIENT))).toBe("NOT_LEADER_OR_FOLLOWER");
  });

  test("checks min.insync.replicas only with acks=-1, limited to the number of replicas", () => {
    const settings = { ...SETTINGS, minInsyncReplicas: 2 };
    const three = setUp({ settings, state: { replicas: [nodeId(1), nodeId(2), nodeId(3)] } });
    expect(errorOf(three.partition.append(batch(), unpooled, { internal: false, acks: -1 }))).toBe("NOT_ENOUGH_REPLICAS");
    expect(errorOf(three.partition.append(batch(), unpooled, { internal: false, acks: 1 }))).toBe("NONE");
    const alone = setUp({ settings });
    expect(errorOf(alone.partition.append(batch(), unpooled, { internal: false, acks: -1 }))).toBe("NONE");
  });

  test.each([
    ["a full disk", new DiskFull("full"), "KAFKA_STORAGE_ERROR"],
    ["a failed sync", new StorageFailed("Cannot sync"), "KAFKA_STORAGE_ERROR"],
    ["a full commit queue", new Overloaded("commit queue", 1), "NOT_ENOUGH_REPLICAS"],
    ["a closed log", new Closed("log"), "NOT_LEADER_OR_FOLLOWER"],
  ])("says of %s what the client may try again", (_name, error, expected) => {
    const { partition, log } = setUp();
    log.appendError = error;
    expect(errorOf(partition.append(batch(), unpooled, CLIENT))).toBe(expected);
    expect(errorOf(partition.append(batch(), unpooled, CLIENT))).toBe("NONE");
  });
});

describe("LocalPartition.append() of an idempotent producer", () => {
  const numbered = (baseSequence: number, producerEpoch = 0, count = 1) => batch(count, { producerId: 7, producerEpoch, baseSequence });

  test("returns the original offset for a duplicate batch, and writes nothing", async () => {
    const { partition, log, deadline } = setUp();
    for (let sequence = 0; sequence < 5; sequence++) ok(partition.append(numbered(sequence), unpooled, CLIENT));
    const again = ok(partition.append(numbered(1), unpooled, CLIENT));
    expect(again).toMatchObject({ baseOffset: 1, lastOffset: 1 });
    expect(log.logEndOffset).toBe(5);
    const results = acknowledged(partition, again.lastOffset, -1, deadline);
    log.sync();
    expect(await results).toBeNull();
  });

  test("detects sequence gaps and old producer epochs, and accepts new epochs", () => {
    const { partition } = setUp();
    const steps: [number, number, string][] = [
      [0, 0, "NONE"],
      [2, 0, "OUT_OF_ORDER_SEQUENCE_NUMBER"],
      [1, 0, "NONE"],
      [1, 1, "OUT_OF_ORDER_SEQUENCE_NUMBER"],
      [0, 1, "NONE"],
      [2, 0, "INVALID_PRODUCER_EPOCH"],
      [1, 1, "NONE"],
    ];
    for (const [sequence, epoch, expected] of steps) {
      expect(errorOf(partition.append(numbered(sequence, epoch), unpooled, CLIENT))).toBe(expected);
    }
    expect(partition.logEndOffset).toBe(4);
  });
});

describe("LocalPartition.whenAcknowledged()", () => {
  test("returns at once for durable records", async () => {
    const { partition, log, deadline } = setUp();
    const { lastOffset } = ok(partition.append(batch(), unpooled, CLIENT));
    log.sync();
    expect(await acknowledged(partition, lastOffset, -1, deadline)).toBeNull();
    expect(await acknowledged(partition, lastOffset, 1, deadline)).toBeNull();
  });

  test("completes with the sync of the batch, even if later batches are still waiting", async () => {
    const { partition, log, deadline } = setUp();
    const lasts = [0, 1, 2].map(() => ok(partition.append(batch(), unpooled, CLIENT)).lastOffset);
    const results: number[] = [];
    for (const last of lasts) void acknowledged(partition, last, -1, deadline).then(() => results.push(last));
    for (const [at, last] of lasts.entries()) {
      log.sync(last + 1);
      await Promise.resolve();
      expect([partition.highWatermark, results]).toEqual([last + 1, lasts.slice(0, at + 1)]);
    }
  });

  test("waits for the high watermark with acks=-1, and for the local disk with acks=1", async () => {
    const { partition, log, deadline } = setUp({ state: { replicas: [nodeId(1), nodeId(2)], isr: [nodeId(1), nodeId(2)] } });
    const { lastOffset } = ok(partition.append(batch(), unpooled, CLIENT));
    const results: string[] = [];
    void acknowledged(partition, lastOffset, 1, deadline).then((error) => results.push(`1 ${error}`));
    void acknowledged(partition, lastOffset, -1, deadline).then((error) => results.push(`-1 ${error}`));
    log.sync();
    await Promise.resolve();
    expect(results).toEqual(["1 null"]);
    // The log may delete or compact only committed records.
    expect([log.durableEndOffset, log.highWatermark]).toEqual([1, 0]);
    partition.update(partitionState({ leaderEpoch: 4, partitionEpoch: 1, replicas: [nodeId(1), nodeId(2)], isr: [nodeId(1)] }));
    await Promise.resolve();
    expect(results).toEqual(["1 null", "-1 null"]);
    expect(log.highWatermark).toBe(1);
  });

  test("returns REQUEST_TIMED_OUT at the deadline and after a failed sync, because the outcome is unknown", async () => {
    const { partition, log, time } = setUp();
    const first = ok(partition.append(batch(), unpooled, CLIENT));
    const late = acknowledged(partition, first.lastOffset, -1, time.deadlines.in("produce", 30));
    time.advance(60);
    expect(await late).toBe("REQUEST_TIMED_OUT");
    const failed = acknowledged(partition, first.lastOffset, 1, time.deadlines.in("produce", 30));
    log.failSync(new StorageFailed("Cannot sync"));
    expect(await failed).toBe("REQUEST_TIMED_OUT");
    expect(partition.highWatermark).toBe(0);
  });

  test("fails when leadership is lost or the partition is closed", async () => {
    const { partition, deadline } = setUp();
    const { lastOffset } = ok(partition.append(batch(), unpooled, CLIENT));
    const lost = acknowledged(partition, lastOffset, -1, deadline);
    partition.update(partitionState({ leader: 2, leaderEpoch: 5 }));
    expect(await lost).toBe("NOT_LEADER_OR_FOLLOWER");
    const closed = acknowledged(partition, lastOffset, 1, deadline);
    partition.close("UNKNOWN_TOPIC_OR_PARTITION");
    expect(await closed).toBe("UNKNOWN_TOPIC_OR_PARTITION");
  });
});

describe("LocalPartition.read()", () => {
  const read = (
    partition: ReturnType<typeof setUp>["partition"],
    fetchOffset: number,
    reader: "consumer" | "replica" | "committed" = "consumer",
  ) => partition.read({ fetchOffset, maxBytes: 1_000_000, atLeastOne: true, reader }, { op: "test", at: Infinity });

  test("returns the whole batch for an offset in its middle", async () => {
    const { partition, log } = setUp();
    ok(partition.append(batch(5), unpooled, CLIENT));
    log.sync();
    const { records, highWatermark } = await read(partition, 3);
    expect(records.byteLength).toBe(log.batches[0]!.bytes.byteLength);
    expect(highWatermark).toBe(5);
  });

  test("ends at the high watermark, and returns no records above it", async () => {
    const { partition, log } = setUp();
    ok(partition.append(batch(1), unpooled, CLIENT));
    log.sync();
    ok(partition.append(batch(1), unpooled, CLIENT));
    expect((await read(partition, 0)).records.chunks).toHaveLength(1);
    expect((await read(partition, 1)).records.byteLength).toBe(0);
    expect((await read(partition, 2, "replica")).records.byteLength).toBe(0);
    expect(read(partition, 3)).rejects.toBeInstanceOf(OffsetOutOfRange);
  });

  test("rejects offsets below the log start", async () => {
    const { partition, log, deadline } = setUp();
    for (let at = 0; at < 3; at++) ok(partition.append(batch(1), unpooled, CLIENT));
    log.sync();
    await partition.advanceLogStart(2, deadline);
    expect(read(partition, 1)).rejects.toBeInstanceOf(OffsetOutOfRange);
    expect((await read(partition, 2)).logStartOffset).toBe(2);
  });

  test("returns aborted transactions only for read_committed", async () => {
    const { partition } = setUp();
    expect((await read(partition, 0)).abortedTransactions).toBeNull();
    expect((await read(partition, 0, "committed")).abortedTransactions).toEqual([]);
  });
});

describe("LocalPartition.deletionTarget() and advanceLogStart()", () => {
  const deleteRecords = async (partition: Partition, offset: number, deadline: Deadline) =>
    await partition.advanceLogStart(partition.deletionTarget(offset), deadline);

  test("advances the log start up to the high watermark, and notifies subscribers", async () => {
    const { partition, log, deadline } = setUp();
    for (let at = 0; at < 4; at++) ok(partition.append(batch(1), unpooled, CLIENT));
    log.sync();
    let results = 0;
    partition.subscribe(() => results++);
    expect(await deleteRecords(partition, 2, deadline)).toBe(2);
    expect(await deleteRecords(partition, 1, deadline)).toBe(2);
    expect(await deleteRecords(partition, -1, deadline)).toBe(4);
    expect(results).toBe(2);
    expect(deleteRecords(partition, 5, deadline)).rejects.toBeInstanceOf(OffsetOutOfRange);
    expect(deleteRecords(partition, -2, deadline)).rejects.toBeInstanceOf(OffsetOutOfRange);
  });

  test("rejects topics that are only compacted", () => {
    const { partition, deadline } = setUp({ settings: { log: { ...LOG_SETTINGS, cleanupPolicy: { delete: false, compact: true } } } });
    expect(deleteRecords(partition, 0, deadline)).rejects.toBeInstanceOf(RecordsNotDeletable);
  });
});

describe("LocalPartition and leader epochs", () => {
  test("checkEpoch() returns different errors for old epochs, new epochs and followers", () => {
    const { partition } = setUp({ state: { leaderEpoch: 4 } });
    expect([-1, 3, 4, 5].map((epoch) => partition.checkEpoch(epoch))).toEqual([null, "FENCED_LEADER_EPOCH", null, "UNKNOWN_LEADER_EPOCH"]);
    expect(setUp({ state: { leader: -1 } }).partition.checkEpoch(4)).toBe("NOT_LEADER_OR_FOLLOWER");
  });

  test("epochEnd() and epochAt() include the current epoch before its first batch", () => {
    const { partition, log } = setUp({ state: { leaderEpoch: 4 } });
    expect(partition.epochEnd(4)).toEqual({ leaderEpoch: 4, endOffset: 0 });
    expect(partition.epochAt(0)).toBe(4);
    ok(partition.append(batch(2), unpooled, CLIENT));
    log.sync();
    partition.update(partitionState({ leaderEpoch: 6 }));
    expect(partition.epochEnd(4)).toEqual({ leaderEpoch: 4, endOffset: 2 });
    expect(partition.epochEnd(5)).toEqual({ leaderEpoch: 4, endOffset: 2 });
    expect(partition.epochEnd(6)).toEqual({ leaderEpoch: 6, endOffset: 2 });
    expect(partition.epochEnd(7)).toEqual({ leaderEpoch: -1, endOffset: -1 });
    expect([partition.epochAt(1), partition.epochAt(2)]).toEqual([4, 6]);
  });

  test("update() ignores older leader epochs", () => {
    const { partition } = setUp({ state: { leaderEpoch: 4 } });
    partition.update(partitionState({ leader: 2, leaderEpoch: 3 }));
    expect([partition.isLeader, partition.leaderEpoch]).toEqual([true, 4]);
  });
});

test("LocalPartition.highWatermark starts with the log's value, also for a leader whose followers have not reported yet", () => {
  const { partition, log, time } = setUp();
  ok(partition.append(batch(5), unpooled, CLIENT));
  log.sync();
  const replicas = [nodeId(1), nodeId(2)];
  const restarted = new LocalPartition(timeOnly(time), nodeId(1), "orders", log, partitionState({ replicas, isr: replicas }), SETTINGS);
  expect(restarted.highWatermark).toBe(5);
});

test("LocalPartition.readableBytes() counts each batch once, when it is below the high watermark", () => {
  const { partition, log } = setUp();
  const bytes = [batch(1), batch(2), batch(3)];
  for (const records of bytes) ok(partition.append(records, unpooled, CLIENT));
  expect(partition.readableBytes("consumer")).toBe(0);
  log.sync(1);
  expect(partition.readableBytes("consumer")).toBe(bytes[0]!.byteLength);
  log.sync();
  log.sync();
  expect(partition.readableBytes("consumer")).toBe(bytes.reduce((sum, { byteLength }) => sum + byteLength, 0));
});

test("LocalPartition.subscribe() reports changes of the high watermark and the close, until it is cancelled", () => {
  const { partition, log } = setUp();
  let results = 0;
  const subscription = partition.subscribe(() => results++);
  ok(partition.append(batch(), unpooled, CLIENT));
  expect(results).toBe(0);
  log.sync();
  expect(results).toBe(1);
  partition.close("UNKNOWN_TOPIC_OR_PARTITION");
  expect(results).toBe(2);
  subscription.cancel();
  expect(partition.watcherCount).toBe(0);
});

test("LocalPartition leads only after its log was truncated", async () => {
  const { log, partition } = setUp({ state: { leader: 2, replicas: [nodeId(1), nodeId(2)], isr: [nodeId(1), nodeId(2)] } });
  const copy = (leaderEpoch: number, startOffset: number, previousEpoch: number, epoch: number) => {
    const records = batch(1, { baseOffset: startOffset, leaderEpoch: epoch });
    return partition.copy(leaderEpoch, 0, { startOffset, previousEpoch, logStartOffset: 0, records }, unpooled).result;
  };
  expect([copy(4, 0, -1, 4), copy(4, 1, 4, 4)]).toEqual(["copied", "copied"]);
  const next = { replicas: [nodeId(1), nodeId(2)], isr: [nodeId(1)] };
  partition.update(partitionState({ ...next, leader: 2, leaderEpoch: 5, partitionEpoch: 1 }));
  const truncated = Promise.withResolvers<void>();
  const truncate = log.truncateTo.bind(log);
  log.truncateTo = async (offset) => {
    await truncated.promise;
    await truncate(offset);
  };
  expect(copy(5, 1, 4, 5)).toBe("busy");
  partition.update(partitionState({ ...next, leaderEpoch: 6, partitionEpoch: 2 }));
  // A record that is appended now would be truncated as well.
  expect([partition.isLeader, partition.leaderEpoch]).toEqual([false, 5]);
  truncated.resolve();
  for (let tick = 0; tick < 8; tick++) await null;
  expect([partition.isLeader, partition.leaderEpoch, partition.logEndOffset]).toEqual([true, 6, 1]);
});

test("LocalPartition.isHighWatermarkCurrent is false on a new leader until all earlier records are committed", () => {
  const [one, two] = [nodeId(1), nodeId(2)];
  const { log, partition } = setUp({ state: { leader: 2, replicas: [one, two], isr: [one, two] } });
  const records = batch(1, { baseOffset: 0, leaderEpoch: 4 });
  partition.copy(4, 0, { startOffset: 0, previousEpoch: -1, logStartOffset: 0, records }, unpooled);
  log.sync();
  partition.update(partitionState({ replicas: [one, two], isr: [one, two], leaderEpoch: 5, partitionEpoch: 1 }));
  expect(partition.isHighWatermarkCurrent).toBe(false);
  partition.followerDurable(two, 1);
  expect([partition.isHighWatermarkCurrent, partition.highWatermark]).toEqual([true, 1]);
});

test.each([
  ["an in-sync replica", { isr: [nodeId(1), nodeId(2)] }, ["copied", 7]],
  ["an eligible leader replica", { isr: [nodeId(2)], elr: [nodeId(1)] }, ["copied", 7]],
  ["any other replica", { isr: [nodeId(2)] }, ["busy", 0]],
])(
  "LocalPartition.copy() starts an emptied log again only on a replica that cannot be elected: %s",
  async (_, more, wanted) => {
    const state = { leader: 2, replicas: [nodeId(1), nodeId(2)], isr: [nodeId(2)] };
    const log = new MemoryLog({ topicId: TOPIC_ID, partition: 0 }, LOG_SETTINGS);
    await log.resetTo(7);
    const { partition } = setUp({ state, log });
    partition.update(partitionState({ ...state, ...more, leaderEpoch: 5, partitionEpoch: 1 }));
    const { result } = partition.copy(5, 7, { startOffset: 7, previousEpoch: 4, logStartOffset: 3, records: new Uint8Array(0) }, unpooled);
    expect<unknown>([result, log.logEndOffset]).toEqual(wanted);
  },
);

test.each([[1, "copied"], [2, "busy"]])("after an unclean election of node %i, node 1 answers a later leader with %s", (leader, result) => {
  const replicas = [nodeId(1), nodeId(2)];
  const compacted = { log: { ...LOG_SETTINGS, cleanupPolicy: { delete: false, compact: true } } };
  const { partition } = setUp({ state: { leader: 2, replicas, isr: replicas }, settings: compacted });
  const first = { startOffset: 0, previousEpoch: -1, logStartOffset: 0, records: batch(1, { baseOffset: 0, leaderEpoch: 4 }) };
  expect(partition.copy(4, 0, first, unpooled).result).toBe("copied");
  partition.update(partitionState({ replicas, leader, isr: [nodeId(leader)], leaderEpoch: 5, uncleanEpoch: 5 }));
  partition.update(partitionState({ replicas, leader: 2, isr: [nodeId(2)], leaderEpoch: 6, uncleanEpoch: 5 }));
  expect<string>(partition.copy(6, 1, first, unpooled).result).toBe(result);
});

test("a follower that has emptied its log to continue at the leader's log start has its high watermark there", async () => {
  const replicas = [nodeId(1), nodeId(2)];
  const { partition } = setUp({ state: { leader: 2, replicas, isr: [nodeId(2)] }, settings: { minInsyncReplicas: 2 } });
  partition.copy(4, 7, { startOffset: 7, previousEpoch: 4, logStartOffset: 7, records: new Uint8Array(0) }, unpooled);
  await settle();
  // With too few in-sync replicas, the new leader cannot advance its high watermark.
  partition.update(partitionState({ replicas, leaderEpoch: 5, uncleanEpoch: 5 }));
  expect([partition.logStartOffset, partition.lastStableOffset, partition.highWatermark]).toEqual([7, 7, 7]);
});

describe("LocalPartition throws InvariantBroken", () => {
  function withRecords() {
    const { log, partition } = setUp({ state: { replicas: [nodeId(1), nodeId(2)], isr: [nodeId(1), nodeId(2)] } });
    ok(partition.append(batch(3), unpooled, CLIENT));
    log.sync();
    partition.followerDurable(nodeId(2), 2);
    return { log, partition };
  }

  test.each([
    ["the log ends below the high watermark", { logEndOffset: 1 }, "between the log start and end"],
    ["the log starts above the high watermark", { logStartOffset: 4 }, "between the log start and end"],
    ["it commits records that are not on its disk", { durableEndOffset: 2 }, "only records on its disk"],
  ])("if %s", (_, offsets, rule) => {
    const { log, partition } = withRecords();
    Object.assign(log, offsets);
    expect(() => partition.followerDurable(nodeId(2), 3)).toThrow(rule);
  });

  test("neither for a damaged log, nor for a follower that reports records which the leader does not have", () => {
    const { log, partition } = withRecords();
    partition.followerDurable(nodeId(2), 1_000);
    expect(partition.highWatermark).toBe(3);
    Object.assign(log, { logEndOffset: 0, offlineReason: "damaged" });
    expect(() => partition.followerDurable(nodeId(2), 3)).not.toThrow();
  });
});
