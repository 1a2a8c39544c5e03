/**
 * Handles JoinGroup. The reply to a member that takes part in a rebalance is sent at the end of the rebalance. Source: KIP-345 (static
 * members), KIP-389 (group size), KIP-394 (known member id), KIP-814 (skipped assignment).
 */
import { replaceConsumer } from "../consumer/migration.ts";
import { expiry } from "../expiry_queue.ts";
import { ClassicGroup, type ClassicTimerTarget, EMPTY_BYTES, type Member, sameProtocols } from "./group.ts";
import { classicMemberBytes, hasRoom, protocolBytes } from "../member_bytes.ts";
import { completeIfAllJoined, currentGeneration, emptyGroup, rebalanceOrComplete, removeMember, removePendingMember } from "./rebalance.ts";
import { appendGroup, storeRemoval, trackFormerId } from "./save.ts";
import { joinRefused, type StepContext, syncRefused } from "../state.ts";
import type { JoinCommand } from "../types.ts";

export function join(context: StepContext, command: JoinCommand): void {
  const { settings, groups, consumerGroups } = context.state;
  const refuse = (error: Parameters<typeof joinRefused>[0], memberId = command.memberId) =>
    context.reply(command.requestId, joinRefused(error, memberId));

  if (command.groupId === "") return refuse("INVALID_GROUP_ID");
  if (command.sessionTimeoutMs < settings.minSessionTimeoutMs || command.sessionTimeoutMs > settings.maxSessionTimeoutMs) {
    return refuse("INVALID_SESSION_TIMEOUT");
  }
  const known = groups.get(command.groupId);
  if (known === undefined && command.memberId !== "") return refuse("UNKNOWN_MEMBER_ID");
  const group = known ?? new ClassicGroup(command.groupId, context.now.wall);
  if (group.state === "Dead") return refuse("COORDINATOR_NOT_AVAILABLE");
  if (!canAccept(group, command, settings.maxSize)) {
    // The group is full. After the size limit was lowered, the request may come from an existing member: remove this member.
    const member = group.member(command.memberId);
    if (member !== null) removeMember(context, group, member);
    removePendingMember(context, group, command.memberId);
    refuse("GROUP_MAX_SIZE_REACHED", "");
    return completeIfAllJoined(context, group);
  }
  if (!hasRoom(group.bytes, addedBytes(group, command), settings.groupBytesMax)) return refuse("GROUP_MAX_SIZE_REACHED");
  if (!group.supports(command.protocolType, command.protocols)) return refuse("INCONSISTENT_GROUP_PROTOCOL");

  if (known === undefined) {
    const emptyConsumerGroup = consumerGroups.get(group.groupId);
    if (emptyConsumerGroup !== undefined) replaceConsumer(context, emptyConsumerGroup, group);
    else groups.set(group.groupId, group);
    appendGroup(context, group, emptyGroup(group));
  }
  if (command.memberId === "") joinNew(context, group, command);
  else joinKnown(context, group, command);
}

/**
 * Returns whether the member can join without exceeding `group.max.size`. The group's state determines what is counted:
 * - Empty: member ids that were issued but not yet used to join.
 * - PreparingRebalance: members that have already rejoined. An oversized group thus shrinks to the limit when it rebalances.
 * - Other states: all members.
 */
function canAccept(group: ClassicGroup, command: JoinCommand, maxSize: number): boolean {
  const member = group.member(command.memberId);
  if (group.state === "Empty") return group.pendingJoin.has(command.memberId) || group.pendingJoin.size < maxSize;
  if (group.state === "PreparingRebalance") return (member !== null && member.awaitingJoin !== null) || group.awaitingJoinCount < maxSize;
  return member !== null || group.size < maxSize;
}

function addedBytes(group: ClassicGroup, command: JoinCommand): number {
  const member = group.member(command.instanceId === null ? command.memberId : group.staticMemberId(command.instanceId) ?? "");
  // A known member keeps its client id.
  return member === null ? classicMemberBytes(command) : protocolBytes(command.protocols) - protocolBytes(member.protocols);
}

function joinNew(context: StepContext, group: ClassicGroup, command: JoinCommand): void {
  if (command.instanceId !== null) {
    const current = group.staticMemberId(command.instanceId);
    const member = current === null ? null : group.member(current);
    if (member === null) addMember(context, group, command, command.newMemberId);
    else replaceStatic(context, group, member, command);
  } else if (command.requireKnownMemberId) {
    if (group.pendingJoin.size >= context.state.settings.maxSize) {
      return context.reply(command.requestId, joinRefused("GROUP_MAX_SIZE_REACHED", ""));
    }
    const timer = expiry<ClassicTimerTarget>({ kind: "pendingMember", group, memberId: command.newMemberId });
    group.pendingJoin.set(command.newMemberId, timer);
    context.schedule(timer, command.sessionTimeoutMs);
    context.reply(command.requestId, joinRefused("MEMBER_ID_REQUIRED", command.newMemberId));
  } else {
    addMember(context, group, command, command.newMemberId);
  }
}

function joinKnown(context: StepContext, group: ClassicGroup, command: JoinCommand): void {
  if (command.instanceId === null && group.pendingJoin.has(command.memberId)) {
    return addMember(context, group, command, command.memberId);
  }
  const fenced = group.fence(command.memberId, command.instanceId);
  const member = group.member(command.memberId);
  if (fenced !== null || member === null) {
    return context.reply(command.requestId, joinRefused(fenced ?? "UNKNOWN_MEMBER_ID", command.memberId));
  }

  switch (group.state) {
    case "PreparingRebalance":
      return rejoin(context, group, member, command);
    case "CompletingRebalance":
      // If the protocols are the same, the client probably did not receive the previous reply: send it again.
      if (sameProtocols(member.protocols, command.protocols)) break;
      return rejoin(context, group, member, command);
    case "Stable":
      // A group leader joins again to request new assignments. Other members cause a rebalance only if their protocols have changed.
      if (group.leader !== member.memberId && sameProtocols(member.protocols, command.protocols)) break;
      return rejoin(context, group, member, command);
    default:
      return context.reply(command.requestId, joinRefused("UNKNOWN_MEMBER_ID", command.memberId));
  }
  context.reply(command.requestId, currentGeneration(group, member, false));
}

function rejoin(context: StepContext, group: ClassicGroup, member: Member, command: JoinCommand): void {
  answerPreviousJoin(context, group, member);
  group.update(member, command, command.requestId);
  rebalanceOrComplete(context, group);
}

/** Rejects the member's earlier JoinGroup request, if one is still pending. The member has probably lost that connection and retried. */
function answerPreviousJoin(context: StepContext, group: ClassicGroup, member: Member): void {
  context.answerJoin(group, member, joinRefused("REBALANCE_IN_PROGRESS", member.memberId));
}

function addMember(context: StepContext, group: ClassicGroup, command: JoinCommand, memberId: string): void {
  removePendingMember(context, group, memberId);
  const member: Member = {
    memberId,
    instanceId: command.instanceId,
    clientId: command.clientId,
    clientHost: command.clientHost,
    rebalanceTimeoutMs: command.rebalanceTimeoutMs,
    sessionTimeoutMs: command.sessionTimeoutMs,
    protocols: command.protocols,
    assignment: EMPTY_BYTES,
    awaitingJoin: command.requestId,
    awaitingSync: null,
    isNew: true,
    session: expiry<ClassicTimerTarget>({ kind: "session", group, memberId }),
  };
  if (group.initialDelay !== null) group.initialDelay.memberAdded = true;
  group.add(member, command.protocolType);
  // Remove the new member if the join takes too long. Its client sends no heartbeats before the reply, and may have given up.
  context.schedule(member.session, context.state.settings.newMemberJoinTimeoutMs);
  rebalanceOrComplete(context, group);
}

/** Replaces a static member after its client has restarted. Requests with the old member id are then rejected. */
function replaceStatic(context: StepContext, group: ClassicGroup, old: Member, command: JoinCommand): void {
  const previousLeader = group.leader;
  context.answerJoin(group, old, joinRefused("FENCED_INSTANCE_ID", old.memberId));
  context.answerSync(old, syncRefused("FENCED_INSTANCE_ID"));
  context.cancel(old.session);
  const member = group.replaceStatic(old, command.newMemberId);
  context.keepAlive(member);
  const { protocols, rebalanceTimeoutMs, sessionTimeoutMs } = member;
  group.update(member, command, command.requestId);

  if (group.state !== "Stable" || group.electProtocol() !== group.protocolName) {
    // The new id is stored only at the end of the rebalance. If the coordinator changes before that, the old id must not fence the new one.
    storeRemoval(context, group, old);
    // A group that is completing a rebalance starts another one, because its leader may be assigning partitions to the old member id.
    return rebalanceOrComplete(context, group);
  }

  // The other members are not affected: only the new id is stored, without a rebalance.
  const formerIdWritten = trackFormerId(group, old.memberId);
  appendGroup(context, group, group.store((each) => each.assignment), (later, error) => {
    formerIdWritten(later, error);
    // Stop if the member was removed or replaced during the write, or if a rebalance has started. The request then already has a reply.
    if (group.member(member.memberId) !== member || member.awaitingJoin !== command.requestId || group.state !== "Stable") return;
    later.keepAlive(member);
    if (error === null) {
      const skip = command.canSkipAssignment && group.leader === member.memberId;
      // Clients before JoinGroup v9 cannot skip the assignment. Return the old member id as leader, so that this client does not assign
      // partitions.
      const reply = currentGeneration(group, member, skip);
      return later.answerJoin(group, member, command.canSkipAssignment ? reply : { ...reply, leader: previousLeader ?? "", members: [] });
    }
    group.update(member, { protocols, rebalanceTimeoutMs, sessionTimeoutMs }, command.requestId);
    later.answerJoin(group, member, joinRefused(error, ""));
    later.cancel(member.session);
    group.formerIds.delete(old.memberId);
    later.keepAlive(group.replaceStatic(member, old.memberId));
  });
}
