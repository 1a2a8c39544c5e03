import { describe, expect, test } from "bun:test";
import { unpooled } from "../../../lib/io/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { InSyncChanges } from "../../../lib/replication/leader/in_sync_changes.ts";
import type { InSyncChange, PartitionImage, Result } from "../../../lib/state/mod.ts";
import { batch, partitionState, setUp, timeOnly } from "../../support/replication/partition_setup.ts";

const [ONE, TWO, THREE] = [nodeId(1), nodeId(2), nodeId(3)];
const REPLICAS = [ONE, TWO, THREE];
const settled = async (): Promise<void> => {
  for (let tick = 0; tick < 8; tick++) await null;
};

function start(isr: PartitionImage["isr"]) {
  const { time, log, partition } = setUp({ state: { replicas: REPLICAS, isr }, settings: { minInsyncReplicas: 1 } });
  const requests: { readonly change: InSyncChange; answer(row: Result<PartitionImage> | Error): Promise<void> }[] = [];
  const slow = new Set<number>();
  const change = (changes: readonly InSyncChange[]) =>
    new Promise<readonly Result<PartitionImage>[]>((resolve, reject) => {
      const answer = (row: Result<PartitionImage> | Error): Promise<void> => {
        if (row instanceof Error) reject(row);
        else resolve([row]);
        return settled();
      };
      requests.push({ change: changes[0]!, answer });
    });
  const changes = new InSyncChanges(timeOnly(time), { change, isActive: () => true, readLeaseMs: 500 }, (_partition, id) => slow.has(id));
  const append = (): void => {
    partition.append(batch(), unpooled, { internal: false, acks: 1 });
    log.sync();
  };
  const apply = (isr: PartitionImage["isr"], partitionEpoch: number): void =>
    partition.update(partitionState({ replicas: REPLICAS, isr, partitionEpoch }));
  return { time, partition, requests, slow, changes, append, apply };
}

const refused: Result<PartitionImage> = { ok: false, error: "INELIGIBLE_REPLICA", message: "" };

describe("InSyncChanges", () => {
  test("adds a follower that has all committed records, and removes one that is too slow, with one request", () => {
    const { time, partition, requests, slow, changes, append } = start([ONE, TWO]);
    append();
    partition.followerDurable(TWO, 1);
    partition.followerDurable(THREE, 0);
    changes.check(partition);
    time.advance(0);
    expect(requests).toEqual([]);
    partition.followerDurable(THREE, 1);
    slow.add(TWO);
    changes.check(partition);
    changes.check(partition);
    time.advance(0);
    expect(requests.map(({ change }) => change.isr)).toEqual([[ONE, THREE]]);
  });

  test("does not add a follower that has fallen behind before the request is sent", () => {
    const { time, partition, requests, changes, append } = start([ONE]);
    append();
    partition.followerDurable(TWO, 1);
    changes.check(partition);
    append();
    expect(partition.highWatermark).toBe(2);
    time.advance(0);
    expect(requests).toEqual([]);
  });

  test("waits for a follower as soon as its addition is requested, and no longer if the controller refuses it", async () => {
    const { time, partition, requests, changes, append } = start([ONE]);
    partition.followerDurable(TWO, 0);
    changes.check(partition);
    time.advance(0);
    append();
    expect(partition.highWatermark).toBe(0);
    await requests[0]!.answer(refused);
    expect(partition.highWatermark).toBe(1);
  });

  test.each<[string, Result<PartitionImage> | Error]>([
    ["the response was lost", new Error("lost")],
    ["only a retry was refused", { ok: false, error: "REQUEST_TIMED_OUT", message: "" }],
  ])("still waits for it if %s, until the metadata of the partition changes", async (_, answer) => {
    const { time, partition, requests, changes, append, apply } = start([ONE]);
    partition.followerDurable(TWO, 0);
    changes.check(partition);
    time.advance(0);
    append();
    await requests[0]!.answer(answer);
    // The metadata of another partition of the topic has changed, so the request may still be accepted.
    apply([ONE], 0);
    expect(partition.highWatermark).toBe(0);
    // The follower is gone. The leader sends another request, because this also ends the uncertainty.
    partition.followerLost(TWO);
    time.advance(200);
    expect(requests.map(({ change }) => change.isr)).toEqual([[ONE, TWO], [ONE]]);
    apply([ONE], 1);
    expect(partition.highWatermark).toBe(1);
  });

  test("handles followers that catch up during a request after its response", async () => {
    const { time, partition, requests, changes, apply } = start([ONE]);
    partition.followerDurable(TWO, 0);
    changes.check(partition);
    time.advance(0);
    partition.followerDurable(THREE, 0);
    changes.check(partition);
    time.advance(0);
    expect(requests.length).toBe(1);
    apply([ONE, TWO], 1);
    await requests[0]!.answer({ ok: true, value: partition.image });
    time.advance(0);
    expect(requests.map(({ change }) => change.isr)).toEqual([[ONE, TWO], REPLICAS]);
  });
});

describe("InSyncChanges during a move", () => {
  test("ends the move only after a follower that leaves has answered, because it may have been the leader", () => {
    const { time, partition, requests, changes } = start(REPLICAS);
    partition.update(partitionState({ replicas: REPLICAS, isr: REPLICAS, removing: [THREE], partitionEpoch: 1 }));
    changes.check(partition);
    time.advance(0);
    expect(requests).toEqual([]);
    partition.followerDurable(THREE, 0);
    changes.check(partition);
    time.advance(0);
    expect(requests.map(({ change }) => change)).toMatchObject([{ isr: REPLICAS, endsMove: true }]);
  });

  test("lets the high watermark wait briefly for a new replica that is always one record behind", () => {
    const { time, partition, requests, changes, append } = start([ONE]);
    partition.update(partitionState({ replicas: REPLICAS, isr: [ONE], adding: [TWO, THREE], partitionEpoch: 1 }));
    const round = (follower: typeof TWO): void => {
      append();
      partition.followerDurable(follower, partition.logEndOffset - 1);
      changes.approached(partition, follower);
      changes.check(partition);
    };
    round(THREE);
    append();
    expect(partition.highWatermark).toBe(1);
    time.advance(1_000); // This follower never answers again.
    expect([partition.highWatermark, requests]).toEqual([2, []]);
    for (let count = 0; count < 3; count++) round(TWO);
    time.advance(0);
    expect(requests.map(({ change }) => change.isr)).toEqual([[ONE, TWO]]);
  });

  test("adds no follower before the leader has synced the records that it wrote as the only replica", () => {
    const { log, partition } = setUp();
    partition.append(batch(), unpooled, { internal: false });
    partition.update(partitionState({ replicas: [ONE, TWO], isr: [ONE], adding: [TWO], partitionEpoch: 1 }));
    partition.followerDurable(TWO, 1);
    expect(partition.mayJoinIsr(TWO)).toBe(false);
    log.sync();
    expect(partition.mayJoinIsr(TWO)).toBe(true);
  });
});
