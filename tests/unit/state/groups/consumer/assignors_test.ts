/** Property tests of the assignors of consumer groups: completeness, balance, and that only what must move moves. */
import { describe, expect, spyOn, test } from "bun:test";
import fc from "fast-check";
import type { Uuid } from "../../../../../lib/protocol/ids.ts";
import type { Assignor, AssignorInput, AssignorMember } from "../../../../../lib/state/groups/consumer/assignor.ts";
import { countPartitions, NO_PARTITIONS, type Partitions } from "../../../../../lib/state/groups/consumer/partitions.ts";
import { rangeAssignor } from "../../../../../lib/state/groups/consumer/range_assignor.ts";
import { Distribution, uniformAssignor } from "../../../../../lib/state/groups/consumer/uniform_assignor.ts";

const RUNS = { numRuns: 300, seed: 848 };
const topicId = (index: number) => `topic-${index}` as Uuid;

/** A group: its topics, and the subscribed topics of each member. */
interface Shape {
  readonly counts: readonly number[];
  readonly subscriptions: readonly (readonly number[])[];
}

const counts = fc.array(fc.integer({ min: 1, max: 12 }), { minLength: 1, maxLength: 5 });
const sameSubscriptions: fc.Arbitrary<Shape> = fc.record({ counts, size: fc.integer({ min: 1, max: 9 }) })
  .map(({ counts, size }) => ({ counts, subscriptions: Array.from({ length: size }, () => counts.map((_, topic) => topic)) }));
const anySubscriptions: fc.Arbitrary<Shape> = counts.chain((counts) =>
  fc.record({
    counts: fc.constant(counts),
    subscriptions: fc.array(fc.subarray(counts.map((_, topic) => topic), { minLength: 0 }), { minLength: 1, maxLength: 9 }),
  })
);

function input({ counts, subscriptions }: Shape, previous: ReadonlyMap<string, Partitions> = new Map()): AssignorInput {
  const members = subscriptions.map((topics, index): [string, AssignorMember] => {
    const name = `m${index}`;
    return [name, { name, topics: new Set(topics.map(topicId)), previous: previous.get(name) ?? NO_PARTITIONS }];
  });
  return { members: new Map(members), partitionCounts: new Map(counts.map((count, index) => [topicId(index), count])) };
}

function owners(assignment: ReadonlyMap<string, Partitions>): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const [memberId, topics] of assignment) {
    for (const [topic, partitions] of topics) {
      for (const partition of partitions) found.set(`${topic}/${partition}`, [...found.get(`${topic}/${partition}`) ?? [], memberId]);
    }
  }
  return found;
}

/** Returns how many partitions moved from one member that still exists to another. */
function moved(before: ReadonlyMap<string, Partitions>, after: ReadonlyMap<string, Partitions>): number {
  const now = owners(after);
  return [...owners(before)].filter(([partition, [owner = ""]]) => after.has(owner) && now.get(partition)?.[0] !== owner).length;
}

function expectComplete(given: AssignorInput, assignment: ReadonlyMap<string, Partitions>): void {
  expect([...assignment.keys()].sort()).toEqual([...given.members.keys()].sort());
  const found = owners(assignment);
  for (const [topic, count] of given.partitionCounts) {
    const isSubscribed = [...given.members.values()].some(({ topics }) => topics.has(topic));
    for (let partition = 0; partition < count; partition++) {
      const of = found.get(`${topic}/${partition}`) ?? [];
      expect(of.length).toBe(isSubscribed ? 1 : 0);
      for (const memberId of of) expect(given.members.get(memberId)!.topics.has(topic)).toBe(true);
      found.delete(`${topic}/${partition}`);
    }
  }
  expect([...found.keys()]).toEqual([]);
}

for (const [name, assignor] of Object.entries<Assignor>({ uniformAssignor, rangeAssignor })) {
  describe(`${name}()`, () => {
    test("assigns each partition of a subscribed topic to exactly one subscriber", () => {
      fc.assert(
        fc.property(anySubscriptions, anySubscriptions, (first, second) => {
          const before = assignor(input(first));
          expectComplete(input(first), before);
          // The second group has other topics, sizes and subscriptions. Members keep their names and previous partitions.
          expectComplete(input(second, before), assignor(input(second, before)));
        }),
        RUNS,
      );
    });

    test("changes nothing if the group has not changed", () => {
      fc.assert(
        fc.property(anySubscriptions, (shape) => {
          const before = assignor(input(shape));
          expect(moved(before, assignor(input(shape, before)))).toBe(0);
        }),
        RUNS,
      );
    });
  });
}

describe("uniformAssignor()", () => {
  const loads = (assignment: ReadonlyMap<string, Partitions>) => [...assignment.values()].map(countPartitions);

  test("balances equal subscriptions to a difference of at most one partition", () => {
    fc.assert(
      fc.property(sameSubscriptions, (shape) => {
        const counted = loads(uniformAssignor(input(shape)));
        expect(Math.max(...counted) - Math.min(...counted)).toBeLessThanOrEqual(1);
      }),
      RUNS,
    );
  });

  test("leaves no partition that could move to a member with at least two partitions fewer", () => {
    fc.assert(
      fc.property(anySubscriptions, (shape) => {
        const given = input(shape);
        const assignment = uniformAssignor(given);
        for (const topics of assignment.values()) {
          for (const [to, { topics: subscribed }] of given.members) {
            if (countPartitions(topics) - countPartitions(assignment.get(to)!) < 2) continue;
            expect([...topics.keys()].filter((topic) => subscribed.has(topic))).toEqual([]);
          }
        }
      }),
      RUNS,
    );
  });

  test("balances each topic only a few times if many members with different subscriptions join", () => {
    const counts = Array<number>(100).fill(10);
    const all = [...counts.keys()];
    const subscriptions = all.map((member) => member % 2 === 0 ? all : all.slice(0, 80));
    const given = input({ counts, subscriptions }, uniformAssignor(input({ counts, subscriptions: subscriptions.slice(0, 20) })));
    using balance = spyOn(Distribution.prototype, "balance");
    expectComplete(given, uniformAssignor(given));
    expect(balance.mock.calls.length).toBeLessThanOrEqual(10 * counts.length);
  });

  test("moves only the partitions that a new member receives", () => {
    fc.assert(
      fc.property(sameSubscriptions, (shape) => {
        const before = uniformAssignor(input(shape));
        const grown = { ...shape, subscriptions: [...shape.subscriptions, shape.subscriptions[0]!] };
        const after = uniformAssignor(input(grown, before));
        expect(moved(before, after)).toBe(countPartitions(after.get(`m${shape.subscriptions.length}`)!));
      }),
      RUNS,
    );
  });

  test("moves only the partitions of a member that left", () => {
    fc.assert(
      fc.property(sameSubscriptions, (shape) => {
        const before = uniformAssignor(input(shape));
        const after = uniformAssignor(input({ ...shape, subscriptions: shape.subscriptions.slice(1) }, withoutFirst(before)));
        expect(moved(withoutFirst(before), after)).toBe(0);
      }),
      RUNS,
    );
  });
});

/** Removes the first member, and renames the others as `input` names them. */
function withoutFirst(assignment: ReadonlyMap<string, Partitions>): Map<string, Partitions> {
  return new Map([...assignment.values()].slice(1).map((partitions, index) => [`m${index}`, partitions]));
}

describe("rangeAssignor()", () => {
  test("gives members the same range of topics with the same number of partitions", () => {
    const assignment = rangeAssignor(input({ counts: [7, 7], subscriptions: [[0, 1], [0, 1], [0, 1]] }));
    for (const topics of assignment.values()) expect([...topics.get(topicId(0))!]).toEqual([...topics.get(topicId(1))!]);
    expect([...assignment.get("m0")!.get(topicId(0))!]).toEqual([0, 1, 2]);
  });

  test("keeps the order of the members if a new one joins whose name sorts first", () => {
    const before = rangeAssignor(input({ counts: [4], subscriptions: [[0], [0]] }));
    const given = input({ counts: [4], subscriptions: [[0], [0]] }, before);
    const joined: AssignorMember = { name: "a", topics: new Set([topicId(0)]), previous: NO_PARTITIONS };
    const after = rangeAssignor({ ...given, members: new Map([["a", joined], ...given.members]) });
    const ranges = Object.fromEntries([...after].map(([memberId, topics]) => [memberId, [...topics.get(topicId(0))!]]));
    expect(ranges).toEqual({ m0: [0, 1], m1: [2], a: [3] });
  });
});
