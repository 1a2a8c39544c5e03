/**
 * Round-robin assignor: assigns the sorted partitions of all topics to the members one by one, skipping members without a subscription to the
 * topic.
 */
import { type AssignorMember, Draft, inOrder, type PartitionAssignor, subscribers } from "./types.ts";

export const roundRobin: PartitionAssignor = {
  name: "roundrobin",
  cooperative: false,
  userData: () => null,
  assign(members, partitionCounts) {
    const draft = new Draft(members);
    const order = inOrder(members);
    let next = 0;
    for (const [topic, subscribedMembers] of subscribers(order, partitionCounts)) {
      const isSubscribed = new Set<AssignorMember>(subscribedMembers);
      for (let partition = 0; partition < partitionCounts.get(topic)!; partition++) {
        while (!isSubscribed.has(order[next % order.length]!)) next++;
        draft.give(order[next++ % order.length]!.memberId, topic, partition);
      }
    }
    return draft.finish();
  },
};
