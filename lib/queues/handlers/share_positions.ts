/**
 * ExportSharePositions and ImportSharePositions, version 0: copy the stored windows of a share group to another cluster (decision 61).
 * - An import only adds progress: a record stays finished if either side has finished it. An import that adds nothing writes nothing.
 * - A change is refused with NON_EMPTY_GROUP while the group has members or holds locks. Workers that use HTTP are no members.
 * - The other partitions of an imported topic start at their beginning, because `share.auto.offset.reset` could skip their records.
 */
import { RECORDS } from "../../config/mod.ts";
import {
  decodeWindow,
  encodeWindow,
  mergedWindow,
  type StoredWindow,
  unfinishedBelow,
  windowAt,
  windowBelow,
} from "../../state/share/mod.ts";
import { denial, groupWriteError, handler, maySee, onGroup, topicDenial, transferOutcome, whole } from "../../broker/mod.ts";
import type { QueueContext } from "../services.ts";
import { CorruptRecords, ExportSharePositions, ImportSharePositions, type KafkaErrorName, partitionIdKey } from "../../protocol/mod.ts";
import type { PartitionId } from "../types.ts";

/** A window has at most the largest number of locks, and as many waiting records. */
const UNFINISHED_MAX = 2 * RECORDS.max;
/** Limit for all windows of a request. The largest single window fits. */
const IMPORT_BYTES_MAX = 24 * UNFINISHED_MAX;

export const exportSharePositions = handler({
  api: ExportSharePositions,
  access: onGroup("describe"),
  async handle({ groupId }, context: QueueContext) {
    const progress = await context.services.shares.progress(groupId, context.deadline);
    if (!progress.ok) return { ...transferOutcome(progress.error, progress.message), positions: [] };
    const visible = (progress.value ?? []).filter(({ topic }) => maySee(context, "topic", topic));
    const positions = visible.map(({ topic, topicId, partition, window, keptEnd }) => ({
      topic,
      topicId,
      partition,
      window: encodeWindow(windowBelow(window, keptEnd)),
    }));
    return { ...transferOutcome("NONE", null), positions };
  },
  refuse: (_request, error, message) => ({ ...transferOutcome(error, message), positions: [] }),
});

const failure = (error: KafkaErrorName, message: string | null) => ({
  ...transferOutcome(error, message),
  isChanged: false,
  isFurther: false,
});

export const importSharePositions = handler({
  api: ImportSharePositions,
  access: whole(({ groupId, positions }, context) =>
    denial(context, "alter", "cluster") ?? denial(context, "read", "group", groupId) ??
      (positions.some(({ topic }) => topicDenial(context, "read", topic) !== null) ? "TOPIC_AUTHORIZATION_FAILED" : null)
  ),

  async handle({ groupId, positions }, { services: { shares, controller }, deadline }: QueueContext) {
    const refusal = groupId === "" ? { error: "INVALID_GROUP_ID", message: "The group id is empty" } as const : shares.refusal();
    if (refusal !== null) return failure(refusal.error, refusal.message);
    if (positions.reduce((sum, { window }) => sum + window.length, 0) > IMPORT_BYTES_MAX) {
      return failure("INVALID_REQUEST", `The positions have more than ${IMPORT_BYTES_MAX} bytes: send them in several requests`);
    }
    /** The window is null in the partitions that the request does not name. */
    const wanted = new Map<string, PartitionId & { readonly window: StoredWindow | null }>();
    for (const { topic: name, partition, window: bytes } of positions) {
      const topic = controller.image.topics.get(name);
      if (topic?.partitions[partition] === undefined) return failure("UNKNOWN_TOPIC_OR_PARTITION", `"${name}-${partition}" does not exist`);
      const [{ topicId }, window] = [topic, checkedWindow(bytes)];
      if (typeof window === "string") return failure("INVALID_REQUEST", `The position in "${name}-${partition}" is invalid: ${window}`);
      if (!wanted.has(partitionIdKey({ topicId, partition }))) {
        for (const { partition } of topic.partitions) {
          wanted.set(partitionIdKey({ topicId, partition }), { topicId, partition, window: null });
        }
      }
      wanted.set(partitionIdKey({ topicId, partition }), { topicId, partition, window });
    }
    const progress = await shares.progress(groupId, deadline);
    if (!progress.ok) return failure(progress.error, progress.message);
    const current = new Map(progress.value?.map((row) => [partitionIdKey(row), row.window]));
    let isFurther = false;
    const changed = [...wanted].flatMap(([key, { window: imported, ...id }]) => {
      const own = current.get(key);
      if (own === undefined) return [{ ...id, window: imported ?? windowAt(0) }];
      if (imported === null) return [];
      const window = mergedWindow(own, imported);
      isFurther ||= unfinishedBelow(window, window.endOffset) < unfinishedBelow(imported, window.endOffset);
      return window === own ? [] : [{ ...id, window }];
    });
    if (changed.length === 0) return { ...transferOutcome("NONE", null), isChanged: false, isFurther };
    if (progress.value?.some(({ backlog }) => backlog !== null && backlog.inProgress > 0)) {
      return failure("NON_EMPTY_GROUP", `Workers of group ${groupId} hold records: stop them first`);
    }
    const { error, message } = await shares.reset(groupId, changed, deadline);
    return error === "NONE" ? { ...transferOutcome(error, null), isChanged: true, isFurther } : failure(groupWriteError(error), message);
  },

  refuse: (_request, error, message) => failure(error, message),
});

/** Returns a window without its leader epoch, which belongs to another cluster, or the reason why it is invalid. */
function checkedWindow(bytes: Uint8Array): StoredWindow | string {
  try {
    const window = { ...decodeWindow(bytes), leaderEpoch: -1 };
    return unfinishedBelow(window, window.endOffset) > UNFINISHED_MAX ? `it has more than ${UNFINISHED_MAX} unfinished records` : window;
  } catch (error) {
    if (error instanceof CorruptRecords) return error.message;
    throw error;
  }
}
