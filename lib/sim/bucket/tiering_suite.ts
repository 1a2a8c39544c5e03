/** The runs of the suite `bucket` with tiered storage: records leave the disks soon after their upload, and are read through tiny caches. */
import type { Fault, Plan, Suite } from "../plan.ts";
import { Draws } from "../random.ts";
import { atLeastOne, type Knobs } from "../workloads/knobs.ts";
import { DISK_LOSSES } from "./site.ts";
import { bucketSuite } from "./suite.ts";
import { BEGINNINGS } from "./tiered_topics.ts";

/** With this reserve, a simulated disk is always short of space, but never full. */
const LARGE_RESERVE_BYTES = 15 * 1024 ** 3;
const FIRST_CRASH_MS = 1_500;

export const tieringSuite: Suite = {
  name: "tiering",

  plan(seed: number): Plan {
    const draws = new Draws(seed, "plan/tiering");
    const base = bucketSuite.plan(seed);
    const [own, ...others] = base.workloads;
    const limit = draws.pick(["bytes", "bytes", "time", "space"] as const);
    const has = (...kinds: Fault["kind"][]) => base.faults.some(({ kind }) => kinds.includes(kind));
    const hasWholeDisks = base.nodes > 1 && !has(...DISK_LOSSES);
    const alternates = hasWholeDisks && draws.chance(0.3);
    const retentionMs = atLeastOne(draws.between(500, 4_000));
    const knobs = {
      ...own!.knobs,
      beginning: draws.below(BEGINNINGS.length),
      localBytes: limit === "bytes" ? Math.floor(draws.skewed(1, own!.knobs["retentionBytes"]!)) : -2,
      localMs: limit === "time" ? Math.floor(draws.skewed(1, retentionMs)) : -2,
      retentionMs,
      switchMs: draws.skewed(400, 2_000),
      historians: 1 + draws.below(2),
      // Few damaged objects are read before they are mended.
      damages: 10 * own!.knobs["damages"]!,
      ...alternates && { fragileReplicas: 2 },
      ...hasWholeDisks && draws.chance(0.25) && { rescues: 1, damages: 0 },
    };
    return {
      ...base,
      suite: "tiering",
      knobs: { ...base.knobs, ...drawSettings(draws, limit === "space") },
      workloads: [{ ...own!, knobs }, ...others],
      ...alternates && alternateCrashes(draws, base),
    };
  },

  run: bucketSuite.run,
};

const drawSettings = (draws: Draws, isShortOfSpace: boolean): Knobs => ({
  "bucket.blockBytes": atLeastOne(draws.skewed(100, 5_000)),
  "bucket.cacheBytes": atLeastOne(draws.skewed(5_000, 500_000)),
  "bucket.mergeCount": atLeastOne(draws.skewed(2, 8)),
  ...isShortOfSpace && { "log.min.free.bytes": LARGE_RESERVE_BYTES, "storage.spaceCheckMs": 500 },
});

/** Each replica of the fragile topic returns when the other one crashes, so that an unclean leader is behind the bucket. */
function alternateCrashes(draws: Draws, { faults }: Plan): Pick<Plan, "faults" | "horizonMs"> {
  const forMs = Math.round(draws.between(2_000, 4_000));
  const crashes = [2, 1, 2].map((node, at): Fault => ({ kind: "kill", node, at: FIRST_CRASH_MS + at * forMs, forMs }));
  const horizonMs = FIRST_CRASH_MS + crashes.length * forMs;
  // With all other faults, the two remaining nodes would rarely upload anything.
  const others = faults.filter(({ at }) => at < horizonMs && draws.chance(0.15));
  return { horizonMs, faults: [...crashes, ...others].sort((a, b) => a.at - b.at) };
}
