/** Removes members from a consumer group: members that leave, send no heartbeats, or do not give up their partitions in time. */
import type { StepContext } from "../state.ts";
import type { ConsumerGroup, ConsumerMember, ConsumerTimerTarget } from "./group.ts";
import { downgradeIfClassic } from "./migration.ts";
import { save } from "./save.ts";

/** Removes members and requests a new target assignment. The caller must save the group afterwards. */
export function removeMembers(context: StepContext, group: ConsumerGroup, members: readonly ConsumerMember[]): void {
  for (const member of members) {
    cancelTimers(context, member);
    group.remove(member);
  }
  if (downgradeIfClassic(context, group)) return;
  // Forces a new check of the topics, because the remaining members may subscribe to fewer.
  group.topicsVersion = -1;
  group.requestTarget();
}

export function cancelTimers(context: StepContext, member: ConsumerMember): void {
  context.cancel(member.session);
  context.cancel(member.rebalance);
}

/** Removes a member whose session or rebalance timeout has expired. */
export function consumerExpired(context: StepContext, { group, memberId }: ConsumerTimerTarget): void {
  const member = group.member(memberId);
  if (member === null) return;
  removeMembers(context, group, [member]);
  save(context, group);
}
