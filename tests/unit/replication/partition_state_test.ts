import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { type PartitionInput, PartitionState } from "../../../lib/replication/partition/partition_state.ts";
import type { PartitionImage } from "../../../lib/state/metadata/image.ts";
import { partitionState } from "../../support/replication/partition_setup.ts";

const [ONE, TWO, THREE] = [nodeId(1), nodeId(2), nodeId(3)];
const REPLICAS = [ONE, TWO, THREE];

/** Returns the state of a partition with three replicas, after the inputs. This is node 1. */
function after(inputs: readonly PartitionInput[], minInsyncReplicas = 2): PartitionState {
  const state = new PartitionState(ONE, 0, minInsyncReplicas);
  for (const input of inputs) state.step(input);
  return state;
}

let partitionEpoch = 0;
const metadata = (changes: Partial<PartitionImage> = {}): PartitionInput => ({
  kind: "metadata",
  state: partitionState({ replicas: REPLICAS, isr: REPLICAS, partitionEpoch: ++partitionEpoch, ...changes }),
});
const durable = (end: number): PartitionInput => ({ kind: "durable", end });
const follower = (id: typeof ONE, end: number): PartitionInput => ({ kind: "followerDurable", follower: id, end });

describe("PartitionState.step()", () => {
  test("commits records when all in-sync replicas have them", () => {
    const state = after([metadata(), durable(9), follower(TWO, 7)]);
    expect(state.highWatermark).toBe(0);
    expect(state.step(follower(THREE, 5))).toEqual({ hasLostLeadership: false, hasNewHighWatermark: true });
    expect(state.highWatermark).toBe(5);
    expect(state.step(follower(TWO, 8)).hasNewHighWatermark).toBe(false);
    expect(state.step(metadata({ isr: [ONE, TWO] })).hasNewHighWatermark).toBe(true);
    expect(state.highWatermark).toBe(8);
  });

  test("commits nothing while too few replicas are in sync, until the setting allows it", () => {
    const state = after([metadata({ isr: [ONE] }), durable(9)]);
    expect(state.highWatermark).toBe(0);
    expect(state.step({ kind: "minInsyncReplicas", count: 1 }).hasNewHighWatermark).toBe(true);
    expect(state.highWatermark).toBe(9);
  });

  test("commits nothing while the controller could elect a replica that is not in sync, even if this node's setting allows it", () => {
    const state = after([metadata({ isr: [ONE], elr: [TWO] }), durable(9)], 1);
    expect(state.highWatermark).toBe(0);
    expect(state.refusalOf(-1)).toMatchObject({ error: "NOT_ENOUGH_REPLICAS" });
    expect(state.step(metadata({ isr: [ONE] })).hasNewHighWatermark).toBe(true);
    expect(state.highWatermark).toBe(9);
  });

  test("ignores what followers reported in an earlier leader epoch, because they may have truncated their logs", () => {
    const state = after([metadata(), durable(9), follower(TWO, 9), metadata({ leaderEpoch: 5 }), follower(THREE, 9)]);
    expect(state.highWatermark).toBe(0);
    state.step(follower(TWO, 6));
    expect(state.highWatermark).toBe(6);
  });

  test("stops leading when another node knows a later leader epoch, and leads again only in that epoch", () => {
    const state = after([metadata({ leaderEpoch: 4 }), durable(3)]);
    expect(state.step({ kind: "laterEpoch", leaderEpoch: 4 }).hasLostLeadership).toBe(false);
    expect(state.step({ kind: "laterEpoch", leaderEpoch: 6 }).hasLostLeadership).toBe(true);
    state.step(metadata({ leaderEpoch: 4 }));
    expect(state.isLeader).toBe(false);
    state.step(metadata({ leaderEpoch: 6 }));
    expect(state.isLeader).toBe(true);
  });

  test("reports lost leadership once, and leaves the high watermark to the new leader", () => {
    const state = after([metadata({ isr: [ONE] }), durable(3)], 1);
    const moved = metadata({ leader: 2, leaderEpoch: 5, isr: [ONE] });
    expect(state.step(moved)).toEqual({ hasLostLeadership: true, hasNewHighWatermark: false });
    expect(state.step(moved).hasLostLeadership).toBe(false);
    state.step(durable(8));
    expect([state.isLeader, state.highWatermark]).toEqual([false, 3]);
    expect(state.step(metadata({ leaderEpoch: 4 })).hasNewHighWatermark).toBe(false);
    expect(state.step(metadata({ leaderEpoch: 6, isr: [ONE] })).hasNewHighWatermark).toBe(true);
    expect(state.highWatermark).toBe(8);
  });

  test("ignores all inputs after the partition is closed", () => {
    const state = after([metadata({ isr: [ONE] }), { kind: "closed" }, metadata({ leaderEpoch: 9, isr: [ONE] }), durable(4)], 1);
    expect([state.isLeader, state.leaderEpoch, state.highWatermark]).toEqual([false, 4, 0]);
  });
});

test("PartitionState.refusalOf() depends on the leader, and with acks=-1 on the in-sync replicas", () => {
  const refusals = (state: PartitionState) => ([-1, 0, 1] as const).map((acks) => state.refusalOf(acks)?.error ?? null);
  expect(refusals(after([metadata({ isr: [ONE, TWO] })]))).toEqual([null, null, null]);
  expect(refusals(after([metadata({ isr: [ONE] })]))).toEqual(["NOT_ENOUGH_REPLICAS", null, null]);
  expect(refusals(after([metadata({ leader: 2 })]))).toEqual(Array(3).fill("NOT_LEADER_OR_FOLLOWER"));
});

test("PartitionState never commits a record that an in-sync replica may not have, whatever the order of the inputs", () => {
  const end = fc.nat(20);
  const input: fc.Arbitrary<PartitionInput> = fc.oneof(
    fc.record({ kind: fc.constant("durable" as const), end }),
    fc.record({ kind: fc.constant("followerDurable" as const), follower: fc.constantFrom(TWO, THREE), end }),
    fc.record({ kind: fc.constant("minInsyncReplicas" as const), count: fc.option(fc.integer({ min: 1, max: 4 })) }),
    fc.tuple(fc.constantFrom(1, 1, 2, -1), fc.integer({ min: 3, max: 8 }), fc.subarray([TWO, THREE])).map(([leader, leaderEpoch, others]) =>
      metadata({ leader, leaderEpoch, isr: [ONE, ...others] })
    ),
  );
  fc.assert(
    fc.property(fc.array(input, { maxLength: 40 }), (inputs) => {
      const state = new PartitionState(ONE, 0, 1);
      let epoch = -1, isLeader = false, own = 0, minInsync: number | null = 1;
      let isr: readonly number[] = [];
      const ends = new Map<number, number>();
      for (const input of inputs) {
        if (input.kind === "durable") own = input.end;
        else if (input.kind === "followerDurable") ends.set(input.follower, input.end);
        else if (input.kind === "minInsyncReplicas") minInsync = input.count;
        else if (input.kind === "metadata" && input.state.leaderEpoch >= epoch) {
          if (input.state.leaderEpoch > epoch) ends.clear();
          ({ leaderEpoch: epoch, isr } = input.state);
          isLeader = input.state.leader === ONE;
        }
        const [before, led] = [state.highWatermark, state.isLeader];
        const { hasNewHighWatermark, hasLostLeadership } = state.step(input);
        expect([state.leaderEpoch, state.isLeader]).toEqual([epoch, isLeader]);
        expect(hasLostLeadership).toBe(led && !isLeader);
        expect(hasNewHighWatermark).toBe(state.highWatermark > before);
        const common = Math.min(own, ...isr.filter((id) => id !== ONE).map((id) => ends.get(id) ?? 0));
        const mayCommit = isLeader && isr.length >= Math.min(minInsync ?? 2, 3);
        expect(state.highWatermark).toBe(mayCommit ? Math.max(before, common) : before);
      }
    }),
    { numRuns: 1_000 },
  );
});
