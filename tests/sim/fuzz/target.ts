/** A fuzz target: generates inputs and checks them. */
import type { Draws } from "../../../lib/sim/random.ts";

/** One input. `about` describes how to use the bytes: for example the message name and version, the codec, or a random seed. */
export interface Input {
  readonly about: Readonly<Record<string, string | number>>;
  readonly bytes: Uint8Array;
}

export interface Target {
  readonly name: string;
  /** Number of inputs that `npm test` checks. */
  readonly inputsInTest: number;
  /** Maximum memory per input. Default 64 MiB. Checked only in separate processes. */
  readonly memoryBytesMax?: number;
  /** Set if the target cannot run on this machine. */
  readonly skipReason?: string;
  /** Generates an input from random values only. */
  generate(draws: Draws): Input;
  /** Checks one input. @throws on a failure. Returns a promise only if necessary, because promises are slow. */
  check(input: Input): void | Promise<void>;
  /** Returns smaller inputs, the smallest first. Default: fewer and simpler bytes. */
  smaller?(input: Input): Iterable<Input>;
  /** Called once before the first check. */
  open?(): Promise<void>;
  /** Called once after the last check. @throws as `check`. */
  close?(): Promise<void>;
}

/** A failed assertion. */
export class Finding extends Error {
  override readonly name = "Finding";
}

/** @throws {Finding} */
export function must(holds: boolean, otherwise: string | (() => string)): asserts holds {
  if (!holds) throw new Finding(typeof otherwise === "string" ? otherwise : otherwise());
}
