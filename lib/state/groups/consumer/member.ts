/** A member of a consumer group, with its session timer and its rebalance timer. */
import { type Expiry, expiry } from "../expiry_queue.ts";
import { type MemberAssignment, NOT_JOINED } from "./assignment.ts";
import type { ConsumerGroup } from "./group.ts";
import type { MemberDetails } from "./member_details.ts";

/** Identifies the member whose session timeout or rebalance timeout expires. */
export interface ConsumerTimerTarget {
  readonly kind: "consumerMember";
  readonly group: ConsumerGroup;
  readonly memberId: string;
}

export interface ConsumerMember {
  readonly memberId: string;
  /**
   * The member's subscription and client details. Set this field and `assignment` only through `ConsumerGroup`, to keep its indexes valid.
   */
  details: MemberDetails;
  assignment: MemberAssignment;
  readonly session: Expiry<ConsumerTimerTarget>;
  readonly rebalance: Expiry<ConsumerTimerTarget>;
}

export function newMember(group: ConsumerGroup, memberId: string, details: MemberDetails): ConsumerMember {
  return {
    memberId,
    details,
    assignment: NOT_JOINED,
    session: expiry<ConsumerTimerTarget>({ kind: "consumerMember", group, memberId }),
    rebalance: expiry<ConsumerTimerTarget>({ kind: "consumerMember", group, memberId }),
  };
}
