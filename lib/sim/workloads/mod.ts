/** All workloads by name. A workload is a group of clients that tests certain features of a complete broker. */
import { queues } from "../queues/workload.ts";
import { transfer } from "../transfer/workload.ts";
import { access } from "./access.ts";
import { apiParity } from "./api_parity.ts";
import { elections, electionsWithAcksOne } from "./elections.ts";
import { firstBatches } from "./first_batches.ts";
import { consumerGroups, groups } from "./groups.ts";
import { httpCluster } from "./http_cluster.ts";
import { imports } from "./imports.ts";
import { log } from "./log.ts";
import { minInSync } from "./min_in_sync.ts";
import { moves } from "./moves.ts";
import { pipeline } from "./pipeline.ts";
import { registry } from "./registry.ts";
import { registryContexts } from "./registry_contexts.ts";
import { replicaReads } from "./replica_reads.ts";
import { retention } from "./retention.ts";
import { sequences } from "./sequences.ts";
import { steady, steadyThroughStalls, steadyWithLargeRecords } from "./steady.ts";
import { topics } from "./topics.ts";
import { transactions } from "./transactions.ts";
import type { Workload } from "./types.ts";
import { unclean } from "./unclean.ts";

/** Workloads for a single broker. Most of them also work in a cluster. */
export const WORKLOADS: ReadonlyMap<string, Workload> = new Map(
  [log, sequences, groups, topics, retention, pipeline, apiParity].map((workload) => [workload.kind, workload]),
);

/** Workloads that are never picked at random, unlike `WORKLOADS`. A plan must add them explicitly by name. */
const OTHERS: readonly Workload[] = [
  elections,
  electionsWithAcksOne,
  transactions,
  consumerGroups,
  steady,
  steadyThroughStalls,
  steadyWithLargeRecords,
  minInSync,
  moves,
  unclean,
  firstBatches,
  replicaReads,
  httpCluster,
  access,
  imports,
  registry,
  registryContexts,
  transfer,
  queues,
];

/** Returns a workload by name. @throws {RangeError} if it does not exist. */
export function workloadOf(kind: string): Workload {
  const workload = WORKLOADS.get(kind) ?? OTHERS.find((other) => other.kind === kind);
  if (workload === undefined) throw new RangeError(`There is no workload "${kind}"`);
  return workload;
}
