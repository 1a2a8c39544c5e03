/** Reads the members of a group of any protocol, and their partitions. */
import type { Services } from "../services.ts";
import type { GroupCoordinator } from "../../coordinator/types.ts";
import { ConsumerProtocolAssignment, decodeVersionedOrNull } from "../../protocol/mod.ts";

type ListedGroup = ReturnType<GroupCoordinator["list"]>["groups"][number];

interface AssignedTopic {
  readonly topic: string;
  readonly partitions: readonly number[];
}

/** A group of any type. */
export interface ShownGroup extends Omit<ListedGroup, "type"> {
  /** Assignment strategy. */
  readonly protocol: string;
  readonly members: readonly {
    readonly memberId: string;
    readonly instanceId: string | null;
    readonly clientId: string;
    readonly clientHost: string;
    /** Assigned partitions. Null if the assignment is not in Kafka's consumer format, as in Kafka Connect groups. */
    readonly assignment: readonly AssignedTopic[] | null;
  }[];
}

/** Returns the group as this node knows it, or null. Does not check that this node is still its coordinator. */
export function localGroup(services: Services, groupId: string): ShownGroup | null {
  const { group } = services.groups.describe(groupId);
  if (group === null) return consumerGroupOf(services, groupId);
  const { state, protocolType, protocolName: protocol } = group;
  const members = group.members.map((member) => ({ ...member, assignment: assignedPartitions(member.assignment) }));
  return { groupId, state, protocolType, protocol, members };
}

/** Decodes the assignment of a member of a classic group. */
export function assignedPartitions(assignment: Uint8Array): readonly AssignedTopic[] | null {
  if (assignment.length === 0) return [];
  return decodeVersionedOrNull(ConsumerProtocolAssignment, assignment)?.value.assignedPartitions ?? null;
}

/** Returns a group of the newer consumer protocol (KIP-848), a share group, or null. */
function consumerGroupOf({ groups, controller }: Services, groupId: string): ShownGroup | null {
  const consumers = groups.describeConsumerGroup(groupId).group;
  const group = consumers ?? groups.describeShareGroup(groupId).group;
  if (group === null) return null;
  const members = group.members.map((member) => ({
    instanceId: null,
    ...member,
    assignment: member.assignment.flatMap(({ topicId, partitions }) => {
      const topic = controller.image.topicById(topicId)?.name;
      return topic === undefined ? [] : [{ topic, partitions }];
    }),
  }));
  return {
    groupId,
    state: group.state,
    protocolType: consumers ? "consumer" : "share",
    protocol: consumers?.assignor ?? "simple",
    members,
  };
}
