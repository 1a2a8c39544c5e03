/** Writes the records of a classic group to the log. */
import { appendTombstones } from "./consumer/save.ts";
import type { ClassicGroup } from "./group.ts";
import type { Member } from "./member.ts";
import type { AppendCallback, StepContext } from "./state.ts";
import type { StoredGroup } from "./types.ts";

/**
 * Appends the group's record, or its tombstone if `value` is null. First deletes the remaining records of a consumer group that this group
 * has replaced: their members would otherwise return when the log is loaded.
 */
export function appendGroup(
  context: StepContext,
  group: ClassicGroup,
  value: StoredGroup | null,
  callback: AppendCallback = () => {},
): void {
  const { groupId, obsoleteRecords } = group;
  if (obsoleteRecords !== null) appendTombstones(context, groupId, obsoleteRecords);
  context.append([{ kind: "group", groupId, value }], callback);
}

/** Appends the tombstone of a member. A new member needs none, because it is not stored yet. */
export function storeRemoval(context: StepContext, { groupId }: ClassicGroup, { memberId, isNew }: Member): void {
  if (!isNew) context.append([{ kind: "consumerMember", groupId, memberId, value: null }], () => {});
}
