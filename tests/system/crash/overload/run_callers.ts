/**
 * `bun run_callers.ts TARGET SECONDS NAME…`: runs callers against a target, which is given as JSON, until the time is up and the input has ended. Prints what the floods have
 * achieved. A process of its own, so that the callers do not delay the clients whose waits the test measures.
 */
import { HTTP_CALLERS } from "./http_callers.ts";
import { floods, LOGGED_IN_CALLERS, OTHER_CALLERS, start } from "./kafka_callers.ts";
import { ORDINARY_USE } from "./ordinary_use.ts";
import { type Caller, failures } from "./target.ts";
import { lasts } from "../../../support/wait.ts";

export const CALLERS: Readonly<Record<string, Caller>> = { ...LOGGED_IN_CALLERS, ...OTHER_CALLERS, ...HTTP_CALLERS, ...ORDINARY_USE };
export const isFlood = (name: string): boolean => name.startsWith("flood");

if (import.meta.main) {
  const [target, seconds, ...names] = process.argv.slice(2);
  const stop = new AbortController();
  // A caller that fails ends the process with an error.
  const run = (name: string) => void CALLERS[name]!(JSON.parse(target!), stop.signal);
  const isEarly = (name: string) => name in LOGGED_IN_CALLERS;
  names.filter(isEarly).forEach(run);
  if (start.missing > 0) await start.promise;
  names.filter((name) => !isEarly(name)).forEach(run);
  await Promise.all([lasts(Number(seconds) * 1000), Bun.stdin.text()]);
  stop.abort();
  console.log(JSON.stringify({ ...floods, failures: Object.fromEntries(failures) }));
  process.exit(0);
}
