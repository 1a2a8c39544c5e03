/** Moves a consumer group member one step closer to its target assignment. Runs whenever the member joins or sends a heartbeat. */
import type { StepContext } from "../state.ts";
import { reconcile } from "./assignment.ts";
import type { ConsumerGroup, ConsumerMember } from "./group.ts";
import { checkStep } from "./invariants.ts";
import type { PartitionList } from "./partitions.ts";
import type { Subscription } from "./subscription.ts";
import { considerTopics, subscribedIds, updateTarget } from "./target.ts";
import type { Topics } from "./types.ts";

export interface Report {
  readonly clusterTopics: Topics;
  /** Partitions that the member owns at the moment, or null if the request does not contain them. */
  readonly owned: PartitionList | null;
  /** Subscription of the member before the request. Null for a new member. */
  readonly previous: Subscription | null;
}

/** A new token can change which topics a member may see, while the metadata stays the same. */
const REGEX_REFRESH_MS = 600_000;

/** Computes a new target assignment if members, subscriptions or topics have changed. */
export function refreshTarget(context: StepContext, group: ConsumerGroup, clusterTopics: Topics, hasSubscriptionChanged: boolean): void {
  const isDue = group.regexes.size > 0 && context.now.mono - group.topicsCheckedAtMs >= REGEX_REFRESH_MS;
  if (hasSubscriptionChanged || isDue || group.topicsVersion !== clusterTopics.version) considerTopics(group, clusterTopics, context.now);
  if (hasSubscriptionChanged) group.requestTarget();
  if (group.epoch > group.targetEpoch) {
    updateTarget(group, clusterTopics, context.state.settings.consumerGroup(group.groupId), context.now);
  }
}

export function takeNextStep(context: StepContext, group: ConsumerGroup, member: ConsumerMember, report: Report): void {
  const { clusterTopics, owned, previous } = report;
  const { memberId, details } = member;
  // Members with the same subscription share one object.
  const hasSubscriptionChanged = details.subscription !== previous;
  refreshTarget(context, group, clusterTopics, hasSubscriptionChanged);

  const { state, epoch } = member.assignment;
  if (!hasSubscriptionChanged && state === "stable" && epoch === group.targetEpoch) return;

  const next = reconcile(member.assignment, {
    targetEpoch: group.targetEpoch,
    target: group.target(memberId),
    subscribed: subscribedIds(group, details.subscription, clusterTopics),
    hasSubscriptionChanged,
    reported: owned,
    isTaken: (topicId, partition) => group.isTaken(topicId, partition, memberId),
  });
  if (next === member.assignment) return;
  checkStep(member.assignment, next, (topicId, partition) => group.isTaken(topicId, partition, memberId));
  group.assign(member, next);
  if (next.state === "unrevoked") context.schedule(member.rebalance, details.rebalanceTimeoutMs);
  else context.cancel(member.rebalance);
}
