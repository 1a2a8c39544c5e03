/** Limits and backpressure of the commit queue. */
import { expect, test } from "bun:test";
import { Overloaded } from "../../../lib/io/mod.ts";
import { DEFAULT_STORAGE_SETTINGS } from "../../../lib/storage/mod.ts";
import type { WalFile, WalFiles } from "../../../lib/storage/wal/file.ts";
import { Wal } from "../../../lib/storage/wal/wal.ts";
import { testIo } from "../../support/storage/setup.ts";

/** Returns a WAL without files. These tests commit nothing. */
function walWith(queueBytesMax: number) {
  const memory = { excess: 0, isFull: false };
  const start = { generation: 1, position: 0, sequence: 1, previousCrc: 0 };
  const settings = { ...DEFAULT_STORAGE_SETTINGS, nodeId: 1, queueBytesMax, queueBytesReserved: 10 };
  const wal = new Wal(testIo(), settings, {} as WalFiles, {} as WalFile, start, {
    mayCommit: () => memory.excess === 0,
    excessBytes: () => memory.excess,
    committed() {},
    writeBypassingWal: () => null,
    refusesAppends: () => memory.isFull,
    writeBack() {},
    outOfSpace() {},
    healthChanged() {},
  });
  return { wal, memory };
}

test("Wal.admit() counts committed bytes above the memory limit as if they were still queued", () => {
  const { wal, memory } = walWith(100);
  memory.excess = 60;
  wal.admit(40, false);
  expect(() => wal.admit(41, false)).toThrow(Overloaded);
  wal.admit(50, true);
  expect(() => wal.admit(51, true)).toThrow(Overloaded);
  memory.excess = 0;
  wal.admit(1_000, false);
});

test("Wal signals a pause when such bytes exceed three quarters of the queue, until they drop to a half or the disk is full", () => {
  const { wal, memory } = walWith(100);
  const pauses: boolean[] = [];
  wal.onPause((paused) => pauses.push(paused));
  memory.excess = 76;
  wal.wake();
  memory.excess = 51;
  wal.wake();
  expect(pauses).toEqual([true]);
  memory.excess = 50;
  wal.wake();
  expect(pauses).toEqual([true, false]);
  memory.excess = 90;
  wal.wake();
  memory.isFull = true;
  wal.wake();
  expect(pauses).toEqual([true, false, true, false]);
});
