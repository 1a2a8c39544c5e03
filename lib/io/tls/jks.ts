/** Reads Java's key store format JKS, version 2: a header, a list of entries, and a SHA-1 checksum that depends on the password. */
import { createHash, timingSafeEqual } from "node:crypto";
import { childrenOf, elementAt } from "./der.ts";
import type { StoreEntries } from "./types.ts";

export const JKS_MAGIC = 0xfeedfeed;
const KEY_ENTRY = 1;
const TRUSTED_ENTRY = 2;
const SHA1_BYTES = 20;
/** Constant that the format puts between password and content in the checksum. */
const CHECKSUM_TEXT = Buffer.from("Mighty Aphrodite");

const sha1 = (...parts: readonly Uint8Array[]): Buffer => createHash("sha1").update(Buffer.concat(parts)).digest();
const utf16 = (password: string): Buffer => Buffer.from(password, "utf16le").swap16();

/** Without a password the checksum is not verified, as in Java. Trust stores are often used this way. */
export function readJks(file: Buffer, password: string | undefined): StoreEntries {
  const content = file.subarray(0, -SHA1_BYTES);
  let at = 4;
  const take = (length: number): Buffer => {
    if (at + length > content.length) throw new Error("the JKS file is incomplete");
    return content.subarray(at, at += length);
  };
  const int = () => take(4).readUInt32BE(0);
  const skipText = () => take(take(2).readUInt16BE(0));
  const certificate = () => {
    skipText(); // The type, which is always X.509.
    return take(int());
  };

  if (int() !== 2) throw new Error("only version 2 of JKS is supported");
  if (password !== undefined && !timingSafeEqual(sha1(utf16(password), CHECKSUM_TEXT, content), file.subarray(-SHA1_BYTES))) {
    throw new Error("the password is wrong, or the file is damaged");
  }
  const keys: StoreEntries["keys"][number][] = [];
  const certificates: Uint8Array[] = [];
  const trusted: Uint8Array[] = [];
  for (let entries = int(); entries > 0; entries--) {
    const kind = int();
    skipText(); // The alias.
    take(8); // The time of creation.
    if (kind === TRUSTED_ENTRY) trusted.push(certificate());
    else if (kind === KEY_ENTRY) {
      const encrypted = take(int());
      keys.push((keyPassword = "") => decryptKey(encrypted, utf16(keyPassword)));
      const chain: Uint8Array[] = [];
      for (let left = int(); left > 0; left--) chain.push(certificate());
      certificates.push(...chain);
      trusted.push(...chain.slice(0, 1));
    } else throw new Error("the JKS file is damaged");
  }
  return { keys, certificates, trusted };
}

/** The encrypted key is the last element of an EncryptedPrivateKeyInfo: a salt, the key XOR a stream of SHA-1 hashes, and a checksum. */
function decryptKey(info: Buffer, password: Buffer): Uint8Array {
  const data = Buffer.from(childrenOf(elementAt(info)).at(-1)?.content ?? []);
  if (data.length <= 2 * SHA1_BYTES) throw new Error("the private key is damaged");
  const key = data.subarray(SHA1_BYTES, -SHA1_BYTES);
  let stream: Buffer = data.subarray(0, SHA1_BYTES);
  for (let at = 0; at < key.length; at++) {
    if (at % SHA1_BYTES === 0) stream = sha1(password, stream);
    key[at]! ^= stream[at % SHA1_BYTES]!;
  }
  if (!timingSafeEqual(sha1(password, key), data.subarray(-SHA1_BYTES))) throw new Error("the password of the private key is wrong");
  return key;
}
