/** Restores consumer groups from their records. */
import type { GroupsState, StepContext } from "../state.ts";
import { ConsumerGroup } from "./group.ts";
import type { ConsumerGroupRecord } from "./types.ts";

/** Applies a consumer group record during log replay. */
export function replayConsumerRecord({ consumerGroups, groups }: GroupsState, record: ConsumerGroupRecord): void {
  const { groupId } = record;
  if (record.kind === "consumerGroup" && record.value === null) return void consumerGroups.delete(groupId);
  let group = consumerGroups.get(groupId);
  if (group === undefined) {
    if (record.value === null) {
      // Classic groups use the tombstone of a member too. Ignore all other tombstones of groups that do not exist: compaction can keep them
      // longer than the group's own records.
      if (record.kind === "consumerMember") groups.get(groupId)?.replayRemoval(record.memberId);
      return;
    }
    // If an offset was committed before the first member joined, a classic group with this id exists. Replace it.
    groups.delete(groupId);
    consumerGroups.set(groupId, group = new ConsumerGroup(groupId));
  }
  group.replay(record);
}

/** Restarts the timeouts of all members after loading, because the times of their last heartbeats are unknown. */
export function loadedConsumerGroups(context: StepContext): void {
  for (const group of context.state.consumerGroups.values()) {
    const { sessionTimeoutMs } = context.state.settings.consumerGroup(group.groupId);
    for (const { session, rebalance, details, assignment } of group.members) {
      context.schedule(session, details.classic?.sessionTimeoutMs ?? sessionTimeoutMs);
      if (assignment.state === "unrevoked") context.schedule(rebalance, details.rebalanceTimeoutMs);
    }
  }
}
