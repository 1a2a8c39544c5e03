/** Tests that failed tests leave no processes or files behind. */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ownFolder, processesIn, removeFolder } from "../support/own_folder.ts";

const scratch = mkdtempSync(join(tmpdir(), "barnabas-own-"));
afterAll(() => rmSync(scratch, { recursive: true }));

/** Only Linux shows which processes use a folder. */
const linuxTest = process.platform === "linux" ? test : () => {};

linuxTest("removeFolder() kills all processes that use the folder, even suspended ones, and removes it", async () => {
  const folder = ownFolder("barnabas-own-");
  const inside = Bun.spawn(["sleep", "1000"], { cwd: folder });
  const outside = Bun.spawn(["sleep", "1000"], { stderr: Bun.file(join(folder, "stderr.log")) });
  const other = Bun.spawn(["sleep", "1000"]);
  process.kill(inside.pid, "SIGSTOP");
  expect([...processesIn(folder)].sort()).toEqual([inside.pid, outside.pid].sort());
  removeFolder(folder);
  expect([await inside.exited, await outside.exited]).toEqual([137, 137]);
  expect(existsSync(folder)).toBe(false);
  expect(processesIn(folder)).toEqual([]);
  expect(other.exitCode).toBe(null);
  other.kill("SIGKILL");
  await other.exited;
});

/** Runs a test file whose test starts a process and then ends with the code `ending`. Checks that nothing is left. */
async function checkNothingLeft(ending: string, timeoutMs: number, signal: NodeJS.Signals | null): Promise<void> {
  const file = join(scratch, "ends_test.ts");
  writeFileSync(
    file,
    `import { afterAll, test } from "bun:test";
import { ownFolder, removeFolder } from ${JSON.stringify(join(import.meta.dir, "../support/own_folder.ts"))};
const folder = ownFolder("in-");
afterAll(() => removeFolder(folder));
test("example", async () => {
  const child = Bun.spawn(["sleep", "1000"], { cwd: folder });
  console.log("PID " + child.pid);
  ${ending}
}, ${timeoutMs});
`,
  );
  const command = [process.execPath, "test", file];
  const child = Bun.spawn(command, { cwd: scratch, env: { ...process.env, TMPDIR: scratch }, stdout: "pipe", stderr: "ignore" });
  let output = "";
  for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
    output += text;
    if (signal !== null && /PID \d+\n/.test(output)) child.kill(signal);
  }
  expect(await child.exited).not.toBe(0);
  const pid = Number(/PID (\d+)/.exec(output)?.[1]);
  expect(pid).toBeGreaterThan(1);
  expect(existsSync(`/proc/${pid}/cwd`)).toBe(false);
  expect(readdirSync(scratch).filter((name) => name.startsWith("in-"))).toEqual([]);
}

linuxTest("a test that fails, times out or is interrupted leaves nothing behind", async () => {
  await checkNothingLeft(`throw new Error("test failure");`, 50_000, null);
  await checkNothingLeft(`await new Promise(() => setInterval(() => {}, 1_000));`, 100, null);
  await checkNothingLeft(`await new Promise(() => setInterval(() => {}, 1_000));`, 50_000, "SIGTERM");
}, 60_000);
