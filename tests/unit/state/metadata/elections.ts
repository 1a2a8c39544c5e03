/** Elections by logs, for tests of the metadata without a controller. */
import type { MetadataCommand, MetadataImage } from "../../../../lib/state/mod.ts";

/** Returns the command with which the controller elects by the logs of partition 0. @param ends the log end of each replica that answers. */
export function electionByLogs(image: MetadataImage, topic: string, ends: Readonly<Record<number, number>>, isUnclean: boolean) {
  const { partitionEpoch, replicas } = image.topics.get(topic)!.partitions[0]!;
  const logs = replicas.filter((id) => id in ends).map((id) => ({ id, epoch: 0, endOffset: ends[id]!, isDamaged: false }));
  const partitions = [{ topic, partition: 0, comparison: { partitionEpoch, logs } }];
  return { kind: "electLeaders", partitions, isUnclean } satisfies MetadataCommand;
}
