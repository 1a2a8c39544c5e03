/**
 * `bun bench/tiering_catalog.ts [BYTES]`: simulates a year of rounds with the real planner, and measures the catalog of 10,000 tiered
 * partitions that each get BYTES in every round (default 100, which is 1 TB in all). A few partitions run through all rounds. The others get
 * copies of their chunks.
 */
import { heapStats } from "bun:jsc";
import { Catalog, Draft } from "../lib/bucket/catalog/catalog.ts";
import { type Chunk, endOf } from "../lib/bucket/catalog/types.ts";
import type { LogState, OffsetRange } from "../lib/bucket/messages.ts";
import { decodeManifest, encodeManifest, forEachChange } from "../lib/bucket/objects/manifest.ts";
import { packName } from "../lib/bucket/objects/store.ts";
import { expiryOf, uploadedLog } from "../lib/bucket/tiering/plan.ts";
import { accept, duePacks, newRanges, oldRanges } from "../lib/bucket/upload/plan.ts";
import type { Io } from "../lib/io/mod.ts";
import type { Uuid } from "../lib/protocol/mod.ts";

const MIB = 1024 * 1024;
const [PARTITIONS, SIMULATED] = [10_000, 4];
const [ROUND_MS, YEAR_MS, UNDO_MS] = [30_000, 365 * 86_400_000, 86_400_000];
const [PACK_BYTES, TRAILER_BYTES] = [16 * MIB, 200];
const RULES = { smallChunkBytes: MIB, mergeCount: 32 };
const TIERING = { isEnabled: true, isEnding: false, isDeleting: false, retentionMs: YEAR_MS, retentionBytes: -1, delayMs: YEAR_MS };
const START_MS = Date.UTC(2026, 0, 1);
const roundBytes = Number(process.argv[2] ?? 100);
if (!(roundBytes >= 1)) throw new Error("BYTES must be a positive number");
const topicId = "AAAAAAAAAAAAAAAAAAAAAQ" as Uuid;
const io = { timers: { soon: setImmediate } } as unknown as Io;
const randomName = (number: number) => packName(number, crypto.getRandomValues(new Uint8Array(8)).toHex());
const randomCrc = () => Math.floor(Math.random() * 2 ** 32);
const headerOf = (number: number) => ({
  number,
  snapshotNumber: 1,
  atMs: START_MS + number * ROUND_MS,
  ownerId: topicId,
  clusterId: topicId,
});

function emptyCatalog(partitionCount: number): Catalog {
  const catalog = new Catalog();
  catalog.apply({ type: "topic", metadata: { topicId, name: "t", partitionCount, replicationFactor: 3, leaderEpoch: 0, settings: {} } });
  return catalog;
}

/** Each offset stands for one byte. */
function logOf(partition: number, end: number): LogState {
  const ends = { localStartOffset: end, stableOffset: end, highWatermark: end, awaitedOffset: end, endOffset: end };
  const tiering = { ...TIERING, chunkBytes: PACK_BYTES / 4 };
  return { topicId, partition, leaderEpoch: 0, startOffset: 0, cleanedTo: 0, purgeOffset: 0, ...ends, tiering };
}

/** Fills packs like a leader. Returns the uploaded bytes. */
function upload(draft: Draft, number: number, jobs: readonly (readonly [LogState, readonly OffsetRange[]])[]): number {
  const packs: { name: string; bytes: number; crc: number }[] = [];
  const results = jobs.map(([{ partition }, ranges]) => {
    const chunks: { chunk: Chunk; anchor: null }[] = [];
    for (const { from, end } of ranges) {
      for (let baseOffset = from; baseOffset < end; baseOffset = chunks.at(-1)!.chunk.endOffset) {
        if (packs.length === 0 || packs.at(-1)!.bytes >= PACK_BYTES) packs.push({ name: randomName(number), bytes: 0, crc: randomCrc() });
        const pack = packs.at(-1)!;
        const endOffset = Math.min(end, baseOffset + PACK_BYTES - pack.bytes);
        const [firstMs, newestMs] = [baseOffset, endOffset].map((offset) => Math.round(START_MS + offset / roundBytes * ROUND_MS));
        const place = { pack: pack.name, position: pack.bytes, bytes: endOffset - baseOffset + TRAILER_BYTES, crc: randomCrc() };
        const summary = {
          firstMs: firstMs!,
          newestMs: newestMs!,
          epochs: [[0, baseOffset] as const],
          trailerBytes: TRAILER_BYTES,
          trailerCrc: randomCrc(),
        };
        chunks.push({ chunk: { ...place, baseOffset, endOffset, cleanedTo: 0, purgeOffset: 0, ...summary }, anchor: null });
        pack.bytes += place.bytes;
      }
    }
    return { topicId, partition, continuesCopy: true, startOffset: 0, compactingTo: 0, chunks, problem: null };
  });
  for (const pack of packs) draft.add({ type: "pack", pack });
  for (const result of results) accept(draft, result, false);
  return packs.reduce((sum, { bytes }) => sum + bytes, 0);
}

function simulateYear(): Catalog {
  const catalog = emptyCatalog(SIMULATED);
  let rewrittenBytes = 0;
  for (let number = 1; number <= YEAR_MS / ROUND_MS; number++) {
    const draft = new Draft(catalog, headerOf(number).atMs);
    const logs = Array.from({ length: SIMULATED }, (_, partition) => logOf(partition, (number + 5 * partition) * roundBytes));
    upload(draft, number, logs.map((log) => [log, newRanges(catalog.copyOf(log)!, log)]));
    const due = duePacks(catalog, draft.nowMs, UNDO_MS / 16);
    rewrittenBytes += upload(draft, number, logs.map((log) => [log, oldRanges(catalog.copyOf(log)!, log, (pack) => due.has(pack), RULES)]));
    // Retired packs leave early, to keep the rounds fast. They are few: those of one day.
    if (number % 16 === 0) draft.add({ type: "expired", snapshotNumber: number - 1 });
    catalog.seal(headerOf(number));
  }
  console.log(`each record is uploaded again ${(rewrittenBytes / SIMULATED / roundBytes / (YEAR_MS / ROUND_MS)).toFixed(1)} times`);
  return catalog;
}

function multiplied(sample: Catalog): Catalog {
  const catalog = emptyCatalog(PARTITIONS);
  for (let first = 0; first < PARTITIONS; first += SIMULATED) {
    const packs = [...sample.packs.values()].filter(({ retiredIn }) => retiredIn === undefined);
    const names = new Map(packs.map(({ name }) => [name, randomName(Number(name.split("-")[0]))]));
    for (const pack of packs) catalog.apply({ type: "pack", pack: { ...pack, name: names.get(pack.name)!, crc: randomCrc() } });
    for (const [at, { chunks }] of sample.topics.get(topicId)!.partitions.entries()) {
      for (const chunk of chunks) {
        const own = { pack: names.get(chunk.pack)!, crc: randomCrc(), trailerCrc: randomCrc() };
        catalog.apply({ type: "chunk", topicId, partition: first + at, chunk: { ...chunk, ...own } });
      }
    }
  }
  return catalog;
}

const heapMiB = () => (Bun.gc(true), heapStats().heapSize / MIB);
const snapshot = await encodeManifest(io, headerOf(1), multiplied(simulateYear()).contents());
const [heapBefore, loadedFrom, catalog] = [heapMiB(), performance.now(), new Catalog()];
await forEachChange(io, decodeManifest(1, snapshot)!, (change) => catalog.apply(change));
catalog.seal(headerOf(1));
const loadMs = performance.now() - loadedFrom;
const copies = catalog.topics.get(topicId)!.partitions;
const chunkCount = copies.reduce((sum, { chunks }) => sum + chunks.length, 0);
console.log(
  `${(copies.reduce((sum, copy) => sum + endOf(copy), 0) / 1e12).toFixed(2)} TB in ${chunkCount} chunks and ${catalog.packs.size} packs`,
);
console.log(
  `catalog: ${(heapMiB() - heapBefore).toFixed(0)} MiB in memory, a snapshot of ${(snapshot.length / MIB).toFixed(0)} MiB, decoded in ${
    loadMs.toFixed(0)
  } ms`,
);
const plannedFrom = performance.now();
duePacks(catalog, START_MS, UNDO_MS);
for (const [partition, copy] of copies.entries()) {
  const log = logOf(partition, endOf(copy));
  void [oldRanges(copy, log, null, RULES), expiryOf(copy, log.tiering!, START_MS), uploadedLog(catalog, copy, log)];
}
console.log(`planning one round: ${(performance.now() - plannedFrom).toFixed(0)} ms`);
