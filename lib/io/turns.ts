/** Pauses, and lets long work give the event loop a turn between its steps (decision 31). */
import type { Io } from "./io.ts";

/** Resolves in a later turn of the event loop, after pending I/O callbacks. */
export const nextTurn = (io: Pick<Io, "timers">): Promise<void> => new Promise((resolve) => io.timers.soon(resolve));

/** Resolves after at least `delayMs`, and keeps the process alive until then. */
export const sleep = (timers: Io["timers"], delayMs: number): Promise<void> => new Promise((resolve) => timers.after(delayMs, resolve));
