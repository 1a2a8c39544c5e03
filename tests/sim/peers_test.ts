import { expect, test } from "bun:test";
import { type Plan, World } from "../../lib/sim/mod.ts";
import { nodeId } from "../../lib/protocol/mod.ts";
import { DeliveryCheck } from "../../lib/sim/peers/delivery_check.ts";
import { peersSuite } from "../../lib/sim/peers/suite.ts";
import { heartbeat } from "../support/peers/cluster.ts";
import { seedCount } from "../support/seeds.ts";

const SEEDS = seedCount(40);

const quiet: Plan = {
  suite: "peers",
  seed: 1,
  horizonMs: 5_000,
  nodes: 3,
  knobs: {},
  workloads: [{ kind: "propose", clients: 1, operations: 1_000, knobs: { gapMs: 20 } }],
  faults: [],
};

test(`Raft over the connections between nodes violates no invariant over ${SEEDS} seeds`, () => {
  const counts = { acknowledged: 0, terms: 0 };
  for (let seed = 1; seed <= SEEDS; seed++) {
    const result = peersSuite.run(peersSuite.plan(seed));
    if (result.violation !== null) throw new Error(`Seed ${seed}: ${result.violation}`);
    counts.acknowledged += result.counts["acknowledged"]!;
    counts.terms += result.counts["terms"]!;
  }
  // The runs must have enough commits and elections, otherwise the oracles check nothing.
  expect(counts.acknowledged).toBeGreaterThan(SEEDS * 30);
  expect(counts.terms).toBeGreaterThan(SEEDS * 3);
}, 120_000);

test("runs of the peers suite are the same for the same plan", () => {
  const plan = peersSuite.plan(7);
  expect(peersSuite.run(JSON.parse(JSON.stringify(plan)) as Plan).hash).toBe(peersSuite.run(plan).hash);
});

test("Raft over the connections between nodes commits all proposals in one term if there are no faults", () => {
  const { violation, counts } = peersSuite.run(quiet);
  expect(violation).toBe(null);
  expect(counts["terms"]).toBeLessThan(4);
  expect(counts["acknowledged"]).toBeGreaterThan(150);
  expect(counts["unknown"]).toBe(0);
});

test("DeliveryCheck finds changed, repeated and reordered messages, but allows lost ones", () => {
  const violationOf = (...received: readonly number[]): string | null => {
    const world = new World(1);
    const check = new DeliveryCheck(world);
    for (const at of [1, 2, 3]) check.sent(heartbeat(1, 2, at));
    for (const at of received) check.received(heartbeat(1, 2, at));
    return world.violation?.message ?? null;
  };
  expect(violationOf(1, 3)).toBeNull();
  const violation = "Node 2 received a message that node 1 did not send, or sent earlier: append of term 1";
  for (const wrong of [[1.5], [1, 1], [2, 1]]) expect(violationOf(...wrong)).toBe(violation);
  const world = new World(1);
  const check = new DeliveryCheck(world);
  check.sent(heartbeat(1, 2, 1));
  check.received({ ...heartbeat(1, 2, 1), from: nodeId(3) });
  expect(world.violation).not.toBeNull();
});
