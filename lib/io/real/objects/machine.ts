/** The parts of the machine that an object store uses. */
import type { Io } from "../../io.ts";

export interface Machine extends Pick<Io, "clock" | "timers" | "deadlines"> {
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Reports bytes that were read into new buffers, so that garbage is collected in time. */
  received(byteLength: number): void;
}
