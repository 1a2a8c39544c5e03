/** Rules for offset commits and deletions in consumer groups. Source: KIP-848, KIP-1251 (commits with an earlier epoch). */
import type { KafkaErrorName } from "../../../protocol/errors.ts";
import type { StepContext } from "../state.ts";
import type { CommitCommand, GroupRecord } from "../types.ts";
import type { ConsumerGroup, ConsumerMember } from "./group.ts";
import { appendTombstones } from "./save.ts";

/** Returns the error for an offset commit, or null if the member may commit all partitions of the request. */
export function refuseConsumerCommit(group: ConsumerGroup, command: CommitCommand): KafkaErrorName | null {
  const { memberId, instanceId, generation, producer, knowsEpochErrors } = command;
  if (group.isDeleting) return "COORDINATOR_NOT_AVAILABLE";
  // A commit without an epoch comes from an administrator, or from a producer that is not a member.
  if (generation < 0 && group.size === 0) return null;
  if (generation < 0 && producer !== undefined && memberId === "" && instanceId === null) return null;
  const member = group.member(memberId);
  if (member === null) return "UNKNOWN_MEMBER_ID";
  const isClassic = member.details.classic !== null;
  // Clients before OffsetCommit v9 do not know the error codes that consumer groups use.
  if (!isClassic && producer === undefined && !knowsEpochErrors) return "UNSUPPORTED_VERSION";
  if (generation === member.assignment.epoch || (generation < member.assignment.epoch && ownedSince(member, command))) return null;
  return isClassic || !knowsEpochErrors ? "ILLEGAL_GENERATION" : "STALE_MEMBER_EPOCH";
}

/**
 * Returns whether the member has owned every partition in the request continuously since the request's member epoch. If so, a stale epoch
 * is harmless: no other member can have committed offsets for these partitions in the meantime.
 */
function ownedSince({ assignment: { assigned, revoking } }: ConsumerMember, { generation, topics }: CommitCommand): boolean {
  return topics.every(({ topicId, partitions }) =>
    partitions.every(({ partition }) => {
      const since = assigned.get(topicId)?.get(partition) ?? revoking.get(topicId)?.get(partition);
      return since !== undefined && generation >= since;
    })
  );
}

/**
 * Validates the member id and epoch of an OffsetFetch request. Returns an error code, or NONE.
 * @param memberId null if the client is not a member.
 */
export function refuseConsumerFetch(group: ConsumerGroup, memberId: string | null, memberEpoch: number): KafkaErrorName {
  if (memberId === null && memberEpoch < 0) return "NONE";
  const member = group.member(memberId ?? "");
  if (member === null) return "UNKNOWN_MEMBER_ID";
  if (member.assignment.epoch === memberEpoch) return "NONE";
  return member.details.classic === null ? "STALE_MEMBER_EPOCH" : "ILLEGAL_GENERATION";
}

/** Deletes an empty group with its offsets. If the write fails, the group stays. */
export function deleteConsumerGroup(context: StepContext, group: ConsumerGroup, offsets: readonly GroupRecord[]): void {
  group.isDeleting = true;
  context.append(offsets, (later, error) => {
    if (error === null) later.state.consumerGroups.delete(group.groupId);
    else group.isDeleting = false;
  });
  group.changeAll();
  appendTombstones(context, group.groupId, group.changes);
}
