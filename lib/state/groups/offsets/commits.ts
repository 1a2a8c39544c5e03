/**
 * Commits and deletes offsets, and deletes groups. Committed offsets become visible when they are durable. Source: KIP-211 (retention),
 * KIP-320 (leader epochs), KIP-496 (OffsetDelete), KIP-848 (topic ids).
 */
import { addInt64, type Int64, INT64_MAX } from "../../../protocol/mod.ts";
import type { KafkaErrorName } from "../../../protocol/errors.ts";
import type { Uuid } from "../../../protocol/ids.ts";
import { deleteConsumerGroup, refuseConsumerCommit } from "../consumer/commits.ts";
import { ConsumerGroup } from "../consumer/group.ts";
import type { ClassicGroup } from "../classic/group.ts";
import { offsetTombstone } from "./offset_table.ts";
import { removePendingMember } from "../classic/rebalance.ts";
import { appendGroup } from "../classic/save.ts";
import { ShareGroup } from "../share/group.ts";
import { cleanUpShareGroups, deleteSharedTopics, deleteShareGroup } from "../share/lifecycle.ts";
import type { StepContext } from "../state.ts";
import type {
  CommitCommand,
  CommitReply,
  DeleteGroupsCommand,
  DeleteGroupsReply,
  DeleteOffsetsCommand,
  DeleteOffsetsReply,
  EndTransactionCommand,
  EndTransactionReply,
  GroupRecord,
} from "../types.ts";

export function commit(context: StepContext, command: CommitCommand): void {
  if (context.state.shareGroups.has(command.groupId)) return context.reply(command.requestId, { error: "GROUP_ID_NOT_FOUND", topics: [] });
  const group = context.state.groups.get(command.groupId);
  const consumerGroup = context.state.consumerGroups.get(command.groupId);
  const refusal = consumerGroup === undefined ? refuseCommit(group, command) : refuseConsumerCommit(consumerGroup, command);
  if (refusal !== null) return context.reply(command.requestId, { error: refusal, topics: [] } satisfies CommitReply);
  const member = group?.member(command.memberId) ?? null;
  // Like a heartbeat, a commit extends the member's session.
  if (member !== null && (group?.state === "Stable" || group?.state === "PreparingRebalance")) context.keepAlive(member);

  const records: GroupRecord[] = [];
  const topics = command.topics.map(({ topic, topicId, partitions }) => ({
    topic,
    partitions: partitions.map(({ partition, offset, leaderEpoch, metadata }) => {
      const note = metadata ?? "";
      if (note.length > context.state.settings.offsetMetadataMaxSize) return { partition, error: "OFFSET_METADATA_TOO_LARGE" as const };
      const commitTimestampMs = context.now.wall;
      const expireTimestampMs = command.retentionMs === -1 ? -1 : expiry(commitTimestampMs, command.retentionMs);
      const value = { offset, leaderEpoch, metadata: note, commitTimestampMs, expireTimestampMs, topicId };
      records.push({ kind: "offset", groupId: command.groupId, topic, partition, value });
      return { partition, error: "NONE" as const };
    }),
  }));
  context.producer = command.producer ?? null;
  const reply: CommitReply = { error: "NONE", topics };
  if (records.length === 0) return context.reply(command.requestId, reply);
  context.append(records, (later, error) => later.reply(command.requestId, error === null ? reply : { error, topics: [] }));
}

function refuseCommit(group: ClassicGroup | undefined, command: CommitCommand): KafkaErrorName | null {
  const { memberId, instanceId, generation } = command;
  // A commit without a generation comes from an administrator, or from a consumer with manually assigned partitions. Such commits are
  // allowed only while the group has no members.
  const outside = generation < 0;
  if (group === undefined) return outside ? null : command.knowsEpochErrors ? "GROUP_ID_NOT_FOUND" : "ILLEGAL_GENERATION";
  if (group.state === "Dead") return "COORDINATOR_NOT_AVAILABLE";
  if (outside && group.state === "Empty") return null;
  // Producers before KIP-447 commit offsets of their consumer's group without being members.
  if (outside && memberId === "" && instanceId === null) return command.producer === undefined ? "UNKNOWN_MEMBER_ID" : null;
  const fenced = group.fence(memberId, instanceId);
  if (fenced !== null) return fenced;
  if (generation !== group.generation) return "ILLEGAL_GENERATION";
  // Reject the commit until the partitions of the new generation are assigned.
  return group.state === "CompletingRebalance" && command.producer === undefined ? "REBALANCE_IN_PROGRESS" : null;
}

/** Ends a transaction. Its offsets are applied or dropped when the marker is durable. */
export function endTransaction(context: StepContext, { requestId, marker }: EndTransactionCommand): void {
  context.marker = marker;
  context.append([], (later, error) => later.reply(requestId, { error: error ?? "NONE" } satisfies EndTransactionReply));
}

export function deleteOffsets(context: StepContext, command: DeleteOffsetsCommand): void {
  const refuse = (error: KafkaErrorName) => context.reply(command.requestId, { error, topics: [] } satisfies DeleteOffsetsReply);
  if (command.groupId === "") return refuse("INVALID_GROUP_ID");
  const group = groupOf(context, command.groupId);
  if (group === undefined) return refuse("GROUP_ID_NOT_FOUND");
  if (group.state === "Dead") return afterPendingAppends(context, (later) => deleteOffsets(later, command));
  // For consumers, the broker knows the subscribed topics and can refuse only their offsets. Other clients, such as Kafka Connect, must
  // have left the group.
  if (group.state !== "Empty" && !(group instanceof ConsumerGroup) && !group.isConsumerGroup) return refuse("NON_EMPTY_GROUP");
  const records: GroupRecord[] = [];
  const topics = command.topics.map(({ topic, partitions }) => {
    const error: KafkaErrorName = group.isSubscribedTo(topic) ? "GROUP_SUBSCRIBED_TO_TOPIC" : "NONE";
    for (const partition of partitions) {
      if (error === "NONE" && context.state.offsets.has(command.groupId, topic, partition)) {
        records.push(offsetTombstone(command.groupId, topic, partition));
      }
    }
    return { topic, partitions: partitions.map((partition) => ({ partition, error })) };
  });
  const reply: DeleteOffsetsReply = { error: "NONE", topics };
  if (records.length === 0) return context.reply(command.requestId, reply);
  context.append(records, (later, error) => later.reply(command.requestId, error === null ? reply : { error, topics: [] }));
}

export function deleteGroups(context: StepContext, command: DeleteGroupsCommand): void {
  if (command.groupIds.some((groupId) => groupOf(context, groupId)?.state === "Dead")) {
    return afterPendingAppends(context, (later) => deleteGroups(later, command));
  }
  const rows = command.groupIds.map((groupId) => {
    const group = groupOf(context, groupId) ?? context.state.shareGroups.get(groupId);
    const error: KafkaErrorName = group === undefined ? "GROUP_ID_NOT_FOUND" : group.state === "Empty" ? "NONE" : "NON_EMPTY_GROUP";
    if (group !== undefined && error === "NONE") deleteGroup(context, group, context.state.offsets.tombstones(groupId));
    return { groupId, error };
  });
  if (rows.every(({ error }) => error !== "NONE")) return context.reply(command.requestId, rows satisfies DeleteGroupsReply);
  context.append([], (later, failed) => {
    later.reply(command.requestId, rows.map((row) => row.error === "NONE" && failed !== null ? { ...row, error: failed } : row));
  });
}

/** Runs `next` after all earlier appends have succeeded or failed. Used to wait for the outcome of a group deletion that is in progress. */
function afterPendingAppends(context: StepContext, next: (later: StepContext) => void): void {
  context.append([], next);
}

/**
 * Deletes a group and its offsets. The group rejects new members while the tombstones are written. If the write fails, the group becomes an
 * empty group again.
 */
function deleteGroup(context: StepContext, group: ClassicGroup | ConsumerGroup | ShareGroup, offsets: readonly GroupRecord[]): void {
  if (group instanceof ShareGroup) return deleteShareGroup(context, group);
  if (group instanceof ConsumerGroup) return deleteConsumerGroup(context, group, offsets);
  const { stateTimestampMs } = group;
  for (const memberId of [...group.pendingJoin.keys()]) removePendingMember(context, group, memberId);
  group.moveTo("Dead", stateTimestampMs);
  context.append(offsets, () => {});
  appendGroup(context, group, null, (later, error) => {
    if (error === null) later.state.groups.delete(group.groupId);
    else group.moveTo("Empty", stateTimestampMs);
  });
}

/** Deletes the offsets of deleted topics in all groups. */
export function deleteTopicOffsets(context: StepContext, topics: readonly { readonly topic: string; readonly topicId: Uuid }[]): void {
  const records = topics.flatMap(({ topic, topicId }) => context.state.offsets.topicTombstones(topic, topicId));
  if (records.length > 0) context.append(records, () => {});
  const deleted = new Set(topics.map(({ topicId }) => topicId));
  deleteSharedTopics(context, (topicId) => deleted.has(topicId));
}

/**
 * Deletes the offsets of topics that no longer exist. Such offsets remain if the broker stops between the deletion of a topic and the
 * deletion of its offsets.
 */
export function deleteObsoleteOffsets(context: StepContext, topics: ReadonlyMap<string, { readonly topicId: Uuid }>): void {
  const records = context.state.offsets.obsoleteTombstones(topics);
  if (records.length > 0) context.append(records, () => {});
  if (context.state.shareGroups.size === 0) return;
  const existing = new Set(Array.from(topics.values(), ({ topicId }) => topicId));
  deleteSharedTopics(context, (topicId) => !existing.has(topicId));
}

/** Deletes expired offsets, and groups that have neither members nor offsets (KIP-211). */
export function cleanUp(context: StepContext): void {
  const { groups, consumerGroups, offsets } = context.state;
  const nowMs = context.now.expiry ?? context.now.wall;
  cleanUpShareGroups(context);
  for (const group of [...groups.values(), ...consumerGroups.values()]) {
    if (group.state === "Dead") continue;
    const tombstones: GroupRecord[] = [];
    let kept = 0;
    for (const { topic, partitions } of offsets.all(group.groupId)) {
      for (const { partition, committed, isChanging } of partitions) {
        const base = retentionStart(group, topic, committed.commitTimestampMs);
        const isExpired = base !== null &&
          (committed.expireTimestampMs === -1
            ? nowMs - base >= context.state.settings.offsetsRetentionMs
            : nowMs >= committed.expireTimestampMs);
        // Do not delete an offset while a newer commit is pending: the tombstone would also delete the new offset.
        if (isExpired && !isChanging) tombstones.push(offsetTombstone(group.groupId, topic, partition));
        else kept++;
      }
    }
    const isAbandoned = kept === 0 && group.state === "Empty" && (group instanceof ConsumerGroup || group.pendingJoin.size === 0);
    // Do not delete a group with a pending commit.
    if (isAbandoned && !hasCommitInFlight(context, group, tombstones.length)) deleteGroup(context, group, tombstones);
    else if (tombstones.length > 0) context.append(tombstones, () => {});
  }
}

/** Returns the time at which the retention of an offset started, or null if the offset cannot expire now. */
function retentionStart(group: ClassicGroup | ConsumerGroup, topic: string, commitTimestampMs: number): number | null {
  if (group.isSubscribedTo(topic)) return null;
  if (group instanceof ConsumerGroup || group.protocolType === null) return commitTimestampMs;
  if (group.state === "Empty") return group.stateTimestampMs === -1 ? commitTimestampMs : group.stateTimestampMs;
  return group.state === "Stable" && group.isConsumerGroup && group.knowsSubscriptions ? commitTimestampMs : null;
}

function groupOf({ state }: StepContext, groupId: string): ClassicGroup | ConsumerGroup | undefined {
  return state.groups.get(groupId) ?? state.consumerGroups.get(groupId);
}

function hasCommitInFlight(context: StepContext, group: ClassicGroup | ConsumerGroup, durableCount: number): boolean {
  return context.state.offsets.tombstones(group.groupId).length > durableCount;
}

/** Returns the expiry time of an offset: commit time plus retention, capped at `INT64_MAX` (never expires). */
const expiry = (commitMs: number, retentionMs: Int64): Int64 =>
  retentionMs > INT64_MAX - BigInt(commitMs) ? INT64_MAX : addInt64(commitMs, retentionMs);
