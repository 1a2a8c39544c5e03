/**
 * Handles requests from classic-protocol members of a KIP-848 consumer group. These members must rejoin the group whenever their partitions
 * change. Source: KIP-848 (online migration).
 */
import type { KafkaErrorName } from "../../../protocol/errors.ts";
import { join } from "../classic/join.ts";
import { protocolBytes } from "../member_bytes.ts";
import { heartbeatReply, joinRefused, type StepContext, syncRefused } from "../state.ts";
import type { HeartbeatCommand, JoinCommand, JoinReply, LeaveCommand, LeaveReply, MemberFence, SyncCommand, SyncReply } from "../types.ts";
import { readSubscription, writeAssignment } from "./classic_protocol.ts";
import type { ConsumerGroup, ConsumerMember } from "./group.ts";
import { listOf } from "./partitions.ts";
import { becomesClassic } from "./migration.ts";
import { refreshTarget, takeNextStep } from "./next_step.ts";
import { removeMembers } from "./removal.ts";
import { saveAndReply } from "./save.ts";
import { replaceStatic } from "./static_member.ts";

export function joinWithClassic(context: StepContext, group: ConsumerGroup, command: JoinCommand): void {
  const { requestId, instanceId, clusterTopics, protocols } = command;
  const refuse = (error: KafkaErrorName, memberId = command.memberId) => context.reply(requestId, joinRefused(error, memberId));
  const settings = context.state.settings.consumerGroup(group.groupId);
  if (group.isDeleting) return refuse("COORDINATOR_NOT_AVAILABLE");
  const { minSessionTimeoutMs, maxSessionTimeoutMs } = context.state.settings;
  if (command.sessionTimeoutMs < minSessionTimeoutMs || command.sessionTimeoutMs > maxSessionTimeoutMs) {
    return refuse("INVALID_SESSION_TIMEOUT");
  }
  if (!settings.migration.upgrade && !settings.migration.downgrade) return refuse("INCONSISTENT_GROUP_PROTOCOL");
  const { groupBytesMax } = context.state.settings;
  // Checked before the subscription is decoded.
  if (protocolBytes(protocols) > groupBytesMax) return refuse("GROUP_MAX_SIZE_REACHED");
  const subscription = command.protocolType === "consumer" && protocols.length > 0
    ? readSubscription(protocols[0]!.metadata, clusterTopics)
    : null;
  if (subscription === null) return refuse("INCONSISTENT_GROUP_PROTOCOL");
  const known = instanceId === null ? group.member(command.memberId) : group.staticMember(instanceId);
  if (known === null && group.size >= settings.maxSize) return refuse("GROUP_MAX_SIZE_REACHED");
  if (command.memberId === "" && instanceId === null && command.requireKnownMemberId) {
    return refuse("MEMBER_ID_REQUIRED", command.newMemberId);
  }
  const memberId = command.memberId === "" ? command.newMemberId : command.memberId;
  if (command.memberId !== "" && instanceId !== null && known?.memberId !== memberId) {
    return refuse(known === null ? "UNKNOWN_MEMBER_ID" : "FENCED_INSTANCE_ID");
  }

  const details = {
    instanceId,
    rackId: subscription.rackId,
    clientId: command.clientId,
    clientHost: command.clientHost,
    subscription: { topics: subscription.topics, regex: "" },
    rebalanceTimeoutMs: command.rebalanceTimeoutMs,
    assignor: null,
    classic: { sessionTimeoutMs: command.sessionTimeoutMs, protocols },
  };
  if (!group.hasRoomFor(known, memberId, details, groupBytesMax)) return refuse("GROUP_MAX_SIZE_REACHED");
  const previous = known?.details.subscription ?? null;
  if (known !== null && known.memberId !== memberId && becomesClassic(context, group, known, details, clusterTopics)) {
    return join(context, command);
  }
  const member = known === null
    ? group.add(memberId, details)
    : known.memberId === memberId
    ? known
    : replaceStatic(context, group, known, memberId);
  if (known !== null) group.update(member, details);
  takeNextStep(context, group, member, { clusterTopics, owned: subscription.owned, previous });
  context.schedule(member.session, command.sessionTimeoutMs);
  // Remove the member if it does not request its assignment (SyncGroup) within the rebalance timeout.
  context.schedule(member.rebalance, command.rebalanceTimeoutMs);
  const reply: JoinReply = {
    ...joinRefused("NONE", memberId),
    generation: member.assignment.epoch,
    protocolType: "consumer",
    protocolName: protocols[0]!.name,
  };
  saveAndReply(context, group, requestId, reply, (error) => joinRefused(error, memberId));
}

export function syncWithClassic(context: StepContext, group: ConsumerGroup, command: SyncCommand): void {
  const { requestId, clusterTopics, protocolType, protocolName } = command;
  const member = fencedMember(group, command);
  if (typeof member === "string") return context.reply(requestId, syncRefused(member));
  const { protocols, sessionTimeoutMs } = member.details.classic!;
  const { name, metadata } = protocols[0]!;
  if ((protocolType !== null && protocolType !== "consumer") || (protocolName !== null && protocolName !== name)) {
    return context.reply(requestId, syncRefused("INCONSISTENT_GROUP_PROTOCOL"));
  }
  if (group.targetEpoch > member.assignment.epoch && member.assignment.state !== "unrevoked") {
    return context.reply(requestId, syncRefused("REBALANCE_IN_PROGRESS"));
  }
  context.cancel(member.rebalance);
  context.schedule(member.session, sessionTimeoutMs);
  const assignment = writeAssignment(listOf(member.assignment.assigned), metadata, clusterTopics);
  const reply: SyncReply = { error: "NONE", protocolType: "consumer", protocolName: name, assignment };
  saveAndReply(context, group, requestId, reply, syncRefused);
}

export function heartbeatWithClassic(context: StepContext, group: ConsumerGroup, command: HeartbeatCommand): void {
  const member = fencedMember(group, command);
  if (typeof member === "string") return context.reply(command.requestId, heartbeatReply(member));
  context.schedule(member.session, member.details.classic!.sessionTimeoutMs);
  // The group may have only classic members. A new target assignment makes them join again, and is stored before they get their replies.
  refreshTarget(context, group, command.clusterTopics, false);
  const mustJoin = hasNews(group, member);
  // Remove the member if it does not join again within the rebalance timeout.
  if (mustJoin && member.rebalance.index === -1) context.schedule(member.rebalance, member.details.rebalanceTimeoutMs);
  context.reply(command.requestId, heartbeatReply(mustJoin ? "REBALANCE_IN_PROGRESS" : "NONE"));
}

/** Returns whether the member must join again to give up or receive partitions. */
function hasNews(group: ConsumerGroup, { memberId, assignment: { epoch, state, assigned } }: ConsumerMember): boolean {
  if (epoch < group.targetEpoch || state === "unrevoked") return true;
  if (state === "stable") return false;
  // The member waits for partitions that other members still own. It must join again when one of them is free.
  return [...group.target(memberId)].some(([topicId, partitions]) =>
    [...partitions].some((partition) => !assigned.get(topicId)?.has(partition) && !group.isTaken(topicId, partition, memberId))
  );
}

export function leaveWithClassic(context: StepContext, group: ConsumerGroup, command: LeaveCommand): void {
  const leaving: ConsumerMember[] = [];
  const members = command.members.map(({ memberId, instanceId }) => {
    const member = instanceId === null ? group.member(memberId) : group.staticMember(instanceId);
    const isFenced = member !== null && memberId !== "" && member.memberId !== memberId;
    const error: KafkaErrorName = member === null ? "UNKNOWN_MEMBER_ID" : isFenced ? "FENCED_INSTANCE_ID" : "NONE";
    if (member !== null && error === "NONE" && !leaving.includes(member)) leaving.push(member);
    return { memberId, instanceId, error };
  });
  if (leaving.length > 0) removeMembers(context, group, leaving);
  const reply: LeaveReply = { error: "NONE", members };
  saveAndReply(context, group, command.requestId, reply, (error) => ({ error, members: [] }));
}

/** Returns the member that sent a request, or an error if the member id, instance id or generation is invalid. */
function fencedMember(group: ConsumerGroup, { memberId, instanceId, generation }: MemberFence): ConsumerMember | KafkaErrorName {
  const member = instanceId === null ? group.member(memberId) : group.staticMember(instanceId);
  if (member === null) return "UNKNOWN_MEMBER_ID";
  if (member.memberId !== memberId) return "FENCED_INSTANCE_ID";
  if (member.details.classic === null) return "UNKNOWN_MEMBER_ID";
  return member.assignment.epoch === generation ? member : "ILLEGAL_GENERATION";
}
