/**
 * Property tests of the assignors with random groups: assignments are complete, balanced and sticky, and no partition moves before its
 * owner has given it up.
 */
import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { ASSIGNORS, isCooperative } from "../../../../lib/client/consumer/assignors/by_name.ts";
import { partitionsByTopic } from "../../../../lib/client/consumer/assignors/balance.ts";
import type { AssignorMember, GroupAssignment, PartitionsByTopic } from "../../../../lib/client/consumer/assignors/types.ts";
import {
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
  encodeSubscription,
} from "../../../../lib/client/consumer/group/member_data.ts";
import type { Assignor } from "../../../../lib/client/types.ts";

const NAMES = Object.keys(ASSIGNORS) as Assignor[];
const NOTHING: PartitionsByTopic = new Map();

function member(memberId: string, topics: readonly string[], owned = NOTHING, generation = -1, name: Assignor = "range"): AssignorMember {
  const assignor = ASSIGNORS[name];
  const userData = assignor.userData({ owned, generation });
  // Eager members revoke all partitions before they join.
  const subscription = { topics, userData, owned: assignor.cooperative ? owned : NOTHING, generation, rackId: null };
  return { memberId, instanceId: null, subscription: decodeSubscription(encodeSubscription(subscription)) };
}

const toList = (assignment: GroupAssignment) =>
  [...assignment].flatMap(([memberId, topics]) =>
    [...topics].flatMap(([topic, partitions]) => partitions.map((partition) => ({ memberId, topic, partition })))
  );
const ownerByPartition = (assignment: GroupAssignment) =>
  new Map(toList(assignment).map(({ memberId, topic, partition }) => [`${topic}-${partition}`, memberId]));
const load = (topics: PartitionsByTopic | undefined) => [...topics?.values() ?? []].reduce((sum, list) => sum + list.length, 0);
const toObject = (assignment: GroupAssignment) =>
  Object.fromEntries([...assignment].map(([id, topics]) => [id, Object.fromEntries(topics)]));

/** Rebalances until the assignment no longer changes. */
function rebalanceUntilStable(
  name: Assignor,
  ids: readonly string[],
  topicsOf: (id: string) => readonly string[],
  counts: Map<string, number>,
  owned: GroupAssignment,
) {
  let generation = 1;
  for (let round = 0; round < 10; round++) {
    const members = ids.map((id) => member(id, topicsOf(id), owned.get(id) ?? NOTHING, generation, name));
    const next = ASSIGNORS[name].assign(members, counts);
    generation++;
    if (JSON.stringify(toObject(next)) === JSON.stringify(toObject(owned))) return next;
    owned = next;
  }
  throw new Error("The assignment does not become stable");
}

const counts = fc.dictionary(fc.constantFrom("a", "b", "c", "d"), fc.integer({ min: 1, max: 12 }), { minKeys: 1 }).map((all) =>
  new Map(Object.entries(all))
);
const ids = fc.uniqueArray(fc.integer({ min: 0, max: 40 }).map((n) => `m${n}`), { minLength: 1, maxLength: 9 });

describe("every assignor", () => {
  test("assigns every subscribed partition to exactly one subscriber", () => {
    fc.assert(fc.property(
      fc.constantFrom(...NAMES),
      counts,
      ids,
      fc.array(fc.subarray(["a", "b", "c", "d", "absent"]), { minLength: 9, maxLength: 9 }),
      (name, counts, ids, subscriptions) => {
        const members = ids.map((id, i) => member(id, subscriptions[i]!, NOTHING, -1, name));
        const assignment = ASSIGNORS[name].assign(members, counts);
        expect([...assignment.keys()].sort()).toEqual(ids.toSorted());
        const assigned = toList(assignment);
        const subscribed = [...counts].filter(([topic]) => members.some(({ subscription }) => subscription.topics.includes(topic)));
        expect(assigned.length).toBe(subscribed.reduce((sum, [, count]) => sum + count, 0));
        expect(ownerByPartition(assignment).size).toBe(assigned.length);
        for (const { memberId, topic } of assigned) {
          expect(members.find((one) => one.memberId === memberId)!.subscription.topics).toContain(topic);
        }
      },
    ));
  });

  test("balances the load if all members have the same subscription: per topic for range, over all topics for the others", () => {
    fc.assert(fc.property(fc.constantFrom(...NAMES), counts, ids, (name, counts, ids) => {
      const topics = [...counts.keys()];
      const assignment = ASSIGNORS[name].assign(ids.map((id) => member(id, topics, NOTHING, -1, name)), counts);
      const spread = (loads: readonly number[]) => Math.max(...loads) - Math.min(...loads);
      if (name === "range") {
        for (const topic of topics) {
          expect(spread(ids.map((id) => assignment.get(id)!.get(topic)?.length ?? 0))).toBeLessThanOrEqual(1);
        }
      } else expect(spread(ids.map((id) => load(assignment.get(id))))).toBeLessThanOrEqual(1);
    }));
  });
});

describe("sticky and cooperative-sticky", () => {
  const stickyName = fc.constantFrom<Assignor>("sticky", "cooperative-sticky");

  test("move no more partitions than balancing needs when members join and leave", () => {
    fc.assert(fc.property(stickyName, counts, ids, ids, (name, counts, before, after) => {
      const topics = [...counts.keys()];
      const first = rebalanceUntilStable(name, before, () => topics, counts, new Map());
      const second = rebalanceUntilStable(name, after, () => topics, counts, first);
      const total = [...counts.values()].reduce((sum, count) => sum + count, 0);
      const [least, most] = [Math.floor(total / after.length), Math.ceil(total / after.length)];
      // Remaining members may lose only partitions above the maximum load, and no more than the others need.
      const staying = before.filter((id) => after.includes(id));
      const excess = staying.reduce((sum, id) => sum + Math.max(0, load(first.get(id)) - most), 0);
      const lack = after.reduce((sum, id) => sum + Math.max(0, least - load(first.get(id))), 0);
      const then = ownerByPartition(second);
      const moved = toList(first).filter(({ memberId, topic, partition }) =>
        staying.includes(memberId) && then.get(`${topic}-${partition}`) !== memberId
      );
      expect(moved.length).toBeLessThanOrEqual(Math.max(excess, lack));
    }));
  });

  test("never leave a member with two partitions more than another that could take one", () => {
    fc.assert(fc.property(
      stickyName,
      counts,
      ids,
      fc.array(fc.subarray(["a", "b", "c", "d"], { minLength: 1 }), { minLength: 9, maxLength: 9 }),
      (name, counts, ids, subscriptions) => {
        const topicsOf = (id: string) => subscriptions[ids.indexOf(id)]!;
        const assignment = rebalanceUntilStable(name, ids, topicsOf, counts, new Map());
        for (const { memberId, topic } of toList(assignment)) {
          for (const id of ids) {
            if (topicsOf(id).includes(topic)) {
              expect(load(assignment.get(memberId)) - load(assignment.get(id))).toBeLessThanOrEqual(1);
            }
          }
        }
      },
    ));
  });

  test("trust the latest generation, and neither member if two claim a partition in the same generation", () => {
    const topics = new Map([["a", 2]]);
    const claim = (id: string, partitions: number[], generation: number) =>
      member(id, ["a"], new Map([["a", partitions]]), generation, "sticky");
    const later = ASSIGNORS.sticky.assign([claim("x", [0, 1], 4), claim("y", [0], 5)], topics);
    expect(toObject(later)).toEqual({ x: { a: [1] }, y: { a: [0] } });
    const both = ASSIGNORS["cooperative-sticky"].assign(
      ["x", "y"].map((id) => member(id, ["a"], new Map([["a", [0]]]), 5, "cooperative-sticky")),
      topics,
    );
    expect(toList(both).filter(({ partition }) => partition === 0)).toEqual([]);
  });
});

test("cooperative-sticky assigns no partition before it is revoked, and all partitions within two more rebalances", () => {
  fc.assert(fc.property(counts, ids, ids, (counts, before, after) => {
    const topics = [...counts.keys()];
    const owned = rebalanceUntilStable("cooperative-sticky", before, () => topics, counts, new Map());
    const join = (owned: GroupAssignment, generation: number) =>
      ASSIGNORS["cooperative-sticky"].assign(
        after.map((id) => member(id, topics, owned.get(id) ?? NOTHING, generation, "cooperative-sticky")),
        counts,
      );
    const previousOwners = ownerByPartition(new Map([...owned].filter(([id]) => after.includes(id))));
    const first = join(owned, 5);
    for (const [key, memberId] of ownerByPartition(first)) expect(previousOwners.get(key) ?? memberId).toBe(memberId);
    const second = join(first, 6);
    expect(ownerByPartition(second).size).toBe([...counts.values()].reduce((sum, count) => sum + count, 0));
  }));
});

test("isCooperative() is true only if all assignors are cooperative", () => {
  expect(isCooperative(["cooperative-sticky"])).toBe(true);
  expect(isCooperative(["range", "cooperative-sticky"])).toBe(false);
});

describe("same results as the Java client", () => {
  const topics = new Map([["t0", 3], ["t1", 3]]);
  const members = ["C0", "C1"].map((id) => member(id, ["t0", "t1"]));

  test("range gives the first members the remainder of each topic", () => {
    expect(toObject(ASSIGNORS.range.assign(members, topics))).toEqual({ C0: { t0: [0, 1], t1: [0, 1] }, C1: { t0: [2], t1: [2] } });
  });

  test("roundrobin continues with the next member across topics", () => {
    expect(toObject(ASSIGNORS.roundrobin.assign(members, topics))).toEqual({ C0: { t0: [0, 2], t1: [1] }, C1: { t0: [1], t1: [0, 2] } });
  });

  test("static members come first, sorted by instance id", () => {
    const members = [
      { ...member("a", ["t0"]), instanceId: null },
      { ...member("z", ["t0"]), instanceId: "i1" },
      { ...member("y", ["t0"]), instanceId: "i0" },
    ];
    expect(toObject(ASSIGNORS.range.assign(members, topics))).toEqual({ y: { t0: [0] }, z: { t0: [1] }, a: { t0: [2] } });
  });
});

describe("user data", () => {
  test("sticky writes topics and generation without a version prefix", () => {
    const bytes = ASSIGNORS.sticky.userData({ owned: new Map([["a", [1]]]), generation: 7 });
    expect([...bytes!]).toEqual([0, 0, 0, 1, 0, 1, 97, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 7]);
    expect(ASSIGNORS.sticky.userData({ owned: NOTHING, generation: 7 })).toBeNull();
  });

  test("sticky decodes user data of old clients without a generation, and ignores unknown data", () => {
    const old = Uint8Array.of(0, 0, 0, 1, 0, 1, 97, 0, 0, 0, 1, 0, 0, 0, 1);
    const members = [old, Uint8Array.of(1, 2, 3)].map((userData, i) => ({
      memberId: `m${i}`,
      instanceId: null,
      subscription: { topics: ["a"], userData, owned: NOTHING, generation: -1, rackId: null },
    }));
    expect(toObject(ASSIGNORS.sticky.assign(members, new Map([["a", 2]])))).toEqual({ m0: { a: [1] }, m1: { a: [0] } });
  });

  test("cooperative-sticky writes the generation, and reads it if the subscription has none", () => {
    const bytes = ASSIGNORS["cooperative-sticky"].userData({ owned: NOTHING, generation: 7 });
    expect([...bytes!]).toEqual([0, 0, 0, 7]);
    const members = [bytes, null].map((userData, i) => ({
      memberId: `m${i}`,
      instanceId: null,
      subscription: { topics: ["a"], userData, owned: new Map([["a", [0]]]), generation: -1, rackId: null },
    }));
    expect(toObject(ASSIGNORS["cooperative-sticky"].assign(members, new Map([["a", 1]])))).toEqual({ m0: { a: [0] }, m1: {} });
  });
});

describe("member data", () => {
  test("decodes what it encoded", () => {
    const subscription = {
      topics: ["a", "b"],
      userData: Uint8Array.of(1),
      owned: partitionsByTopic([{ topic: "a", partition: 3 }, { topic: "a", partition: 1 }]),
      generation: 12,
      rackId: "r1",
    };
    expect(decodeSubscription(encodeSubscription(subscription))).toEqual(subscription);
    expect(decodeAssignment(encodeAssignment(subscription.owned))).toEqual(subscription.owned);
    expect(decodeAssignment(new Uint8Array())).toEqual(new Map());
  });

  test("decodes a newer version as the newest known one, and version 0 without later fields", () => {
    const newer = encodeSubscription({ topics: ["a"], userData: null, owned: NOTHING, generation: 3, rackId: null });
    newer[1] = 9;
    expect(decodeSubscription(Uint8Array.from([...newer, 1, 2, 3])).generation).toBe(3);
    const v0 = Uint8Array.of(0, 0, 0, 0, 0, 1, 0, 1, 97, 255, 255, 255, 255);
    expect(decodeSubscription(v0)).toEqual({ topics: ["a"], userData: null, owned: new Map(), generation: -1, rackId: null });
  });
});
