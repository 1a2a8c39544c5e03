/**
 * Creates the plans for simulations of the storage. The seed decides the kinds of faults, their times, the storage settings and the
 * clients.
 */
import type { Fault, Plan, WorkloadPlan } from "../plan.ts";
import { Draws } from "../random.ts";

const HORIZON_MS = 20_000;
const NODE = 1;
const KIB = 1024, MIB = 1024 * 1024;
const DAY_MS = 86_400_000;
const CRASH_LOOP_CHANCE = 0.1;
const OVERLAPS_CHANCE = 0.3;
const OVERLAPS_HORIZON_MS = 2_000;
/** Settings that avoid checkpoints and large commits. Both let recovery skip the earlier WAL entries of a log. */
const RARE_CHECKPOINTS = { checkpointMs: 60_000, checkpointWalBytes: MIB, recoveryWalBytesMax: 2 * MIB, largeCommitBytes: MIB };

export function planOf(seed: number): Plan {
  const plan = withTransactions(plainPlanOf(seed), new Draws(seed, "plan/transactions"));
  const overlaps = new Draws(seed, "plan/overlaps");
  if (overlaps.chance(OVERLAPS_CHANCE)) return withOverlaps(plan, overlaps);
  const draws = new Draws(seed, "plan/crashLoop");
  return draws.chance(CRASH_LOOP_CHANCE) ? withCrashLoop(plan, draws) : plan;
}

/** Share of the plans with transactions. */
const TRANSACTIONS_CHANCE = 0.4;

/** Adds transactional producers to the topics of some plans. */
function withTransactions(plan: Plan, draws: Draws): Plan {
  if (!draws.chance(TRANSACTIONS_CHANCE)) return plan;
  const workloads = plan.workloads.map((workload) => {
    if (workload.kind !== "topic") return workload;
    const knobs = { ...workload.knobs, transactions: 1 + draws.below(3), endChance: draws.pick([0.1, 0.3, 0.7]), readers: 1 };
    return { ...workload, knobs };
  });
  return { ...plan, workloads };
}

function plainPlanOf(seed: number): Plan {
  return {
    suite: "storage",
    seed,
    horizonMs: HORIZON_MS,
    nodes: 1,
    knobs: knobsOf(new Draws(seed, "plan/knobs")),
    workloads: workloadsOf(new Draws(seed, "plan/workloads")),
    faults: faultsOf(new Draws(seed, "plan/faults")),
  };
}

function knobsOf(draws: Draws): Record<string, number> {
  const tailBytesMax = draws.pick([1, KIB, 8 * KIB, MIB, MIB]);
  return {
    walFileBytes: draws.pick([8 * KIB, 16 * KIB, 64 * KIB, 256 * KIB]),
    walPreallocate: draws.chance(0.7) ? 1 : 0,
    walSparesMax: draws.pick([0, 1, 2, 4]),
    commitBytesMax: draws.pick([1, 600, 4 * KIB, 64 * KIB]),
    queueBytesMax: draws.pick([1, 2 * KIB, 16 * KIB, 256 * KIB]),
    queueBytesReserved: draws.pick([1, KIB, 16 * KIB]),
    durableWriteBytesMax: draws.pick([0, 400, 2 * KIB, MIB]),
    syncStalledMs: draws.pick([60, 250, 1000]),
    syncFatalMs: draws.pick([500, 2_000, 10_000]),
    copyBytesMax: draws.pick([0, 200, KIB, 64 * KIB]),
    tailBytesMax,
    tailHeldBytesMax: draws.pick([1, KIB, 16 * KIB]),
    tailBytesLimit: tailBytesMax * draws.pick([1, 2, 8]),
    checkpointWalBytes: draws.pick([4 * KIB, 32 * KIB, MIB, MIB]),
    checkpointMs: draws.pick([50, 500, 2_000, 5_000, 60_000]),
    openFilesMax: draws.pick([1, 3, 100, 100, 100, 100]),
    indexCacheBytes: draws.pick([0, 200, MIB]),
    idleBufferBytes: draws.pick([0, 20 * MIB]),
    producersPerLogMax: draws.chance(0.1) ? 1 : 10_000,
    producerIdExpirationMs: draws.chance(0.1) ? 2_000 : DAY_MS,
    retentionCheckMs: draws.pick([0, 1_000, 3_000]),
    compactionBufferBytes: draws.pick([200, 4 * KIB, MIB]),
    decompressedBytesMax: MIB,
    restartMs: Math.round(draws.skewed(10, 1_000)),
    appendMs: draws.pick([200, 2_000, 15_000]),
    aimed: draws.pick([0, 1, 1]),
    recoveryWalBytesMax: draws.pick([8 * KIB, 64 * KIB, 2 * MIB]),
    recoveryMemoryBytes: draws.pick([0, 32 * KIB, 64 * MIB]),
    closingLogsMax: draws.pick([0, 1, 1_000]),
    replayAppendBytes: draws.pick([0, 200]),
    largeCommitBytes: draws.pick([1, 1, 400, 4 * KIB, MIB]),
  };
}

function workloadsOf(draws: Draws): WorkloadPlan[] {
  const plans: WorkloadPlan[] = [];
  const pace = draws.skewed(300, 2_000);
  const kinds = ["plain", "plain", "retained", "compacted", "followed"];
  const topics = draws.pick([1, 1, 2, 3]);
  for (let at = 0; at < topics; at++) plans.push(topicOf(draws, draws.pick(kinds), pace * topics));
  if (draws.chance(0.6)) {
    plans.push({
      kind: "raft",
      clients: 1,
      operations: 10_000,
      knobs: {
        thinkMs: Math.round(draws.skewed(500, 4_000)),
        snapshotChance: draws.pick([0, 0.05, 0.3]),
        dataBytes: draws.pick([1, 100, 3_000]),
      },
    });
  }
  for (const [kind, share, low, high] of CHORES) {
    if (draws.chance(share)) plans.push({ kind, clients: 1, operations: 10_000, knobs: { thinkMs: Math.round(draws.skewed(low, high)) } });
  }
  return plans;
}

const CHORES = [["restart", 0.25, 2_000, 8_000], ["checkpoint", 0.3, 500, 5_000], ["maintain", 0.5, 500, 5_000]] as const;

/** Chance that the simulated node is a follower of a topic instead of its leader. Applies to topics with retention or compaction. */
const FOLLOWED_CHANCE = 0.25;

function topicOf(draws: Draws, kind: string, thinkMs: number): WorkloadPlan {
  const clients = 1 + draws.below(4);
  const knobs: Record<string, number> = {
    partitions: 1 + draws.below(3),
    readers: draws.below(2),
    thinkMs: Math.round(thinkMs * clients),
    readThinkMs: Math.round(draws.skewed(300, 3_000)),
    recordBytes: draws.pick([10, 100, 400, 1_000]),
    batchRecords: draws.pick([1, 3, 10]),
    inFlight: draws.pick([1, 2, 3, 5, 5]),
    idempotent: draws.chance(0.7) ? 1 : 0,
    acksOne: draws.chance(0.3) ? 1 : 0,
    lostReplies: draws.pick([0, 0.02, 0.2]),
    segmentBytes: draws.pick([300, 4 * KIB, 16 * KIB, MIB]),
    segmentMs: draws.pick([500, 5_000, 1e12]),
    indexIntervalBytes: draws.pick([1, 100, 4 * KIB]),
    fileDeleteDelayMs: draws.pick([0, 100, 60_000]),
  };
  if (kind === "followed" || kind !== "plain" && draws.chance(FOLLOWED_CHANCE)) {
    Object.assign(knobs, {
      followed: 1,
      idempotent: 0,
      cutChance: draws.pick([0.01, 0.05, 0.2]),
      restartChance: draws.pick([0, 0.01, 0.05]),
      gapChance: draws.pick([0, 0.1, 0.5]),
    });
  }
  if (kind === "retained") {
    if (draws.chance(0.6)) knobs["retentionBytes"] = draws.pick([1, KIB, 16 * KIB]);
    else knobs["retentionMs"] = draws.pick([100, 2_000, 10_000]);
  }
  if (kind === "compacted") {
    Object.assign(knobs, {
      compacted: 1,
      keys: draws.pick([1, 5, 50]),
      minCleanableDirtyRatio: draws.pick([0, 0.5]),
      minCompactionLagMs: draws.pick([0, 1_000]),
      deleteRetentionMs: draws.pick([0, 1_000, DAY_MS]),
      // The storage must ignore these limits, because the topic has no `cleanup.policy=delete`.
      retentionBytes: draws.pick([-1, 1, KIB]),
      retentionMs: draws.pick([-1, 100]),
    });
  } else if (draws.chance(0.3)) knobs["deleteRecordsMs"] = Math.round(draws.skewed(200, 5_000));
  if (draws.chance(0.15)) knobs["recreateMs"] = Math.round(draws.skewed(500, 8_000));
  return { kind: "topic", clients, operations: 10_000, knobs };
}

type FaultMaker = (draws: Draws, at: number) => Fault;

const FAULTS: readonly (readonly [share: number, most: number, make: FaultMaker])[] = [
  [0.4, 5, (draws, at) => ({ kind: "kill", node: NODE, at, forMs: downMs(draws) })],
  [0.6, 5, (draws, at) => ({ kind: "powerLoss", node: NODE, at, forMs: downMs(draws) })],
  [0.15, 4, (draws, at) => ({ kind: "pause", node: NODE, at, forMs: draws.skewed(10, 4_000) })],
  [
    0.15,
    4,
    (draws, at) => ({ kind: "wallJump", node: NODE, at, deltaMs: Math.round((draws.float() - 0.5) * draws.pick([5e3, 1e6, 1e9])) }),
  ],
  [0.1, 2, (draws, at) => ({ kind: "drift", node: NODE, at, forMs: draws.skewed(100, 5_000), rate: draws.pick([0.9, 0.99, 1.01, 1.2]) })],
  [0.25, 3, (_, at) => ({ kind: "syncFails", node: NODE, at })],
  [0.2, 3, (draws, at) => ({ kind: "syncStalls", node: NODE, at, forMs: draws.skewed(20, 12_000) })],
  [0.08, 2, (draws, at) => ({ kind: "syncLies", node: NODE, at, forMs: draws.skewed(10, 5_000) })],
  [0.2, 3, (draws, at) => ({ kind: "diskSlow", node: NODE, at, forMs: draws.skewed(100, 5_000), factor: draws.skewed(2, 200) })],
  [0.25, 3, (draws, at) => ({ kind: "diskFull", node: NODE, at, forMs: draws.skewed(50, 6_000) })],
  [0.15, 2, (_, at) => ({ kind: "writeFails", node: NODE, at })],
  [0.12, 2, (_, at) => ({ kind: "readFails", node: NODE, at })],
];

/** Share of crashes that are followed by a second crash soon after the restart, which may interrupt the recovery. */
const DURING_START_CHANCE = 0.35;

function faultsOf(draws: Draws): Fault[] {
  const faults: Fault[] = [];
  for (const [share, most, make] of FAULTS) {
    if (!draws.chance(share)) continue;
    for (let left = 1 + draws.below(most); left > 0; left--) {
      const fault = make(draws, Math.round(draws.between(10, HORIZON_MS - 500)));
      faults.push(fault);
      if ((fault.kind !== "kill" && fault.kind !== "powerLoss") || !draws.chance(DURING_START_CHANCE)) continue;
      const kind = draws.chance(0.7) ? "powerLoss" : fault.kind;
      faults.push({ kind, node: NODE, at: fault.at + fault.forMs + draws.skewed(0.1, 80), forMs: downMs(draws) });
    }
  }
  return faults.sort((a, b) => a.at - b.at);
}

const downMs = (draws: Draws): number => Math.round(draws.skewed(1, 800));

/**
 * Turns the plan into a short one in which all operations on one topic are milliseconds apart, so that they overlap. In other plans they
 * are seconds apart, and a truncation or a deletion almost never meets a read, a checkpoint, retention or compaction.
 */
function withOverlaps(plan: Plan, draws: Draws): Plan {
  const kind = draws.pick(["plain", "retained", "compacted"]);
  const topic = topicOf(draws, kind, 20);
  // A checkpoint hides mistakes in the WAL entries before it, so some plans have almost none.
  const hasCheckpoints = draws.chance(0.6);
  const knobs: Record<string, number> = {
    ...topic.knobs,
    partitions: draws.pick([1, 1, 2]),
    readers: 2,
    readThinkMs: draws.pick([3, 10, 100]),
    readsAlways: 1,
    recordBytes: draws.pick([10, 100]),
    segmentBytes: draws.pick([300, KIB, 4 * KIB, MIB]),
    timestampSpreadMs: draws.pick([0, 300, 100_000]),
  };
  if (draws.chance(0.75)) {
    Object.assign(knobs, {
      followed: 1,
      thinkMs: draws.pick([3, 10]),
      cutChance: draws.pick([0.1, 0.3]),
      restartChance: draws.pick([0, 0.02, 0.2]),
      checkpointChance: hasCheckpoints ? 0.5 : 0,
      reassignChance: draws.pick([0, 0, 0.1]),
    });
  }
  if (draws.chance(0.25)) knobs["noTimestamps"] = 1;
  else if (draws.chance(TRANSACTIONS_CHANCE)) knobs["transactions"] = 2;
  if (draws.chance(0.25)) knobs["reassignMs"] = draws.pick([30, 100, 300]);
  if (kind === "compacted") Object.assign(knobs, { compacted: draws.pick([1, 2]), minCompactionLagMs: draws.pick([0, 0, 200]) });
  if (kind === "compacted" && draws.chance(0.5)) knobs["maxCompactionLagMs"] = draws.pick([1, 30]);
  if (knobs["compacted"] !== 1 && draws.chance(0.5)) knobs["deleteRecordsMs"] = draws.pick([5, 50]);
  if (kind !== "plain" && draws.chance(0.7)) Object.assign(knobs, { retentionBytes: -1, retentionMs: draws.pick([1, 30, 300]) });
  const chore = (kind: string, thinkMs: number) => ({ kind, clients: 1, operations: 10_000, knobs: { thinkMs } });
  const workloads = [{ ...topic, knobs }, chore("maintain", draws.pick([2, 10, 50]))];
  if (hasCheckpoints) workloads.push(chore("checkpoint", draws.pick([10, 100])));
  // Many plans get only crashes, because every other fault excuses some errors. False syncs would excuse nearly all of them.
  const scale = OVERLAPS_HORIZON_MS / HORIZON_MS;
  const faults = (draws.chance(0.3) ? plan.faults : []).filter(({ kind }) => kind !== "syncLies").map((fault): Fault => (
    { ...fault, at: fault.at * scale, ..."forMs" in fault ? { forMs: fault.forMs * scale } : {} }
  ));
  for (let left = draws.below(8); left > 0; left--) {
    faults.push({ kind: draws.pick(["kill", "powerLoss"]), node: NODE, at: draws.below(OVERLAPS_HORIZON_MS - 10), forMs: 1 });
  }
  faults.sort((a, b) => a.at - b.at);
  const settings = { ...plan.knobs, retentionCheckMs: 0, syncStalledMs: 1_000, slowCallShare: draws.pick([0, 0.05, 0.3]) };
  if (!hasCheckpoints) Object.assign(settings, RARE_CHECKPOINTS);
  return { ...plan, horizonMs: OVERLAPS_HORIZON_MS, knobs: settings, workloads, faults };
}

/**
 * Adds a busy topic and a crash loop to the plan: the process is killed repeatedly, shortly after each start. This detects bugs that make
 * recovery take longer after each crash.
 */
function withCrashLoop(plan: Plan, draws: Draws): Plan {
  const kills: Fault[] = [];
  const aliveMs = draws.skewed(30, 800);
  let at = draws.between(10, HORIZON_MS / 2);
  for (let left = 5 + draws.below(30); left > 0 && at < HORIZON_MS - 500; left--) {
    kills.push({ kind: "kill", node: NODE, at: Math.round(at), forMs: 1 });
    at += draws.between(0.5, 1.5) * aliveMs;
  }
  const knobs = {
    recoveryWalBytesMax: 8 * KIB,
    queueBytesMax: 2 * KIB,
    queueBytesReserved: 1,
    checkpointWalBytes: MIB,
    checkpointMs: 60_000,
  };
  return {
    ...plan,
    knobs: { ...plan.knobs, ...knobs },
    workloads: [...plan.workloads, { ...topicOf(draws, "plain", 20), operations: 500 }],
    faults: [...plan.faults, ...kills].sort((a, b) => a.at - b.at),
  };
}
