/**
 * A minimal suite for the tests of runner, shrinker and command line: clients increment a counter on a node that may be killed. Its optional bug: a kill within
 * `windowMs` after an acknowledged increment loses the increment.
 */
import { type Fault, type Plan, type RunResult, type Suite, World } from "../../../lib/sim/mod.ts";

export interface ToyOptions {
  /** 0 switches the bug off. */
  readonly windowMs?: number;
  /** A delay from outside of the simulation, which makes the run nondeterministic. */
  readonly leaks?: () => number;
  /** Causes an unhandled rejection at this number of increments. */
  readonly rejectsAt?: number;
}

export function toySuite({ windowMs = 0, leaks, rejectsAt }: ToyOptions = {}): Suite {
  return {
    name: "storage",
    plan(seed) {
      const draws = new World(seed).draws("plan");
      const kinds = ["kill", "pause", "diskFull", "syncFails"] as const;
      const faults = Array.from({ length: draws.below(20) }, (): Fault => {
        const at = draws.between(0, 2000);
        const kind = draws.pick(kinds);
        return kind === "syncFails" ? { at, kind, node: 1 } : { at, kind, node: 1 + draws.below(3), forMs: draws.between(1, 100) };
      });
      return {
        suite: "storage",
        seed,
        horizonMs: 2000,
        nodes: 5,
        knobs: { segmentBytes: 4096, window: draws.below(10) },
        workloads: [{ kind: "write", clients: 3, operations: 50, knobs: { size: 10 } }, {
          kind: "read",
          clients: 2,
          operations: 20,
          knobs: {},
        }],
        faults: faults.sort((a, b) => a.at - b.at),
      };
    },
    run: (plan, trace = false) => run(plan, trace, windowMs, leaks, rejectsAt),
  };
}

function run(plan: Plan, trace: boolean, windowMs: number, leaks?: () => number, rejectsAt?: number): RunResult {
  const world = new World(plan.seed);
  if (trace) world.trace.keepLines();
  let [value, writtenAt, acknowledged] = [0, -Infinity, 0];
  const write = (client: number, left: number): void => {
    if (left === 0) return;
    world.after(world.draws(`client/${client}`).between(1, 100) + (leaks?.() ?? 0), "write", null, () => {
      acknowledged++;
      value++;
      writtenAt = world.now;
      if (acknowledged === rejectsAt) void Promise.reject(new RangeError("nobody looks at this"));
      write(client, left - 1);
    });
  };
  for (const { kind, clients, operations } of plan.workloads) {
    if (kind === "write") { for (let client = 0; client < clients; client++) write(client, operations); }
  }
  for (const fault of plan.faults) {
    world.after(fault.at, fault.kind, null, () => {
      world.coveragePoint(`toy.${fault.kind}`);
      if (fault.kind === "kill" && world.now - writtenAt < windowMs) value--;
    });
  }
  world.run(plan.horizonMs);
  if (value < acknowledged) world.fail(`Acknowledged ${acknowledged}, found ${value} at ${world.now.toFixed(1)} ms`);
  return world.result({ acknowledged });
}
