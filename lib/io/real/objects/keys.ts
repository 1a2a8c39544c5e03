/** Rules that all object stores of the machine share. */
import { IoFailed } from "../../errors.ts";

/** The number of keys in a page of a listing, and in one deletion. Both are limits of S3. */
export const KEYS_MAX = 1_000;
/** A larger response is refused, because it would have to fit into memory. */
export const OBJECT_BYTES_MAX = 1024 * 1024 * 1024;

/** Returns whether the name is a key. Listings leave out all other names, such as `lost+found` or the folders of a web console. */
export const isKey = (name: string): boolean => name.split("/").every((part) => /^(?!\.\.?$)[\w.-]+$/.test(part));

/** Keys can come from a damaged object, and must not lead out of the store. @throws {IoFailed} */
export function checkKeys(url: string, keys: readonly string[]): void {
  const bad = keys.find((key) => !isKey(key));
  if (bad !== undefined) throw new IoFailed("use", url, "EINVAL", { reason: `${JSON.stringify(bad)} is not a valid key` });
}
