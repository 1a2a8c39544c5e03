/** Arithmetic on the sequence numbers of idempotent producers. Pure. Source: KIP-98. */

const SEQUENCE_MAX = 2 ** 31 - 1;

/** Adds `count` to a sequence number. Sequence numbers continue at 0 after 2^31 - 1. */
export const addToSequence = (sequence: number, count: number): number =>
  sequence > SEQUENCE_MAX - count ? count - (SEQUENCE_MAX - sequence) - 1 : sequence + count;

/** Returns the distance from one sequence number to a later one. The number after 2^31 - 1 is 0. */
const distance = (from: number, to: number): number => to >= from ? to - from : SEQUENCE_MAX - from + to + 1;

/** Returns whether `first` comes before `second`, by less than half of all sequence numbers. */
export const isSequenceBefore = (first: number, second: number): boolean => first !== second && distance(first, second) < SEQUENCE_MAX / 2;

/**
 * Returns whether a batch lies in the sequence numbers from `first` to just before `end`. Looks back by at most half of all numbers.
 * Otherwise, after almost 2^31 records, the producer's next batches would look like its first ones.
 */
export function isBetween(first: number, end: number, baseSequence: number, lastOffsetDelta: number): boolean {
  const behind = distance(baseSequence, end);
  return lastOffsetDelta < behind && behind <= Math.min(distance(first, end), SEQUENCE_MAX / 2);
}
