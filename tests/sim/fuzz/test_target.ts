/** Declares the tests of one target: all inputs of past findings, and a fixed number of generated ones. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { basename } from "node:path";
import { corpusOf, readInput } from "./corpus.ts";
import { fuzz } from "./engine.ts";
import type { Target } from "./target.ts";

const SEED = 1;

export function testTarget(target: Target): void {
  beforeAll(() => target.open?.());
  afterAll(() => target.close?.());

  for (const path of corpusOf(target.name)) {
    test(`handles ${basename(path)}, a past finding`, async () => {
      await target.check(readInput(path));
    }, 60_000);
  }

  test(`handles ${target.inputsInTest} inputs`, async () => {
    const { inputs, finding } = await fuzz(target, { seed: SEED, count: target.inputsInTest });
    if (finding !== null) {
      throw new Error(`Input ${finding.index} of seed ${SEED}: ${Bun.inspect(finding.input)}`, { cause: finding.failure });
    }
    expect(inputs).toBe(target.inputsInTest);
  }, 60_000);
}
