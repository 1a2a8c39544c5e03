/**
 * Range assignor: divides the partitions of each topic into consecutive ranges, one per subscriber. If the partitions do not divide evenly,
 * the first members get one extra. Ignores racks.
 */
import { Draft, inOrder, type PartitionAssignor, subscribers } from "./types.ts";

export const range: PartitionAssignor = {
  name: "range",
  cooperative: false,
  userData: () => null,
  assign(members, partitionCounts) {
    const draft = new Draft(members);
    for (const [topic, subscribedMembers] of subscribers(inOrder(members), partitionCounts)) {
      const count = partitionCounts.get(topic)!;
      const partitionsPerMember = Math.floor(count / subscribedMembers.length);
      const remainder = count % subscribedMembers.length;
      let partition = 0;
      subscribedMembers.forEach(({ memberId }, index) => {
        const end = partition + partitionsPerMember + (index < remainder ? 1 : 0);
        for (; partition < end; partition++) draft.give(memberId, topic, partition);
      });
    }
    return draft.finish();
  },
};
