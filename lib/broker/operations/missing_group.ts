/** Explains why this node has no group of some type with an id. */
import { type Refusal, refused } from "../../state/mod.ts";
import type { Services } from "../services.ts";

export function missingGroup({ groups }: Services, groupId: string, type: "consumer" | "share" | "streams"): Refusal {
  if (groupId === "") return refused("INVALID_GROUP_ID", "The group id is invalid.");
  const { error, group } = groups.describe(groupId);
  if (error !== "NONE") return refused(error, `Group ${groupId} cannot be read now.`);
  const isUnknown = group === null && groups.describeConsumerGroup(groupId).group === null &&
    groups.shareProgress(groupId).progress === null;
  return refused("GROUP_ID_NOT_FOUND", isUnknown ? `Group ${groupId} not found.` : `Group ${groupId} is not a ${type} group.`);
}
