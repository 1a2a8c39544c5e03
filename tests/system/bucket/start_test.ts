/** The start of nodes with a store that is busy. */
import { expect, spyOn, test } from "bun:test";
import { readdirSync } from "node:fs";
import { IoFailed } from "../../../lib/io/mod.ts";
import { DirectoryStore } from "../../../lib/io/real/objects/directory.ts";
import { useBuckets } from "./clusters.ts";

const newBucket = useBuckets();

test("nodes start with a store that refuses each write that follows another one of the same key, and leave one object each", async () => {
  const bucket = newBucket();
  const justWritten = new Set<string>();
  const limited = <T>(write: (...args: Parameters<DirectoryStore["put"]>) => Promise<T>) =>
    function (this: DirectoryStore, ...args: Parameters<DirectoryStore["put"]>) {
      if (justWritten.delete(args[0])) return Promise.reject(new IoFailed("write to", bucket.url, "EAGAIN"));
      justWritten.add(args[0]);
      return write.apply(this, args);
    };
  const { put, create } = DirectoryStore.prototype;
  using _puts = spyOn(DirectoryStore.prototype, "put").mockImplementation(limited(put));
  using _creates = spyOn(DirectoryStore.prototype, "create").mockImplementation(limited(create));
  await using cluster = await bucket.start({}, { nodes: 3 });
  await cluster.stop(1);
  await cluster.start(1);
  expect(readdirSync(bucket.folder).filter((name) => name.startsWith("probe")).sort()).toEqual(["probe-1", "probe-2", "probe-3"]);
});

test("a node does not start with a store that ignores conditions, or that denies access", async () => {
  using creates = spyOn(DirectoryStore.prototype, "create").mockResolvedValue(true);
  await expect(newBucket().start()).rejects.toThrow("ignores conditional writes");
  creates.mockClear().mockImplementation(() => Promise.reject(new IoFailed("write to", "bucket", "EACCES")));
  await expect(newBucket().start()).rejects.toThrow("EACCES");
  expect(creates).toHaveBeenCalledTimes(1);
});
