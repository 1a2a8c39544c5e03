import { expect, test } from "bun:test";
import { FetchBudget } from "../../../lib/broker/fetch/fetch_budget.ts";
import type { FetchResult } from "../../../lib/broker/fetch/fetch_read.ts";
import { type ReadPlan, ReplicaReader } from "../../../lib/broker/forwarding/replica_reader.ts";
import type { RequestContext } from "../../../lib/broker/handler.ts";
import { type BufferRef, unpooled } from "../../../lib/io/mod.ts";
import { batch, setUp, TOPIC_ID } from "../../support/replication/partition_setup.ts";

const BATCH_BYTES = batch(1).length;
const settled = async (): Promise<void> => {
  for (let tick = 0; tick < 50; tick++) await null;
};
const release = ({ bufferRefs }: Pick<FetchResult, "bufferRefs">): void => bufferRefs.forEach((bufferRef) => bufferRef.release());

/** Returns a reader for two partitions with three batches each. Each read has room for one batch. */
function setUpReader() {
  const [first, second] = [setUp(), setUp()];
  for (const { partition, log } of [first, second]) {
    for (let count = 0; count < 3; count++) partition.append(batch(1), unpooled, { internal: false });
    log.sync();
  }
  const { time } = first;
  const fetchBudget = new FetchBudget(time.deadlines);
  const held: BufferRef[] = [];
  const onDisconnect = new Set<() => void>();
  const used: string[] = [];
  const context = {
    connection: {},
    services: { fetchBudget, io: { clock: time, deadlines: time.deadlines, coveragePoint: (name: string) => used.push(name) } },
    isGone: false,
    holdUntilSent: (bufferRef: BufferRef) => held.push(bufferRef),
    whenInterrupted: (fire: () => void) => (onDisconnect.add(fire), { cancel: () => onDisconnect.delete(fire) }),
  } as unknown as RequestContext;
  const reader = ReplicaReader.of(context);
  /** Returns the number of batches that each partition has returned. Empty if the leaders must send the records. */
  const fetch = async (...offsets: number[]): Promise<number[]> => {
    const candidates = offsets.map((fetchOffset, at) => ({
      partition: [first, second][at]!.partition,
      target: { topic: "", topicId: TOPIC_ID, partition: at, fetchOffset, maxBytes: 1 << 20, currentLeaderEpoch: -1, lastFetchedEpoch: -1 },
    }));
    const plan: ReadPlan = { candidates, reader: "consumer", bytesMax: BATCH_BYTES };
    const result = await reader.read(plan);
    if (result === null) return [];
    reader.readAheadAfter(plan, result, context);
    release({ bufferRefs: [...result.bufferRefs, ...held.splice(0)] });
    await settled();
    return result.rows.map(({ byteLength }) => byteLength / BATCH_BYTES);
  };
  return { partition: first.partition, fetch, fetchBudget, time, onDisconnect, used };
}

test("ReplicaReader lets partitions take turns, and holds no memory after the last record", async () => {
  const { fetch, fetchBudget, onDisconnect, used } = setUpReader();
  expect([await fetch(1, 1), await fetch(2, 1), await fetch(2, 2)]).toEqual([[1, 0], [0, 1], [1, 0]]);
  expect(used.length).toBe(2);
  await fetch(2);
  expect([fetchBudget.usedBytes, onDisconnect.size]).toEqual([0, 0]);
});

test("ReplicaReader frees the records that it has read ahead if the client does not fetch them", async () => {
  const { fetch, fetchBudget, time, onDisconnect } = setUpReader();
  await fetch(0);
  expect(fetchBudget.usedBytes).toBe(BATCH_BYTES);
  time.advance(1_000);
  await settled();
  expect([fetchBudget.usedBytes, onDisconnect.size]).toEqual([0, 0]);
});

test("ReplicaReader frees the records that it has read ahead if the client disconnects", async () => {
  const { fetch, fetchBudget, onDisconnect } = setUpReader();
  await fetch(0);
  for (const fire of onDisconnect) fire();
  await settled();
  expect(fetchBudget.usedBytes).toBe(0);
});

test("ReplicaReader does not read ahead for a client that has missed its read-ahead", async () => {
  const { fetch, fetchBudget, time } = setUpReader();
  await fetch(0);
  time.advance(1_000);
  await fetch(1);
  expect(fetchBudget.usedBytes).toBe(0);
  await fetch(0);
  expect(fetchBudget.usedBytes).toBe(BATCH_BYTES);
});

test("ReplicaReader gives up a slow read, frees its late result, and pauses", async () => {
  const { partition, fetch, fetchBudget, time } = setUpReader();
  const disk = Promise.withResolvers<void>();
  const read = partition.read.bind(partition);
  partition.read = (request, deadline) => disk.promise.then(() => read(request, deadline));
  const slow = fetch(0);
  await settled();
  time.advance(3_000);
  expect(await slow).toEqual([]);
  disk.resolve();
  await settled();
  expect([await fetch(2), fetchBudget.usedBytes]).toEqual([[], 0]);
  time.advance(60_000);
  expect(await fetch(2)).toEqual([1]);
});
