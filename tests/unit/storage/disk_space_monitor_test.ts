/** When the free disk space is checked, and how much of it stays free. */
import { expect, test } from "bun:test";
import type { Io } from "../../../lib/io/mod.ts";
import { DiskSpaceMonitor } from "../../../lib/storage/directory/disk_space_monitor.ts";
import { DEFAULT_STORAGE_SETTINGS } from "../../../lib/storage/settings.ts";
import { settle } from "../broker/handlers/broker_setup.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";
import { timeOnly } from "../../support/replication/partition_setup.ts";

const MIB = 1024 * 1024;

async function startMonitor(totalBytes = 1e9, minFreeBytes: number | null = 1e6) {
  const time = new ManualTime();
  const disk = { freeBytes: totalBytes, space: () => Promise.resolve({ totalBytes, freeBytes: disk.freeBytes }) };
  const { timers, deadlines } = timeOnly(time);
  const io = { timers, deadlines, disk } as unknown as Io;
  const monitor = new DiskSpaceMonitor(io, "/data", { ...DEFAULT_STORAGE_SETTINGS, minFreeBytes }, () => {}, () => {});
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

test.each([[64, 16], [256, 64], [2_000, 100], [30_000, 1_024]])(
  "DiskSpaceMonitor stops the writes to a disk of %d MiB when about %d MiB are free",
  async (totalMib, freeMib) => {
    const { disk, monitor } = await startMonitor(totalMib * MIB, null);
    disk.freeBytes = Math.min(totalMib, freeMib + 100) * MIB;
    while (!monitor.isFull && disk.freeBytes > 0) {
      disk.freeBytes -= MIB;
      monitor.wrote(MIB);
      await settle();
    }
    expect(disk.freeBytes / MIB).toBe(freeMib - 1);
  },
);
