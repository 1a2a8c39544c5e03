/** Keeps the bucket up to date while this node is the controller. It is the only writer of manifests, and the only one that deletes objects. */
import { expiryTime, invariant } from "../../io/mod.ts";
import { type Uuid, uuidFromBytes } from "../../protocol/mod.ts";
import { refusalBelowLevel, VERSION_LEVELS } from "../../state/mod.ts";
import { type Catalog, Draft } from "../catalog/catalog.ts";
import type { Pack } from "../catalog/types.ts";
import { type Context, isController, log, STEP_MS, undoMs } from "../context.ts";
import { problemOf, StepFailed } from "../errors.ts";
import { Loop } from "../loop.ts";
import type { Report } from "../messages.ts";
import type { Damage } from "../objects/inspect.ts";
import { loadCatalog, type Loaded, reloadCatalog } from "../objects/load.ts";
import { ManifestLog } from "../objects/manifest_log.ts";
import { packKey } from "../objects/store.ts";
import { takeOver } from "../restore/takeover.ts";
import type { PartitionSource } from "../restore/source.ts";
import { Tiers } from "../tiering/tiers.ts";
import { adopt } from "../tiering/adoption.ts";
import { Round, RoundMemory } from "./round.ts";
import { compareObjects, deleteExpired } from "./sweep.ts";

/**
 * The part of `bucket.undo.ms` for which each of three steps may wait: the replacement of a wasteful pack, the next snapshot, and the
 * deletion of expired objects.
 */
const CLEANUP_SHARE = 1 / 16;
/** A bucket with more packs is listed less often, so that the listings need about one request a minute. */
const SWEEP_PACKS = 10_000;
/** The first pause after a round that has left something out. It doubles up to the interval. */
const RETRY_MS = 1_000;

/** A confirmation outlasts a few failed rounds, but must not apply to a later loss. */
const GIVE_UP_ROUNDS = 5;

export const newOwnerId = ({ services: { io } }: Context): Uuid => uuidFromBytes(io.random("bucket").bytes(16));

/** The state of one term as the controller. */
interface Session {
  readonly manifests: ManifestLog;
  readonly term: number;
  readonly memory: RoundMemory;
  /** Monotonic time. */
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
  /** The latest manifest at the time when this node first read the bucket in a term. */
  #found = { term: -1, lastNumber: 0 };
  /** Monotonic time at which the last complete round began. */
  #completeAt: number | null = null;
  #fencedProblem: string | null = null;
  #failures = 0;
  /** What the next manifest notes of packs: whether each is damaged. */
  readonly #checkedPacks = new Map<string, boolean>();
  #hasDamagedManifests = false;
  /** The topics whose loss an operator has confirmed, each with the manifest before that loss. */
  readonly #confirmed = new Map<Uuid, number>();
  readonly #tiers: Tiers;
  #loaded: Loaded | null = null;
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
    this.#id = newOwnerId(context);
    this.#tiers = new Tiers(context, (pack) => this.repair({ packs: [pack], hasManifests: false }));
    this.loop = new Loop(context.services.io, () => this.#step());
  }

  /** Null while it is not loaded. During a round, it has changes after the manifest `lastNumber`. */
  get manifests(): Pick<ManifestLog, "catalog" | "lastNumber"> | null {
    return this.#session?.manifests ?? null;
  }

  /** The catalog for readers. It outlasts a failure, and may then have chunks that no manifest has. Their packs stay until it is replaced. */
  get catalog(): Catalog | null {
    return isController(this.#context) ? this.#loaded?.catalog ?? null : null;
  }

  get lacking(): ReadonlySet<Uuid> {
    return this.#lacking;
  }

  /** Lets the next rounds leave gaps for the records of a tiered topic that neither the disks nor the bucket have. */
  giveUp(topicId: Uuid): void {
    this.#givenUp.set(topicId, GIVE_UP_ROUNDS);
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
    return undoMs(this.#context) * CLEANUP_SHARE;
  }

  async #step(): Promise<number> {
    const { services: { io, controller }, store } = this.#context;
    const { bucket } = controller.image;
    const mayWrite = isController(this.#context) && !bucket?.isRestoring && !(bucket?.isReadOnly && bucket.url === store.url);
    if (!mayWrite || this.#session?.term !== controller.quorum().term) this.#session = null;
    if (!isController(this.#context)) this.#loaded = null;
    if (!mayWrite) return isController(this.#context) && !bucket?.isRestoring && this.#tiers.areInUse ? await this.#follow() : Infinity;
    const startedAt = io.clock.mono();
    let outcome: { readonly problem: string | null; readonly hasBacklog: boolean } = { problem: this.#fencedProblem, hasBacklog: false };
    try {
      if (this.#fencedProblem === null) outcome = await this.#copy(this.#session ??= await this.#open());
    } catch (error) {
      this.#session = null;
      outcome = { problem: problemOf(io, error), hasBacklog: false };
    }
    if (this.#context.isClosed) return Infinity;
    if (this.#session === null && this.#tiers.areInUse) await this.#follow();
    this.#report(outcome.problem ?? this.#session?.sweepProblem ?? null);
    this.#failures = outcome.problem === null ? 0 : this.#failures + 1;
    if (outcome.hasBacklog) return 0;
    const regularMs = startedAt + this.#intervalMs - io.clock.mono();
    return this.#failures === 0 ? regularMs : Math.min(regularMs, RETRY_MS * 2 ** (this.#failures - 1));
  }

  /** Serves the tiered topics while this cluster does not write to the bucket. Returns the time until the next attempt. */
  async #follow(): Promise<number> {
    const { services: { io, controller }, store } = this.#context;
    const hasOtherWriter = controller.image.bucket?.isReadOnly || this.#fencedProblem !== null;
    try {
      if (hasOtherWriter) this.#loaded = await reloadCatalog(store, this.#loaded);
      const isComplete = hasOtherWriter && this.#loaded?.damaged === null && this.#loaded.lastNumber > 0;
      if (await this.#tiers.withoutRound(isComplete ? this.#loaded!.catalog : null) === null) return this.#intervalMs;
    } catch (error) {
      const problem = problemOf(io, error);
      if (hasOtherWriter && !this.#context.isClosed) log("warn", "Cannot read the latest state of the tiered topics", { problem });
    }
    return Math.min(this.#intervalMs, STEP_MS);
  }

  async #open(): Promise<Session> {
    const { services: { io, controller }, store } = this.#context;
    const { term } = controller.quorum();
    const tooOld = refusalBelowLevel(controller.image, VERSION_LEVELS.bucket, "use the bucket");
    if (tooOld !== null) throw new StepFailed(tooOld.message);
    let loaded = this.#loaded = await loadCatalog(store);
    await controller.catchUp(io.deadlines.in("bucket.metadata", STEP_MS));
    const expected = controller.image.bucket;
    const isKnown = expected?.url === store.url;
    this.#refuseOtherOwner(loaded);
    this.#refuseTwin(loaded, term);
    if (!isKnown) {
      const { ownerId = newOwnerId(this.#context), neededManifest = 0 } = expected ?? {};
      const next = { url: store.url, ownerId, isReadOnly: false, isRestoring: false, restoredManifest: 0, neededManifest };
      await controller.changeBucket({ kind: "changeBucket", expected, next }, io.deadlines.in("bucket.metadata", STEP_MS));
    }
    const { bucket, clusterId } = controller.image;
    if (bucket?.url !== store.url || bucket.isReadOnly || bucket.isRestoring) throw new StepFailed("The bucket of the cluster has changed");
    if (isKnown && loaded.lastNumber === 0) log("warn", "The bucket is empty. Everything is uploaded again", { url: store.url });
    // Missing manifests count as damaged, so that their numbers stay free for an operator who puts them back.
    const lacksLatest = this.#tiers.areInUse && loaded.lastNumber < bucket.neededManifest;
    if (lacksLatest) loaded = this.#loaded = await loadCatalog(store, bucket.neededManifest);
    if (loaded.damaged !== null) log("warn", "A manifest is damaged. All later changes are uploaded again", { number: loaded.damaged });
    // The catalog ends before the damaged manifest. If that is older than the restore, the changes of the restore are missing too.
    const lacksTakeover = (loaded.damaged ?? Infinity) <= bucket.restoredManifest && loaded.catalog.header !== null;
    if (lacksTakeover) takeOver(new Draft(loaded.catalog, io.clock.wall()));
    this.#hasDamagedManifests ||= loaded.damaged === null && loaded.lacksSnapshot;
    const manifests = new ManifestLog(store, loaded, { ownerId: bucket.ownerId, clusterId, writer: { term, id: this.#id } });
    return { manifests, term, memory: new RoundMemory(), sweepsAt: io.clock.mono(), sweptTo: null, sweepProblem: null, unknownPacks: [] };
  }

  /** @throws {StepFailed} */
  #refuseOtherOwner({ latest, lastNumber }: Loaded): void {
    const { services: { controller: { image: { bucket } } }, store: { url } } = this.#context;
    const isKnown = bucket?.url === url;
    if (latest === null ? lastNumber === 0 || isKnown : latest.ownerId === bucket?.ownerId) return;
    // The owner before a restore must not fence this cluster. Its catalog would then decide which tiered records have expired.
    if (isKnown && latest!.number < bucket.restoredManifest) {
      throw new StepFailed(
        `All manifests of this cluster in "${url}" are damaged or missing, and the others belong to cluster ${latest!.clusterId}. ` +
          "Put them back, or restart the nodes with another --bucket",
      );
    }
    throw new StepFailed(
      this.#fencedProblem = `"${url}" now belongs to another cluster (${latest?.clusterId ?? "unknown"}), so this one is ` +
        "no longer copied. Stop this cluster, or restart its nodes with another --bucket",
    );
  }

  /**
   * A cluster that runs on a copy of the disks has the same owner id. Within one cluster, only controllers of earlier terms can write
   * beside this one. Call this after catching up, so that a former controller knows of the later term. @throws {StepFailed}
   */
  #refuseTwin({ latest, lastNumber }: Loaded, term: number): void {
    const { services: { controller }, store } = this.#context;
    if (this.#found.term !== term) this.#found = { term, lastNumber };
    const writer = lastNumber > this.#found.lastNumber ? latest?.writer : undefined;
    if (writer === undefined || writer.id === this.#id || writer.term < term || controller.quorum().term !== term) return;
    throw new StepFailed(
      this.#fencedProblem = `Another cluster with a copy of these data directories writes to "${store.url}", so this one is no longer ` +
        "copied. Stop that cluster or give it another --bucket, and then restart the nodes of this one",
    );
  }

  async #copy(session: Session): Promise<Round> {
    const { io, controller } = this.#context.services;
    const { manifests, manifests: { catalog } } = session;
    const startedAt = io.clock.mono();
    // After this, the metadata is at least as new as in all earlier manifests.
    await controller.catchUp(io.deadlines.in("bucket.metadata", STEP_MS));
    const draft = new Draft(catalog, io.clock.wall());
    const [checked, confirmed] = [[...this.#checkedPacks], [...this.#confirmed]];
    const [givenUp, lacking] = [new Set(this.#givenUp.keys()), new Set<Uuid>()];
    markDamaged(draft, checked);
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
    };
    const round = new Round(this.#context, draft, session.memory, options);
    const completeAt = await round.run().finally(() => this.#lacking = lacking);
    if (this.#expire(draft)) session.sweepsAt = startedAt;
    if (this.#context.isClosed) throw new StepFailed("The node has stopped");
    await manifests.write(draft);
    this.#completeAt = completeAt ?? this.#completeAt;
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
    const tierProblem = await this.#tiers.afterRound(catalog, round.tiered, (log) => round.isCompared(log));
    round.problem = tierProblem ?? round.problem;

    if (session.sweptTo !== null || io.clock.mono() >= session.sweepsAt) await this.#sweep(session);
    if (this.#isSnapshotDue(catalog)) {
      this.#hasDamagedManifests = false;
      await manifests.writeSnapshot();
      await this.#tiers.relyOn(manifests.lastNumber);
    }
    return round;
  }

  #isSnapshotDue({ header, snapshots }: Catalog): boolean {
    const { number, atMs } = snapshots.at(-1)!;
    const deltaCount = header!.number - number;
    const isOld = Math.abs(this.#context.services.io.clock.wall() - atMs) >= this.#cleanupDelayMs;
    return this.#hasDamagedManifests || deltaCount >= this.#context.limits.deltasMax || deltaCount > 0 && isOld;
  }

  /** Gives up the manifests that are older than `bucket.undo.ms`. Returns whether there are any. */
  #expire(draft: Draft): boolean {
    const { snapshots, deletions, header } = draft.catalog;
    const { bucket, topics } = this.#context.services.controller.image;
    const nowMs = expiryTime(this.#context.services.io.clock);
    const firstKept = snapshots.findLastIndex(({ atMs }) => atMs + undoMs(this.#context) <= nowMs);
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
      isFenced: this.#fencedProblem !== null,
      ageMs: this.#completeAt === null ? null : this.#context.services.io.clock.mono() - this.#completeAt,
      problem,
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
