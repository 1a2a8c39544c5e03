/**
 * The simulation of a cluster (cluster suite): several complete brokers, each on its own machine, with the same clients as in the simulation
 * of a single broker.
 */
import { drawKnobs } from "../broker/knobs.ts";
import { clientName } from "../broker/names.ts";
import { BrokerRun } from "../broker/run.ts";
import { isReplacement, type Plan, type Suite, type WorkloadPlan } from "../plan.ts";
import { Draws } from "../random.ts";
import { firstBatches } from "../workloads/first_batches.ts";
import { consumerGroups, consumerGroupSettings, GROUP_KINDS, withGroupProtocol } from "../workloads/groups.ts";
import { httpCluster } from "../workloads/http_cluster.ts";
import { atLeastOne } from "../workloads/knobs.ts";
import { allowsSingleCopy, minInSync } from "../workloads/min_in_sync.ts";
import { workloadOf } from "../workloads/mod.ts";
import { drawClusterFaults, drawDamage, drawForgetfulDisk, drawLongAbsence, drawLostDisk, drawMaintenance } from "./draw_faults.ts";
import { drawBalancerKnobs, isBalanced } from "./load_balancer.ts";
import { withWrongClock } from "./wrong_clock.ts";

/** Fraction of runs with five nodes instead of three. */
const FIVE_NODES_CHANCE = 0.1;
/** Fraction of the runs with five nodes in which topics have three replicas instead of five. */
const THREE_REPLICAS_CHANCE = 0.5;
/** Fraction of runs in which one node loses its disk. */
const LOST_DISK_CHANCE = 0.2;
/** Fraction of runs in which files are damaged, unless a disk is lost or records may have only one copy. */
const DAMAGE_CHANCE = 0.3;
/** Fraction of the other runs in which one node returns with an old copy of its disk, or with a damaged file that it needs to start. */
const FORGETFUL_DISK_CHANCE = 0.35;
/** Fraction of the bad disks that fail while one node is stopped and another one crashes. */
const MAINTENANCE_CHANCE = 0.6;
const HORIZON_MS = 10_000;
const GROUPS_HORIZON_MS = 20_000;
/** Number of additional client machines that faults can target. Workloads create such machines for tasks like setting up topics. */
const EXTRA_MACHINES = 2;
/** Workloads that work in a cluster, because their clients send each request to the node that is responsible for it. */
const KINDS = ["log", "sequences", "groups", "retention", "topics"] as const;
/**
 * Workload settings that turn off acks=1 and retention limits. With acks=1, a leader change can lose acknowledged records. With a limit,
 * the checks accept any log start offset, so only the runs of `drawCleanup` have one.
 */
const WITHOUT_LOSSES = { acks1Share: 0, retentionBytes: 0, retentionMs: 0 };
/** Fraction of the runs of the retention workload in which the brokers delete or compact segments. */
const CLEANUP_CHANCE = 0.75;
/** Fraction of the runs with a compacted topic in which producers also write tombstones. */
const TOMBSTONES_CHANCE = 0.5;
/**
 * Long disk timeouts that keep the group coordinator from failing over on a slow disk. Used in runs with KIP-848 consumers.
 * Each failover resets the session timers, so with frequent failovers a crashed member would never expire.
 */
const STEADY_COORDINATOR = { "wal.sync.stall.ms": 1_000, "wal.sync.exit.ms": 10_000 };
/**
 * Minimum TCP receive window. With a smaller one, messages would take seconds on a slow network, and the nodes would lose their connections
 * to each other.
 */
const WINDOW_BYTES_MIN = 1_024;
const ELECTIONS_CHANCE = 0.5;
/** Fraction of runs in which `min.insync.replicas` changes. */
const MIN_IN_SYNC_CHANCE = 0.15;
/** Fraction of runs that use the transaction workload instead of another workload. */
const TRANSACTIONS_CHANCE = 0.2;
/** Fraction of the runs of the sequences workload that also check first batches. With a load balancer, all of them do. */
const FIRST_BATCHES_CHANCE = 0.25;
/** Fraction of the runs of the workloads `log` and `sequences` that also use the HTTP API of all nodes, unless clocks drift. */
const HTTP_CHANCE = 0.4;
/** Fraction of runs with frequent Raft snapshots. With the default settings, a run is too short for a snapshot. */
const SNAPSHOTS_CHANCE = 0.3;
/** The knob for the number of Raft entries between two snapshots. */
export const SNAPSHOT_ENTRIES = "raft.snapshotEntries";

const drawSnapshotKnobs = (draws: Draws): Plan["knobs"] =>
  draws.chance(SNAPSHOTS_CHANCE) ? { [SNAPSHOT_ENTRIES]: atLeastOne(draws.skewed(1, 20)) } : {};

/**
 * Returns random replication settings: the defaults in half of the runs, otherwise small requests and short timeouts that make followers
 * lag.
 */
export function drawReplicationKnobs(draws: Draws): Plan["knobs"] {
  if (draws.chance(0.5)) return {};
  return {
    "replication.requestBytes": Math.ceil(draws.skewed(1, 10_000)),
    "replication.inFlightBytes": Math.ceil(draws.skewed(1, 20_000)),
    "replication.inFlightRequests": 1 + draws.below(8),
    "replication.requestPartitions": 1 + draws.below(10),
    "replication.olderReads": 1 + draws.below(2),
    "replication.retryMs": Math.ceil(draws.skewed(1, 100)),
    "replication.failedRetryMs": Math.ceil(draws.skewed(10, 1_000)),
    "replication.highWatermarkMs": Math.ceil(draws.skewed(10, 1_000)),
    "replication.lagMs": Math.ceil(draws.skewed(200, 30_000)),
    "replication.unreachableMs": Math.ceil(draws.skewed(50, 1_000)),
  };
}

/** Returns settings under which records soon move from memory to their files, and the scrubber reads them several times in a run. */
const drawDamageKnobs = (draws: Draws): Plan["knobs"] => ({
  "storage.checkpointMs": atLeastOne(draws.skewed(50, 1_000)),
  "log.scrub.interval.ms": atLeastOne(draws.skewed(500, 8_000)),
});

/** Settings of the brokers and of the retention workload. */
interface Cleanup {
  readonly brokers: Plan["knobs"];
  readonly workload: Plan["knobs"];
}

/** Returns settings under which segments are deleted or compacted many times in a run. */
function drawCleanup(draws: Draws, tombstoneDraws: Draws, operations: number): Cleanup {
  const isCompacted = draws.chance(0.5);
  if (isCompacted && tombstoneDraws.chance(TOMBSTONES_CHANCE)) return drawTombstones(tombstoneDraws, operations);
  const limitChance = isCompacted ? 0.15 : 0.7;
  return {
    brokers: {
      "log.segmentBytes": atLeastOne(draws.skewed(200, 4_000)),
      "log.retention.check.interval.ms": atLeastOne(draws.skewed(100, 2_000)),
    },
    workload: {
      retentionBytes: draws.chance(limitChance) ? atLeastOne(draws.skewed(200, 10_000)) : 0,
      retentionMs: draws.chance(limitChance) ? atLeastOne(draws.skewed(100, 5_000)) : 0,
      compactedKeys: isCompacted ? atLeastOne(draws.skewed(1, 50)) : 0,
    },
  };
}

/**
 * Returns settings under which tombstones expire while a node is away. This takes two compactions, so they are frequent, and producers
 * write during most of the run. Few runs delete records by offset, because that also removes the values of deleted keys.
 */
function drawTombstones(draws: Draws, operations: number): Cleanup {
  return {
    brokers: {
      "log.segmentBytes": atLeastOne(draws.skewed(200, 1_000)),
      "log.retention.check.interval.ms": atLeastOne(draws.skewed(100, 400)),
    },
    workload: {
      compactedKeys: atLeastOne(draws.skewed(5, 50)),
      tombstoneShare: draws.between(0.2, 0.5),
      deleteRetentionMs: atLeastOne(draws.skewed(1, 500)),
      together: 1,
      pauseMs: draws.between(0.4, 0.8) * HORIZON_MS / operations,
      ...(draws.chance(0.8) && { cutters: 0 }),
    },
  };
}

export function withRoom(knobs: Plan["knobs"]): Plan["knobs"] {
  const windowMin = knobs["net.windowBytesMin"];
  return windowMin === undefined ? knobs : { ...knobs, "net.windowBytesMin": Math.max(windowMin, WINDOW_BYTES_MIN) };
}

export const clusterSuite: Suite = {
  name: "cluster",

  plan(seed: number): Plan {
    const hasTransactions = new Draws(seed, "plan/transactions?").chance(TRANSACTIONS_CHANCE);
    return clusterPlan(seed, hasTransactions ? "transactions" : new Draws(seed, "plan/workloads").pick(KINDS));
  },

  run: (plan, trace = false) => new BrokerRun(plan, trace).run(),
};

/** Returns the plan of a run with the main workload `chosen`. */
export function clusterPlan(seed: number, chosen: typeof KINDS[number] | "transactions"): Plan {
  const draws = (stream: string) => new Draws(seed, `plan/${stream}`);
  const kind = withGroupProtocol(chosen, draws("group protocol"));
  const workload = workloadOf(kind).plan(draws(kind));
  const horizonMs = GROUP_KINDS.has(kind) ? GROUPS_HORIZON_MS : HORIZON_MS;
  const hasCleanup = kind === "retention" && draws("cleanup?").chance(CLEANUP_CHANCE);
  const cleanup = hasCleanup ? drawCleanup(draws("cleanup"), draws("tombstones"), workload.operations) : null;
  const workloads: WorkloadPlan[] = [{ ...workload, knobs: { ...workload.knobs, ...WITHOUT_LOSSES, ...cleanup?.workload } }];
  if (draws("elections").chance(ELECTIONS_CHANCE)) workloads.push(workloadOf("elections").plan(draws("elections")));
  const changesMinInSync = draws("min in sync?").chance(MIN_IN_SYNC_CHANCE);
  if (changesMinInSync) workloads.push(minInSync.plan(draws("min in sync")));
  const balancer = drawBalancerKnobs(seed);
  if (kind === "sequences" && (isBalanced(balancer) || draws("first batches?").chance(FIRST_BATCHES_CHANCE))) {
    const plan = firstBatches.plan(draws("first batches"));
    workloads.push(isBalanced(balancer) ? plan : { ...plan, knobs: { ...plan.knobs, changesLeader: 1 } });
  }
  const clients = Array.from({ length: workload.clients + EXTRA_MACHINES }, (_, at) => clientName(at + 1));
  const situation = { horizonMs, nodes: draws("five nodes?").chance(FIVE_NODES_CHANCE) ? 5 : 3, clients };
  const losesDisk = draws("lost disk?").chance(LOST_DISK_CHANCE) && !allowsSingleCopy(workloads);
  const forgets = draws("forgetful disk?").chance(FORGETFUL_DISK_CHANCE) && !allowsSingleCopy(workloads);
  const forgetfulDisk = forgets ? [drawForgetfulDisk(draws("forgetful disk"), situation)] : [];
  const lostDisk = losesDisk ? drawLostDisk(draws("lost disk"), situation) : forgetfulDisk;
  const badDisk = lostDisk.find(isReplacement);
  const isInMaintenance = badDisk !== undefined && draws("maintenance?").chance(MAINTENANCE_CHANCE);
  const maintenance = isInMaintenance ? drawMaintenance(draws("maintenance"), badDisk, situation) : [];
  const absence = cleanup === null && !changesMinInSync ? [] : [drawLongAbsence(draws("absence"), situation)];
  // After retention on one replica, the others cannot restore these records any more.
  const expires = (cleanup?.workload["retentionBytes"] ?? 0) + (cleanup?.workload["retentionMs"] ?? 0) > 0;
  const isDamaged = draws("damage?").chance(DAMAGE_CHANCE) && lostDisk.length === 0 && !expires && !allowsSingleCopy(workloads);
  const damage = isDamaged ? drawDamage(draws("damage"), situation) : [];
  const faults = [...drawClusterFaults(draws("faults"), situation), ...lostDisk, ...maintenance, ...absence, ...damage].sort((a, b) =>
    a.at - b.at
  );
  const allowsHttp = (kind === "log" || kind === "sequences") && !faults.some((fault) => fault.kind === "drift");
  if (allowsHttp && draws("http?").chance(HTTP_CHANCE)) workloads.push(httpCluster.plan(draws("http")));
  return withWrongClock({
    suite: "cluster",
    seed,
    horizonMs,
    nodes: situation.nodes,
    knobs: {
      ...withRoom(drawKnobs(draws("knobs"))),
      ...drawReplicationKnobs(draws("replication")),
      ...drawSnapshotKnobs(draws("snapshots")),
      ...consumerGroupSettings(draws("consumer groups")),
      ...(kind === consumerGroups.kind && STEADY_COORDINATOR),
      ...(isDamaged && drawDamageKnobs(draws("damage knobs"))),
      ...cleanup?.brokers,
      ...balancer,
      ...(situation.nodes === 5 && draws("three replicas?").chance(THREE_REPLICAS_CHANCE) && { "default.replication.factor": 3 }),
    },
    workloads,
    faults,
  });
}
