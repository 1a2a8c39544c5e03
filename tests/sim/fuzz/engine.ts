/** Checks generated inputs of a target one after the other. An input depends only on the seed, the target and its index. */
import { Draws } from "../../../lib/sim/random.ts";
import { failureOf, shrink } from "./shrink.ts";
import type { Input, Target } from "./target.ts";

export interface FuzzFinding {
  readonly target: string;
  readonly seed: number;
  readonly index: number;
  readonly failure: Error;
  /** The input after shrinking. */
  readonly input: Input;
}

export interface FuzzRun {
  readonly inputs: number;
  readonly finding: FuzzFinding | null;
}

export interface FuzzRange {
  readonly seed: number;
  /** Index of the first input. Default 0. */
  readonly from?: number;
  /** Maximum number of inputs. */
  readonly count: number;
  /** Called regularly. Returning true ends the run. */
  isOver?(inputs: number): boolean;
  /** Called before each input, so that the parent process knows which input hangs. */
  onInput?(index: number): void;
  /** Called once when a finding is about to be shrunk. */
  onShrink?(): void;
  /** Called during shrinking. Returning true stops it. */
  isShrinkOver?(): boolean;
}

/** Inputs between two calls of `isOver`. */
const INPUTS_PER_CHECK = 16;

export const inputOf = (target: Target, seed: number, index: number): Input => target.generate(new Draws(seed, `${target.name}/${index}`));

/** Runs the target, which must be open, until the first finding. */
export async function fuzz(
  target: Target,
  { seed, from = 0, count, isOver, onInput, onShrink, isShrinkOver }: FuzzRange,
): Promise<FuzzRun> {
  let inputs = 0;
  for (let index = from; index < from + count; index++) {
    if (inputs % INPUTS_PER_CHECK === 0 && isOver?.(inputs) === true) break;
    onInput?.(index);
    const input = inputOf(target, seed, index);
    inputs++;
    try {
      const pending = target.check(input);
      if (pending !== undefined) await pending;
    } catch (error) {
      const failure = error instanceof Error ? error : new Error(String(error));
      onShrink?.();
      const small = await shrink(target, input, failure, isShrinkOver);
      return { inputs, finding: { target: target.name, seed, index, failure: await failureOf(target, small) ?? failure, input: small } };
    }
  }
  return { inputs, finding: null };
}
