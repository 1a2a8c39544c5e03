/** Calls of the application and responses that overlap with other work of the consumer. The clock moves only when a test advances it. */
import { expect, test } from "bun:test";
import { openConsumer } from "../../../../lib/client/mod.ts";
import type { ConsumerApi, ConsumerOptions } from "../../../../lib/client/types.ts";
import { createDeadlines, type Io } from "../../../../lib/io/mod.ts";
import { encodeBatch, errorCode, type FetchRequest, type OffsetCommitRequest } from "../../../../lib/protocol/mod.ts";
import { ManualTime } from "../../../support/io/manual_time.ts";
import { io } from "../../../support/client/setup.ts";
import { FakeCluster } from "./fake_cluster.ts";

const T0 = { topic: "t", partition: 0 };
const T1 = { topic: "t", partition: 1 };
const EMPTY_ROW = { partitionIndex: 0, errorCode: 0, highWatermark: 0, lastStableOffset: 0, abortedTransactions: [], records: null };

const batchAt = (baseOffset: number, leaderEpoch = 5) =>
  encodeBatch({ baseOffset, leaderEpoch, records: [{ key: null, value: null, timestamp: 0 }] });

function start(options: Partial<ConsumerOptions> = {}, cpu: Io["cpu"] = io.cpu) {
  const time = new ManualTime();
  const manual = { ...io, cpu, clock: time.clock, timers: time.timers, deadlines: createDeadlines(time.clock, time.timers) };
  const cluster = new FakeCluster(2, time);
  cluster.on["OffsetFetch"] = () => ({ errorCode: 0, topics: [], groups: [] });
  cluster.on["OffsetCommit"] = () => ({ topics: [] });
  const common = { bootstrapServers: "fake:1", groupId: "g", autoCommitIntervalMs: null, autoOffsetReset: "earliest" } as const;
  const reader: ConsumerApi = openConsumer(manual, { ...common, ...options }, cluster);
  /** Lets the background work finish, and returns the buffered records. */
  const poll = async () => {
    await time.settle();
    const polled = reader.poll(0);
    await time.settle();
    return await polled;
  };
  return { time, cluster, reader, poll, [Symbol.asyncDispose]: () => reader.close() };
}

test("commit() leaves out the records that a running poll has not returned yet", async () => {
  const mayDecompress = Promise.withResolvers<void>();
  await using setup = start({}, { ...io.cpu, run: (job) => mayDecompress.promise.then(job) });
  const { time, cluster, reader } = setup;
  // Random bytes do not compress, so the second batch is large enough for the thread pool.
  const noise = Buffer.concat([io.random("test").bytes(40_000), io.random("other test").bytes(40_000)]);
  cluster.partitions[0]!.batches.push(
    encodeBatch({ baseOffset: 0, records: [{ key: null, value: null, timestamp: 0 }] }),
    encodeBatch({ baseOffset: 1, compression: "gzip", records: [{ key: null, value: noise, timestamp: 0 }] }),
  );
  const committed = () =>
    cluster.requestsOf<OffsetCommitRequest>("OffsetCommit").map(({ draft }) => draft.topics[0]!.partitions[0]!.committedOffset);
  reader.assign([T0]);
  const polled = reader.poll(1_000);
  await time.settle();
  await reader.commit();
  expect(reader.offsetsForTransaction().offsets).toMatchObject([{ offset: 0 }]);
  mayDecompress.resolve();
  expect(await polled).toHaveLength(2);
  await reader.commit();
  expect(committed()).toEqual([0, 2]);
});

test("a lookup of committed offsets that gets no response does not delay other partitions", async () => {
  await using setup = start();
  const { time, cluster, reader } = setup;
  cluster.on["OffsetFetch"] = () => new Promise(() => {});
  reader.assign([T0, T1]);
  await time.settle();
  const sought = reader.seek(T0, "earliest");
  await time.settle();
  expect(reader.position(T0)).toBe(0);
  await sought;
});

test("records that arrive while the position is being validated are not mistaken for a truncation", async () => {
  await using setup = start();
  const { time, cluster, reader, poll } = setup;
  const append = (baseOffset: number) => {
    cluster.partitions[0]!.batches.push(batchAt(baseOffset));
    cluster.wake();
  };
  const pollOffsets = async () => (await poll()).map(({ offset }) => offset);
  append(0);
  reader.assign([T0]);
  expect(await pollOffsets()).toEqual([0]);

  // As in an eager rebalance, the partition is revoked and assigned again while a fetch for offset 1 waits at the broker.
  const committed = { partitionIndex: 0, committedOffset: 1, committedLeaderEpoch: 5, metadata: "", errorCode: 0 };
  cluster.on["OffsetFetch"] = () => ({ groups: [{ groupId: "g", errorCode: 0, topics: [{ name: "t", partitions: [committed] }] }] });
  const validation = Promise.withResolvers<unknown>();
  cluster.on["OffsetForLeaderEpoch"] = () => validation.promise;
  await time.settle();
  reader.assign([]);
  reader.assign([T0]);
  await time.settle();
  expect(cluster.requestsOf("OffsetForLeaderEpoch")).toHaveLength(1);
  append(1);
  expect(await pollOffsets()).toEqual([1]);

  validation.resolve({ topics: [{ topic: "t", partitions: [{ partition: 0, errorCode: 0, leaderEpoch: 5, endOffset: 1 }] }] });
  await time.settle();
  expect(reader.position(T0)).toBe(2);
  expect(await pollOffsets()).toEqual([]);
});

test("pause() of a partition with a full buffer lets the other partitions of its broker continue", async () => {
  await using setup = start({ partitionBytes: 1 });
  const { time, cluster, reader, poll } = setup;
  cluster.partitions[0]!.batches.push(batchAt(0));
  reader.assign([T0, T1]);
  await time.settle();
  cluster.partitions[1]!.batches.push(batchAt(0));
  reader.pause([T0]);
  expect(await poll()).toMatchObject([T1]);
});

test("OFFSET_OUT_OF_RANGE from a follower does not reset the position, even if the follower is no longer preferred", async () => {
  await using setup = start({ autoOffsetReset: "latest", rackId: "r2" });
  const { time, cluster, reader } = setup;
  cluster.partitions[0]!.batches.push(batchAt(0), batchAt(1));
  const follower = Promise.withResolvers<unknown>();
  cluster.onRow = (row) => ({ ...row, records: null, preferredReadReplica: 2 });
  cluster.on["Fetch"] = (_, node) => node === 2 ? follower.promise : undefined;
  reader.assign([T0]);
  await reader.seek(T0, 1);
  await time.settle();

  cluster.on["Fetch"] = () => new Promise(() => {});
  reader.assign([]);
  reader.assign([T0]);
  await reader.seek(T0, 1);
  await time.settle();
  follower.resolve({
    errorCode: 0,
    responses: [{ topic: "t", partitions: [{ ...EMPTY_ROW, errorCode: errorCode("OFFSET_OUT_OF_RANGE") }] }],
  });
  await time.settle();
  expect(reader.position(T0)).toBe(1);
});

test("a late fetch response from a replaced leader does not hide the records of the new leader", async () => {
  await using setup = start();
  const { time, cluster, reader, poll } = setup;
  const oldLeader = Promise.withResolvers<unknown>();
  cluster.on["Fetch"] = (_, node) => node === 1 ? oldLeader.promise : undefined;
  reader.assign([T0]);
  await time.settle();

  // After an unclean election, the new leader does not have the record of the old one.
  Object.assign(cluster.partitions[0]!, { leader: 2, leaderEpoch: 7 });
  reader.assign([]);
  reader.assign([T0]);
  await time.settle();
  oldLeader.resolve({ errorCode: 0, responses: [{ topic: "t", partitions: [{ ...EMPTY_ROW, highWatermark: 1, records: batchAt(0) }] }] });
  await time.settle();
  cluster.partitions[0]!.batches.push(batchAt(0, 7));
  cluster.wake();
  expect(await poll()).toMatchObject([{ offset: 0, leaderEpoch: 7 }]);
});

/** Moves partition 0 to node 2, which has `batches` as its log. Epoch 5 ends at `endOffset` there. */
function electUncleanly(cluster: FakeCluster, endOffset: number, batches: Uint8Array[]): void {
  Object.assign(cluster.partitions[0]!, { leader: 2, leaderEpoch: 7, batches });
  const currentLeader = { leaderId: 2, leaderEpoch: 7 };
  cluster.onRow = (row, node) =>
    node === 1 ? { ...row, errorCode: errorCode("NOT_LEADER_OR_FOLLOWER"), records: null, currentLeader } : undefined;
  cluster.on["OffsetForLeaderEpoch"] = () => ({
    topics: [{ topic: "t", partitions: [{ partition: 0, errorCode: 0, leaderEpoch: 5, endOffset }] }],
  });
  cluster.wake();
}

test("records that were buffered before the first read do not hide the records of a new leader", async () => {
  await using setup = start();
  const { time, cluster, reader, poll } = setup;
  cluster.partitions[0]!.batches.push(batchAt(0));
  reader.assign([T0]);
  await time.settle();
  electUncleanly(cluster, 0, [batchAt(0, 7), batchAt(1, 7)]);
  expect(await poll()).toMatchObject([{ offset: 0, leaderEpoch: 7 }, { offset: 1, leaderEpoch: 7 }]);
});

const committedOffsets = (cluster: FakeCluster) =>
  cluster.requestsOf<OffsetCommitRequest>("OffsetCommit").map(({ draft }) => draft.topics[0]!.partitions[0]!.committedOffset);

test("a truncation does not commit the records that the application is still processing", async () => {
  await using setup = start({ autoCommitIntervalMs: 100 });
  const { time, cluster, reader, poll } = setup;
  cluster.partitions[0]!.batches.push(batchAt(0), batchAt(1), batchAt(2));
  reader.assign([T0]);
  expect(await poll()).toHaveLength(3);
  electUncleanly(cluster, 2, [batchAt(0), batchAt(1)]);
  await time.settle();
  expect(reader.position(T0)).toBe(2);
  time.advance(100);
  await poll();
  time.advance(100);
  await time.settle();
  expect(committedOffsets(cluster)).toEqual([0, 2]);
});

test("a seek back to the committed offset is committed if another commit is in flight", async () => {
  await using setup = start({ autoCommitIntervalMs: 100 });
  const { time, cluster, reader, poll } = setup;
  cluster.partitions[0]!.batches.push(batchAt(0));
  reader.assign([T0]);
  await time.settle();
  await reader.commit();
  expect(await poll()).toHaveLength(1);
  const response = Promise.withResolvers<unknown>();
  cluster.on["OffsetCommit"] = () => response.promise;
  const committed = reader.commit();
  await reader.seek(T0, 0);
  const closed = reader.close();
  await time.settle();
  response.resolve({ topics: [] });
  await Promise.all([committed, closed]);
  expect(committedOffsets(cluster)).toEqual([0, 1, 0]);
});

test("lag() is known for an idle partition that is assigned again during a fetch session", async () => {
  await using setup = start();
  const { time, cluster, reader } = setup;
  // Like a broker, the cluster leaves an unchanged partition out of incremental responses.
  cluster.on["Fetch"] = async ({ sessionEpoch, maxWaitMs }: FetchRequest) => {
    await new Promise<void>((resolve) => time.timers.after(maxWaitMs, resolve));
    return { errorCode: 0, sessionId: 9, responses: sessionEpoch === 0 ? [{ topic: "t", partitions: [EMPTY_ROW] }] : [] };
  };
  const lagAfterFetches = async () => {
    for (let i = 0; i < 3; i++) {
      await time.settle();
      time.advance(500);
    }
    await time.settle();
    return reader.lag(T0);
  };
  reader.assign([T0]);
  expect(await lagAfterFetches()).toBe(0);
  reader.assign([]);
  reader.assign([T0]);
  expect(await lagAfterFetches()).toBe(0);
  expect(cluster.requestsOf<FetchRequest>("Fetch").filter(({ draft }) => draft.sessionEpoch === 0)).toHaveLength(2);
});

test("repeated seeks do not starve a partition that does not fit into the first response of a fetch session", async () => {
  await using setup = start();
  const { cluster, reader, poll } = setup;
  const responses: (() => void)[] = [];
  // Only the first partition of the request fits into a response.
  cluster.on["Fetch"] = async ({ topics }: FetchRequest) => {
    await new Promise<void>((resolve) => responses.push(resolve));
    const row = { ...EMPTY_ROW, partitionIndex: topics[0]!.partitions[0]!.partition, highWatermark: 1, records: batchAt(0) };
    return { errorCode: 0, sessionId: 9, responses: [{ topic: "t", partitions: [row] }] };
  };
  reader.assign([T0, T1]);
  const partitions: number[] = [];
  for (let i = 0; i < 4; i++) {
    partitions.push(...(await poll()).map(({ partition }) => partition));
    await reader.seek(T0, 0);
    responses.shift()!();
  }
  expect(partitions).toContain(1);
});

test("a broker that keeps rejecting fetch sessions is asked again once at once, and then after a backoff", async () => {
  await using setup = start();
  const { time, cluster, reader } = setup;
  const rejection = { errorCode: errorCode("FETCH_SESSION_ID_NOT_FOUND"), sessionId: 0, responses: [] };
  cluster.on["Fetch"] = () => cluster.requestsOf("Fetch").length < 10 ? rejection : undefined;
  reader.assign([T0]);
  await time.settle();
  expect(cluster.requestsOf("Fetch")).toHaveLength(2);
});

test("buffered records that the leader has truncated are not returned after the error", async () => {
  await using setup = start({ autoOffsetReset: "none" });
  const { time, cluster, reader, poll } = setup;
  cluster.partitions[0]!.batches.push(batchAt(0));
  reader.assign([T0]);
  await reader.seek(T0, 0);
  expect(await poll()).toHaveLength(1);
  cluster.partitions[0]!.batches.push(batchAt(1));
  cluster.wake();
  await time.settle();
  const currentLeader = { leaderId: 2, leaderEpoch: 6 };
  cluster.onRow = (row) => ({ ...row, errorCode: errorCode("NOT_LEADER_OR_FOLLOWER"), currentLeader });
  cluster.on["OffsetForLeaderEpoch"] = () => ({
    topics: [{ topic: "t", partitions: [{ partition: 0, errorCode: 0, leaderEpoch: 5, endOffset: 0 }] }],
  });
  cluster.wake();
  await time.settle();
  await expect(reader.poll(0)).rejects.toThrow("its log was truncated to offset 0");
  const polled = reader.poll(0).catch(() => []);
  await time.settle();
  expect(await polled).toEqual([]);
});

test("a member of a classic group does not join if it has left during the lookup of the coordinator", async () => {
  await using setup = start({ groupProtocol: "classic" });
  const { time, cluster, reader, poll } = setup;
  const lookup = Promise.withResolvers<number>();
  cluster.coordinator = () => lookup.promise;
  reader.subscribe(["t"]);
  await poll();
  reader.assign([]);
  lookup.resolve(1);
  await time.settle();
  expect(cluster.requestsOf("JoinGroup")).toEqual([]);
});
