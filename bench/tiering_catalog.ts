/**
 * `bun bench/tiering_catalog.ts [DAYS] [SAMPLE]`: simulates the rounds of DAYS (365) with the real planner, and measures the catalog of
 * 10,000 tiered partitions that get about 1 TB a year. SAMPLE partitions (10) run through all rounds, and the others get copies of their chunks.
 * A large sample shows how often records are uploaded again, because more partitions share each pack.
 */
import { heapStats } from "bun:jsc";
import { Catalog } from "../lib/bucket/catalog/catalog.ts";
import { endOf } from "../lib/bucket/catalog/types.ts";
import { decodeManifest, encodeManifest, forEachChange } from "../lib/bucket/objects/manifest.ts";
import type { Io } from "../lib/io/mod.ts";
import { emptyCatalog, PlannedHistory, TOPIC_ID } from "../tests/support/bucket/planned_history.ts";

const MIB = 1024 * 1024;
const PARTITIONS = 10_000;
const [days, sampleCount] = [Number(process.argv[2] ?? 365), Number(process.argv[3] ?? 10)];
if (!(days > 0 && sampleCount > 0 && PARTITIONS % sampleCount === 0)) {
  throw new Error("DAYS must be positive, and SAMPLE must divide 10000");
}
const io = { timers: { soon: setImmediate } } as unknown as Io;
const randomCrc = () => Math.floor(Math.random() * 2 ** 32);

function multiplied(sample: Catalog): Catalog {
  const catalog = emptyCatalog(PARTITIONS);
  const packs = [...sample.packs.values()].filter(({ retiredIn }) => retiredIn === undefined);
  for (let first = 0; first < PARTITIONS; first += sampleCount) {
    const names = new Map(packs.map(({ name }) => [name, name.replace(/\w+$/, crypto.getRandomValues(new Uint8Array(8)).toHex())]));
    for (const pack of packs) catalog.apply({ type: "pack", pack: { ...pack, name: names.get(pack.name)!, crc: randomCrc() } });
    for (const [at, { chunks }] of sample.topics.get(TOPIC_ID)!.partitions.entries()) {
      for (const chunk of chunks) {
        const own = { pack: names.get(chunk.pack)!, crc: randomCrc(), trailerCrc: randomCrc() };
        catalog.apply({ type: "chunk", topicId: TOPIC_ID, partition: first + at, chunk: { ...chunk, ...own } });
      }
    }
  }
  return catalog;
}

const history = new PlannedHistory(sampleCount, 100).run(days);
console.log(`each record is uploaded ${history.uploadsPerRecord.toFixed(1)} times`);
console.log(`each partition gets ${(history.ownPackCount / sampleCount / days).toFixed(1)} packs of its own a day`);

const heapMiB = () => (Bun.gc(true), heapStats().heapSize / MIB);
const heapBefore = heapMiB();
const snapshot = await encodeManifest(io, history.catalog.header!, multiplied(history.catalog).contents());
const [startedAt, loaded] = [performance.now(), new Catalog()];
await forEachChange(io, decodeManifest(history.catalog.header!.number, snapshot)!, (change) => loaded.apply(change));
loaded.sealSnapshot(history.catalog.header!);
const [endedAt, memoryMiB] = [performance.now(), heapMiB() - heapBefore - snapshot.length / MIB];
const copies = loaded.topics.get(TOPIC_ID)!.partitions;
const chunkCount = copies.reduce((sum, { chunks }) => sum + chunks.length, 0);
const terabytes = copies.reduce((sum, copy) => sum + endOf(copy), 0) / 1e12;
console.log(`${terabytes.toFixed(2)} TB in ${chunkCount} chunks and ${loaded.packs.size} packs`);
console.log(`catalog: ${memoryMiB.toFixed(0)} MiB in memory, and a snapshot of ${(snapshot.length / MIB).toFixed(0)} MiB`);
console.log(`loaded in ${(endedAt - startedAt).toFixed(0)} ms`);
