/**
 * Flips one bit in any file of a data directory, after a clean stop and after a kill (HAZARDS W4, W8). The start must fail, or two starts must serve the
 * acknowledged data: each read returns correct data or an error. `EXHAUSTIVE=1` flips every bit outside of segments, otherwise a part of them.
 */
import { describe, expect, test } from "bun:test";
import type { MemoryDisk } from "../../../lib/io/memory/mod.ts";
import type { Entry, NodeId } from "../../../lib/raft/types.ts";
import { CorruptLog, DataDirectoryRefused, type NodeStorage, openStorage } from "../../../lib/storage/mod.ts";
import { faultyDisk } from "../../support/storage/faulty_disk.ts";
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
import { steps } from "../../support/exhaustive.ts";
import { eachFile, savedFiles } from "../../support/sim/stopped_log.ts";

/** Segments have their own test, so this one flips only one of this many bits in them. */
const SEGMENT_BITS_AMONG = 61;
const LOG = logSettings({ segmentBytes: 1500, indexIntervalBytes: 200 });
const COMPACTED = logSettings({ ...LOG, cleanupPolicy: { delete: false, compact: true }, minCleanableDirtyRatio: 0 });
const LOGS = [1, 2, 3];
const SETTINGS_HERE = { ...SETTINGS, walFileBytes: 6000, tailBytesMax: 1500 };
const LATER = { op: "test", at: Infinity };

/** A node that was stopped or killed, and the data that the next start must find. */
interface StoppedNode {
  readonly disk: MemoryDisk;
  /** Acknowledged data of each log. */
  readonly content: readonly Uint8Array[];
  readonly ends: readonly number[];
  /** Log ends without the last batches, which may be missing after a kill. */
  readonly tornFrom: readonly number[];
  readonly entries: readonly Entry[];
}

/**
 * Fills three logs with several segments each, one of them compacted, and Raft's log with a snapshot. Some of the data is newer than the last
 * checkpoint. Then stops or kills the node.
 */
async function stoppedNode(how: "stopped" | "killed"): Promise<StoppedNode> {
  const disk = memory();
  const faulty = faultyDisk(disk, Infinity, "before", "process");
  const io = testIo(faulty);
  const storage = await openStorage(io, SETTINGS_HERE, DIRECTORY);
  const logs = LOGS.map((topic) => storage.createLog(id(topic), topic === 3 ? COMPACTED : LOG));
  const entries: Entry[] = [];
  const fill = async (from: number, to: number) => {
    for (let number = from; number < to; number++) {
      for (const [index, log] of logs.entries()) {
        append(
          log,
          batch(`${number} `.repeat(20 + index), { key: `${number % 5}`, producerId: index, producerEpoch: 0, baseSequence: number }),
          number >> 4,
        );
      }
      await Promise.all(logs.map((log) => durable(log)));
      if (number % 8 !== 3) continue;
      const index = entries.length + 1;
      entries.push({ index, term: 1, kind: "command", data: new Uint8Array(30).fill(number) });
      await storage.raft.persist({ term: 1, votedFor: 1 as NodeId, commit: index - 1 }, entries.slice(-1), deadline(io));
    }
  };
  await fill(0, 24);
  await storage.raft.saveSnapshot({ index: 2, term: 1, voters: [1 as NodeId] }, new Uint8Array(60).fill(9), deadline(io));
  await storage.maintain();
  await storage.checkpoint();
  await fill(24, 39);
  const tornFrom = logs.map((log) => log.logEndOffset);
  // Append one more batch to each log. If the node is killed, damage to these batches looks like an incomplete write.
  for (const log of logs) append(log, batch("the last one"), 39 >> 4);
  await Promise.all(logs.map((log) => durable(log)));
  const content = await Promise.all(logs.map((log) => readAll(io, log)));
  const ends = logs.map((log) => log.logEndOffset);
  if (how === "stopped") await storage.close(deadline(io));
  await faulty.kill();
  return { disk, content, ends, tornFrom: how === "killed" ? tornFrom : ends, entries };
}

/** Starts the storage. Returns "refused", "served" or a description of the error. */
async function start({ disk, content, ends, tornFrom, entries }: StoppedNode): Promise<string> {
  const io = testIo(disk);
  let storage: NodeStorage;
  try {
    storage = await openStorage(io, SETTINGS_HERE, DIRECTORY);
  } catch (error) {
    if (error instanceof CorruptLog || error instanceof DataDirectoryRefused) return "refused";
    return `the start ends with ${String(error)}`;
  }
  await storage.inspected;
  let outcome = "served";
  for (const [index, topic] of LOGS.entries()) {
    const log = storage.log(id(topic).topicId, 0);
    if (log === null) return `log ${topic} is not there`;
    if (log.offlineReason !== null) continue;
    const end = log.logEndOffset;
    if (log.logStartOffset !== 0 || end !== ends[index] && end !== tornFrom[index]) {
      outcome = `log ${topic} is [${log.logStartOffset}, ${end})`;
    }
    const expected = content[index]!;
    try {
      const found = await readAll(io, log);
      if (found.length !== expected.length && end === ends[index] || Buffer.compare(found, expected.subarray(0, found.length)) !== 0) {
        outcome = `log ${topic} gives other bytes`;
      }
    } catch (error) {
      if (!(error instanceof CorruptLog)) outcome = `reading log ${topic} ends with ${String(error)}`;
    }
  }
  const { recovered } = storage.raft;
  const found = recovered.entries.at(-1)?.index ?? recovered.snapshot?.meta.index ?? 0;
  if (found !== entries.length || recovered.entries.some((entry) => !Bun.deepEquals(entry, entries[entry.index - 1]))) {
    outcome = `Raft has ${found} of ${entries.length} entries after ${outcome}`;
  }
  if (io.fatals.length > 0) outcome = io.fatals[0]!;
  await storage.close(deadline(io));
  return outcome;
}

describe("with one flipped bit in any file", () => {
  for (const how of ["stopped", "killed"] as const) {
    test(`${how}: the start fails, or serves the acknowledged data`, async () => {
      const left = await stoppedNode(how);
      const bringBack = await savedFiles(left.disk);
      const outcomes = new Map<string, number>();
      let round = 0;
      expect(await start(left)).toBe("served");
      await bringBack();
      for (const [path, content] of await eachFile(left.disk)) {
        const bits = content.length * 8;
        const { first, step, isSample } = steps(Math.max(1, Math.ceil(bits / 8)) | 1, round++);
        const apart = path.endsWith(".log") && !isSample ? SEGMENT_BITS_AMONG : 1;
        for (let bit = first * apart; bit < bits; bit += step * apart) {
          await bringBack();
          const file = await left.disk.open(path, { mode: "write" }, LATER);
          await file.write([Uint8Array.of(content[bit >> 3]! ^ (1 << (bit & 7)))], bit >> 3, LATER);
          await file.sync(LATER);
          await file.close(LATER);
          const first = await start(left);
          const outcome = first === "served" ? `served, then ${await start(left)}` : first;
          if (outcome !== "refused" && outcome !== "served, then served") {
            expect({ path, bit, outcome }).toEqual({ path, bit, outcome: "served" });
          }
          outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
        }
      }
      expect(outcomes.get("served, then served")).toBeGreaterThan(40);
      expect(outcomes.get("refused")).toBeGreaterThan(10);
    }, 3_600_000);
  }
});
