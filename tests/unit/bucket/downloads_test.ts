/** How the readers of old records share a cache that is too small for all of them. */
import { expect, test } from "bun:test";
import { type Download, Downloads } from "../../../lib/bucket/tiering/downloads.ts";
import type { Io } from "../../../lib/io/mod.ts";
import type { Partition } from "../../../lib/replication/types.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";

const BLOCK_BYTES = 1_000;

/** Has room for two blocks. */
class SmallCache {
  readonly #time = new ManualTime();
  readonly downloads = new Downloads({ clock: this.#time, timers: this.#time } as unknown as Io, 2 * BLOCK_BYTES);
  /** The topic of each finished download. */
  readonly loaded: string[] = [];

  /** Requests a block of a partition, by default of a new one. */
  request(topicId: string, bytes = BLOCK_BYTES, partition = { topicId } as Partition): Download {
    const load = (download: Download) => {
      if (bytes > download.bytes) return Promise.resolve(bytes);
      this.loaded.push(topicId);
      return Promise.resolve({ batches: new Uint8Array(bytes), aborted: [] });
    };
    return this.downloads.request({ partition, from: 0, end: 1, aheadCount: 1, bytes: BLOCK_BYTES, load })!;
  }

  /** Waits like a delayed fetch, and reads only the first batch. */
  read(download: Download): void {
    if (download.content === null) download.waiters.add(() => this.read(download));
    else this.downloads.used(download, false);
  }

  async pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left--) await Promise.resolve(this.#time.advance(1));
  }
}

test("the downloads of a fetch that has ended do not hold up the next reader", async () => {
  const cache = new SmallCache();
  for (let count = 0; count < 100; count++) cache.request("orders").waiters.add(() => {});
  const next = cache.request("orders");
  cache.read(next);
  await cache.pass(2_000);
  expect(next.content).not.toBeNull();
  expect(cache.loaded.length).toBe(3);
});

test("a flood of fetches in one partition takes only a small part of the queue", async () => {
  const cache = new SmallCache();
  const { partition } = cache.request("orders");
  const request = () => cache.request("orders", BLOCK_BYTES, partition);
  expect(Array.from({ length: 20_000 }, request).filter((download) => download !== null).length).toBeLessThan(200);
  expect(cache.request("orders")).not.toBeNull();
  await cache.pass(1_000);
  expect(request()).not.toBeNull();
});

test("topics take turns, and readers keep their places while they wait", async () => {
  const cache = new SmallCache();
  for (let count = 0; count < 20; count++) cache.read(cache.request("orders"));
  cache.read(cache.request("users"));
  await cache.pass(4_000);
  expect(cache.loaded.indexOf("users")).toBe(3);
  expect(cache.loaded.length).toBe(21);
});

test("batches that are larger than the cache are downloaded one at a time", async () => {
  const cache = new SmallCache();
  for (let count = 0; count < 3; count++) cache.read(cache.request("orders", 10 * BLOCK_BYTES));
  await cache.pass(100);
  expect(cache.downloads.bytes).toBe(10 * BLOCK_BYTES);
  await cache.pass(1_000);
  expect(cache.loaded.length).toBe(3);
});

test("a consumer that fetches once a minute finds its block, which does not keep others from reading ahead", async () => {
  const cache = new SmallCache();
  const download = cache.request("orders");
  await cache.pass(60_000);
  expect(cache.downloads.find(download.partition, 0)).toBe(download);
  expect(cache.downloads.mayReadAhead(BLOCK_BYTES)).toBe(true);
  cache.downloads.used(download, true);
  await cache.pass(60_000);
  expect(cache.downloads.bytes).toBe(0);
});
