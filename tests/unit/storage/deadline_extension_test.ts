import { expect, test } from "bun:test";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { DeadlineExtension } from "../../../lib/storage/deadline_extension.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";

/** Starts an operation that hangs, with a time limit of one second. */
function hanging(probe: () => boolean) {
  const time = new ManualTime();
  const io = { ...createMemoryIo({ onFatal: () => {} }), clock: time, deadlines: time.deadlines };
  const extension = new DeadlineExtension(io, { probe, probeMs: 300 });
  const { deadlines } = extension.io;
  const failed = deadlines.guard(deadlines.in("test", 1_000), "the disk", new Promise(() => {})).catch(() => true);
  const hasFailedAfter = (ms: number) => {
    time.advance(ms);
    return Promise.race([failed, new Promise((resolve) => setImmediate(() => resolve(false)))]);
  };
  return { extension, hasFailedAfter };
}

test("DeadlineExtension extends a deadline until one time limit after its end", async () => {
  const { extension, hasFailedAfter } = hanging(() => false);
  extension.set(true);
  expect(await hasFailedAfter(60_500)).toBe(false);
  extension.set(false);
  expect([await hasFailedAfter(990), await hasFailedAfter(30)]).toEqual([false, true]);
});

test("DeadlineExtension tests the disk once before a deadline passes while the WAL is idle", async () => {
  let probes = 0;
  const { hasFailedAfter } = hanging(() => ++probes > 0);
  expect([await hasFailedAfter(1_290), await hasFailedAfter(40), probes]).toEqual([false, true, 1]);
});
