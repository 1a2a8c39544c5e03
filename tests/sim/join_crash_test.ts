import { expect, test } from "bun:test";
import { ALWAYS, AUTOMATIC_IDS, FOUNDERS } from "../../lib/sim/broker/knobs.ts";
import type { Fault } from "../../lib/sim/plan.ts";
import { SUITES } from "../../lib/sim/suites.ts";

const JOIN_AT_MS = 500;

test("a node that loses power at any moment of its join gets exactly one id", async () => {
  const suite = await SUITES.elastic!();
  const knobs = { ...ALWAYS, [FOUNDERS]: 1, [AUTOMATIC_IDS]: 1 };
  let repeated = 0;
  for (let afterMs = 1; afterMs <= 25; afterMs += 2) {
    const faults: Fault[] = [{ kind: "join", at: JOIN_AT_MS, node: 2 }, {
      kind: "powerLoss",
      at: JOIN_AT_MS + afterMs,
      node: 2,
      forMs: 50,
    }];
    const { violation, coverage } = suite.run({
      suite: "elastic",
      seed: afterMs,
      horizonMs: 1_000,
      nodes: 2,
      knobs,
      workloads: [],
      faults,
    });
    expect({ afterMs, violation }).toEqual({ afterMs, violation: null });
    repeated += coverage.get("join.repeated") ?? 0;
  }
  expect(repeated).toBeGreaterThan(0);
}, 60_000);
