/** Reports the state of the logs that this node leads. */
import type { Partition } from "../../replication/types.ts";
import type { Context } from "../context.ts";
import type { LogState, RequestOf, TieringRules } from "../messages.ts";

const isReady = (partition: Partition): boolean => partition.isLeader && partition.isHighWatermarkCurrent && !partition.isDamaged;

export const openTransactions = (partition: Partition) =>
  partition.producers().filter(({ currentTxnStartOffset }) => currentTxnStartOffset >= 0);

export async function survey(context: Context, { topicIds, waitMs }: RequestOf<"survey">): Promise<readonly LogState[]> {
  const { io, partitions } = context.services;
  const wanted = topicIds && new Set(topicIds);
  const led = [...partitions.all()].filter((partition) => (wanted?.has(partition.topicId) ?? true) && isReady(partition));
  const awaited = new Map(led.map((partition) => [partition, partition.highWatermark]));
  const open = waitMs === 0 ? [] : led.filter(({ lastStableOffset, highWatermark }) => lastStableOffset < highWatermark);
  if (open.length > 0) {
    const { promise, resolve } = Promise.withResolvers<void>();
    const waiting = new Set(open);
    const watches = open.map((partition) => {
      return partition.subscribe(() => {
        if (partition.lastStableOffset >= awaited.get(partition)! || !partition.isLeader) waiting.delete(partition);
        if (waiting.size === 0) resolve();
      });
    });
    const timer = io.deadlines.wake(io.deadlines.in("bucket.transactions", waitMs), resolve);
    await promise;
    for (const watch of [timer, ...watches]) watch.cancel();
  }
  return led.filter(isReady).map((partition) => ({
    topicId: partition.topicId,
    partition: partition.partition,
    leaderEpoch: partition.leaderEpoch,
    startOffset: partition.logStartOffset,
    localStartOffset: partition.localStartOffset,
    stableOffset: partition.lastStableOffset,
    highWatermark: partition.highWatermark,
    awaitedOffset: awaited.get(partition)!,
    endOffset: partition.logEndOffset,
    lastEpoch: partition.epochAt(partition.logEndOffset - 1),
    cleanedTo: partition.cleanedTo,
    purgeOffset: partition.purgeOffset,
    ...partition.settings.isFilling && { isFilling: true },
    ...partition.isFilling && { openTransactionCount: openTransactions(partition).length },
    ...partition.settings.log.localRetention !== undefined && { tiering: tieringRules(context, partition) },
  }));
}

function tieringRules(
  { limits, store, services, retentionBeginsAt }: Context,
  { settings: { log, tiering }, isDeleting }: Partition,
): TieringRules {
  const isLimit = (value: number) => value >= 0 && value < Infinity;
  const limit = (value: number) => log.cleanupPolicy.delete && isLimit(value) ? value : -1;
  const noticeMs = Math.ceil(retentionBeginsAt - services.io.clock.mono());
  const retentionMs = limit(log.retentionMs);
  return {
    isEnabled: tiering.isEnabled,
    isDeleting,
    isEnding: tiering.isEnding,
    retentionMs,
    retentionBytes: limit(log.retentionBytes),
    ...noticeMs > 0 && { noticeMs },
    delayMs: Math.min(log.segmentMs, retentionMs),
    chunkBytes: limits.tieredChunkBytes * store.packShare,
  };
}
