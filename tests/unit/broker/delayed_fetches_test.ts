/** A delayed fetch must end when records become readable, however they came into the log. */
import { expect, test } from "bun:test";
import { DelayedFetches } from "../../../lib/broker/fetch/delayed_fetches.ts";
import { unpooled } from "../../../lib/io/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { LocalPartition } from "../../../lib/replication/mod.ts";
import type { Reader } from "../../../lib/replication/types.ts";
import type { ManualTime } from "../../support/replication/manual_time.ts";
import { batch, NODE, partitionState, SETTINGS, setUp, timeOnly } from "../../support/replication/partition_setup.ts";

const OTHER = nodeId(2);
const BOTH = { replicas: [NODE, OTHER], isr: [NODE, OTHER] };

/** Starts a fetch that waits for one byte at offset 0. The time does not advance, so only records can end the delay. */
function delayed(time: ManualTime, partition: LocalPartition, reader: Reader): DelayedFetches {
  const fetches = new DelayedFetches(time.deadlines);
  const { topic, topicId } = partition;
  const target = { topic, topicId, partition: 0, fetchOffset: 0, maxBytes: 1 << 20, currentLeaderEpoch: -1, lastFetchedEpoch: -1 };
  const watched = { partition, target, readableBytesBefore: partition.readableBytes(reader) };
  void fetches.wait([watched], reader, 1, time.deadlines.in("fetch", 30_000), { whenInterrupted: () => ({ cancel() {} }) });
  expect([fetches.size, partition.availableBytes(0, reader)]).toEqual([1, 0]);
  return fetches;
}

test.each(["consumer", "committed"] as const)(
  "DelayedFetches.wait() ends when records from before a restart are committed: %s",
  (reader) => {
    const { time, log, partition } = setUp({ state: BOTH });
    partition.append(batch(3), unpooled, { internal: false });
    log.sync();
    const restarted = new LocalPartition(
      timeOnly(time),
      NODE,
      "orders",
      log.recovered(),
      partitionState({ ...BOTH, leaderEpoch: 5 }),
      SETTINGS,
    );
    const fetches = delayed(time, restarted, reader);
    restarted.followerDurable(OTHER, 3);
    expect(restarted.lastStableOffset).toBe(3);
    expect(fetches.size).toBe(0);
  },
);

test("DelayedFetches.wait() ends when the last stable offset moves into records that were copied in one request", () => {
  const { time, log, partition } = setUp({ state: { ...BOTH, leader: OTHER } });
  const inTransaction = (baseOffset: number, producerId: number) =>
    batch(1, { baseOffset, leaderEpoch: 4, producerId, producerEpoch: 0, baseSequence: 0, transactional: true });
  const records = Buffer.concat([inTransaction(0, 7), inTransaction(1, 8)]);
  partition.copy(4, 0, { startOffset: 0, previousEpoch: -1, logStartOffset: 0, records }, unpooled);
  log.sync();
  partition.update(partitionState({ ...BOTH, leaderEpoch: 5 }));
  partition.followerDurable(OTHER, 2);
  const fetches = delayed(time, partition, "committed");
  partition.endTransaction({ producerId: 7, producerEpoch: 1, coordinatorEpoch: 0, isCommit: true, isNewEpoch: true });
  log.sync();
  expect(fetches.size).toBe(1);
  partition.followerDurable(OTHER, 3);
  expect(partition.lastStableOffset).toBe(1);
  expect(fetches.size).toBe(0);
});
