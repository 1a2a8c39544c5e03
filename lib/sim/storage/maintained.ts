/** Checks at the end of a run that retention and compaction have removed everything that the topic's settings require. */
import type { NodeStorage } from "../../storage/mod.ts";
import { Violation } from "../world.ts";
import type { PartitionModel } from "./partition_model.ts";
import { readWhole, type RunningNode, type StorageRun } from "./run.ts";
import type { TopicModel } from "./topics.ts";

/**
 * Maximum number of retention and compaction passes until the logs stop changing. Exceeding it indicates a bug. The limit is high because
 * compaction needs many passes when it has little memory.
 */
const ROUNDS_MAX = 1_000;
/** A full storage looks for free space once a second. Until then, it writes no checkpoint, and so starts no compaction. */
const FREE_SPACE_NOTICED_MS = 1_500;

type StoredLog = NonNullable<ReturnType<NodeStorage["log"]>>;
type Phase = (done: () => boolean) => void;

export function maintainEverything(run: StorageRun, phase: Phase): void {
  const node = run.serving;
  if (node === null || run.mayMissData) return;
  let isDone = false;
  const delayMs = node.storage.health.state === "full" ? FREE_SPACE_NOTICED_MS : 0;
  run.world.after(delayMs, "maintain", node.incarnation, () => {
    run.watch(node.incarnation, maintain(run, node), () => isDone = true, (error) => {
      throw error instanceof Violation ? error : new Violation(`Maintenance fails: ${error.stack}`);
    });
  });
  phase(() => isDone || run.mayMissData && run.serving === null);
}

async function maintain(run: StorageRun, node: RunningNode): Promise<void> {
  const logs = [...run.topics.all()].flatMap((topic) =>
    topic.partitions.flatMap((model, partition) => {
      const log = node.storage.log(topic.topicId, partition);
      return log === null || log.offlineReason !== null || model.isUnknown ? [] : [{ topic, model, log }];
    })
  );
  const stateNow = (): string =>
    JSON.stringify(logs.map(({ log }) => [log.logStartOffset, log.cleanedTo, log.segments.map(({ base, size }) => [base, size])]));
  // This node follows some partitions, but there is no real leader that reports their high watermark. Set it here.
  for (const { topic, model, log } of logs) if (topic.isFollowed) log.advanceHighWatermark(model.committedEnd = log.durableEndOffset);
  let wallMs = 0;
  for (let rounds = 0, before = ""; before !== (before = stateNow());) {
    if (++rounds > ROUNDS_MAX) throw new Violation(`Maintenance does not come to an end: ${before}`);
    wallMs = node.io.clock.wall();
    // If maintenance is in progress already, the first call only waits for its end. The second call then starts a new pass.
    await node.storage.maintain();
    await node.storage.maintain();
  }
  for (const { topic, model, log } of logs) {
    if (log.offlineReason !== null) continue;
    if (log.segments.length > 1 && log.segments[1]!.base <= log.logStartOffset) {
      throw new Violation(
        `${model.name} starts at offset ${log.logStartOffset}, but still has the segment before ${log.segments[1]!.base}`,
      );
    }
    if (model.limits.isRetained) checkRetained(topic, model, log, run.hasSteadyClock ? wallMs : null);
    if (model.limits.isCompacted) await checkCleaned(node, topic, model, log);
  }
}

/** Checks that retention has deleted every old segment that exceeds `retention.bytes` or `retention.ms`. */
function checkRetained(
  { config: { log: { retentionBytes, retentionMs } } }: TopicModel,
  model: PartitionModel,
  log: StoredLog,
  wallMs: number | null,
): void {
  const [oldest, next] = log.segments;
  if (oldest === undefined || next === undefined || next.base > log.firstUnstableOffset) return;
  if (retentionBytes >= 0 && oldest.size > 0 && log.sizeBytes - oldest.size >= retentionBytes) {
    throw new Violation(
      `${model.name}: the log has ${log.sizeBytes} bytes, retention should delete ${oldest.size} of them, the limit is ${retentionBytes}`,
    );
  }
  const newestMs = model.newestIn(oldest.base, next.base);
  // Records without timestamps may be kept longer, because the time of their write does not survive a restart.
  if (retentionMs >= 0 && wallMs !== null && newestMs !== null && newestMs >= 0 && wallMs - newestMs > retentionMs) {
    throw new Violation(
      `${model.name}: offsets below ${next.base} are ${wallMs - newestMs} ms old, retention should delete them after ${retentionMs} ms`,
    );
  }
}

/** Checks that compaction has processed all segments that are due, and has left only one record per key in them. */
async function checkCleaned({ io }: RunningNode, { config }: TopicModel, model: PartitionModel, log: StoredLog): Promise<void> {
  const { minCompactionLagMs, minCleanableDirtyRatio } = config.log;
  const active = log.segments.length > 1 ? log.segments.at(-1) : undefined;
  const isDecided = active !== undefined && active.base <= log.firstUnstableOffset;
  if (isDecided && minCompactionLagMs === 0 && minCleanableDirtyRatio === 0 && log.cleanedTo < active.base) {
    throw new Violation(`${model.name}: the log is compacted up to offset ${log.cleanedTo}, expected ${active.base}`);
  }
  await readWhole(io, model, log, log.cleanedTo);
}
