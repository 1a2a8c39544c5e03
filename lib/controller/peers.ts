/** Transport of Raft messages to the other voters. Not used with a single voter. */
import type { NodeId } from "../protocol/ids.ts";
import type { Message } from "../raft/mod.ts";

export interface Peers {
  /**
   * Queues a message without blocking. Messages to one peer keep their order. Messages that cannot be sent are dropped, because Raft
   * repeats them.
   */
  send(message: Message): void;
  /** Registers the receiver of incoming messages. Messages from one peer arrive in order. */
  onMessage(receive: (message: Message) => void): void;
  /**
   * Registers a function that is called when the operating system of another node has closed all connections to this node. This happens within
   * milliseconds when its process ends, but not after a power loss. The node may also be alive, for example if a firewall reset the connections. The
   * function is called again when it is certain that the process has ended.
   */
  onPeerDown(listener: (node: NodeId) => void): void;
  /** Returns the time of the last `onPeerDown` for the node, or null if the node has connected again since. */
  downSince(node: NodeId): number | null;
  /**
   * Returns whether the process of a node has certainly ended: its connections were closed, and its machine then refused a new one. A
   * network partition alone does not cause such a refusal.
   */
  hasEnded(node: NodeId): boolean;
}
