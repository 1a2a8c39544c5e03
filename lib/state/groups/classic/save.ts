/** Writes the records of a classic group to the log. */
import { appendTombstones } from "../consumer/save.ts";
import type { ClassicGroup, Member } from "./group.ts";
import type { AppendCallback, StepContext } from "../state.ts";
import type { StoredGroup } from "../types.ts";

/** Delay before the removal of a static member's former id is written again. */
const RETRY_MS = 1_000;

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
export function storeRemoval(context: StepContext, group: ClassicGroup, { memberId, instanceId, isNew }: Member): void {
  if (!isNew) appendTombstone(context, group, memberId, instanceId === null ? () => {} : trackFormerId(group, memberId));
}

/** Repeats the failed removals of former ids. */
export function retryFormerIds(context: StepContext, group: ClassicGroup): void {
  for (const [memberId, write] of group.formerIds) {
    if (write === "failed") appendTombstone(context, group, memberId, trackFormerId(group, memberId));
  }
}

/** Adds an id to `group.formerIds`. Returns the callback for the append that removes this id from the log. */
export function trackFormerId(group: ClassicGroup, memberId: string): AppendCallback {
  group.formerIds.set(memberId, "writing");
  return (later, error) => {
    if (error === null) group.formerIds.delete(memberId);
    else group.formerIds.set(memberId, "failed");
    if (group.waitsForFormerIds) later.schedule(group.joinTimer, error === null ? 0 : RETRY_MS);
  };
}

function appendTombstone(context: StepContext, { groupId }: ClassicGroup, memberId: string, callback: AppendCallback): void {
  context.append([{ kind: "consumerMember", groupId, memberId, value: null }], callback);
}
