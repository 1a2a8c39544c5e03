/** Arithmetic on the sequence numbers of idempotent producers. Pure. Source: KIP-98. */

const SEQUENCE_MAX = 2 ** 31 - 1;

/** Adds `count` to a sequence number. Sequence numbers continue at 0 after 2^31 - 1. */
export const addToSequence = (sequence: number, count: number): number =>
  sequence > SEQUENCE_MAX - count ? count - (SEQUENCE_MAX - sequence) - 1 : sequence + count;

/** Returns the distance from one sequence number to a later one. The number after 2^31 - 1 is 0. */
export const distance = (from: number, to: number): number => to >= from ? to - from : SEQUENCE_MAX - from + to + 1;
