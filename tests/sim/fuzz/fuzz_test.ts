/** Runs a fixed number of inputs for every target, and all inputs of past findings. For new random inputs: `bun tests/sim/fuzz/run.ts`. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { basename } from "node:path";
import { corpusOf, readInput } from "./corpus.ts";
import { fuzz, inputOf } from "./engine.ts";
import { shrink } from "./shrink.ts";
import { type Input, must, type Target } from "./target.ts";
import { TARGETS } from "./targets/mod.ts";

const SEED = 1;

for (const target of TARGETS) {
  if (target.skipReason !== undefined) {
    test.skip(`${target.name}: ${target.skipReason}`, () => {});
    continue;
  }
  describe(target.name, () => {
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
  });
}

describe("fuzz()", () => {
  /** Fails for every input that contains a 7. */
  const planted: Target = {
    name: "planted",
    inputsInTest: 0,
    generate: (draws) => ({ about: {}, bytes: draws.bytes(40) }),
    check: ({ bytes }: Input) => must(!bytes.includes(7), `byte ${bytes.indexOf(7)} is a 7`),
  };

  test("always finds the same failure for a seed, and shrinks the input", async () => {
    const first = await fuzz(planted, { seed: 3, count: 1000 });
    const second = await fuzz(planted, { seed: 3, count: 1000 });
    expect(first.finding).toMatchObject({ target: "planted", input: { bytes: Uint8Array.of(7) } });
    expect(second).toEqual(first);
    expect(inputOf(planted, 3, first.finding!.index).bytes).toContain(7);
  });

  test("does not change the failure while shrinking", async () => {
    const other: Target = { ...planted, check: ({ bytes }) => must(bytes.length > 5, bytes.length === 0 ? "nothing" : "too short") };
    const failure = new Error("too short");
    failure.name = "Finding";
    expect((await shrink(other, { about: {}, bytes: Uint8Array.of(1, 2, 3) }, failure)).bytes).toEqual(Uint8Array.of(0));
  });
});
