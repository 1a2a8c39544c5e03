/** Runs a fixed number of inputs for every target, and all inputs of past findings. For new random inputs: `bun tests/sim/fuzz/run.ts`. */
import { describe, expect, test } from "bun:test";
import { fuzz, inputOf } from "./engine.ts";
import { shrink } from "./shrink.ts";
import { type Input, must, type Target } from "./target.ts";
import { chains } from "./targets/chains.ts";
import { TARGETS } from "./targets/mod.ts";
import { testTarget } from "./test_target.ts";

// `chains_compat.ts` runs the target that needs OpenSSL.
for (const target of TARGETS.filter((one) => one !== chains)) describe(target.name, () => testTarget(target));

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
