/** Changes the list of nodes: the processes that belong to the cluster, whether they are brokers, voters or both (decision 55). */
import { type NodeId, nodeId, ZERO_UUID } from "../../../protocol/mod.ts";
import type { Decision } from "../../machine.ts";
import { done, type NodeListToCreate, type NodeToJoin, type Refusal, refused, type Result } from "../commands.ts";
import type { MetadataImage, NodeImage } from "../image.ts";
import type { MetadataRecord } from "../encoding/records.ts";
import type { MetadataState } from "../state.ts";

type Decided<T> = Decision<MetadataRecord, readonly [Result<T>]>;

/** Each node keeps connections to all others, so a longer list would use up their open files. */
const NODES_MAX = 1_000;
const ID_MAX = 2 ** 31 - 1;

const unchanged = <T>(row: Result<T>): Decided<T> => ({ records: [], reply: [row] });

/** Stores the founders as the first nodes. Changes nothing if the list exists. */
export function createNodeList(state: MetadataState, { originId, founders }: NodeListToCreate): Decided<null> {
  if (state.originId !== ZERO_UUID) return unchanged(done(null));
  const nodes = founders.map((node): MetadataRecord => ({ type: "nodeRegistered", node }));
  return { records: [{ type: "nodeListCreated", originId }, ...nodes], reply: [done(null)] };
}

/**
 * Adds a node and replies with its id. A data directory never gets a second id, so the command can be repeated. An id that is in the list
 * keeps its entry: only the handshake can tell a node that has lost its data from a second process with the same id.
 */
export function joinNode(state: MetadataState, { id: wanted, ...node }: NodeToJoin): Decided<NodeId> {
  const cannot = (why: string) => unchanged<NodeId>(refused("INVALID_REGISTRATION", `Cannot add a node: ${why}`));
  const nodes = [...state.nodes.values()];
  const known = nodes.find(({ directoryId }) => directoryId === node.directoryId);
  if (known !== undefined && wanted !== null && wanted !== known.id) {
    return cannot(`its data directory has already joined as node ${known.id}. Start it with that id, or without one`);
  }
  if (known !== undefined) return unchanged(done(known.id));
  if (wanted !== null && state.nodes.has(wanted)) return unchanged(done(wanted));
  const { host, port } = node.address;
  const same = nodes.find(({ address }) => address.host === host && address.port === port);
  if (same !== undefined) {
    return cannot(
      `node ${same.id} has the address "${host}:${port}". To replace that node, start with "--node-id ${same.id}". ` +
        "Otherwise choose another address, or remove that node first",
    );
  }
  if (nodes.length >= NODES_MAX) return cannot(`the cluster has ${NODES_MAX} nodes, which is the maximum`);
  if (wanted === null && state.highestNodeId === ID_MAX) return cannot('the highest id is in use. Set "node.id" (--node-id)');
  const id = wanted ?? nodeId(state.highestNodeId + 1);
  return { records: [{ type: "nodeRegistered", node: { ...node, id } }], reply: [done(id)] };
}

/** Stores the address, the roles and the data directory with which a node has started. */
export function updateNode(state: MetadataState, node: NodeImage, voters: readonly NodeId[]): Decided<null> {
  const known = state.nodes.get(node.id);
  const action = `change node ${node.id}`;
  if (known === undefined) return unchanged(notRegistered(action));
  if (!node.mayVote && voters.includes(node.id)) {
    return unchanged(refused("INVALID_REGISTRATION", `Cannot ${action}: it is a voter, so "process.roles" must contain "controller"`));
  }
  if (!node.isBroker && state.brokers.has(node.id)) {
    return unchanged(refused("INVALID_REGISTRATION", `Cannot ${action}: it is a broker, so "process.roles" must contain "broker"`));
  }
  return { records: [{ type: "nodeRegistered", node: { ...known, ...node } }], reply: [done(null)] };
}

/** Removes a node and its broker. Refuses while the node votes or has replicas. */
export function removeNode(state: MetadataState, id: NodeId, voters: readonly NodeId[], isRetry = false): Decided<null> {
  const action = `remove node ${id}`;
  if (voters.includes(id)) return unchanged(refused("INVALID_REQUEST", `Cannot ${action}: it is a voter`));
  if (!state.nodes.has(id)) return unchanged(isRetry ? done(null) : notRegistered(action));
  const topic = topicWithReplicaOn(state, id);
  if (topic !== null) return unchanged(refused("INVALID_REQUEST", `Cannot ${action}: it has replicas, for example of "${topic}"`));
  return { records: [{ type: "nodeRemoved", id, brokerEpoch: state.brokerEpoch }], reply: [done(null)] };
}

const notRegistered = (action: string): Refusal => refused("BROKER_ID_NOT_REGISTERED", `Cannot ${action}: the cluster has no such node`);

/** Returns the name of a topic that has a replica on the node, or null. */
export function topicWithReplicaOn({ topics }: MetadataImage, id: NodeId): string | null {
  return topics.values().find(({ partitions }) => partitions.some(({ replicas }) => replicas.includes(id)))?.name ?? null;
}
