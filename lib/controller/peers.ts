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
   * Registers a listener that is called when another node has probably stopped, because it closed all its connections. This detects a
   * process exit within milliseconds, but does not detect a power loss. A firewall that resets connections can cause a false alarm. The
   * listener is called again when the exit is confirmed (`hasEnded`).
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
