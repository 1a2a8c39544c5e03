/** Notes in the metadata which manifests this cluster writes. A copy of its disks from an earlier time lacks these notes (decision 96). */
import { type BucketImage, VERSION_LEVELS, versionLevel } from "../../state/mod.ts";
import type { ManifestHeader } from "../catalog/types.ts";
import { type Context, isController, STEP_MS } from "../context.ts";
import { StepFailed } from "../errors.ts";
import { checksumOf } from "../objects/manifest.ts";

const ID_MAX = 2 ** 52;

/** Belongs to one term of the controller. All calls throw `StepFailed` or `DeadlineExceeded`. */
export class Announcements {
  readonly #context: Context;
  readonly #term: number;

  constructor(context: Context, term: number) {
    this.#context = context;
    this.#term = term;
  }

  get #bucket(): BucketImage {
    return this.#context.services.controller.image.bucket!;
  }
  get #isSupported(): boolean {
    return versionLevel(this.#context.services.controller.image) >= VERSION_LEVELS.lineage;
  }

  /** Call this before each write of a manifest. Returns its id. @param previous the latest manifest that can be read. */
  announce(number: number, previous: ManifestHeader | null): Promise<number | undefined> {
    return this.#announce(number, {
      neededManifest: number - 1,
      neededChecksum: previous?.number === number - 1 ? checksumOf(previous) : 0,
    });
  }

  /** The same for a manifest that follows those of another cluster. These must not count as our own if the write fails. */
  announceTakeover(number: number): Promise<number | undefined> {
    return this.#announce(number, {});
  }

  /** Lets later controllers notice if this manifest is missing, or was replaced. Call this before its records leave the disks. */
  async relyOn(header: ManifestHeader): Promise<void> {
    await this.#change({ neededManifest: header.number, neededChecksum: this.#isSupported ? checksumOf(header) : 0 });
  }

  /** Notes that the bucket has manifests that were not announced, so that a rescue does not take them for ones that it has missed. */
  async noteAhead(): Promise<void> {
    if (this.#isSupported) await this.#change({ isAhead: true, isRescued: false });
  }

  /** See `BucketImage.offlineExpiryMs`. */
  async noteOfflineExpiry(offlineExpiryMs: number): Promise<void> {
    if (this.#isSupported) await this.#change({ offlineExpiryMs });
  }

  async #announce(number: number, changes: Partial<BucketImage>): Promise<number | undefined> {
    if (!this.#isSupported) return undefined;
    const { announcedManifest, announcedId, neededManifest } = this.#bucket;
    if (number < announcedManifest || number <= neededManifest) throw new StepFailed("Another controller has written to the bucket");
    // The attempts for a number have consecutive ids: see `fenceReasonOf`.
    const id = 1 + (number === announcedManifest ? announcedId : Math.floor(this.#context.services.io.random("bucket").float() * ID_MAX));
    await this.#change({ ...changes, announcedManifest: number, announcedId: id, isRescued: false, isAhead: false });
    return id;
  }

  async #change(changes: Partial<BucketImage>): Promise<void> {
    const { io, controller } = this.#context.services;
    const isDone = () => Object.entries(changes).every(([field, value]) => this.#bucket[field as keyof BucketImage] === value);
    if (!isController(this.#context) || controller.quorum().term !== this.#term) throw new StepFailed("The controller has changed");
    if (isDone()) return;
    const command = { kind: "changeBucket", expected: this.#bucket, next: { ...this.#bucket, ...changes } } as const;
    await controller.changeBucket(command, io.deadlines.in("bucket.metadata", STEP_MS));
    if (!isDone()) throw new StepFailed("Another controller has written to the bucket");
  }
}
