/**
 * The rules that every metadata decision must keep. They are checked before the records are proposed, and never in `replay`: a committed
 * record that broke a rule would otherwise stop every node at every start.
 */
import { broken, invariant } from "../../base/mod.ts";
import type { NodeId } from "../../protocol/ids.ts";
import { isActive } from "./nodes/decide_brokers.ts";
import { topicWithReplicaOn } from "./nodes/decide_nodes.ts";
import type { PartitionImage, TopicImage } from "./image.ts";
import { levelOfRecord, type MetadataRecord } from "./encoding/records.ts";
import type { MetadataState } from "./state.ts";
import { VERSION_FEATURE, versionLevel } from "./version_level.ts";

type IsActive = (id: NodeId) => boolean;

/** Checks the records of one decision against the state before them. @throws {InvariantBroken} */
export function checkDecision(state: MetadataState, records: readonly MetadataRecord[]): void {
  checkVersionLevel(versionLevel(state), records);
  const fenced = new Map<NodeId, boolean>();
  for (const record of records) {
    if (record.type === "nodeRemoved") invariant(topicWithReplicaOn(state, record.id) === null, "a removed node has no replicas");
    if (record.type === "brokerFenced") fenced.set(record.id, record.fenced);
    if (record.type !== "brokerRegistered") continue;
    invariant(record.broker.brokerEpoch > state.brokerEpoch, "each registration has a new broker epoch");
    fenced.set(record.broker.id, record.broker.fenced);
  }
  const wasActive: IsActive = (id) => isActive(state, id);
  const willBeActive: IsActive = (id) => fenced.has(id) ? !fenced.get(id) : wasActive(id);
  const check = (topic: TopicImage, before: PartitionImage | undefined, next: PartitionImage): void => {
    const isChange = before !== undefined && before !== next;
    const rule = brokenRule(next, willBeActive) ?? (isChange ? brokenRuleOfChange(before, next) : null);
    if (rule === null) return;
    // A partition that a bug has stored in a wrong state must not stop one controller after another.
    if (before !== undefined && brokenRule(before, wasActive) !== null) return;
    broken(`${rule}, but "${topic.name}-${next.partition}" changes from ${JSON.stringify(before ?? null)} to ${JSON.stringify(next)}`);
  };

  const replaced = new Set<PartitionImage>();
  for (const record of records) {
    if (record.type === "topicCreated") { for (const next of record.topic.partitions) check(record.topic, undefined, next); }
    if (record.type !== "partitionsAdded" && record.type !== "partitionsChanged") continue;
    const topic = state.topicById(record.topicId);
    invariant(topic !== null, "only partitions of existing topics change");
    for (const next of record.partitions) {
      const before = topic.partitions[next.partition];
      invariant((before === undefined) === (record.type === "partitionsAdded"), "added partitions are new, and changed ones exist");
      check(topic, before, next);
      if (before !== undefined) replaced.add(before);
    }
  }
  if (![...fenced.values()].includes(true)) return;
  for (const topic of state.topics.values()) {
    for (const partition of topic.partitions) {
      // An unchanged partition can only break the rule about fenced brokers.
      if (!partition.isr.every(willBeActive) && !replaced.has(partition)) check(topic, partition, partition);
    }
  }
}

function checkVersionLevel(level: number, records: readonly MetadataRecord[]): void {
  for (const record of records) {
    if (record.type === "featureSet" && record.feature === VERSION_FEATURE) {
      invariant(record.level >= level, "the version level never decreases");
      level = record.level;
    }
    if (levelOfRecord(record) > level) broken(`no record is above the version level, but "${record.type}" is written at level ${level}`);
  }
}

/** Returns the first rule that the state of a partition breaks, or null. */
function brokenRule(partition: PartitionImage, isActive: IsActive): string | null {
  const { leader, leaderEpoch, uncleanEpoch, replicas, isr, elr, adding, removing, doubtful = [] } = partition;
  if (replicas.length === 0 || !isSubset(replicas, replicas)) return "a partition has replicas, each on another broker";
  if (!isSubset(isr, replicas) || !isSubset(elr, replicas)) return "the ISR and the ELR are subsets of the replicas";
  const isPart = (ids?: readonly NodeId[]) =>
    ids === undefined || ids.length > 0 && ids.length < replicas.length && isSubset(ids, replicas);
  if (!isPart(adding) || !isPart(removing)) return "a move adds and removes some of the replicas, but not all";
  if (elr.some((id) => isr.includes(id))) return "no replica is in both the ISR and the ELR";
  if (leader !== -1 && !isr.includes(leader as NodeId)) return "the leader is in the ISR";
  if (!isSubset(doubtful, replicas) || doubtful.includes(leader as NodeId)) return "only followers are doubtful";
  if (!isr.every(isActive)) return "no fenced broker is in an ISR";
  return uncleanEpoch > leaderEpoch ? "an unclean election is not later than the leader epoch" : null;
}

/** Returns the first rule that a change of a partition breaks, or null. */
function brokenRuleOfChange(before: PartitionImage, next: PartitionImage): string | null {
  if (next.partitionEpoch <= before.partitionEpoch) return "each change raises the partition epoch";
  if (next.leaderEpoch < before.leaderEpoch || next.uncleanEpoch < before.uncleanEpoch) return "epochs never decrease";
  if (!isSubset(before.replicas, next.replicas)) {
    if (next.leaderEpoch === before.leaderEpoch) return "the removal of a replica begins a new leader epoch";
    if (!next.replicas.includes(before.leader as NodeId) && before.leader !== -1) return "a leader hands over before it is removed";
    if (next.isr.length === 0 && before.isr.length + before.elr.length > next.elr.length) return "a move keeps the committed records";
  }
  if (next.leader === before.leader) return null;
  if (next.leaderEpoch === before.leaderEpoch) return "a new leader has a new leader epoch";
  const leader = next.leader as NodeId;
  const isSafe = leader === -1 || before.isr.includes(leader) || before.elr.includes(leader);
  return isSafe || next.uncleanEpoch === next.leaderEpoch ? null : "only an unclean election chooses a leader outside the ISR and the ELR";
}

/** Returns whether `all` contains each of `ids`, and `ids` has no duplicates. */
function isSubset(ids: readonly NodeId[], all: readonly NodeId[]): boolean {
  return ids.every((id, at) => all.includes(id) && ids.indexOf(id) === at);
}
