/** Events that reach a member of a classic group before or while its rebalance callbacks run. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { encodeAssignment } from "../../../../lib/client/consumer/group/member_data.ts";
import { openConsumer } from "../../../../lib/client/mod.ts";
import type { ConsumerApi, ConsumerOptions } from "../../../../lib/client/types.ts";
import { errorCode, type KafkaErrorName } from "../../../../lib/protocol/mod.ts";
import { useSteadyClock } from "../../../support/steady_clock.ts";
import { io } from "../../../support/client/setup.ts";
import { FakeCluster } from "./fake_cluster.ts";
import { pollUntil } from "../../../support/client/consumer_setup.ts";

// A stall of the machine must not end a poll, a retry or a deadline of the test.
let clock: Disposable;
beforeAll(() => void (clock = useSteadyClock()));
afterAll(() => clock[Symbol.dispose]());

const T0 = { topic: "t", partition: 0 };
const T1 = { topic: "t", partition: 1 };

/** Returns a member that gets one of `assignments` in each generation, and whose commits fail with `commitError`. */
function memberWith(
  assignments: readonly Record<string, number[]>[],
  commitError: KafkaErrorName,
  options: Partial<ConsumerOptions>,
): ConsumerApi {
  const cluster = new FakeCluster(2);
  let generation = 0;
  const identity = { protocolType: "consumer", protocolName: "cooperative-sticky", leader: "other", memberId: "m", members: [] };
  cluster.on["JoinGroup"] = () => ({ errorCode: 0, generationId: ++generation, ...identity });
  cluster.on["SyncGroup"] = () => ({
    errorCode: 0,
    assignment: encodeAssignment(new Map(Object.entries(assignments[generation - 1] ?? assignments.at(-1)!))),
  });
  cluster.on["Heartbeat"] = () => ({ errorCode: 0 });
  cluster.on["LeaveGroup"] = () => ({ errorCode: 0, members: [] });
  cluster.on["OffsetFetch"] = () => ({ errorCode: 0, topics: [], groups: [] });
  cluster.on["OffsetCommit"] = () => ({ topics: [{ name: "t", partitions: [{ partitionIndex: 0, errorCode: errorCode(commitError) }] }] });
  const common = { bootstrapServers: "fake:1", groupId: "g", autoCommitIntervalMs: null };
  return openConsumer(io, { ...common, assignors: ["cooperative-sticky"], ...options }, cluster);
}

test("a member whose membership ends during onAssigned loses the new partitions", async () => {
  const lost: unknown[] = [];
  let assignments = 0;
  await using reader: ConsumerApi = memberWith([{ t: [0] }, { t: [1] }], "UNKNOWN_MEMBER_ID", {
    onAssigned: async () => {
      if (++assignments === 1) await Promise.allSettled([reader.commit([{ ...T0, offset: 0 }])]);
    },
    onLost: (partitions) => void lost.push(...partitions),
  });
  reader.subscribe(["t"]);
  await pollUntil(reader, () => assignments === 2);
  expect(reader.assignment).toEqual([T1]);
  expect(lost).toEqual([T0]);
});

test("a fenced member that subscribes again before its next read loses its partitions", async () => {
  const lost: unknown[] = [];
  let assignments = 0;
  await using reader = memberWith([{ t: [0] }, { t: [1] }], "FENCED_INSTANCE_ID", {
    onAssigned: () => void assignments++,
    onLost: (partitions) => void lost.push(...partitions),
  });
  reader.subscribe(["t"]);
  await pollUntil(reader, () => assignments === 1);
  await expect(reader.commit([{ ...T0, offset: 0 }])).rejects.toMatchObject({ error: "FENCED_INSTANCE_ID" });
  reader.subscribe(["t"]);
  await pollUntil(reader, () => assignments === 2);
  expect(reader.assignment).toEqual([T1]);
  expect(lost).toEqual([T0]);
});

test("a topic that is subscribed again during its onRevoked is read again", async () => {
  let assignments = 0;
  await using reader: ConsumerApi = memberWith([{ t: [0] }], "NONE", {
    onAssigned: () => void assignments++,
    onRevoked: () => assignments === 1 ? reader.subscribe(["t"]) : undefined,
  });
  reader.subscribe(["t"]);
  await pollUntil(reader, () => assignments === 1);
  reader.subscribe(["u"]);
  await pollUntil(reader, () => assignments === 2);
  expect(reader.assignment).toEqual([T0]);
});

test("a topic that is unsubscribed during onRevoked of another topic is revoked too", async () => {
  let assignments = 0;
  await using reader: ConsumerApi = memberWith([{ t: [0], u: [0] }, {}], "NONE", {
    onAssigned: () => void assignments++,
    onRevoked: () => assignments === 1 ? reader.subscribe(["v"]) : undefined,
  });
  reader.subscribe(["t", "u"]);
  await pollUntil(reader, () => assignments === 1);
  reader.subscribe(["t"]);
  await pollUntil(reader, () => assignments === 2);
  expect(reader.assignment).toEqual([]);
});
