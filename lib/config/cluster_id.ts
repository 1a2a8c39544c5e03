/** Converts the cluster id from the settings to the form of Kafka's protocol. */
import type { Uuid } from "../protocol/ids.ts";

const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/**
 * Parses the "cluster.id" setting, a UUID in URL-safe or standard base64. Returns its canonical form, or null if it is invalid.
 * Accepts non-zero base64 padding bits, because the widely copied example id `MkU3OEVBNTcwNTJENDM2Qk` has them.
 */
export function clusterIdOf(text: string): Uuid | null {
  const letters = text.replace(/=+$/, "").replaceAll("+", "-").replaceAll("/", "_");
  if (!/^[A-Za-z0-9_-]{22}$/.test(letters)) return null;
  return letters.slice(0, -1) + LETTERS[LETTERS.indexOf(letters.at(-1)!) & 0b110000]! as Uuid;
}
