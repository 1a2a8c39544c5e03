/** Reads the offsets of consumer groups and of share groups, which have different requests. */
import type { AdminApi, TopicPartition } from "../../client/mod.ts";
import { valueOf } from "../framework/outcomes.ts";

/** Returns whether the group is a share group, or null if it does not exist. */
export async function isShareGroup(admin: AdminApi, group: string): Promise<boolean | null> {
  const found = (await admin.describeGroups([group])).get(group)!;
  return !found.ok && found.error.error === "GROUP_ID_NOT_FOUND" ? null : valueOf(found).protocolType === "share";
}

/** Returns the committed offsets of a consumer group, or the start offsets of a share group. */
export const offsetsOf = (
  admin: AdminApi,
  group: string,
  isShare: boolean,
): Promise<readonly (TopicPartition & { readonly offset: number })[]> =>
  isShare ? admin.listShareGroupOffsets(group) : admin.listGroupOffsets(group);

export const byPartition = (a: TopicPartition, b: TopicPartition): number =>
  a.topic < b.topic ? -1 : a.topic > b.topic ? 1 : a.partition - b.partition;
