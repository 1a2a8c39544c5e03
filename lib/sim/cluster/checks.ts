/**
 * Checks that the nodes of a cluster agree with each other:
 * - All nodes have the same state after each metadata change.
 * - A partition has only one leader per leader epoch.
 * - Only a broker with all committed records becomes leader.
 * - A move does not reduce the number of in-sync replicas. All moves end, and leave no logs behind.
 * - At the end of the run, all replicas are in sync and have the same committed records. None has a value of a deleted key.
 *
 * The topic of the workload `unclean` may lose committed records, so the checks that protect them skip this topic.
 */
import type { RunningNode } from "../../node/mod.ts";
import type { NodeId } from "../../protocol/mod.ts";
import type { LocalPartition, Partition } from "../../replication/mod.ts";
import { isMoving, type MetadataImage, type PartitionImage, type TopicImage } from "../../state/mod.ts";
import type { History } from "../history.ts";
import { byPartition, eventsOf } from "../oracles/facts.ts";
import { UNCLEAN_TOPIC } from "../workloads/unclean.ts";
import type { World } from "../world.ts";
import { unfinishedBalancing } from "./balancing.ts";
import { differenceInRecords, type Isolation, type Replica } from "./replica_records.ts";
import { differenceInVoters, VoterChecks } from "./voters.ts";

export class ClusterChecks {
  readonly #world: World;
  readonly #voters: VoterChecks;
  /** Hash of the cluster metadata after each Raft entry, by entry index. */
  readonly #hashes = new Map<number, string>();
  /** Leader by partition and leader epoch. */
  readonly #leaders = new Map<string, number>();
  /** For each partition: the largest high watermark seen so far, and the leader epoch in which it was seen. */
  readonly #highWatermarks = new Map<string, { readonly highWatermark: number; readonly leaderEpoch: number }>();
  /** Last known state of each partition. */
  readonly #partitions = new Map<string, PartitionImage>();
  /** Replicas that a leader has asked to remove from the in-sync replicas because they are slow, by partition and partition epoch. */
  readonly #slow = new Map<string, readonly NodeId[]>();

  /** Whether the clocks of the nodes drift. If so, the check for stale reads is skipped, because leader leases rely on accurate clocks. */
  readonly #hasDrift: boolean;

  /** The nodes whose disks may forget records. */
  readonly #badDisks: readonly number[];

  constructor(world: World, hasDrift = false, badDisks: readonly number[] = []) {
    this.#badDisks = badDisks;
    this.#world = world;
    this.#voters = new VoterChecks(world);
    this.#hasDrift = hasDrift;
  }

  /** Checks each metadata change that this node applies. */
  watch(node: RunningNode): void {
    const { controller } = node;
    this.#voters.watch(node);
    this.#checkMetadata(controller.image, controller.stateHash);
    controller.onApplied((_, image) => this.#checkMetadata(image, controller.stateHash));
    // The entry that ends a move does not show whether a removed replica was still in sync. Only the leader's request does.
    const changeInSync = controller.changeInSync.bind(controller);
    controller.changeInSync = (changes, deadline) => {
      for (const { topicId, partition, partitionEpoch, isr, endsMove } of changes) {
        if (endsMove !== true) continue;
        const key = `${topicId}-${partition}/${partitionEpoch}`;
        const before = this.#partitions.get(`${topicId}-${partition}`)?.isr ?? [];
        this.#slow.set(key, [...this.#slow.get(key) ?? [], ...before.filter((id) => !isr.includes(id))]);
      }
      return changeInSync(changes, deadline);
    };
  }

  #checkMetadata(image: MetadataImage, hash: string): void {
    const known = this.#hashes.get(image.index);
    if (known === hash) return;
    if (known !== undefined) return this.#world.fail(`Two nodes have different metadata after entry ${image.index}`);
    this.#hashes.set(image.index, hash);
    for (const { name, topicId, partitions } of image.topics.values()) {
      for (const state of partitions) {
        const { partition, leader, leaderEpoch } = state;
        const before = this.#partitions.get(`${topicId}-${partition}`);
        if (before === state) continue;
        const slow = this.#slow.get(`${topicId}-${partition}/${before?.partitionEpoch}`) ?? [];
        const problem = problemOf(image, state) ??
          (before === undefined || name === UNCLEAN_TOPIC ? null : problemOfChange(before, state, slow));
        if (problem !== null) this.#world.fail(`in-sync replicas: ${name}-${partition} ${problem} after entry ${image.index}`);
        // Nodes apply metadata changes at different times, so an older state may be reported after a newer one.
        if (before === undefined || state.partitionEpoch > before.partitionEpoch) this.#partitions.set(`${topicId}-${partition}`, state);
        const key = `${topicId}-${partition}/${leaderEpoch}`;
        const other = this.#leaders.get(key) ?? leader;
        if (other !== leader) this.#world.fail(`${name}-${partition}: nodes ${other} and ${leader} both lead in epoch ${leaderEpoch}`);
        this.#leaders.set(key, leader);
      }
    }
  }

  /**
   * Checks that committed records stay visible to consumers:
   * - The high watermark never goes back, even after a leader change.
   * - Every replica that may become leader has all records below the high watermark.
   * - A deposed leader does not serve consumers with a stale high watermark.
   */
  checkCommitted(nodes: readonly RunningNode[]): void {
    for (const { services, controller } of nodes) {
      for (const partition of services.partitions.all() as Iterable<LocalPartition>) {
        if (!partition.isLeader || partition.topic === UNCLEAN_TOPIC) continue;
        const { topicId, leaderEpoch, highWatermark } = partition;
        const key = `${topicId}-${partition.partition}`;
        const seen = this.#highWatermarks.get(key);
        if (seen === undefined || highWatermark > seen.highWatermark) this.#highWatermarks.set(key, { highWatermark, leaderEpoch });
        else if (highWatermark < seen.highWatermark && leaderEpoch >= seen.leaderEpoch && partition.isHighWatermarkCurrent) {
          const { highWatermark: before, leaderEpoch: epochBefore } = seen;
          this.#world.fail(
            `high watermark: ${partition.topic}-${partition.partition} went back from ${before} in epoch ${epochBefore} to ${highWatermark} in epoch ${leaderEpoch}`,
          );
        } else if (
          highWatermark < seen.highWatermark && leaderEpoch < seen.leaderEpoch && !this.#hasDrift && controller.readLease.isValid
        ) {
          this.#world.fail(
            `outdated reads: node ${services.nodeId} answers consumers of ${partition.topic}-${partition.partition} up to ${highWatermark} in epoch ${leaderEpoch}, but ${seen.highWatermark} was committed in epoch ${seen.leaderEpoch}`,
          );
        }
      }
    }
    for (const { services } of nodes) {
      for (const partition of services.partitions.all()) this.#checkCopy(services.nodeId, partition);
    }
  }

  /** Checks that a replica that may become leader has all committed records. Only a doubtful one on a bad disk may lack some. */
  #checkCopy(node: NodeId, { topicId, topic, partition, logEndOffset }: Partition): void {
    const key = `${topicId}-${partition}`;
    const { isr, elr, doubtful } = this.#partitions.get(key)!;
    if (doubtful?.includes(node) && this.#badDisks.includes(node)) return;
    const { highWatermark } = this.#highWatermarks.get(key) ?? { highWatermark: 0 };
    if (logEndOffset >= highWatermark || !isr.includes(node) && !elr.includes(node)) return;
    this.#world.fail(
      `in-sync replicas: node ${node} may lead ${topic}-${partition}, but its log ends at ${logEndOffset}, and all records up to ${highWatermark} are committed`,
    );
  }

  /** Returns whether all partitions have a leader. */
  hasLeaders([node]: readonly RunningNode[]): boolean {
    return [...node!.controller.image.topics.values()].every(({ partitions }) => partitions.every(({ leader }) => leader >= 0));
  }

  /** Returns whether all replicas are in sync, according to the node with the newest metadata. */
  areInSync(nodes: readonly RunningNode[]): boolean {
    const newest = nodes.map(({ controller }) => controller.image).reduce((a, b) => b.index > a.index ? b : a);
    return [...newest.topics.values()].every(({ partitions }) => partitions.every(({ isr, replicas }) => isr.length === replicas.length));
  }

  /** Returns why the cluster has not converged yet, for example "node 2 is fenced". Null if all nodes are healthy and in sync. */
  differenceOf(nodes: readonly RunningNode[]): string | null {
    const [first, ...others] = nodes;
    const { image, stateHash } = first!.controller;
    const different = others.find(({ controller }) => controller.stateHash !== stateHash);
    if (different !== undefined) return `node ${different.services.nodeId} has other metadata than node ${first!.services.nodeId}`;
    const [listed, running] = [[...image.nodes.keys()], nodes.map(({ services }) => services.nodeId)].map((ids) => ids.sort().join());
    if (image.nodes.size > 0 && listed !== running) return `the cluster lists the nodes ${listed}, and the nodes ${running} run`;
    const fenced = [...image.brokers.values()].find((broker) => broker.fenced);
    if (fenced !== undefined) return `node ${fenced.id} is fenced`;
    for (const topic of image.topics.values()) {
      const difference = differenceInTopic(topic, nodes);
      if (difference !== null) return difference;
    }
    return unfinishedBalancing(first!) ?? differenceInVoters(first!);
  }

  /** Checks that all replicas of each partition have the same records, except those that a move is still filling. */
  async compareReplicas(nodes: readonly RunningNode[], history: History, isolation: Isolation): Promise<void> {
    const produced = byPartition(eventsOf(history, "produced"));
    for (const { name, topicId, partitions } of nodes[0]!.controller.image.topics.values()) {
      for (const { partition, replicas: ids, adding } of partitions) {
        const complete = nodes.filter(({ services: { nodeId } }) => ids.includes(nodeId) && !adding?.includes(nodeId));
        const replicas = replicasOf(topicId, partition, complete);
        const difference = await differenceInRecords(replicas, produced.get(`${name}-${partition}`) ?? [], isolation);
        if (difference !== null) this.#world.fail(`replicas: ${name}-${partition} ${difference}`);
      }
    }
  }
}

/** Checks that a partition's leader, ISR and eligible leader replicas (ELR) are consistent. Returns the problem, or null. */
function problemOf({ brokers }: MetadataImage, { leader, replicas, isr, elr }: PartitionImage): string | null {
  const stranger = [...isr, ...elr].find((id) => !replicas.includes(id));
  if (stranger !== undefined) return `has no replica on node ${stranger}`;
  if (isr.some((id) => elr.includes(id)) || new Set(isr).size < isr.length) return `lists a node twice (${isr.join()}; ${elr.join()})`;
  const fenced = isr.find((id) => brokers.get(id)?.fenced !== false);
  if (fenced !== undefined) return `is in sync on node ${fenced}, which is fenced`;
  return leader >= 0 && !isr.some((id) => id === leader) ? `is led by node ${leader}, which is not in sync` : null;
}

/**
 * Returns the reason why a change of leader may lose committed records, or null if it is safe.
 * @param slow the followers that left the in-sync replicas in the same change because they are slow.
 */
function problemOfChange(before: PartitionImage, after: PartitionImage, slow: readonly NodeId[]): string | null {
  const removed = before.isr.filter((id) => !after.replicas.includes(id) && !before.adding?.includes(id) && !slow.includes(id));
  const kept = after.isr.filter((id) => !before.adding?.includes(id));
  // One entry may end a move in two steps. It may also remove slow followers.
  const isNext = after.partitionEpoch > before.partitionEpoch && after.partitionEpoch <= before.partitionEpoch + 2 &&
    after.leaderEpoch === before.leaderEpoch + 1;
  if (isNext && removed.length > 0 && after.isr.length < Math.min(removed.length + kept.length, after.replicas.length)) {
    return `is in sync only on the nodes ${after.isr.join(", ")} after a move, and was on ${before.isr.join(", ")}`;
  }
  if (after.partitionEpoch !== before.partitionEpoch + 1 || after.leader < 0 || after.leader === before.leader) return null;
  const mayLead = [...before.isr, ...before.elr].some((id) => id === after.leader);
  return mayLead
    ? null
    : `is led by node ${after.leader}, but only the nodes ${[...before.isr, ...before.elr].join(", ")} have all records`;
}

const replicasOf = (topicId: TopicImage["topicId"], partition: number, nodes: readonly RunningNode[]): readonly Replica[] =>
  nodes.flatMap((node) => {
    const log = node.services.partitions.byId(topicId, partition) as LocalPartition | null;
    return log === null ? [] : [{ node, log }];
  });

function differenceInTopic({ name, topicId, partitions }: TopicImage, nodes: readonly RunningNode[]): string | null {
  for (const image of partitions) {
    const { partition, leader, isr, replicas } = image;
    const title = `${name}-${partition}`;
    if (isMoving(image)) return `${title} is still moving: ${JSON.stringify(image)}`;
    const former = nodes.find(({ services }) => !replicas.includes(services.nodeId) && services.storage.log(topicId, partition) !== null);
    if (former !== undefined) return `node ${former.services.nodeId} still has a log of ${title}`;
    if (leader < 0) return `${title} has no leader`;
    if (isr.length < replicas.length) return `only the nodes ${isr.join(", ")} are in sync for ${title}`;
    if (image.doubtful !== undefined) return `${title} is still doubtful on the nodes ${image.doubtful.join(", ")}`;
    const found = replicasOf(topicId, partition, nodes);
    if (found.length !== replicas.length) return `${title} has ${found.length} replicas`;
    const end = found.find(({ node }) => node.services.nodeId === leader)!.log.logEndOffset;
    // After a leader change, the log of a follower may be longer. It is truncated only when the new leader sends its next records.
    const behind = found.find(({ log }) => log.logEndOffset < end || log.highWatermark !== end);
    if (behind !== undefined) {
      const { logEndOffset, highWatermark } = behind.log;
      return `${title} ends at ${end}, but on node ${behind.node.services.nodeId} at ${logEndOffset} with the high watermark ${highWatermark}`;
    }
  }
  return null;
}
