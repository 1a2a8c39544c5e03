/** The choice of offsets to upload, and of chunks to accept. */
import { expect, test } from "bun:test";
import { Catalog, Draft } from "../../../lib/bucket/catalog/catalog.ts";
import type { Chunk } from "../../../lib/bucket/catalog/types.ts";
import type { LogState } from "../../../lib/bucket/messages.ts";
import { fillSteps } from "../../../lib/bucket/restore/plan.ts";
import { accept, duePacks, followLog, newRanges, oldRanges } from "../../../lib/bucket/upload/plan.ts";
import type { Uuid } from "../../../lib/protocol/mod.ts";

const key = { topicId: "topic" as Uuid, partition: 0 };
const RULES = { smallChunkBytes: 1_000, mergeCount: 4 };
type Part = readonly [baseOffset: number, endOffset: number, more?: Partial<Chunk>];

class Copy {
  readonly catalog = new Catalog();
  #packCount = 0;

  constructor(...parts: readonly Part[]) {
    const metadata = { ...key, name: "orders", partitionCount: 1, replicationFactor: 1, leaderEpoch: 0, settings: {} };
    this.round((draft) => draft.add({ type: "topic", metadata })).upload(parts);
  }

  get state() {
    return this.catalog.copyOf(key)!;
  }
  get ranges(): string {
    return this.state.chunks.map(({ baseOffset, endOffset, pack }) => `${baseOffset}-${endOffset}@${pack}`).join(" ");
  }

  round(change: (draft: Draft) => void): this {
    change(new Draft(this.catalog, 0));
    const number = (this.catalog.header?.number ?? 0) + 1;
    this.catalog.seal({ number, snapshotNumber: 1, atMs: 0, ownerId: key.topicId, clusterId: key.topicId });
    return this;
  }

  upload(parts: readonly Part[], mayLoseKeys = true, compactingTo = Math.max(0, ...parts.map(([, , more]) => more?.cleanedTo ?? 0))): this {
    return this.round((draft) => {
      const chunks = parts.map(([baseOffset, endOffset, more]) => {
        const chunk = { pack: `p${++this.#packCount}`, position: 0, bytes: 100, crc: 0, cleanedTo: 0, purgeOffset: 0, ...more };
        draft.add({ type: "pack", pack: { name: chunk.pack, bytes: chunk.bytes, crc: 0 } });
        return { chunk: { ...chunk, baseOffset, endOffset }, anchor: null };
      });
      accept(draft, { ...key, continuesCopy: true, startOffset: 0, compactingTo, chunks, problem: null }, mayLoseKeys);
    });
  }
}

const logOf = (end: number, more: Partial<LogState> = {}) =>
  ({ ...key, leaderEpoch: 0, startOffset: 0, stableOffset: end, highWatermark: end, cleanedTo: 0, purgeOffset: 0, ...more }) as LogState;

test("accept() cuts the chunk at which a rewrite has stopped, and the rest of its pack becomes due", () => {
  const copy = new Copy([0, 10], [10, 20], [20, 30]).upload([[0, 15]]);
  expect(copy.ranges).toBe("0-15@p4 15-20@p2 20-30@p3");
  expect(copy.catalog.packs.get("p1")!.retiredIn).toBe(3);
  expect([[...duePacks(copy.catalog, 9, 10)], [...duePacks(copy.catalog, 10, 10)]]).toEqual([[], ["p2"]]);
});

test("oldRanges() waits until the copy has all records, because the leader may not know of an earlier compaction", () => {
  const { state } = new Copy([0, 10]);
  expect([11, 10].map((end) => oldRanges(state, logOf(end), () => true, RULES))).toEqual([[], [{ from: 0, end: 10 }]]);
});

test("newRanges() replaces the chunks whose tombstones were purged before their upload", () => {
  const copy = new Copy([0, 10], [10, 20]);
  expect(newRanges(copy.state, logOf(40, { cleanedTo: 30, purgeOffset: 20 }))).toEqual([{ from: 20, end: 40 }]);
  expect(newRanges(copy.state, logOf(40, { cleanedTo: 30, purgeOffset: 25 }))).toEqual([{ from: 0, end: 40 }]);
});

test("accept() refuses a chunk that lacks the tombstones for an earlier one", () => {
  const purged = { cleanedTo: 30, purgeOffset: 25 };
  expect(new Copy([0, 10], [10, 20]).upload([[20, 40, purged]]).ranges).toBe("0-10@p1 10-20@p2");
  expect(new Copy([0, 10], [10, 20]).upload([[10, 20, purged]]).ranges).toBe("0-10@p1 10-20@p2");
  expect(new Copy([0, 10], [10, 20]).upload([[0, 20, purged], [20, 40, purged]]).ranges).toBe("0-20@p3 20-40@p4");
});

test("accept() takes chunks of a less compacted leader only if they replace all purged ones", () => {
  const purged = { cleanedTo: 20, purgeOffset: 20 };
  const copy = new Copy([0, 10, purged], [10, 20, purged]);
  expect(oldRanges(copy.state, logOf(20), (pack) => pack === "p1", RULES)).toEqual([{ from: 0, end: 20 }]);
  expect(copy.upload([[0, 10]]).ranges).toBe("0-10@p1 10-20@p2");
  expect(copy.upload([[0, 10], [10, 20]]).ranges).toBe("0-10@p4 10-20@p5");
});

test("accept() keeps an old value while the bucket lacks the record that has replaced it", () => {
  expect(new Copy([0, 10]).upload([[0, 10, { cleanedTo: 11 }]], false).ranges).toBe("0-10@p1");
  expect(new Copy([0, 10]).upload([[0, 10, { cleanedTo: 10 }]], false).ranges).toBe("0-10@p2");
  // The first compaction is still running.
  expect(new Copy([0, 10]).upload([[0, 10]], false, 11).ranges).toBe("0-10@p1");
  expect(new Copy([0, 10]).upload([[10, 20, { cleanedTo: 21 }]], false).ranges).toBe("0-10@p1 10-20@p2");
});

test("oldRanges() merges small chunks of similar size, and leaves an earlier result alone", () => {
  const small = (count: number) => Array.from({ length: count }, (_, at): Part => [10 + at, 11 + at]);
  const merged = (...parts: Part[]) => oldRanges(new Copy(...parts).state, logOf(parts.at(-1)![1]), null, RULES);
  expect(merged([0, 10, { bytes: 400 }], ...small(3))).toEqual([]);
  expect(merged([0, 10, { bytes: 400 }], ...small(4))).toEqual([{ from: 10, end: 14 }]);
  expect(merged([0, 10], ...small(4))).toEqual([{ from: 0, end: 14 }]);
});

test.each(
  [
    ["records", logOf(20, { startOffset: 5 }), "5-10@p1 10-20@p2"],
    ["records", logOf(20, { cleanedTo: 10 }), "0-10@p1 10-20@p2"],
    ["lost", logOf(19), ""],
  ] as const,
)("followLog() notes a deletion of the kind %s", (kind, log, ranges) => {
  const copy = new Copy([0, 10], [10, 20]).round((draft) => followLog(draft, log));
  expect(copy.catalog.deletions).toMatchObject([{ kind, manifestNumber: 2 }]);
  expect(copy.ranges).toBe(ranges);
});

test("oldRanges() replaces the purged chunks of a large log from the end, if its leader is less compacted", () => {
  const purged = { bytes: 2_000, cleanedTo: 50, purgeOffset: 50 };
  const copy = new Copy(...[0, 10, 20, 30, 40].map((offset): Part => [offset, offset + 10, purged]));
  for (const [from, end] of [[30, 50], [10, 30], [0, 10]] as const) {
    expect(oldRanges(copy.state, logOf(50), (pack) => pack === "p1", RULES)).toEqual([{ from, end }]);
    copy.upload([[from, end, { bytes: 2_000 }]], false);
  }
  expect(copy.ranges).toBe("0-10@p8 10-30@p7 30-50@p6");
});

test("the confirmation of a loss keeps the later deletion of the topic", () => {
  const copy = new Copy([0, 10]).round((draft) => followLog(draft, logOf(5))).upload([[0, 5]]);
  copy.round((draft) => {
    draft.noteDeletion(copy.catalog.topics.get(key.topicId)!.metadata, "topic");
    draft.add({ type: "topicRemoved", topicId: key.topicId });
  }).round((draft) => draft.add({ type: "lossConfirmed", topicId: key.topicId }));
  expect(copy.catalog.deletions).toMatchObject([{ kind: "topic", manifestNumber: 4 }]);
});

test.each([0, 1, 2])("fillSteps() limits a request for many partitions with %d chunks each", (count) => {
  const { chunks } = new Copy([0, 10], [10, 20]).state;
  const source = { startOffset: 5, chunks: chunks.slice(0, count) };
  const all = Array.from({ length: 12_000 }, (_, partition) => ({ log: logOf(0, { partition, endOffset: 0 }), source }));
  expect(fillSteps(all).flat().length).toBe(10_000);
});
