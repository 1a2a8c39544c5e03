/** Lets Ctrl-C end a loop over an asynchronous iterator, even while the loop waits for the next item. */

/** Yields the items of `source` until the signal is aborted. An abort also interrupts the wait for the next item. */
export async function* untilInterrupted<T>(source: AsyncIterable<T>, signal: AbortSignal): AsyncIterable<T> {
  if (signal.aborted) return;
  const items = source[Symbol.asyncIterator]();
  /** Resolves the pending wait for the next item with null. Called on abort. */
  let waiting: ((next: null) => void) | null = null;
  const onAbort = () => waiting?.(null);
  signal.addEventListener("abort", onAbort, { once: true });
  try {
    while (true) {
      // `Promise.race` with one long-lived abort promise would keep every item in memory.
      const next = await new Promise<IteratorResult<T> | null>((resolve, reject) => {
        waiting = resolve;
        items.next().then(resolve, reject);
      });
      if (next === null) return;
      waiting = null;
      if (signal.aborted || next.done) return;
      yield next.value;
    }
  } finally {
    signal.removeEventListener("abort", onAbort);
    // Close the source only between two items. `return` would block while the source waits for its next item.
    if (waiting === null) await items.return?.();
  }
}
