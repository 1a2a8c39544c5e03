/** The time limit for other nodes in operations that can also respond without them. */
import { type Deadline, type Io, narrow } from "../../io/mod.ts";

const WAIT_MS = 1_000;

/** Returns a deadline that leaves at least half of the request's remaining time for the response. */
export function shortWait({ clock }: Io, deadline: Deadline): Deadline {
  const now = clock.mono();
  return narrow(deadline, "admin.askNode", now, Math.min(WAIT_MS, (deadline.at - now) / 2));
}
