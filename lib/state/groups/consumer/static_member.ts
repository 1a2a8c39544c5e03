/** Static members of consumer groups: they keep their partitions while their client restarts. Source: KIP-345, KIP-848. */
import type { StepContext } from "../state.ts";
import { NOT_JOINED } from "./assignment.ts";
import type { ConsumerGroup, ConsumerMember } from "./group.ts";
import { NO_PARTITIONS, type OwnedPartitions } from "./partitions.ts";
import { cancelTimers } from "./removal.ts";
import { LEAVE_TEMPORARILY } from "./types.ts";

/** Handles a static member that leaves but will return. Keeps its partitions until its client returns or its session expires. */
export function leaveTemporarily(context: StepContext, group: ConsumerGroup, member: ConsumerMember): void {
  context.cancel(member.rebalance);
  const { epoch, assigned } = member.assignment;
  group.assign(member, {
    epoch: LEAVE_TEMPORARILY,
    previousEpoch: epoch,
    state: "stable",
    assigned: sinceEpochZero(assigned),
    revoking: NO_PARTITIONS,
  });
}

/** Gives the partitions of a static member to its new member id. The other members are not affected. */
export function replaceStatic(context: StepContext, group: ConsumerGroup, old: ConsumerMember, memberId: string): ConsumerMember {
  const target = group.target(old.memberId);
  const { details, assignment: { assigned } } = old;
  cancelTimers(context, old);
  const member = group.add(memberId, details);
  group.remove(old);
  group.setTarget(memberId, target);
  group.assign(member, { ...NOT_JOINED, assigned: sinceEpochZero(assigned) });
  return member;
}

/** Returns the partitions with their assignment epochs reset to 0, because a static member that rejoins starts again at member epoch 0. */
function sinceEpochZero(assigned: OwnedPartitions): OwnedPartitions {
  return new Map(
    [...assigned].map(([topicId, partitions]) => [topicId, new Map([...partitions.keys()].map((partition) => [partition, 0]))]),
  );
}
