/** Reads the committed offsets of a group from its coordinator, and the ends of the partitions from their leaders. */
import { committedOffsets, type PartitionName, withLag } from "../broker/mod.ts";
import { type Int64, OFFSETS_TOPIC } from "../protocol/mod.ts";
import { Missing, type Nodes, type TimedCall } from "./nodes.ts";

/** Number of unread records of a consumer group in one partition. */
export interface GroupLag {
  readonly topic: string;
  readonly partition: number;
  readonly committedOffset: number;
  readonly lag: number;
}

/** @internal */
export async function lag(nodes: Nodes, groupId: string, call: TimedCall): Promise<readonly GroupLag[]> {
  const image = await nodes.retry(call, () => nodes.image());
  if (!image.topics.has(OFFSETS_TOPIC)) return [];
  const stored = await nodes.retry(call, () => partitionOfGroup(nodes, groupId));
  const offsets = await nodes.read(stored, call, async ({ node }) => {
    const { error, offsets } = await committedOffsets(node.services, groupId, call);
    return error === "NONE" ? offsets : new Missing(`the coordinator of "${groupId}" responds with ${error}`);
  });
  return await Promise.all(offsets.map((row) =>
    nodes.read<GroupLag>(row, call, async ({ node }) => {
      const { topic, partition, committed, lag } = (await withLag(node.services, [row], call))[0]!;
      const committedOffset = exactNumber(committed.offset);
      return lag === null ? new Missing(`the end of "${topic}-${partition}" is unknown`) : { topic, partition, committedOffset, lag };
    })
  ));
}

/** @internal Returns the partition whose leader coordinates the group. */
export function partitionOfGroup(nodes: Nodes, groupId: string): PartitionName | Missing {
  const node = nodes.available.find(({ controller }) => controller.image.topics.has(OFFSETS_TOPIC));
  if (node === undefined) return new Missing(`no available node knows the topic "${OFFSETS_TOPIC}"`);
  return { topic: OFFSETS_TOPIC, partition: node.services.groups.partitionFor(groupId) };
}

function exactNumber(offset: Int64): number {
  if (typeof offset === "number") return offset;
  throw new RangeError(`Cannot return the committed offset ${offset}: it is beyond 2^53. Read it with the HTTP API or with a client`);
}
