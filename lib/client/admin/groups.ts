/**
 * Lists, describes and deletes groups, and removes group members. Listing queries all brokers. The other requests go to the group's
 * coordinator.
 */
import { DecodeError, DeleteGroups, DescribeGroups, type Infer, LeaveGroup, ListGroups } from "../../protocol/mod.ts";
import { decodeAssignment, PROTOCOL_TYPE } from "../consumer/group/member_data.ts";
import { listOf } from "../consumer/partitions.ts";
import { expectNoError, failureOf } from "../errors.ts";
import { atCoordinator } from "../routes.ts";
import type { GroupDescription, GroupListing, Outcome } from "../admin_types.ts";
import type { TopicPartition } from "../types.ts";
import { atAllCoordinators } from "./at_all_coordinators.ts";
import { atCoordinators } from "./at_coordinators.ts";
import type { AdminContext } from "./context.ts";
import { describeConsumerGroups, describeShareGroups } from "./consumer_groups.ts";
import { byName, failedWith, noAnswer, outcomeOf, trackingAttempts } from "./outcomes.ts";

const STATES_SINCE = 4;
const TYPES_SINCE = 5;
const SEVERAL_MEMBERS_SINCE = 3;

export async function listGroups(
  admin: AdminContext,
  states: readonly string[],
  types: readonly string[],
): Promise<readonly GroupListing[]> {
  const { cluster } = admin;
  const deadline = admin.deadline("list groups");
  const minVersion = types.length > 0 ? TYPES_SINCE : states.length > 0 ? STATES_SINCE : 0;
  const listed = await atAllCoordinators(cluster, "groups", deadline, async (id) => {
    const reply = await cluster.call(id, ListGroups, { statesFilter: states, typesFilter: types }, { deadline, minVersion });
    expectNoError(reply.errorCode, `list the groups of node ${id}`);
    return reply.groups.map(({ groupId, protocolType, groupState, groupType }) => ({
      groupId,
      protocolType,
      state: groupState,
      type: groupType,
    }));
  });
  // Remove duplicates: while a group moves to another coordinator, two brokers may list it.
  const groups = new Map(listed.map((group) => [group.groupId, group]));
  return [...groups.values()].sort((a, b) => a.groupId < b.groupId ? -1 : 1);
}

export async function describeGroups(admin: AdminContext, ids: readonly string[]): Promise<ReadonlyMap<string, Outcome<GroupDescription>>> {
  const { cluster } = admin;
  const deadline = admin.deadline("describe groups");
  const outcomes = await atCoordinators<GroupDescription>(cluster, "group", deadline, ids, async (node, batch) => {
    const { groups } = await cluster.call(node, DescribeGroups, { groups: batch }, { deadline });
    const others = groups.filter(({ groupState }) => groupState === "Dead").map(({ groupId }) => groupId);
    const consumerGroups = await describeConsumerGroups(cluster, node, others, deadline);
    const shareGroups = await describeShareGroups(cluster, node, others.filter((id) => !consumerGroups.has(id)), deadline);
    return batch.map((id) => {
      const found = consumerGroups.get(id) ?? shareGroups.get(id);
      if (found !== undefined) return found;
      const row = groups.find(({ groupId }) => groupId === id);
      const action = `describe group "${id}"`;
      if (row === undefined) return noAnswer(action);
      // DescribeGroups v0 to v5 report a missing group with the state "Dead" and without an error.
      if (row.errorCode === 0 && row.groupState === "Dead") return failedWith(failureOf("GROUP_ID_NOT_FOUND", action));
      return outcomeOf(row.errorCode, action, row.errorMessage, () => descriptionOf(row, node));
    });
  });
  return byName(ids, outcomes);
}

export async function deleteGroups(admin: AdminContext, ids: readonly string[]): Promise<ReadonlyMap<string, Outcome<void>>> {
  const { cluster } = admin;
  const deadline = admin.deadline("delete groups");
  const outcomes = await atCoordinators<void>(cluster, "group", deadline, ids, async (node, batch) => {
    const { results } = await cluster.call(node, DeleteGroups, { groupsNames: batch }, { deadline });
    return batch.map((id): Outcome<void> => {
      const row = results.find(({ groupId }) => groupId === id);
      const action = `delete group "${id}"`;
      return row === undefined ? noAnswer(action) : outcomeOf(row.errorCode, action, null, () => undefined);
    });
  });
  return byName(ids, outcomes);
}

export async function removeGroupMembers(
  admin: AdminContext,
  group: string,
  members: readonly { readonly memberId?: string; readonly groupInstanceId?: string }[],
): Promise<readonly Outcome<void>[]> {
  if (members.length === 0) return [];
  const { cluster } = admin;
  const deadline = admin.deadline("remove group members");
  const attempt = async (node: number) => {
    const reply = await cluster.call(node, LeaveGroup, {
      groupId: group,
      members: members.map(({ memberId = "", groupInstanceId = null }) => ({
        memberId,
        groupInstanceId,
        reason: "removed by an administrator",
      })),
    }, { deadline, minVersion: SEVERAL_MEMBERS_SINCE });
    expectNoError(reply.errorCode, `remove members of group "${group}"`);
    // Results have the order of the request. They cannot be matched by name: the result for an instance id contains the member id.
    return members.map(({ memberId, groupInstanceId }, i): Outcome<void> => {
      const action = `remove member "${groupInstanceId ?? memberId}" of group "${group}"`;
      const row = reply.members[i];
      return row === undefined ? noAnswer(action) : outcomeOf(row.errorCode, action, null, () => undefined);
    });
  };
  return await trackingAttempts((track) => atCoordinator(cluster, "group", group, deadline, (node) => track(attempt(node))));
}

type GroupRow = Infer<typeof DescribeGroups.response>["groups"][number];

function descriptionOf(row: GroupRow, coordinator: number): GroupDescription {
  return {
    groupId: row.groupId,
    state: row.groupState,
    protocolType: row.protocolType,
    protocol: row.protocolData,
    coordinator,
    members: row.members.map(({ memberId, groupInstanceId, clientId, clientHost, memberAssignment }) => ({
      memberId,
      groupInstanceId,
      clientId,
      clientHost,
      assignment: row.protocolType === PROTOCOL_TYPE ? assignmentOf(memberAssignment) : [],
    })),
  };
}

/** Decodes a member's assignment. Returns an empty list if the format is unknown, as it may be with other client libraries. */
function assignmentOf(bytes: Uint8Array): readonly TopicPartition[] {
  try {
    return listOf(decodeAssignment(bytes));
  } catch (error) {
    if (error instanceof DecodeError) return [];
    throw error;
  }
}
