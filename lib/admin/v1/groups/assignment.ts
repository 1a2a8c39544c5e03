/**
 * Decodes the partitions in a group member's assignment. Supports only Kafka's consumer protocol, not other formats such as Kafka
 * Connect's.
 */
import { ConsumerProtocolAssignment, DecodeError, decodePart, Reader } from "../../../protocol/mod.ts";

export interface AssignedTopic {
  readonly topic: string;
  readonly partitions: readonly number[];
}

export function assignedPartitions(assignment: Uint8Array): readonly AssignedTopic[] | null {
  if (assignment.length === 0) return [];
  try {
    const reader = new Reader(assignment);
    const version = Math.min(reader.int16(), ConsumerProtocolAssignment.maxVersion);
    if (version < 0) return null;
    return decodePart(ConsumerProtocolAssignment, version, reader).assignedPartitions;
  } catch (error) {
    if (error instanceof DecodeError) return null;
    throw error;
  }
}
