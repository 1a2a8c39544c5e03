/** Limits how long an operation waits for optional data from other nodes. */
import { type Deadline, type Io, narrow } from "../../io/mod.ts";

const WAIT_MS = 1_000;

/** Returns a shorter deadline for a request to another node: half of the remaining time, capped at `WAIT_MS`. */
export function shortWait({ clock }: Io, deadline: Deadline): Deadline {
  const now = clock.mono();
  return narrow(deadline, "admin.askNode", now, Math.min(WAIT_MS, (deadline.at - now) / 2));
}
