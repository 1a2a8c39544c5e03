/** Tests the fuzzer with targets that contain every detectable kind of bug: each is found, and its input is saved and fails again. */
import { afterAll, describe, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readInput } from "./corpus.ts";
import { PLANTED, WRONG } from "./planted_run.ts";
import { readProgress, type Report } from "./watched.ts";

const folder = mkdtempSync(join(tmpdir(), "barnabas-watched-"));
afterAll(() => rmSync(folder, { recursive: true }));

/** More than enough inputs: about every hundredth triggers the bug. */
const INPUTS = 500;
const HANGS = ["loops", "waits", "forgets"];

/** Expected failure message of each target. */
const MESSAGES: Readonly<Record<string, RegExp>> = {
  loops: /^The input hangs: not finished within 2000 ms$/,
  waits: /^The input hangs: not finished within 2000 ms$/,
  forgets: /^The input hangs: not finished within 2000 ms$/,
  hoards: /^The process uses more than \d+ bytes of memory$/,
  reserves: /^Finding: A buffer of 200 MiB was allocated, but only 64 MiB are allowed/,
  swells: /^Finding: The input used 2\d\d MiB of memory, but only 64 MiB are allowed/,
  throws: /^TypeError: /,
  rejects: /^RangeError: planted rejection/,
  rejects_unseen: /^RangeError: planted unhandled rejection/,
  throws_later: /^RangeError: planted late error/,
  exits: /^The process ended with 0, before it wrote its report/,
  exits_failing: /^The process ended with 3, before it wrote its report/,
  is_killed: /^The process ended with SIGKILL, before it wrote its report/,
  recurses: /^RangeError: Maximum call stack size exceeded/,
};
/** The error occurs after the input that caused it. */
const DELAYED = ["throws_later"];
/** Needs memory statistics that only Linux provides. */
const LINUX = ["hoards", "swells"];

function started(args: readonly string[]) {
  const command = [process.execPath, join(import.meta.dir, "planted_run.ts"), ...args];
  return Bun.spawn(command, { env: { ...process.env, TMPDIR: folder }, stdout: "pipe", stderr: "inherit", stdin: "ignore" });
}

async function fuzzer(...args: readonly string[]): Promise<{ readonly out: string; readonly code: number }> {
  const child = started(args);
  return { out: (await new Response(child.stdout).text()).trimEnd(), code: await child.exited };
}

const runFolders = (): readonly string[] => readdirSync(join(folder, "barnabas-fuzz")).filter((name) => name.startsWith("run-"));

/** Waits until the child process stays at the same input. */
async function untilHanging(): Promise<void> {
  let last = -1;
  for (let times = 0; times < 200;) {
    await new Promise((resolve) => setImmediate(resolve));
    const [name] = runFolders();
    const progress = name === undefined ? null : join(folder, "barnabas-fuzz", name, "progress");
    // The folder exists before the file, and the file before its content.
    if (progress === null || !existsSync(progress) || statSync(progress).size === 0) continue;
    const { index } = readProgress(progress);
    times = index === last && index >= 0 ? times + 1 : 0;
    last = index;
  }
}

describe("the fuzzer finds a target that", () => {
  test("is tested here", () => expect(Object.keys(MESSAGES)).toEqual(PLANTED.map(({ name }) => name)));

  for (const [target, message] of Object.entries(MESSAGES)) {
    if (process.platform !== "linux" && LINUX.includes(target)) continue;
    test.concurrent(target, async () => {
      // Generous limits for a loaded machine, except for targets that hang.
      const limits = ["--hangs-ms", HANGS.includes(target) ? "2000" : "50000", "--memory-mib", "600"];
      const { out, code } = await fuzzer(...limits, "--target", target, "--inputs", String(INPUTS), "--seed", "1", "--json");
      expect(code).toBe(1);
      const { finding, inputs } = JSON.parse(out) as Report;
      expect(finding!.failure).toMatch(message);
      expect(inputs).toBe(finding!.index + 1);
      // Earlier inputs passed.
      expect(inputs).toBeGreaterThan(2);
      const isDelayed = DELAYED.includes(target);
      expect(finding!.alone).toBe(!isDelayed);
      if (isDelayed) return;
      expect(readInput(finding!.file!).bytes).toContain(WRONG);
      expect(await fuzzer(...limits, "--input", finding!.file!)).toEqual({ out: expect.stringMatching(message), code: 1 });
    }, 60_000);
  }

  test("leaves no files of its processes", () => expect(runFolders()).toEqual([]));

  test("stops at once on SIGTERM, with its child process, even if an input hangs", async () => {
    const child = started(["--target", "loops", "--seconds", "1000", "--seed", "1"]);
    const message = child.stdout.getReader();
    await message.read();
    await untilHanging();
    child.kill("SIGTERM");
    expect(await child.exited).toBe(0);
    // The output may arrive in several chunks.
    let rest = "";
    for (let piece = await message.read(); !piece.done; piece = await message.read()) rest += new TextDecoder().decode(piece.value);
    expect(rest).toContain("Stopped early");
    expect(runFolders()).toEqual([]);
  }, 60_000);
});
