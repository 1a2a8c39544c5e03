import { expect, test } from "bun:test";
import { unpooled } from "../../../lib/io/mod.ts";
import { nodeId, type Uuid } from "../../../lib/protocol/mod.ts";
import { ReplicaSet } from "../../../lib/replication/mod.ts";
import type { Storage } from "../../../lib/storage/types.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";
import { MemoryStorage } from "../../support/replication/memory_log.ts";
import { metadataDelta, metadataImage, topicId, topicImage } from "./metadata.ts";
import { acknowledged, batch, LOG_SETTINGS, NODE, partitionState, SETTINGS, timeOnly } from "../../support/replication/partition_setup.ts";

function replicas(storage = new MemoryStorage()) {
  const time = new ManualTime();
  const lines: string[] = [];
  const replicaSet = new ReplicaSet({
    io: timeOnly(time),
    nodeId: NODE,
    storage: storage as unknown as Storage,
    settingsOf: (topic) => ({ ...SETTINGS, minInsyncReplicas: Number(topic.configs.get("min.insync.replicas") ?? 1) }),
    warn: (line) => lines.push(line),
  });
  return { replicaSet, storage, time, lines };
}

test("ReplicaSet.apply() opens the partitions of a new topic", () => {
  const { replicaSet } = replicas();
  const orders = topicImage("orders", 1, 3);
  replicaSet.apply(metadataDelta({ topicsCreated: [orders] }), metadataImage([orders]));
  expect(replicaSet.size).toBe(3);
  expect(replicaSet.byName("orders", 2)).toBe(replicaSet.byId(topicId(1), 2));
  expect([replicaSet.byName("orders", 3), replicaSet.byName("other", 0), replicaSet.byId(topicId(2), 0)]).toEqual([null, null, null]);
  expect([...replicaSet.all()].map(({ partition }) => partition)).toEqual([0, 1, 2]);
});

test("ReplicaSet.apply() opens only partitions with a replica on this node", () => {
  const { replicaSet, storage } = replicas();
  const elsewhere = partitionState({ partition: 1, leader: 2, replicas: [nodeId(2)], isr: [nodeId(2)] });
  const orders = topicImage("orders", 1, 1);
  const spread = { ...orders, partitions: [...orders.partitions, elsewhere] };
  replicaSet.apply(metadataDelta({ topicsCreated: [spread] }), metadataImage([spread]));
  expect([replicaSet.size, storage.byId.size]).toEqual([1, 1]);
  expect(replicaSet.byName("orders", 1)).toBeNull();
});

test.each([true, false])("ReplicaSet.apply() lets a node lead nothing before it has registered (new data directory: %p)", (isNew) => {
  const { replicaSet, storage } = replicas();
  const ids = [NODE, nodeId(2), nodeId(3)];
  const orders = (leader: number, leaderEpoch: number) =>
    topicImage("orders", 1, 1, { partitions: [partitionState({ replicas: ids, isr: ids, leader, leaderEpoch })] });
  const registeredWith = (
    directoryId: Uuid,
    brokerEpoch: number,
  ) => [{ id: NODE, brokerEpoch, fenced: false, rack: null, endpoints: [], directoryId }];
  const lost = registeredWith(isNew ? "LLLLLLLLLLLLLLLLLLLLLA" as Uuid : storage.identity.directoryId, 1);
  replicaSet.start(metadataImage([orders(2, 0)], lost));
  const partition = replicaSet.byName("orders", 0)!;

  // The controller does not know yet that data may be lost. The followers would replace their records with those of this node.
  replicaSet.apply(metadataDelta({ topicsChanged: [orders(NODE, 1)] }), metadataImage([orders(NODE, 1)], lost));
  expect(partition.append(batch(), unpooled, { internal: false })).toMatchObject({ ok: false, error: "NOT_LEADER_OR_FOLLOWER" });

  const current = registeredWith(storage.identity.directoryId, 2);
  replicaSet.apply(metadataDelta({ topicsChanged: [orders(2, 2)], brokersChanged: true }), metadataImage([orders(2, 2)], current));
  replicaSet.apply(metadataDelta({ topicsChanged: [orders(NODE, 3)] }), metadataImage([orders(NODE, 3)], current));
  expect(partition.isLeader).toBe(true);
});

test("ReplicaSet.apply() deletes the logs of a deleted topic and fails pending requests", async () => {
  const { replicaSet, storage, time } = replicas();
  const orders = topicImage("orders", 1, 1);
  replicaSet.apply(metadataDelta({ topicsCreated: [orders] }), metadataImage([orders]));
  const partition = replicaSet.byName("orders", 0)!;
  partition.append(batch(), unpooled, { internal: false });
  const results = acknowledged(partition, 0, -1, time.deadlines.in("produce", 1_000));
  replicaSet.apply(metadataDelta({ topicsDeleted: [orders] }), metadataImage([]));
  expect(await results).toBe("UNKNOWN_TOPIC_OR_PARTITION");
  expect(replicaSet.byName("orders", 0)).toBeNull();
  expect(replicaSet.byId(topicId(1), 0)).toBeNull();
  await replicaSet.close();
  expect(storage.deleted).toEqual([`${topicId(1)}-0`]);
});

test("ReplicaSet.close() ends pending requests with REQUEST_TIMED_OUT, because their outcome is unknown", async () => {
  const { replicaSet, time } = replicas();
  const orders = topicImage("orders", 1, 1);
  replicaSet.apply(metadataDelta({ topicsCreated: [orders] }), metadataImage([orders]));
  const partition = replicaSet.byName("orders", 0)!;
  partition.append(batch(), unpooled, { internal: false });
  const results = acknowledged(partition, 0, -1, time.deadlines.in("produce", 1_000));
  await replicaSet.close();
  expect(await results).toBe("REQUEST_TIMED_OUT");
});

test("ReplicaSet.apply() distinguishes a new topic from a deleted one with the same name", () => {
  const { replicaSet } = replicas();
  const old = topicImage("orders", 1, 1);
  const young = topicImage("orders", 2, 1);
  replicaSet.apply(metadataDelta({ topicsCreated: [old] }), metadataImage([old]));
  replicaSet.apply(metadataDelta({ topicsDeleted: [old], topicsCreated: [young] }), metadataImage([young]));
  expect(replicaSet.byName("orders", 0)?.topicId).toBe(topicId(2));
  expect(replicaSet.size).toBe(1);
});

test("ReplicaSet.apply() updates the partitions, leaders and settings of a changed topic", () => {
  const { replicaSet } = replicas();
  const orders = topicImage("orders", 1, 1);
  replicaSet.apply(metadataDelta({ topicsCreated: [orders] }), metadataImage([orders]));
  const changed = {
    ...orders,
    partitions: [partitionState({ leader: 2, leaderEpoch: 5 }), partitionState({ partition: 1 })],
    configs: new Map([["min.insync.replicas", "2"]]),
  };
  replicaSet.apply(metadataDelta({ topicsChanged: [changed] }), metadataImage([changed]));
  expect(replicaSet.byName("orders", 0)).toMatchObject({ isLeader: false, leaderEpoch: 5 });
  expect(replicaSet.byName("orders", 1)).toMatchObject({ isLeader: true });
  expect([...replicaSet.all()].map(({ settings }) => settings.minInsyncReplicas)).toEqual([2, 2]);
});

test("ReplicaSet.apply() updates all topic settings when the broker's settings change", () => {
  const storage = new MemoryStorage();
  const { replicaSet } = replicas(storage);
  const orders = topicImage("orders", 1, 1);
  replicaSet.apply(metadataDelta({ topicsCreated: [orders] }), metadataImage([orders]));
  const changed = { ...orders, configs: new Map([["min.insync.replicas", "3"]]) };
  replicaSet.apply(metadataDelta({ configsChanged: [{ type: "broker", name: "" }] }), metadataImage([changed]));
  expect([...replicaSet.all()].map(({ settings }) => settings.minInsyncReplicas)).toEqual([3]);
});

test("ReplicaSet.start() opens the logs on disk, and deletes those of deleted topics", async () => {
  const storage = new MemoryStorage();
  const kept = storage.createLog({ topicId: topicId(1), partition: 0 }, LOG_SETTINGS);
  kept.append(batch(3), unpooled, 0);
  kept.sync();
  storage.createLog({ topicId: topicId(9), partition: 4 }, LOG_SETTINGS);
  const { replicaSet, lines } = replicas(storage);
  replicaSet.start(metadataImage([topicImage("orders", 1, 2)], [], [topicId(9)]));
  await replicaSet.close();
  expect(replicaSet.byName("orders", 0)?.highWatermark).toBe(3);
  expect(storage.deleted).toEqual([`${topicId(9)}-4`]);
  expect(lines).toEqual(["Deleting the log of a deleted topic"]);
});

test("ReplicaSet.start() keeps the log of a topic that is missing from the metadata without a committed deletion", () => {
  const storage = new MemoryStorage();
  storage.createLog({ topicId: topicId(9), partition: 4 }, LOG_SETTINGS);
  const { replicaSet, lines } = replicas(storage);
  replicaSet.start(metadataImage([topicImage("orders", 1, 1)]));
  expect([storage.deleted, lines]).toEqual([[], ["Found a log that is not in the metadata. The log is kept"]]);
});

/** Starts with three topics of 1,000 partitions. The last topic has a log with three records. */
function startedWithManyPartitions() {
  const storage = new MemoryStorage();
  const log = storage.createLog({ topicId: topicId(3), partition: 7 }, { ...LOG_SETTINGS, retentionMs: 1 });
  log.append(batch(3), unpooled, 0);
  log.sync();
  const started = replicas(storage);
  const topics = [1, 2, 3].map((number) => topicImage(`topic${number}`, number, 1_000));
  started.replicaSet.start(metadataImage(topics));
  return { ...started, topics, log };
}

test("ReplicaSet.start() opens many partitions over several turns, but configures their logs at once", () => {
  const { replicaSet, time, log, lines } = startedWithManyPartitions();
  expect([replicaSet.size, log.settings, lines]).toEqual([1_000, SETTINGS.log, []]);
  time.advance(1_000);
  expect([replicaSet.size, log.highWatermark]).toEqual([3_000, 3]);
});

test("ReplicaSet opens a postponed partition when it is needed", () => {
  expect(startedWithManyPartitions().replicaSet.byName("topic3", 7)?.highWatermark).toBe(3);
  expect(startedWithManyPartitions().replicaSet.byId(topicId(3), 7)?.highWatermark).toBe(3);
  expect([...startedWithManyPartitions().replicaSet.all()].length).toBe(3_000);
});

test("ReplicaSet.apply() changes and deletes topics that are not open yet", async () => {
  const { replicaSet, storage, time, topics } = startedWithManyPartitions();
  const changed = { ...topics[1]!, configs: new Map([["min.insync.replicas", "2"]]) };
  replicaSet.apply(metadataDelta({ topicsChanged: [changed], topicsDeleted: [topics[2]!] }), metadataImage([topics[0]!, changed]));
  time.advance(1_000);
  expect([replicaSet.size, replicaSet.byId(topicId(2), 0)?.settings.minInsyncReplicas]).toEqual([2_000, 2]);
  await replicaSet.close();
  expect(storage.deleted).toContain(`${topicId(3)}-7`);
});

test("ReplicaSet opens no more partitions after close()", async () => {
  const { replicaSet, time } = startedWithManyPartitions();
  await replicaSet.close();
  time.advance(1_000);
  expect([replicaSet.size, replicaSet.byName("topic3", 7)]).toEqual([1_000, null]);
});

test("ReplicaSet reports a failed deletion and continues", async () => {
  const { replicaSet, storage, lines } = replicas();
  const orders = topicImage("orders", 1, 1);
  replicaSet.apply(metadataDelta({ topicsCreated: [orders] }), metadataImage([orders]));
  storage.deleteError = new Error("EBUSY");
  replicaSet.apply(metadataDelta({ topicsDeleted: [orders] }), metadataImage([]));
  await replicaSet.close();
  expect(lines).toEqual(["Cannot delete a log. The next start tries again"]);
});

test("ReplicaSet deletes a log that has moved away only after the registration, and only if the metadata shows a newer copy", () => {
  const { replicaSet, storage } = replicas();
  const own = topicImage("orders", 1, 3);
  replicaSet.apply(metadataDelta({ topicsCreated: [own] }), metadataImage([own]));
  for (const partition of replicaSet.all()) partition.append(batch(), unpooled, { internal: false });
  const other = [nodeId(2)];
  const moved = topicImage("orders", 1, 3, {
    partitions: [
      partitionState({ partition: 0, replicas: other, isr: other, leader: 2, leaderEpoch: 9 }),
      partitionState({ partition: 1, replicas: other, isr: [], leader: -1, leaderEpoch: 9 }),
      partitionState({ partition: 2, replicas: other, isr: other, leader: 2 }),
    ],
  });
  const { directoryId } = storage.identity;
  const image = (brokerEpoch: number) =>
    metadataImage([moved], [{ id: NODE, brokerEpoch, fenced: false, rack: null, endpoints: [], directoryId }]);
  const kept = () => [0, 1, 2].filter((partition) => storage.log(topicId(1), partition) !== null);

  const restarted = replicas(storage).replicaSet;
  restarted.start(image(1));
  expect(kept()).toEqual([0, 1, 2]);
  restarted.apply(metadataDelta({ brokersChanged: true }), image(2));
  expect(kept()).toEqual([1, 2]);
  restarted.apply(metadataDelta({ topicsDeleted: [moved] }), metadataImage([]));
  expect(kept()).toEqual([]);
});
