/** Turns the facts of a cluster into findings. Pure. The advertised addresses are checked in `doctor/addresses.ts`. */
import type { ClusterFacts } from "../facts/facts.ts";
import { type AnyRules, clusterOf } from "./cluster.ts";
import { diskRules } from "./disks.ts";
import { checkFailed, type Finding, ordered } from "./finding.ts";
import { nodeRules } from "./nodes.ts";
import { partitionRules } from "./partitions.ts";
import { setAsideFindings } from "./set_aside.ts";
import { settingRules } from "./settings.ts";
import { transactionRules } from "./transactions.ts";

const CORE_RULES: readonly AnyRules[] = [nodeRules, diskRules, partitionRules, transactionRules, settingRules, {
  ofCluster: [setAsideFindings],
}];

export function findingsOf(facts: ClusterFacts, ofFeatures: readonly AnyRules[]): readonly Finding[] {
  const cluster = clusterOf(facts);
  const run = (rule: () => Iterable<Finding>): readonly Finding[] => {
    try {
      return [...rule()];
    } catch (error) {
      return [checkFailed(facts.nodeId, "some facts of the nodes", error)];
    }
  };
  const all = [...CORE_RULES, ...ofFeatures];
  const clusterRules = all.flatMap(({ ofCluster = [] }) => ofCluster);
  const brokerRules = all.flatMap(({ ofBroker = [] }) => ofBroker);
  return ordered([
    ...cluster.answered.flatMap(({ id, facts: { failure } }) => failure === undefined ? [] : [checkFailed(id, "its own state", failure)]),
    ...clusterRules.flatMap((rule) => run(() => rule(cluster))),
    ...brokerRules.flatMap((rule) => cluster.brokers.flatMap((broker) => run(() => rule(broker, cluster)))),
  ]);
}
