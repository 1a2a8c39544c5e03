/** Runs all scripts in `tests/unit/raft/scenarios`. Set `REWRITE=1` to update the transcripts, and review the diff. */
import { expect, test } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { play } from "./scenario.ts";

const folder = new URL("./scenarios/", import.meta.url).pathname;

for (const file of readdirSync(folder).filter((name) => name.endsWith(".txt")).sort()) {
  test(`Raft produces the transcript of ${file}`, () => {
    const path = folder + file;
    const script = readFileSync(path, "utf8");
    const transcript = play(script);
    if (process.env["REWRITE"] === "1") writeFileSync(path, transcript);
    else expect(transcript).toBe(script);
  });
}
