/** Crashes a follower at every disk write while it copies, truncates and restarts its log. */
import { expect, test } from "bun:test";
import { type Io, unpooled } from "../../../lib/io/mod.ts";
import { patchBaseOffset, patchLeaderEpoch } from "../../../lib/protocol/records/mod.ts";
import { type NodeStorage, openStorage, type PartitionLog } from "../../../lib/storage/mod.ts";
import { type CrashPoint, faultyDisk } from "../../support/storage/faulty_disk.ts";
import { batch, deadline, DIRECTORY, id, logSettings, memory, readAll, SETTINGS, synced, testIo } from "../../support/storage/setup.ts";

const LATER = { op: "test", at: Infinity };
const SMALL = logSettings({ segmentBytes: 250, fileDeleteDelayMs: 0 });

/** Copies a batch with the offsets from `base` to `last`. All earlier records are committed then. The producer's sequence numbers are the offsets. */
async function copy(log: PartitionLog, base: number, last: number, epoch: number): Promise<void> {
  const bytes = batch(`records ${base} to ${last}`, { count: last - base + 1, producerId: epoch, producerEpoch: 0, baseSequence: base });
  patchBaseOffset(bytes, 0, base);
  patchLeaderEpoch(bytes, 0, epoch);
  log.appendCopy(bytes, unpooled, 0);
  await synced(log);
  log.advanceHighWatermark(base);
}

type Step = readonly [start: number, end: number, run: (log: PartitionLog, storage: NodeStorage) => Promise<unknown>];

/** Each step with the log start and log end after it. */
const STEPS: readonly Step[] = [
  [0, 2, (log) => copy(log, 0, 1, 1)],
  [0, 3, (log) => copy(log, 2, 2, 1)],
  [0, 3, (_, storage) => storage.checkpoint()],
  [0, 8, (log) => copy(log, 5, 7, 2)],
  // Offset 6 is in the middle of a batch, with a gap before it.
  [0, 3, (log) => log.truncateTo(6, LATER)],
  [0, 4, (log) => copy(log, 3, 3, 1)],
  [21, 21, (log) => log.resetTo(21, LATER)],
  // The log of the leader starts in the middle of this batch.
  [21, 23, (log) => copy(log, 20, 22, 3)],
  [21, 25, (log) => copy(log, 23, 24, 4)],
  [21, 25, (_, storage) => storage.checkpoint()],
  [21, 30, (log) => copy(log, 25, 29, 4)],
  [25, 30, (log) => (log.advanceHighWatermark(25), log.advanceLogStart(25, LATER))],
  [25, 25, (log) => log.truncateTo(26, LATER)],
  [25, 27, (log) => copy(log, 25, 26, 5)],
  [40, 40, (log) => log.resetTo(40, LATER)],
  [50, 50, (log) => log.resetTo(50, LATER)],
  [50, 53, (log) => copy(log, 51, 52, 5)],
  // The records of the leader end below the log start, after an unclean election.
  [45, 45, (log) => log.truncateTo(45, LATER)],
  [45, 47, (log) => copy(log, 45, 46, 6)],
];

async function contentOf(io: Io, log: PartitionLog): Promise<string> {
  const { logStartOffset: start, logEndOffset: end } = log;
  const epochs = Array.from({ length: end - start }, (_, at) => log.epochAt(start + at));
  return JSON.stringify([start, end, epochs, log.producers(), (await readAll(io, log)).toHex()]);
}

/** Runs the steps until the disk crashes. Returns the content of the log after each step. */
async function runSteps(io: Io, settings: typeof SETTINGS, contents: string[]): Promise<void> {
  const storage = await openStorage(io, settings, DIRECTORY);
  const log = storage.createLog(id(1), SMALL);
  contents.push(await contentOf(io, log));
  for (const [start, end, run] of STEPS) {
    await run(log, storage);
    expect([log.logStartOffset, log.logEndOffset]).toEqual([start, end]);
    contents.push(await contentOf(io, log));
  }
  await storage.close(deadline(io));
}

for (const [kind, largeCommitBytes] of [["power", 1], ["power", Infinity], ["process", 1], ["process", Infinity]] as const) {
  const commits = largeCommitBytes === 1 ? "large" : "small";
  test(`after a crash (${kind}) at any disk write with ${commits} commits, a follower's log is as before or after the step`, async () => {
    const settings = { ...SETTINGS, largeCommitBytes };
    const expected: string[] = [];
    await runSteps(testIo(memory()), settings, expected);
    for (const point of ["before", "torn", "after"] as const satisfies readonly CrashPoint[]) {
      for (let at = 1, isDone = false; !isDone; at++) {
        const disk = memory();
        const faulty = faultyDisk(disk, at, point, kind);
        const contents: string[] = [];
        isDone = await Promise.race([runSteps(testIo(faulty), settings, contents).then(() => true), faulty.died.then(() => false)]);
        if (isDone) break;
        // Start twice, because a start also changes files.
        for (let starts = 0; starts < 2; starts++) {
          const io = testIo(disk);
          const storage = await openStorage(io, settings, DIRECTORY);
          await storage.inspected;
          const log = storage.createLog(id(1), SMALL);
          expect(log.offlineReason).toBeNull();
          expect([`${at} ${point}`, ...expected.slice(Math.max(0, contents.length - 1), contents.length + 1)])
            .toContain(await contentOf(io, log));
          await storage.close(deadline(io));
        }
      }
    }
  }, 60_000);
}
