/** Copies one partition into a backup. Shares the files of the previous backup if the partition continues them. */
import { KafkaError } from "../../client/mod.ts";
import { forEachBatch, isControl, lastOffsetOf, producerIdOf, readBatchHeader } from "../../protocol/mod.ts";
import { type Continuation, continuationOf, type Tail } from "../copy/continuation.ts";
import { type Anchor, anchorAt, exportPartition, fetchAt, logOf, offsetsAt, READ_UNCOMMITTED } from "../copy/export.ts";
import type { Session } from "../copy/session.ts";
import { sumOf } from "../../base/mod.ts";
import { nameOf, type Place, TransferFailed } from "../copy/types.ts";
import { type BackupDirectory, DamagedFile } from "./directory.ts";
import type { PartitionBackup, RecordFile } from "./manifest.ts";

/** Maximum number of times that a partition's copy begins again. */
const RESTARTS_MAX = 5;

export interface Run extends Session {
  readonly directory: BackupDirectory;
  /** Number of the new backup. */
  readonly number: number;
  /** Whether to share no files with earlier backups. */
  readonly isFull: boolean;
}

/** The offsets to copy from a partition. */
export interface Range extends Place {
  readonly start: number;
  /** The last stable offset. All transactions below it have ended. */
  readonly end: number;
  readonly highWatermark: number;
}

export interface CopiedPartition {
  readonly copy: PartitionBackup;
  /** Whether the previous backup has records that the partition has lost or replaced. */
  readonly hasDiverged: boolean;
}

/** The files with which a copy begins. */
interface Beginning {
  readonly files: readonly RecordFile[];
  readonly endOffset: number;
  readonly anchor: Anchor;
}

/** Adds the offsets to each partition. */
export async function rangesOf({ requests }: Session, places: readonly Place[]): Promise<readonly Range[]> {
  const starts = await offsetsAt(requests, places, "earliest");
  const highWatermarks = await offsetsAt(requests, places, "latest");
  const ends = await offsetsAt(requests, places, "latest", "read_committed");
  return places.map((place, at) => ({
    ...place,
    start: starts[at]!,
    end: Math.max(starts[at]!, ends[at]!),
    highWatermark: highWatermarks[at]!,
  }));
}

/** @param previous the partition in the latest backup that has it. @throws {TransferFailed} @throws {KafkaError} */
export async function copyPartition(
  run: Run,
  first: Range,
  previous: PartitionBackup | undefined,
  isCompacted: boolean,
): Promise<CopiedPartition> {
  let range = first;
  for (let restarts = 0; restarts <= RESTARTS_MAX; restarts++) {
    const { beginning, continuation } = await beginningOf(run, range, previous, isCompacted);
    const copy = await continueCopy(run, range, beginning);
    if (copy !== null) {
      await noteOpenTransaction(run, range, copy.endOffset);
      return { copy, hasDiverged: continuation === "differs" };
    }
    range = (await rangesOf(run, [range]))[0]!;
  }
  throw new TransferFailed(
    `Cannot back up "${nameOf(first)}": its records are deleted faster than they are copied. Increase its retention`,
  );
}

/** Compares the partition with the previous backup. Returns the files that it continues, or an empty copy at the log start. */
async function beginningOf(run: Run, range: Range, previous: PartitionBackup | undefined, isCompacted: boolean) {
  const { start, end, topicId } = range;
  const empty: Beginning = { files: [], endOffset: start, anchor: null };
  const anew = (continuation: Continuation) => ({ beginning: empty, continuation });
  if (previous === undefined || previous.endOffset <= start) return anew("unknown");
  // A copy without files has nothing to compare, but the log start has moved back. An older backup may have the lost records.
  if (previous.endOffset > end || previous.files.length === 0) return anew("differs");
  const files = previous.files.filter(({ endOffset }) => endOffset > start);
  // Compaction may have removed a tombstone since the previous backup, which still has the value.
  const mayShare = !run.isFull && !isCompacted && previous.startOffset <= start;
  // Reading the shared files also checks them. The comparison needs only the last records.
  const firstNeeded = mayShare ? 0 : Math.max(0, files.findLastIndex(({ recordCount }) => recordCount > 0));
  const tail = await storedTail(run, range, previous, files.slice(firstNeeded));
  if (tail === null) return anew("unknown");
  const anchor = await anchorAt(run.requests, range, previous.endOffset);
  const log = logOf(run.requests, range, start, end);
  const continuation = await continuationOf(tail, { log, topicId, isCompacted }).catch((error: unknown): Continuation => {
    if (error instanceof KafkaError && error.error === "OFFSET_OUT_OF_RANGE") return "unknown";
    throw error;
  });
  const isAtBatchEnd = anchor !== null && anchor.baseOffset + anchor.lastOffsetDelta + 1 === previous.endOffset;
  if (!mayShare || continuation !== "continues" || !isAtBatchEnd) return anew(continuation);
  return { beginning: { files, endOffset: previous.endOffset, anchor }, continuation };
}

/** Reads the last files of a partition's copy. Returns null if one is damaged. */
async function storedTail(run: Run, place: Place, { startOffset, endOffset }: PartitionBackup, files: readonly RecordFile[]) {
  const tail: { -readonly [Field in keyof Tail]: Tail[Field] } = { startOffset, endOffset, lastBatch: null };
  try {
    for (const file of files) {
      for await (const chunk of run.directory.read(file)) {
        run.work.advance(0, 0, 0);
        forEachBatch(chunk, (at) => {
          if (!isControl(readBatchHeader(chunk, at))) tail.lastBatch = chunk.subarray(at);
        });
      }
    }
    return tail;
  } catch (error) {
    if (!(error instanceof DamagedFile)) throw error;
    run.notes.add("Copied these partitions again, because their files in earlier backups are damaged", [nameOf(place)]);
    return null;
  }
}

/** Adds the remaining records to a copy. Returns null if the partition no longer continues it. */
async function continueCopy({ requests, directory, number, work }: Run, range: Range, from: Beginning): Promise<PartitionBackup | null> {
  const parts = exportPartition(requests, range, from, range.end);
  const files = [...from.files];
  let { endOffset } = from;
  let isComplete = false as boolean;
  const next = async () => {
    const { done, value } = await parts.next();
    // A generator returns its result only once.
    isComplete ||= value === true;
    if (done) return null;
    work.advance(value.endOffset - endOffset, value.recordCount, sumOf(value.chunks, ({ length }) => length));
    endOffset = value.endOffset;
    return value;
  };
  for (let part; (part = await next()) !== null;) files.push(await directory.write(number, part.baseOffset, part, next));
  return isComplete ? { startOffset: range.start, endOffset, files } : null;
}

/** Adds a note if the copy ends at an open transaction, and other producers have written after its start. */
async function noteOpenTransaction({ requests, notes }: Run, range: Range, copiedTo: number): Promise<void> {
  if (copiedTo >= range.highWatermark) return;
  const row = await fetchAt(requests, range, copiedTo, READ_UNCOMMITTED);
  if (row === null) return;
  const { records } = row;
  let openTo = copiedTo;
  forEachBatch(records, (at) => {
    const { baseOffset } = readBatchHeader(records, at);
    if (baseOffset <= openTo && producerIdOf(records, at) === producerIdOf(records)) openTo = lastOffsetOf(records, at) + 1;
  });
  if (openTo >= range.highWatermark) return;
  const offsets = `${nameOf(range)} (offsets ${copiedTo} to ${range.highWatermark - 1})`;
  notes.add('The backup lacks the records after open transactions. If these stay open, see "barnabas transaction list"', [offsets]);
}
