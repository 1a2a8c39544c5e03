/**
 * Random members of a consumer group join, miss replies, disappear and return, while topics change, appends fail and the coordinator
 * restarts. At no time do two members own the same partition, and in the end each partition has an owner.
 */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { ConsumerGroups, type TestMember } from "./consumer_groups.ts";

const MEMBERS = 5;

type Step =
  | { readonly kind: "beat" | "loseReply" | "leave" | "leaveTemporarily" | "replace"; readonly member: number }
  | { readonly kind: "topic"; readonly name: string; readonly partitions: number }
  | { readonly kind: "advance"; readonly ms: number }
  | { readonly kind: "restart" | "failAppends" | "acceptAppends" };

const member = fc.integer({ min: 0, max: MEMBERS - 1 });
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 12, arbitrary: fc.record({ kind: fc.constant("beat" as const), member }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constantFrom("loseReply", "leave", "leaveTemporarily", "replace"), member }) },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("topic" as const),
      name: fc.constantFrom("t", "u"),
      partitions: fc.integer({ min: 0, max: 7 }),
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("advance" as const), ms: fc.constantFrom(500, 5_000, 30_000) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constantFrom("restart", "failAppends", "acceptAppends") }) },
);

class Churn {
  readonly groups = new ConsumerGroups();
  readonly members: TestMember[] = [];
  #created = 0;

  constructor() {
    this.groups.settings = { ...this.groups.settings, assignmentIntervalMs: 1_000 };
    this.groups.topic("t", 6);
    for (let index = 0; index < MEMBERS; index++) this.members.push(this.#newMember(index));
  }

  /** Creates a member. Members with an even index are static. Each member has another subscription. */
  #newMember(index: number): TestMember {
    const topicNames = index === 3 ? ["u"] : ["t", "u"];
    return this.groups.member(`m${index}-${this.#created++}`, { topicNames, instanceId: index % 2 === 0 ? `i${index}` : null });
  }

  run(step: Step): void {
    switch (step.kind) {
      case "beat":
        return this.#beat(this.members[step.member]!);
      case "loseReply":
        return this.members[step.member]!.loseReply();
      case "leave":
        return void this.members[step.member]!.leave(-1);
      case "leaveTemporarily":
        return void this.members[step.member]!.leave(step.member % 2 === 0 ? -2 : -1);
      case "replace":
        // The client was killed. The coordinator does not know it yet.
        this.members[step.member]!.owned = [];
        this.members[step.member] = this.#newMember(step.member);
        return;
      case "topic":
        return this.groups.topic(step.name, step.partitions);
      case "advance":
        return this.groups.advance(step.ms);
      case "restart":
        return this.groups.restart();
      case "failAppends":
        this.groups.appendError = "NOT_ENOUGH_REPLICAS";
        return;
      case "acceptAppends":
        this.groups.appendError = null;
    }
  }

  #beat(member: TestMember): void {
    const error = member.beat();
    // Like a client, give up everything and join again.
    if (["UNKNOWN_MEMBER_ID", "FENCED_MEMBER_EPOCH", "FENCED_INSTANCE_ID", "GROUP_ID_NOT_FOUND"].includes(error)) member.reset();
  }

  /** Lets all members send heartbeats until nothing changes. */
  settle(): void {
    this.groups.appendError = null;
    for (let round = 0; round < 40; round++) {
      this.groups.advance(5_000);
      for (const member of this.members) this.#beat(member);
    }
  }

  /** Counts the owners of each partition. Members that the coordinator has removed do not count, because it rejects their commits. */
  owners(): Map<string, number> {
    const known = new Set(this.groups.machine.describeConsumerGroup("g")?.members.map(({ memberId }) => memberId));
    const owners = new Map<string, number>();
    for (const { owned } of this.members.filter(({ memberId }) => known.has(memberId))) {
      for (const partition of owned) owners.set(partition, (owners.get(partition) ?? 0) + 1);
    }
    return owners;
  }
}

test("each partition has at most one owner at any time, and exactly one after a while", () => {
  fc.assert(
    fc.property(fc.array(step, { minLength: 20, maxLength: 120 }), (steps) => {
      const churn = new Churn();
      for (const step of steps) {
        churn.run(step);
        expect([...churn.owners()].filter(([, count]) => count > 1)).toEqual([]);
      }
      churn.settle();
      const described = churn.groups.machine.describeConsumerGroup("g")!;
      expect(described.state).toBe("Stable");
      expect([...churn.owners().keys()].sort()).toEqual(churn.groups.allPartitions());
      expect([...churn.owners().values()].every((count) => count === 1)).toBe(true);
    }),
    { numRuns: 200, seed: 848 },
  );
});
