/**
 * The sticky (KIP-54) and cooperative sticky (KIP-429) assignors. Both balance the load while moving as few partitions as possible. The
 * cooperative assignor reassigns a partition only after its old owner has revoked it.
 */
import { array, decode, DecodeError, encode, int32, message, Reader, since, string, Writer } from "../../../protocol/mod.ts";
import { balance, partitionsByTopic } from "./balance.ts";
import { type AssignorMember, type Claims, Draft, type PartitionAssignor } from "./types.ts";

/**
 * Schema of the user data that `sticky` members send in JoinGroup. The data has no version field, so decoding tries version 1 (which adds
 * the generation) and then version 0.
 */
export const StickyUserData = message({
  name: "StickyUserData",
  versions: [0, 1],
  fields: { previousAssignment: array({ topic: string, partitions: array(int32) }), generation: since(1, int32, -1) },
});

/** Schema of the user data that `cooperative-sticky` members send in JoinGroup. It contains only the member's generation. */
export const CooperativeUserData = message({ name: "CooperativeUserData", versions: [0, 0], fields: { generation: int32 } });

const NO_CLAIMS: Claims = { owned: new Map(), generation: -1 };

export const sticky: PartitionAssignor = {
  name: "sticky",
  cooperative: false,
  userData({ owned, generation }) {
    if (owned.size === 0) return null;
    const previousAssignment = Array.from(owned, ([topic, partitions]) => ({ topic, partitions }));
    return encodeToBytes((writer) => encode(StickyUserData, 1, { previousAssignment, generation }, writer));
  },
  assign(members, partitionCounts) {
    const draft = new Draft(members);
    for (const { memberId, topic, partition } of balance(members, partitionCounts, stickyClaims)) draft.give(memberId, topic, partition);
    return draft.finish();
  },
};

export const cooperativeSticky: PartitionAssignor = {
  name: "cooperative-sticky",
  cooperative: true,
  userData: ({ generation }) => encodeToBytes((writer) => encode(CooperativeUserData, 0, { generation }, writer)),
  assign(members, partitionCounts) {
    const draft = new Draft(members);
    for (const { memberId, topic, partition, claimants } of balance(members, partitionCounts, cooperativeClaims)) {
      const isFree = claimants.every((claimant) => claimant === memberId);
      if (isFree) draft.give(memberId, topic, partition);
    }
    return draft.finish();
  },
};

/**
 * Returns the partitions that a `sticky` member owned before the rebalance. They are read from the member's user data, because this
 * assignor leaves the subscription's `owned` field empty.
 */
function stickyClaims({ subscription: { userData } }: AssignorMember): Claims {
  const read = readUserData(userData, (reader) => decode(StickyUserData, 1, reader)) ??
    readUserData(userData, (reader) => decode(StickyUserData, 0, reader));
  if (read === null) return NO_CLAIMS;
  return {
    owned: partitionsByTopic(
      read.previousAssignment.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition }))),
    ),
    generation: read.generation,
  };
}

/**
 * Returns the partitions that a `cooperative-sticky` member owns, and the member's generation. If the subscription has no generation
 * (before KIP-792), it is read from the user data.
 */
function cooperativeClaims({ subscription: { owned, generation, userData } }: AssignorMember): Claims {
  if (generation >= 0) return { owned, generation };
  return { owned, generation: readUserData(userData, (reader) => decode(CooperativeUserData, 0, reader))?.generation ?? -1 };
}

/** Decodes user data. Returns null for unknown formats: members may run other clients. */
function readUserData<T>(userData: Uint8Array | null, read: (reader: Reader) => T): T | null {
  if (userData === null || userData.length === 0) return null;
  try {
    return read(new Reader(userData));
  } catch (error) {
    if (error instanceof DecodeError) return null;
    throw error;
  }
}

function encodeToBytes(write: (writer: Writer) => void): Uint8Array {
  const writer = new Writer(256);
  write(writer);
  return writer.finishJoined();
}
