/** The conversion of fetched batches to a copy, and the checks of an import. */
import { expect, test } from "bun:test";
import {
  AbortedTransactions,
  batchesFrom,
  convertToCopy,
  COPY_OFFSETS_MAX,
  copyProblem,
  CorruptRecords,
  encodeBatch,
  encodeEndTransactionMarker,
  forEachBatch,
  gapBatches,
  isControl,
  isReplaced,
  lastOffsetOf,
  type NewBatch,
  patchBaseOffset,
  readBatchHeader,
  recordsOfCopy,
} from "../../../../lib/protocol/mod.ts";
import { emptyBatch } from "../../../../lib/storage/cleanup/compacted_batch.ts";

const record = (offsetDelta: number, value = 1) => ({ key: null, value: Uint8Array.of(value), timestamp: 5, offsetDelta });
const batch = (baseOffset: number, more: Partial<NewBatch> = {}) => encodeBatch({ baseOffset, records: [record(0), record(1)], ...more });
const ofProducer = (producerId: number) => ({ producerId, producerEpoch: 0, baseSequence: 0, transactional: true });

function marker(offset: number, type: "commit" | "abort", producerId: number): Uint8Array {
  const bytes = encodeEndTransactionMarker({ type, producerId, producerEpoch: 0, coordinatorEpoch: 0, timestamp: 5 });
  patchBaseOffset(bytes, 0, offset);
  return bytes;
}

function convert(batches: readonly Uint8Array[], end = Infinity) {
  const part = convertToCopy(Buffer.concat(batches), 0, end, new AbortedTransactions([{ producerId: 8, firstOffset: 2 }]), 77);
  const bytes = Buffer.concat(part.chunks);
  const shape: string[] = [];
  forEachBatch(bytes, (at) => {
    const header = readBatchHeader(bytes, at);
    shape.push(`${isControl(header) ? "gap " : ""}${header.baseOffset}-${lastOffsetOf(bytes, at)}`);
  });
  expect(copyProblem(bytes, 0)).toBeNull();
  return { ...part, shape: shape.join() };
}

test("convertToCopy() replaces aborted records, markers and compacted offsets by gaps", () => {
  const log = [batch(0, ofProducer(7)), batch(2, ofProducer(8)), marker(4, "abort", 8), batch(5), batch(7), marker(9, "commit", 7)];
  expect(convert(log)).toMatchObject({ shape: "0-1,gap 2-4,5-6,7-8,gap 9-9", endOffset: 10, recordCount: 6, isCompacted: false });
  expect(convert(log, 7)).toMatchObject({ shape: "0-1,gap 2-4,5-6", endOffset: 7 });
  expect(convert([batch(3), batch(9)])).toMatchObject({ shape: "gap 0-2,3-4,gap 5-8,9-10", isCompacted: true });
  expect(convert([batch(0, { records: [record(4)] })])).toMatchObject({ shape: "0-4", isCompacted: true });
});

test("convertToCopy() never gives a damaged batch a new checksum", () => {
  expect(() => convert([batch(0, ofProducer(7)).fill(9, -1)])).toThrow(CorruptRecords);
  expect(() => convert([batch(0), batch(1)])).toThrow(CorruptRecords);
});

test.each([
  ["has offset 3", [batch(0), batch(3)]],
  ["wrong checksum", [batch(0).fill(9, -1)]],
  ["belongs to a producer", [batch(0, ofProducer(7))]],
  ["belongs to a producer", [marker(0, "abort", -1)]],
  ["does not stand for a gap", [batch(0, { control: true })]],
  ["2 records for 0 offsets", [batch(0, { records: [record(0), record(-1)] })]],
  ["not a whole batch", [batch(0).subarray(0, 70)]],
  ["more than", [...gapBatches(0, COPY_OFFSETS_MAX + 1)]],
])("copyProblem() reports: %s", (problem, batches) => {
  expect(copyProblem(Buffer.concat(batches), 0)).toContain(problem);
});

test("batchesFrom() leaves out the first offsets, and keeps the others, the compression and the origin", () => {
  const [copied] = convert([batch(0, { records: [record(0), record(2, 9), record(3)], compression: "gzip" })]).chunks;
  const rest = Buffer.concat(batchesFrom(copied!, 1));
  expect(copyProblem(rest, 1)).toBeNull();
  expect(recordsOfCopy(rest)).toMatchObject([{ offset: 2, value: Uint8Array.of(9), timestamp: 5 }, { offset: 3 }]);
  expect(readBatchHeader(rest)).toMatchObject({ attributes: readBatchHeader(copied!).attributes, baseSequence: 77 });
  expect(batchesFrom([...gapBatches(0, 9)][0]!, 4)).toEqual([...gapBatches(4, 9)]);
});

test("isReplaced() tells other records at the anchor from what compaction leaves there", () => {
  const anchor = readBatchHeader(marker(14, "commit", 7));
  const found = [marker(14, "commit", 7), emptyBatch(14, 15, 0), emptyBatch(12, 16, 0), batch(15), batch(14), marker(14, "abort", 8)];
  expect(found.map((bytes) => isReplaced(anchor, bytes))).toEqual([false, false, false, false, true, true]);
});
