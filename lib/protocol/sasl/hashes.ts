/** The hash functions of SASL. node:crypto is slow to load, so it is loaded on first use. */
import { createRequire } from "node:module";
import { once } from "../../base/mod.ts";

const library = once(() => createRequire(import.meta.url)("node:crypto") as typeof import("node:crypto"));

export type HashName = "sha256" | "sha512";
/** Text stands for its UTF-8 bytes. */
type Input = Uint8Array | string;

export const hash = (name: HashName, input: Input): Uint8Array => new Uint8Array(library().createHash(name).update(input).digest());

export const hmac = (name: HashName, key: Input, input: Input): Uint8Array =>
  new Uint8Array(library().createHmac(name, key).update(input).digest());

export const pbkdf2 = (name: HashName, password: string, salt: Uint8Array, iterations: number): Uint8Array =>
  new Uint8Array(library().pbkdf2Sync(password, salt, iterations, name === "sha256" ? 32 : 64, name));

/** Compares two secrets in a time that does not depend on their common prefix. Compares their hashes, because the lengths may differ. */
export const isSameSecret = (a: Input, b: Input): boolean => library().timingSafeEqual(hash("sha256", a), hash("sha256", b));
