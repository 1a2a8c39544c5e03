/** Reads the offsets and settings of groups, and commits offsets in the target. Offsets only move forward. */
import { partitionKey } from "../../protocol/mod.ts";
import type { TopicPartition } from "../../client/mod.ts";
import type { Session } from "./session.ts";
import { ownSettings } from "./settings.ts";
import { type Settings, valueOf } from "./types.ts";

export interface GroupCopy {
  readonly groupId: string;
  /** Missing for a consumer group. */
  readonly isShare?: true;
  readonly settings: Settings;
  /** In a share group, `offset` is the start offset, and `metadata` is the whole stored window in base64. */
  readonly offsets: readonly (TopicPartition & { readonly offset: number; readonly metadata: string })[];
}

export const FURTHER_IN_TARGET = "Kept offsets that are further in the target than in the source";

export async function groupIds({ admin }: Session): Promise<Readonly<Record<"consumer" | "share", readonly string[]>>> {
  // One list can miss a group whose coordinator changes at that moment.
  const listed = [...await admin.listGroups(), ...await admin.listGroups()];
  const isShare = new Map(listed.map(({ groupId, type }) => [groupId, type.toLowerCase() === "share"]));
  const ids = [...isShare.keys()];
  return { consumer: ids.filter((id) => !isShare.get(id)), share: ids.filter((id) => isShare.get(id)) };
}

export async function groupSettings({ admin }: Session, groupId: string): Promise<Settings> {
  const described = (await admin.describeConfigs([{ type: "group", name: groupId }]))[0]!;
  // Groups have no settings before Apache Kafka 4.
  return !described.ok && described.error.error === "INVALID_REQUEST" ? {} : ownSettings(valueOf(described), "group");
}

/** Reads consumer groups. */
export async function readGroups(session: Session, ids: readonly string[], hasSettings: boolean): Promise<readonly GroupCopy[]> {
  const { admin, work } = session;
  return await work.map(ids, async (groupId) => {
    const settings = hasSettings ? await groupSettings(session, groupId) : {};
    // Leader epochs are left out: those of another cluster would look like a truncation to consumers.
    const offsets = (await admin.listGroupOffsets(groupId)).map(({ topic, partition, offset, metadata }) => (
      { topic, partition, offset, metadata: metadata ?? "" }
    ));
    return { groupId, settings, offsets };
  });
}

/** Keeps the offsets of the copied partitions. A consumer that reads open transactions may be past the end of a copy. */
export function withinRecords(
  groups: readonly GroupCopy[],
  endOf: (partition: TopicPartition) => number | undefined,
): readonly GroupCopy[] {
  return groups.map((group) => ({
    ...group,
    offsets: group.offsets.flatMap((row) => {
      const end = endOf(row);
      return end === undefined ? [] : [{ ...row, offset: Math.min(row.offset, end) }];
    }),
  })).filter(({ offsets, settings }) => offsets.length + Object.keys(settings).length > 0);
}

/** Returns the ids of the groups that have members. */
export async function activeGroups({ admin }: Session): Promise<ReadonlySet<string>> {
  return new Set((await admin.listGroups()).filter(({ state }) => !/^(Empty|Dead)$/.test(state)).map(({ groupId }) => groupId));
}

/** Returns the offsets that the group has yet to reach in the target, and whether it is further in any partition. */
export async function compareOffsets({ admin }: Session, { groupId, offsets }: GroupCopy) {
  const committed = new Map((await admin.listGroupOffsets(groupId)).map((row) => [partitionKey(row), row.offset]));
  const inTarget = (row: TopicPartition) => committed.get(partitionKey(row)) ?? -1;
  return { missing: offsets.filter((row) => row.offset > inTarget(row)), isFurther: offsets.some((row) => row.offset < inTarget(row)) };
}

/** Commits the offsets of a group, unless the group is further already. */
export async function commitOffsets(session: Session, group: GroupCopy): Promise<void> {
  const { missing, isFurther } = await compareOffsets(session, group);
  for (const outcome of await session.admin.alterGroupOffsets(group.groupId, missing)) valueOf<void>(outcome);
  if (isFurther) session.notes.add(FURTHER_IN_TARGET, [group.groupId]);
}
