/** The tests that every `ObjectStore` must pass. */
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { listAll, type ObjectStore } from "../../../lib/io/mod.ts";
import { createRealIo } from "../../../lib/io/real/mod.ts";
import type { Machine } from "../../../lib/io/real/objects/machine.ts";

export const io = createRealIo({ onFatal: () => {} });
export const soon = (ms = 50_000) => io.deadlines.in("test", ms);
export const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
export const machineWith = (env: Machine["env"]): Machine => ({ ...io, env, received() {} });

export async function textIn(store: ObjectStore, key: string, range?: { position: number; bytes: number }): Promise<string | null> {
  const bytes = await store.get(key, soon(), range);
  return bytes === null ? null : new TextDecoder().decode(bytes);
}

const keysIn = async (store: ObjectStore, prefix: string) => (await listAll(store, prefix, soon)).map(({ key }) => key);

/**
 * @param open returns a store with this name, which is empty at first.
 * @param fill adds many empty objects, faster than `put`.
 */
export function objectStoreContract(
  title: string,
  open: (name: string) => Promise<ObjectStore>,
  fill: (name: string, keys: readonly string[]) => unknown,
): void {
  test(`${title} fails running and later calls when it is closed`, async () => {
    const store = await open("closed");
    const running = store.get("a", soon());
    store.close();
    await expect(running).rejects.toMatchObject({ code: "ECANCELED" });
    await expect(store.put("a", bytesOf("a"), soon())).rejects.toMatchObject({ code: "ECANCELED" });
    expect(await keysIn(await open("closed"), "")).toEqual([]);
  });

  test(`${title} stores, replaces and deletes objects`, async () => {
    const store = await open("basic");
    expect([await textIn(store, "a/b"), await keysIn(store, "")]).toEqual([null, []]);
    await store.put("a/b", bytesOf("the first"), soon());
    await store.put("a/b", bytesOf("[second]").subarray(1, 7), soon());
    await store.put("empty", new Uint8Array(), soon());
    expect([await textIn(store, "a/b"), await textIn(store, "empty")]).toEqual(["second", ""]);
    expect(await listAll(store, "", soon)).toEqual([{ key: "a/b", bytes: 6 }, { key: "empty", bytes: 0 }]);
    await store.delete([], soon());
    await store.delete(["a/b", "missing/too"], soon());
    expect([await textIn(store, "a/b"), await keysIn(store, "")]).toEqual([null, ["empty"]]);
  });

  test(`${title} lets one of several writers create a key`, async () => {
    const stores = await Promise.all([0, 1, 2].map(() => open("race")));
    const wins = await Promise.all(stores.map((store, at) => store.create("manifests/1", bytesOf(`${at}`), soon())));
    expect(wins.toSorted()).toEqual([false, false, true]);
    expect(await stores[0]!.create("manifests/1", bytesOf("late"), soon())).toBe(false);
    expect(await textIn(stores[0]!, "manifests/1")).toBe(`${wins.indexOf(true)}`);
    await stores[0]!.delete(["manifests/1"], soon());
    expect(await stores[0]!.create("manifests/1", bytesOf("again"), soon())).toBe(true);
  });

  test(`${title} returns ranges`, async () => {
    const store = await open("ranges");
    await store.put("digits", bytesOf("0123456789"), soon());
    const ranges = [[0, 1], [3, 4], [8, 5], [10, 1], [50, 5], [2, 0]] as const;
    const parts = await Promise.all(ranges.map(([position, bytes]) => textIn(store, "digits", { position, bytes })));
    expect(parts).toEqual(["0", "3456", "89", "", "", ""]);
    expect(await textIn(store, "missing", { position: 1, bytes: 1 })).toBeNull();
  });

  test(`${title} keeps 16 MiB intact`, async () => {
    const [store, bytes] = [await open("large"), randomBytes(16 * 1024 * 1024 + 1)];
    await store.put("pack", bytes, soon());
    expect(bytes.equals((await store.get("pack", soon()))!)).toBe(true);
    expect(bytes.subarray(5e6, 14e6).equals((await store.get("pack", soon(), { position: 5e6, bytes: 9e6 }))!)).toBe(true);
  });

  test(`${title} lists only its own keys below a prefix, in pages`, async () => {
    const [store, neighbour] = [await open("pages"), await open("pages2")];
    const many = Array.from({ length: 1_003 }, (_, at) => `packs/${at}`).sort();
    await fill("pages", many);
    await neighbour.put("packs/other", bytesOf("x"), soon());
    for (const key of ["a", "packs2/a", "z/y/x"]) await store.put(key, bytesOf("x"), soon());
    expect((await store.list("packs/", "", soon())).hasMore).toBe(true);
    expect(await keysIn(store, "packs/")).toEqual(many);
    expect(await keysIn(store, "")).toEqual(["a", ...many, "packs2/a", "z/y/x"]);
    await store.delete(many, soon());
    expect(await keysIn(store, "packs/")).toEqual([]);
  });

  test(`${title} refuses keys that lead out of it`, async () => {
    const store = await open("keys");
    for (const key of ["../a", "/a", "a//b", "a?b", ""]) {
      await expect(store.get(key, soon())).rejects.toThrow("is not a valid key");
      await expect(store.put(key, bytesOf("x"), soon())).rejects.toThrow("is not a valid key");
      await expect(store.delete([key], soon())).rejects.toThrow("is not a valid key");
    }
  });
}
