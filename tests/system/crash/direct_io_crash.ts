/** The simulated disk has no direct I/O. So this test kills a real process, between the direct and the cached parts of its writes. */
import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { readAll } from "../../support/storage/setup.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { BATCHES, copyRest, openFollower } from "./direct_io_follower.ts";

const root = ownFolder("barnabas-direct-");
afterAll(() => removeFolder(root));

/** Checks that the log has at least `count` batches and that they are intact. Then copies the others. */
async function checkAndComplete(directory: string, count: number): Promise<void> {
  const { io, log, close } = await openFollower(directory);
  try {
    expect(log.offlineReason).toBeNull();
    expect(log.logEndOffset).toBeGreaterThanOrEqual(count);
    expect(Buffer.concat(BATCHES.slice(0, log.logEndOffset)).equals(await readAll(io, log))).toBe(true);
    await copyRest(log);
  } finally {
    await close();
  }
}

test("a follower with direct I/O keeps its durable records after kill -9 at any write", async () => {
  for (let writes = 1;; writes++) {
    const directory = join(root, String(writes));
    const command = [process.execPath, join(import.meta.dir, "direct_io_follower.ts"), directory, String(writes)];
    const { stdout, exitCode, signalCode } = Bun.spawnSync(command, { stderr: "inherit" });
    const count = (word: string) => stdout.toString().split("\n").filter((line) => line === word).length;
    await checkAndComplete(directory, count("durable"));
    await checkAndComplete(directory, BATCHES.length);
    if (signalCode === "SIGKILL") continue;
    expect([exitCode, count("durable")]).toEqual([0, BATCHES.length]);
    expect(count("direct"), `direct writes (the file system of ${root} must support them)`).toBe(3);
    return;
  }
}, 60_000);
