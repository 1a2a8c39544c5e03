/** Logs when storage becomes unavailable and when it recovers. `/readyz` shows only the current state. */
import type { Clock } from "../io/mod.ts";
import type { StorageLog } from "./settings.ts";
import type { StorageHealth } from "./types.ts";

/** Returns a listener for `onHealth`. Ignores the state "failed": the code that stops the node logs the reason. */
export function healthLog(clock: Clock, log: StorageLog): (health: StorageHealth) => void {
  let logged: StorageHealth["state"] = "ok";
  let since = 0;
  return ({ state, reason }) => {
    if (state === logged || state === "failed") return;
    if (state === "ok") log("info", "Storage has recovered", { was: logged, ms: Math.round(clock.mono() - since) });
    else log("warn", `Storage is ${state}`, { reason });
    if (logged === "ok") since = clock.mono();
    logged = state;
  };
}

/**
 * Describes why the storage of `directory` is not healthy. Null if it is.
 * @param failure the error that stopped all commits, if there was one.
 */
export function reasonOf(state: StorageHealth["state"], directory: string, failure: Error | null): string | null {
  switch (state) {
    case "ok":
      return null;
    case "full":
      return `"${directory}" is nearly full`;
    case "stalled":
      return `The disk under "${directory}" does not finish a sync`;
    case "failed":
      return failure?.message ?? null;
  }
}
