/** The objects of a bucket: their keys, the time limits of requests, and the check of permissions. */
import { type Deadline, DeadlineExceeded, type Io, type ObjectStore, sleep } from "../../io/mod.ts";
import { type Chunk, NUMBER_DIGITS } from "../catalog/types.ts";
import { BucketUnusable, REQUEST_OP } from "../errors.ts";

/** Time for a request without its bytes, and the lowest speed in bytes per millisecond at which they may be transferred. */
const REQUEST_MS = 20_000;
const SPEED_MIN = 256;
/** A manifest has no known size before it is read. */
const MANIFEST_BYTES = 32 * 1024 * 1024;
const PACK_SHARE_MIN = 1 / 16;
const DELETES_MAX = 1_000;
/** The pauses before an object is read again that seems to be damaged or missing. */
const REREAD_MS = [20, 200];

/** @throws {BucketUnusable} if the number is too large. Only an object from another program can cause that. */
function digits(number: number): string {
  if (number < 10 ** NUMBER_DIGITS) return String(number).padStart(NUMBER_DIGITS, "0");
  throw new BucketUnusable(`The bucket has no number left for a manifest. Delete "${manifestKey(number - 1)}" from it`);
}

export const manifestKey = (number: number): string => `manifests/${digits(number)}`;
export const packKey = (name: string): string => `packs/${name}`;
/** Only the manifest with this number may add the pack. So a pack that this manifest lacks will never be used. */
export const packName = (manifestNumber: number, random: string): string => `${digits(manifestNumber)}-${random}`;

export interface Listing {
  readonly sizes: ReadonlyMap<string, number>;
  /** The names whose storage class is an archive. */
  readonly archived: readonly string[];
  /** Null if no more objects follow. */
  readonly lastName: string | null;
}

/** All calls throw `IoFailed` or `DeadlineExceeded`. */
export class Store {
  readonly stats = { requests: 0, failedRequests: 0, uploadedBytes: 0, downloadedBytes: 0 };
  /** The part of the full size that new packs should have. On a slow link, full packs would exceed their time limit again and again. */
  packShare = 1;
  readonly #objects: ObjectStore;
  readonly #probeKey: string;

  /** @param nodeId gives each node its own probe, because some stores allow only one write a second for each key. */
  constructor(readonly io: Io, objects: ObjectStore, nodeId = 0) {
    this.#probeKey = `probe-${nodeId}`;
    this.#objects = objects;
  }

  get url(): string {
    return this.#objects.url;
  }

  close(): void {
    this.#objects.close();
  }

  async putPack(name: string, bytes: Uint8Array): Promise<void> {
    const startedAt = this.io.clock.mono();
    try {
      await this.#counted(this.#objects.put(packKey(name), bytes, this.#deadline(bytes.length)));
    } catch (error) {
      if (error instanceof DeadlineExceeded) this.packShare = PACK_SHARE_MIN;
      throw error;
    }
    if (this.io.clock.mono() - startedAt < REQUEST_MS / 8) this.packShare = Math.min(1, 2 * this.packShare);
    this.stats.uploadedBytes += bytes.length;
  }

  /** Repeats a read until its result is good, or gives up and returns the last one. A store or a proxy can send a wrong reply. */
  async readAgain<T>(read: () => Promise<T>, isGood = (result: T): boolean => result !== null): Promise<T> {
    for (const pauseMs of REREAD_MS) {
      const result = await read();
      if (isGood(result)) return result;
      await sleep(this.io.timers, pauseMs);
    }
    return await read();
  }

  /** Reads a part of a pack with `readAgain`. @param decode gets null if the pack is missing, and fewer bytes if it is too short. */
  readPack<T>(
    { pack, position, bytes }: Pick<Chunk, "pack" | "position" | "bytes">,
    decode: (bytes: Uint8Array | null) => T,
    isGood?: (result: T) => boolean,
  ): Promise<T> {
    const get = () => this.#counted(this.#objects.get(packKey(pack), this.#deadline(bytes), { position, bytes }));
    return this.readAgain(async () => decode(await get()), isGood);
  }

  /** Returns false if another manifest has this number. */
  async createManifest(number: number, bytes: Uint8Array): Promise<boolean> {
    const isCreated = await this.#counted(this.#objects.create(manifestKey(number), bytes, this.#deadline(bytes.length)));
    this.stats.uploadedBytes += bytes.length;
    if (isCreated) return true;
    return await this.manifestHas(number, 0, bytes);
  }

  /** Returns whether a manifest has these bytes at `position`. */
  manifestHas(number: number, position: number, bytes: Uint8Array): Promise<boolean> {
    const get = () => this.#objects.get(manifestKey(number), this.#deadline(bytes.length), { position, bytes: bytes.length });
    const isEqual = (found: Uint8Array | null) => found?.length === bytes.length && found.every((byte, at) => byte === bytes[at]);
    return this.readAgain(() => this.#counted(get()).then(isEqual), Boolean);
  }

  getManifest(number: number): Promise<Uint8Array | null> {
    return this.#counted(this.#objects.get(manifestKey(number), this.#deadline(MANIFEST_BYTES)));
  }

  /** Returns the numbers in ascending order. Nothing shows that a listing is incomplete, so this adds up two. */
  async listManifests(): Promise<readonly number[]> {
    return [...new Set([...await this.listManifestsOnce(), ...await this.listManifestsOnce()])].sort((a, b) => a - b);
  }

  /** For callers that conclude nothing from a missing number. */
  async listManifestsOnce(): Promise<readonly number[]> {
    return [...(await this.#list("manifests/", /^\d{12}$/)).sizes.keys()].map(Number);
  }

  /** Lists the packs whose names come after `after`, until it has seen `countMax` objects. */
  listPacks(after: string, countMax: number): Promise<Listing> {
    return this.#list("packs/", /^\d{12}-[0-9a-f]+$/, after, countMax);
  }

  /** Returns whether a pack has a name that begins with `prefix`. */
  hasPack(prefix: string): Promise<boolean> {
    const find = async () => (await this.listPacks(prefix, 1)).sizes.keys().some((name) => name.startsWith(prefix));
    return this.readAgain(find, Boolean);
  }

  async delete(keys: readonly string[]): Promise<void> {
    for (let at = 0; at < keys.length; at += DELETES_MAX) {
      await this.#counted(this.#objects.delete(keys.slice(at, at + DELETES_MAX), this.#deadline(0)));
    }
  }

  /** Tries each kind of request. Only the first probe of a node writes twice. @throws {BucketUnusable} if the store ignores conditions. */
  async probe(): Promise<void> {
    const bytes = new TextEncoder().encode("Barnabas uses this object to check its permissions.\n");
    const create = () => this.#counted(this.#objects.create(this.#probeKey, bytes, this.#deadline(0)));
    const isNew = await create();
    await this.#counted(this.#objects.get(this.#probeKey, this.#deadline(0)));
    await this.delete([`${this.#probeKey}.deleted`]);
    if (!isNew || !await create()) return;
    throw new BucketUnusable(
      `Cannot use "${this.url}": its server ignores conditional writes (If-None-Match), so two clusters could overwrite each other's copies. ` +
        "Upgrade the server, or use another one",
    );
  }

  /** Leaves out objects with other names, because they belong to other programs. */
  async #list(prefix: string, form: RegExp, after = "", countMax = Infinity): Promise<Listing> {
    const sizes = new Map<string, number>();
    const archived: string[] = [];
    for (let count = 0; count < countMax;) {
      const { objects, hasMore } = await this.#counted(this.#objects.list(prefix, after && prefix + after, this.#deadline(0)));
      for (const { key, bytes, isArchived } of objects) {
        after = key.slice(prefix.length);
        if (form.test(after)) sizes.set(after, bytes);
        if (isArchived) archived.push(after);
      }
      if (!hasMore) return { sizes, archived, lastName: null };
      count += objects.length;
    }
    return { sizes, archived, lastName: after };
  }

  #deadline(bytes: number): Deadline {
    return this.io.deadlines.in(REQUEST_OP, REQUEST_MS + bytes / SPEED_MIN);
  }

  async #counted<T>(request: Promise<T>): Promise<T> {
    this.stats.requests++;
    try {
      const result = await request;
      if (result instanceof Uint8Array) this.stats.downloadedBytes += result.length;
      return result;
    } catch (error) {
      this.stats.failedRequests++;
      throw error;
    }
  }
}

/** Yields the results in order, while up to `aheadMax` calls run. A failure is thrown when its turn comes. */
export async function* readingAhead<Item, Result>(
  items: Iterable<Item>,
  aheadMax: number,
  read: (item: Item) => Promise<Result>,
): AsyncIterable<readonly [Item, Result]> {
  const running: (readonly [Item, Promise<PromiseSettledResult<Result>[]>])[] = [];
  const oldest = async () => {
    const [item, outcome] = running.shift()!;
    const settled = (await outcome)[0]!;
    if (settled.status === "rejected") throw settled.reason;
    return [item, settled.value] as const;
  };
  for (const item of items) {
    if (running.push([item, Promise.allSettled([read(item)])]) >= aheadMax) yield await oldest();
  }
  while (running.length > 0) yield await oldest();
}
