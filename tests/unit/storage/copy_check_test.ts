/** The rules for records that fill a hole (decision 37). */
import { expect, test } from "bun:test";
import { baseOffsetOf } from "../../../lib/protocol/mod.ts";
import { emptyBatch } from "../../../lib/storage/cleanup/compacted_batch.ts";
import { acceptCopy, combineProgress, progressFrom } from "../../../lib/storage/damage/copy_check.ts";
import type { ReplicaCopy } from "../../../lib/storage/mod.ts";

/** The local log has epoch 1 below offset 20, and epoch 3 from there on. */
const LOG = { logStartOffset: 5, uncleanEpoch: 0, epochAt: (offset: number) => offset < 20 ? 1 : 3 };
const PLAIN = { highWatermark: 100, uncleanEpoch: 0, isCompacted: false, cleanedTo: 0, purgeOffset: 0 };
const COMPACTED = { isCompacted: true };

type Batch = readonly [from: number, end: number, epoch: number];
type Case = [string, from: number, Batch[], Partial<ReplicaCopy>, { offsets: number[]; nextOffset: number } | null];

test.each<Case>([
  ["batches up to the end of the hole", 10, [[10, 20, 1], [20, 30, 3], [30, 40, 3]], {}, { offsets: [10, 20], nextOffset: 30 }],
  ["uncommitted batches of the same epoch", 10, [[10, 20, 1]], { highWatermark: 0 }, { offsets: [10], nextOffset: 20 }],
  ["batches up to one of another epoch", 10, [[10, 20, 1], [20, 30, 2]], {}, { offsets: [10], nextOffset: 20 }],
  ["a batch that contains the log start", 5, [[0, 10, 1]], {}, { offsets: [0], nextOffset: 10 }],
  ["no other batch that begins before the hole", 10, [[8, 20, 1]], {}, null],
  ["no gap without compaction", 10, [[15, 20, 1]], {}, null],
  ["no empty copy without compaction", 10, [], {}, null],
  ["a committed gap", 10, [[15, 20, 1]], COMPACTED, { offsets: [15], nextOffset: 20 }],
  ["an empty copy up to its high watermark", 10, [], { ...COMPACTED, highWatermark: 25 }, { offsets: [], nextOffset: 25 }],
  ["no uncommitted gap", 10, [[15, 20, 1]], { ...COMPACTED, highWatermark: 12 }, null],
  ["no gap from another unclean election", 10, [[15, 20, 1]], { ...COMPACTED, uncleanEpoch: 2 }, null],
  ["a gap instead of a batch whose epoch the log never had", 10, [[15, 20, 2]], COMPACTED, { offsets: [], nextOffset: 20 }],
])("acceptCopy() accepts %s", (_, from, batches, state, expected) => {
  const records = Buffer.concat(batches.map((batch) => emptyBatch(...batch)));
  const accepted = acceptCopy(LOG, { ...PLAIN, ...state, records }, from, 30);
  expect(accepted && { offsets: accepted.batches.map((batch) => baseOffsetOf(batch)), nextOffset: accepted.nextOffset }).toEqual(expected);
});

test("acceptCopy() rejects a batch that was damaged on its way", () => {
  const records = emptyBatch(10, 20, 1);
  records[40]! ^= 1;
  expect(acceptCopy(LOG, { ...PLAIN, records }, 10, 30)).toBeNull();
});

test("combineProgress() requires that each log is compacted up to the purge offset of the other, unless the copy begins above it", () => {
  const ahead = { cleanedTo: 80, purgeOffset: 50 }, behind = { cleanedTo: 40, purgeOffset: 0 };
  expect(combineProgress(ahead, progressFrom(behind, 10))).toBeNull();
  expect(combineProgress(behind, progressFrom(ahead, 10))).toBeNull();
  expect(combineProgress(ahead, progressFrom(behind, 60))).toEqual({ cleanedTo: 60, purgeOffset: 50 });
  expect(combineProgress(behind, progressFrom(ahead, 50))).toEqual(behind);
});
