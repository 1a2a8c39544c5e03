/** Message authentication codes (HMAC-SHA-256, RFC 2104). Loads `node:crypto` on first use, without a wait that the simulator would miss. */
import { createRequire } from "node:module";

const library = () => createRequire(import.meta.url)("node:crypto") as typeof import("node:crypto");

export const hmac = (key: string, text: string): Uint8Array => library().createHmac("sha256", key).update(text).digest();

/** Returns whether `code` belongs to the key and the text. The duration does not depend on how many bytes are right. */
export function isHmacOf(code: Uint8Array, key: string, text: string): boolean {
  const expected = hmac(key, text);
  return code.length === expected.length && library().timingSafeEqual(code, expected);
}
