/** The client's message of the mechanism OAUTHBEARER. Source: RFC 7628 section 3.1, KIP-342 (extensions). */
import { SaslFailed, splitGs2Header, toBytes } from "./syntax.ts";

const SEPARATOR = "\x01";

/** @throws {SaslFailed} if the token or an extension has characters that the message cannot carry. */
export function encodeOAuthBearer(token: string, extensions: Readonly<Record<string, string>> = {}): Uint8Array {
  if (!/^[\w.~+/-]+=*$/.test(token)) throw new SaslFailed("the token is empty or has characters that a bearer token cannot have");
  const pairs = Object.entries(extensions).map(([key, value]) => {
    if (key !== "auth" && /^[a-z]+$/i.test(key) && /^[ -~\t\r\n]+$/.test(value)) return `${key}=${value}`;
    throw new SaslFailed(`the extension "${key}" is invalid: use letters for its name and ASCII text for its value`);
  });
  return toBytes(["n,,", `auth=Bearer ${token}`, ...pairs, "", ""].join(SEPARATOR));
}

/** Ignores extensions, as Apache Kafka does by default. The authorization id is empty if there is none. @throws {SaslFailed} */
export function decodeOAuthBearer(message: Uint8Array): { readonly authorizationId: string; readonly token: string } {
  const { authorizationId, rest } = splitGs2Header(message);
  const isFramed = rest.startsWith(SEPARATOR) && rest.endsWith(SEPARATOR + SEPARATOR);
  const [pair = "", another] = rest.split(SEPARATOR).filter((pair) => pair.startsWith("auth="));
  const token = /^auth=bearer +(\S+)$/i.exec(pair)?.[1];
  if (!isFramed || token === undefined || another !== undefined) throw new SaslFailed("the message of OAUTHBEARER needs one bearer token");
  return { authorizationId, token };
}
