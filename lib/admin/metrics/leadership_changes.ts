/** Counts how often this broker becomes a partition leader, and how often the ISR changes in the partitions that it leads. */
import type { Controller } from "../../controller/types.ts";
import type { NodeId, Uuid } from "../../protocol/ids.ts";
import type { PartitionImage } from "../../state/mod.ts";

export class LeadershipChanges {
  /** Number of times that this broker became the leader of a partition. */
  elections = 0;
  /** Number of replicas that joined the in-sync replicas. */
  expands = 0;
  /** Number of replicas that left the in-sync replicas. */
  shrinks = 0;
  readonly #nodeId: NodeId;
  /** Last seen partition metadata, by topic id. Compared with each update to detect leader and ISR changes. */
  readonly #last = new Map<Uuid, readonly PartitionImage[]>();

  constructor(nodeId: NodeId, controller: Pick<Controller, "image" | "onApplied">) {
    this.#nodeId = nodeId;
    for (const { topicId, partitions } of controller.image.topics.values()) this.#last.set(topicId, partitions);
    controller.onApplied(({ topicsCreated, topicsChanged, topicsDeleted }) => {
      for (const { topicId } of topicsDeleted) this.#last.delete(topicId);
      for (const { topicId, partitions } of [...topicsCreated, ...topicsChanged]) {
        const before = this.#last.get(topicId);
        this.#last.set(topicId, partitions);
        for (const [at, partition] of partitions.entries()) this.#count(before?.[at], partition);
      }
    });
  }

  #count(before: PartitionImage | undefined, after: PartitionImage): void {
    if (before === after || after.leader !== this.#nodeId) return;
    if (before?.leader !== after.leader) this.elections++;
    if (before === undefined) return;
    this.expands += after.isr.filter((id) => !before.isr.includes(id)).length;
    this.shrinks += before.isr.filter((id) => !after.isr.includes(id)).length;
  }
}
