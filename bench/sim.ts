/**
 * Measures how many seeds per minute and core each suite of the simulator runs: `bun bench/sim.ts [SECONDS]`. Each suite runs for the given
 * time to warm up the JIT compiler, and then again with fixed seeds.
 */
import { createRealIo } from "../lib/io/real/mod.ts";
import { runSeeds, type Suite, type SuiteName, SUITES } from "../lib/sim/mod.ts";
import { type Figure, printTable } from "./support/table.ts";

/**
 * Minimum number of seeds per minute on one core, for runs of 20 virtual seconds. Null if there is no requirement. The first suite starts in a process
 * that has compiled nothing yet.
 */
const REQUIRED: Readonly<Record<SuiteName, number | null>> = {
  raft: 10_000,
  storage: 2_000,
  broker: 300,
  cluster: 100,
  metadata: null,
  peers: null,
  failover: null,
  handover: null,
  operator: null,
  unclean: null,
  access: null,
  upgrade: null,
  elastic: null,
  registry: null,
  queues: null,
  transfer: null,
  bucket: null,
  tiering: null,
};
const WARM_UP_SEED = 1_000_001;
const seconds = Number(process.argv[2] ?? 20);
const { clock } = createRealIo({
  onFatal: (_code, why) => {
    throw new Error(why);
  },
});
const count = (value: number): string => Math.round(value).toLocaleString("en-US");

interface Measured {
  readonly perMinute: number;
  readonly failed: number;
  readonly ours: string;
}

async function measured(suite: Suite, first: number): Promise<Measured> {
  const startedAt = clock.mono();
  const cpu = process.cpuUsage();
  const { seeds, virtualMs, failed } = await runSeeds(suite, { first, count: Infinity, forMs: seconds * 1000, clock, twiceEvery: 0 });
  const { user, system } = process.cpuUsage(cpu);
  // Based on CPU time including engine threads, so that other load on the machine does not matter.
  const perMinute = seeds * 60_000 / ((user + system) / 1000);
  return { perMinute, failed, ours: `${count(perMinute)} (${count(virtualMs / (clock.mono() - startedAt))} x real time)` };
}

const figures: Figure[] = [];
for (const [name, required] of Object.entries(REQUIRED) as [SuiteName, number | null][]) {
  const suite = await SUITES[name]!();
  const row = (what: string, { perMinute, failed, ours }: Measured, target: number | null): Figure => ({
    what: `${what}${failed > 0 ? `, ${failed} FAILED` : ""}`,
    ours,
    beside: required === null ? "no target" : count(required),
    ratio: required === null ? NaN : perMinute / required,
    target,
  });
  figures.push(row(`  the first ${seconds} s`, await measured(suite, WARM_UP_SEED), null));
  figures.splice(-1, 0, row(`${name}, seeds a minute and core`, await measured(suite, 1), required === null ? null : 1));
}
printTable("Simulator speed and targets", figures);
