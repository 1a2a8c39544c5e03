/**
 * Simulates unclean leader elections. The nodes with the replicas of a topic are down alternately, so that often only a replica without
 * the latest records runs. The other nodes have no replica of this topic, and keep a majority for the controller.
 */
import { drawKnobs } from "../broker/knobs.ts";
import { clientName } from "../broker/names.ts";
import { BrokerRun } from "../broker/run.ts";
import type { Fault, Plan, Suite } from "../plan.ts";
import { Draws } from "../random.ts";
import { atLeastOne } from "../workloads/knobs.ts";
import { replicaReads } from "../workloads/replica_reads.ts";
import { unclean, UNCLEAN_MS } from "../workloads/unclean.ts";
import { drawClusterFaults } from "./draw_faults.ts";
import { drawBalancerKnobs, isBalanced } from "./load_balancer.ts";
import { drawReplicationKnobs, withRoom } from "./suite.ts";

/** Time for the cluster to start and to create the topic. */
const FIRST_ROUND_AT_MS = 1_500;
/** Minimum and maximum duration of a round. */
const ROUND_MS = [1_200, 3_000] as const;
/** Fraction of the rounds in which only one replica runs. */
const ALONE_CHANCE = 0.8;
/** Fraction of the runs without compaction that have a load balancer. Followers never serve reads of a compacted topic. */
const BALANCED_CHANCE = 0.6;
/**
 * Faults of the cluster suite that also happen here. Others could leave the former leader running without a connection to the controller.
 * As the only in-sync replica, it would still acknowledge records after the election, as in Apache Kafka.
 */
export const OTHER_FAULTS: ReadonlySet<Fault["kind"]> = new Set(["kill", "powerLoss", "stop", "reset", "syncFails", "writeFails"]);

/** Returns crashes of the nodes 1 to `replicas`. In each round, another one of these nodes runs, and the others are usually down. */
function drawRounds(draws: Draws, replicas: number): readonly Fault[] {
  const faults: Fault[] = [];
  const downSince = new Map<number, number>();
  let survivor = 1 + draws.below(replicas);
  for (let at = FIRST_ROUND_AT_MS; at < UNCLEAN_MS || downSince.size > 0; at += Math.round(draws.between(...ROUND_MS))) {
    survivor = 1 + (survivor + draws.below(replicas - 1)) % replicas;
    const isAlone = draws.chance(ALONE_CHANCE);
    for (let node = 1; node <= replicas; node++) {
      const since = downSince.get(node);
      if (at < UNCLEAN_MS && node !== survivor && (isAlone || draws.chance(0.3))) downSince.set(node, since ?? at);
      else if (since !== undefined) {
        faults.push({ kind: draws.pick(["kill", "powerLoss", "stop"] as const), at: since, node, forMs: at - since });
        downSince.delete(node);
      }
    }
  }
  return faults;
}

export const uncleanSuite: Suite = {
  name: "unclean",

  plan(seed: number): Plan {
    const draws = (stream: string) => new Draws(seed, `plan/${stream}`);
    const workload = unclean.plan(draws("unclean"));
    const replicas = workload.knobs["replicas"]!;
    const situation = { horizonMs: UNCLEAN_MS, nodes: 2 * replicas - 1, clients: [clientName(1)] };
    const others = drawClusterFaults(draws("faults"), situation).filter(({ kind }) => OTHER_FAULTS.has(kind));
    const balancer = workload.knobs["compactedKeys"] === 0 ? drawBalancerKnobs(seed, BALANCED_CHANCE) : {};
    const readers = isBalanced(balancer) ? [{ ...replicaReads.plan(draws("replica reads")), clients: replicas }] : [];
    return {
      suite: "unclean",
      seed,
      horizonMs: UNCLEAN_MS,
      nodes: situation.nodes,
      knobs: {
        ...withRoom(drawKnobs(draws("knobs"))),
        ...drawReplicationKnobs(draws("replication")),
        // Segments are deleted or compacted several times in a round.
        "log.segmentBytes": atLeastOne(draws("segments").skewed(200, 4_000)),
        "log.retention.check.interval.ms": atLeastOne(draws("cleanup").skewed(100, 1_000)),
        ...balancer,
        // A node that has just started is too busy for the leader's first request. It keeps its replaced records until the retry.
        ...(isBalanced(balancer) && { "replication.retryMs": Math.ceil(draws("retry").between(10, 600)) }),
      },
      workloads: [workload, ...readers],
      faults: [...drawRounds(draws("turns"), replicas), ...others].sort((a, b) => a.at - b.at),
    };
  },

  run: (plan, trace = false) => new BrokerRun(plan, trace).run(),
};
