/** Passes requests for preferred leader elections to the current leaders of the partitions. Uses the connections for commands. */
import type { OutgoingConnection } from "../../peers/mod.ts";
import type { NodeId, TopicIdPartition } from "../../protocol/mod.ts";
import { YieldLeadership } from "./messages.ts";

export class ElectionRequests {
  readonly #nodeId: NodeId;
  readonly #connections: ReadonlyMap<NodeId, OutgoingConnection>;
  /** Connections with a request that has no response yet. A node that hangs gets no further ones. */
  readonly #busy = new Set<OutgoingConnection>();
  /** Called with the partitions that this node should hand over to their preferred leaders. */
  onRequest: (partitions: readonly TopicIdPartition[]) => void = () => {};

  constructor(nodeId: NodeId, connections: ReadonlyMap<NodeId, OutgoingConnection>) {
    this.#nodeId = nodeId;
    this.#connections = connections;
  }

  /** Asks a leader to hand over. The request may be lost, so the caller repeats it until the metadata shows the result. */
  send(leader: NodeId, partitions: readonly TopicIdPartition[]): void {
    if (leader === this.#nodeId) return this.onRequest(partitions);
    const connection = this.#connections.get(leader);
    if (connection?.isOpen !== true || this.#busy.has(connection)) return;
    this.#busy.add(connection);
    const done = (): void => void this.#busy.delete(connection);
    connection.request(YieldLeadership, { partitions }, done, done);
  }
}
