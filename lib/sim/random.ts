/**
 * Deterministic random numbers, derived from the seed of a run. Each use has its own named stream, such as `"net/2>3"` or `"disk/1/torn"`.
 * The streams are independent, so removing one fault from a plan changes the rest of the run very little.
 */
import type { Random } from "../io/mod.ts";

/** A source of random numbers. Two objects with the same seed and the same stream name return the same numbers. */
export class Draws implements Random {
  #a: number;
  #b: number;
  #c: number;
  #counter = 1;

  /** @param seed a non-negative safe integer. */
  constructor(seed: number, stream: string) {
    const name = fnv1a(stream);
    this.#a = seed >>> 0;
    this.#b = Math.floor(seed / 0x1_0000_0000) ^ name;
    this.#c = name;
    for (let round = 0; round < 12; round++) this.#next();
  }

  /** Returns a random number in [0, 1). */
  float(): number {
    return this.#next() / 0x1_0000_0000;
  }

  /** Returns a random integer in [0, count). */
  below(count: number): number {
    return Math.floor(this.float() * count);
  }

  /** Returns a random number in [low, high). */
  between(low: number, high: number): number {
    return low + this.float() * (high - low);
  }

  /** Returns true with the probability `share`, for example 0.2. */
  chance(share: number): boolean {
    return this.float() < share;
  }

  pick<T>(list: readonly T[]): T {
    return list[this.below(list.length)]!;
  }

  /** Returns a random value from `low` to `high` that is usually near `low`. Used for rates and sizes that span orders of magnitude. */
  skewed(low: number, high: number): number {
    return low * (high / low) ** (this.float() ** 2);
  }

  bytes(length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    for (let at = 0; at < length; at++) bytes[at] = this.#next() >>> 24;
    return bytes;
  }

  /** Returns the next 32 random bits from the generator sfc32, which passes the statistical tests of PractRand. */
  #next(): number {
    const sum = (this.#a + this.#b + this.#counter) | 0;
    this.#counter = (this.#counter + 1) | 0;
    this.#a = this.#b ^ (this.#b >>> 9);
    this.#b = (this.#c + (this.#c << 3)) | 0;
    this.#c = ((this.#c << 21) | (this.#c >>> 11)) + sum | 0;
    return sum >>> 0;
  }
}

function fnv1a(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash | 0;
}
