/** The choice among the chunks that the packs of a missing manifest describe. */
import { expect, test } from "bun:test";
import { Catalog, Draft } from "../../../lib/bucket/catalog/catalog.ts";
import type { Anchor, Chunk } from "../../../lib/bucket/catalog/types.ts";
import { encodeTrailer } from "../../../lib/bucket/objects/chunk.ts";
import { decodeJson, encodeJson } from "../../../lib/bucket/objects/manifest.ts";
import { describePack } from "../../../lib/bucket/recovery/packs.ts";
import { Replay } from "../../../lib/bucket/recovery/replay.ts";
import { encodeBatch, OFFSETS_TOPIC, type Uuid } from "../../../lib/protocol/mod.ts";

const key = { topicId: "topic" as Uuid, partition: 0 };
const metadata = { topicId: key.topicId, name: "orders", partitionCount: 1, replicationFactor: 1, leaderEpoch: 0, settings: {} };
const header = { number: 3, snapshotNumber: 1, atMs: 0, ownerId: key.topicId, clusterId: key.topicId };
type Part = readonly [pack: string, baseOffset: number, endOffset: number, more?: Partial<Chunk>];

function chunkOf([pack, baseOffset, endOffset, more]: Part): Chunk {
  return { pack, baseOffset, endOffset, position: 0, bytes: 100, crc: 0, cleanedTo: 0, purgeOffset: 0, epochs: [[0, baseOffset]], ...more };
}

const packOf = ([name]: Part) => ({ name, bytes: 100, crc: 0 });

/** The catalog has the offsets 0 to 10 in the pack "a". Returns its chunks afterward. */
function replayed(missing: readonly Part[], later: readonly Part[], name = "orders"): string {
  const draft = new Draft(new Catalog(), 0);
  const first: Part = ["a", 0, 10];
  draft.add({ type: "topic", metadata: { ...metadata, name } });
  draft.add({ type: "pack", pack: packOf(first) });
  draft.add({ type: "chunk", ...key, chunk: chunkOf(first) });
  const replay = new Replay(draft);
  replay.addPacks(missing.map((part) => ({ pack: packOf(part), chunks: [{ ...key, chunk: chunkOf(part), anchor: null }] })));
  for (const part of later) {
    replay.add({ type: "pack", pack: packOf(part) });
    replay.add({ type: "chunk", ...key, chunk: chunkOf(part) });
    replay.add({ type: "anchor", ...key, anchor: {} as Anchor });
  }
  replay.finish(header, true);
  const { chunks } = draft.catalog.copyOf(key)!;
  return chunks.map(({ pack, baseOffset, endOffset, isHole }) => `${baseOffset}-${endOffset}@${isHole ? "hole" : pack}`).join(" ");
}

const purged = { cleanedTo: 20, purgeOffset: 20 };

test.each<readonly [string, readonly Part[], readonly Part[], string]>([
  ["a merge replaces its parts", [["m", 0, 20], ["b", 10, 20]], [], "0-20@m"],
  ["the longer of two attempts wins", [["b", 10, 30], ["c", 10, 20]], [], "0-10@a 10-30@b"],
  ["a later leader replaces a failed attempt", [["c", 10, 15, { epochs: [[1, 10]] }], ["b", 10, 30]], [], "0-10@a 10-15@c"],
  ["a later manifest ends a failed attempt", [["b", 10, 40]], [["c", 20, 30]], "0-10@a 10-20@b 20-30@c"],
  ["lost offsets become a hole", [], [["3", 20, 30]], "0-10@a 10-20@hole 20-30@3"],
  ["purged tombstones need the compacted earlier records", [["b", 10, 20, purged], ["m", 0, 10, purged]], [], "0-10@m 10-20@b"],
  ["without those, the copy ends before the purged tombstones", [["b", 10, 20, purged]], [["c", 20, 30]], "0-10@a"],
  ["a refused replacement does not cost the new records", [["m", 5, 10, purged], ["b", 10, 20]], [], "0-10@a 10-20@b"],
])("Replay: %s", (_, missing, later, expected) => {
  expect(replayed(missing, later)).toBe(expected);
});

test("Replay takes group offsets from packs only up to a later manifest, because they may have waited for their results", () => {
  expect(replayed([["b", 10, 20]], [], OFFSETS_TOPIC)).toBe("0-10@a");
  expect(replayed([["b", 10, 20]], [["c", 20, 30]], OFFSETS_TOPIC)).toBe("0-10@a 10-20@b 20-30@c");
});

/** Returns a chunk as versions before the recovery have written it. */
function oldChunk(...offsets: readonly number[]): Uint8Array {
  const records = [{ key: null, value: new Uint8Array(1), timestamp: 0, headers: [] }];
  const batches = Buffer.concat(offsets.map((baseOffset) => encodeBatch({ baseOffset, leaderEpoch: 0, records })));
  const { trailer } = encodeTrailer(batches, { ...key, aborted: [] }, 1_000, 0);
  const json = encodeJson({ ...decodeJson(trailer.subarray(0, -4)) as object, crc: undefined });
  const size = Buffer.alloc(4);
  size.writeInt32BE(json.length);
  return Buffer.concat([batches, json, size]);
}

test("older packs give their chunks that were not compacted, in a topic without a name", () => {
  const found = describePack("p", Buffer.concat([oldChunk(0, 1), oldChunk(2, 4)]), 0)!;
  const draft = new Draft(new Catalog(), 0);
  const replay = new Replay(draft);
  replay.addPacks([found]);
  replay.finish(header, true);
  expect(draft.catalog.copyOf(key)).toMatchObject({ chunks: [{ baseOffset: 0, endOffset: 2 }], anchor: { baseOffset: 1 } });
  expect(replay.losses).toEqual([expect.stringContaining('"recovered-topic"')]);
});

test("describePack() notices each damaged byte, and each missing end", () => {
  const batches = encodeBatch({ baseOffset: 0, leaderEpoch: 0, records: [{ key: null, value: null, timestamp: 0, headers: [] }] });
  const origin = { baseOffset: 0, endOffset: 1, cleanedTo: 0, purgeOffset: 0, startOffset: 0, topic: metadata };
  const pack = Buffer.concat([batches, encodeTrailer(batches, { ...key, aborted: [], origin }, 1_000, 0).trailer]);
  expect(describePack("p", pack, 0)!.chunks).toMatchObject([{ topic: metadata }]);
  for (const [at, byte] of pack.entries()) {
    expect(describePack("p", pack.subarray(0, at), 0)).toBeNull();
    for (const bit of [1, 128]) expect(describePack("p", pack.with(at, byte ^ bit), 0)).toBeNull();
  }
});
