/** Shrinks the input of a finding: tries smaller inputs while they fail in the same way. */
import type { Input, Target } from "./target.ts";
import { spliced } from "./mutate.ts";

/** Maximum number of checks per shrink. */
const CHECKS_MAX = 3_000;

/** Returns the error that the input causes, or null. */
export async function failureOf(target: Target, input: Input): Promise<Error | null> {
  try {
    await target.check(input);
    return null;
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error));
  }
}

/** Returns the error message without numbers and quoted values, to compare failures. */
const kindOf = (error: Error): string => `${error.name}: ${error.message.replace(/\d+|"[^"]*"/g, "#").slice(0, 60)}`;

/** Returns the smallest input found with the same failure. @param isEnough called before each check; true stops shrinking. */
export async function shrink(target: Target, input: Input, failure: Error, isEnough: () => boolean = () => false): Promise<Input> {
  const kind = kindOf(failure);
  const smaller = target.smaller?.bind(target) ?? fewerBytes;
  let best = input;
  let checks = 0;
  for (let progress = true; progress;) {
    progress = false;
    for (const candidate of smaller(best)) {
      if (++checks > CHECKS_MAX || isEnough()) return best;
      const current = await failureOf(target, candidate);
      if (current === null || kindOf(current) !== kind) continue;
      best = candidate;
      progress = true;
      break;
    }
  }
  return best;
}

/** Returns smaller inputs: without a half, a quarter, … down to one byte, then with bytes replaced by zero. */
export function* fewerBytes({ about, bytes }: Input): Iterable<Input> {
  for (let length = bytes.length; length >= 1; length = Math.floor(length / 2)) {
    for (let at = 0; at + length <= bytes.length; at += length) {
      yield { about, bytes: spliced(bytes, at, length, new Uint8Array(0)) };
    }
  }
  for (let at = 0; at < bytes.length; at++) if (bytes[at] !== 0) yield { about, bytes: bytes.with(at, 0) };
}
