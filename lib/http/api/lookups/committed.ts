/** Reads groups and their offsets from this node's coordinator. */
import { type Call, type Committed, committedOffsets, localGroup, type Services, type ShownGroup } from "../../../broker/mod.ts";
import type { Deadline } from "../../../io/mod.ts";
import { type KafkaErrorName, OFFSETS_TOPIC } from "../../../protocol/mod.ts";
import { visibleTopic } from "../access.ts";
import { confirmCoordinator, notCoordinator } from "./responsible_node.ts";
import { Refused } from "../status.ts";

/**
 * Checks the error code of a group lookup. Returns true for NONE, and false if `__consumer_offsets` does not exist yet.
 * @throws {Refused} for any other error.
 */
function isThere(services: Services, groupId: string, error: KafkaErrorName): boolean {
  if (error === "NONE") return true;
  // Without an offsets topic, there are no groups: the first group creates the topic.
  if (error === "NOT_COORDINATOR" && !services.controller.image.topics.has(OFFSETS_TOPIC)) return false;
  if (error === "COORDINATOR_LOAD_IN_PROGRESS") {
    throw new Refused(error, "The node is still loading its groups: retry in a moment");
  }
  throw notCoordinator(services, `group "${groupId}"`, OFFSETS_TOPIC, services.groups.partitionFor(groupId));
}

/**
 * Returns the group, or null if it does not exist.
 * @throws {Refused} if this node does not coordinate the group, or is still loading it.
 */
export async function groupOf(services: Services, groupId: string, deadline: Deadline): Promise<ShownGroup | null> {
  const stored = { topic: OFFSETS_TOPIC, partition: services.groups.partitionFor(groupId) };
  await confirmCoordinator(services, `group "${groupId}"`, stored, deadline);
  return isThere(services, groupId, services.groups.describe(groupId).error) ? localGroup(services, groupId) : null;
}

/** Returns a group that must exist. @throws {Refused} if it does not. */
export async function groupNamed(services: Services, groupId: string, deadline: Deadline): Promise<ShownGroup> {
  const group = await groupOf(services, groupId, deadline);
  if (group === null) throw new Refused("GROUP_ID_NOT_FOUND", `There is no group "${groupId}": list them at /v1/groups`);
  return group;
}

/**
 * Returns the committed offsets of a group in the topics that the caller may describe. Empty if the group does not exist.
 * Call `groupOf` first, which checks the lease.
 * @throws {Refused} if this node does not coordinate the group, or is still loading it.
 */
export async function committedOf(services: Services, groupId: string, call: Call): Promise<readonly Committed[]> {
  const { error, offsets } = await committedOffsets(services, groupId, call);
  return isThere(services, groupId, error) ? offsets.filter(visibleTopic(services.authorizer, call.caller)) : [];
}

export const isQueue = ({ groups }: Services, groupId: string): boolean => groups.describeShareGroup(groupId).group !== null;

/** @throws {Refused} for a share group. */
export function checkHasOffsets(services: Services, groupId: string): void {
  if (!isQueue(services, groupId)) return;
  const advice = 'see /v1/queues, or change its position with "barnabas group"';
  throw new Refused("INVALID_REQUEST", `Group "${groupId}" is a queue, which has no committed offsets: ${advice}`);
}

/** Returns the partitions of the offsets topic whose groups this node has loaded. */
export function coveredShards({ groups, controller, nodeId }: Services): number[] {
  const all = groups.list().error === "NONE" ? controller.image.topics.get(OFFSETS_TOPIC)?.partitions ?? [] : [];
  return all.filter(({ leader }) => leader === nodeId).map(({ partition }) => partition);
}

/** Returns whether the nodes have listed all groups. Leaders may have changed since they answered, so only their own word counts. */
export function coversAllShards({ controller }: Services, answers: Iterable<{ readonly covered: readonly number[] }>): boolean {
  const covered = new Set([...answers].flatMap(({ covered }) => covered));
  return (controller.image.topics.get(OFFSETS_TOPIC)?.partitions ?? []).every(({ partition }) => covered.has(partition));
}
