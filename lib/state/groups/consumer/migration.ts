/**
 * Converts groups between the classic protocol and the protocol of KIP-848 while they have members. A classic group is upgraded when the
 * first KIP-848 member joins, and downgraded when the last KIP-848 member leaves. Source: KIP-848 (online migration).
 */
import type { Uuid } from "../../../protocol/ids.ts";
import { ClassicGroup, EMPTY_BYTES } from "../classic/group.ts";
import { prepareRebalance, removePendingMember } from "../classic/rebalance.ts";
import { appendGroup } from "../classic/save.ts";
import { joinRefused, type StepContext, syncRefused } from "../state.ts";
import type { StoredGroup } from "../types.ts";
import { readAssignment, readSubscription, writeAssignment } from "./classic_protocol.ts";
import { ConsumerGroup, type ConsumerMember } from "./group.ts";
import { listOf, partitionsOf } from "./partitions.ts";
import type { MemberDetails } from "./member_details.ts";
import { appendFor } from "./save.ts";
import type { Topics } from "./types.ts";

/** Replaces a classic group by a consumer group with the same members and partitions. Returns the reason if that is not possible. */
export function upgrade(context: StepContext, classic: ClassicGroup, topics: Topics): ConsumerGroup | string {
  const { groupId, generation } = classic;
  const settings = context.state.settings.consumerGroup(groupId);
  if (!settings.migration.upgrade) {
    return `Group ${groupId} uses the classic protocol, and group.consumer.migration.policy forbids to change it`;
  }
  if (!classic.isConsumerGroup) return `Group ${groupId} is not a group of consumers`;
  if (classic.size > settings.maxSize) return `Group ${groupId} has ${classic.size} members, and the maximum is ${settings.maxSize}`;
  const members = [];
  for (const member of classic.members) {
    const subscription = readSubscription(member.protocols[0]!.metadata, topics);
    const assigned = readAssignment(member.assignment, topics);
    if (subscription === null || assigned === null) return `Group ${groupId} uses an assignment strategy of its own`;
    members.push({ member, subscription, assigned: partitionsOf(assigned) });
  }

  const group = new ConsumerGroup(groupId, classic.obsoleteRecords);
  [group.epoch, group.targetEpoch] = [generation, generation];
  for (const { member, subscription, assigned } of members) {
    context.answerJoin(classic, member, joinRefused("REBALANCE_IN_PROGRESS", member.memberId));
    context.answerSync(member, syncRefused("REBALANCE_IN_PROGRESS"));
    context.cancel(member.session);
    const { memberId, sessionTimeoutMs, protocols } = member;
    const joined = group.add(memberId, {
      instanceId: member.instanceId,
      rackId: subscription.rackId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscription: { topics: subscription.topics, regex: "" },
      rebalanceTimeoutMs: member.rebalanceTimeoutMs,
      assignor: null,
      classic: { sessionTimeoutMs, protocols },
    });
    group.setTarget(memberId, assigned);
    const owned = [...assigned].map(([topicId, partitions]): [Uuid, Map<number, number>] => [
      topicId,
      new Map([...partitions].map((partition) => [partition, generation])),
    ]);
    group.assign(joined, { epoch: generation, previousEpoch: generation, state: "stable", assigned: new Map(owned), revoking: new Map() });
    context.schedule(joined.session, sessionTimeoutMs);
  }
  group.changeAll();
  replaceClassic(context, classic, group);
  return group;
}

/** Puts a consumer group in the place of a classic group. The offsets stay, because they belong to the group id. */
export function replaceClassic(context: StepContext, classic: ClassicGroup, group: ConsumerGroup): void {
  for (const memberId of [...classic.pendingJoin.keys()]) removePendingMember(context, classic, memberId);
  context.cancel(classic.joinTimer);
  context.cancel(classic.syncTimer);
  // A pending write of the classic group may still fail. That must not start a rebalance, whose records would replace the new group.
  classic.moveTo("Dead", context.now.wall);
  context.state.groups.delete(classic.groupId);
  context.state.consumerGroups.set(group.groupId, group);
  group.changes.add("group");
}

/**
 * Puts a classic group in the place of a consumer group. The committed offsets stay. The next record of the classic group deletes the
 * records of the consumer group.
 */
export function replaceConsumer(context: StepContext, group: ConsumerGroup, classic: ClassicGroup): void {
  context.state.consumerGroups.delete(group.groupId);
  context.state.groups.set(classic.groupId, classic);
  group.changeAll();
  classic.obsoleteRecords = group.changes;
}

/**
 * Handles a static member, `old`, that rejoins with the classic protocol. If it was the group's last KIP-848 member, converts the group to
 * a classic group and returns true. The caller must then pass the JoinGroup request to the classic group.
 */
export function becomesClassic(
  context: StepContext,
  group: ConsumerGroup,
  old: ConsumerMember,
  details: MemberDetails,
  topics: Topics,
): boolean {
  const members = [...group.members];
  if (old.details.classic !== null || members.some((member) => member !== old && member.details.classic === null)) return false;
  const { subscription } = old.details;
  const isTargetCurrent = group.epoch === group.targetEpoch && group.topicsVersion === topics.version;
  const isStable = ({ assignment: { state, epoch } }: typeof old) => state === "stable" && epoch === group.epoch;
  const isSettled = isTargetCurrent && members.every((member) => member === old || isStable(member));
  group.update(old, details);
  return downgradeIfClassic(context, group, isSettled && old.details.subscription === subscription ? topics : null);
}

/**
 * Converts the group to a classic group if all its members use the classic protocol. Returns whether the group was converted.
 * @param topics topic metadata, needed to carry over the members' assignments. If null, the converted group rebalances instead.
 */
export function downgradeIfClassic(context: StepContext, group: ConsumerGroup, topics: Topics | null = null): boolean {
  const { groupId, epoch } = group;
  const members = [...group.members];
  const { migration } = context.state.settings.consumerGroup(groupId);
  if (!migration.downgrade || members.length === 0 || members.length > context.state.settings.maxSize) return false;
  const protocolName = members[0]!.details.classic?.protocols.find(({ name }) =>
    members.every(({ details }) => details.classic?.protocols.some((protocol) => protocol.name === name))
  )?.name;
  if (protocolName === undefined) return false;

  const stored: StoredGroup = {
    protocolType: "consumer",
    generation: epoch,
    protocolName,
    leader: members[0]!.memberId,
    stateTimestampMs: context.now.wall,
    members: members.map(({ memberId, details: { instanceId, clientId, clientHost, rebalanceTimeoutMs, classic } }) => {
      const subscription = classic!.protocols.find(({ name }) => name === protocolName)!.metadata;
      return {
        memberId,
        instanceId,
        clientId,
        clientHost,
        rebalanceTimeoutMs,
        sessionTimeoutMs: classic!.sessionTimeoutMs,
        subscription,
        // Without `topics`, the members get their partitions in the rebalance that starts below.
        assignment: topics === null ? EMPTY_BYTES : writeAssignment(listOf(group.target(memberId)), subscription, topics),
      };
    }),
  };
  for (const { session, rebalance } of members) {
    context.cancel(session);
    context.cancel(rebalance);
  }
  const restored = ClassicGroup.restore(groupId, stored);
  replaceConsumer(context, group, restored);
  appendGroup(context, restored, stored);
  // The reply to the member that leaves must wait for these records.
  appendFor(context, group, [], () => {});
  for (const member of restored.members) context.keepAlive(member);
  if (topics === null) prepareRebalance(context, restored);
  return true;
}
