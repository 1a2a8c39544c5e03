/** A leader that hands over by plan leaves no acknowledged record behind (decision 69). */
import { describe, expect, test } from "bun:test";
import { unpooled } from "../../../lib/io/mod.ts";
import { type NodeId, nodeId } from "../../../lib/protocol/mod.ts";
import { Departure } from "../../../lib/replication/leader/departure.ts";
import { InSyncChanges } from "../../../lib/replication/leader/in_sync_changes.ts";
import type { InSyncChange, PartitionImage } from "../../../lib/state/mod.ts";
import { batch, partitionState, setUp, timeOnly } from "../../support/replication/partition_setup.ts";

const [ONE, TWO, THREE] = [nodeId(1), nodeId(2), nodeId(3)];
/** Node 1 leads, and node 2 is the preferred leader. */
const LED = { leader: ONE, replicas: [TWO, THREE, ONE], isr: [TWO, THREE, ONE] };

function start(state: Partial<PartitionImage> = {}, minInsyncReplicas = 1) {
  const { time, log, partition } = setUp({ state: { ...LED, ...state }, settings: { minInsyncReplicas } });
  const requests: InSyncChange[] = [];
  const change = (changes: readonly InSyncChange[]) => {
    requests.push(...changes);
    return Promise.resolve([{ ok: true, value: partition.image } as const]);
  };
  const changes = new InSyncChanges(timeOnly(time), { change, isActive: () => true, readLeaseMs: 500 }, () => false);
  const unreachable = new Set<NodeId>();
  const departure = new Departure(time.deadlines, new Set([partition]), (id) => unreachable.has(id));
  /** The outcome of each append, by offset. Null means that it is acknowledged. */
  const outcomes = new Map<number, string | null>();
  const append = (acks: 1 | -1 = 1): void => {
    const offset = partition.logEndOffset;
    partition.append(batch(), unpooled, { internal: false, acks });
    const waiter = { acknowledged: (_: number, error: string | null) => void outcomes.set(offset, error) };
    partition.whenAcknowledged(offset, acks, time.deadlines.in("produce", 30_000), waiter, 0);
    log.sync();
  };
  const check = async (): Promise<void> => {
    changes.check(partition);
    departure.check(partition);
    time.advance(10);
    for (let tick = 0; tick < 8; tick++) await null;
  };
  const copy = (follower: NodeId, end: number): Promise<void> => {
    partition.followerDurable(follower, end);
    return check();
  };
  const apply = (next: Partial<PartitionImage>) => partition.update(partitionState({ ...LED, ...state, ...next }));
  return { time, partition, requests, changes, departure, unreachable, outcomes, append, check, copy, apply };
}

describe("InSyncChanges", () => {
  test("asks for the preferred leader only when all in-sync followers have the records of acks=1", async () => {
    const { partition, requests, changes, outcomes, append, copy } = start();
    append();
    changes.electPreferred(partition);
    append();
    await copy(TWO, 2);
    expect([requests, [...outcomes]]).toEqual([[], [[0, null]]]);
    await copy(THREE, 1);
    expect([requests, [...outcomes]]).toMatchObject([[{ electsPreferred: true }], [[0, null]]]);
    partition.followerDurable(THREE, 2);
    expect(outcomes.get(1)).toBeNull();
  });

  test("ends a move of the leader in the same way, and fails the records that the followers lack", async () => {
    const { requests, outcomes, append, check, copy, apply } = start({ removing: [ONE] });
    append();
    await check();
    append();
    await copy(TWO, 1);
    expect(requests).toEqual([]);
    await copy(THREE, 1);
    expect(requests).toMatchObject([{ endsMove: true }]);
    apply({ leader: TWO, leaderEpoch: 9, partitionEpoch: 9 });
    expect([...outcomes]).toEqual([[0, null], [1, "NOT_LEADER_OR_FOLLOWER"]]);
  });

  test("does not wait for records of acks=all, which are not acknowledged yet", async () => {
    const { partition, requests, changes, append, check } = start();
    append(-1);
    changes.electPreferred(partition);
    await check();
    expect(requests).toMatchObject([{ electsPreferred: true }]);
  });

  test("acknowledges at once again when the handover has become impossible", async () => {
    const { partition, requests, changes, outcomes, append, check, apply } = start();
    append();
    changes.electPreferred(partition);
    append();
    apply({ isr: [THREE, ONE], partitionEpoch: 9 });
    await check();
    expect([requests, [...outcomes.values()]]).toEqual([[], [null, null]]);
  });

  test("hands over although too few replicas are in sync to commit, and admits no follower without the records", async () => {
    const { partition, requests, changes, outcomes, append, copy } = start({ isr: [TWO, ONE] }, 3);
    append();
    changes.electPreferred(partition);
    append();
    await copy(THREE, 0);
    expect(requests).toEqual([]);
    await copy(TWO, 2);
    expect([partition.highWatermark, outcomes.get(1), requests]).toMatchObject([0, null, [{ isr: [TWO, ONE], electsPreferred: true }]]);
  });
});

describe("Departure", () => {
  test("waits for the followers that are reachable, and delays acks=1 until it ends", async () => {
    const { time, departure, unreachable, outcomes, append, check, copy } = start();
    append();
    const end = departure.begin();
    append();
    let behind: readonly string[] | null = null;
    void departure.drained(time.deadlines.in("drain", 5_000)).then((names) => behind = names);
    await copy(TWO, 1);
    expect([behind, outcomes.has(1)]).toEqual([null, false]);
    unreachable.add(THREE);
    await check();
    expect<unknown>(behind).toEqual([]);
    end();
    expect(outcomes.get(1)).toBeNull();
  });

  test("remembers the acknowledged records if a follower has reported the leader's next epoch first", async () => {
    const { time, partition, departure, append, apply } = start();
    append();
    partition.foundLaterEpoch(9);
    apply({ leaderEpoch: 9, partitionEpoch: 9 });
    departure.begin();
    const drained = departure.drained(time.deadlines.in("drain", 5_000));
    time.advance(6_000);
    expect(await drained).toHaveLength(1);
  });

  test("names the partitions whose followers are behind at the deadline", async () => {
    const { time, partition, departure, append } = start();
    append();
    departure.begin();
    const drained = departure.drained(time.deadlines.in("drain", 5_000));
    time.advance(6_000);
    expect(await drained).toEqual([`${partition.topic}-${partition.partition}`]);
  });
});
