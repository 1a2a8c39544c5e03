/** Estimates the memory of what clients choose for a member. A client that may join only one group must not be able to fill a node. */
import { topicCountOf } from "./classic/subscription.ts";
import type { MemberProtocol } from "./types.ts";

/** Memory of a topic name or a protocol, without its content. */
export const ENTRY_BYTES = 48;

/** Includes the topic names that are decoded from the metadata of one protocol. */
export function protocolBytes(protocols: readonly MemberProtocol[]): number {
  let [bytes, topics] = [0, 0];
  for (const { name, metadata } of protocols) {
    bytes += ENTRY_BYTES + name.length + metadata.length;
    topics = Math.max(topics, topicCountOf(metadata) ?? 0);
  }
  return bytes + topics * ENTRY_BYTES;
}

export const classicMemberBytes = (
  member: { readonly clientId: string; readonly instanceId: string | null; readonly protocols: readonly MemberProtocol[] },
): number => member.clientId.length + (member.instanceId?.length ?? 0) + protocolBytes(member.protocols);

/** Returns whether a group may grow by `addedBytes`. Members that do not grow may always stay, even if the limit is now lower. */
export const hasRoom = (groupBytes: number, addedBytes: number, bytesMax: number): boolean =>
  addedBytes <= 0 || groupBytes + addedBytes <= bytesMax;
