import { describe, expect, test } from "bun:test";
import { type Deadline, unpooled } from "../../../lib/io/mod.ts";
import type { Uuid } from "../../../lib/protocol/mod.ts";
import type { LocalPartition } from "../../../lib/replication/mod.ts";
import type { LogRead } from "../../../lib/storage/types.ts";
import { batch } from "../../support/replication/partition_setup.ts";
import { type Replica, ReplicaWorld } from "./replica_world.ts";

const settled = async (): Promise<void> => {
  for (let tick = 0; tick < 8; tick++) await null;
};

/** Delivers all messages and metadata, and syncs all logs, until nothing is left to do. */
async function exchange(world: ReplicaWorld, among: readonly Replica[] = world.replicas): Promise<void> {
  for (let round = 0; round < 20; round++) {
    for (const replica of among) {
      if (replica.replicas === null) continue;
      replica.apply();
      replica.log?.sync();
      for (const link of replica.links.links) {
        if (!among.some(({ id }) => id === link.to)) continue;
        link.deliverRequest();
        link.deliverResponse(0);
      }
    }
    world.commands.shift()?.(false);
    world.time.advance(0);
    await settled();
  }
}

async function start(): Promise<{ readonly world: ReplicaWorld; readonly leader: Replica; readonly followers: readonly Replica[] }> {
  const world = new ReplicaWorld();
  for (const replica of world.replicas) for (const link of [0, 1]) world.connect(replica, link);
  await exchange(world);
  const leader = world.leader!;
  return { world, leader, followers: world.replicas.filter((replica) => replica !== leader) };
}

const append = ({ partition }: Replica, count = 1): void => {
  for (let i = 0; i < count; i++) expect(partition!.append(batch(), unpooled, { internal: false }).ok).toBe(true);
};
const ends = (world: ReplicaWorld) => world.replicas.map(({ partition }) => [partition!.highWatermark, partition!.logEndOffset]);

describe("Replicator", () => {
  test("copies records to the followers, and then its high watermark", async () => {
    const { world, leader } = await start();
    append(leader, 3);
    await exchange(world);
    expect(leader.partition!.highWatermark).toBe(3);
    world.time.advance(500);
    await exchange(world);
    expect(ends(world)).toEqual([[3, 3], [3, 3], [3, 3]]);
  });

  test("sends nothing for an empty partition, because thousands may be created at once", async () => {
    const { leader } = await start();
    expect(leader.links.links.map(({ pendingRequests }) => pendingRequests)).toEqual([0, 0]);
  });

  test("learns from a follower that another node leads the partition, if the controller cannot reach this node", async () => {
    const { world, leader, followers } = await start();
    append(leader);
    world.time.advance(0);
    const link = leader.links.links[0]!;
    const ask = async () => {
      link.deliverRequest();
      for (const { log } of followers) log!.sync();
      link.deliverResponse(0);
      await settled();
    };
    await ask();
    world.fence(leader);
    for (const follower of followers) follower.apply();
    expect(leader.partition!.isLeader).toBe(true);
    world.time.advance(500);
    await ask();
    expect([leader.partition!.isLeader, leader.isOutdated]).toEqual([false, false]);
    world.time.advance(700);
    expect(leader.isOutdated).toBe(true);
    leader.apply();
    expect(leader.isOutdated).toBe(false);
  });

  test("completes a deletion of records when all in-sync replicas have made it", async () => {
    const { world, leader, followers } = await start();
    append(leader, 3);
    await exchange(world);
    const deletion = leader.partition!.advanceLogStart(2, world.time.deadlines.in("delete", 1_000));
    let isDone = false;
    void deletion.then(() => isDone = true);
    await exchange(world, [leader, followers[0]!]);
    // The other follower may become leader, and the records would return.
    expect(isDone).toBe(false);
    await exchange(world);
    expect(await deletion).toBe(2);
    expect(followers.map(({ partition }) => partition!.logStartOffset)).toEqual([2, 2]);
  });

  test("removes a follower from the in-sync replicas that has been behind for replica.lag.time.max.ms, and adds it again", async () => {
    const { world, leader, followers } = await start();
    const [slow, other] = followers as [Replica, Replica];
    append(leader);
    for (const ms of [15_000, 15_000, 14_999]) {
      world.time.advance(ms);
      await exchange(world, [leader, other]);
    }
    expect(world.image.isr.length).toBe(3);
    world.time.advance(1);
    await exchange(world, [leader, other]);
    expect(world.image.isr).not.toContain(slow.id);
    expect(leader.partition!.highWatermark).toBe(1);
    await exchange(world);
    expect(world.image.isr.length).toBe(3);
  });

  test("removes a follower from the in-sync replicas that only this node cannot reach", async () => {
    const { world, leader, followers } = await start();
    const cut = leader.links.links.find(({ to }) => to === followers[0]!.id)!;
    cut.close();
    append(leader);
    world.time.advance(499);
    await exchange(world);
    expect([world.image.isr.length, leader.partition!.highWatermark]).toEqual([3, 0]);
    world.time.advance(1);
    await exchange(world);
    expect(world.image.isr).not.toContain(followers[0]!.id);
    expect(leader.partition!.highWatermark).toBe(1);
    world.connect(leader, leader.links.links.indexOf(cut));
    await exchange(world);
    expect(world.image.isr.length).toBe(3);
  });

  test.each<[string, (partition: LocalPartition, deadline: Deadline) => unknown]>([
    ["a producer", (partition) => expect(partition.append(batch(), unpooled, { internal: false }).ok).toBe(false)],
    ["a consumer", (partition) => expect(partition.checkEpoch(-1)).toBe("KAFKA_STORAGE_ERROR")],
    ["the coordinator of its groups", (partition, deadline) => {
      const request = { fetchOffset: 0, maxBytes: 1_000, atLeastOne: true, reader: "consumer" } as const;
      return expect(partition.read(request, deadline)).rejects.toThrow("a segment is missing");
    }],
  ])("lets another replica lead a partition whose log is damaged on this node, as soon as %s uses it", async (_who, use) => {
    const { world, leader } = await start();
    append(leader);
    await exchange(world);
    leader.log!.offlineReason = "a segment is missing";
    await use(leader.partition!, world.time.deadlines.in("test", 1_000));
    await exchange(world);
    expect(world.leader).not.toBe(leader);
    expect(world.image.isr).toHaveLength(2);
    append(world.leader!);
    await exchange(world);
    expect([world.leader!.partition!.highWatermark, world.image.isr.length]).toEqual([2, 2]);
  });

  test("forgets what a follower had on its old disk, even if the connection to its old process still seems open", async () => {
    const { world, leader, followers } = await start();
    const [replaced, other] = followers as [Replica, Replica];
    const register = (directoryId: string) =>
      world.run({ kind: "registerBroker", broker: { id: replaced.id, rack: null, endpoints: [], directoryId: directoryId as Uuid } });
    register("AAAAAAAAAAAAAAAAAAAAAQ");
    append(leader, 3);
    await exchange(world);
    expect(leader.partition!.highWatermark).toBe(3);
    register("AAAAAAAAAAAAAAAAAAAAAg");
    await exchange(world, [leader, other]);
    expect(world.image.isr).not.toContain(replaced.id);

    replaced.crash();
    replaced.storage.byId.clear();
    replaced.start();
    for (const link of [0, 1]) world.connect(leader, link);
    await exchange(world);
    expect([replaced.log!.durableEndOffset, world.image.isr.includes(replaced.id)]).toEqual([3, true]);
  });

  test("does not let a follower with a damaged log join the in-sync replicas", async () => {
    const { world, leader, followers: [follower] } = await start();
    append(leader);
    await exchange(world);
    follower!.crash();
    world.fence(follower!);
    follower!.start();
    follower!.log!.offlineReason = "a segment is missing";
    for (const link of [0, 1]) world.connect(leader, link);
    await exchange(world);
    expect(leader.links.links.map(({ isOpen }) => isOpen)).toEqual([true, true]);
    expect(world.image.isr).toHaveLength(2);
  });

  test("reads older records from the segments when a follower needs them", async () => {
    const { world, leader, followers } = await start();
    for (const link of leader.links.links) link.close();
    append(leader, 5);
    const log = leader.log!;
    const recent = log.readRecent.bind(log);
    log.readRecent = (from: number, maxBytes: number): LogRead | null => from < 4 ? null : recent(from, maxBytes);
    for (const link of [0, 1]) world.connect(leader, link);
    await exchange(world);
    expect(followers.map((follower) => follower.partition!.logEndOffset)).toEqual([5, 5]);
    expect(log.reads).toBeGreaterThan(0);
    expect(log.releasedReads).toBe(log.reads);
  });

  test("of a stopped node no longer checks whether its followers are behind", async () => {
    const { world, leader } = await start();
    append(leader);
    for (const { replicas } of world.replicas) await replicas!.close();
    // Longer than all other timers, but shorter than the interval of these checks.
    world.time.advance(5_000);
    expect(world.time.armed).toBe(0);
  });

  test("lets a follower of an empty partition join the in-sync replicas again", async () => {
    const { world, followers: [follower] } = await start();
    world.fence(follower!);
    await exchange(world);
    world.unfence(follower!);
    await exchange(world);
    expect(world.image.isr).toHaveLength(3);
  });
});

describe("LocalPartition after a restart", () => {
  test("does not lead in the old epoch, because it may have lost records that its followers have", async () => {
    const { world, leader } = await start();
    append(leader);
    leader.crash();
    leader.start();
    expect([leader.partition!.leaderEpoch, leader.partition!.isLeader]).toEqual([0, false]);
    expect(leader.partition!.append(batch(), unpooled, { internal: false })).toMatchObject({ ok: false, error: "NOT_LEADER_OR_FOLLOWER" });
    await exchange(world);
    expect([leader.partition!.leaderEpoch, leader.partition!.isLeader]).toEqual([1, false]);
  });
});
