/** Reads, copies and damages files on a `Disk` in memory. */
import type { Disk } from "../../lib/io/mod.ts";

const NEVER = { op: "test", at: Infinity };

export async function namesIn(disk: Disk, path: string): Promise<string[]> {
  return (await disk.list(path, NEVER)).map(({ name }) => name);
}

export async function readFile(disk: Disk, path: string): Promise<Uint8Array> {
  const file = await disk.open(path, { mode: "read" }, NEVER);
  const bytes = new Uint8Array(await file.size(NEVER));
  await file.read(bytes, 0, NEVER);
  await file.close(NEVER);
  return bytes;
}

/** Writes the bytes durably at the start of a file. */
async function writeFile(disk: Disk, path: string, bytes: Uint8Array): Promise<void> {
  const file = await disk.open(path, { mode: "create" }, NEVER);
  await file.write([bytes], 0, NEVER);
  await file.sync(NEVER);
  await file.close(NEVER);
}

/** Changes one byte of a file. @param at returns its position, given the content. */
export async function changeByte(disk: Disk, path: string, at: (bytes: Buffer) => number): Promise<void> {
  const bytes = Buffer.from(await readFile(disk, path));
  const position = at(bytes);
  if (position < 0 || position >= bytes.length) throw new Error(`Cannot change byte ${position} of "${path}"`);
  bytes[position]! ^= 0x10;
  await writeFile(disk, path, bytes);
}

/** Copies a folder durably to the same path on another disk. */
export async function copyFolder(from: Disk, to: Disk, path: string): Promise<void> {
  await to.makeDirectory(path, NEVER);
  for (const { name, kind } of await from.list(path, NEVER)) {
    if (kind === "directory") await copyFolder(from, to, `${path}/${name}`);
    else await writeFile(to, `${path}/${name}`, await readFile(from, `${path}/${name}`));
  }
  await to.syncDirectory(path, NEVER);
}
