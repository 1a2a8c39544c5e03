/** Reads the files of keys and certificates. */
import { readFile, stat } from "node:fs/promises";

/** Java's store of all public authorities has 0.2 MiB. */
const FILE_BYTES_MAX = 4 * 1024 * 1024;

export async function readKeyFile(path: string): Promise<Uint8Array> {
  const stats = await stat(path);
  if (!stats.isFile()) throw new Error("it is not a file");
  if (stats.size > FILE_BYTES_MAX) throw new Error(`it has more than ${FILE_BYTES_MAX} bytes`);
  return await readFile(path);
}
