/** Creates, writes, loads and deletes share groups. */
import type { KafkaErrorName } from "../../../protocol/errors.ts";
import type { Uuid } from "../../../protocol/ids.ts";
import type { AppendCallback, GroupsState, StepContext } from "../state.ts";
import { ShareGroup, type ShareMember } from "./group.ts";
import type { SharedTopic, ShareGroupRecord } from "./types.ts";

export interface ShareRefusal {
  readonly error: KafkaErrorName;
  readonly message: string;
}

/** Returns the share group with this id. A new one becomes part of the state with its first record. */
export function shareGroupOf({ state }: StepContext, groupId: string, mayCreate: boolean): ShareGroup | ShareRefusal {
  const group = state.shareGroups.get(groupId);
  // A pending offset commit creates a classic group when it is durable.
  const isOtherType = group === undefined &&
    (state.groups.has(groupId) || state.consumerGroups.has(groupId) || state.offsets.tombstones(groupId).length > 0);
  if (isOtherType) return { error: "GROUP_ID_NOT_FOUND", message: `Group ${groupId} is not a share group.` };
  if (group?.topics == null && !mayCreate) return { error: "GROUP_ID_NOT_FOUND", message: `Group ${groupId} not found.` };
  return group ?? new ShareGroup(groupId);
}

/** Appends records of a group. `done` runs after these and all earlier records are written. */
export function appendShare(context: StepContext, group: ShareGroup, records: readonly ShareGroupRecord[], done?: AppendCallback): void {
  const { shareGroups } = context.state;
  shareGroups.set(group.groupId, group);
  for (const record of records) group.appending(record);
  context.append(records, (later, error) => {
    for (const record of records) group.appended(record, error === null);
    done?.(later, error);
    if (group.isUnused && shareGroups.get(group.groupId) === group) shareGroups.delete(group.groupId);
  });
}

/** Returns the record that creates the group, or adds the topics that are new to it. */
export function withTopics({ groupId, topics: known }: ShareGroup, topics: readonly SharedTopic[]): ShareGroupRecord[] {
  const ids = new Set(known?.map(({ topicId }) => topicId));
  const added = topics.filter(({ topicId }) => !ids.has(topicId) && ids.add(topicId));
  return known !== null && added.length === 0 ? [] : [{ kind: "shareGroup", groupId, value: { topics: [...known ?? [], ...added] } }];
}

/** Returns the records that remove topics and their positions from a group. */
export function withoutTopics(group: ShareGroup, isDeleted: (topicId: Uuid) => boolean): ShareGroupRecord[] {
  const known = group.topics ?? [];
  const topics = known.filter(({ topicId }) => !isDeleted(topicId));
  if (topics.length === known.length) return [];
  return [...group.tombstones(isDeleted), { kind: "shareGroup", groupId: group.groupId, value: { topics } }];
}

export function removeShareMember(
  context: StepContext,
  group: ShareGroup,
  { memberId, session }: ShareMember,
  done?: AppendCallback,
): void {
  context.cancel(session);
  group.setMember(memberId, null);
  group.epoch++;
  // If this fails, the member returns with the next coordinator, and its session expires there.
  appendShare(context, group, [{ kind: "shareMember", groupId: group.groupId, memberId, value: null }], done);
}

export function deleteShareGroup(context: StepContext, group: ShareGroup): void {
  appendShare(context, group, [...group.tombstones(() => true), { kind: "shareGroup", groupId: group.groupId, value: null }]);
}

/** Removes the positions in deleted topics from all groups. */
export function deleteSharedTopics(context: StepContext, isDeleted: (topicId: Uuid) => boolean): void {
  for (const group of context.state.shareGroups.values()) {
    const records = withoutTopics(group, isDeleted);
    if (records.length > 0) appendShare(context, group, records);
  }
}

/** Deletes the groups that have neither members nor topics. Positions never expire: a queue may be idle for any time. */
export function cleanUpShareGroups(context: StepContext): void {
  for (const group of context.state.shareGroups.values()) {
    if (group.state === "Empty" && group.topics?.length === 0) deleteShareGroup(context, group);
  }
}

export function replayShareRecord({ shareGroups, groups }: GroupsState, record: ShareGroupRecord): void {
  const { groupId } = record;
  const group = shareGroups.get(groupId) ?? new ShareGroup(groupId);
  if (record.kind === "shareMember") group.setMember(record.memberId, record.value);
  // An earlier coordinator did not know this classic group, because compaction had removed its deleted offsets.
  if (record.kind === "shareGroup" && record.value !== null) groups.delete(groupId);
  group.appended(record, true);
  if (group.isUnused) shareGroups.delete(groupId);
  else shareGroups.set(groupId, group);
}

/** Starts the sessions of the loaded members. Removes those of deleted groups, whose tombstones were not written. */
export function loadedShareGroups(context: StepContext): void {
  for (const group of context.state.shareGroups.values()) {
    const { sessionTimeoutMs } = context.state.settings.shareGroup(group.groupId);
    for (const member of [...group.members.values()]) {
      if (group.isDurable) context.schedule(member.session, sessionTimeoutMs);
      else removeShareMember(context, group, member);
    }
  }
}
