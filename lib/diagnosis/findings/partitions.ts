/** The findings about partitions that lack a leader or replicas. */
import type { ImpairedPartitions } from "../facts/facts.ts";
import { type Finding, type Fix, fix, nodesText, sampleText } from "./finding.ts";
import { type Cluster, lacksMajority, type Rules } from "./cluster.ts";
import { losersOfLargePackets, runsUnheard } from "./nodes.ts";

const INTERNAL_REPLICAS_MIN = 3;

export const partitionRules: Rules = { ofCluster: [partitions, internalTopics] };

function* partitions(cluster: Cluster): Iterable<Finding> {
  const { metadata, brokers } = cluster;
  // Without a majority, the metadata cannot record which replicas have failed.
  if (metadata === null || lacksMajority(cluster)) return;
  const { leaderless, lost, underMinInSync, underReplicated, fenced } = metadata;
  const isReady = (id: number) => brokers.some((broker) => broker.id === id && broker.unready.length === 0);
  const bringBack = (nodes: readonly number[]): readonly Fix[] => {
    const active = nodes.filter((id) => !fenced.includes(id) && isReady(id));
    const away = nodes.filter((id) => !active.includes(id));
    return [
      ...away.length > 0 ? [fix(`Bring ${nodesText(away)} back: see the other findings`)] : [],
      ...active.length > 0
        ? [
          fix(`Wait for ${nodesText(active)} to copy the missing records. This shows the rest`, "barnabas cluster info"),
          fix(`If that makes no progress, look for errors in the log of ${nodesText(active)}`),
        ]
        : [],
    ];
  };
  if (lost.count > 0) {
    const down = lost.nodes.filter((id) => !brokers.some((broker) => broker.id === id));
    yield {
      id: "partitions-lost",
      severity: "error",
      nodes: lost.nodes,
      problem: `No replica is known to have all records of ${sampleText(lost, "partition")}`,
      impact: "These partitions have no leader, and cannot be read or written",
      fixes: [
        ...down.length > 0 ? [fix(`Start ${nodesText(down)} with the data that is left, even if that is an empty directory`)] : [],
        ...uncleanElection(lost, "Continue with the best log that a running replica has. This loses all others, even acknowledged ones"),
      ],
    };
  }
  if (leaderless.count > 0) {
    yield {
      id: "partitions-leaderless",
      severity: "error",
      nodes: leaderless.nodes,
      problem: `There is no leader for ${sampleText(leaderless, "partition")}`,
      impact: "These partitions cannot be read or written. They continue without a loss when the replicas that were last in sync return",
      fixes: [
        fix(`Bring ${nodesText(leaderless.nodes)} back: see the other findings`),
        ...uncleanElection(leaderless, "Only if that is impossible, let the best running replica lead. This can lose acknowledged records"),
      ],
    };
  }
  // A leader with a broken network removes its healthy followers.
  const unheard = cluster.nodes.filter(({ id, kind }) => kind === "silent" && runsUnheard(cluster, id)).map(({ id }) => id);
  const suspects = [...new Set([...losersOfLargePackets(cluster), ...unheard])];
  if (underMinInSync.count > 0) {
    const isNetwork = suspects.length > 0 && !underMinInSync.nodes.some((id) => fenced.includes(id));
    yield {
      id: "partitions-under-min-isr",
      severity: "error",
      nodes: isNetwork ? suspects : underMinInSync.nodes,
      problem: `Fewer replicas than "min.insync.replicas" are in sync in ${sampleText(underMinInSync, "partition")}`,
      impact: "Producers with acks=all get NOT_ENOUGH_REPLICAS, and consumers get no new records",
      fixes: isNetwork ? [fix(`Repair the network of ${nodesText(suspects)}: see the other findings`)] : bringBack(underMinInSync.nodes),
    };
  }
  if (underReplicated.count > 0) {
    yield {
      id: "partitions-under-replicated",
      severity: "warning",
      nodes: underReplicated.nodes,
      problem: `Replicas on ${nodesText(underReplicated.nodes)} are not in sync in ${sampleText(underReplicated, "partition")}`,
      impact: "Another failure may stop these partitions. Do not stop another node now",
      fixes: bringBack(underReplicated.nodes),
    };
  }
}

function uncleanElection({ electable }: ImpairedPartitions, action: string): readonly Fix[] {
  return electable.length === 0 ? [] : [fix(action, `barnabas cluster elect-leaders ${electable.join(" ")} --lose-records`)];
}

function* internalTopics({ metadata }: Cluster): Iterable<Finding> {
  for (const { name, replicaCount, otherBrokers } of metadata?.internalTopics ?? []) {
    if (replicaCount >= INTERNAL_REPLICAS_MIN || otherBrokers.length === 0) continue;
    yield {
      id: "internal-topic-replicas",
      severity: "warning",
      nodes: otherBrokers,
      problem: `Partitions of ${name} have only ${replicaCount} of the ${replicaCount + otherBrokers.length} possible replicas`,
      impact: "The failure of one node can stop consumer groups or transactions, and the loss of its disk can lose their state",
      fixes: [fix("Restart the nodes, one after the other. Each node gets the missing replicas when it starts")],
    };
  }
}
