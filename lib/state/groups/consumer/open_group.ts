/** Finds the consumer group of a heartbeat, or creates it for the first member. Source: KIP-848. */
import type { KafkaErrorName } from "../../../protocol/errors.ts";
import type { StepContext } from "../state.ts";
import { ConsumerGroup } from "./group.ts";
import { replaceClassic, upgrade } from "./migration.ts";
import type { ConsumerHeartbeatCommand } from "./types.ts";

/** An error for the client. */
export interface Refusal {
  readonly error: KafkaErrorName;
  readonly message: string;
}

/**
 * Returns the consumer group that a heartbeat addresses, or an error. If the member is joining, creates the group if it does not exist, or
 * converts it if it is a classic group.
 */
export function openGroup(
  context: StepContext,
  { groupId, memberEpoch, clusterTopics }: ConsumerHeartbeatCommand,
): ConsumerGroup | Refusal {
  const { groups, consumerGroups, shareGroups } = context.state;
  const known = consumerGroups.get(groupId);
  const classic = groups.get(groupId);
  if (shareGroups.has(groupId)) return { error: "GROUP_ID_NOT_FOUND", message: `Group ${groupId} is not a consumer group.` };
  if (known?.isDeleting || classic?.state === "Dead") {
    return { error: "COORDINATOR_NOT_AVAILABLE", message: `Group ${groupId} is being deleted` };
  }
  if (known !== undefined) return known;
  if (memberEpoch !== 0) return { error: "GROUP_ID_NOT_FOUND", message: `There is no consumer group ${groupId}` };
  if (classic !== undefined && classic.size > 0) {
    const upgraded = upgrade(context, classic, clusterTopics);
    return typeof upgraded === "string" ? { error: "GROUP_ID_NOT_FOUND", message: upgraded } : upgraded;
  }
  const group = new ConsumerGroup(groupId, classic?.obsoleteRecords);
  if (classic === undefined) consumerGroups.set(groupId, group);
  else replaceClassic(context, classic, group);
  return group;
}
