/** Converts the cluster id from the settings to the form of Kafka's protocol. */
import { hash, type Uuid, UUID_BYTES, uuidFromBytes } from "../protocol/mod.ts";

const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/**
 * Parses the "cluster.id" setting, a UUID in URL-safe or standard base64. Returns its canonical form, or null if it is empty.
 * Kafka accepts any other text too. Its hash becomes the UUID, so all nodes with the same text agree.
 * Accepts non-zero base64 padding bits, because the widely copied example id `MkU3OEVBNTcwNTJENDM2Qk` has them.
 */
export function clusterIdOf(text: string): Uuid | null {
  if (text === "") return null;
  const letters = text.replace(/=+$/, "").replaceAll("+", "-").replaceAll("/", "_");
  // The UUID of all zeros means "no cluster yet".
  if (!/^(?!A{21}[A-P])[A-Za-z0-9_-]{22}$/.test(letters)) return uuidFromBytes(hash("sha256", text).subarray(0, UUID_BYTES));
  return letters.slice(0, -1) + LETTERS[LETTERS.indexOf(letters.at(-1)!) & 0b110000]! as Uuid;
}
