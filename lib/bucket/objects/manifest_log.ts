/**
 * Adds manifests to a bucket. Each number can be written once, so a writer that another one has overtaken fails here. After any failure,
 * the catalog may have changes that the bucket lacks: drop this object, and load the catalog again.
 */
import type { Catalog, Draft } from "../catalog/catalog.ts";
import type { Change, ManifestHeader } from "../catalog/types.ts";
import { StepFailed } from "../errors.ts";
import type { Loaded } from "./load.ts";
import { encodeManifest } from "./manifest.ts";
import type { Store } from "./store.ts";

export type Author = Pick<ManifestHeader, "ownerId" | "clusterId" | "writer">;

export class ManifestLog {
  readonly catalog: Catalog;
  readonly #store: Store;
  readonly #author: Author;
  #lastNumber: number;
  /** Whether the manifests in the bucket add up to `catalog`. */
  #isContinuous: boolean;

  constructor(store: Store, { catalog, lastNumber, damaged }: Loaded, author: Author) {
    this.catalog = catalog;
    this.#store = store;
    this.#author = author;
    this.#lastNumber = lastNumber;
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

  /** Writes the next manifest, unless it would change nothing. @throws {StepFailed} @throws {IoFailed} @throws {DeadlineExceeded} */
  async write({ changes }: Draft): Promise<void> {
    if (!this.#isContinuous) await this.writeSnapshot();
    else if (changes.length > 0) await this.#create(this.catalog.header!.snapshotNumber, () => changes);
  }

  /** Writes the whole catalog. Call `write` first, so that the manifests before the snapshot can stand in for it. */
  async writeSnapshot(): Promise<void> {
    const number = this.#lastNumber + 1;
    this.catalog.apply({ type: "snapshot", snapshot: { number, atMs: this.#store.io.clock.wall() } });
    await this.#create(number, () => this.catalog.contents());
    this.#isContinuous = true;
  }

  async #create(snapshotNumber: number, changes: () => Iterable<Change>): Promise<void> {
    const { io } = this.#store;
    const header = { number: this.#lastNumber + 1, snapshotNumber, atMs: io.clock.wall(), ...this.#author };
    this.catalog.seal(header);
    if (!await this.#store.createManifest(header.number, await encodeManifest(io, header, changes()))) {
      throw new StepFailed(`Another node or cluster has written manifest ${header.number} first`);
    }
    this.#lastNumber = header.number;
  }
}
