/** A fixed script of 200 storage operations. Records which data was acknowledged, and checks it after every restart. */
import { expect } from "bun:test";
import type { Io } from "../../../lib/io/mod.ts";
import type { Entry, NodeId } from "../../../lib/raft/types.ts";
import { type NodeStorage, openStorage, type PartitionLog } from "../../../lib/storage/mod.ts";
import { append, batch, deadline, DIRECTORY, durable, id, logSettings, readAll, SETTINGS } from "../../support/storage/setup.ts";
import { OneMachine } from "../../support/sim/one_machine.ts";
import { crashingDisk, type CrashPoint } from "./crashing_disk.ts";
import type { EndKind } from "../../../lib/sim/world.ts";

export const OPERATIONS = 200;
const PARTITIONS = 3;
const STORAGE = {
  ...SETTINGS,
  walFileBytes: 16 * 1024,
  durableWriteBytesMax: 700,
  tailBytesMax: 4096,
  copyBytesMax: 512,
  tailHeldBytesMax: 1024,
  walPreallocate: true,
  walSparesMax: 2,
};
const LOG = logSettings({ segmentBytes: 4096, indexIntervalBytes: 256, fileDeleteDelayMs: 0 });

/** Requested and acknowledged operations. */
export interface ExpectedData {
  /** By partition: all batches in offset order, and how many of them were acknowledged. */
  readonly batches: Uint8Array[][];
  readonly acknowledged: number[];
  readonly logStart: number[];
  /** Highest requested log start, acknowledged or not. */
  readonly logStartRequested: number[];
  raftRequested: Entry[];
  raftAcknowledged: number;
  termAcknowledged: number;
}

export const noExpectedData = (): ExpectedData => ({
  batches: Array.from({ length: PARTITIONS }, () => []),
  acknowledged: new Array<number>(PARTITIONS).fill(0),
  logStart: new Array<number>(PARTITIONS).fill(0),
  logStartRequested: new Array<number>(PARTITIONS).fill(0),
  raftRequested: [],
  raftAcknowledged: 0,
  termAcknowledged: 0,
});

/** Runs the script until its end or a crash. */
export async function runScript(io: Io, expected: ExpectedData): Promise<void> {
  const storage = await openStorage(io, STORAGE, DIRECTORY);
  const logs = Array.from({ length: PARTITIONS }, (_, partition) => storage.createLog(id(1, partition), LOG));
  const side = storage.createLog(id(2), LOG);
  for (let step = 0; step < OPERATIONS; step++) await operation(io, storage, logs, side, step, expected);
  await storage.close(deadline(io));
}

async function operation(
  io: Io,
  storage: NodeStorage,
  logs: readonly PartitionLog[],
  side: PartitionLog,
  step: number,
  expected: ExpectedData,
): Promise<void> {
  const partition = step % PARTITIONS;
  const log = logs[partition]!;
  if (step % 40 === 33) return storage.checkpoint();
  if (step % 50 === 20) return storage.maintain();
  if (step % 60 === 45) {
    const target = expected.batches[partition]!.length >> 1;
    expected.logStartRequested[partition] = Math.max(target, expected.logStartRequested[partition]!);
    await log.advanceLogStart(target, deadline(io));
    expected.logStart[partition] = Math.max(target, expected.logStart[partition]!);
    return;
  }
  if (step % 70 === 62) {
    const target = Math.max(expected.logStartRequested[partition]!, expected.batches[partition]!.length - 4);
    expected.acknowledged[partition] = Math.min(expected.acknowledged[partition]!, target);
    await log.truncateTo(target, deadline(io));
    expected.batches[partition]!.length = Math.min(expected.batches[partition]!.length, target);
    return;
  }
  if (step === 100) {
    append(side, batch("side"));
    await durable(side);
    return storage.deleteLog(side, deadline(io));
  }
  if (step % 25 === 7) {
    const index = expected.raftRequested.length + 1;
    const entries: Entry[] = [{ index, term: 1, kind: "command", data: new Uint8Array(20).fill(step) }];
    expected.raftRequested.push(...entries);
    await storage.raft.persist({ term: step, votedFor: 1 as NodeId, commit: index - 1 }, entries, deadline(io));
    expected.raftAcknowledged = index;
    expected.termAcknowledged = step;
    return;
  }
  if (step % 100 === 90) {
    return storage.raft.saveSnapshot(
      { index: expected.raftAcknowledged - 1, term: 1, voters: [1 as NodeId] },
      new Uint8Array(50),
      deadline(io),
    );
  }
  const before = expected.batches[partition]!.length;
  const bytes = batch("x".repeat(step % 7 === 0 ? 900 : 30 + step), { producerId: partition, producerEpoch: 0, baseSequence: before });
  const offset = append(log, bytes, 1 + Math.floor(step / 90));
  expect(offset).toBe(before);
  expected.batches[partition]!.push(bytes);
  const acknowledged = durable(log, offset).then(() => {
    expected.acknowledged[partition] = Math.max(expected.acknowledged[partition]!, before + 1);
  });
  // Every third append is sent together with the next ones.
  if (step % 3 !== 0) await acknowledged;
}

/** Opens the storage after a crash and compares it with the acknowledged data. Returns the logs, to compare them with the next start. */
export async function verify(io: Io, expected: ExpectedData): Promise<Uint8Array[]> {
  const storage = await openStorage(io, STORAGE, DIRECTORY);
  await storage.inspected;
  const all: Uint8Array[] = [];
  for (let partition = 0; partition < PARTITIONS; partition++) {
    const log = storage.log(id(1, partition).topicId, partition);
    const acknowledged = expected.acknowledged[partition]!;
    if (log === null) {
      expect(acknowledged).toBe(0);
      all.push(new Uint8Array(0));
      continue;
    }
    expect(log.offlineReason).toBeNull();
    expect(log.logEndOffset).toBeGreaterThanOrEqual(acknowledged);
    expect(log.logEndOffset).toBeLessThanOrEqual(expected.batches[partition]!.length);
    expect(log.logStartOffset).toBeGreaterThanOrEqual(expected.logStart[partition]!);
    expect(log.logStartOffset).toBeLessThanOrEqual(expected.logStartRequested[partition]!);
    const expectedBytes = Buffer.concat(expected.batches[partition]!.slice(log.logStartOffset, log.logEndOffset));
    const found = await readAll(io, log);
    expect(Buffer.compare(found, expectedBytes)).toBe(0);
    all.push(found);
    checkProducer(log, partition, expected);
  }
  checkRaft(storage, expected);
  return all;
}

function checkProducer(log: PartitionLog, partition: number, { batches }: ExpectedData): void {
  const end = log.logEndOffset;
  if (end === 0) return;
  const last = log.checkSequence(batches[partition]![end - 1]!.slice());
  expect(last).toMatchObject({ kind: "duplicate", baseOffset: end - 1 });
  const next = batch("next", { producerId: partition, producerEpoch: 0, baseSequence: end });
  expect(log.checkSequence(next).kind).toBe("append");
}

function checkRaft({ raft: { recovered } }: NodeStorage, expected: ExpectedData): void {
  const { hardState, entries, snapshot } = recovered;
  expect(hardState?.term ?? 0).toBeGreaterThanOrEqual(expected.termAcknowledged);
  const last = entries.at(-1)?.index ?? snapshot?.meta.index ?? 0;
  expect(last).toBeGreaterThanOrEqual(expected.raftAcknowledged);
  for (const entry of entries) expect(entry).toEqual(expected.raftRequested[entry.index - 1]!);
  if (entries.length > 0) expect(entries[0]!.index).toBe((snapshot?.meta.index ?? 0) + 1);
}

/**
 * Crashes at the `at`-th call that changes data, and then starts twice. Each start is killed after reading, and both must find the same
 * data. @returns false if the script ended before that call.
 */
export function crashAt(at: number, point: CrashPoint, kind: EndKind, seed: number): boolean {
  const node = new OneMachine(seed);
  const expected = noExpectedData();
  const io = node.start((disk) => crashingDisk(disk, at, point, () => node.end(kind)));
  if (node.run(runScript(io, expected)) !== null) return false;
  expect(node.exit).toBeNull();
  const starts = [1, 2].map(() => {
    const found = node.run(verify(node.start(), expected));
    // The process must not exit by itself.
    expect(node.exit).toBeNull();
    node.end(kind);
    return found!.value;
  });
  for (const [partition, bytes] of starts[0]!.entries()) expect(Buffer.compare(bytes, starts[1]![partition]!)).toBe(0);
  return true;
}
