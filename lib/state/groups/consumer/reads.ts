/** Describes consumer groups for the responses to admin clients. */
import type { ConsumerGroup } from "./group.ts";
import { listOf } from "./partitions.ts";
import { storedMember } from "./member_details.ts";
import { preferredAssignor } from "./target.ts";
import type { ConsumerGroupSettings, DescribedConsumerGroup } from "./types.ts";

export function describeConsumerGroup(group: ConsumerGroup, settings: ConsumerGroupSettings): DescribedConsumerGroup {
  return {
    groupId: group.groupId,
    state: group.state,
    epoch: group.epoch,
    targetEpoch: group.targetEpoch,
    assignor: preferredAssignor(group, settings),
    members: [...group.members].map(({ memberId, details, assignment }) => ({
      ...storedMember(details),
      memberId,
      epoch: assignment.epoch,
      assignment: listOf(assignment.assigned),
      target: listOf(group.target(memberId)),
    })),
  };
}
