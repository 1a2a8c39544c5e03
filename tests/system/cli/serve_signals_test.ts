/** How `serve` reacts to stop signals. */
import { afterAll, expect, test } from "bun:test";
import { linesUntil } from "../../support/lines.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { start } from "../../support/cli/program.ts";

const folder = ownFolder("barnabas-signals-");
afterAll(() => removeFolder(folder));

test("serve stops in order if two signals arrive together, as with Ctrl-C for npm start", async () => {
  const broker = start(["serve", "--listen", "127.0.0.1:0", "--admin", "none"], {}, "ignore", folder);
  expect((await linesUntil(broker.stdout, /Barnabas is ready/)).found).toBe(true);
  // The paused process gets both signals at once when it continues.
  for (const signal of ["SIGSTOP", "SIGINT", "SIGTERM", "SIGCONT"] as const) broker.kill(signal);
  expect(await broker.exited).toBe(0);
}, 60_000);
