/** Handles changes of in-sync replicas that partition leaders propose (KIP-497), and elections that administrators request (KIP-460). */
import type { ConfiguredMinInSync, NodeId, Uuid } from "../../../protocol/mod.ts";
import type { Decision } from "../../machine.ts";
import {
  done,
  type Election,
  type InSyncChange,
  type LogComparison,
  type MetadataCommand,
  type PartitionKey,
  refused,
  type Result,
} from "../commands.ts";
import { changePartitions, isActive } from "../nodes/decide_brokers.ts";
import type { MetadataImage, PartitionImage, TopicImage } from "../image.ts";
import { bestLog } from "./best_log.ts";
import {
  electLeader,
  electPreferred,
  forgetReplica,
  replaceLeader,
  withElected,
  withInSync,
  withLeader,
  withoutDoubt,
} from "./leadership.ts";
import { endMove, mayEndMove } from "./moves.ts";
import type { MetadataRecord } from "../encoding/records.ts";
import { type MetadataRules, minInSyncOf } from "../rules.ts";
import type { MetadataState } from "../state.ts";

type ChangeInSync = Extract<MetadataCommand, { readonly kind: "changeInSync" }>;
type ElectLeaders = Extract<MetadataCommand, { readonly kind: "electLeaders" }>;

/**
 * Groups partition changes into one metadata record per topic. One record per partition would be slow, because applying a record copies the
 * topic's whole partition list.
 */
export class ChangedPartitions {
  readonly #byTopic = new Map<Uuid, PartitionImage[]>();

  add({ topicId }: TopicImage, partition: PartitionImage): void {
    if (!this.#byTopic.has(topicId)) this.#byTopic.set(topicId, []);
    this.#byTopic.get(topicId)!.push(partition);
  }

  records(): MetadataRecord[] {
    return Array.from(this.#byTopic, ([topicId, partitions]) => ({ type: "partitionsChanged", topicId, partitions }));
  }
}

export function changeInSync(
  state: MetadataState,
  { leader, changes }: ChangeInSync,
  rules: MetadataRules,
): Decision<MetadataRecord, readonly Result<PartitionImage>[]> {
  const changed = new ChangedPartitions();
  const reply = changes.map((change): Result<PartitionImage> => {
    const topic = state.topicById(change.topicId);
    const partition = topic?.partitions[change.partition];
    if (topic === null || partition === undefined) return refused("UNKNOWN_TOPIC_ID", `There is no topic with id ${change.topicId}`);
    // If the partition epoch has changed and the ISR is already the requested one, an earlier attempt has succeeded. If the epoch has not
    // changed, execute the request even if the ISR stays the same: the new epoch then rejects late requests for another ISR.
    const isChanged = partition.partitionEpoch !== change.partitionEpoch;
    if (isChanged && partition.leaderEpoch === change.leaderEpoch && isSame(partition.isr, change.isr)) return done(partition);
    const refusal = refusalOf(state, leader, partition, change);
    if (refusal !== null) return refusal;
    const next = afterChange(state, leader, partition, change, minInSyncOf(state, topic.configs, rules));
    if (next.ok) changed.add(topic, next.value);
    return next;
  });
  return { records: changed.records(), reply };
}

/** Returns the partition after a valid change, with the election or the end of a move that follows from it. */
function afterChange(
  state: MetadataState,
  leader: NodeId,
  partition: PartitionImage,
  change: InSyncChange,
  minInSync: ConfiguredMinInSync,
): Result<PartitionImage> {
  const isRunning = (id: NodeId) => isActive(state, id);
  const isr = partition.replicas.filter((id) => change.isr.includes(id));
  // A damaged leader that was the last in-sync replica must not stay eligible: it could be elected again at once.
  const withIsr = isr.length === 0
    ? forgetReplica(partition, leader, minInSync)
    : withInSync(withoutDoubt(partition, change.matched ?? []), isr, minInSync);
  // Elect a new leader if the current one has removed itself from the ISR, because its log is damaged.
  const next = change.resigns ? replaceLeader(partition, isRunning, minInSync) : electLeader(withIsr, isRunning, minInSync);
  const isSameIsr = isSame(partition.isr, change.isr);
  // A replica is elected only if it was in sync before. So a leader that moves away must ask a second time.
  const mustAskAgain = !isSameIsr && partition.removing?.includes(leader);
  if (change.endsMove && !mustAskAgain) {
    if (mayEndMove(next, minInSync)) return done(endMove(next));
    return isSameIsr ? refused("INVALID_REQUEST", "Too few replicas are in sync to end the move") : done(next);
  }
  return done(change.electsPreferred && isSameIsr ? electPreferred(next) : next);
}

const isSame = (one: readonly NodeId[], other: readonly NodeId[]): boolean =>
  one.length === other.length && one.every((id) => other.includes(id));

function refusalOf(state: MetadataState, leader: NodeId, partition: PartitionImage, change: InSyncChange): Result<never> | null {
  if (partition.leader !== leader || partition.leaderEpoch !== change.leaderEpoch) {
    return refused("FENCED_LEADER_EPOCH", `Node ${leader} does not lead the partition in epoch ${change.leaderEpoch}`);
  }
  if (partition.partitionEpoch !== change.partitionEpoch) {
    return refused("INVALID_UPDATE_VERSION", `The partition has epoch ${partition.partitionEpoch}, not ${change.partitionEpoch}`);
  }
  const ineligible = change.isr.find((id) => !partition.replicas.includes(id) || !isActive(state, id));
  if (ineligible !== undefined) {
    return refused("INELIGIBLE_REPLICA", `Node ${ineligible} cannot be in sync: it is fenced or has no replica`);
  }
  // One of these replicas becomes leader, so the controller must know that each has all committed records.
  if (!change.isr.includes(leader) && change.isr.some((id) => !partition.isr.includes(id))) {
    return refused("INELIGIBLE_REPLICA", "A leader that leaves the in-sync replicas cannot add others");
  }
  if (change.isr.length > 0) return null;
  const hasSuccessor = [...partition.isr, ...partition.elr].some((id) => id !== leader && isActive(state, id));
  return hasSuccessor ? null : refused("INELIGIBLE_REPLICA", "At least one replica must be in sync");
}

/** Elects leaders and returns one result per partition. A partition that needs no election or has no candidate gets an error. */
export function electLeaders(
  state: MetadataState,
  { partitions, isUnclean, isRetry = false }: ElectLeaders,
  rules: MetadataRules,
): Decision<MetadataRecord, readonly Election[]> {
  const elect = (partition: PartitionImage, { configs }: TopicImage, comparison?: LogComparison): PartitionImage => {
    if (comparison === undefined) return isUnclean ? partition : electPreferred(partition);
    const winner = bestLog(state, partition, comparison, isUnclean);
    if (winner === null) return partition;
    if (!isUnclean) return withElected(partition, winner, minInSyncOf(state, configs, rules));
    return { ...withLeader(partition, winner), isr: [winner], elr: [], uncleanEpoch: partition.leaderEpoch + 1 };
  };
  if (partitions === null) {
    const elected: Election[] = [];
    const records = changePartitions(state, (partition, topic) => {
      const next = elect(partition, topic);
      if (next !== partition) elected.push({ topic: topic.name, partition: partition.partition, row: done(next) });
      return next;
    });
    return { records, reply: elected };
  }
  const changed = new ChangedPartitions();
  const reply = partitions.map(({ comparison, ...key }): Election => {
    const topic = state.topics.get(key.topic);
    const partition = topic?.partitions[key.partition];
    if (topic === undefined || partition === undefined) return { ...key, row: unknown(key, topic) };
    const next = elect(partition, topic, comparison);
    if (next === partition) return { ...key, row: notElected(partition, isUnclean, isRetry) };
    changed.add(topic, next);
    return { ...key, row: done(next) };
  });
  return { records: changed.records(), reply };
}

/** Returns the result of a preferred leader election that goes through the current leader of the partition. */
export function preferredElectionResult({ topics }: MetadataImage, key: PartitionKey): Result<PartitionImage> {
  const topic = topics.get(key.topic);
  const partition = topic?.partitions[key.partition];
  return partition === undefined ? unknown(key, topic) : notElected(partition, false, true);
}

function unknown({ topic, partition }: PartitionKey, image: TopicImage | undefined): Result<never> {
  return refused(
    "UNKNOWN_TOPIC_OR_PARTITION",
    image === undefined ? `No such topic as ${topic}` : `No such partition as ${topic}-${partition}`,
  );
}

function notElected(partition: PartitionImage, isUnclean: boolean, isRetry: boolean): Result<PartitionImage> {
  const { leader, replicas } = partition;
  if (isUnclean ? leader !== -1 : leader === replicas[0]) {
    return isRetry ? done(partition) : refused("ELECTION_NOT_NEEDED", "Leader election not needed for topic partition.");
  }
  return isUnclean
    ? refused(
      "ELIGIBLE_LEADERS_NOT_AVAILABLE",
      "No replica runs, or one has not reported the end of its log. Start a replica, or try again",
    )
    : refused("PREFERRED_LEADER_NOT_AVAILABLE", "The preferred leader was not available.");
}
