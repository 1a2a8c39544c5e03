/**
 * Adds manifests to a bucket. Each number can be written once, so a writer that another one has overtaken fails here. After any failure,
 * the catalog may have changes that the bucket lacks: drop this object, and load the catalog again.
 */
import type { Catalog, Draft } from "../catalog/catalog.ts";
import { type Change, type Completeness, type ManifestHeader, manifestOfPack } from "../catalog/types.ts";
import { StepFailed } from "../errors.ts";
import { repeatsOf } from "../recovery/repeats.ts";
import { latestHeader, type Loaded } from "./load.ts";
import { checksumOf, encodeHeader, encodeManifest, HEADER_AT } from "./manifest.ts";
import { manifestKey, type Store } from "./store.ts";

/** Number of takeovers that a header remembers. */
const TAKEOVERS_MAX = 16;

type FormerOwners = NonNullable<ManifestHeader["formerOwners"]>;

export interface Author extends Pick<ManifestHeader, "ownerId" | "clusterId" | "writer"> {
  /** Returns the id of the next manifest. @param previous the latest manifest that can be read. */
  readonly announce?: (number: number, previous: ManifestHeader | null) => Promise<number | undefined>;
}

export class ManifestLog {
  readonly catalog: Catalog;
  readonly #store: Store;
  readonly #author: Author;
  readonly #formerOwners: FormerOwners;
  /** The run time minus the monotonic time. */
  readonly #runOffsetMs: number;
  #abandoned: NonNullable<ManifestHeader["abandoned"]>;
  #lastNumber: number;
  #latest: ManifestHeader | null;
  /** Whether the manifests in the bucket add up to `catalog`. */
  #isContinuous: boolean;
  /** For the header of the next manifest. */
  #complete: Completeness | undefined;
  #repeats: readonly Change[] = [];

  constructor(store: Store, { catalog, lastNumber, latest, damaged }: Loaded, author: Author) {
    this.catalog = catalog;
    this.#store = store;
    this.#author = author;
    this.#lastNumber = lastNumber;
    this.#latest = latest;
    this.#abandoned = latest?.abandoned ?? [];
    const owners = latest === null ? [] : [...latest.formerOwners ?? [], [latest.ownerId, lastNumber] as const];
    this.#formerOwners = withinLimit(owners.filter(([owner]) => owner !== author.ownerId));
    const runMs = [latest, ...catalog.snapshots].reduce((max, one) => Math.max(max, one?.runMs ?? 0), 0);
    this.#runOffsetMs = runMs - store.io.clock.mono();
    this.#complete = catalog.header?.complete;
    // The latest snapshot may have vanished while it was loaded. The next manifest must not build on an older one, which can expire.
    this.#isContinuous = damaged === null && catalog.header?.number === lastNumber;
  }

  /** The highest number that this writer has written or seen. */
  get lastNumber(): number {
    return this.#lastNumber;
  }

  get isContinuous(): boolean {
    return this.#isContinuous;
  }

  /** See `ManifestHeader.runMs`. */
  get runMs(): number {
    return Math.round(this.#runOffsetMs + this.#store.io.clock.mono());
  }

  /** The time before which the catalog has all changes, or null. It advances without a manifest while the cluster is idle. */
  get completeAtMs(): number | null {
    return this.#complete?.atMs ?? null;
  }

  /** Call this before the `write` of each round. @param complete null if the copy has not become more complete. */
  noteRound({ changes }: Draft, complete: Completeness | null): void {
    // A copy that begins anew lacks the earlier records too.
    if (changes.some(({ type }) => type === "reset")) this.#complete = undefined;
    this.#complete = complete ?? (this.#complete && { ...this.#complete, isCurrent: false });
  }

  /** Writes the next manifest, unless it would change nothing. @throws {StepFailed} @throws {IoFailed} @throws {DeadlineExceeded} */
  async write({ changes }: Draft): Promise<void> {
    if (!this.#isContinuous) return await this.writeSnapshot();
    const hasCaughtUp = this.#complete?.isCurrent && !this.catalog.header!.complete?.isCurrent;
    if (changes.length === 0 && !hasCaughtUp) return;
    const hasPrevious = await this.checkPlace();
    await this.#create(this.catalog.header!.snapshotNumber, () => [...this.#repeats, ...changes]);
    this.#repeats = repeatsOf(changes, this.catalog);
    if (!hasPrevious) await this.writeSnapshot();
  }

  /** Like `write`, for a draft that undoes all manifests after `lastKept`. */
  async writeTakeover({ changes }: Draft, lastKept: number): Promise<void> {
    this.#abandoned = [...this.#abandoned, [lastKept + 1, this.#lastNumber] as const].slice(-TAKEOVERS_MAX);
    this.#complete = undefined;
    if (this.#isContinuous) await this.#create(this.catalog.header!.snapshotNumber, () => changes);
    else await this.writeSnapshot();
  }

  /** Writes the whole catalog. Call `write` first, so that the manifests before the snapshot can stand in for it. */
  async writeSnapshot(): Promise<void> {
    await this.checkPlace();
    const number = this.#lastNumber + 1;
    this.catalog.apply({ type: "snapshot", snapshot: { number, atMs: this.#store.io.clock.wall(), runMs: this.runMs } });
    await this.#create(number, () => this.catalog.contents());
    this.#isContinuous = true;
  }

  /**
   * Call this before each change of the bucket, because a mount or an endpoint can change at any time. Returns whether the latest manifest
   * is still there. @throws {StepFailed} if the URL may now lead elsewhere.
   */
  async checkPlace(): Promise<boolean> {
    const [store, latest] = [this.#store, this.#latest];
    if (latest === null) return true;
    const expected = encodeHeader(latest);
    if (await store.manifestHas(latest.number, HEADER_AT, expected)) return true;
    if (await this.#hasLatestPack() && !await this.#hasOtherOwner()) return false;
    throw new StepFailed(`"${store.url}" no longer has "${manifestKey(latest.number)}". Check that the address leads to the right place`);
  }

  /** Neither another bucket nor an outdated copy of this one has that pack. The current round may have written its packs to either. */
  async #hasLatestPack(): Promise<boolean> {
    const written = this.catalog.packs.values().filter(({ name, isDamaged }) => !isDamaged && manifestOfPack(name) <= this.#lastNumber);
    const pack = written.reduce((latest, { name }) => name > latest ? name : latest, "");
    return pack !== "" && await this.#store.readPack({ pack, position: 0, bytes: 1 }, (bytes) => bytes) !== null;
  }

  /** A restore takes the number of a manifest that has vanished. */
  async #hasOtherOwner(): Promise<boolean> {
    const found = await latestHeader(this.#store, await this.#store.listManifests());
    if (found === null) return false;
    const isOfPredecessor = this.#formerOwners.some(([owner, lastNumber]) => owner === found.ownerId && found.number <= lastNumber);
    return found.number > this.#lastNumber || found.ownerId !== this.#author.ownerId && !isOfPredecessor;
  }

  async #create(snapshotNumber: number, changes: () => Iterable<Change>): Promise<void> {
    const [{ io }, { announce, ...author }, previous] = [this.#store, this.#author, this.#latest];
    const number = this.#lastNumber + 1;
    // Fails before the announcement if the number is too large.
    manifestKey(number);
    const id = await announce?.(number, previous);
    const header: ManifestHeader = {
      ...{ number, snapshotNumber, atMs: io.clock.wall(), runMs: this.runMs, ...author },
      ...id !== undefined && { id },
      ...previous?.number === number - 1 && { previousChecksum: checksumOf(previous) },
      ...this.#formerOwners.length > 0 && { formerOwners: this.#formerOwners },
      ...this.#abandoned.length > 0 && { abandoned: this.#abandoned },
      ...this.#complete && { complete: this.#complete },
    };
    this.catalog.seal(header);
    if (!await this.#store.createManifest(number, await encodeManifest(io, header, changes()))) {
      throw new StepFailed(`Another node or cluster has written manifest ${number} first`);
    }
    this.#lastNumber = number;
    this.#latest = header;
  }
}

/** Forgets the owner with the fewest manifests, except for the latest. So a node that restores in a loop cannot displace the real owner. */
function withinLimit(owners: FormerOwners): FormerOwners {
  if (owners.length <= TAKEOVERS_MAX) return owners;
  const counts = owners.slice(0, -1).map(([, lastNumber], at) => lastNumber - (owners[at - 1]?.[1] ?? 0));
  return owners.toSpliced(counts.lastIndexOf(Math.min(...counts)), 1);
}
