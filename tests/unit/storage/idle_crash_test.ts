/** Crashes a node at every disk write while it frees its memory because it is idle, and new records arrive. */
import { expect, test } from "bun:test";
import type { Disk } from "../../../lib/io/mod.ts";
import { openStorage } from "../../../lib/storage/mod.ts";
import { type CrashPoint, faultyDisk } from "../../support/storage/faulty_disk.ts";
import {
  append,
  batch,
  deadline,
  DIRECTORY,
  durable,
  id,
  logSettings,
  memory,
  readAll,
  SETTINGS,
  testIo,
} from "../../support/storage/setup.ts";

/** With these settings, only idleness makes the storage write its buffered records. */
const BUFFERING = { ...SETTINGS, checkpointMs: 600_000, tailBytesMax: 1 << 20 };

async function appendAndIdle(disk: Disk, sent: Uint8Array[], acknowledged: Uint8Array[]): Promise<void> {
  const listeners: (() => void)[] = [];
  const io = { ...testIo(disk), onIdle: (freeMemory: () => void) => void listeners.push(freeMemory) };
  const storage = await openStorage(io, BUFFERING, DIRECTORY);
  const log = storage.createLog(id(1), logSettings());
  const produce = async (): Promise<void> => {
    const bytes = batch(`record ${sent.length}`);
    append(log, bytes);
    sent.push(bytes);
    await durable(log);
    acknowledged.push(bytes);
  };
  for (let round = 0; round < 3; round++) {
    await produce();
    const buffered = storage.stats.unwrittenBytes;
    expect(buffered).toBeGreaterThan(0);
    for (const freeMemory of listeners) freeMemory();
    // Go on until records have left the memory.
    for (let added = 0; storage.stats.unwrittenBytes >= buffered + added; added += sent.at(-1)!.length) {
      expect(sent.length).toBeLessThan(100);
      await produce();
    }
  }
  await storage.close(deadline(io));
}

for (const kind of ["power", "process"] as const) {
  test(`after a crash (${kind}) at any disk write of an idle node that frees memory, all acknowledged records remain`, async () => {
    for (const point of ["before", "torn", "after"] as const satisfies readonly CrashPoint[]) {
      for (let at = 1, isDone = false; !isDone; at++) {
        const disk = memory();
        const faulty = faultyDisk(disk, at, point, kind);
        const [sent, acknowledged]: [Uint8Array[], Uint8Array[]] = [[], []];
        isDone = await Promise.race([appendAndIdle(faulty, sent, acknowledged).then(() => true), faulty.died.then(() => false)]);
        const io = testIo(disk);
        const storage = await openStorage(io, BUFFERING, DIRECTORY);
        await storage.inspected;
        const log = storage.createLog(id(1), logSettings());
        expect(log.logEndOffset, `${at} ${point}`).toBeGreaterThanOrEqual(acknowledged.length);
        expect((await readAll(io, log)).toHex(), `${at} ${point}`).toBe(Buffer.concat(sent.slice(0, log.logEndOffset)).toHex());
        await storage.close(deadline(io));
      }
    }
  }, 60_000);
}
