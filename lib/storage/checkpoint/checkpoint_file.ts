/**
 * The checkpoint file: describes the synced segments of every log, and the WAL position from which recovery must replay. A single file, so
 * that a start with thousands of partitions does not need to open thousands of files.
 */
import { type Deadline, type Io, nextTurn } from "../../io/mod.ts";
import type { SerializedLog } from "../log/serialized_log.ts";
import { jsonOf, readWholeFile, replaceFile } from "../directory/durable_file.ts";
import type { WalPosition } from "../wal/frame.ts";

export const CHECKPOINT_FILE = "checkpoint";

/** Length of the text that is encoded in one event-loop turn. A turn exceeds this limit by at most the text of one log. */
const CHARACTERS_PER_TURN = 2_000_000;

export interface CheckpointFile {
  readonly wal: WalPosition;
  /** Whether the node stopped cleanly: the WAL has no entries after this checkpoint. */
  readonly clean: boolean;
  /** After a clean stop: the epoch with which the broker had registered. */
  readonly brokerEpoch?: number | undefined;
  /**
   * Sequence number of the first WAL frame that was not yet durable when the checkpoint was written.
   * Recovery must find all earlier frames. Otherwise, the WAL has lost data.
   */
  readonly sequence?: number;
  /**
   * Raft index up to which committed entries are saved in Raft's snapshot and state files.
   * The node refuses to start if those files end before this index.
   */
  readonly raftIndex?: number;
  /** Copy of `meta.json`, from which a node of a cluster restores that file. */
  readonly identity?: object | undefined;
  readonly logs: readonly SerializedLog[];
}

/** Replaces the checkpoint file. @param logs the `SerializedLog` of each log as JSON text, which the caller caches for unchanged logs. */
export async function writeCheckpointFile(
  io: Io,
  directory: string,
  { logs, ...head }: Omit<CheckpointFile, "logs"> & { readonly logs: Iterable<string> },
  deadline: Deadline,
): Promise<void> {
  const encoder = new TextEncoder();
  const chunks: Uint8Array[] = [];
  let text = `${JSON.stringify(head).slice(0, -1)},"logs":[\n`;
  for (const [index, log] of [...logs].entries()) {
    if (text.length >= CHARACTERS_PER_TURN) {
      chunks.push(encoder.encode(text));
      text = "";
      await nextTurn(io);
    }
    text += index === 0 ? log : `,\n${log}`;
  }
  chunks.push(encoder.encode(`${text}\n]}\n`));
  await replaceFile(io, directory, CHECKPOINT_FILE, chunks, deadline);
}

/** Returns null if the file does not exist, or "damaged" if its content is invalid. */
export async function readCheckpointFile(io: Io, directory: string, deadline: Deadline): Promise<CheckpointFile | null | "damaged"> {
  const bytes = await readWholeFile(io, `${directory}/${CHECKPOINT_FILE}`, deadline);
  // A file of four zero bytes has a valid checksum, because the checksum of no content is 0. Treat it as damaged.
  if (bytes instanceof Uint8Array && bytes.length === 0) return "damaged";
  if (!(bytes instanceof Uint8Array)) return bytes;
  const checkpointFile = jsonOf(bytes) as Partial<CheckpointFile> | null;
  // A file with a valid checksum can still have other content, for example if it was replaced by mistake.
  return checkpointFile !== null && Array.isArray(checkpointFile.logs) && typeof checkpointFile.wal === "object"
    ? checkpointFile as CheckpointFile
    : "damaged";
}
