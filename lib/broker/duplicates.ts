/** Returns the values that occur more than once. */
export function duplicates<T>(values: readonly T[]): ReadonlySet<T> {
  const seen = new Set<T>();
  return new Set(values.filter((value) => seen.size === seen.add(value).size));
}

const REPEATS_MAX = 4;

/**
 * Returns a filter that accepts each key at most four times. Like Kafka, handlers answer every occurrence of a name in a request. Without a
 * limit, a small request could make them describe a large group or partition thousands of times.
 */
export function fewRepeats(): (key: string) => boolean {
  const counts = new Map<string, number>();
  return (key) => counts.set(key, (counts.get(key) ?? 0) + 1).get(key)! <= REPEATS_MAX;
}
