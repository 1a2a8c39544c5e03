/** Transport of Raft messages to the other voters. Not used with a single voter. */
import type { NodeId } from "../../protocol/ids.ts";
import type { Message } from "../../raft/mod.ts";

export interface Peers {
  /**
   * Queues a message without blocking. Messages to one peer keep their order. Messages that cannot be sent are dropped, because Raft
   * repeats them.
   */
  send(message: Message): void;
  /** Registers the receiver of incoming messages. Messages from one peer arrive in order. */
  onMessage(receive: (message: Message) => void): void;
  /**
   * Registers a listener for crashes of other nodes. The listener can be called twice for one crash:
   * - when the node closes all its connections, which suggests a crash but can also be caused by a firewall;
   * - when the crash is confirmed (see `hasEnded`).
   *
   * A process exit is detected within milliseconds. A power loss is not detected.
   */
  onPeerDown(listener: (node: NodeId) => void): void;
  /** Returns the time at which the node closed all its connections, probably by crashing. Null if it never did, or has reconnected. */
  downSince(node: NodeId): number | null;
  /**
   * Returns true if the node's process has definitely exited: the node closed its connections and then refused a new one. Returns false for
   * a node that is merely unreachable.
   */
  hasEnded(node: NodeId): boolean;
}
