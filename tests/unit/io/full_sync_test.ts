import { expect, test } from "bun:test";
import { open } from "node:fs/promises";
import { promisify } from "node:util";
import { createFullSync } from "../../../lib/io/real/disk/full_sync.ts";

/** On Linux, F_GETFD takes the place of F_FULLFSYNC. */
const LINUX = { library: "libc.so.6", errnoSymbol: "__errno_location", command: 1, unsupported: [] };

test("createFullSync() gives each caller the result for its file", async () => {
  const sync = promisify(createFullSync(process.platform === "darwin" ? undefined : LINUX));
  await using file = await open(import.meta.filename);
  const results = [file.fd, -1, file.fd].map((fd) => sync(fd).then(() => "synced", (error) => error.code));
  expect(await Promise.all(results)).toEqual(["synced", "EBADF", "synced"]);
});

test("createFullSync() fails waiting and later calls if its thread fails", async () => {
  const sync = promisify(createFullSync({ ...LINUX, library: "missing-library" }));
  expect(await sync(0).catch(String)).toContain("missing-library");
  expect(await sync(0).catch(String)).toContain("missing-library");
});
