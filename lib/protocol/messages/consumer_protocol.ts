/**
 * Formats of the bytes that consumers exchange in JoinGroup (subscriptions) and SyncGroup (assignments). The bytes start with an int16
 * version. A consumer decodes an unknown newer version as the newest version that it knows, and ignores the remaining bytes.
 * Source: KIP-429 (owned partitions), KIP-792 (generation), KIP-881 (racks).
 */
import { array, bytes, type Infer, int32, message, nullable, optional, since, string } from "../schema/mod.ts";

export const ConsumerProtocolSubscription = message({
  name: "ConsumerProtocolSubscription",
  versions: [0, 3],
  fields: {
    topics: array(string),
    userData: optional(nullable(bytes), null),
    ownedPartitions: since(1, array({ topic: string, partitions: array(int32) }), []),
    generationId: since(2, int32, -1),
    rackId: since(3, nullable(string), null),
  },
});
export type ConsumerProtocolSubscription = Infer<typeof ConsumerProtocolSubscription>;

export const ConsumerProtocolAssignment = message({
  name: "ConsumerProtocolAssignment",
  versions: [0, 3],
  fields: {
    assignedPartitions: array({ topic: string, partitions: array(int32) }),
    userData: optional(nullable(bytes), null),
  },
});
export type ConsumerProtocolAssignment = Infer<typeof ConsumerProtocolAssignment>;
