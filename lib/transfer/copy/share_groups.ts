/** Reads the positions and settings of share groups, cuts the positions to the copied records, and adds them to the target (decision 61). */
import { atCoordinator, expectNoError, type TopicPartition } from "../../client/mod.ts";
import { ExportSharePositions, ImportSharePositions } from "../../protocol/mod.ts";
import { decodeWindow, encodeWindow, type StoredWindow, windowAt, windowBelow, windowStart } from "../../state/share/mod.ts";
import { type GroupCopy, groupSettings } from "./groups.ts";
import type { Notes, Session } from "./session.ts";
import { type Settings, TransferFailed } from "./types.ts";

/** An import sends further positions in another request after this size. */
const REQUEST_BYTES = 256 * 1024;

export interface ShareGroupState {
  readonly groupId: string;
  readonly settings: Settings;
  /** The topic id is null if the cluster has only revealed the start offset. */
  readonly positions: readonly (TopicPartition & { readonly topicId: string | null; readonly window: StoredWindow })[];
}

export interface CopiedRecords {
  readonly topicId: string;
  /** For each partition, the end of the copy if it is usable. */
  readonly ends: readonly (number | undefined)[];
}

/** Call this before the ends of the partitions are read. The dead letter of a finished record is then below these ends. */
export async function readShareGroup(session: Session, groupId: string): Promise<ShareGroupState> {
  const { cluster, requests, admin } = session;
  const deadline = requests.deadline("export a share group");
  const exported = await atCoordinator(cluster, "group", groupId, deadline, async (node) => {
    if (await cluster.versionOf(node, ExportSharePositions, deadline) === null) return null;
    const { errorCode, errorMessage, positions } = await cluster.call(node, ExportSharePositions, { groupId }, { deadline });
    expectNoError(errorCode, `read the positions of share group "${groupId}"`, errorMessage);
    return positions.map((row) => ({ ...row, window: decodeWindow(row.window) }));
  });
  const positions = exported ??
    (await admin.listShareGroupOffsets(groupId)).map((row) => ({ ...row, topicId: null, window: windowAt(row.offset) }));
  return { groupId, positions, settings: await groupSettings(session, groupId) };
}

/** Keeps the positions in the copied topics, up to the ends of the copies. */
export function shareGroupWithin(
  { groupId, settings, positions }: ShareGroupState,
  copyOf: (topic: string) => CopiedRecords | undefined,
  notes: Notes,
): GroupCopy {
  const deadLetters = settings["errors.deadletterqueue.topic.name"] ?? "";
  const offsets = positions.flatMap(({ topic, topicId, partition, window: whole }) => {
    const copy = copyOf(topic);
    const end = copy?.ends[partition];
    if (end === undefined || (topicId !== null && topicId !== copy!.topicId)) return [];
    const { endOffset, ranges } = windowBelow(whole, end);
    // The target must not write dead letters by itself, because its dead-letter topic would no longer be a copy.
    const pending = ranges.map((range) => range.state === "delayed" ? range : { ...range, state: "available" as const });
    const window = { ...windowAt(endOffset), ranges: pending };
    return [{ topic, partition, offset: windowStart(window), metadata: encodeWindow(window).toBase64() }];
  });
  if (deadLetters !== "" && offsets.length > 0 && copyOf(deadLetters) === undefined) {
    notes.add("The copy has share groups without their dead jobs, because it lacks these topics", [deadLetters]);
  }
  return { groupId, isShare: true, settings, offsets };
}

/**
 * Adds the progress of a share group to the target. Returns whether the group is further there.
 * @throws {KafkaError} NON_EMPTY_GROUP if the group lacks progress, and has members or holds records. @throws {TransferFailed}
 */
export async function importShareGroup({ cluster, requests }: Session, { groupId, offsets }: GroupCopy): Promise<boolean> {
  const parts: (TopicPartition & { readonly window: Uint8Array })[][] = [];
  let bytes = Infinity;
  for (const { topic, partition, metadata } of offsets) {
    const window = Uint8Array.fromBase64(metadata);
    if ((bytes += window.length) > REQUEST_BYTES) {
      parts.push([]);
      bytes = window.length;
    }
    parts.at(-1)!.push({ topic, partition, window });
  }
  const action = `copy the positions of share group "${groupId}"`;
  let isFurther = false;
  for (const positions of parts) {
    const deadline = requests.deadline("import a share group");
    await atCoordinator(cluster, "group", groupId, deadline, async (node) => {
      if (await cluster.versionOf(node, ImportSharePositions, deadline) === null) {
        throw new TransferFailed(`Cannot ${action}: the target has no share groups. Upgrade it`);
      }
      const reply = await cluster.call(node, ImportSharePositions, { groupId, positions }, { deadline });
      expectNoError(reply.errorCode, action, reply.errorMessage);
      isFurther ||= reply.isFurther;
    });
  }
  return isFurther;
}
