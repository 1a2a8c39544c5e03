/** Errors of the controller. `broker/error_mapping.ts` maps them to Kafka errors. */
import type { NodeId } from "../protocol/ids.ts";

/** This node is not the metadata leader. If the node lost leadership while the proposal was pending, the outcome is unknown. */
export class NotController extends Error {
  override readonly name = "NotController";
  constructor(readonly leader: NodeId | null, readonly outcomeUnknown: boolean) {
    const reason = leader === null
      ? "the metadata has no leader. To elect one, a majority of the nodes must run and reach each other"
      : `node ${leader} is the leader`;
    super(`Cannot change the metadata on this node: ${reason}${outcomeUnknown ? ", the outcome is unknown" : ""}`);
  }
}

/** A command for the controller on another node, or the reply, exceeds the size limit of a message between nodes. */
export class CommandTooLarge extends Error {
  override readonly name = "CommandTooLarge";
  constructor(part: "request" | "reply", bytesMax: number, readonly outcomeUnknown: boolean) {
    const reason = `the ${part} exceeds the limit of ${bytesMax} bytes for messages between nodes`;
    super(`Cannot change the metadata: ${reason}${outcomeUnknown ? ", the outcome is unknown" : ""}. Use several smaller requests`);
  }
}
