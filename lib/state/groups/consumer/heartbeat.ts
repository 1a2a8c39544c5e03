/**
 * Handles ConsumerGroupHeartbeat: members join, report the partitions that they own, learn their new partitions, and leave.
 * Source: KIP-848.
 */
import type { KafkaErrorName } from "../../../protocol/errors.ts";
import type { StepContext } from "../state.ts";
import type { MemberAssignment } from "./assignment.ts";
import { ConsumerGroup, type ConsumerMember } from "./group.ts";
import { takeNextStep } from "./next_step.ts";
import { openGroup, type Refusal } from "./open_group.ts";
import { includesAll, listOf, type PartitionList, samePartitions } from "./partitions.ts";
import { DEFAULT_DETAILS, updatedDetails } from "./member_details.ts";
import { removeMembers } from "./removal.ts";
import { saveAndReply } from "./save.ts";
import { leaveTemporarily, replaceStatic } from "./static_member.ts";
import { type ConsumerHeartbeatCommand, type ConsumerHeartbeatReply, LEAVE_TEMPORARILY } from "./types.ts";

/**
 * Shorter heartbeat interval for members that are waiting for partitions or a new target assignment, so that rebalances finish sooner.
 * Apache Kafka uses the normal interval for these members too.
 */
const WAITING_INTERVAL_MS = 500;

export function heartbeatRefused(error: KafkaErrorName, message: string | null = null): ConsumerHeartbeatReply {
  return { error, message, memberId: "", memberEpoch: 0, heartbeatIntervalMs: 0, partitions: null };
}

export function consumerHeartbeat(context: StepContext, command: ConsumerHeartbeatCommand): void {
  const refuse = ({ error, message }: Refusal) => context.reply(command.requestId, heartbeatRefused(error, message));
  if (command.topicRegex && command.clusterTopics.matching(command.topicRegex) === null) {
    return refuse({ error: "INVALID_REGULAR_EXPRESSION", message: `"${command.topicRegex}" is not a valid regular expression` });
  }
  const group = openGroup(context, command);
  if (!(group instanceof ConsumerGroup)) return refuse(group);
  const known = command.instanceId === null ? group.member(command.memberId) : group.staticMember(command.instanceId);
  const refusal = refuseHeartbeat(context, group, known, command);
  if (refusal !== null) return refuse(refusal);
  if (command.memberEpoch < 0) leave(context, group, known!, command);
  else stay(context, group, known, command);
}

function refuseHeartbeat(
  context: StepContext,
  group: ConsumerGroup,
  known: ConsumerMember | null,
  { memberId, memberEpoch, instanceId, owned }: ConsumerHeartbeatCommand,
): Refusal | null {
  const isJoining = memberEpoch === 0;
  if (isJoining && group.member(memberId) === null) {
    const { maxSize } = context.state.settings.consumerGroup(group.groupId);
    const message = `Group ${group.groupId} has ${group.size} members, and the maximum is ${maxSize}`;
    if (group.size >= maxSize) return { error: "GROUP_MAX_SIZE_REACHED", message };
  }
  if (isJoining && group.member(memberId) !== null && known?.memberId !== memberId) {
    return {
      error: "INVALID_REQUEST",
      message: `Member ${memberId} is already in group ${group.groupId}, without instance id ${instanceId}`,
    };
  }
  if (known === null) {
    const message = `Member ${instanceId ?? memberId} is not in group ${group.groupId}`;
    return isJoining ? null : { error: "UNKNOWN_MEMBER_ID", message };
  }
  if (known.memberId !== memberId) {
    const message = `Member ${known.memberId} uses instance id ${instanceId}`;
    if (!isJoining) return { error: "FENCED_INSTANCE_ID", message };
    const isReleased = known.assignment.epoch === LEAVE_TEMPORARILY || known.details.classic !== null;
    return isReleased ? null : { error: "UNRELEASED_INSTANCE_ID", message };
  }
  if (memberEpoch <= 0 || isCurrent(known.assignment, memberEpoch, owned)) return null;
  const message = `Member ${memberId} has epoch ${known.assignment.epoch}, but the request has ${memberEpoch}. The member must join again`;
  return { error: "FENCED_MEMBER_EPOCH", message };
}

/**
 * Returns whether the member epoch in a heartbeat is valid. A member that missed the last reply still sends its previous epoch. That epoch
 * is valid only if all partitions listed in the heartbeat are still assigned to the member.
 */
function isCurrent({ epoch, previousEpoch, assigned }: MemberAssignment, received: number, owned: PartitionList | null): boolean {
  if (received === epoch) return true;
  const hasMissedReply = received < epoch && received === previousEpoch;
  return hasMissedReply && owned !== null && includesAll(assigned, owned);
}

function leave(context: StepContext, group: ConsumerGroup, member: ConsumerMember, command: ConsumerHeartbeatCommand): void {
  const { requestId, memberId, memberEpoch } = command;
  if (memberEpoch === LEAVE_TEMPORARILY) leaveTemporarily(context, group, member);
  else removeMembers(context, group, [member]);
  saveAndReply(context, group, requestId, { ...heartbeatRefused("NONE"), memberId, memberEpoch }, heartbeatRefused);
}

/** Adds or updates a member, and moves its assignment one step closer to the target assignment. */
function stay(context: StepContext, group: ConsumerGroup, known: ConsumerMember | null, command: ConsumerHeartbeatCommand): void {
  const { memberId, clusterTopics, owned } = command;
  const { heartbeatIntervalMs, sessionTimeoutMs } = context.state.settings.consumerGroup(group.groupId);
  const before = known?.assignment.assigned ?? null;
  const previous = known?.details.subscription ?? null;

  const details = updatedDetails(known?.details ?? DEFAULT_DETAILS, command);
  if (!group.hasRoomFor(known, memberId, details, context.state.settings.groupBytesMax)) {
    const message = `The members of group ${group.groupId} need too much memory: use several groups, or raise "memory.limit.bytes"`;
    return context.reply(command.requestId, heartbeatRefused("GROUP_MAX_SIZE_REACHED", message));
  }
  const member = known === null
    ? group.add(memberId, details)
    : known.memberId === memberId
    ? known
    : replaceStatic(context, group, known, memberId);
  if (details !== member.details) group.update(member, details);
  takeNextStep(context, group, member, { clusterTopics, owned, previous });
  context.schedule(member.session, sessionTimeoutMs);

  const { epoch, assigned, state } = member.assignment;
  const isWaiting = state !== "stable" || group.epoch > group.targetEpoch;
  const isFull = command.rebalanceTimeoutMs !== -1 && (command.topicNames ?? command.topicRegex) !== null && owned !== null;
  const isNews = command.memberEpoch === 0 || isFull || before === null || !samePartitions(before, assigned);
  const reply: ConsumerHeartbeatReply = {
    error: "NONE",
    message: null,
    memberId,
    memberEpoch: epoch,
    heartbeatIntervalMs: isWaiting ? Math.min(heartbeatIntervalMs, WAITING_INTERVAL_MS) : heartbeatIntervalMs,
    partitions: isNews ? listOf(assigned) : null,
  };
  saveAndReply(context, group, command.requestId, reply, heartbeatRefused);
}
