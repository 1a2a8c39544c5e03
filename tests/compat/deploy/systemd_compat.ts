/** Checks the systemd unit with `systemd-analyze`. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { run } from "../../support/processes/process.ts";

const project = resolve(import.meta.dir, "../../..");
const analyse = Bun.which("systemd-analyze");
if (analyse === null) console.log("deploy/barnabas.service as systemd sees it: skipped: systemd-analyze is not installed");

describe.skipIf(analyse === null)("deploy/barnabas.service as systemd sees it", () => {
  let unit = "";
  beforeAll(async () => {
    unit = join(await mkdtemp(join(tmpdir(), "barnabas-unit-")), "barnabas.service");
    const text = await readFile(join(project, "deploy/barnabas.service"), "utf8");
    // The executable of the unit must exist.
    await writeFile(unit, text.replace(/^ExecStart=\S+/m, "ExecStart=/bin/true"));
  });
  afterAll(() => rm(dirname(unit), { recursive: true, force: true }));

  test("is a valid systemd unit", async () => {
    const { exitCode, stderr } = await run([analyse!, "verify", "--man=no", unit]);
    expect([exitCode, stderr.split("\n").filter((line) => line.includes("barnabas.service"))]).toEqual([0, []]);
  });
  test("restricts access to the system", async () => {
    const { stdout, stderr } = await run([analyse!, "security", "--offline=true", "--no-pager", unit]);
    const exposure = /Overall exposure level for \S+: ([\d.]+)/.exec(stdout)?.[1];
    // Versions before 250 cannot analyze a single file.
    if (exposure === undefined) expect(stderr).toMatch(/offline/);
    else expect(Number(exposure)).toBeLessThan(3);
  });
});
