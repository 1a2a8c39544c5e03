/** Finds the open transactions that have not written for a while. Such a transaction hangs if no coordinator knows it (KIP-664). */
import type { Services } from "../../broker/mod.ts";

/** Returns the open transactions in the partitions that this node leads, if their last record is at least `idleMs` old. */
export function idleTransactions({ storage, controller, nodeId, io }: Services, idleMs: number) {
  const idleSince = io.clock.wall() - idleMs;
  const idle = [];
  // Reads the logs, because `partitions.all()` would open all postponed partitions at once.
  for (const log of storage.logs()) {
    if (log.offlineReason !== null || log.firstUnstableOffset === log.logEndOffset) continue;
    const { partition } = log;
    const topic = controller.image.topicById(log.topicId);
    if (topic?.partitions[partition]?.leader !== nodeId) continue;
    for (const { producerId, producerEpoch, coordinatorEpoch, currentTxnStartOffset: startOffset, lastTimestamp } of log.producers()) {
      if (startOffset < 0 || lastTimestamp > idleSince) continue;
      const lastWriteMs = Number(lastTimestamp);
      idle.push({ topic: topic.name, partition, producerId, producerEpoch, coordinatorEpoch, startOffset, lastWriteMs });
    }
  }
  return idle;
}
