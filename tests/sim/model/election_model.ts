/** Checks the Spin model of the election: it must pass with all rules, and fail without each of them. Needs `spin` and a C compiler. */
import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";

setDefaultTimeout(900_000);

const MODEL = join(import.meta.dir, "../../../docs/decisions/91_election.pml");
const LOST_RECORD = /assertion violated .*committed/;
const NO_RECOVERY = /acceptance cycle/;
/** The error that Spin must find without each rule. */
const RULES: Readonly<Record<string, RegExp>> = {
  WITHOUT_STAYING_ELIGIBLE: NO_RECOVERY,
  WITHOUT_DURABLE_DOUBT: LOST_RECORD,
  WITHOUT_DOUBT: LOST_RECORD,
  WITHOUT_WAITING_FOR_TWO: LOST_RECORD,
  WITHOUT_BEST_LOG: LOST_RECORD,
  WITHOUT_BEST_UNCLEAN_LOG: /assertion violated (?!.*committed)/,
  WITHOUT_MATCHING: LOST_RECORD,
  WITHOUT_RESIGNING: NO_RECOVERY,
};

const directory = ownFolder("barnabas-model-");
afterAll(() => removeFolder(directory));

function run(...command: string[]): string {
  const { exitCode, stdout, stderr } = Bun.spawnSync(command, { cwd: directory });
  if (exitCode !== 0) throw new Error(`"${command.join(" ")}" has failed: ${stdout}${stderr}`);
  return stdout.toString();
}

/** Searches all states of the model, and returns the report. */
function search(...macros: string[]): string {
  run("spin", ...macros.map((macro) => `-D${macro}`), "-a", MODEL);
  run("cc", macros.length === 0 ? "-O1" : "-O0", "-w", "-o", "pan", "pan.c");
  return run("./pan", "-a", "-m1000000");
}

test("the election loses no record, and the partition recovers without an operator", () => {
  const report = search();
  expect(report).toContain("errors: 0");
  expect(report).not.toMatch(/too small|not completed|out of memory/);
});

test("each rule of the model is in this test", () => {
  expect(Array.from(readFileSync(MODEL, "utf8").matchAll(/^#ifn?def (\w+)/gm), ([, name]) => name)).toEqual(Object.keys(RULES));
});

test.each(Object.entries(RULES))("Spin finds an error %s", (macro, error) => {
  expect(search(macro)).toMatch(error);
});
