/**
 * Checks concurrent reads and writes of a single value, such as a committed offset:
 * - A read must return a value that was written and not yet overwritten.
 * - Once a read has returned a value, later reads must not return an older one.
 *
 * These rules are weaker than linearizability, but cheap to check.
 */
import { happensBefore } from "./facts.ts";

export interface Write<Value> {
  readonly value: Value;
  readonly invokedAt: number;
  /** Time at which the write completed. Infinity if the outcome is unknown, because the write may take effect at any later time. */
  readonly completedAt: number;
  readonly isCertain: boolean;
  /**
   * Fencing token of an offset commit: the member's group generation. The commit has no effect if a newer generation has already committed.
   * Unset for other writes.
   */
  readonly fence?: number;
}

export interface RegisterRead<Value> {
  readonly value: Value;
  readonly invokedAt: number;
  readonly completedAt: number;
}

/** Returns the initial value as a write that completed before all others. */
export const initialWrite = <Value>(value: Value): Write<Value> => ({
  ...{ value, invokedAt: -Infinity, completedAt: -Number.MAX_VALUE, isCertain: true },
});

/** Returns the reads that saw a value that was never written or was already overwritten, each with the reason. */
export function impossibleReads<Value, Read extends RegisterRead<Value>>(
  writes: readonly Write<Value>[],
  reads: readonly Read[],
): readonly { readonly read: Read; readonly why: string }[] {
  const evidence: readonly RegisterRead<Value>[] = [...writes.filter(({ isCertain }) => isCertain), ...reads];
  return reads.flatMap((read) => {
    const possibleWrites = writes.filter(({ value, invokedAt }) => value === read.value && invokedAt < read.completedAt);
    if (possibleWrites.length === 0) return [{ read, why: "it was never written" }];
    let overwrittenAt = -Infinity;
    for (const other of evidence) {
      if (other.value !== read.value && happensBefore(other, read)) overwrittenAt = Math.max(overwrittenAt, other.invokedAt);
    }
    const highestFence = Math.max(
      -1,
      ...writes.filter((write) => write.isCertain && happensBefore(write, read)).map(({ fence = -1 }) => fence),
    );
    const isPossible = possibleWrites.some(({ completedAt, fence = -1 }) =>
      completedAt > overwrittenAt && (fence < 0 || fence >= highestFence)
    );
    return isPossible ? [] : [{ read, why: "it had been overwritten" }];
  });
}
