import { expect, test } from "bun:test";
import { findUnknownNames, type Plan } from "../../lib/sim/mod.ts";
import { raftSuite } from "../../lib/sim/raft/suite.ts";
import { seedCount } from "../support/seeds.ts";

const SEEDS = seedCount(100);

const quiet: Plan = {
  suite: "raft",
  seed: 1,
  horizonMs: 5_000,
  nodes: 3,
  knobs: {},
  workloads: [{ kind: "propose", clients: 1, operations: 1_000, knobs: { gapMs: 20 } }],
  faults: [],
};

test(`raft violates no invariant over ${SEEDS} seeds of 20 virtual seconds`, () => {
  let acknowledged = 0;
  let terms = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { violation, counts } = raftSuite.run(raftSuite.plan(seed));
    if (violation !== null) throw new Error(`Seed ${seed}: ${violation}`);
    acknowledged += counts["acknowledged"]!;
    terms += counts["terms"]!;
  }
  // The runs must have enough commits and elections, otherwise the oracles check nothing.
  expect(acknowledged).toBeGreaterThan(SEEDS * 30);
  expect(terms).toBeGreaterThan(SEEDS * 3);
}, 60_000);

test("raft runs are the same for the same plan, and differ for another seed", () => {
  const plan = raftSuite.plan(7);
  const run = raftSuite.run(plan);
  expect(raftSuite.run(JSON.parse(JSON.stringify(plan)) as Plan, true).hash).toBe(run.hash);
  expect(raftSuite.run({ ...plan, seed: 8 }).hash).not.toBe(run.hash);
});

test("raft without faults commits all proposals in one term", () => {
  const { violation, counts } = raftSuite.run(quiet);
  expect(violation).toBe(null);
  expect(counts["terms"]).toBeLessThan(4);
  expect(counts["acknowledged"]).toBeGreaterThan(150);
  expect(counts["unknown"]).toBe(0);
});

test("raft survives repeated power losses of all nodes at once", () => {
  const faults = [2_000, 3_500, 5_000].flatMap((at) => [1, 2, 3].map((node) => ({ kind: "powerLoss" as const, at, node, forMs: 10 })));
  const { violation, counts } = raftSuite.run({ ...quiet, horizonMs: 8_000, knobs: { writeMs: 10 }, faults });
  expect(violation).toBe(null);
  expect(counts["terms"]).toBeGreaterThanOrEqual(3);
  expect(counts["acknowledged"]).toBeGreaterThan(100);
});

test("raft ends a node whose disk fails or stalls for too long, and continues with the others", () => {
  const faults = [
    { kind: "syncFails" as const, at: 2_000, node: 1 },
    { kind: "syncStalls" as const, at: 3_000, node: 2, forMs: 4_000 },
  ];
  const { violation, counts, coverage } = raftSuite.run({ ...quiet, horizonMs: 8_000, knobs: { persistMs: 1_000 }, faults });
  expect(violation).toBe(null);
  expect(coverage.get("node.exit")).toBeGreaterThanOrEqual(2);
  expect(counts["acknowledged"]).toBeGreaterThan(100);
});

test("raft makes progress although every leader is isolated soon after its election", () => {
  const runs = [0, 1, 2, 5, 30].map((messages) => {
    const faults = Array.from({ length: 20 }, (_, at) => ({ kind: "leaderCut" as const, at: 1_000 + at * 500, messages, forMs: 30_000 }));
    return raftSuite.run({ ...quiet, horizonMs: 20_000, faults });
  });
  expect(runs.map(({ violation }) => violation)).toEqual([null, null, null, null, null]);
  const terms = runs.map(({ counts }) => counts["terms"]!);
  expect(Math.min(...terms)).toBeGreaterThan(4);
  // A leader that is isolated before its first message commits nothing. Thirty messages are enough for about twelve entries.
  expect(runs[0]!.counts["acknowledged"]).toBeLessThan(runs[4]!.counts["acknowledged"]!);
});

test("findUnknownNames() returns the knobs and faults that the suite does not support", () => {
  const plan: Plan = { ...quiet, knobs: { heartbeat: 1, loss: 0.1 }, faults: [{ kind: "reset", at: 1, node: 1 }] };
  expect(findUnknownNames(raftSuite, plan)).toEqual({ workloads: [], faults: ["reset"], knobs: ["heartbeat"] });
  expect(raftSuite.run({ ...quiet, faults: [{ kind: "reset", at: 1, node: 1 }] }).violation).toContain(
    'This suite does not support the fault "reset"',
  );
});
