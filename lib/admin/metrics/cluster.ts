/** Metrics about the nodes of a cluster and the replicas of its partitions. */
import { resolveTopicConfig } from "../../config/mod.ts";
import { effectiveMinInSync } from "../../protocol/mod.ts";
import { isMoving, isUnderReplicated } from "../../state/mod.ts";
import { METRICS as M } from "../../telemetry/contract.ts";
import type { Scrape } from "../../telemetry/metrics.ts";
import type { AdminContext } from "../context.ts";

export function cluster(scrape: Scrape, context: AdminContext): void {
  const { services: { controller, nodeId }, leadershipChanges: { elections, expands, shrinks }, followerLags } = context;
  const brokers = [...controller.image.brokers.values()];
  const fenced = brokers.filter((broker) => broker.fenced).length;
  scrape.set(M.brokers, brokers.length - fenced, { state: "active" });
  scrape.set(M.brokers, fenced, { state: "fenced" });
  scrape.set(M.leaderElections, elections, {});
  scrape.set(M.inSyncChanges, expands, { change: "expand" });
  scrape.set(M.inSyncChanges, shrinks, { change: "shrink" });
  partitions(scrape, context);
  for (const { node, records, bytes } of followerLags()) {
    scrape.set(M.replicationLagRecords, records, { node: String(node) });
    scrape.set(M.replicationLagBytes, bytes, { node: String(node) });
  }

  const { leader, voters, observers } = controller.quorum();
  const end = voters.find(({ id }) => id === nodeId)?.logEndOffset;
  if (leader !== nodeId || end === undefined) return;
  for (const { id, logEndOffset } of [...voters, ...observers]) {
    if (id !== nodeId && logEndOffset >= 0) scrape.set(M.raftLag, Math.max(0, end - logEndOffset), { node: String(id) });
  }
}

function partitions(scrape: Scrape, { services: { controller, nodeId, settings } }: AdminContext): void {
  let led = 0;
  let moving = 0;
  let underReplicated = 0;
  let underMinInSync = 0;
  for (const { configs, partitions } of controller.image.topics.values()) {
    const minInSync = resolveTopicConfig(configs, settings).minInsyncReplicas;
    for (const partition of partitions) {
      const { leader, isr } = partition;
      if (leader !== nodeId) continue;
      led++;
      if (isUnderReplicated(partition)) underReplicated++;
      if (isMoving(partition)) moving++;
      if (isr.length < effectiveMinInSync(minInSync, partition)) underMinInSync++;
    }
  }
  scrape.set(M.partitionsLed, led, {});
  scrape.set(M.partitionsMoving, moving, {});
  scrape.set(M.partitionsUnderReplicated, underReplicated, {});
  scrape.set(M.partitionsUnderMinInSync, underMinInSync, {});
}
