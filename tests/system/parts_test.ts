/** The runner of `.ci/run` and `npm run bench`, with small shell commands. */
import { expect, test } from "bun:test";
import type { Part } from "../../scripts/parts/part.ts";
import { main } from "../../scripts/parts/run.ts";

const part = (name: string, command: string, more: Partial<Part> = {}): Part => ({ name, about: "", command, limitMinutes: 1, ...more });

async function run(table: readonly Part[], ...args: string[]) {
  let text = "";
  const code = await main("ci", table, args, { env: { COLOUR: "red" }, write: (more) => text += more });
  return { code, text, totals: text.trimEnd().split("\n").at(-1), begun: Array.from(text.matchAll(/^══ ([\w-]+)/gm), ([, name]) => name) };
}

test("adds up checks, summaries of bun test and lines of totals, and only the last line has the form of totals", async () => {
  const { code, text, totals } = await run([
    part("check", 'test "$COLOUR" = red'),
    part("bun", "printf ' 7 pass\\n 2 skip\\n 0 fail\\n' >&2", { hasTests: true, lane: "idle" }),
    part("own", "echo '4 passed, 0 failed, 1 skipped'", { hasTests: true, lane: "second" }),
  ]);
  expect([code, totals]).toEqual([0, "12 passed, 0 failed, 3 skipped"]);
  expect(text.match(/^\d+ passed/gm)).toHaveLength(1);
});

test.each([
  ["exit code 3", part("bad", "exit 3")],
  ["exit code 1", part("bad", "echo ' 0 pass'; exit 1", { hasTests: true })],
  ["it ran no tests", part("bad", "true", { hasTests: true })],
  ["tests failed", part("bad", "echo ' 1 fail'", { hasTests: true })],
  ["it reached its time limit", part("bad", "tail -f /dev/null; true", { limitMinutes: 0.005 })],
])('a part fails with "%s", and the next one still runs', async (problem, bad) => {
  const { code, text, totals } = await run([bad, part("good", "true")]);
  expect([code, totals]).toEqual([1, "1 passed, 1 failed, 0 skipped"]);
  expect(text).toContain(`── bad FAILED: ${problem}\n`);
});

const TABLE = [
  part("build", "true"),
  part("lint", "true"),
  part("crash", "true", { needs: ["build"], lane: "second" }),
  part("release", "true", { isLong: true, isAlone: true }),
];

test("a name chooses a part and those that it needs, and --long adds the long ones", async () => {
  expect((await run(TABLE, "crash")).begun).toEqual(["build", "crash"]);
  expect((await run(TABLE, "release")).begun).toEqual(["release"]);
  expect((await run(TABLE)).begun).toEqual(["build", "lint", "crash"]);
  expect((await run(TABLE, "--long")).begun).toEqual(["build", "lint", "crash", "release"]);
});

test("a part is skipped if a part that it needs has failed", async () => {
  const { text, totals } = await run([part("build", "false"), ...TABLE.slice(1)], "crash");
  expect(totals).toBe("0 passed, 1 failed, 1 skipped");
  expect(text).toContain('skipped: it needs "build", which did not succeed');
});

test("--list, a wrong name and a wrong option run nothing", async () => {
  expect(await run(TABLE, "--list")).toMatchObject({ code: 0, begun: [], text: expect.stringMatching(/^release .*only with --long/m) });
  expect(await run(TABLE, "lint", "crush")).toMatchObject({ code: 64, begun: [], text: expect.stringContaining('did you mean "crash"?') });
  expect(await run(TABLE, "--fast")).toMatchObject({ code: 64, begun: [], text: expect.stringContaining('"ci --list" shows the names') });
});
