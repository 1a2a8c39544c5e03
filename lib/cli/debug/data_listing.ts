/**
 * Lists the files of a data directory with sizes and format versions. Reads no records, takes no lock and changes nothing, so it works
 * while a broker uses the directory.
 */
import type { Io } from "../../io/mod.ts";
import { counted } from "../../base/mod.ts";

export interface DataListing {
  readonly path: string;
  /** Format, node id and cluster id of the directory; null if they cannot be read. */
  readonly meta: unknown;
  /** Contents of the `checkpoint` file, without its list of partition logs. */
  readonly checkpoint: unknown;
  readonly totalBytes: number;
  readonly fileCount: number;
  readonly disk: { readonly totalBytes: number; readonly freeBytes: number } | null;
  /** Files in the data directory, sorted by path. Limited to `FILES_MAX` entries. */
  readonly files: readonly { readonly path: string; readonly bytes: number | null }[];
  /** Files that could not be read, with the reason. */
  readonly problems: readonly string[];
}

/** Maximum number of listed files. Further files count only toward `fileCount` and `totalBytes`. */
const FILES_MAX = 20_000;
const META_BYTES_MAX = 64 * 1024;
/** Size of the checksum with which the files `meta.json` and `checkpoint` begin. */
const CHECKSUM_BYTES = 4;

/** Lists `directory`. @param timeoutMs time without a response from the disk after which all remaining operations fail. */
export async function listData(io: Io, directory: string, timeoutMs: number): Promise<DataListing> {
  let deadline = io.deadlines.in("debug.data", timeoutMs);
  // Only a success extends the deadline. A disk that hangs then costs one timeout, not one for each file.
  const extending = async <T>(operation: Promise<T>): Promise<T> => {
    const result = await operation;
    deadline = io.deadlines.in("debug.data", timeoutMs);
    return result;
  };
  const files: { path: string; bytes: number | null }[] = [];
  const problems: string[] = [];
  const unlisted: string[] = [];
  let totalBytes = 0;
  const noted = async <T>(what: string, look: () => Promise<T>): Promise<T | null> => {
    try {
      return await extending(look());
    } catch (error) {
      problems.push(`${what}: ${messageOf(error)}`);
      return null;
    }
  };
  const sizeOf = async (path: string): Promise<number> => {
    const file = await io.disk.open(path, { mode: "read" }, deadline);
    try {
      return await file.size(deadline);
    } finally {
      await file.close(deadline);
    }
  };
  const walk = async (path: string, shown: string): Promise<void> => {
    for (const { name, kind } of await noted(`list ${shown}`, () => io.disk.list(path, deadline)) ?? []) {
      const inner = shown === "" ? name : `${shown}/${name}`;
      if (kind === "directory") {
        await walk(`${path}/${name}`, inner);
        continue;
      }
      if (files.length >= FILES_MAX) {
        unlisted.push(`${path}/${name}`);
        continue;
      }
      const bytes = await noted(`look at ${inner}`, () => sizeOf(`${path}/${name}`));
      totalBytes += bytes ?? 0;
      files.push({ path: inner, bytes });
    }
  };
  await walk(directory, "");
  const meta: unknown = await noted("read meta.json", async () => JSON.parse(await head(io, `${directory}/meta.json`, deadline)));
  const checkpoint = await noted("read checkpoint", async () => checkpointHead(await head(io, `${directory}/checkpoint`, deadline)));
  const disk = await noted("ask for free space", () => io.disk.space(directory, deadline));
  // The unlisted files come last, because all operations fail after one of them has timed out.
  let unreadable = 0;
  let cause = "";
  for (const path of unlisted) {
    try {
      totalBytes += await extending(sizeOf(path));
    } catch (error) {
      unreadable++;
      cause ||= messageOf(error);
    }
  }
  if (unreadable > 0) problems.push(`look at ${counted(unreadable, "unlisted file")}: ${cause}`);
  return { path: directory, meta, checkpoint, totalBytes, fileCount: files.length + unlisted.length, disk, files, problems };
}

const messageOf = (error: unknown): string => error instanceof Error ? error.message : String(error);

/** Returns up to `META_BYTES_MAX` bytes from the start of a file as text, skipping the leading checksum. */
async function head(io: Io, path: string, deadline: Parameters<Io["disk"]["list"]>[1]): Promise<string> {
  const file = await io.disk.open(path, { mode: "read" }, deadline);
  try {
    const bytes = new Uint8Array(META_BYTES_MAX);
    return new TextDecoder().decode(bytes.subarray(CHECKSUM_BYTES, await file.read(bytes, 0, deadline)));
  } finally {
    await file.close(deadline);
  }
}

/** Parses the JSON of the `checkpoint` file, up to but not including its `logs` array. */
function checkpointHead(text: string): unknown {
  return JSON.parse(`${text.slice(0, text.indexOf(',"logs":['))}}`) as unknown;
}
