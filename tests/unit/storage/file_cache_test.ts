/** The cache of open segment and index files. */
import { expect, test } from "bun:test";
import { FileCache } from "../../../lib/storage/directory/file_cache.ts";
import { testIo } from "../../support/storage/setup.ts";

test("FileCache returns to its limit after more files were in use at the same time", async () => {
  const files = new FileCache(testIo(), 4, () => {});
  await Promise.all(Array.from({ length: 20 }, (_, number) => files.use(`/${number}`, "create", () => Promise.resolve())));
  expect(files.size).toBe(4);
  await files.close();
});
