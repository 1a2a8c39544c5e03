import { expect, test } from "bun:test";
import fc from "fast-check";
import { nodeId } from "../../../../lib/protocol/mod.ts";
import { isMoving, planMoves } from "../../../../lib/state/mod.ts";
import { GIB, ids, Model, times } from "./model.ts";

const leaders = (model: Model) => model.perBroker((_, at) => Number(at === 0));
const gibs = (model: Model) => model.perBroker((bytes) => bytes / GIB);

test("planMoves() spreads each topic over new brokers with the fewest copies", () => {
  const model = new Model(3);
  model.create("__consumer_offsets", times(50), 3);
  model.create("orders", times(12, 10), 3);
  expect(model.plan().moves).toEqual([]);
  for (let count = 0; count < 3; count++) model.join();
  expect(model.plan().moves.reduce((sum, { bytes }) => sum + bytes, 0)).toBe(18 * 10 * GIB);
  model.settle({ copiesMax: 2 });
  expect(gibs(model)).toEqual(times(6, 60));
  expect(model.perBroker((_, at, topic) => Number(at === 0 && topic === "orders"))).toEqual(times(6, 2));
});

test("planMoves() moves nothing during an outage, and rebuilds only the replicas of a gone broker", () => {
  const model = new Model(3);
  model.create("orders", times(4, 1), 2);
  model.join();
  model.fence(1);
  expect(model.plan({ down: ids(1) })).toMatchObject({ moves: [], isOutage: true, waitsForDisk: false });
  const { moves } = model.plan({ gone: ids(1), evensOut: false });
  expect(moves.map(({ reason, to }) => [reason, to.includes(nodeId(1))])).toEqual(times(3).map(() => ["gone", false]));
});

test("planMoves() moves nothing if a running broker has not answered", () => {
  const model = new Model(2);
  model.create("orders", times(6), 1);
  model.join();
  const disks = new Map([...model.input().disks].slice(1));
  expect(model.plan({ disks })).toMatchObject({ moves: [], isOutage: true, waitsForDisk: true });
  model.setLeaving([1]);
  expect(model.plan({ disks, evensOut: false })).toMatchObject({ moves: [], isComplete: false, obstacles: [] });
});

test("planMoves() waits for a full disk only if a replica should move there", () => {
  const model = new Model(2);
  model.create("orders", times(6), 1);
  const full = () => new Map([...model.input().disks].map(([id, disk]) => [id, { ...disk, freeBytes: 0 }]));
  expect(model.plan({ disks: full() })).toMatchObject({ moves: [], waitsForDisk: false });
  model.join();
  expect(model.plan({ disks: full() })).toMatchObject({ moves: [], waitsForDisk: true });
  expect(model.plan().waitsForDisk).toBe(false);
});

test("planMoves() keeps the only copy on a dead broker, and says so", () => {
  const model = new Model(3);
  model.place("single", [1], [[3]]);
  model.place("double", [1], [[3, 1]]);
  model.fence(3);
  model.setLeaving([3]);
  expect(model.plan()).toMatchObject({
    moves: [{ topic: "double", to: [2, 1], reason: "leaving" }],
    obstacles: [{ node: 3, message: expect.stringContaining("single-0 from node 3: no running node has all acknowledged records") }],
  });
});

test("planMoves() leaves a reserve on each disk, and counts the copies that have not arrived", () => {
  const model = new Model(2);
  model.place("orders", times(4, 30), times(4).map(() => [1]));
  model.diskBytes.set(2, 100 * GIB);
  model.setLeaving([1]);
  const { disks } = model.input();
  const plan = model.plan();
  expect(plan).toMatchObject({ moves: [{}, {}], obstacles: [{ message: expect.stringContaining("enough free disk space") }] });
  model.start(plan);
  expect(model.plan({ disks }).moves).toEqual([]);
});

test("planMoves() redirects a removal whose target is down, and returns other moves only when the target is gone", () => {
  const model = new Model(4);
  model.place("removed", [1], [[1]]);
  model.place("manual", [1], [[2]]);
  model.setLeaving([1]);
  model.run({ kind: "reassignPartitions", reassignments: ["removed", "manual"].map((topic) => ({ topic, partition: 0, replicas: [3] })) });
  expect(model.plan().moves).toEqual([]);
  model.fence(3);
  expect(model.plan().moves).toEqual([]);
  expect(model.plan({ down: ids(3) }).moves).toMatchObject([{ topic: "removed", to: [2] }]);
  expect(model.plan({ gone: ids(3) }).moves[1]).toMatchObject({ topic: "manual", to: [2], bytes: 0 });
});

test("planMoves() spreads replicas over racks, even if the counts become uneven", () => {
  const model = new Model(["a", "a", "a"]);
  model.create("orders", times(6), 2);
  model.join("b");
  model.settle();
  expect(model.perBroker()).toEqual([2, 2, 2, 6]);
});

test("planMoves() exchanges a large partition for a small one, unless the difference is small", () => {
  const model = new Model(2);
  model.place("orders", [100, 100, 1, 1], [[1], [1], [2], [2]]);
  expect(model.plan().moves).toMatchObject([{ reason: "bytes" }, { reason: "bytes" }]);
  model.settle();
  expect(gibs(model)).toEqual([101, 101]);
  model.sizes.set("orders", model.replicasOf("orders").map(([id]) => (id === 1 ? 56 : 44) * GIB));
  expect(model.plan().moves).toEqual([]);
});

test("planMoves() evens out leaders without a copy, but not those of a pinned topic", () => {
  const model = new Model(3);
  model.create("orders", times(6, 1), times(6).map(() => [1, 2, 3]));
  expect(model.plan().moves).toEqual([]);
  model.run({ kind: "pinTopic", topic: "orders", isPinned: false });
  expect(model.plan().moves).toMatchObject(times(4).map(() => ({ reason: "leaders", bytes: 0 })));
  model.settle();
  expect(leaders(model)).toEqual([2, 2, 2]);
  expect(model.state.pinned.size).toBe(0);
});

test("planMoves() limits the copies to each broker, including the running ones", () => {
  const model = new Model(1);
  model.create("orders", times(40, 1), 1);
  model.join();
  const plan = model.plan({ copiesMax: 3 });
  expect([plan.moves.length, plan.isComplete]).toEqual([3, false]);
  model.start(plan);
  expect(model.plan({ copiesMax: 3 })).toMatchObject({ moves: [], isComplete: false, runningCount: 3 });
});

test("planMoves() shrinks internal topics with the cluster, and a cancellation undoes this", () => {
  const model = new Model(3);
  model.create("__consumer_offsets", times(3), 3);
  model.setLeaving([1, 2]);
  model.settle();
  expect(model.replicasOf("__consumer_offsets")).toEqual([[3], [3], [3]]);
  model.setLeaving([1, 2], false);
  expect(model.perBroker()).toEqual([3, 3, 3]);
});

const rack = fc.constantFrom(null, "a", "b", "c");
const scenario = fc.record({
  racks: fc.array(rack, { minLength: 1, maxLength: 5 }),
  joining: fc.array(rack, { maxLength: 4 }),
  topics: fc.array(
    fc.record({
      sizes: fc.array(fc.constantFrom(0, 1, 3, 20, 100), { minLength: 1, maxLength: 12 }),
      factor: fc.integer({ min: 1, max: 3 }),
    }),
    { maxLength: 6 },
  ),
  leaving: fc.uniqueArray(fc.integer({ min: 1, max: 5 }), { maxLength: 2 }),
  gone: fc.option(fc.integer({ min: 1, max: 5 })),
  newDiskGibs: fc.constantFrom(50, 200, 1_000_000),
  copiesMax: fc.constantFrom(1, 4, Infinity),
});

test("planMoves() always comes to an end, keeps replicas, racks and disks safe, and explains what stays", () => {
  fc.assert(
    fc.property(scenario, ({ racks, joining, topics, leaving, gone, newDiskGibs, copiesMax }) => {
      const model = new Model(racks);
      for (const [at, { sizes, factor }] of topics.entries()) model.create(`t${at}`, sizes, Math.min(factor, racks.length));
      for (const rack of joining) {
        model.join(rack);
        model.diskBytes.set(model.state.brokers.size, newDiskGibs * GIB);
      }
      model.setLeaving(leaving);
      const goneIds = gone !== null && gone <= racks.length ? [gone] : [];
      for (const id of goneIds) model.fence(id);
      const partitions = () => [...model.state.topics.values()].flatMap(({ partitions }) => partitions);
      const before = partitions();
      const input = { gone: ids(...goneIds), copiesMax };
      expect(model.plan(input)).toEqual(model.plan({ ...input, brokers: [...model.state.brokers.values()].reverse() }));
      model.settle(input, () => {
        for (const [id, total] of model.diskBytes) expect(gibs(model)[id - 1]! * GIB).toBeLessThanOrEqual(total * 0.85);
      });
      const isEmptied = (id: number) => model.state.leaving.has(nodeId(id)) || goneIds.includes(id);
      const racksOf = (replicas: readonly number[]) => new Set(replicas.map((id) => model.state.brokers.get(nodeId(id))!.rack ?? id)).size;
      const { obstacles } = model.plan(input);
      for (const [at, after] of partitions().entries()) {
        const { replicas, leader, isr } = before[at]!;
        if (leader === -1) expect(after).toBe(before[at]!);
        expect(after.isr.length).toBeGreaterThanOrEqual(isr.length);
        expect([isMoving(after), after.replicas.length]).toEqual([false, replicas.length]);
        if (!replicas.some(isEmptied)) expect(racksOf(after.replicas)).toBeGreaterThanOrEqual(racksOf(replicas));
        for (const id of after.replicas.filter(isEmptied)) expect(obstacles.map(({ node }) => node)).toContain(id);
      }
    }),
    { numRuns: 150 },
  );
});

test("new topics need no moves of replicas, and use as many racks as possible", () => {
  const topics = fc.array(fc.tuple(fc.integer({ min: 1, max: 14 }), fc.integer({ min: 1, max: 3 })), { maxLength: 8 });
  fc.assert(fc.property(fc.constantFrom("...", ".....", ".......", "abc", "abcabc", "abcdabcd"), topics, (letters, topics) => {
    const model = new Model([...letters].map((letter) => letter === "." ? null : letter));
    for (const [at, [count, factor]] of topics.entries()) {
      model.create(`t${at}`, times(count), factor);
      for (const replicas of letters[0] === "." ? [] : model.replicasOf(`t${at}`)) {
        expect(new Set(replicas.map((id) => letters[id - 1])).size).toBe(factor);
      }
    }
    expect(model.plan().moves.filter(({ reason }) => reason !== "leaders")).toEqual([]);
  }));
});

test("the last partition of a new topic finds the emptiest brokers in different racks", () => {
  const model = new Model([..."abcabc"]);
  model.create("first", times(4), 2);
  model.create("second", times(8), 2);
  expect(model.perBroker()).toEqual(times(6, 4));
});

test("planMoves() plans for 100 brokers and 100,000 partitions in many steps", () => {
  const model = new Model(times(99).map((_, at) => "abc"[at % 3]!));
  const replicasOf = (at: number) => [0, 1, 2].map((next) => nodeId(1 + (at + next) % 99));
  const partitions = (first: number) =>
    times(100).map((_, partition) => {
      const replicas = replicasOf(first + partition);
      return { partition, leader: replicas[0]!, leaderEpoch: 0, partitionEpoch: 0, uncleanEpoch: 0, replicas, isr: replicas, elr: [] };
    });
  model.join("a");
  model.create("pattern", [0], 1);
  const topics = times(1_000).map((_, at) => ({ ...model.state.topics.get("pattern")!, name: `t${at}`, partitions: partitions(at * 100) }));
  const steps = planMoves(model.input({ topics, movesMax: 1_000 }));
  let [step, count] = [steps.next(), 0];
  for (; !step.done; step = steps.next()) count++;
  expect(count).toBeGreaterThan(200);
  expect(step.value.moves.filter(({ to }) => to.includes(nodeId(100))).length).toBe(1_000);
});
