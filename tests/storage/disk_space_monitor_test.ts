/** The checks of the free disk space that do not depend on writes. */
import { expect, test } from "bun:test";
import type { Io } from "../../lib/io/mod.ts";
import { DiskSpaceMonitor } from "../../lib/storage/disk_space_monitor.ts";
import { DEFAULT_STORAGE_SETTINGS } from "../../lib/storage/settings.ts";
import { settle } from "../broker/handlers/broker_setup.ts";
import { ManualTime } from "../replication/manual_time.ts";
import { timeOnly } from "../replication/partition_setup.ts";

async function startMonitor() {
  const time = new ManualTime();
  const disk = { freeBytes: 1e9, space: () => Promise.resolve({ totalBytes: 1e9, freeBytes: disk.freeBytes }) };
  const { timers, deadlines } = timeOnly(time);
  const io = { timers, deadlines, disk } as unknown as Io;
  const monitor = new DiskSpaceMonitor(io, "/data", { ...DEFAULT_STORAGE_SETTINGS, minFreeBytes: 1e6 }, () => {});
  await monitor.check();
  const isFullAfter = async (ms: number) => {
    time.advance(ms);
    await settle();
    return monitor.isFull;
  };
  return { disk, monitor, isFullAfter };
}

test("DiskSpaceMonitor notices without any writes that another program has filled the disk", async () => {
  const { disk, isFullAfter } = await startMonitor();
  expect(await isFullAfter(10_000)).toBe(false);
  disk.freeBytes = 10;
  expect(await isFullAfter(10_000)).toBe(true);
  disk.freeBytes = 1e9;
  expect(await isFullAfter(1_000)).toBe(false);
});

test("DiskSpaceMonitor checks again one second after a failed write", async () => {
  const { monitor, isFullAfter } = await startMonitor();
  monitor.ranOut();
  expect(await isFullAfter(999)).toBe(true);
  expect(await isFullAfter(1)).toBe(false);
});
