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
   * Registers a listener for suspected crashes of other nodes. The listener is called when a node closes all its connections, and again
   * when the crash is confirmed (see `hasEnded`).
   * A process exit is detected within milliseconds, but a power loss is not detected. A firewall that resets connections can cause a false
   * alarm.
   */
  onPeerDown(listener: (node: NodeId) => void): void;
  /** Returns the time at which the node closed all its connections, probably by crashing. Null if it never did, or has reconnected. */
  downSince(node: NodeId): number | null;
  /**
   * Returns true if the node's process has certainly exited: the node closed its connections, and an attempt to reconnect was refused. A
   * network partition does not have this effect.
   */
  hasEnded(node: NodeId): boolean;
}
