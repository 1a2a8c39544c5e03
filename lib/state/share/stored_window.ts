/**
 * The stored form of a window: a list of varlongs. It has the end offset and its leader epoch, and then, for each range from the last one to
 * the first: its distance to the following one, its length, its state, its deliveries, and the change of the due time if it is delayed.
 */
import { CorruptRecords, type Cursor, readVarlong, varlongBytes, writeVarlong } from "../../protocol/mod.ts";
import { RECORD_STATES, type RecordRange, type StoredWindow } from "./types.ts";

/** Returns a window in which all records before `offset` are finished. */
export const windowAt = (offset: number): StoredWindow => ({ endOffset: offset, leaderEpoch: -1, ranges: [] });

/** Returns the offset of the first unfinished record. */
export const windowStart = ({ ranges, endOffset }: StoredWindow): number => ranges[0]?.first ?? endOffset;

/** Returns a window without the offsets from `offset` on. The group will deliver them as new records. */
export function windowBelow(window: StoredWindow, offset: number): StoredWindow {
  if (offset >= window.endOffset) return window;
  const ranges = window.ranges.filter(({ first }) => first < offset).map((range) => ({ ...range, last: Math.min(range.last, offset - 1) }));
  return { ...windowAt(offset), ranges };
}

/** Returns the number of unfinished records below `offset`, which must not be below the end of the window. */
export const unfinishedBelow = ({ endOffset, ranges }: StoredWindow, offset: number): number =>
  ranges.reduce((sum, { first, last }) => sum + last - first + 1, offset - endOffset);

/**
 * Returns a window in which a record is finished if one of the two has finished it. Other records get the state with more deliveries.
 * Returns `own` itself if `other` adds nothing.
 */
export function mergedWindow(own: StoredWindow, other: StoredWindow): StoredWindow {
  const endOffset = Math.max(own.endOffset, other.endOffset);
  const withUnreached = ({ ranges, endOffset: first }: StoredWindow): readonly RecordRange[] =>
    first === endOffset ? ranges : [...ranges, { first, last: endOffset - 1, state: "available", deliveries: -1, owner: "", until: 0 }];
  const [ours, theirs] = [withUnreached(own), withUnreached(other)];
  const ranges: RecordRange[] = [];
  let hasNewState = endOffset > own.endOffset;
  for (let [i, j] = [0, 0]; i < ours.length && j < theirs.length;) {
    const [a, b] = [ours[i]!, theirs[j]!];
    const [first, last] = [Math.max(a.first, b.first), Math.min(a.last, b.last)];
    if (first <= last) {
      ranges.push({ ...b.deliveries > a.deliveries ? b : a, first, last });
      hasNewState ||= b.deliveries > a.deliveries;
    }
    if (a.last === last) i++;
    else j++;
  }
  const merged = { endOffset, leaderEpoch: endOffset === own.endOffset ? own.leaderEpoch : other.leaderEpoch, ranges };
  return hasNewState || unfinishedBelow(merged, endOffset) < unfinishedBelow(own, endOffset) ? merged : own;
}

export function encodeWindow({ endOffset, leaderEpoch, ranges }: StoredWindow): Uint8Array {
  const numbers = [endOffset, leaderEpoch];
  let [following, due] = [endOffset, 0];
  for (const { first, last, state, deliveries, until } of ranges.toReversed()) {
    numbers.push(following - last - 1, last - first, RECORD_STATES.indexOf(state), deliveries);
    following = first;
    if (state !== "delayed") continue;
    numbers.push(until - due);
    due = until;
  }
  const bytes = new Uint8Array(numbers.reduce((sum, number) => sum + varlongBytes(number), 0));
  numbers.reduce((at, number) => writeVarlong(bytes, at, number), 0);
  return bytes;
}

/** @throws {CorruptRecords} if the bytes are not a valid window. */
export function decodeWindow(bytes: Uint8Array): StoredWindow {
  const cursor: Cursor = { bytes, at: 0, end: bytes.length };
  const read = (min: number, max = Number.MAX_SAFE_INTEGER): number => {
    const number = readVarlong(cursor);
    if (typeof number === "number" && number >= min && number <= max) return number;
    throw new CorruptRecords(`Cannot read the state of a share group: ${number} is not from ${min} to ${max}`);
  };
  const [endOffset, leaderEpoch] = [read(0), read(-1, 0x7fffffff)];
  const ranges: RecordRange[] = [];
  for (let following = endOffset, due = 0; cursor.at < cursor.end;) {
    const last = following - 1 - read(0, following - 1);
    const first = following = last - read(0, last);
    const state = RECORD_STATES[read(0, RECORD_STATES.indexOf("acquired") - 1)]!;
    const deliveries = read(0, 0x7fff);
    if (state === "delayed") due += read(-due, Number.MAX_SAFE_INTEGER - due);
    ranges.push({ first, last, state, deliveries, owner: "", until: state === "delayed" ? due : 0 });
  }
  return { endOffset, leaderEpoch, ranges: ranges.reverse() };
}
