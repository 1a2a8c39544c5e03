/**
 * Handles SyncGroup, Heartbeat, LeaveGroup and expired sessions. Source: KIP-62, KIP-345 (batched leave), KIP-559 (protocol in SyncGroup).
 */
import type { KafkaErrorName } from "../../../protocol/errors.ts";
import { consumerExpired } from "../consumer/removal.ts";
import { type ClassicGroup, EMPTY_BYTES, type Member } from "./group.ts";
import {
  completeIfAllJoined,
  completeJoin,
  joinTimerFired,
  prepareRebalance,
  rebalanceAfterRemoval,
  removeMember,
  removePendingMember,
  syncTimerFired,
} from "./rebalance.ts";
import { appendGroup } from "./save.ts";
import { removeShareMember } from "../share/lifecycle.ts";
import { heartbeatReply, type StepContext, syncRefused, type TimerTarget } from "../state.ts";
import type { HeartbeatCommand, LeaveCommand, LeaveReply, MemberFence, SyncCommand } from "../types.ts";

export function sync(context: StepContext, command: SyncCommand): void {
  const group = context.state.groups.get(command.groupId);
  const refusal = command.groupId === "" ? "INVALID_GROUP_ID" : refuseSync(group, command);
  const member = group?.member(command.memberId) ?? null;
  if (refusal !== null || group === undefined || member === null) {
    return context.reply(command.requestId, syncRefused(refusal ?? "UNKNOWN_MEMBER_ID"));
  }
  if (group.state === "PreparingRebalance") return context.reply(command.requestId, syncRefused("REBALANCE_IN_PROGRESS"));

  group.pendingSync.delete(member.memberId);
  if (group.pendingSync.size === 0) context.cancel(group.syncTimer);
  if (group.state === "Stable") return context.reply(command.requestId, assignmentOf(group, member));

  // Reply to the member's previous SyncGroup request. The client has sent a new one, and no longer waits for this reply.
  context.answerSync(member, syncRefused("REBALANCE_IN_PROGRESS"));
  member.awaitingSync = command.requestId;
  // Ignore a second assignment from the leader: members must receive the assignment that is being stored.
  if (group.leader === member.memberId && group.assigning !== group.generation) storeAssignment(context, group, command);
}

function refuseSync(group: ClassicGroup | undefined, command: SyncCommand): KafkaErrorName | null {
  if (group === undefined || group.state === "Empty") return "UNKNOWN_MEMBER_ID";
  const fenced = fence(group, command);
  if (fenced !== null) return fenced;
  const differs = (requested: string | null, current: string | null) => requested !== null && current !== null && requested !== current;
  const inconsistent = differs(command.protocolType, group.protocolType) || differs(command.protocolName, group.protocolName);
  return inconsistent ? "INCONSISTENT_GROUP_PROTOCOL" : null;
}

/** Stores the leader's assignment, and sends it to the members when it is durable. */
function storeAssignment(context: StepContext, group: ClassicGroup, command: SyncCommand): void {
  const assigned = new Map(command.assignments.map(({ memberId, assignment }) => [memberId, assignment]));
  const { generation } = group;
  group.assigning = generation;
  const stored = group.store((member) => assigned.get(member.memberId) ?? EMPTY_BYTES);
  appendGroup(context, group, stored, (later, error) => {
    if (group.assigning === generation) group.assigning = -1;
    // Stop if another rebalance has started. All members have then already received a reply.
    if (group.state !== "CompletingRebalance" || group.generation !== generation) return;
    for (const member of group.members) member.assignment = error === null ? assigned.get(member.memberId) ?? EMPTY_BYTES : EMPTY_BYTES;
    if (error === null) group.moveTo("Stable", later.now.wall);
    for (const member of group.members) {
      // Restart the session timeout, which was suspended while the request was pending.
      if (later.answerSync(member, error === null ? assignmentOf(group, member) : syncRefused(error))) later.keepAlive(member);
    }
    if (error !== null) prepareRebalance(later, group);
  });
}

function assignmentOf(group: ClassicGroup, member: Member) {
  return { error: "NONE", protocolType: group.protocolType, protocolName: group.protocolName, assignment: member.assignment } as const;
}

export function heartbeat(context: StepContext, command: HeartbeatCommand): void {
  const group = context.state.groups.get(command.groupId);
  const member = group?.member(command.memberId) ?? null;
  if (command.groupId === "") return context.reply(command.requestId, heartbeatReply("INVALID_GROUP_ID"));
  if (group === undefined) return context.reply(command.requestId, heartbeatReply("UNKNOWN_MEMBER_ID"));
  const fenced = fence(group, command);
  if (fenced !== null || member === null) return context.reply(command.requestId, heartbeatReply(fenced ?? "UNKNOWN_MEMBER_ID"));
  context.keepAlive(member);
  context.reply(command.requestId, heartbeatReply(group.state === "PreparingRebalance" ? "REBALANCE_IN_PROGRESS" : "NONE"));
}

/** Checks the member id, instance id and generation of a request in the same order as Kafka. Returns null if all are valid. */
function fence(group: ClassicGroup, { memberId, instanceId, generation }: MemberFence): KafkaErrorName | null {
  if (group.state === "Dead") return "COORDINATOR_NOT_AVAILABLE";
  return group.fence(memberId, instanceId) ?? (generation === group.generation ? null : "ILLEGAL_GENERATION");
}

export function leave(context: StepContext, command: LeaveCommand): void {
  if (command.groupId === "") return context.reply(command.requestId, { error: "INVALID_GROUP_ID", members: [] } satisfies LeaveReply);
  const group = context.state.groups.get(command.groupId);
  if (group?.state === "Dead") {
    return context.reply(command.requestId, { error: "COORDINATOR_NOT_AVAILABLE", members: [] } satisfies LeaveReply);
  }
  const members = command.members.map(({ memberId, instanceId }) => ({
    memberId,
    instanceId,
    error: group === undefined ? "UNKNOWN_MEMBER_ID" as const : leaveOne(context, group, memberId, instanceId),
  }));
  context.reply(command.requestId, { error: "NONE", members } satisfies LeaveReply);
  if (group === undefined || members.every(({ error }) => error !== "NONE")) return;
  if (group.state === "PreparingRebalance") completeIfAllJoined(context, group);
  else rebalanceAfterRemoval(context, group);
}

function leaveOne(context: StepContext, group: ClassicGroup, memberId: string, instanceId: string | null): KafkaErrorName {
  if (memberId !== "" && removePendingMember(context, group, memberId)) return "NONE";
  // Administrators can remove a static member without knowing its member id.
  const leaving = memberId === "" && instanceId !== null ? group.staticMemberId(instanceId) : memberId;
  if (leaving === null) return "UNKNOWN_MEMBER_ID";
  const fenced = group.fence(leaving, instanceId);
  const member = group.member(leaving);
  if (fenced !== null || member === null) return fenced ?? "UNKNOWN_MEMBER_ID";
  removeMember(context, group, member);
  return "NONE";
}

/** Handles an expired timer: removes the member that timed out, or handles the timeout of a rebalance's JoinGroup or SyncGroup phase. */
export function expired(context: StepContext, target: TimerTarget): void {
  if (target.kind === "shareSession") return removeShareMember(context, target.group, target.group.members.get(target.memberId)!);
  if (target.kind === "consumerMember") return consumerExpired(context, target);
  const { group } = target;
  switch (target.kind) {
    case "join":
      return joinTimerFired(context, group);
    case "sync":
      return syncTimerFired(context, group);
    case "pendingMember":
      if (group.pendingJoin.delete(target.memberId) && group.state === "PreparingRebalance" && group.allJoined) {
        completeJoin(context, group);
      }
      return;
    case "session": {
      const member = group.member(target.memberId);
      // Keep a member with a pending request, because its client sends no heartbeats while it waits. New members expire even then, because
      // their client may have given up.
      if (member === null || (!member.isNew && (member.awaitingJoin !== null || member.awaitingSync !== null))) return;
      removeMember(context, group, member);
      return rebalanceAfterRemoval(context, group);
    }
  }
}
