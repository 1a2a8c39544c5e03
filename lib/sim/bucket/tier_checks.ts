/**
 * Compares the tiered partitions of a site with the bucket, after each change of either:
 * - A restore would find each record that has left a disk.
 * - The bucket keeps each record that it has once had, also after a merge, an unclean election or a rescue.
 * - A log start moves only as far as DeleteRecords or retention allow.
 */
import { BucketUnusable, readCatalog } from "../../bucket/mod.ts";
import type { Io } from "../../io/mod.ts";
import { baseOffsetOf, forEachBatch, lastOffsetOf } from "../../protocol/mod.ts";
import { isTiered, type TopicImage } from "../../state/mod.ts";
import { PageCacheDisk } from "../disk/disk.ts";
import { FIRST_WALL_MS, Machine } from "../machine.ts";
import { NO_NET } from "../null_io.ts";
import { stackOf, type World } from "../world.ts";
import { keyOf, timeOf } from "./content.ts";
import type { Site } from "./site.ts";
import { frozenStore, type SimStore } from "./store.ts";
import { AGING, CONVERTED, FRAGILE, SWITCHED, TRIMMED } from "./topics.ts";

const CHECK_MS = 20;

type Objects = ReadonlyMap<string, Uint8Array>;
type Copy = NonNullable<ReturnType<Awaited<ReturnType<typeof readCatalog>>["copyOf"]>>;

interface TieredPartition {
  readonly topic: TopicImage;
  readonly partition: number;
  readonly key: string;
  /** The highest values that a replica has had. */
  readonly start: number;
  readonly localStart: number;
}

interface Conditions {
  readonly hasExactClocks: boolean;
  /** After damage to a manifest, the bucket may lack records for a while that are still on the disks. */
  readonly hasDamage: boolean;
}

export class TierChecks {
  readonly #world: World;
  readonly #site: Site;
  readonly #store: SimStore;
  readonly #io: Io;
  readonly #conditions: Conditions;
  #checked = "";
  #isStopped = false;

  constructor(world: World, site: Site, store: SimStore, conditions: Conditions) {
    this.#world = world;
    this.#site = site;
    this.#store = store;
    this.#conditions = conditions;
    this.#io = new Machine(world, "inspector", new PageCacheDisk(world, "inspector"), NO_NET).start();
    this.#schedule();
  }

  /** Call this before another cluster takes the bucket over. */
  stop(): void {
    this.#isStopped = true;
  }

  #schedule(): void {
    this.#io.timers.after(CHECK_MS, () => {
      if (!this.#isStopped) this.#check().then(() => this.#schedule(), (error: unknown) => this.#world.fail(stackOf(error)));
    });
  }

  async #check(): Promise<void> {
    const partitions = this.#tieredPartitions();
    const state = `${this.#store.version} ${partitions.map(({ start, localStart }) => [start, localStart])}`;
    if (state === this.#checked) return;
    this.#checked = state;
    const [objects, { replaced }] = [this.#store.undamaged(), this.#store];
    const problem = await this.#problemIn(objects, partitions);
    const isExcused = problem !== null && replaced.size > 0 &&
      await this.#problemIn(new Map([...objects, ...replaced]), partitions) === null;
    if (problem !== null && !isExcused) this.#world.fail(`tiering: ${problem}`);
  }

  async #problemIn(objects: Objects, partitions: readonly TieredPartition[]): Promise<string | null> {
    const catalog = await readCatalog(this.#io, frozenStore(this.#store.url, objects)).catch((error: unknown) => {
      if (error instanceof BucketUnusable) return error.message;
      throw error;
    });
    if (typeof catalog === "string") return catalog;
    for (const one of partitions) {
      const { topic: { name, topicId }, partition, start, localStart } = one;
      const chunks = catalog.copyOf({ topicId, partition })?.chunks ?? [];
      const problem = this.#wrongStart(one, chunks) ?? this.#missingRecord(one, chunks, objects);
      if (problem !== null) return `${name}-${partition} (from ${start}, on a disk from ${localStart}) ${problem}`;
    }
    return null;
  }

  #tieredPartitions(): readonly TieredPartition[] {
    const { ledger, topics, revived } = this.#site;
    this.#site.sample();
    return topics.filter(({ topicId, restore }) => !restore?.source && !revived.has(topicId)).flatMap((topic) =>
      [...topic.tiers ?? []].filter(([, tier]) => isTiered(tier)).map(([partition]) => {
        const key = keyOf({ topicId: topic.topicId, partition });
        return { topic, partition, key, start: ledger.highestStarts.get(key) ?? 0, localStart: ledger.highestLocalStarts.get(key) ?? 0 };
      })
    );
  }

  #wrongStart(one: TieredPartition, chunks: Copy["chunks"]): string | null {
    const [{ topic: { name, restore }, key, start }, { ledger }] = [one, this.#site];
    const allowed = ledger.allowedStarts.get(key) ?? 0;
    // The end of tiering deletes records. `checkUndo` checks the start of an undo, and then allows it.
    if (start <= allowed || name === SWITCHED || restore !== undefined && !ledger.allowedStarts.has(key)) return null;
    const problem = this.#wrongDeletion(one, chunks, allowed);
    if (problem === null) ledger.allowStart(key, start);
    return problem;
  }

  #wrongDeletion({ topic: { name, configs }, key, start }: TieredPartition, chunks: Copy["chunks"], allowed: number): string | null {
    const { ledger } = this.#site;
    if (name === TRIMMED) {
      const kept = chunks.filter(({ endOffset }) => endOffset > start);
      const keptBytes = kept.reduce((sum, { bytes, trailerBytes = 0 }) => sum + bytes - trailerBytes, 0);
      return keptBytes < Number(configs.get("retention.bytes")) ? `keeps only ${keptBytes} bytes` : null;
    }
    if (name !== AGING) return `has lost its records from offset ${allowed} on without a deletion`;
    const oldestMs = FIRST_WALL_MS + this.#world.now - Number(configs.get("retention.ms"));
    const young = ledger.recordsOf(key).find((record) => record.place.offset < start && timeOf(record) > oldestMs);
    return young !== undefined && this.#conditions.hasExactClocks ? `has deleted ${young.id} before its time` : null;
  }

  #missingRecord({ topic, key, start, localStart }: TieredPartition, chunks: Copy["chunks"], objects: Objects): string | null {
    const { ledger } = this.#site;
    const [first, end] = [chunks[0]?.baseOffset ?? 0, chunks.at(-1)?.endOffset ?? 0];
    if (localStart > start && (first > start || end < localStart)) return `has only the offsets from ${first} to ${end} in the bucket`;
    const hasAllRecords = ![FRAGILE, CONVERTED].includes(topic.name) && !this.#site.isRescued;
    for (const record of ledger.recordsOf(key).filter(({ place }) => place.offset >= start)) {
      const { id, place: { offset } } = record;
      const chunk = chunks.find(({ baseOffset, endOffset }) => baseOffset <= offset && offset < endOffset);
      const bytes = chunk &&
        objects.get(`packs/${chunk.pack}`)?.subarray(chunk.position, chunk.position + chunk.bytes - (chunk.trailerBytes ?? 0));
      if (bytes !== undefined && hasAt(bytes, offset, id)) {
        // A rescue can lose a commit before its upload. The records are then uploaded as aborted ones.
        if (this.#site.isRescued && record.isTransactional) continue;
        // A replica that has compacted more of its log may still replace the chunk.
        if (topic.name !== CONVERTED && !this.#conditions.hasDamage) ledger.tiered.add(record);
      } else if (ledger.tiered.has(record) || hasAllRecords && offset < localStart) return `lacks ${id} at offset ${offset} in the bucket`;
    }
    return null;
  }
}

/** The same id can be at another offset, if its producer has repeated a request. */
function hasAt(batches: Uint8Array, offset: number, id: string): boolean {
  let isFound = false;
  forEachBatch(batches, (at, size) => {
    const hasOffset = baseOffsetOf(batches, at) <= offset && offset <= lastOffsetOf(batches, at);
    isFound ||= hasOffset && Buffer.from(batches.buffer, batches.byteOffset + at, size).includes(id);
  });
  return isFound;
}
