import { afterAll, expect, test } from "bun:test";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { DeadlineExceeded, listAll } from "../../../lib/io/mod.ts";
import { bytesOf, io, objectStoreContract, soon, textIn } from "../../support/io/store_contract.ts";

const folder = fs.mkdtempSync(join(tmpdir(), "barnabas objects "));
afterAll(() => fs.rmSync(folder, { recursive: true }));
const open = (name: string) => io.openObjectStore({ url: pathToFileURL(join(folder, name)).href });

objectStoreContract("a directory", open, (name, keys) => {
  fs.mkdirSync(join(folder, name, "packs"), { recursive: true });
  for (const key of keys) fs.writeFileSync(join(folder, name, key), "");
});

test("a directory is created by the first write, for its owner only", async () => {
  const store = await open("new/private");
  await listAll(store, "", soon);
  expect(fs.existsSync(join(folder, "new"))).toBe(false);
  await store.create("a/b", bytesOf("x"), soon());
  const modes = ["", "a", "a/b"].map((path) => fs.statSync(join(folder, "new/private", path)).mode & 0o777);
  expect(modes).toEqual([0o700, 0o700, 0o600]);
});

test("a directory lists a file before a folder whose name is shorter", async () => {
  const store = await open("order");
  for (const key of ["a/b", "a.b", "a0"]) await store.put(key, bytesOf("x"), soon());
  expect((await listAll(store, "", soon)).map(({ key }) => key)).toEqual(["a.b", "a/b", "a0"]);
});

test("a directory hides temporary files, and removes the stale ones", async () => {
  const incoming = join(folder, "stale/+incoming");
  fs.mkdirSync(incoming, { recursive: true });
  for (const name of ["old", "new"]) fs.writeFileSync(join(incoming, name), "x");
  fs.utimesSync(join(incoming, "old"), 1, 1);
  const store = await open("stale");
  for (const _ of [1, 2]) await store.create("a", bytesOf("x"), soon());
  expect([await listAll(store, "", soon), fs.readdirSync(incoming)]).toEqual([[{ key: "a", bytes: 1 }], ["new"]]);
});

test("a directory that disappears or is unmounted fails until it is back", async () => {
  const [writer, reader, root] = [await open("mount"), await open("mount"), join(folder, "mount")];
  await writer.put("a/b", bytesOf("x"), soon());
  await reader.get("a/b", soon());
  fs.renameSync(root, `${root}.away`);
  for (const _ of ["missing", "empty"]) {
    for (const store of [writer, reader]) {
      await expect(store.put("a/c", bytesOf("x"), soon())).rejects.toThrow("the directory has disappeared");
      await expect(store.get("a/b", soon())).rejects.toThrow("the directory has disappeared");
      await expect(store.list("a/", "", soon())).rejects.toThrow("the directory has disappeared");
      await expect(store.delete(["a/b"], soon())).rejects.toThrow("the directory has disappeared");
    }
    fs.mkdirSync(root, { recursive: true });
  }
  fs.rmdirSync(root);
  fs.renameSync(`${root}.away`, root);
  expect(await textIn(writer, "a/b")).toBe("x");
});

test("a hung directory blocks neither the disk of the node nor later calls", async () => {
  const [store, pipe] = [await open("hung"), join(folder, "hung/pipe")];
  await store.put("a", bytesOf("x"), soon());
  // Opening a pipe blocks its thread until the other end opens.
  execFileSync("mkfifo", [pipe]);
  const errors = await Promise.all(Array.from({ length: 300 }, () => store.get("pipe", soon(20)).catch((error) => error)));
  expect(errors.filter((error) => !(error instanceof DeadlineExceeded) || error.isOnDisk)).toEqual([]);
  await io.disk.syncDirectory(folder, soon());
  const otherEnd = fs.openSync(pipe, "r+");
  expect(await textIn(store, "a")).toBe("x");
  fs.closeSync(otherEnd);
});

test("openObjectStore() refuses invalid options without repeating secrets", async () => {
  const encrypted = io.openObjectStore({ url: "file:///a", encryption: { algorithm: "AES256" } });
  await expect(encrypted).rejects.toThrow("a directory has no server-side encryption");
  for (const url of ["s3://id:se/cret@bucket/a", "s3://bucket/a?cret", "s3://bucket/../a", "s3://", "file://a", "file:///a#cret", "/a"]) {
    const error = await io.openObjectStore({ url }).catch((error) => error);
    expect([url, error.code, error.message.includes("cret")]).toEqual([url, "EINVAL", false]);
  }
  expect((await io.openObjectStore({ url: "s3://bucket/a//b/" })).url).toBe("s3://bucket/a/b");
});
