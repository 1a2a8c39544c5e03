/** Syncs of segments after a failure. */
import { expect, test } from "bun:test";
import { IoFailed } from "../../../lib/io/mod.ts";
import { openStorage } from "../../../lib/storage/mod.ts";
import type { StoredLog } from "../../../lib/storage/log/partition_log.ts";
import { append, batch, deadline, DIRECTORY, durable, id, logSettings, memory, SETTINGS, testIo } from "../../support/storage/setup.ts";

test("after a failed sync of a segment, no later one succeeds, because it could hide lost data", async () => {
  const disk = memory();
  let failures = 1;
  const open = disk.open.bind(disk);
  disk.open = async (path, options, deadline) => {
    const file = await open(path, options, deadline);
    const sync = file.sync.bind(file);
    file.sync = (deadline) =>
      path.endsWith(".log") && failures-- > 0 ? Promise.reject(new IoFailed("sync", path, "ENOSPC")) : sync(deadline);
    return file;
  };
  const io = testIo(disk);
  const storage = await openStorage(io, SETTINGS, DIRECTORY);
  const log = storage.createLog(id(1), logSettings({})) as StoredLog;
  append(log, batch("one"));
  await durable(log);
  await log.flush();
  await expect(log.syncs.syncFrom(1)).rejects.toThrow("ENOSPC");
  await expect(log.syncs.syncFiles()).rejects.toThrow("ENOSPC");
  expect(await storage.checkpoint().then(() => io.fatals.length)).toBe(1);
  await storage.close(deadline(io));
});
