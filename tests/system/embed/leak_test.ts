/** Checks that closed brokers release all resources. `.ci/run` runs the same script with 1,000 rounds. */
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { join } from "node:path";
import { leaks, type Left } from "./rounds.ts";

setDefaultTimeout(60_000);

async function rounds(...args: readonly string[]): Promise<readonly Left[]> {
  const child = Bun.spawn([process.execPath, join(import.meta.dir, "rounds.ts"), ...args], { stdout: "pipe", stderr: "inherit" });
  const [text, code] = await Promise.all([new Response(child.stdout).text(), child.exited]);
  expect(code).toBe(0);
  return JSON.parse(text.trim().split("\n")[0]!) as readonly Left[];
}

describe("closed brokers leave no resources behind", () => {
  for (const storage of ["memory", "disk"]) {
    test(`with storage ${storage}`, async () => {
      expect(leaks(await rounds("15", storage))).toEqual([]);
    });
  }

  test("one leaked timer, file, listener or object per round is detected", async () => {
    const planted = ["timer", "file", "listener", "object"];
    const found = await Promise.all(planted.map(async (what) => leaks(await rounds("15", "memory", what)).length > 0));
    expect(planted.filter((_, at) => !found[at])).toEqual([]);
  });

  test("growing memory is detected", () => {
    const seen = Array.from({ length: 10 }, (_, at) => ({
      rounds: (at + 1) * 100,
      fileDescriptors: 9,
      held: 300,
      objects: 50_000,
      residentBytes: (80 + at * 10) * 2 ** 20,
    }));
    expect(leaks(seen)).toEqual([expect.stringContaining("resident")]);
  });
});
