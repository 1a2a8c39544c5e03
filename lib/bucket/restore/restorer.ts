/**
 * Drives restores while this node is the controller: of the whole cluster, and of single topics. The metadata and the ends of the logs are
 * the only state, so the next controller continues where this one has stopped.
 */
import { type BucketImage, isTiered, movesForReplicationFactor, targetReplicas, type TopicImage } from "../../state/mod.ts";
import { type Catalog, Draft, indexAt } from "../catalog/catalog.ts";
import { sizeOf } from "../catalog/contents.ts";
import { OFFSETS_TOPIC, partitionIdKey, type Uuid } from "../../protocol/mod.ts";
import { activeBrokers, type Context, FINISH_MS, isController, log, STEP_MS, valueOf } from "../context.ts";
import { BucketUnusable, problemOf, StepFailed } from "../errors.ts";
import { refuseMissingPacks } from "../lineage/missing.ts";
import { type LedLog, surveyLogs } from "../logs.ts";
import { Loop } from "../loop.ts";
import { loadCatalog, withLaterManifests } from "../objects/load.ts";
import { ManifestLog } from "../objects/manifest_log.ts";
import { manifestKey } from "../objects/store.ts";
import { mayStay } from "../tiering/adoption.ts";
import { tierChange, tierOf } from "../tiering/plan.ts";
import type { Writer } from "../upload/writer.ts";
import { restoreMetadata } from "./metadata.ts";
import { fillSteps, isFilled, sourceEnd } from "./plan.ts";
import { intactCatalog, type PartitionSource, sourceOf } from "./source.ts";
import { allEnds, takeOver } from "./takeover.ts";

/** The pause after a step without progress doubles from the first value to the second. */
const RETRY_MS = { min: 20, max: 10_000 };
const FILL_MS = 5_000;
/** How long a restore waits for the other brokers of a new cluster, so that they get their share of the partitions. */
const BROKERS_MS = 30_000;
const PROGRESS_MS = 10_000;
/** The pause of a topic with a damaged chunk. Its attempts download packs in vain, and take the turns of other topics. */
const DAMAGED_MS = 60_000;
const NO_RECORDS: PartitionSource = { startOffset: 0, chunks: [] };

interface Progress {
  source: readonly PartitionSource[] | null;
  /** Whether the records stay in the bucket. */
  isTiered?: boolean;
  bytesLeft: number | null;
  problem: string | null;
  /** Monotonic time. */
  pausedUntil?: number;
}

export class Restorer {
  readonly loop: Loop;
  /** Called if the restore of the whole cluster cannot continue. */
  onFailure: (error: BucketUnusable) => void = () => {};
  readonly #context: Context;
  readonly #writer: Writer;
  readonly #progress = new Map<Uuid, Progress>();
  readonly #catalogs = new Map<number, Catalog>();
  /** Describes records that a restored topic lacks, until it is confirmed. Another controller has only the log lines. */
  readonly #skipped = new Map<Uuid, string>();
  #hasMetadata = false;
  /** One listing is enough. It would slow down the next attempts to get ahead of a cluster that still writes. */
  #hasListedPacks = false;
  #problem: string | null = null;
  #pauseMs = RETRY_MS.min;
  /** The sum of the ends of the logs that are being filled. */
  #filled = 0;
  #waitsForBrokersUntil: number | null = null;
  #loggedAt = -Infinity;

  constructor(context: Context, writer: Writer) {
    this.#writer = writer;
    this.#context = context;
    this.loop = new Loop(context.services.io, () => this.#step());
  }

  progressOf(topicId: Uuid): Pick<Progress, "bytesLeft" | "problem"> {
    const { bytesLeft = null, problem = null } = this.#progress.get(topicId) ?? {};
    return { bytesLeft, problem: problem ?? this.#problem };
  }

  skippedIn(topicId: Uuid): string | null {
    return this.#skipped.get(topicId) ?? null;
  }

  get #deadline() {
    return this.#context.services.io.deadlines.in("bucket.metadata", STEP_MS);
  }
  get #filling(): readonly TopicImage[] {
    return [...this.#context.services.controller.image.topics.values()].filter(({ restore }) => restore?.source);
  }

  async #step(): Promise<number> {
    const { io, controller } = this.#context.services;
    const filledBefore = this.#filled;
    let isDone = !isController(this.#context);
    try {
      isDone ||= await this.#restore();
      this.#problem = null;
    } catch (error) {
      this.#problem = problemOf(io, error);
      if (error instanceof BucketUnusable && controller.image.bucket?.isRestoring) this.onFailure(error);
    }
    if (isDone) {
      for (const cache of [this.#progress, this.#catalogs]) cache.clear();
      for (const topicId of this.#skipped.keys()) if (!controller.image.topicById(topicId)?.restore) this.#skipped.delete(topicId);
      this.#pauseMs = RETRY_MS.min;
      return Infinity;
    }
    this.#logProgress();
    this.#pauseMs = this.#filled === filledBefore ? Math.min(RETRY_MS.max, 2 * this.#pauseMs) : RETRY_MS.min;
    return this.#pauseMs - RETRY_MS.min;
  }

  /** Returns whether nothing is left to do until the metadata changes. */
  async #restore(): Promise<boolean> {
    const { controller } = this.#context.services;
    if (controller.image.bucket?.isRestoring && !this.#hasMetadata) await this.#restoreMetadata();
    if (this.#filling.length > 0) await this.#fill(this.#filling);
    await this.#addReplicas();
    if (this.#filling.length > 0) return false;
    const { bucket } = controller.image;
    if (bucket?.isRestoring) await this.#change(bucket, { isRestoring: false });
    return true;
  }

  async #change(expected: BucketImage, changes: Partial<BucketImage>): Promise<void> {
    const { controller } = this.#context.services;
    await controller.changeBucket({ kind: "changeBucket", expected, next: { ...expected, ...changes } }, this.#deadline);
  }

  async #restoreMetadata(): Promise<void> {
    const { io, controller } = this.#context.services;
    await controller.catchUp(this.#deadline);
    const before = controller.image.bucket!;
    if (before.isRestoring && before.restoredManifest === 0) await this.#change(before, { restoredManifest: await this.#claim(before) });
    const { nodes, brokers, bucket } = controller.image;
    if (!bucket!.isRestoring) return;
    const missing = [...nodes.values()].filter(({ id, isBroker }) => isBroker && !brokers.has(id)).map(({ id }) => id);
    this.#waitsForBrokersUntil ??= io.clock.mono() + BROKERS_MS;
    if (brokers.size === 0 || missing.length > 0 && io.clock.mono() < this.#waitsForBrokersUntil) {
      throw new StepFailed(`Waiting for ${missing.length === 0 ? "a broker" : `node ${missing.join(" and node ")}`}`);
    }
    await restoreMetadata(this.#context, await this.#catalogAt(bucket!.restoredManifest), bucket!.restoredManifest);
    this.#hasMetadata = true;
  }

  /** Chooses the manifest to restore. Unless the cluster is only a copy, writes that manifest itself, which fences the old cluster. */
  async #claim({ ownerId, isReadOnly }: BucketImage): Promise<number> {
    const { services: { io, controller, settings }, store } = this.#context;
    const listed = await intactCatalog(store, settings.bucketRestoreSkipDamaged);
    if (!settings.bucketRestoreSkipDamaged && !this.#hasListedPacks) await refuseMissingPacks(store, listed.catalog);
    this.#hasListedPacks = true;
    const loaded = isReadOnly ? listed : await withLaterManifests(store, listed);
    const { catalog } = loaded;
    if (catalog.header === null) throw new BucketUnusable(`Cannot restore "${store.url}": it has no copy of a cluster any more`);
    if (!isReadOnly) {
      const manifests = new ManifestLog(store, loaded, { ownerId, clusterId: controller.image.clusterId });
      await manifests.write(takeOver(new Draft(catalog, io.clock.wall())));
    }
    this.#catalogs.set(catalog.header.number, catalog);
    return catalog.header.number;
  }

  async #catalogAt(manifestNumber: number): Promise<Catalog> {
    const catalog = this.#catalogs.get(manifestNumber) ?? await this.#load(manifestNumber);
    this.#catalogs.clear();
    this.#catalogs.set(manifestNumber, catalog);
    return catalog;
  }

  /** @throws {BucketUnusable} */
  async #load(manifestNumber: number): Promise<Catalog> {
    const { services: { controller, settings }, store } = this.#context;
    await this.#refuseExpiredCopy();
    const { catalog, latest } = await intactCatalog(store, settings.bucketRestoreSkipDamaged, manifestNumber);
    const { isRestoring, isReadOnly, ownerId } = controller.image.bucket!;
    const isReplaced = isRestoring && !isReadOnly && latest?.number === manifestNumber && latest.ownerId !== ownerId;
    if (!isReplaced) return catalog;
    throw new BucketUnusable(
      `Cannot finish the restore of "${store.url}": "${manifestKey(manifestNumber)}" is not the one that it has written. Check that the ` +
        "address leads to the right place. If a copy to there has finished since then, restore again on other, empty disks",
    );
  }

  /** The original does not know of a copy, and deletes what has expired. That is no damage to skip. @throws {BucketUnusable} */
  async #refuseExpiredCopy(): Promise<void> {
    const { services: { controller: { image: { bucket } } }, store } = this.#context;
    if (!bucket?.isReadOnly || (await loadCatalog(store)).catalog.expiredBefore <= bucket.restoredManifest) return;
    throw new BucketUnusable(
      `Cannot finish the copy of "${store.url}": it has taken longer than "bucket.undo.ms" of the original, which has deleted objects ` +
        "that the copy needs. Raise that setting there, and make a new copy on other, empty disks",
    );
  }

  /** Returns null if the source cannot be read. That does not hold up other topics, unless the whole cluster is restored. */
  async #sourceOf({ topicId, restore }: TopicImage): Promise<readonly PartitionSource[] | null> {
    const { services: { io, controller }, store } = this.#context;
    if (!this.#progress.has(topicId)) this.#progress.set(topicId, { source: null, bytesLeft: null, problem: null });
    const [progress, source] = [this.#progress.get(topicId)!, restore!.source!];
    try {
      if (progress.source === null) {
        const catalog = await this.#catalogAt(source.manifestNumber);
        progress.isTiered = catalog.topics.get(source.topicId)?.metadata.isTiered === true;
        progress.source = await sourceOf(store, catalog, source);
      }
      const isInCatalog = !progress.isTiered || source.topicId === topicId || this.#writer.adopt(topicId, progress.source);
      return isInCatalog ? progress.source : null;
    } catch (error) {
      if (controller.image.bucket?.isRestoring) throw error;
      progress.problem = problemOf(io, error);
      return null;
    }
  }

  async #fill(topics: readonly TopicImage[]): Promise<void> {
    const { io, controller, settings } = this.#context.services;
    const sources = new Map<TopicImage, readonly PartitionSource[]>();
    for (const topic of topics) {
      const source = await this.#sourceOf(topic);
      const isPaused = !settings.bucketRestoreSkipDamaged &&
        io.clock.mono() < (this.#progress.get(topic.topicId)!.pausedUntil ?? -Infinity);
      if (source !== null && !isPaused) sources.set(topic, source);
    }
    const logs = await surveyLogs(this.#context, topics.map(({ topicId }) => topicId));
    this.#filled = [...logs.byKey.values()].reduce((sum, { endOffset, startOffset }) => sum + endOffset + startOffset, 0);
    const open: { readonly log: LedLog; readonly source: PartitionSource }[] = [];
    const filled: Uuid[] = [];
    for (const [{ topicId, partitions }, all] of sources) {
      const led = partitions.flatMap(({ partition }) => logs.byKey.get(partitionIdKey({ topicId, partition })) ?? []);
      const left = (await this.#skipTiered(topicId, led, all)).filter((one) => !isFilled(one));
      const hasLeaders = led.length === partitions.length;
      const bytesLeft = left.reduce((sum, { log, source: { chunks } }) => sum + sizeOf(chunks.slice(indexAt(chunks, log.endOffset))), 0);
      Object.assign(this.#progress.get(topicId)!, {
        bytesLeft,
        problem: hasLeaders ? null : logs.problem ?? "A partition has no working leader",
      });
      if (hasLeaders && left.length === 0 && this.#tieredLogs(topicId, led, all).every((log) => this.#isTiered(log))) filled.push(topicId);
      for (const one of left) open.push(one);
    }
    if (filled.length > 0) await controller.changeBucket({ kind: "finishRestoreStep", step: "filled", topicIds: filled }, this.#deadline);

    const { bucket, topics: byName } = controller.image;
    const needsEnds = bucket?.isRestoring === true && byName.get(OFFSETS_TOPIC)?.restore?.source;
    const restoredEnds = needsEnds ? allEnds(await this.#catalogAt(bucket.restoredManifest)) : [];
    const replies = await Promise.all(Array.from(Map.groupBy(open, ({ log }) => log.leader), ([leader, ofLeader]) => {
      const request = { steps: fillSteps(ofLeader), restoredEnds, skipsDamaged: settings.bucketRestoreSkipDamaged, budgetMs: FILL_MS };
      return this.#context.call(leader, "fill", request, FILL_MS + FINISH_MS);
    }));
    const failures = replies.flatMap((row) => row.ok ? row.value : []);
    if (failures.some(({ kind }) => kind !== "failed")) await this.#refuseExpiredCopy();
    for (const { topicId, kind, problem } of failures) {
      const progress = this.#progress.get(topicId)!;
      if (kind === "skipped") this.#skipped.set(topicId, problem);
      else if (kind === "failed") progress.problem ??= problem;
      else if (bucket?.isRestoring) throw new BucketUnusable(problem);
      else Object.assign(progress, { problem, pausedUntil: io.clock.mono() + DAMAGED_MS });
    }
    for (const row of replies) valueOf(row);
  }

  #tieredLogs(topicId: Uuid, logs: readonly LedLog[], sources: readonly PartitionSource[]): readonly LedLog[] {
    return this.#progress.get(topicId)!.isTiered ? logs.filter(({ partition }) => mayStay(sources[partition] ?? NO_RECORDS)) : [];
  }

  #isTiered(log: LedLog): boolean {
    return isTiered(tierOf(this.#context.services.controller.image, log));
  }

  /** Returns what each log must get. A tiered one only skips the offsets of its copy, and gets its log start in the metadata. */
  async #skipTiered(
    topicId: Uuid,
    logs: readonly LedLog[],
    sources: readonly PartitionSource[],
  ): Promise<readonly { readonly log: LedLog; readonly source: PartitionSource }[]> {
    const sourceOfLog = ({ partition }: LedLog) => sources[partition] ?? NO_RECORDS;
    const tiered = new Set(this.#tieredLogs(topicId, logs, sources));
    const all = logs.map((log) => ({
      log,
      source: tiered.has(log) ? { startOffset: sourceEnd(sourceOfLog(log)), chunks: [] } : sourceOfLog(log),
    }));
    const due = all.filter((one) => tiered.has(one.log) && isFilled(one) && !this.#isTiered(one.log));
    // The adopted chunks decide. Parts of the source may have expired, before the adoption or after it.
    const startOf = (log: LedLog) => (this.#writer.catalog?.copyOf(log) ?? sourceOfLog(log)).startOffset;
    const changes = due.map(({ log }) => tierChange("check", log, Math.min(startOf(log), log.endOffset)));
    if (changes.length > 0) await this.#context.services.controller.changeBucket({ kind: "changeTiers", changes }, this.#deadline);
    return all;
  }

  /** Gives restored topics their former number of replicas, as far as the cluster has brokers. */
  async #addReplicas(): Promise<void> {
    const { controller } = this.#context.services;
    for (const { topicId } of [...controller.image.topics.values()].filter(({ restore }) => restore?.replicationFactor)) {
      const { image } = controller;
      const topic = image.topicById(topicId);
      if (topic?.restore?.source !== null) continue;
      const wanted = topic.restore.replicationFactor;
      const possible = Math.min(wanted, activeBrokers(this.#context).filter((id) => !image.leaving.has(id)).length);
      const lacking = new Set(topic.partitions.filter((one) => targetReplicas(one).length < possible).map(({ partition }) => partition));
      if (lacking.size > 0) {
        const moves = valueOf(movesForReplicationFactor(image, topic, possible)).filter(({ partition }) => lacking.has(partition));
        for (const row of await controller.reassignPartitions(moves, this.#deadline)) valueOf(row);
      }
      if (possible < wanted) continue;
      await controller.changeBucket({ kind: "finishRestoreStep", step: "replicated", topicIds: [topicId] }, this.#deadline);
    }
  }

  #logProgress(): void {
    const now = this.#context.services.io.clock.mono();
    if (this.#loggedAt === -Infinity) this.#loggedAt = now;
    if (now - this.#loggedAt < PROGRESS_MS) return;
    this.#loggedAt = now;
    const all = this.#filling.map(({ topicId }) => this.progressOf(topicId));
    const problem = this.#problem ?? all.find(({ problem }) => problem !== null)?.problem;
    const properties = { topicsLeft: all.length, bytesLeft: all.reduce((sum, { bytesLeft }) => sum + (bytesLeft ?? 0), 0) };
    log(problem ? "warn" : "info", "Restoring from the bucket", { ...properties, ...problem && { problem } });
  }
}
