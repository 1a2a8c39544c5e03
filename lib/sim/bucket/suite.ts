/** The faults of the cluster suite and of an object store, for a cluster that copies itself to a bucket and is restored from it. */
import { REGISTRY, SECURED } from "../broker/knobs.ts";
import { BALANCED } from "../cluster/load_balancer.ts";
import { clusterPlan } from "../cluster/suite.ts";
import type { Fault, Plan, Suite, WorkloadPlan } from "../plan.ts";
import { Draws } from "../random.ts";
import { elections } from "../workloads/elections.ts";
import { atLeastOne, type Knobs } from "../workloads/knobs.ts";
import { moves } from "../workloads/moves.ts";
import { LONG_UNDO_MS, MISTAKES } from "./mistakes.ts";
import { BucketRun } from "./run.ts";
import { appliesTo, DISK_LOSSES, isForgetful } from "./site.ts";

/** Packet loss continues during a restore. With more, the nodes lose their connections too often to finish it. */
const LOSS_SHARE_MAX = 0.02;

export const bucketSuite: Suite = {
  name: "bucket",

  plan(seed: number): Plan {
    const draws = new Draws(seed, "plan/bucket");
    const base = clusterPlan(seed, "log");
    const nodes = draws.chance(0.2) ? 1 : base.nodes;
    const horizonMs = Math.round(draws.between(0.3, 1) * base.horizonMs);
    // A run with such a disk has neither moves nor a rescue.
    const mayForget = new Draws(seed, "plan/bucket/disks").chance(0.5);
    const faults = base.faults.filter((fault) => fault.at < horizonMs && appliesTo(fault, nodes) && (mayForget || !isForgetful(fault)))
      // A rescue leaves a single node, which needs a correct clock.
      .map((fault) => fault.kind === "wrongClock" ? { ...fault, forMs: Math.min(fault.forMs, horizonMs - fault.at) } : fault);
    const has = (...kinds: Fault["kind"][]) => faults.some(({ kind }) => kinds.includes(kind));
    const own = drawWorkload(draws, nodes > 1 && !has("damage") && draws.chance(has("newDisk") ? 0.7 : 0.2), !has("wallJump"));
    const mover = moves.plan(draws);
    const hasMoves = nodes > 1 && !has(...DISK_LOSSES) && draws.chance(0.4);
    const others = [
      ...base.workloads.filter(({ kind }) => kind === elections.kind),
      ...hasMoves ? [{ ...mover, knobs: { ...mover.knobs, lowestMinInSync: 2 } }] : [],
    ];
    const knobs: Record<string, number> = { ...base.knobs, ...drawSettings(draws) };
    if (knobs["net.lossShare"]! > LOSS_SHARE_MAX) knobs["net.lossShare"] = LOSS_SHARE_MAX;
    const mistake = drawMistake(new Draws(seed, "plan/bucket/mistake"));
    const workloads = [{ ...own, knobs: { ...own.knobs, mistake, ...drawAbsences(new Draws(seed, "plan/bucket/absences")) } }, ...others];
    return { suite: "bucket", seed, horizonMs, nodes, knobs: without(knobs, UNSUITABLE), workloads, faults };
  },

  run: (plan, trace = false) => new BucketRun(plan, trace).run(),
};

/** Knobs of the cluster suite that need its load balancer, or its number of nodes or clients. */
const UNSUITABLE = [
  BALANCED,
  "default.replication.factor",
  "max.connections",
  "max.connection.creation.rate",
  "producers.per.partition.max",
];

const without = (knobs: Knobs, names: readonly string[]): Knobs =>
  Object.fromEntries(Object.entries(knobs).filter(([name]) => !names.includes(name)));

function drawSettings(draws: Draws): Knobs {
  const packBytes = atLeastOne(draws.skewed(500, 200_000));
  const sometimes = (name: string, min: number, max: number) => draws.chance(0.6) && { [name]: atLeastOne(draws.skewed(min, max)) };
  return {
    [SECURED]: 1,
    [REGISTRY]: 1,
    "bucket.lag.ms": atLeastOne(draws.skewed(200, 2_000)),
    "bucket.undo.ms": draws.chance(0.25) ? LONG_UNDO_MS : atLeastOne(draws.between(1_000, 6_000)),
    "bucket.packBytes": packBytes,
    // A merge must be able to make a chunk that is not small.
    "bucket.smallChunkBytes": atLeastOne(packBytes / draws.between(3, 16)),
    ...sometimes("bucket.mergeCount", 2, 10),
    ...sometimes("bucket.deltasMax", 1, 20),
    "log.segmentBytes": atLeastOne(draws.skewed(300, 4_000)),
    "log.retention.check.interval.ms": atLeastOne(draws.skewed(100, 1_000)),
    // The records are older than the defaults of both settings.
    "log.retention.ms": -1,
    "producer.id.expiration.ms": 2_000_000_000,
    "log.cleaner.min.cleanable.ratio": 0.01,
  };
}

const drawAbsences = (draws: Draws): Knobs => ({
  wrongShare: draws.chance(0.4) ? draws.skewed(0.05, 0.8) : 0,
  forgetShare: draws.chance(0.7) ? draws.skewed(0.05, 0.3) : 0,
  ...draws.chance(0.1) && { salvages: 1, damages: 0, lostManifests: 1 + draws.below(3) },
});

const drawMistake = (draws: Draws): number => draws.chance(0.4) ? 1 + draws.below(MISTAKES.length - 1) : 0;

function drawWorkload(draws: Draws, isFragile: boolean, hasExactClocks: boolean): WorkloadPlan {
  const flag = (chance: number) => draws.chance(chance) ? 1 : 0;
  const share = () => draws.chance(0.4) ? draws.skewed(0.02, 0.3) : 0;
  const isQuiet = flag(0.5);
  const knobs = {
    pauseMs: draws.skewed(60, 400),
    keys: atLeastOne(draws.skewed(2, 20)),
    tombstoneShare: draws.between(0, 0.5),
    tombstoneMs: atLeastOne(draws.skewed(1, 1_000)),
    retentionBytes: atLeastOne(draws.skewed(300, 5_000)),
    openMs: draws.skewed(20, 2_000),
    transactors: draws.below(3),
    workers: flag(0.4),
    operators: flag(0.7),
    fragileReplicas: isFragile ? 1 + draws.below(2) : 0,
    hasExactClocks: hasExactClocks ? 1 : 0,
    storeDelayMs: draws.skewed(5, 300),
    pageObjects: draws.pick([2, 7, 1_000]),
    busyShare: share(),
    lostShare: share(),
    lateShare: share(),
    lateMs: draws.skewed(200, 8_000),
    outages: flag(0.5) * (1 + draws.below(4)),
    damages: isQuiet * flag(0.3) * (1 + draws.below(4)),
    isQuiet,
    probesOutage: flag(0.2),
    hangs: flag(0.05),
    delaysCleanup: flag(0.15),
    salvages: flag(0.08),
    grows: flag(0.3),
    keepsOld: flag(0.3),
    hasDrill: flag(0.2),
    restoredNodes: 1 + draws.below(3),
    hasRestoreFaults: flag(0.5),
    confirms: flag(0.7),
    restoresAgain: flag(0.5),
    isQuietAgain: flag(0.5),
  };
  return { kind: "bucket", clients: 1, operations: 1, knobs };
}
