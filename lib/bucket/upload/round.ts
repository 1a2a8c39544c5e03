/**
 * One round of uploads, on the controller: it learns the ends of all logs, lets their leaders upload, and drafts the next manifest.
 *
 * The ends are read in an order that makes a restore safe: first the group offsets, then the records, and then the schemas. The offsets wait
 * in a `Cut` until the copy has those records. So a restored application repeats work rather than skips it, and each record finds its schema.
 */
import { cleanupDefaults } from "../../config/mod.ts";
import { isTiered } from "../../state/mod.ts";
import type { Draft } from "../catalog/catalog.ts";
import { updateEntries, updateTopics } from "../catalog/metadata.ts";
import { type NodeId, OFFSETS_TOPIC, partitionIdKey, SCHEMAS_TOPIC, type Uuid } from "../../protocol/mod.ts";
import { endOf, hasRecords, type PartitionKey } from "../catalog/types.ts";
import { type Context, FINISH_MS } from "../context.ts";
import { LOST_ADVICE, StepFailed } from "../errors.ts";
import { forEachCopy, type LedLog, type Logs, surveyLogs } from "../logs.ts";
import type { Uploaded } from "../messages.ts";
import { isUnchecked } from "../tiering/plan.ts";
import { type Cut, Ends, isUsable, keepPacks, type Stored, type Work } from "./cut.ts";
import { accept, duePacks, extendForSkip, followLog, keptEndOf, needsOwnPacks, newRanges, oldRanges, onlyExtends } from "./plan.ts";
import type { ReadBack } from "./read_back.ts";

/** The parts of the interval for open transactions, and for uploading offsets again or reading them back. New records may take all of it. */
const TRANSACTION_FRACTION = 1 / 6;
const REWRITE_FRACTION = 1 / 3;
/** The longest wait for open transactions if no group offsets depend on them. */
const SHORT_WAIT_MS = 1_000;
/** Time for replacing the copy of a compacted log. If that takes several rounds, the copy lacks some keys meanwhile (see `accept`). */
const REPLACEMENT_MS = 600_000;

/** The start of a round, on the monotonic clock and on the wall clock. */
interface RoundStart {
  readonly at: number;
  readonly atMs: number;
}

/** What a controller remembers from round to round. It belongs to one loaded catalog. */
export class RoundMemory {
  /** The leader epoch in which each log was last compared with its copy, by `partitionIdKey`. */
  readonly comparedIn = new Map<string, number>();
  /** Index of the metadata entry up to which the catalog has the users, ACLs, quotas and settings. */
  metadataIndex = -1;
  hadBacklog = false;
  /** The oldest round whose records or positions may still wait for open transactions. */
  waiting: { readonly start: RoundStart; readonly ends: Ends } | null = null;
  /** The positions that wait for records. Later ones stay in their logs meanwhile. */
  cut: Cut | null = null;
  /** Whether all positions of the latest cut that has ended are in the copy. */
  hasWholeCut = false;
}

export interface RoundOptions {
  readonly manifestNumber: number;
  /** Monotonic time. */
  readonly startedAt: number;
  readonly intervalMs: number;
  /** How long a wasteful pack stays in use. */
  readonly cleanupDelayMs: number;
  /** Whether the catalog may lack changes, because manifests are damaged or missing. */
  readonly mayLackChunks: boolean;
  /** The topics whose lost records an operator has given up. */
  readonly givenUp: ReadonlySet<Uuid>;
  /** Gets the topics with records that neither the disks nor the bucket have. */
  readonly lacking: Set<Uuid>;
  readonly readBack: ReadBack;
}

export class Round {
  /** Why a part of the cluster is not copied, or null. */
  problem: string | null = null;
  /** Whether the next round should begin at once. */
  hasBacklog = false;
  /** The logs of tiered topics. */
  readonly tiered: LedLog[] = [];
  readonly #context: Context;
  readonly #draft: Draft;
  readonly #memory: RoundMemory;
  readonly #options: RoundOptions;
  /** How far compaction had come when new records were read. It may have removed some because of records after the surveyed end. */
  readonly #cleanedTo = new Map<string, number>();
  #duePacks: ReadonlySet<string> | null = null;

  constructor(context: Context, draft: Draft, memory: RoundMemory, options: RoundOptions) {
    this.#context = context;
    this.#draft = draft;
    this.#memory = memory;
    this.#options = options;
  }

  /**
   * Returns the start of the latest round before which the draft has everything, or null if that time has not advanced.
   * @throws {StepFailed} if the bucket lacks records that have left the disks. The draft must not be written then.
   */
  async run(): Promise<RoundStart | null> {
    const { intervalMs, readBack } = this.#options;
    const memory = this.#memory;
    await readBack.beginRound(this.#draft.catalog.header);
    const { offsets, records, isComplete: areAllLed } = await this.#survey();
    this.#accept(await this.#store(this.#fairOrder(this.#newWork(records)), intervalMs, true));
    const hasAllRecords = areAllLed && records.every((log) => this.#isCopied(log));
    if (memory.cut !== null && !isUsable(this.#draft.catalog, memory.cut)) memory.cut = null;
    if (hasAllRecords) await this.#copyPositions(offsets, records);
    if (memory.cut !== null) keepPacks(this.#draft, memory.cut);
    await readBack.ofEarlierUploads(this.#draft, this.tiered, intervalMs * REWRITE_FRACTION);
    memory.hadBacklog = this.hasBacklog;
    if (this.hasBacklog) {
      this.problem ??= "The bucket takes records more slowly than they arrive, or is still catching up";
      return null;
    }
    this.#accept(await this.#store(await this.#rewrites(records), intervalMs * REWRITE_FRACTION, false));
    const hasPositions = memory.hasWholeCut && offsets.every((log) => this.isCompared(log));
    return hasAllRecords && hasPositions ? this.#completeAt([...offsets, ...records]) : null;
  }

  /** Call this only if all `records` are copied to their last stable offsets. So positions advance even if some transaction is always open. */
  async #copyPositions(offsets: readonly LedLog[], records: readonly LedLog[]): Promise<void> {
    const blocking = this.#endCut(records);
    if (blocking !== undefined) return this.#noteOpenTransaction(blocking);
    const { intervalMs } = this.#options;
    for (const log of offsets) followLog(this.#draft, log);
    const fresh = await this.#store(this.#newWork(offsets), intervalMs, true);
    const results = new Map(fresh.flatMap(({ results }) => results.map((result) => [partitionIdKey(result), result])));
    const extended = offsets.filter((log) => {
      const result = results.get(partitionIdKey(log));
      return result === undefined ? this.#isCopied(log) : onlyExtends(result, this.#copyOf(log), log);
    });
    const again = await this.#store(await this.#rewrites(extended, true), intervalMs * REWRITE_FRACTION, false);
    const stored = [...fresh, ...again];
    // A cut without positions need not wait, and would only hold up the next one.
    const awaited = stored.some(({ packs }) => packs.length > 0) ? records : [];
    this.#memory.cut = { offsets, stored, ends: new Ends(awaited) };
    this.#endCut(records);
  }

  /** Adds the waiting positions to the copy, or returns a log for which they must wait. */
  #endCut(records: readonly LedLog[]): LedLog | undefined {
    const { cut } = this.#memory;
    const [blocking] = cut?.ends.missedBy(records, ({ stableOffset }) => stableOffset) ?? [];
    if (cut === null || blocking !== undefined) return blocking;
    this.#accept(cut.stored);
    this.#memory.cut = null;
    this.#memory.hasWholeCut = cut.offsets.every((log) => this.#isCopied(log));
    return undefined;
  }

  /** Records behind an open transaction are not uploaded, so the copy is only as new as the first of them. */
  #completeAt(logs: readonly LedLog[]): RoundStart | null {
    const [start, { waiting }] = [{ at: this.#options.startedAt, atMs: this.#draft.nowMs }, this.#memory];
    const copiedTo = (log: LedLog) => endOf(this.#copyOf(log));
    const behind = logs.filter((log) => copiedTo(log) < log.awaitedOffset);
    if (waiting !== null && waiting.ends.missedBy(behind, copiedTo).length > 0) {
      const [blocking] = waiting.ends.missedBy(behind, ({ stableOffset }) => stableOffset);
      if (blocking !== undefined) this.#noteOpenTransaction(blocking);
      return null;
    }
    this.#memory.waiting = { start, ends: new Ends(behind) };
    return behind.length === 0 ? start : waiting?.start ?? null;
  }

  #noteOpenTransaction({ topicId, partition }: LedLog): void {
    const name = `${this.#draft.catalog.topics.get(topicId)!.metadata.name}-${partition}`;
    this.problem ??= `The records of "${name}" wait for an open transaction. "barnabas transaction list" shows it`;
  }

  async #survey() {
    const [context, draft] = [this.#context, this.#draft];
    const { controller, nodeSettings } = context.services;
    const waitMs = Math.round(this.#options.intervalMs * TRANSACTION_FRACTION);
    const shortWaitMs = Math.min(waitMs, SHORT_WAIT_MS);
    const surveyOf = (name: string): Promise<Logs> => {
      const topic = controller.image.topics.get(name);
      return topic === undefined ? Promise.resolve({ byKey: new Map(), problem: null }) : surveyLogs(context, [topic.topicId], shortWaitMs);
    };
    const offsets = await surveyOf(OFFSETS_TOPIC);
    const topicsBefore = new Map(Array.from(controller.image.topics.values(), (topic) => [topic.topicId, topic]));
    // A transaction that has committed offsets may lie behind an open one in the partitions of its results.
    const hasNewOffsets = [...offsets.byKey.values()].some((log) => !this.#isCopied(log));
    const records = await surveyLogs(context, null, hasNewOffsets ? waitMs : shortWaitMs);
    const schemas = await surveyOf(SCHEMAS_TOPIC);

    const { image } = controller;
    if (image.index !== this.#memory.metadataIndex) {
      this.#memory.metadataIndex = image.index;
      updateTopics(draft, image);
      await updateEntries(context.services.io, draft, image, cleanupDefaults(nodeSettings), context.undoTime.follow(draft.catalog));
    }
    const found = { offsets: [] as LedLog[], records: [] as LedLog[], isComplete: true };
    for (const { metadata } of draft.catalog.topics.values()) {
      const { name, topicId, partitionCount } = metadata;
      if (image.topicById(topicId)?.restore?.source) continue;
      const logs = name === OFFSETS_TOPIC ? offsets : name === SCHEMAS_TOPIC ? schemas : records;
      const olderCount = topicsBefore.get(topicId)?.partitions.length ?? 0;
      for (let partition = 0; partition < partitionCount && hasRecords(metadata); partition++) {
        const log = logs.byKey.get(partitionIdKey({ topicId, partition }));
        // A partition that was created during the survey belongs to the next round.
        if (log === undefined && partition >= olderCount) continue;
        // Its restore has ended during the survey, or its leader does not know that yet.
        if (log?.isFilling) {
          found.isComplete = false;
          continue;
        }
        if (log?.tiering !== undefined) this.tiered.push(log);
        if (log === undefined || isUnchecked(image, log)) {
          if (log !== undefined) extendForSkip(draft, log);
          found.isComplete = false;
          const why = log === undefined ? 'has no working leader. "barnabas doctor" shows why' : "must catch up with the bucket first";
          this.problem ??= logs.problem ?? `Cannot copy "${name}-${partition}": it ${why}`;
          continue;
        }
        if (logs !== offsets) followLog(draft, log);
        (logs === offsets ? found.offsets : found.records).push(log);
      }
    }
    this.#checkHistory(records);
    return found;
  }

  /** A new snapshot would hide the missing objects, also after an operator has put them back. @throws {StepFailed} */
  #checkHistory(logs: Logs): void {
    const { mayLackChunks, givenUp, lacking } = this.#options;
    let problem: string | null = null;
    const { image } = this.#context.services.controller;
    for (const { topicId, name, tiers = [], restore } of image.topics.values()) {
      if (givenUp.has(topicId) || restore?.source) continue;
      for (const [partition, tier] of tiers) {
        if (!isTiered(tier)) continue;
        const [log, copy] = [logs.byKey.get(partitionIdKey({ topicId, partition })), this.#draft.catalog.copyOf({ topicId, partition })];
        const hole = mayLackChunks ? copy?.chunks.find(({ isHole, endOffset }) => isHole && endOffset > tier.startOffset) : undefined;
        const copiedEnd = copy === undefined ? 0 : endOf(copy);
        const end = Math.max(hole?.baseOffset ?? copiedEnd, tier.startOffset);
        const hasGap = log !== undefined && log.localStartOffset > end;
        // An unclean leader does not know which records the other replicas have evicted.
        const mayHaveGap = mayLackChunks && (log === undefined || isUnchecked(image, log));
        if (!hasGap && !mayHaveGap) continue;
        lacking.add(topicId);
        problem ??= hasGap
          ? `lacks the offsets ${end} to ${
            Math.min(log.localStartOffset, hole?.endOffset ?? Infinity) - 1
          } of "${name}-${partition}", which have left the disks`
          : `may lack old records of "${name}-${partition}", which has no working leader`;
      }
    }
    if (problem !== null) throw new StepFailed(`Nothing is written to the bucket, because it ${problem}. ${LOST_ADVICE}`);
  }

  #copyOf(key: PartitionKey) {
    return this.#draft.catalog.copyOf(key)!;
  }

  #isCopied(log: LedLog): boolean {
    const copy = this.#draft.catalog.copyOf(log);
    const neededEnd = Math.max(log.stableOffset, this.#cleanedTo.get(partitionIdKey(log)) ?? 0);
    return (copy === undefined ? 0 : endOf(copy)) >= neededEnd && this.isCompared(log);
  }

  /** Returns whether the log is known to continue its copy. */
  isCompared(log: LedLog): boolean {
    return !this.#draft.catalog.copyOf(log)?.anchor || this.#memory.comparedIn.get(partitionIdKey(log)) === log.leaderEpoch;
  }

  /** Small chunks come first, so that they share few packs with large ones. During a backlog, each partition is sometimes the first. */
  #fairOrder(all: readonly Work[]): readonly Work[] {
    const countOf = ({ ranges }: Work) => ranges.reduce((sum, { from, end }) => sum + end - from, 0);
    const sorted = all.toSorted((a, b) => countOf(a) - countOf(b));
    const first = this.#memory.hadBacklog ? Math.floor(this.#context.services.io.random("bucket").float() * sorted.length) : 0;
    return [...sorted.slice(first), ...sorted.slice(0, first)];
  }

  #newWork(logs: readonly LedLog[]): readonly Work[] {
    return logs.map((log) => {
      const ranges = newRanges(this.#copyOf(log), log);
      const replaces = ranges.length > 0 && ranges[0]!.from < endOf(this.#copyOf(log));
      return { log, ranges, neededEnd: replaces ? log.stableOffset : 0 };
    });
  }

  /** @param areInCut whether the copies reach the last stable offsets only with the chunks of a cut. */
  async #rewrites(logs: readonly LedLog[], areInCut = false): Promise<readonly Work[]> {
    const { catalog, nowMs } = this.#draft;
    const due = this.#duePacks ??= duePacks(catalog, nowMs, this.#options.cleanupDelayMs);
    const isDue = due.size === 0 ? null : (pack: string) => due.has(pack);
    const all: Work[] = [];
    await forEachCopy(this.#context.services.io, catalog, logs, (log, copy) => {
      const neededEnd = areInCut ? log.stableOffset : 0;
      const ranges = oldRanges(copy, log, isDue, this.#context.limits, Math.max(endOf(copy), neededEnd));
      if (ranges.length > 0) all.push({ log, ranges, neededEnd, hasOwnPacks: needsOwnPacks(copy, log, ranges, nowMs) });
    });
    return all.sort((a, b) => Number(a.hasOwnPacks) - Number(b.hasOwnPacks));
  }

  /** Lets the leaders write packs, and reads them back. Adds no chunks to the draft. */
  async #store(all: readonly Work[], budgetMs: number, areNew: boolean): Promise<readonly Stored[]> {
    const needed = all.filter(({ log, ranges }) => ranges.length > 0 || !this.isCompared(log));
    const uploads = await Promise.all(
      Array.from(Map.groupBy(needed, ({ log }) => log.leader), async ([leader, work]) => {
        return { leader, work, uploaded: await this.#upload(leader, work, budgetMs) };
      }),
    );
    const stored: Stored[] = [];
    // One node at a time, and after this node's own upload, because the memory has room for only a few packs.
    for (const { leader, work, uploaded } of uploads) {
      if (uploaded === null) continue;
      stored.push(await this.#options.readBack.ofUpload(this.#draft, leader, { ...uploaded, work, areNew }));
      this.problem ??= stored.at(-1)!.problem;
    }
    return stored;
  }

  /** Returns null after a failure. */
  async #upload(leader: NodeId, work: readonly Work[], fullBudgetMs: number): Promise<Uploaded | null> {
    const { manifestNumber, givenUp, readBack } = this.#options;
    if (readBack.isStranger(leader)) {
      this.problem ??= readBack.problem;
      return null;
    }
    const jobs = work.map(({ log: { topicId, partition, leaderEpoch }, ranges, hasOwnPacks = false }) => {
      const { anchor } = this.#copyOf({ topicId, partition });
      return { topicId, partition, leaderEpoch, ranges, anchor, skipsLost: givenUp.has(topicId), hasOwnPacks };
    });
    // One pack shows whether the store works again.
    const isTrial = readBack.hasFailed(leader);
    const replacesCopy = work.some(({ log, neededEnd, ranges }) => neededEnd > 0 && ranges.at(-1)!.end > endOf(this.#copyOf(log)));
    const budgetMs = isTrial ? 0 : Math.max(fullBudgetMs, replacesCopy ? REPLACEMENT_MS : 0);
    const row = await this.#context.call(leader, "upload", { manifestNumber, jobs, budgetMs }, budgetMs + FINISH_MS);
    this.problem ??= row.ok ? row.value.problem && `Node ${leader}: ${row.value.problem}` : row.message;
    return row.ok ? { ...row.value, hasBacklog: row.value.hasBacklog && !isTrial } : null;
  }

  #accept(stored: readonly Stored[]): void {
    const draft = this.#draft;
    for (const { packs, results, hasBacklog, work, areNew } of stored) {
      const countBefore = draft.changes.length + packs.length;
      for (const pack of packs) draft.add({ type: "pack", pack });
      for (const [at, result] of results.entries()) {
        const { log, neededEnd } = work[at]!;
        accept(draft, { ...result, compactingTo: Math.max(result.compactingTo, neededEnd) }, areNew && hasBacklog, keptEndOf(log));
        if (result.hasLostRecords) this.#options.lacking.add(log.topicId);
        if (areNew) this.#cleanedTo.set(partitionIdKey(result), result.compactingTo);
        if (result.continuesCopy !== null) this.#memory.comparedIn.set(partitionIdKey(result), log.leaderEpoch);
        const { name } = draft.catalog.topics.get(result.topicId)!.metadata;
        if (result.problem !== null) this.problem ??= `Cannot copy "${name}-${result.partition}": ${result.problem}`;
      }
      this.hasBacklog ||= hasBacklog && draft.changes.length > countBefore;
    }
  }
}
