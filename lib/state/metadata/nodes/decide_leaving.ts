/** Starts and cancels the removal of nodes. The controller then moves their replicas and votes away (decision 58). */
import type { NodeId } from "../../../protocol/mod.ts";
import type { Decision } from "../../machine.ts";
import { done, type Refusal, refused, type Result } from "../commands.ts";
import { changePartitions, withReplica } from "./decide_brokers.ts";
import type { MetadataImage } from "../image.ts";
import { originalReplicas, targetReplicas, withTarget } from "../partitions/moves.ts";
import type { MetadataRecord } from "../encoding/records.ts";
import type { MetadataRules } from "../rules.ts";
import type { MetadataState } from "../state.ts";
import { growsWithCluster } from "../topics/topic_name.ts";

type Decided = Decision<MetadataRecord, readonly [Result<null>]>;

const NAMES_MAX = 10;

/** Marks all of the nodes as leaving, or none. With `isRetry`, a missing node counts as removed. */
export function startRemoval(state: MetadataState, ids: readonly NodeId[], isRetry = false): Decided {
  const refusal = refusalOfRemoval(state, ids, isRetry);
  if (refusal !== null) return { records: [], reply: [refusal] };
  return { records: notLeaving(state, ids).map((id) => ({ type: "nodeLeaving", id, isLeaving: true })), reply: [done(null)] };
}

/** Returns why the nodes cannot be removed, or null. */
export function refusalOfRemoval(image: MetadataImage, ids: readonly NodeId[], isRetry = false): Refusal | null {
  const action = `remove node ${ids.join(" and node ")}`;
  const unknown = isRetry ? undefined : ids.find((id) => !isKnown(image, id));
  if (unknown !== undefined) return refused("BROKER_ID_NOT_REGISTERED", `Cannot ${action}: the cluster has no node ${unknown}`);
  const added = notLeaving(image, ids);
  return added.length === 0 ? null : tooFewNodes(image, added, action);
}

const isKnown = ({ nodes, brokers }: MetadataImage, id: NodeId): boolean => nodes.has(id) || brokers.has(id);

const notLeaving = (image: MetadataImage, ids: readonly NodeId[]): readonly NodeId[] =>
  [...new Set(ids)].filter((id) => isKnown(image, id) && !image.leaving.has(id));

/** Keeps the nodes in the cluster, and cancels the moves that take replicas from them. Internal topics that have shrunk grow again. */
export function cancelRemoval(state: MetadataState, ids: readonly NodeId[], rules: MetadataRules, isRetry = false): Decided {
  const other = ids.find((id) => !state.leaving.has(id) && !(isRetry && state.nodes.has(id)));
  if (other !== undefined) {
    const cannot = `Cannot cancel the removal of node ${other}`;
    const refusal = state.nodes.has(other) || state.brokers.has(other)
      ? refused("INVALID_REQUEST", `${cannot}: it is not leaving`)
      : refused("BROKER_ID_NOT_REGISTERED", `${cannot}: the cluster has no such node. A removed node can only join again as a new one`);
    return { records: [], reply: [refusal] };
  }
  const kept = [...new Set(ids)].filter((id) => state.leaving.has(id));
  const brokers = kept.filter((id) => state.brokers.has(id));
  const changed = changePartitions(state, (partition, { name }) => {
    const original = originalReplicas(partition);
    const isCancelled = partition.removing?.some((id) => kept.includes(id) && original.includes(id));
    const next = isCancelled ? withTarget(partition, original) : partition;
    return growsWithCluster(name)
      ? brokers.reduce((image, id) => withReplica(image, id, rules.internalReplicationFactor(name)), next)
      : next;
  });
  const records = kept.map((id): MetadataRecord => ({ type: "nodeLeaving", id, isLeaving: false }));
  return { records: [...records, ...changed], reply: [done(null)] };
}

function tooFewNodes(state: MetadataImage, ids: readonly NodeId[], action: string): Refusal | null {
  const stays = (id: NodeId) => !ids.includes(id) && !state.leaving.has(id);
  const cannot = (why: string) => refused("INVALID_REQUEST", `Cannot ${action}: ${why}`);
  const brokerCount = [...state.brokers.keys()].filter(stays).length;
  if (brokerCount === 0) return cannot("no broker would be left. Add a node first");
  const nodes = [...state.nodes.values()];
  if (nodes.length > 0 && !nodes.some(({ id, mayVote }) => mayVote && stays(id))) {
    return cannot('no node with the role "controller" would be left. Add one first');
  }
  if (!ids.some((id) => state.brokers.has(id))) return null;
  // Internal topics shrink with the cluster.
  const names = [...state.topics.values()]
    .filter(({ name, partitions }) =>
      !growsWithCluster(name) && partitions.some((partition) => targetReplicas(partition).length > brokerCount)
    )
    .map(({ name }) => `"${name}"`);
  if (names.length === 0) return null;
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more topics` : "";
  return cannot(
    `the replication factor of ${names.slice(0, NAMES_MAX).join(", ")}${more} is above ${brokerCount}, the number of remaining brokers. ` +
      `Add a node first, or run "barnabas topic set-replicas TOPIC --to ${brokerCount}"`,
  );
}
