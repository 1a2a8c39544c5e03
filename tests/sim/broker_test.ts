import { expect, test } from "bun:test";
import type { Plan } from "../../lib/sim/mod.ts";
import { SUITES } from "../../lib/sim/suites.ts";
import { seedCount } from "../support/seeds.ts";

const SEEDS = seedCount(20);

const suite = await SUITES.broker!();

test(`all oracles accept ${SEEDS} seeds with faults`, () => {
  let acknowledged = 0;
  let starts = 0;
  for (let seed = 100; seed < 100 + SEEDS; seed++) {
    const { violation, counts } = suite.run(suite.plan(seed));
    expect({ seed, violation }).toEqual({ seed, violation: null });
    acknowledged += counts["acknowledged"] ?? 0;
    starts += counts["starts"] ?? 0;
  }
  // The clients got work done, and there were crashes.
  expect(acknowledged).toBeGreaterThan(15 * SEEDS);
  expect(starts).toBeGreaterThan(2 * SEEDS);
}, 60_000);

test("the same plan always gives the same run, also after saving and loading it", () => {
  for (let seed = 1; seed <= seedCount(4); seed++) {
    const plan = suite.plan(seed);
    const first = suite.run(plan);
    const second = suite.run(JSON.parse(JSON.stringify(plan)) as Plan, true);
    expect([second.hash, second.events]).toEqual([first.hash, first.events]);
    expect(suite.plan(seed)).toEqual(plan);
  }
});

test("requests whose memory is held by the logs do not block the broker from reading new ones", () => {
  const basePlan = suite.plan(3);
  const clients = {
    requestTimeoutMs: 3_000,
    connectTimeoutMs: 3_000,
    retryBackoffMs: 100,
    metadataMaxAgeMs: 300_000,
    connectionsMaxIdleMs: 500_000,
  };
  const restarts = { lives: 1, lifeMs: 10_000, betweenLivesMs: 1 };
  const producers = { valueBytes: 60_000, pauseMs: 20, together: 8, lingerMs: 1, batchBytes: 100, bufferBytes: 10_000_000, inFlightMax: 5 };
  const guarantees = { deliveryTimeoutMs: 20_000, acks0Share: 0, acks1Share: 0, plainShare: 0, compression: 0 };
  const plan: Plan = {
    ...basePlan,
    horizonMs: 5_000,
    knobs: { "queued.max.request.bytes": 200_000, "log.min.free.bytes": 65_536 },
    workloads: [{
      kind: "log",
      clients: 2,
      operations: 60,
      knobs: { ...clients, ...restarts, ...producers, ...guarantees, partitions: 2, readers: 0 },
    }],
    faults: [],
  };
  const { violation, counts } = suite.run(plan);
  expect([violation, counts["acknowledged"]]).toEqual([null, 120]);
});
