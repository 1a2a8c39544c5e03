/**
 * The controller's work for tiered topics (decision 87). After each manifest, it begins and ends the tiering of partitions, applies their
 * retention, lets logs catch up after an unclean election, and tells the replicas which records may leave their disks.
 */
import { invariant, sumOf } from "../../base/mod.ts";
import { expiryTime } from "../../io/mod.ts";
import type { UploadedLog } from "../../replication/types.ts";
import { isTiered, type TierChange } from "../../state/mod.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { type NodeId, partitionIdKey, type Uuid } from "../../protocol/mod.ts";
import { type Chunk, endOf, type PartitionCopy } from "../catalog/types.ts";
import { activeBrokers, type Context, FINISH_MS, log, PACKS_IN_MEMORY, STEP_MS } from "../context.ts";
import { problemOf } from "../errors.ts";
import { forEachCopy, type LedLog, surveyLogs } from "../logs.ts";
import type { RequestOf } from "../messages.ts";
import { decodeChunk } from "../objects/chunk.ts";
import { readingAhead } from "../objects/store.ts";
import {
  endBeforeTakeover,
  evictedLog,
  expiredEnd,
  expiringCount,
  expiryOf,
  isUnchecked,
  mayBegin,
  tierChange,
  tierOf,
  uploadedLog,
} from "./plan.ts";

/** Number of changes in one command. */
const CHANGES_MAX = 2_000;
/** Time in each round for the search of expired records within chunks. */
const SEARCH_MS = 2_000;
/** Retention pauses when the wall clock jumps, so that an operator can correct it (HAZARDS C1). */
const CLOCK_JUMP_MS = 60_000;
const CLOCK_PAUSE_MS = 3_600_000;
const NAMES_MAX = 10;

/** Log starts that a catalog can ask for. */
const NOTHING_DELETED = 0;
const ALL_DELETED = Infinity;

type OfCopy<T> = (copy: PartitionCopy | undefined, log: LedLog) => T;

export class Tiers {
  readonly #context: Context;
  readonly #onDamage: (pack: string) => void;
  /** The wall clock minus the monotonic clock. */
  #clockOffsetMs: number;
  /** Monotonic time. */
  #expiresFrom = -Infinity;
  /** The topics that the latest warning of a first retention check covers. */
  #announced: ReadonlySet<string> = new Set();

  constructor(context: Context, onDamage: (pack: string) => void) {
    const { clock } = context.services.io;
    this.#context = context;
    this.#onDamage = onDamage;
    this.#clockOffsetMs = clock.wall() - clock.mono();
  }

  get #image() {
    return this.#context.services.controller.image;
  }

  get areInUse(): boolean {
    return this.#image.topics.values().some(({ tiers }) => tiers !== undefined);
  }

  /** Call this while the bucket has all changes of the catalog. Returns a problem, or null. */
  async afterRound(catalog: Catalog, logs: readonly LedLog[], isCompared: (log: LedLog) => boolean): Promise<string | null> {
    const nowMs = this.#retentionTime();
    this.#announce(catalog, logs, nowMs);
    const changes: TierChange[] = [];
    const partly: (readonly [LedLog, Chunk])[] = [];
    const unchecked: (readonly [LedLog, number])[] = [];
    const ready: LedLog[] = [];
    await forEachCopy(this.#context.services.io, catalog, logs, (log, copy) => {
      const tier = tierOf(this.#image, log);
      if (isUnchecked(this.#image, log)) return void unchecked.push([log, Math.max(endOf(copy), tier!.startOffset)]);
      if (this.#ends(log)) return void changes.push(tierChange("end", log, log.localStartOffset));
      if (!isCompared(log)) return;
      if (!isTiered(tier) && !mayBegin(catalog, copy, log)) return;

      const { startOffset, partlyExpired } = expiryOf(copy, log.tiering!, nowMs);
      invariant(startOffset <= endOf(copy), "retention deletes only records that it has seen in the bucket");
      if (!isTiered(tier)) changes.push(tierChange("check", log, Math.max(startOffset, log.startOffset)));
      else if (startOffset > tier!.startOffset) changes.push(tierChange("delete", log, startOffset));
      else if (partlyExpired !== null) partly.push([log, partlyExpired]);
      // Otherwise a restore would download the whole topic, which may not fit its disks.
      if (catalog.topics.get(log.topicId)!.metadata.isTiered) ready.push(log);
    });
    const problem = await this.#catchUp(unchecked, changes) ?? await this.#expireParts(partly, nowMs, changes);
    await this.#change(changes);
    await this.#report(catalog, ready, (copy, log) => uploadedLog(catalog, copy, log));
    return problem;
  }

  /**
   * The work of a cluster that is fenced, or whose bucket fails. Only an operator's setting can end tiering now, and no log start moves.
   * @param catalog that of the cluster which has taken the bucket over, or null.
   */
  withoutRound(catalog: Catalog | null): Promise<string | null> {
    return this.#follow(catalog, (copy, log) => copy && endBeforeTakeover(copy, log), () => NOTHING_DELETED);
  }

  /**
   * The work of a cluster that was made with `--restore-copy`. It follows the deletions that the catalog of the original has recorded.
   * @param lacking gets the topics whose records the catalog lacks for an unknown reason, unless they are in `givenUp`.
   */
  followOriginal(catalog: Catalog, givenUp: ReadonlySet<Uuid>, lacking: Set<Uuid>): Promise<string | null> {
    const deleted = new Set(catalog.deletions.flatMap(({ kind, metadata }) => kind === "topic" ? [metadata.topicId] : []));
    const recordedStart: OfCopy<number> = (copy, log) => {
      switch (fateInOriginal(copy, log, deleted.has(log.topicId), givenUp.has(log.topicId))) {
        case "stored":
          return copy?.startOffset ?? NOTHING_DELETED;
        case "deleted":
          return ALL_DELETED;
        case "missing":
          lacking.add(log.topicId);
          return NOTHING_DELETED;
      }
    };
    // A copy cannot tell the later records of the original from those that it has restored.
    return this.#follow(catalog, () => 0, recordedStart);
  }

  /** @param ownEnd returns where a log continues after an unclean election, or undefined if that is unknown. */
  async #follow(catalog: Catalog | null, ownEnd: OfCopy<number | undefined>, recordedStart: OfCopy<number>): Promise<string | null> {
    const tiered = [...this.#image.topics.values()].filter(({ tiers, restore }) => tiers !== undefined && !restore?.source);
    if (tiered.length === 0) return null;
    const logs = await surveyLogs(this.#context, tiered.map(({ topicId }) => topicId));
    const changes: TierChange[] = [];
    const unchecked: (readonly [LedLog, number])[] = [];
    for (const log of logs.byKey.values()) {
      const [tier, copy] = [tierOf(this.#image, log), catalog?.copyOf(log)];
      if (tier === undefined || log.tiering === undefined) continue;
      if (isUnchecked(this.#image, log)) {
        const end = ownEnd(copy, log) ?? (log.tiering.isEnding ? 0 : undefined);
        if (end !== undefined) unchecked.push([log, Math.max(tier.startOffset, end)]);
        continue;
      }
      const startOffset = recordedStart(copy, log);
      const { isReadOnly } = this.#image.bucket!;
      invariant(startOffset === NOTHING_DELETED || isReadOnly, "only a read-only copy follows the deletions of another cluster");
      const hasNoneLeft = isReadOnly && Math.max(startOffset, tier.startOffset) >= log.localStartOffset;
      if (this.#ends(log) || hasNoneLeft) changes.push(tierChange("end", log, log.localStartOffset));
      else if (startOffset > tier.startOffset) changes.push(tierChange("delete", log, startOffset));
    }
    const problem = await this.#catchUp(unchecked, changes);
    await this.#change(changes);
    if (catalog !== null) await this.#report(catalog, [...logs.byKey.values()].filter((log) => catalog.copyOf(log)), evictedLog);
    return problem;
  }

  #ends(log: LedLog): boolean {
    const tier = tierOf(this.#image, log);
    if (tier === undefined) return false;
    return isTiered(tier) ? log.tiering!.isEnding : !log.tiering!.isEnabled;
  }

  /** Warns of the records that leaders will delete with the settings of their start (decision 68). Only the catalog knows these records. */
  #announce(catalog: Catalog, logs: readonly LedLog[], nowMs: number): void {
    const countOf = (log: LedLog) => expiringCount(catalog.copyOf(log)!, log, nowMs);
    const affected = logs.filter((log) => log.tiering!.noticeMs !== undefined && countOf(log) > 0);
    const names = new Set(affected.map(({ topicId }) => catalog.topics.get(topicId)!.metadata.name));
    const isKnown = names.values().every((name) => this.#announced.has(name));
    this.#announced = names;
    if (isKnown) return;
    log("warn", "The first retention check will delete records of tiered topics", {
      inMs: affected.reduce((least, { tiering }) => Math.min(least, tiering!.noticeMs!), Infinity),
      recordsMax: sumOf(affected, countOf),
      topicCount: names.size,
      topics: [...names].slice(0, NAMES_MAX).join(", "),
      fix: 'To keep them, restart with a longer retention, or run "barnabas config set topic/NAME retention.ms=-1 retention.bytes=-1"',
    });
  }

  /** Returns the time that retention uses. */
  #retentionTime(): number {
    const { clock } = this.#context.services.io;
    const nowMs = expiryTime(clock);
    if (nowMs === 0) return -Infinity;
    const jumpMs = nowMs - clock.mono() - this.#clockOffsetMs;
    this.#clockOffsetMs += jumpMs;
    if (jumpMs > CLOCK_JUMP_MS && this.areInUse) {
      this.#expiresFrom = clock.mono() + CLOCK_PAUSE_MS;
      log("warn", "The wall clock jumped: for an hour, no records of tiered topics expire by their age", { jumpMs: Math.round(jumpMs) });
    }
    return clock.mono() < this.#expiresFrom ? -Infinity : nowMs;
  }

  /** Lets each log continue at an offset. The bucket has the committed records before it, so the leader's own ones no longer count. */
  async #catchUp(targets: readonly (readonly [LedLog, number])[], changes: TierChange[]): Promise<string | null> {
    let problem: string | null = null;
    await Promise.all(Array.from(Map.groupBy(targets, ([{ leader }]) => leader), async ([leader, ofLeader]) => {
      const pieces = ofLeader.map(([{ topicId, partition }, end]) => ({
        topicId,
        partition,
        after: 0,
        chunk: null,
        endOffset: end,
        startOffset: end,
      }));
      const request = { steps: [pieces], restoredEnds: [], skipsDamaged: false, budgetMs: STEP_MS };
      const row = await this.#context.call(leader, "fill", request, STEP_MS + FINISH_MS);
      const failure = row.ok ? row.value[0]?.problem : row.message;
      if (failure !== undefined) problem ??= `After an unclean election, a partition cannot catch up with the bucket: ${failure}`;
    }));
    if (targets.length === 0) return null;
    this.#context.services.io.coveragePoint("bucket.tier.catch_up");
    const { byKey } = await surveyLogs(this.#context, [...new Set(targets.map(([{ topicId }]) => topicId))]);
    for (const [key, end] of targets) {
      const log = byKey.get(partitionIdKey(key));
      if (log !== undefined && log.localStartOffset >= end) changes.push(tierChange("check", log, 0));
    }
    return problem;
  }

  async #expireParts(partly: readonly (readonly [LedLog, Chunk])[], nowMs: number, changes: TierChange[]): Promise<string | null> {
    const { services: { io }, store } = this.#context;
    const endsAt = io.clock.mono() + SEARCH_MS;
    const read = ([, chunk]: readonly [LedLog, Chunk]) => store.readPack(chunk, (bytes) => decodeChunk(chunk, bytes));
    try {
      for await (const [[log, chunk], content] of readingAhead(partly, PACKS_IN_MEMORY, read)) {
        io.coveragePoint("bucket.tier.partly_expired");
        if (content === null) this.#onDamage(chunk.pack);
        else changes.push(tierChange("delete", log, expiredEnd(chunk, content.batches, nowMs - log.tiering!.retentionMs)));
        if (io.clock.mono() >= endsAt) break;
      }
      return null;
    } catch (error) {
      return `Expired records are not deleted: ${problemOf(io, error)}`;
    }
  }

  async #change(changes: TierChange[]): Promise<void> {
    const { io, controller } = this.#context.services;
    for (const { action } of changes) io.coveragePoint(`bucket.tier.${action}`);
    while (changes.length > 0) {
      await controller.changeBucket(
        { kind: "changeTiers", changes: changes.splice(0, CHANGES_MAX) },
        io.deadlines.in("bucket.metadata", STEP_MS),
      );
    }
  }

  /** A node that misses the report keeps its records until the next one. */
  async #report(catalog: Catalog, logs: readonly LedLog[], describe: (copy: PartitionCopy, log: LedLog) => UploadedLog): Promise<void> {
    const byNode = new Map<NodeId, RequestOf<"evict">[number][]>(activeBrokers(this.#context).map((node) => [node, []]));
    await forEachCopy(this.#context.services.io, catalog, logs, (log, copy) => {
      const { topicId, partition } = log;
      const uploaded = { topicId, partition, ...describe(copy, log) };
      for (const node of this.#image.topicById(topicId)?.partitions[partition]?.replicas ?? []) byNode.get(node)?.push(uploaded);
    });
    await Promise.all(
      Array.from(byNode, ([node, copies]) => copies.length > 0 ? this.#context.call(node, "evict", copies, STEP_MS) : null),
    );
  }
}

/** Returns what has become of the records that a read-only copy has only in the bucket of its original. */
function fateInOriginal(
  copy: PartitionCopy | undefined,
  log: LedLog,
  isTopicDeleted: boolean,
  isGivenUp: boolean,
): "stored" | "deleted" | "missing" {
  const hasAllOnDisk = log.localStartOffset <= log.startOffset;
  const reachesDisk = copy !== undefined && endOf(copy) >= log.localStartOffset;
  if (hasAllOnDisk || reachesDisk) return "stored";
  if (isGivenUp) return "deleted";
  return copy === undefined && isTopicDeleted ? "deleted" : "missing";
}

/** Runs on each replica. */
export async function evict({ services: { io, controller, partitions, storage } }: Context, copies: RequestOf<"evict">): Promise<null> {
  const deadline = io.deadlines.in("bucket.evict", STEP_MS / 2);
  // The tiering of a partition may have begun a moment ago.
  await controller.catchUp(deadline);
  for (const copy of copies) partitions.byId(copy.topicId, copy.partition)?.uploaded(copy);
  await io.deadlines.guard(deadline, "the disk", storage.evict());
  return null;
}
