/** Delays loading a module until it is first used. For modules that load slowly and are not always needed. */

/** Returns a function that calls `load` the first time and returns the same result from then on. */
export function once<T>(load: () => T): () => T {
  let loaded: { readonly value: T } | null = null;
  return () => (loaded ??= { value: load() }).value;
}
