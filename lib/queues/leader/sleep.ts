/** The pause between two attempts. */
import type { Services } from "../../broker/mod.ts";

export const sleep = ({ io }: Services, ms: number): Promise<void> =>
  new Promise((resolve) => io.deadlines.wake(io.deadlines.in("share.pause", ms), resolve));
