/** Finds the partitions that move to other nodes, and how far their copies are. */
import { z } from "@hono/zod-openapi";
import type { Services } from "../../../broker/mod.ts";
import type { Deadline } from "../../../io/mod.ts";
import { isMoving, moveObstacle, newReplicas, originalReplicas, targetReplicas, type TopicImage } from "../../../state/mod.ts";
import { count, field, logStates, partitionIndex, topicName } from "../../../http/api/mod.ts";

const nodes = (description: string, example: number[]) => field(z.array(z.int().min(0)), description, example);

export const Move = z.object({
  topic: topicName,
  partition: partitionIndex,
  from: nodes("The replicas before the move", [1, 2, 3]),
  to: nodes("The replicas after the move, preferred leader first. The same nodes as `from` while a move is being cancelled", [4, 2, 3]),
  totalBytes: count("Local size of the partition times the number of new replicas. 0 if no leader reports the size", 1048576),
  copiedBytes: count("The part of `totalBytes` that the new replicas have", 524288),
  obstacle: field(z.string().nullable(), "Why the move cannot end at present, or null", null),
}).openapi("Move");

/** Returns the moves of `topics`. Asks the other nodes for their sizes only if there are any. */
export async function moveProgress(
  services: Services,
  topics: Iterable<TopicImage>,
  deadline: Deadline,
): Promise<readonly z.output<typeof Move>[]> {
  const moving = [...topics].map((topic) => ({ ...topic, partitions: topic.partitions.filter(isMoving) }))
    .filter(({ partitions }) => partitions.length > 0);
  const logs = await logStates(services, moving, deadline);
  return moving.flatMap(({ name, topicId, partitions }) =>
    partitions.map((image) => {
      const sizeOn = (node: number) => logs(topicId, image.partition, node)?.sizeBytes ?? 0;
      const size = sizeOn(image.leader);
      const copies = newReplicas(image).map((id) => image.isr.includes(id) ? size : Math.min(size, sizeOn(id)));
      return {
        topic: name,
        partition: image.partition,
        from: [...originalReplicas(image)],
        to: [...targetReplicas(image)],
        totalBytes: size * copies.length,
        copiedBytes: copies.reduce((sum, bytes) => sum + bytes, 0),
        obstacle: moveObstacle(services.controller.image, image),
      };
    })
  );
}
