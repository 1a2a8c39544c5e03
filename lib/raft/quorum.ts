/** Majority calculations, such as finding the highest log index that a majority of the voters has stored. */

/**
 * Returns the smallest number of voters that is a majority. Returns 1 if there are no voters, so that an empty set never has a majority.
 */
export const majority = (voterCount: number): number => Math.floor(voterCount / 2) + 1;

/**
 * Returns the largest value that a majority has reached, for example an index.
 * @param count Number of values. Callers reuse the array, so it may contain old values after the first `count`.
 */
export function reachedByMajority(values: readonly number[], count: number): number {
  if (count <= 1) return count === 0 ? -Infinity : values[0]!;
  const needed = majority(count);
  // Comparing all pairs is faster than sorting a copy: there are few voters, and every step calls this function.
  let largest = -Infinity;
  for (let at = 0; at < count; at++) {
    const value = values[at]!;
    if (value <= largest) continue;
    let reached = 0;
    for (let other = 0; other < count; other++) if (values[other]! >= value) reached++;
    if (reached >= needed) largest = value;
  }
  return largest;
}
