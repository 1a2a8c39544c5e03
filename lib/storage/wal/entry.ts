/**
 * Encodes and decodes the entries of a WAL frame: changes to logs and to Raft's state, in order. Does not apply them.
 */
import {
  crc32c,
  hasValidCrc,
  LOG_OVERHEAD_BYTES,
  readInt32,
  readOffset,
  wholeBatchAt,
  writeInt32,
  writeInt64,
} from "../../protocol/records/mod.ts";
import type { NodeId, TopicIdPartition, Uuid } from "../../protocol/ids.ts";
import { UUID_BYTES, uuidFromBytes } from "../../protocol/wire/mod.ts";
import type { Entry, HardState } from "../../raft/types.ts";

const APPEND = 1, LOG_START = 2, TRUNCATE = 3, DELETE = 4, SWAP = 5, HARD_STATE = 6, RAFT_ENTRY = 7, LEARNER_STATE = 8, LOG_STATE = 9;
const RAFT_KINDS = ["noop", "command", "membership"] as const;
/** Size of the fields at the start of a batch that its CRC does not cover: base offset, length, leader epoch, magic and the CRC itself. */
const BATCH_PREFIX_BYTES = LOG_OVERHEAD_BYTES + 9;
const LOG_ID_BYTES = UUID_BYTES + 4;

/** A change to the files of a log. The change is written to the WAL before the files are changed. */
export type LogChange =
  | { readonly kind: "logStart" | "truncate"; readonly offset: number }
  /** Base offsets of the replaced segments, and the `SwappedSegment` as JSON. */
  | { readonly kind: "swap"; readonly replaced: readonly number[]; readonly segment: string };

export type WalEntry =
  | { readonly kind: "append"; readonly topicId: Uuid; readonly partition: number; readonly baseOffset: number; readonly bytes: Uint8Array }
  | { readonly kind: "logStart" | "truncate"; readonly topicId: Uuid; readonly partition: number; readonly offset: number }
  | { readonly kind: "delete"; readonly topicId: Uuid; readonly partition: number }
  /** Compaction replaced segments with a new one. `replaced` has the base offsets of the old segments. */
  | {
    readonly kind: "swap";
    readonly topicId: Uuid;
    readonly partition: number;
    readonly replaced: readonly number[];
    readonly segment: string;
  }
  /** Full state of a log (a `SerializedLog` as JSON), written by `large_commits.ts`. Supersedes all earlier WAL entries of this log. */
  | { readonly kind: "logState"; readonly topicId: Uuid; readonly partition: number; readonly state: Uint8Array }
  | { readonly kind: "hardState"; readonly hardState: HardState }
  | { readonly kind: "raftEntry"; readonly entry: Entry };

/** Encoded topic id and partition of a log. */
export type LogIdBytes = Uint8Array;

/** Returns a combined checksum of the batch header fields that Kafka's batch CRC does not cover, such as base offset and leader epoch. */
export function headersCrcOf(bytes: Uint8Array): number {
  let crc = 0;
  for (let at = 0, size; (size = wholeBatchAt(bytes, at)) > 0; at += size) crc = crc32c(bytes, at, at + BATCH_PREFIX_BYTES, crc);
  return crc;
}

/** A reusable buffer of encoded entries. */
export class EntryBuffer {
  #bytes: Uint8Array;
  #length: number;
  readonly #reserved: number;

  /** @param reserved number of bytes to leave free at the start, for the frame's header. */
  constructor(reserved: number) {
    this.#bytes = new Uint8Array(4096);
    this.#reserved = reserved;
    this.#length = reserved;
  }

  /** Size of the entries in bytes. */
  get length(): number {
    return this.#length - this.#reserved;
  }

  /** The encoded entries, after the space that is reserved for the header of the WAL frame. */
  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Size of the allocated memory in bytes. */
  get capacity(): number {
    return this.#bytes.length;
  }

  clear(): void {
    this.#length = this.#reserved;
  }

  append(log: LogIdBytes, baseOffset: number, byteLength: number, headersCrc: number): void {
    const at = this.#begin(APPEND, log, 16);
    writeInt64(this.#bytes, at, baseOffset);
    writeInt32(this.#bytes, at + 8, byteLength);
    writeInt32(this.#bytes, at + 12, headersCrc);
  }

  change(log: LogIdBytes, change: LogChange): void {
    if (change.kind === "swap") return this.#swap(log, change.replaced, change.segment);
    const at = this.#begin(change.kind === "logStart" ? LOG_START : TRUNCATE, log, 8);
    writeInt64(this.#bytes, at, change.offset);
  }

  delete(log: LogIdBytes): void {
    this.#begin(DELETE, log, 0);
  }

  /** @param state a `SerializedLog` as JSON. */
  logState(log: LogIdBytes, state: Uint8Array): void {
    const at = this.#begin(LOG_STATE, log, 4 + state.length);
    writeInt32(this.#bytes, at, state.length);
    this.#bytes.set(state, at + 4);
  }

  #swap(log: LogIdBytes, replaced: readonly number[], segment: string): void {
    const text = new TextEncoder().encode(segment);
    let at = this.#begin(SWAP, log, 8 + replaced.length * 8 + text.length);
    writeInt32(this.#bytes, at, replaced.length);
    writeInt32(this.#bytes, at + 4, text.length);
    at += 8;
    for (const base of replaced) {
      writeInt64(this.#bytes, at, base);
      at += 8;
    }
    this.#bytes.set(text, at);
  }

  hardState({ term, votedFor, commit, learnerId }: HardState): void {
    const at = this.#grow(learnerId === undefined ? 21 : 29);
    this.#bytes[at] = learnerId === undefined ? HARD_STATE : LEARNER_STATE;
    if (learnerId !== undefined) writeInt64(this.#bytes, at + 21, learnerId);
    writeInt64(this.#bytes, at + 1, term);
    writeInt32(this.#bytes, at + 9, votedFor ?? -1);
    writeInt64(this.#bytes, at + 13, commit);
  }

  raftEntry({ index, term, kind, data }: Entry): void {
    const at = this.#grow(22 + data.length);
    this.#bytes[at] = RAFT_ENTRY;
    writeInt64(this.#bytes, at + 1, index);
    writeInt64(this.#bytes, at + 9, term);
    this.#bytes[at + 17] = RAFT_KINDS.indexOf(kind);
    writeInt32(this.#bytes, at + 18, data.length);
    this.#bytes.set(data, at + 22);
  }

  /** Adds the encoded entries of another buffer. */
  copy(entries: Uint8Array): void {
    // Read `#bytes` only after growing, which may replace it.
    const at = this.#grow(entries.length);
    this.#bytes.set(entries, at);
  }

  #begin(kind: number, log: LogIdBytes, rest: number): number {
    const at = this.#grow(1 + LOG_ID_BYTES + rest);
    this.#bytes[at] = kind;
    this.#bytes.set(log, at + 1);
    return at + 1 + LOG_ID_BYTES;
  }

  #grow(count: number): number {
    const at = this.#length;
    this.#length += count;
    if (this.#length > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(this.#length, this.#bytes.length * 2));
      larger.set(this.#bytes.subarray(0, at));
      this.#bytes = larger;
    }
    return at;
  }
}

export type RaftWalEntry = Extract<WalEntry, { kind: "hardState" | "raftEntry" }>;
export type LogStateEntry = Extract<WalEntry, { kind: "logState" }>;
export type LogWalEntry = Exclude<WalEntry, RaftWalEntry | LogStateEntry>;

/** Callbacks for the entries of a frame. Entries without a callback are not decoded, because a frame may have thousands. */
interface EntryVisitor {
  readonly raft?: (entry: RaftWalEntry) => void;
  readonly log?: (entry: LogWalEntry) => void;
  readonly logState?: (entry: LogStateEntry) => void;
  /** If present, the batches are checked. Called instead of `log` for an append with a damaged batch. */
  readonly damagedAppend?: (log: TopicIdPartition) => void;
}

/**
 * Returns whether all entries are well-formed and all batches have valid checksums. Recovery must not apply any part of a damaged frame.
 */
export function areValidEntries(entries: Uint8Array, batches: Uint8Array): boolean {
  return walk(entries, batches, true, {});
}

/** Passes the entries of a valid frame to the visitor, in order. Append entries refer to `batches` without copying them. */
export function forEachEntry(entries: Uint8Array, batches: Uint8Array, visitor: EntryVisitor): void {
  walk(entries, batches, visitor.damagedAppend !== undefined, visitor);
}

function walk(entries: Uint8Array, batches: Uint8Array, check: boolean, { raft, log, logState, damagedAppend }: EntryVisitor): boolean {
  let at = 0;
  let batchesAt = 0;
  const ids = new TopicIdReader(entries);
  const left = (count: number): boolean => at + count <= entries.length;
  while (at < entries.length) {
    const kind = entries[at++]!;
    if (kind === HARD_STATE || kind === LEARNER_STATE || kind === RAFT_ENTRY) {
      at = kind === RAFT_ENTRY ? visitRaftEntry(entries, at, raft) : visitHardState(entries, at, kind === LEARNER_STATE, raft);
      if (at < 0) return false;
      continue;
    }
    if (!left(LOG_ID_BYTES)) return false;
    const idAt = at;
    at += LOG_ID_BYTES;
    if (kind === APPEND) {
      if (!left(16)) return false;
      const length = readInt32(entries, at + 8);
      if (length < 0 || batchesAt + length > batches.length) return false;
      if (check && !areBatches(batches, batchesAt, batchesAt + length, readInt32(entries, at + 12) >>> 0)) {
        if (damagedAppend === undefined) return false;
        damagedAppend({ topicId: ids.at(idAt), partition: readInt32(entries, idAt + UUID_BYTES) });
      } else {log?.({
          kind: "append",
          topicId: ids.at(idAt),
          partition: readInt32(entries, idAt + UUID_BYTES),
          baseOffset: readOffset(entries, at),
          bytes: batches.subarray(batchesAt, batchesAt + length),
        });}
      batchesAt += length;
      at += 16;
    } else if (kind === LOG_START || kind === TRUNCATE) {
      if (!left(8)) return false;
      log?.({
        kind: kind === LOG_START ? "logStart" : "truncate",
        topicId: ids.at(idAt),
        partition: readInt32(entries, idAt + UUID_BYTES),
        offset: readOffset(entries, at),
      });
      at += 8;
    } else if (kind === DELETE) log?.({ kind: "delete", topicId: ids.at(idAt), partition: readInt32(entries, idAt + UUID_BYTES) });
    else if (kind === SWAP) {
      if (!left(8)) return false;
      const count = readInt32(entries, at);
      const length = readInt32(entries, at + 4);
      if (count < 0 || length < 0 || !left(8 + count * 8 + length)) return false;
      const replaced = Array.from({ length: count }, (_, index) => readOffset(entries, at + 8 + index * 8));
      const textAt = at + 8 + count * 8;
      const segment = new TextDecoder().decode(entries.subarray(textAt, textAt + length));
      log?.({ kind: "swap", topicId: ids.at(idAt), partition: readInt32(entries, idAt + UUID_BYTES), replaced, segment });
      at = textAt + length;
    } else if (kind === LOG_STATE) {
      if (!left(4)) return false;
      const length = readInt32(entries, at);
      if (length < 0 || !left(4 + length)) return false;
      const state = entries.subarray(at + 4, at + 4 + length);
      logState?.({ kind: "logState", topicId: ids.at(idAt), partition: readInt32(entries, idAt + UUID_BYTES), state });
      at += 4 + length;
    } else return false;
  }
  return batchesAt === batches.length;
}

/** Decodes the hard state at `at`. Returns the position after it, or -1 if it is malformed. */
function visitHardState(entries: Uint8Array, at: number, isLearner: boolean, visit: EntryVisitor["raft"]): number {
  const end = at + (isLearner ? 28 : 20);
  if (end > entries.length) return -1;
  const votedFor = readInt32(entries, at + 8);
  const hardState = {
    term: readOffset(entries, at),
    votedFor: votedFor < 0 ? null : votedFor as NodeId,
    commit: readOffset(entries, at + 12),
    ...(isLearner ? { learnerId: readOffset(entries, at + 20) } : {}),
  };
  visit?.({ kind: "hardState", hardState });
  return end;
}

/** Decodes the Raft entry at `at`. Returns the position after it, or -1 if it is malformed. */
function visitRaftEntry(entries: Uint8Array, at: number, visit: EntryVisitor["raft"]): number {
  if (at + 21 > entries.length) return -1;
  const length = readInt32(entries, at + 17);
  const kind = RAFT_KINDS[entries[at + 16]!];
  const end = at + 21 + length;
  if (length < 0 || end > entries.length || kind === undefined) return -1;
  const data = entries.slice(at + 21, end);
  visit?.({ kind: "raftEntry", entry: { index: readOffset(entries, at), term: readOffset(entries, at + 8), kind, data } });
  return end;
}

/** Decodes topic ids. Caches the last result, because consecutive entries often have the same id. */
class TopicIdReader {
  readonly #entries: Uint8Array;
  #lastAt = -1;
  #last = "" as Uuid;

  constructor(entries: Uint8Array) {
    this.#entries = entries;
  }

  at(at: number): Uuid {
    if (!this.#isLast(at)) this.#last = uuidFromBytes(this.#entries.subarray(at, at + UUID_BYTES));
    this.#lastAt = at;
    return this.#last;
  }

  #isLast(at: number): boolean {
    if (this.#lastAt < 0) return false;
    for (let i = 0; i < UUID_BYTES; i++) if (this.#entries[at + i] !== this.#entries[this.#lastAt + i]) return false;
    return true;
  }
}

/** Returns whether `bytes[start, end)` consists of valid batches whose headers have this checksum. */
function areBatches(bytes: Uint8Array, start: number, end: number, headersCrc: number): boolean {
  let at = start;
  let crc = 0;
  for (let size; (size = wholeBatchAt(bytes, at, end)) > 0; at += size) {
    if (!hasValidCrc(bytes, at)) return false;
    crc = crc32c(bytes, at, at + BATCH_PREFIX_BYTES, crc);
  }
  return at === end && crc === headersCrc;
}
