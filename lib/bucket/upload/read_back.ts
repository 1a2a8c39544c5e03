/**
 * Lets the store prove that it has what was written (decision 97). The controller does the reading, because a node that writes to another
 * directory would find its own objects there.
 */
import { crc32c, type NodeId } from "../../protocol/mod.ts";
import { VERSION_LEVELS, versionLevel } from "../../state/mod.ts";
import { type Catalog, type Draft, indexAt } from "../catalog/catalog.ts";
import type { ManifestHeader, Pack } from "../catalog/types.ts";
import { activeBrokers, type Context, PACKS_IN_MEMORY, STEP_MS } from "../context.ts";
import { problemOf, StepFailed } from "../errors.ts";
import { forEachCopy, type LedLog } from "../logs.ts";
import type { Damage } from "../objects/inspect.ts";
import { latestHeader, numbersFrom, readManifests } from "../objects/load.ts";
import { manifestKey, packKey, readingAhead } from "../objects/store.ts";
import type { Stored } from "./cut.ts";

/** The sample of a larger pack shows only that it can be read. */
const SAMPLE_BYTES = 1024 * 1024;
const SAME_STORE = "All nodes must reach the same store: check AWS_ENDPOINT_URL, or that they mount the same directory";
const BROKEN_STORE = "The store, or a proxy before it, does not keep what it acknowledges";

/** Runs on any node. Returns the time in a manifest, or null if this node does not find it. */
export async function look({ store }: Context, number: number): Promise<number | null> {
  return (await latestHeader(store, [number]))?.atMs ?? null;
}

/** It belongs to one loaded catalog. */
export class ReadBack {
  /** The first read error of the current round, with advice. */
  problem: string | null = null;
  readonly #context: Context;
  readonly #onDamage: (damage: Damage) => void;
  /** The broker epoch in which each node has found the latest manifest. */
  readonly #seenIn = new Map<NodeId, number>();
  readonly #strangers = new Set<NodeId>();
  /** Whether the latest pack of each node that was read back was intact. A sweep forgets the intact ones. */
  readonly #wasIntact = new Map<NodeId, boolean>();
  /** The old pack to read next. It stays until that has succeeded. */
  #sample: string | null = null;
  #hasSwept = false;
  /** All manifests that the catalog needs were read up to this number. */
  #readManifest: number;

  /** @param loadedManifest the last manifest that was loaded. */
  constructor(context: Context, loadedManifest: number, onDamage: (damage: Damage) => void) {
    this.#context = context;
    this.#readManifest = loadedManifest;
    this.#onDamage = onDamage;
  }

  /** Returns whether the node uses another store, in which no sweep would delete its packs. */
  isStranger(node: NodeId): boolean {
    return this.#strangers.has(node);
  }

  hasFailed(node: NodeId): boolean {
    return this.#wasIntact.get(node) === false;
  }

  /** Asks each node once after its start, and after a failure, whether it finds the latest manifest. */
  async beginRound(header: ManifestHeader | null): Promise<void> {
    const context = this.#context;
    const { nodeId, controller: { image } } = context.services;
    this.problem = null;
    this.#strangers.clear();
    if (header === null || versionLevel(image) < VERSION_LEVELS.lineage) return;
    const strangers: NodeId[] = [];
    await Promise.all(
      activeBrokers(context).map(async (node) => {
        const { brokerEpoch } = image.brokers.get(node)!;
        if (node === nodeId || this.#seenIn.get(node) === brokerEpoch) return;
        // If the call fails, the next round repeats it. The uploads of that node report the error.
        const row = await context.call(node, "look", { number: header.number }, STEP_MS);
        if (row.ok && row.value === header.atMs) this.#seenIn.set(node, brokerEpoch);
        else if (row.ok) strangers.push(node);
      }),
    );
    if (strangers.length === 0) return;
    if (await look(context, header.number) !== header.atMs) return this.#onDamage({ packs: [], hasManifests: true });
    for (const node of strangers) this.#strangers.add(node);
    this.problem = `Node ${Math.min(...strangers)} does not find "${
      manifestKey(header.number)
    }", which node ${nodeId} finds. ${SAME_STORE}`;
  }

  /**
   * Reads all packs with chunks of tiered logs, and one pack of each node after a sweep. Leaves out the first one that fails, and all later
   * ones, because their chunks would leave a gap. They get into the draft without chunks, so that they expire.
   */
  async ofUpload(draft: Draft, node: NodeId, stored: Stored): Promise<Stored> {
    const { packs, results, work } = stored;
    const tiered = results.filter((_, at) => work[at]!.log.tiering !== undefined);
    const names = new Set(tiered.flatMap(({ chunks }) => chunks.map(({ chunk }) => chunk.pack)));
    const wanted = packs.filter(({ name }, at) => names.has(name) || at === 0 && !this.#wasIntact.get(node));
    if (wanted.length === 0) return stored;
    const checked = new Set<Pack>();
    const problem = await this.#reading(async () => {
      for await (const [pack, flaw] of readingAhead(wanted, PACKS_IN_MEMORY, (pack) => this.#flawOf(pack))) {
        if (flaw !== null) throw new StepFailed(`Node ${node} has written "${packKey(pack.name)}", but ${this.#explained(node, flaw)}`);
        checked.add(pack);
      }
    });
    this.#wasIntact.set(node, problem === null);
    if (problem !== null) this.#seenIn.delete(node);
    const keptCount = problem === null ? packs.length : packs.indexOf(wanted[checked.size]!);
    for (const pack of packs.slice(keptCount)) draft.add({ type: "pack", pack: { ...pack, isDamaged: true } });
    const kept = packs.slice(0, keptCount).map((pack): Pack => checked.has(pack) ? { ...pack, isChecked: true } : pack);
    const keptNames = new Set(kept.map(({ name }) => name));
    return {
      ...stored,
      packs: kept,
      results: results.map((result) => ({ ...result, chunks: result.chunks.filter(({ chunk }) => keptNames.has(chunk.pack)) })),
      hasBacklog: stored.hasBacklog && problem === null,
      problem: problem ?? stored.problem,
    };
  }

  /** Reads the packs from before the tiering of these logs, if their records are still on the disks. Begins none after `budgetMs`. */
  async ofEarlierUploads(draft: Draft, logs: readonly LedLog[], budgetMs: number): Promise<void> {
    const [{ catalog }, { io }] = [draft, this.#context.services];
    const wanted = new Set<Pack>();
    await forEachCopy(io, catalog, logs, ({ localStartOffset }, { chunks }) => {
      for (const chunk of chunks.slice(indexAt(chunks, localStartOffset))) {
        const pack = catalog.packs.get(chunk.pack)!;
        if (!pack.isChecked && !pack.isDamaged) wanted.add(pack);
      }
    });
    const endsAt = io.clock.mono() + budgetMs;
    await this.#reading(async () => {
      for await (const [pack, flaw] of readingAhead(wanted, PACKS_IN_MEMORY, (pack) => this.#flawOf(pack))) {
        if (flaw === null) draft.add({ type: "pack", pack: { ...pack, isChecked: true } });
        else this.#onDamage({ packs: [pack.name], hasManifests: false });
        if (io.clock.mono() >= endsAt) break;
      }
    });
  }

  /** Call this before records leave the disks. @throws {StepFailed} @throws {IoFailed} @throws {DeadlineExceeded} */
  async ofManifests({ number: last, snapshotNumber }: ManifestHeader): Promise<void> {
    const unread = numbersFrom(Math.max(this.#readManifest + 1, snapshotNumber), last);
    for await (const [number, manifest] of readManifests(this.#context.store, unread)) {
      if (manifest === null) throw new StepFailed(`"${manifestKey(number)}" was written, but is damaged or missing. ${BROKEN_STORE}`);
    }
    this.#readManifest = last;
  }

  /** Chooses the next samples. @param archived the packs that the listing shows as archived. An operator may have restored some of them. */
  afterSweep({ packs }: Catalog, archived: readonly string[]): void {
    for (const [node, wasIntact] of this.#wasIntact) if (wasIntact) this.#wasIntact.delete(node);
    // A new controller has enough to read, so its first sweep chooses only an archived pack.
    const known = archived.filter((name) => packs.has(name));
    const names = known.length > 0 || !this.#hasSwept ? known : [...packs.keys()];
    this.#hasSwept = true;
    const usable = names.filter((name) => packs.get(name)?.isDamaged !== true);
    this.#sample ??= usable[Math.floor(this.#context.services.io.random("bucket").float() * usable.length)] ?? null;
  }

  /** Reads an old pack, if a sweep has chosen one. */
  async ofSample({ packs }: Catalog): Promise<void> {
    const pack = packs.get(this.#sample ?? "");
    const problem = pack && await this.#reading(async () => {
      if (await this.#flawOf(pack, SAMPLE_BYTES) !== null) this.#onDamage({ packs: [pack.name], hasManifests: false });
    });
    if (!problem) this.#sample = null;
  }

  /** Reads a byte of the oldest pack, which a lifecycle rule reaches first. If that fails, it becomes the sample, and this returns false. */
  async ofOldest({ packs }: Catalog): Promise<boolean> {
    const pack = packs.values().find(({ isDamaged, retiredIn }) => !isDamaged && retiredIn === undefined);
    const problem = pack && await this.#flawOf(pack, 1).catch((error) => problemOf(this.#context.services.io, error));
    if (problem) this.#sample = pack!.name;
    return !problem;
  }

  #flawOf({ name, bytes, crc }: Pack, bytesMax = Infinity): Promise<"missing" | "wrong" | null> {
    const length = Math.min(bytes, bytesMax);
    const flawOf = (found: Uint8Array | null) => {
      if (found === null) return "missing";
      if (found.length !== length) return "wrong";
      const isWhole = length === bytes;
      return isWhole && crc32c(found) !== crc ? "wrong" : null;
    };
    return this.#context.store.readPack({ pack: name, position: 0, bytes: length }, flawOf, (flaw) => flaw === null);
  }

  #explained(writer: NodeId, flaw: "missing" | "wrong"): string {
    const { nodeId } = this.#context.services;
    if (flaw === "wrong") return `it has other bytes. ${BROKEN_STORE}`;
    return `node ${nodeId} does not find it. ${writer === nodeId ? BROKEN_STORE : SAME_STORE}`;
  }

  /** Returns why `read` has failed, or null. */
  async #reading(read: () => Promise<void>): Promise<string | null> {
    const problem = await read().then(() => null, (error) => problemOf(this.#context.services.io, error));
    this.problem ??= problem;
    return problem;
  }
}
