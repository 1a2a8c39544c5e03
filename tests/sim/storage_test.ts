import { expect, test } from "bun:test";
import type { Fault, Plan } from "../../lib/sim/mod.ts";
import { storageSuite } from "../../lib/sim/storage/suite.ts";
import { seedCount } from "../support/seeds.ts";

const SEEDS = seedCount(20);

const topic = { kind: "topic", clients: 2, operations: 10_000, knobs: { partitions: 2, readers: 1, thinkMs: 100, idempotent: 1 } };
const quiet: Plan = {
  suite: "storage",
  seed: 1,
  horizonMs: 5_000,
  nodes: 1,
  knobs: {
    walFileBytes: 65_536,
    queueBytesMax: 65_536,
    tailBytesMax: 65_536,
    tailBytesLimit: 131_072,
    syncStalledMs: 1_000,
    openFilesMax: 100,
  },
  workloads: [topic, { kind: "raft", clients: 1, operations: 10_000, knobs: { thinkMs: 100 } }],
  faults: [],
};

test(`storage violates no invariant over ${SEEDS} seeds of 20 virtual seconds`, () => {
  let acknowledged = 0;
  let starts = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { violation, counts } = storageSuite.run(storageSuite.plan(seed));
    if (violation !== null) throw new Error(`Seed ${seed}: ${violation}`);
    acknowledged += counts["acknowledged"]!;
    starts += counts["starts"]!;
  }
  // The runs must have enough writes and restarts, otherwise the models check nothing.
  expect(acknowledged).toBeGreaterThan(SEEDS * 30);
  expect(starts).toBeGreaterThan(SEEDS * 4);
}, 60_000);

test("storage runs are the same for the same plan, and differ for another seed", () => {
  const plan = storageSuite.plan(7);
  const run = storageSuite.run(plan);
  expect(storageSuite.run(JSON.parse(JSON.stringify(plan)) as Plan, true).hash).toBe(run.hash);
  expect(storageSuite.run({ ...plan, seed: 8 }).hash).not.toBe(run.hash);
});

test("storage without faults acknowledges every batch", () => {
  const { violation, counts } = storageSuite.run(quiet);
  expect(violation).toBe(null);
  expect(counts["acknowledged"]).toBe(counts["appended"]!);
  expect(counts["acknowledged"]).toBeGreaterThan(60);
  expect(counts["refused"]).toBe(0);
});

test("storage stores a retried batch once, whether the first attempt survived a crash or not", () => {
  const faults = Array.from(
    { length: 12 },
    (_, at): Fault => ({ kind: at % 3 === 0 ? "powerLoss" : "kill", node: 1, at: 300 + at * 370, forMs: 10 }),
  );
  const busy = { ...topic, knobs: { ...topic.knobs, thinkMs: 5, inFlight: 5 } };
  // A kill must hit a batch between its write and its answer. This needs several seeds.
  let duplicates = 0;
  for (let seed = 1; seed <= 6; seed++) {
    const { violation, counts } = storageSuite.run({ ...quiet, seed, workloads: [busy], faults });
    expect([seed, violation]).toEqual([seed, null]);
    expect(counts["starts"]).toBeGreaterThan(12);
    duplicates += counts["duplicates"]!;
  }
  expect(duplicates).toBeGreaterThan(5);
}, 60_000);

test("storage refuses batches while the disk is full, and accepts them again afterwards", () => {
  const { violation, counts, coverage } = storageSuite.run({ ...quiet, faults: [{ kind: "diskFull", node: 1, at: 1_000, forMs: 2_000 }] });
  expect(violation).toBe(null);
  expect(coverage.get("disk.diskFull")).toBe(1);
  expect(counts["refused"]).toBeGreaterThan(5);
  expect(counts["starts"]).toBe(3);
});

test("storage does not retry in a tight loop on a full disk", () => {
  const full = { kind: "diskFull", node: 1, at: 1_000, forMs: 3_000 } as const;
  const { events } = storageSuite.run({ ...quiet, faults: [full] });
  expect(events).toBeLessThan(1.5 * storageSuite.run(quiet).events);
});

test("storage ends the process after a failed sync, and a power loss afterwards loses no acknowledged batch", () => {
  const faults: Fault[] = [{ kind: "syncFails", node: 1, at: 1_000 }, { kind: "powerLoss", node: 1, at: 2_000, forMs: 10 }];
  const { violation, counts } = storageSuite.run({ ...quiet, faults });
  expect(violation).toBe(null);
  // The first start, one after each fault, and two final ones.
  expect(counts["starts"]).toBe(5);
});

test("storage after false syncs and a power loss refuses to start or serves only data that was written", () => {
  let refused = 0;
  for (let seed = 1; seed <= 15; seed++) {
    const faults: Fault[] = [
      { kind: "syncLies", node: 1, at: 1_000, forMs: 2_000 },
      { kind: "powerLoss", node: 1, at: 3_500, forMs: 10 },
    ];
    const { violation, coverage } = storageSuite.run({ ...quiet, seed, faults });
    if (violation !== null) throw new Error(`Seed ${seed}: ${violation}`);
    refused += coverage.get("sim.storage.refusedAfterLies") ?? 0;
  }
  expect(refused).toBeLessThan(15);
});

test("a log that is deleted during its truncation is closed, and not corrupt", () => {
  expect(storageSuite.run(storageSuite.plan(52)).violation).toBeNull();
});
