/** Checks that compaction follows `log.cleaner.backoff.ms`, and does not wait for retention. */
import { expect, test } from "bun:test";
import { NodeSettings } from "../../../lib/config/mod.ts";
import { compactionPause } from "../../../lib/node/settings.ts";
import { Maintenance } from "../../../lib/storage/cleanup/maintenance.ts";
import { DEFAULT_STORAGE_SETTINGS } from "../../../lib/storage/mod.ts";
import { memory, testIo } from "../../support/storage/setup.ts";

test("maintenance looks for logs to compact every 15 seconds, and applies a changed pause at once", async () => {
  const config = new NodeSettings();
  const pending = new Map<() => void, number>();
  const io = testIo(memory());
  const after = (ms: number, run: () => void) => (pending.set(run, ms), { cancel: () => void pending.delete(run) });
  let checks = 0;
  const maintenance = new Maintenance({
    io: { ...io, timers: { ...io.timers, after } },
    settings: { ...DEFAULT_STORAGE_SETTINGS, nodeId: 1, compactionPause: compactionPause(config) },
    logs: () => (checks++, []),
    inspected: () => Promise.resolve(),
    checkpoint: () => Promise.resolve(true),
    failed: (error) => expect(error).toBeUndefined(),
  });
  maintenance.start();
  const run = [...pending.keys()].at(-1)!;
  pending.delete(run);
  run();
  await maintenance.idle();
  expect([checks, ...pending.values()]).toEqual([1, 300_000, 15_000]);
  config.override(new Map([["log.cleaner.backoff.ms", "0"]]), new Map());
  expect([...pending.values()]).toEqual([300_000, 100]);
  maintenance.stop();
  expect(pending.size).toBe(0);
});
