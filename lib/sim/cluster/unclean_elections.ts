/** Checks the winners of unclean elections, and relaxes the history checks for their partitions until the last such election. */
import type { RunningNode } from "../../node/mod.ts";
import type { LocalPartition } from "../../replication/mod.ts";
import type { MetadataImage } from "../../state/mod.ts";
import type { NodeStorage } from "../../storage/mod.ts";
import type { History, HistoryEvent } from "../history.ts";
import { byPartition, changesOf, eventsOf, latestEffectAt, partitionName } from "../oracles/facts.ts";
import type { World } from "../world.ts";

/** Checks each unclean election that this node wins: no other replica that has taken part has a better log. */
export function watchUncleanElections(world: World, winner: RunningNode, running: () => readonly RunningNode[]): void {
  const hasTakenPart = ({ services: { nodeId, storage } }: RunningNode, { brokers }: MetadataImage): boolean =>
    brokers.get(nodeId)?.fenced === false && brokers.get(nodeId)!.brokerEpoch === (storage as NodeStorage).brokerEpoch;
  winner.controller.onApplied(({ topicsChanged }, image) => {
    for (const { name, topicId, partitions } of hasTakenPart(winner, image) ? topicsChanged : []) {
      for (const { partition, leader, leaderEpoch, uncleanEpoch } of partitions) {
        if (leader !== winner.services.nodeId || uncleanEpoch !== leaderEpoch || uncleanEpoch === 0) continue;
        const replicaOn = ({ services }: RunningNode) => services.partitions.byId(topicId, partition) as LocalPartition | null;
        const own = replicaOn(winner)!.logEnd;
        for (const node of running().filter((node) => hasTakenPart(node, image))) {
          const other = replicaOn(node);
          if (other?.leaderEpoch !== leaderEpoch - 1 || (other.logEnd.epoch - own.epoch || other.logEnd.endOffset - own.endOffset) <= 0) {
            continue;
          }
          world.fail(`best-log: node ${leader} leads ${name}-${partition}, but node ${node.services.nodeId} has a better log`);
        }
      }
    }
  });
}

/**
 * Returns a copy of the history in which an unclean election may undo all earlier operations on its partition:
 * - Earlier writes and deletions get an unknown outcome. Even an aborted record may become visible, because its marker may be lost.
 * - Earlier reads are left out, unless they have returned a record that was never written.
 * - The log start may differ between replicas, because only some of them have applied an earlier deletion.
 */
export function withUncleanElections(history: History): History {
  const elections = Map.groupBy(changesOf(history, "electUnclean"), partitionName);
  if (elections.size === 0) return history;
  const produced = eventsOf(history, "produced");
  const written = new Set(produced.map(({ recordId }) => recordId));
  const partitions = new Map([...elections].map(([place, all]) => {
    const electedAt = Math.max(...all.map(latestEffectAt));
    const kept = produced.filter((event) => partitionName(event) === place && event.invokedAt >= electedAt && event.offset >= 0);
    return [place, { electedAt, firstKept: Math.min(...kept.map(({ offset }) => offset)) }];
  }));
  return history.flatMap((event): HistoryEvent | readonly HistoryEvent[] => {
    const partition = "partition" in event ? partitions.get(partitionName(event)) : undefined;
    if (partition === undefined) return event;
    if (event.kind === "finalRead") return { ...event, isStartOfOneReplica: true };
    if (event.kind === "logStartSeen") return [];
    if (event.invokedAt >= partition.electedAt) return event;
    if (event.kind === "read") return written.has(event.recordId) ? [] : event;
    if (event.kind === "produced") return { ...event, outcome: "unknown" };
    if (event.kind !== "changed" || event.change !== "deleteRecords" || event.outcome === "failed") return event;
    // The new leader may use the deleted offsets again. A deletion that has ended before must not remove these records.
    const limit = latestEffectAt(event) <= partition.electedAt ? partition.firstKept : Infinity;
    return { ...event, outcome: "unknown", detail: String(Math.min(Number(event.detail), limit)) };
  });
}

/** Returns an unclean election at the time `at` for each partition that was written, because a bad disk may have had the same effect. */
export function possibleLosses(history: History, at: number): History {
  return Array.from(byPartition(eventsOf(history, "produced")).values(), ([first]): HistoryEvent => {
    const { client, topic, partition } = first!;
    return { kind: "changed", change: "electUnclean", client, topic, partition, detail: "", outcome: "ok", invokedAt: at, completedAt: at };
  });
}
