/** Loads the data of a view, and keeps it current while the tab is visible. */
import { useEffect, useRef, useState } from "preact/hooks";

const REFRESH_MS = 5_000;
const RETRY_MS = 2_000;

export interface Loaded<T> {
  /** The latest result. It stays when a refresh fails. Undefined until the first result. */
  readonly data: T | undefined;
  /** The error of the latest attempt. */
  readonly error: Error | undefined;
}

const refreshes = new EventTarget();

/** Loads the data of all views again. Dialogs call this after a change. */
export function refresh(): void {
  refreshes.dispatchEvent(new Event("refresh"));
}

/**
 * Calls `load` now and then repeatedly.
 * @param keys a change of these discards the data and loads it again.
 * @param refreshMs pause between two calls. With null, only `refresh()` loads the data again.
 */
export function useData<T>(
  load: (signal: AbortSignal) => Promise<T>,
  keys: readonly (string | number | boolean | null | undefined)[],
  refreshMs: number | null = REFRESH_MS,
): Loaded<T> {
  const key = JSON.stringify(keys);
  const [state, setState] = useState<Loaded<T> & { key: string | null }>({ key: null, data: undefined, error: undefined });
  const latest = useRef(load);
  latest.current = load;
  useEffect(() => {
    let attempt = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isDue = false;
    const stop = () => {
      attempt.abort();
      clearTimeout(timer);
    };
    const run = async () => {
      stop();
      isDue = false;
      const { signal } = attempt = new AbortController();
      const outcome = await latest.current(signal).then((data) => ({ data, error: undefined }), (error: Error) => ({ error }));
      if (signal.aborted) return;
      setState((old) => ({ key, data: old.key === key ? old.data : undefined, ...outcome }));
      if (refreshMs === null) return;
      timer = setTimeout(() => document.hidden ? isDue = true : run(), outcome.error ? RETRY_MS : refreshMs);
    };
    const resume = () => isDue && !document.hidden && run();
    refreshes.addEventListener("refresh", run);
    document.addEventListener("visibilitychange", resume);
    run();
    return () => {
      stop();
      refreshes.removeEventListener("refresh", run);
      document.removeEventListener("visibilitychange", resume);
    };
  }, [key, refreshMs]);
  return state.key === key ? state : { data: undefined, error: undefined };
}
