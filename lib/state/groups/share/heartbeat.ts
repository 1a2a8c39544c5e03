/**
 * Handles the heartbeats with which members join a share group, learn their partitions and leave. Partitions are shared, so a member gets
 * its assignment at once, and nothing is revoked first. Source: KIP-932.
 */
import type { KafkaErrorName } from "../../../protocol/errors.ts";
import { heartbeatRefused } from "../consumer/heartbeat.ts";
import { type ConsumerHeartbeatReply, LEAVE } from "../consumer/types.ts";
import { hasRoom } from "../member_bytes.ts";
import type { StepContext } from "../state.ts";
import { assignmentOf, ShareGroup, type ShareMember, shareMemberBytes } from "./group.ts";
import { appendShare, removeShareMember, shareGroupOf, type ShareRefusal, withTopics } from "./lifecycle.ts";
import type { ShareGroupRecord, ShareHeartbeatCommand, StoredShareMember } from "./types.ts";

export function shareHeartbeat(context: StepContext, command: ShareHeartbeatCommand): void {
  const { requestId, groupId, memberId, memberEpoch } = command;
  const refuse = ({ error, message }: ShareRefusal) => context.reply(requestId, heartbeatRefused(error, message));
  const group = shareGroupOf(context, groupId, memberEpoch === 0);
  if (!(group instanceof ShareGroup)) return refuse(group);
  const known = group.members.get(memberId);
  if (known === undefined && memberEpoch !== 0) {
    return refuse({ error: "UNKNOWN_MEMBER_ID", message: `Member ${memberId} is not a member of group ${groupId}.` });
  }
  const replyAfter = (reply: ConsumerHeartbeatReply) => (later: StepContext, error: KafkaErrorName | null) =>
    later.reply(requestId, error === null ? reply : heartbeatRefused(error));
  if (memberEpoch === LEAVE) {
    return removeShareMember(context, group, known!, replyAfter({ ...heartbeatRefused("NONE"), memberId, memberEpoch }));
  }

  const stored = changedMember(group, known, command);
  const refusal = fenced(known, command) ?? (stored === null ? null : groupFull(context, group, memberId, stored));
  if (refusal !== null) return refuse(refusal);
  const subscribedBefore = new Set(known?.stored.topicNames);
  if (stored !== null) group.setMember(memberId, stored);
  const member = group.members.get(memberId)!;
  const reply = assign(context, group, member, command);
  const records = reply.partitions === null ? [] : newTopics(group, member, subscribedBefore, command);
  if (stored !== null) records.push({ kind: "shareMember", groupId, memberId, value: stored });
  if (records.length === 0) return context.reply(requestId, reply);
  appendShare(context, group, records, (later, error) => {
    // The client joins again, and the records are written then.
    if (error !== null && group.members.get(memberId) === member) removeShareMember(later, group, member);
    replyAfter(reply)(later, error);
  });
}

/** A lower epoch than the current one only shows that a reply was lost. */
function fenced(member: ShareMember | undefined, { memberEpoch }: ShareHeartbeatCommand): ShareRefusal | null {
  if (memberEpoch <= (member?.epoch ?? Infinity)) return null;
  return { error: "FENCED_MEMBER_EPOCH", message: `The member has epoch ${member!.epoch} and not ${memberEpoch}: it must join again` };
}

/** Returns the new record of a member, or null if nothing has changed. */
function changedMember(group: ShareGroup, member: ShareMember | undefined, command: ShareHeartbeatCommand): StoredShareMember | null {
  const before = member?.stored;
  const topicNames = command.topicNames === null ? before?.topicNames ?? [] : [...new Set(command.topicNames)].sort();
  const rackId = command.rackId ?? before?.rackId ?? null;
  const isSame = before?.rackId === rackId && before.topicNames.length === topicNames.length &&
    topicNames.every((name, at) => name === before.topicNames[at]);
  return isSame ? null : { groupEpoch: group.epoch + 1, rackId, clientId: command.clientId, clientHost: command.clientHost, topicNames };
}

function groupFull(
  { state: { settings } }: StepContext,
  group: ShareGroup,
  memberId: string,
  stored: StoredShareMember,
): ShareRefusal | null {
  const before = group.members.get(memberId)?.stored;
  const { maxSize } = settings.shareGroup(group.groupId);
  const addedBytes = shareMemberBytes(memberId, stored) - (before === undefined ? 0 : shareMemberBytes(memberId, before));
  const error = "GROUP_MAX_SIZE_REACHED";
  if (before === undefined && group.members.size >= maxSize) {
    return { error, message: `The group has ${maxSize} members (group.share.max.size)` };
  }
  if (hasRoom(group.bytes, addedBytes, settings.groupBytesMax)) return null;
  return { error, message: "The subscriptions of the members need too much memory: use fewer members or topics" };
}

/** Extends the member's session, and returns a reply that has the assignment unless the member knows it. */
function assign(context: StepContext, group: ShareGroup, member: ShareMember, command: ShareHeartbeatCommand): ConsumerHeartbeatReply {
  const { sessionTimeoutMs, heartbeatIntervalMs } = context.state.settings.shareGroup(group.groupId);
  context.schedule(member.session, sessionTimeoutMs);
  const runs = group.runsOf(member, command.clusterTopics);
  const assigned = runs.map(({ topicId, first, count, total }) => `${topicId} ${first} ${count} ${total}`).join();
  const isKnown = assigned === member.assigned && command.memberEpoch === member.epoch && command.topicNames === null;
  if (assigned !== member.assigned) {
    member.epoch = group.epoch = Math.max(group.epoch, (member.epoch ?? 0) + 1);
    member.assigned = assigned;
  }
  const partitions = isKnown ? null : assignmentOf(runs);
  return { error: "NONE", message: null, memberId: member.memberId, memberEpoch: member.epoch!, heartbeatIntervalMs, partitions };
}

/** Returns the record that adds the member's topics to the group. A topic that was created after the subscription is read in full. */
function newTopics(
  group: ShareGroup,
  member: ShareMember,
  subscribedBefore: ReadonlySet<string>,
  command: ShareHeartbeatCommand,
): ShareGroupRecord[] {
  const known = new Set(group.topics?.map(({ topicId }) => topicId));
  const topics = member.stored.topicNames.flatMap((name) => {
    const topic = command.clusterTopics.byName.get(name);
    if (topic === undefined || known.has(topic.topicId)) return [];
    const wasAwaited = subscribedBefore.has(name) || group.subscribersOf(name).size > 1;
    return [{ topicId: topic.topicId, partitionCount: wasAwaited ? 0 : topic.partitions.length }];
  });
  return withTopics(group, topics);
}
