/**
 * The rules that give each partition at most one owner in a consumer group. They are checked when the coordinator decides an assignment.
 * Assignments from the log, or from the leader of a classic group that is upgraded, are input and may be wrong.
 */
import { invariant } from "../../../base/mod.ts";
import type { Uuid } from "../../../protocol/ids.ts";
import type { MemberAssignment } from "./assignment.ts";
import type { AssignorInput } from "./assignor.ts";
import { countPartitions, type Partitions } from "./partitions.ts";

/** @throws {InvariantBroken} unless each partition of the subscribed topics goes to exactly one of its subscribers. */
export function checkTarget({ members, partitionCounts }: AssignorInput, target: ReadonlyMap<string, Partitions>): void {
  const isAssigned = new Map(Array.from(partitionCounts, ([topicId, count]) => [topicId, new Uint8Array(count)]));
  let left = 0;
  for (const count of partitionCounts.values()) left += count;
  for (const [memberId, partitions] of target) {
    left -= countPartitions(partitions);
    for (const [topicId, numbers] of partitions) {
      invariant(members.get(memberId)?.topics.has(topicId), "a member gets only partitions of the topics to which it subscribes");
      const flags = isAssigned.get(topicId);
      for (const partition of numbers) {
        invariant(flags?.[partition] === 0, "a target assignment contains only existing partitions, and each of them once");
        flags[partition] = 1;
      }
    }
  }
  invariant(left === 0, "a target assignment contains all partitions of the subscribed topics");
}

/**
 * Checks one step of a member towards its target assignment.
 * @param isTaken returns whether another member owns the partition.
 * @throws {InvariantBroken}
 */
export function checkStep(before: MemberAssignment, next: MemberAssignment, isTaken: (topicId: Uuid, partition: number) => boolean): void {
  invariant(next.epoch === before.epoch || next.revoking.size === 0, "a member gives up its revoked partitions before it gets a new epoch");
  for (const [topicId, partitions] of next.assigned) {
    const kept = before.assigned.get(topicId);
    for (const partition of partitions.keys()) {
      invariant(kept?.has(partition) || !isTaken(topicId, partition), "a member gets a partition only after its owner has given it up");
    }
  }
}
