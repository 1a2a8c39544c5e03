/** Converts the cluster id from the settings to the form of Kafka's protocol. */
import type { Uuid } from "../protocol/ids.ts";

const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/**
 * Returns the value of "cluster.id" as a UUID in canonical form, or null if it is invalid. Accepts URL-safe and standard base64. Clears the
 * four unused bits of the last character, because the popular example id `MkU3OEVBNTcwNTJENDM2Qk` has non-zero bits there.
 */
export function clusterIdOf(text: string): Uuid | null {
  const letters = text.replace(/=+$/, "").replaceAll("+", "-").replaceAll("/", "_");
  if (!/^[A-Za-z0-9_-]{22}$/.test(letters)) return null;
  return letters.slice(0, -1) + LETTERS[LETTERS.indexOf(letters.at(-1)!) & 0b110000]! as Uuid;
}
