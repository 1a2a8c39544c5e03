import { describe, expect, test } from "bun:test";
import { apiFamilyOf, isUnexpected, kafkaErrorOf } from "../../../lib/broker/error_mapping.ts";
import { HANDLERS } from "../../../lib/broker/mod.ts";
import { NotController } from "../../../lib/controller/mod.ts";
import { InvariantBroken } from "../../../lib/base/mod.ts";
import { Closed, DeadlineExceeded, IoFailed, Overloaded } from "../../../lib/io/mod.ts";
import { kafkaError } from "../../../lib/protocol/mod.ts";
import { QUEUE_HANDLERS } from "../../../lib/queues/mod.ts";
import { CorruptLog, DiskFull, OffsetOutOfRange, StorageFailed } from "../../../lib/storage/errors.ts";

const EXPECTED = [
  new DeadlineExceeded("produce", "orders-0", 100),
  new Overloaded("commit queue", 10),
  new Closed("orders-0"),
  new IoFailed("write", "wal-1", "EIO"),
  new DiskFull("full"),
  new StorageFailed("Cannot sync"),
  new CorruptLog("corrupt"),
  new OffsetOutOfRange(5, 10, 20),
  new NotController(null, false),
  new NotController(null, true),
];

describe("kafkaErrorOf()", () => {
  test.each([
    [EXPECTED[0]!.name, EXPECTED[0], ["REQUEST_TIMED_OUT", "KAFKA_STORAGE_ERROR", "COORDINATOR_NOT_AVAILABLE", "REQUEST_TIMED_OUT"]],
    [EXPECTED[1]!.name, EXPECTED[1], ["NOT_ENOUGH_REPLICAS", "KAFKA_STORAGE_ERROR", "COORDINATOR_NOT_AVAILABLE", "REQUEST_TIMED_OUT"]],
    [EXPECTED[2]!.name, EXPECTED[2], ["NOT_LEADER_OR_FOLLOWER", "NOT_LEADER_OR_FOLLOWER", "NOT_COORDINATOR", "NOT_LEADER_OR_FOLLOWER"]],
    [EXPECTED[3]!.name, EXPECTED[3], ["REQUEST_TIMED_OUT", "KAFKA_STORAGE_ERROR", "COORDINATOR_NOT_AVAILABLE", "KAFKA_STORAGE_ERROR"]],
    [EXPECTED[4]!.name, EXPECTED[4], ["KAFKA_STORAGE_ERROR", "KAFKA_STORAGE_ERROR", "COORDINATOR_NOT_AVAILABLE", "KAFKA_STORAGE_ERROR"]],
    [EXPECTED[5]!.name, EXPECTED[5], ["REQUEST_TIMED_OUT", "KAFKA_STORAGE_ERROR", "COORDINATOR_NOT_AVAILABLE", "REQUEST_TIMED_OUT"]],
    [EXPECTED[6]!.name, EXPECTED[6], ["KAFKA_STORAGE_ERROR", "CORRUPT_MESSAGE", "NOT_COORDINATOR", "CORRUPT_MESSAGE"]],
    [EXPECTED[7]!.name, EXPECTED[7], ["OFFSET_OUT_OF_RANGE", "OFFSET_OUT_OF_RANGE", "OFFSET_OUT_OF_RANGE", "OFFSET_OUT_OF_RANGE"]],
    ["NotController, not done", EXPECTED[8], ["NOT_CONTROLLER", "NOT_CONTROLLER", "COORDINATOR_NOT_AVAILABLE", "NOT_CONTROLLER"]],
    // The change is in the log, so another leader may still commit it.
    [
      "NotController, unknown",
      EXPECTED[9],
      ["REQUEST_TIMED_OUT", "KAFKA_STORAGE_ERROR", "COORDINATOR_NOT_AVAILABLE", "REQUEST_TIMED_OUT"],
    ],
    ["TypeError", new TypeError("a bug"), ["REQUEST_TIMED_OUT", "UNKNOWN_SERVER_ERROR", "UNKNOWN_SERVER_ERROR", "UNKNOWN_SERVER_ERROR"]],
  ])("gives %s its code for produce, fetch, coordinators and the others", (_name, error, codes) => {
    expect((["produce", "fetch", "coordinator", "other"] as const).map((family) => kafkaErrorOf(error, family))).toEqual(codes as never);
  });

  test("returns only retriable errors to producers, and never UNKNOWN_SERVER_ERROR", () => {
    for (const error of [...EXPECTED.filter((error) => !(error instanceof OffsetOutOfRange)), new Error("anything")]) {
      expect(kafkaError(kafkaErrorOf(error, "produce")).retriable).toBe(true);
    }
  });

  test("does not translate a broken invariant", () => {
    expect(() => kafkaErrorOf(new InvariantBroken("x"))).toThrow(InvariantBroken);
  });

  test("isUnexpected() is true only for exceptions without a mapping", () => {
    expect(EXPECTED.filter(isUnexpected)).toEqual([]);
    expect(isUnexpected(new RangeError("x"))).toBe(true);
  });

  test("apiFamilyOf() knows every supported API", () => {
    const named = [...HANDLERS, ...QUEUE_HANDLERS].map(({ api }) => [api.name, apiFamilyOf(api.key)] as const);
    expect(named.filter(([, family]) => family === "coordinator").map(([name]) => name).sort()).toEqual([
      "AddOffsetsToTxn",
      "AddPartitionsToTxn",
      "AlterShareGroupOffsets",
      "ConsumerGroupDescribe",
      "ConsumerGroupHeartbeat",
      "DeleteGroups",
      "DeleteShareGroupOffsets",
      "DescribeGroups",
      "DescribeShareGroupOffsets",
      "DescribeTransactions",
      "EndTxn",
      "FindCoordinator",
      "Heartbeat",
      "InitProducerId",
      "JoinGroup",
      "LeaveGroup",
      "ListGroups",
      "ListTransactions",
      "OffsetCommit",
      "OffsetDelete",
      "OffsetFetch",
      "ShareGroupDescribe",
      "ShareGroupHeartbeat",
      "SyncGroup",
      "TxnOffsetCommit",
    ]);
    expect(named).toContainEqual(["Produce", "produce"]);
    expect(named).toContainEqual(["Fetch", "fetch"]);
  });
});
