/** Keeps the bucket up to date while this node is the controller. It is the only writer of manifests, and the only one that deletes objects. */
import { invariant } from "../../base/mod.ts";
import { expiryTime } from "../../io/mod.ts";
import { type Uuid, uuidFromBytes } from "../../protocol/mod.ts";
import { type BucketImage, hasTieredPartitions } from "../../state/mod.ts";
import { Catalog, Draft } from "../catalog/catalog.ts";
import type { Pack } from "../catalog/types.ts";
import { type Context, isController, log, STEP_MS, undoMs } from "../context.ts";
import { problemOf, StepFailed } from "../errors.ts";
import { Announcements } from "../lineage/announcements.ts";
import { lackOf, withKnownManifests } from "../lineage/missing.ts";
import { readFenceReason, readOwnCatalog, unlessExpired } from "../lineage/own_catalog.ts";
import { reclaim } from "../lineage/reclaim.ts";
import { fenceProblem, isAbandoned, type Reader } from "../lineage/standing.ts";
import { surveyLogs } from "../logs.ts";
import { Loop } from "../loop.ts";
import type { Report } from "../messages.ts";
import type { Damage } from "../objects/inspect.ts";
import { loadCatalog, type Loaded, reloadCatalog, withLaterManifests } from "../objects/load.ts";
import { decodeManifest } from "../objects/manifest.ts";
import { type Author, ManifestLog } from "../objects/manifest_log.ts";
import { packKey } from "../objects/store.ts";
import { Recovery } from "../recovery/recovery.ts";
import { noteSkipped } from "../restore/takeover.ts";
import type { PartitionSource } from "../restore/source.ts";
import { Tiers } from "../tiering/tiers.ts";
import { adopt } from "../tiering/adoption.ts";
import type { FenceReason } from "../types.ts";
import { ReadBack } from "./read_back.ts";
import { Round, RoundMemory } from "./round.ts";
import { compareObjects, deleteExpired } from "./sweep.ts";
import { CLOCK_ERROR_MS, noteEarlyExpiry } from "./wrong_clock.ts";

/**
 * The part of `bucket.undo.ms` for which each of three steps may wait: the replacement of a wasteful pack, the next snapshot, and the
 * deletion of expired objects.
 */
const CLEANUP_FRACTION = 1 / 16;
/** A bucket with more packs is listed less often, so that the listings need about one request a minute. */
const SWEEP_PACKS = 10_000;
/** The first pause after a round that has left something out. It doubles up to the interval. */
const RETRY_MS = 1_000;

/** A confirmation outlasts a few failed rounds, but must not apply to a later loss. */
const GIVE_UP_ROUNDS = 5;

/** A busy cluster may write the next manifest first. */
const TAKEOVER_ROUNDS = 10;

const ABANDONED_COPY = '"bucket take-over" has put aside the state that this copy relies on. Make a new copy on other, empty disks';

const randomId = ({ services: { io } }: Context): Uuid => uuidFromBytes(io.random("bucket").bytes(16));

/** Returns the metadata for a bucket to which the cluster has not written yet. */
export const newBucket = (context: Context): BucketImage => ({
  ...{ url: context.store.url, ownerId: randomId(context), isReadOnly: false, isRestoring: false, restoredManifest: 0 },
  ...{ neededManifest: 0, neededChecksum: 0, announcedManifest: 0, announcedId: 0, isRescued: false, isAhead: false, offlineExpiryMs: 0 },
});

/** The state of one term as the controller. */
interface Session {
  readonly manifests: ManifestLog;
  readonly announcements: Announcements;
  readonly term: number;
  readonly memory: RoundMemory;
  readonly readBack: ReadBack;
  /** Whether the next round must read the bucket again. */
  isStale: boolean;
  /** Monotonic times. */
  refreshesAt: number;
  sweepsAt: number;
  /** The name of the last pack that an unfinished sweep has seen, or null. */
  sweptTo: string | null;
  /** Why the last sweep has failed, or null. */
  sweepProblem: string | null;
  /** Those that the last sweep has found. The next manifest adds them. */
  readonly unknownPacks: Pack[];
}

export class Writer {
  readonly loop: Loop;
  readonly #context: Context;
  readonly #onReport: (report: Report) => void;
  readonly #id: Uuid;
  #session: Session | null = null;
  /** Monotonic time at which the last complete round began. */
  #completeAt: number | null = null;
  #fenceReason: FenceReason | null = null;
  /** Number of rounds for which an operator's wish to take the bucket over still applies. */
  #takeoverRounds = 0;
  #failures = 0;
  /** Whether each checked pack is damaged, by its name. The next manifest records this. */
  readonly #checkedPacks = new Map<string, boolean>();
  #hasDamagedManifests = false;
  /** The topics whose loss an operator has confirmed, each with the manifest before that loss. */
  readonly #confirmed = new Map<Uuid, number>();
  readonly #tiers: Tiers;
  readonly #recovery: Recovery;
  #loaded: Loaded | null = null;
  /** Whether `#loaded` has exactly the changes of its manifests, so that later ones can be added. */
  #isLoadedExact = false;
  /** See `catalog`. */
  #readable: Catalog | null = null;
  /** The result of `readOwnCatalog`, while the cluster is fenced. */
  #ownCatalog: Catalog | null | undefined;
  /** Whether this process has found all packs of the tiered topics once. A mount is wrong from a start on. */
  #hasSeenPacks = false;
  /** The tiered topics of which the latest round has missed records. */
  #lacking: ReadonlySet<Uuid> = new Set();
  /** The topics whose lost records an operator has given up, each with the number of rounds for which that still applies. */
  readonly #givenUp = new Map<Uuid, number>();
  /** The restored topics that get their chunks with the next manifest. */
  readonly #adoptions = new Map<Uuid, readonly PartitionSource[]>();
  #writtenTopics: ReadonlySet<Uuid> = new Set();

  constructor(context: Context, onReport: (report: Report) => void) {
    this.#context = context;
    this.#onReport = onReport;
    this.#id = randomId(context);
    this.#tiers = new Tiers(context, (pack) => this.repair({ packs: [pack], hasManifests: false }));
    this.#recovery = new Recovery(context.store);
    this.loop = new Loop(context.services.io, () => this.#step());
  }

  /** Null while it is not loaded. During a round, it has changes after the manifest `lastNumber`. */
  get manifests(): Pick<ManifestLog, "catalog" | "lastNumber" | "completeAtMs"> | null {
    return this.#session?.manifests ?? null;
  }

  /** The catalog for readers. It outlasts a failure, and may then have chunks that no manifest has. Their packs stay until it is replaced. */
  get catalog(): Catalog | null {
    return isController(this.#context) ? this.#readable : null;
  }

  get lacking(): ReadonlySet<Uuid> {
    return this.#lacking;
  }

  /** Lets the next rounds leave gaps for the records of a tiered topic that neither the disks nor the bucket have. */
  giveUp(topicId: Uuid): void {
    this.#givenUp.set(topicId, GIVE_UP_ROUNDS);
  }

  /** An idle cluster makes no requests, so it would notice a takeover, a wrong mount or an archive only at its next sweep. Never rejects. */
  async refresh(): Promise<void> {
    const [session, { services: { io }, store }] = [this.#session, this.#context];
    if (session === null || io.clock.mono() < session.refreshesAt) return;
    session.refreshesAt = io.clock.mono() + this.#intervalMs;
    try {
      const { manifests, manifests: { lastNumber } } = session;
      await manifests.checkPlace();
      const next = decodeManifest(lastNumber + 1, await store.getManifest(lastNumber + 1));
      session.isStale = next !== null && next.header.writer?.id !== this.#id;
      if (!session.isStale && await session.readBack.ofOldest(manifests.catalog)) return;
    } catch (error) {
      log("debug", "Reading the bucket again", { cause: problemOf(io, error) });
      session.isStale = true;
    }
    await this.loop.wake();
  }

  get isTakingOver(): boolean {
    return this.#takeoverRounds > 0;
  }

  /** Lets the next rounds take the bucket back, if this cluster is fenced. */
  takeOver(): void {
    this.#takeoverRounds = TAKEOVER_ROUNDS;
  }

  /** Returns whether the manifest of the latest round has the topic. The catalog may have it earlier. */
  hasWritten(topicId: Uuid): boolean {
    return this.#writtenTopics.has(topicId);
  }

  /** Gives a restored topic the chunks of another one, without a download. Returns whether a manifest has them. */
  adopt(topicId: Uuid, sources: readonly PartitionSource[]): boolean {
    if (this.hasWritten(topicId)) return true;
    if (!this.#adoptions.has(topicId)) void this.loop.wake();
    this.#adoptions.set(topicId, sources);
    return false;
  }

  /** Uploads damaged objects again, beginning with the next round. */
  repair({ packs, hasManifests, mendedPacks = [] }: Damage): void {
    for (const name of mendedPacks) this.#checkedPacks.set(name, false);
    for (const name of packs) this.#checkedPacks.set(name, true);
    this.#hasDamagedManifests ||= hasManifests;
  }

  /** Lets lost records expire, beginning with the next round. */
  confirmLoss(topicId: Uuid, manifestNumber: number): void {
    this.#confirmed.set(topicId, manifestNumber);
  }

  get #intervalMs(): number {
    return this.#context.services.settings.bucketLagMs / 2;
  }
  get #cleanupDelayMs(): number {
    return undoMs(this.#context) * CLEANUP_FRACTION;
  }

  async #step(): Promise<number> {
    const { services: { io, controller }, store } = this.#context;
    const { bucket } = controller.image;
    const isActive = isController(this.#context) && !bucket?.isRestoring;
    const isReadOnly = bucket?.isReadOnly === true && bucket.url === store.url;
    // An idle cluster may not have noticed yet that it is fenced.
    const takesOver = this.isTakingOver;
    const isSessionOutdated = this.#session?.isStale || this.#session?.term !== controller.quorum().term;
    if (!isActive || isReadOnly || takesOver || isSessionOutdated) this.#session = null;
    if (!isController(this.#context)) this.#forget();
    if (!isActive) return Infinity;
    if (isReadOnly) return await this.#followOriginal();
    const startedAt = io.clock.mono();
    let outcome: { readonly problem: string | null; readonly hasBacklog: boolean };
    try {
      outcome = await this.#copy(this.#session ??= await this.#open(takesOver));
    } catch (error) {
      this.#session = null;
      outcome = { problem: problemOf(io, error), hasBacklog: false };
    }
    if (this.#context.isClosed) return Infinity;
    await this.#followExpiryTime(outcome.problem === null);
    if (takesOver) this.#takeoverRounds = this.#session === null ? this.#takeoverRounds - 1 : 0;
    const isUnfinished = this.#session === null && !await this.#whileNotWriting();
    this.#report(outcome.problem ?? this.#session?.sweepProblem ?? null);
    this.#failures = outcome.problem === null ? 0 : this.#failures + 1;
    if (outcome.hasBacklog) return 0;
    const regularMs = startedAt + this.#intervalMs - io.clock.mono();
    if (isUnfinished) return Math.min(regularMs, RETRY_MS);
    return this.#failures === 0 ? regularMs : Math.min(regularMs, RETRY_MS * 2 ** (this.#failures - 1));
  }

  /** Retention continues while rounds fail. So the metadata keeps its time until a round has noted the deletions: see `noteEarlyExpiry`. */
  async #followExpiryTime(hasNotedAll: boolean): Promise<void> {
    const { io, controller } = this.#context.services;
    const [notedMs, nowMs] = [controller.image.bucket?.offlineExpiryMs, expiryTime(io.clock)];
    if (notedMs === undefined || (hasNotedAll ? notedMs - nowMs : nowMs - notedMs) <= CLOCK_ERROR_MS) return;
    try {
      await new Announcements(this.#context, controller.quorum().term).noteOfflineExpiry(hasNotedAll ? 0 : nowMs);
    } catch (error) {
      log("debug", "Cannot note the time of retention. The next round tries again", { cause: problemOf(io, error) });
    }
  }

  #forget(): void {
    this.#loaded = this.#readable = this.#fenceReason = null;
    this.#ownCatalog = undefined;
    this.#takeoverRounds = 0;
  }

  /** Serves the tiered topics of a cluster that is fenced, or whose bucket fails. Returns false if that should be repeated soon. */
  async #whileNotWriting(): Promise<boolean> {
    try {
      // Only the leader epochs of a restored cluster show where its own records begin.
      const isOfTakeover = this.#fenceReason === "taken-over" && this.#loaded?.damaged === null;
      return await this.#tiers.withoutRound(isOfTakeover || this.#readable === this.#ownCatalog ? this.#readable : null) === null;
    } catch (error) {
      log("warn", "Cannot change the tiered topics", { problem: problemOf(this.#context.services.io, error) });
      return false;
    }
  }

  /** Serves the tiered topics of a cluster that was made with `--restore-copy`. Returns the time until the next attempt. */
  async #followOriginal(): Promise<number> {
    const { io, controller } = this.#context.services;
    if (!this.#tiers.areInUse && this.#lacking.size === 0) return Infinity;
    const [givenUp, lacking] = [new Set(this.#givenUp.keys()), new Set<Uuid>()];
    let problem: string | null;
    try {
      const { catalog, latest } = await this.#load();
      this.#readable = isAbandoned(controller.image.bucket!, latest) ? new Catalog() : catalog;
      problem = await this.#tiers.followOriginal(this.#readable, givenUp, lacking);
      if (this.#readable !== catalog) problem = ABANDONED_COPY;
      this.#lacking = lacking;
      this.#givenUp.clear();
    } catch (error) {
      problem = `Cannot read the latest state of the tiered topics: ${problemOf(io, error)}`;
    }
    if (this.#context.isClosed) return Infinity;
    this.#onReport({ isFenced: false, ageMs: null, problem, counts: lackingCounts(this.#lacking.size) });
    return problem === null ? this.#intervalMs : Math.min(this.#intervalMs, STEP_MS);
  }

  /** @throws {StepFailed} unless the latest manifest in the bucket is one of this cluster. */
  async #open(takesOver: boolean): Promise<Session> {
    const { services: { io, controller }, store } = this.#context;
    const { term } = controller.quorum();
    const announcements = new Announcements(this.#context, term);
    if (takesOver) await this.#reclaim(term, announcements);
    const found = await this.#load();
    const reader = await this.#reader(term);
    this.#fenceReason = await this.#fenceReasonOf(found, reader);
    if (this.#fenceReason !== null) {
      if (this.#fenceReason === "ahead") await announcements.noteAhead();
      this.#lacking = new Set();
      this.#readable = this.#fenceReason === "foreign" ? null : await this.#catalogOfFenced(found, reader);
      throw new StepFailed(fenceProblem(this.#fenceReason, store.url, found.latest, reader.bucket));
    }
    [this.#readable, this.#ownCatalog] = [found.catalog, undefined];
    await this.#refuseUnfinishedCopy(found);
    const bucket = await this.#useBucket();
    this.#isLoadedExact = false;
    const loaded = this.#loaded = await withKnownManifests(store, found, bucket);
    const { notes } = await this.#recovery.recover(loaded, bucket.ownerId);
    this.#readable = loaded.catalog;
    for (const note of notes) log("warn", "The controller uses packs without their manifests, and uploads the rest again", { note });
    this.#hasDamagedManifests ||= loaded.damaged === null && loaded.lacksSnapshot;
    const manifests = this.#manifestLog(loaded, term, (number, previous) => announcements.announce(number, previous));
    return {
      manifests,
      announcements,
      term,
      memory: new RoundMemory(),
      readBack: new ReadBack(this.#context, loaded.lastNumber, (damage) => this.repair(damage)),
      isStale: false,
      refreshesAt: -Infinity,
      sweepsAt: io.clock.mono(),
      sweptTo: null,
      sweepProblem: null,
      unknownPacks: [],
    };
  }

  async #catalogOfFenced({ catalog, latest }: Loaded, reader: Reader): Promise<Catalog | null> {
    if (!this.#tiers.areInUse) return null;
    this.#ownCatalog = unlessExpired(
      this.#ownCatalog === undefined ? await readOwnCatalog(this.#context.store, reader) : this.#ownCatalog,
      catalog,
    );
    return this.#ownCatalog ?? (isAbandoned(reader.bucket!, latest) ? null : catalog);
  }

  async #load(): Promise<Loaded> {
    const known = this.#isLoadedExact ? this.#loaded : null;
    this.#isLoadedExact = false;
    const loaded = await reloadCatalog(this.#context.store, known);
    this.#loaded = this.#context.services.controller.image.bucket?.isReadOnly ? await this.#recoveredForCopy(loaded) : loaded;
    this.#isLoadedExact = true;
    return this.#loaded;
  }

  /** A copy may have restored the packs of missing manifests, also of the latest ones. */
  async #recoveredForCopy(loaded: Loaded): Promise<Loaded> {
    const { services: { controller: { image: { bucket } } }, store } = this.#context;
    const lacksEnd = loaded.lastNumber > 0 && loaded.lastNumber < bucket!.restoredManifest;
    return await this.#recovery.recover(lacksEnd ? await loadCatalog(store, bucket!.restoredManifest) : loaded);
  }

  #manifestLog(loaded: Loaded, term: number, announce: NonNullable<Author["announce"]>): ManifestLog {
    const { bucket, clusterId, terms } = this.#context.services.controller.image;
    const termId = terms.findLast((start) => start.term === term)?.id;
    const writer = { term, ...termId !== undefined && { termId }, id: this.#id };
    return new ManifestLog(this.#context.store, loaded, { ownerId: bucket!.ownerId, clusterId, writer, announce });
  }

  /** Call this after reading manifests, so that the metadata has their announcements. @throws {StepFailed} */
  async #reader(term: number): Promise<Reader> {
    const { io, controller } = this.#context.services;
    await controller.catchUp(io.deadlines.in("bucket.metadata", STEP_MS));
    if (controller.quorum().term !== term) throw new StepFailed("The controller has changed");
    return { bucket: controller.image.bucket, term, id: this.#id };
  }

  async #fenceReasonOf({ latest, lastNumber }: Loaded, reader: Reader): Promise<FenceReason | null> {
    const { services: { settings }, store } = this.#context;
    const isUnknown = lastNumber > 0 && reader.bucket?.url !== store.url;
    const reason = latest !== null ? await readFenceReason(this.#context, latest, reader) : isUnknown ? "foreign" : null;
    return settings.bucketRestoreCopy && reason !== "foreign" ? "copy-flag" : reason;
  }

  /** Writes the next manifest on top of those of another cluster. That one then fails to write this number, and is fenced. */
  async #reclaim(term: number, announcements: Announcements): Promise<void> {
    const { services: { io }, store } = this.#context;
    const own = { catalog: await readOwnCatalog(store, await this.#reader(term)), logs: await surveyLogs(this.#context, null) };
    const listed = await loadCatalog(store);
    const reader = await this.#reader(term);
    const loaded = await withLaterManifests(store, listed);
    if (!mayBeTakenOver(await this.#fenceReasonOf(loaded, reader))) return;
    const draft = new Draft(loaded.catalog, io.clock.wall());
    reclaim(this.#context, draft, own);
    const manifests = this.#manifestLog(loaded, term, (number) => announcements.announceTakeover(number));
    await manifests.writeTakeover(draft, own.catalog?.header?.number ?? reader.bucket!.neededManifest);
    // A snapshot follows, because no recovery could tell the records of the two clusters apart without this manifest.
    this.#hasDamagedManifests = true;
    log("warn", "This cluster has taken the bucket over, and the other one is fenced", { url: store.url, other: loaded.latest?.clusterId });
  }

  /** @throws {StepFailed} unless an operator has given up the records of all tiered topics. */
  async #refuseUnfinishedCopy(loaded: Loaded): Promise<void> {
    const { services: { controller: { image } }, store } = this.#context;
    const tiered = [...image.topics.values()].filter((topic) => hasTieredPartitions(topic) && !this.#givenUp.has(topic.topicId));
    const lack = tiered.length === 0 ? null : await lackOf(this.#context, loaded, tiered.map(({ topicId }) => topicId), this.#hasSeenPacks);
    if (lack === null) return void (this.#hasSeenPacks = true);
    this.#lacking = new Set(lack.topicIds);
    throw new StepFailed(`Nothing is written to "${store.url}", because ${lack.why}`);
  }

  /** Notes a new URL in the metadata. @throws {StepFailed} */
  async #useBucket(): Promise<BucketImage> {
    const { services: { io, controller }, store: { url } } = this.#context;
    const expected = controller.image.bucket;
    if (expected?.url !== url) {
      const next = { ...expected ?? newBucket(this.#context), url, isReadOnly: false, isRestoring: false, restoredManifest: 0 };
      await controller.changeBucket({ kind: "changeBucket", expected, next }, io.deadlines.in("bucket.metadata", STEP_MS));
    }
    const { bucket } = controller.image;
    if (bucket?.url !== url || bucket.isReadOnly || bucket.isRestoring) throw new StepFailed("The bucket of the cluster has changed");
    return bucket;
  }

  async #copy(session: Session): Promise<Round> {
    const { io, controller, settings } = this.#context.services;
    const { manifests, manifests: { catalog }, readBack } = session;
    const startedAt = io.clock.mono();
    // After this, the metadata is at least as new as in all earlier manifests.
    await controller.catchUp(io.deadlines.in("bucket.metadata", STEP_MS));
    const draft = new Draft(catalog, io.clock.wall(), Math.max(expiryTime(io.clock), controller.image.bucket!.offlineExpiryMs));
    keepEarlyExpired(draft, manifests.runMs);
    const [checked, confirmed] = [[...this.#checkedPacks], [...this.#confirmed]];
    const [givenUp, lacking] = [new Set(this.#givenUp.keys()), new Set<Uuid>()];
    markDamaged(draft, checked);
    if (settings.bucketRestoreSkipDamaged) {
      noteSkipped(
        draft,
        controller.image,
        checked.flatMap(([name, isDamaged]) => isDamaged ? name : []),
      );
    }
    keepUnknown(draft, session.unknownPacks.splice(0));
    for (const [topicId, sources] of this.#adoptions) adopt(draft, controller.image.topicById(topicId), sources);
    for (const { kind, metadata: { topicId }, manifestNumber } of catalog.deletions) {
      if (kind === "lost" && this.#confirmed.get(topicId) === manifestNumber) draft.add({ type: "lossConfirmed", topicId });
    }
    const options = {
      manifestNumber: manifests.lastNumber + 1,
      startedAt,
      intervalMs: this.#intervalMs,
      cleanupDelayMs: this.#cleanupDelayMs,
      mayLackChunks: !manifests.isContinuous,
      givenUp,
      lacking,
      readBack,
    };
    const round = new Round(this.#context, draft, session.memory, options);
    const start = await round.run().finally(() => this.#lacking = lacking);
    if (this.#expire(draft, manifests.runMs)) session.sweepsAt = startedAt;
    if (this.#context.isClosed) throw new StepFailed("The node has stopped");
    manifests.noteRound(draft, start && { atMs: start.atMs, isCurrent: start.at === startedAt });
    await manifests.write(draft);
    if (round.tiered.length > 0) await readBack.ofManifests(catalog.header!);
    this.#completeAt = start?.at ?? this.#completeAt;
    for (const [name] of checked) this.#checkedPacks.delete(name);
    for (const [topicId] of confirmed) this.#confirmed.delete(topicId);
    for (const topicId of round.hasBacklog ? [] : givenUp) {
      const left = round.problem === null ? 0 : this.#givenUp.get(topicId)! - 1;
      if (left === 0) this.#givenUp.delete(topicId);
      else this.#givenUp.set(topicId, left);
    }
    this.#writtenTopics = new Set(catalog.topics.keys());
    this.#adoptions.clear();
    invariant(catalog.header?.number === manifests.lastNumber, "only a catalog that is in the bucket lets records leave the disks");
    if (this.#tiers.areInUse) await session.announcements.relyOn(catalog.header);
    const tierProblem = await this.#tiers.afterRound(catalog, round.tiered, (log) => round.isCompared(log));
    round.problem = tierProblem ?? round.problem;

    if (session.sweptTo !== null || io.clock.mono() >= session.sweepsAt) await this.#sweep(session);
    await readBack.ofSample(catalog);
    if (this.#isSnapshotDue(manifests)) {
      this.#hasDamagedManifests = false;
      await manifests.writeSnapshot();
      if (this.#tiers.areInUse) await session.announcements.relyOn(catalog.header);
    }
    return round;
  }

  #isSnapshotDue({ catalog, runMs }: ManifestLog): boolean {
    const { header, snapshots, deletions } = catalog;
    const latest = snapshots.at(-1)!;
    const deltaCount = header!.number - latest.number;
    if (this.#hasDamagedManifests || deltaCount >= this.#context.limits.deltasMax) return true;
    const isOld = runMs - (latest.runMs ?? -Infinity) >= this.#cleanupDelayMs;
    if (!isOld) return false;
    if (deltaCount > 0) return true;
    // Only manifests store the run time. Without this, the restarts of an idle cluster would keep deleted records for ever.
    const hasLoss = deletions.some(({ kind }) => kind === "lost");
    return !hasLoss && catalog.packs.values().some(({ retiredIn }) => retiredIn);
  }

  /** Gives up the manifests that are older than `bucket.undo.ms`. No wall clock has a part in that. Returns whether there are any. */
  #expire(draft: Draft, nowRunMs: number): boolean {
    const { snapshots, deletions, header } = draft.catalog;
    const { bucket, topics } = this.#context.services.controller.image;
    const firstKept = snapshots.findLastIndex(({ runMs = Infinity }) => runMs + undoMs(this.#context) <= nowRunMs);
    if (firstKept <= 0 || deletions.some(({ kind }) => kind === "lost")) return false;
    // The time begins anew with a restore, which may be late or lack the old setting. In an emptied bucket, the numbers begin anew too.
    if (snapshots[firstKept]!.number < bucket!.restoredManifest && bucket!.restoredManifest <= header!.number) return false;
    if ([...topics.values()].some(({ restore }) => restore?.source)) return false;
    draft.add({ type: "expired", snapshotNumber: snapshots[firstKept]!.number });
    return true;
  }

  /** A failure only postpones the deletions. @throws {StepFailed} if there is another writer. */
  async #sweep(session: Session): Promise<void> {
    const { services: { io }, store, limits } = this.#context;
    try {
      const swept = await compareObjects(store, session.manifests, session.sweptTo ?? "", limits.sweptPacksMax);
      if (swept === null) throw new StepFailed("Another node or cluster has written to the bucket");
      this.repair(swept);
      session.readBack.afterSweep(session.manifests.catalog, swept.archived);
      await deleteExpired(store, session.manifests, swept.expired);
      const pauseMs = Math.min(this.#cleanupDelayMs, limits.sweepMs * Math.max(1, session.manifests.catalog.packs.size / SWEEP_PACKS));
      if (session.sweptTo === null) session.sweepsAt = io.clock.mono() + pauseMs;
      Object.assign(session, { sweptTo: swept.lastName, sweepProblem: null, unknownPacks: swept.unknownPacks });
      if (session.manifests.catalog.expiredPacks.size > 0) session.sweepsAt = io.clock.mono();
      if (swept.lastName === null) session.memory.comparedIn.clear(); // Forgets deleted topics.
    } catch (error) {
      if (error instanceof StepFailed) throw error;
      session.sweepProblem = `Expired objects are not deleted: ${problemOf(io, error)}`;
    }
  }

  #report(problem: string | null): void {
    const catalog = this.#session?.manifests.catalog ?? (this.#lacking.size > 0 ? this.#loaded?.catalog : undefined);
    const isLeft = ({ isDamaged, retiredIn }: Pack) => isDamaged && retiredIn === undefined;
    this.#onReport({
      isFenced: this.#fenceReason !== null,
      ...this.#fenceReason !== null && { fenceReason: this.#fenceReason },
      ageMs: this.#completeAt === null ? null : this.#context.services.io.clock.mono() - this.#completeAt,
      problem,
      readProblem: this.#session?.readBack.problem ?? null,
      counts: catalog === undefined ? null : {
        lackingTopicCount: this.#lacking.size,
        damagedObjectCount: [...catalog.packs.values()].filter(isLeft).length,
        strayObjectCount: [...catalog.packs.values()].filter(({ unknown }) => unknown === "stray").length,
        lostTopicCount: new Set([
          ...this.#lacking,
          ...catalog.deletions.flatMap(({ kind, metadata }) => kind === "lost" ? [metadata.topicId] : []),
        ]).size,
      },
    });
  }
}

const mayBeTakenOver = (reason: FenceReason | null): boolean => reason === "taken-over" || reason === "ahead";

const lackingCounts = (count: number): Report["counts"] => ({ lackingTopicCount: count, lostTopicCount: count, damagedObjectCount: 0 });

function markDamaged(draft: Draft, checked: readonly (readonly [name: string, isDamaged: boolean])[]): void {
  for (const [name, isDamaged] of checked) {
    if (!draft.catalog.packs.has(name)) continue;
    const { isDamaged: wasDamaged = false, ...pack } = draft.catalog.packs.get(name)!;
    if (isDamaged === wasDamaged) continue;
    const event = pack.retiredIn === undefined ? "Its records are uploaded again" : "Some deletions can no longer be undone";
    if (isDamaged) log("warn", `An object in the bucket is damaged or missing. ${event}`, { key: packKey(name) });
    draft.add({ type: "pack", pack: { ...pack, ...isDamaged && { isDamaged } } });
  }
}

function keepEarlyExpired(draft: Draft, nowRunMs: number): void {
  for (const topic of noteEarlyExpiry(draft, nowRunMs)) {
    log("warn", "Records were deleted while the clock was ahead, maybe too early. They count as lost, and stay in the bucket", {
      topic,
      fix: '"barnabas bucket status" shows how to restore them. Also check the offsets of idle groups, which may have expired',
    });
  }
}

/** A pack without chunks is retired at once, so its undo time begins. */
function keepUnknown(draft: Draft, packs: readonly Pack[]): void {
  for (const pack of packs) draft.add({ type: "pack", pack });
  const keys = packs.filter(({ unknown }) => unknown === "stray").map(({ name }) => packKey(name));
  if (keys.length === 0) return;
  log("warn", "The bucket has objects without a manifest. They stay for bucket.undo.ms", {
    count: keys.length,
    first: keys[0],
    last: keys.at(-1),
  });
}
