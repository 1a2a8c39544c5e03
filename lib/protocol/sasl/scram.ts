/**
 * The keys and messages of SCRAM, for both sides. As in Apache Kafka, there is no channel binding, and passwords are not normalized.
 * Source: RFC 5802, RFC 7677, KIP-84.
 */
import { hash, type HashName, hmac, isSameSecret, pbkdf2 } from "./hashes.ts";
import type { ScramMechanism } from "./mechanisms.ts";
import { escapeName, SaslFailed, splitGs2Header, toBytes, toText, unescapeName } from "./syntax.ts";

/** The iteration counts that Apache Kafka accepts for a new credential. */
export const SCRAM_ITERATIONS_MIN = 4_096;
export const SCRAM_ITERATIONS_MAX = 16_384;
/** Number of random bytes for a nonce or a salt. */
export const SCRAM_RANDOM_BYTES = 24;
/** The highest iteration count that a client accepts. A server could otherwise block the client for hours. */
const CLIENT_ITERATIONS_MAX = 100_000;

const HASHES: Readonly<Record<ScramMechanism, HashName>> = { "SCRAM-SHA-256": "sha256", "SCRAM-SHA-512": "sha512" };
const GS2_HEADER = "n,,";

/** What a server needs to check a password, without the password. All bytes are in base64. */
export interface ScramCredential {
  readonly salt: string;
  readonly iterations: number;
  readonly storedKey: string;
  readonly serverKey: string;
}

/** Returns the salted password, which AlterUserScramCredentials carries. Blocks for 1 to 10 ms. */
export const saltPassword = (mechanism: ScramMechanism, password: string, salt: Uint8Array, iterations: number): Uint8Array =>
  pbkdf2(HASHES[mechanism], password, salt, iterations);

export function scramCredentialOf(
  mechanism: ScramMechanism,
  saltedPassword: Uint8Array,
  salt: Uint8Array,
  iterations: number,
): ScramCredential {
  const { storedKey, serverKey } = keysOf(HASHES[mechanism], saltedPassword);
  return { salt: salt.toBase64(), iterations, storedKey: storedKey.toBase64(), serverKey: serverKey.toBase64() };
}

/** Returns whether a credential was made from this password. Blocks like `saltPassword`. */
export function isPasswordOf(mechanism: ScramMechanism, { salt, iterations, storedKey }: ScramCredential, password: string): boolean {
  const keys = keysOf(HASHES[mechanism], saltPassword(mechanism, password, Uint8Array.fromBase64(salt), iterations));
  return isSameSecret(keys.storedKey, Uint8Array.fromBase64(storedKey));
}

/** The client's side of one exchange. Send `first`, then the result of `final`, and pass the last response to `verify`. */
export class ScramClient {
  readonly first: Uint8Array;
  readonly #mechanism: ScramMechanism;
  readonly #password: string;
  readonly #nonce: string;
  readonly #firstBare: string;
  /** The response that proves the server. Null before `final`. */
  #expected: string | null = null;

  /** @param nonce unpredictable ASCII text without commas, for example `SCRAM_RANDOM_BYTES` in hex. */
  constructor(mechanism: ScramMechanism, user: string, password: string, nonce: string) {
    this.#mechanism = mechanism;
    this.#password = password;
    this.#nonce = nonce;
    this.#firstBare = `n=${escapeName(user)},r=${nonce}`;
    this.first = toBytes(GS2_HEADER + this.#firstBare);
  }

  /** Returns the proof for the server's first message. @throws {SaslFailed} */
  final(serverFirst: Uint8Array): Uint8Array {
    const challenge = toText(serverFirst);
    const [, nonce = "", salt = "", count] = /^r=([^,]+),s=([^,]+),i=(\d+)(?:,|$)/.exec(challenge) ?? [];
    if (count === undefined) throw new SaslFailed("the server's first message of SCRAM is malformed");
    if (!nonce.startsWith(this.#nonce) || nonce === this.#nonce) throw new SaslFailed("the server's nonce does not extend the client's");
    const iterations = Number(count);
    if (iterations < SCRAM_ITERATIONS_MIN || iterations > CLIENT_ITERATIONS_MAX) {
      throw new SaslFailed(
        `the server asks for ${iterations} iterations: ${SCRAM_ITERATIONS_MIN} to ${CLIENT_ITERATIONS_MAX} are accepted`,
      );
    }
    const name = HASHES[this.#mechanism];
    const { clientKey, storedKey, serverKey } = keysOf(name, saltPassword(this.#mechanism, this.#password, fromBase64(salt), iterations));
    const withoutProof = `c=${btoa(GS2_HEADER)},r=${nonce}`;
    const transcript = `${this.#firstBare},${challenge},${withoutProof}`;
    this.#expected = `v=${hmac(name, serverKey, transcript).toBase64()}`;
    return toBytes(`${withoutProof},p=${xor(clientKey, hmac(name, storedKey, transcript)).toBase64()}`);
  }

  /** Checks that the server knows the user's credential. @throws {SaslFailed} */
  verify(serverFinal: Uint8Array): void {
    if (this.#expected !== null && isSameSecret(toText(serverFinal).split(",", 1)[0]!, this.#expected)) return;
    throw new SaslFailed("the server's signature is wrong, so the server does not know this user's password");
  }
}

/** The server's side of one exchange. Read the client's first message with the constructor, send `challenge`, then call `verify`. */
export class ScramServer {
  readonly user: string;
  /** Empty if there is none. */
  readonly authorizationId: string;
  /** Whether the user name is the id of a delegation token (KIP-48). */
  readonly isDelegationToken: boolean;
  readonly #hash: HashName;
  readonly #header: string;
  readonly #firstBare: string;
  readonly #clientNonce: string;
  /** The client's nonce followed by the server's. */
  readonly #nonce: string;

  /** @param serverNonce like the nonce of `ScramClient`. @throws {SaslFailed} */
  constructor(mechanism: ScramMechanism, clientFirst: Uint8Array, serverNonce: string) {
    const { header, authorizationId, rest } = splitGs2Header(clientFirst);
    const [, user, clientNonce = "", extensions = ""] = /^n=([^,]+),r=([!-+\--~]+)(,.*)?$/s.exec(rest) ?? [];
    if (user === undefined) throw new SaslFailed("the first message of SCRAM needs a user name and a nonce");
    this.user = unescapeName(user);
    this.authorizationId = authorizationId;
    this.isDelegationToken = /,tokenauth=true(?:,|$)/i.test(extensions);
    this.#hash = HASHES[mechanism];
    this.#header = header;
    this.#firstBare = rest;
    this.#clientNonce = clientNonce;
    this.#nonce = clientNonce + serverNonce;
  }

  challenge({ salt, iterations }: ScramCredential): Uint8Array {
    return toBytes(`r=${this.#nonce},s=${salt},i=${iterations}`);
  }

  /**
   * Returns the server's last message, or null if the proof is wrong.
   * @param credential the one that was passed to `challenge`.
   * @throws {SaslFailed} if the message is malformed or belongs to another exchange.
   */
  verify(clientFinal: Uint8Array, credential: ScramCredential): Uint8Array | null {
    const text = toText(clientFinal);
    const proofAt = text.lastIndexOf(",p=");
    if (proofAt < 0) throw new SaslFailed("the last message of SCRAM has no proof");
    const withoutProof = text.slice(0, proofAt);
    const [binding, nonce] = withoutProof.split(",", 2);
    // Some clients leave the authorization id out here. It cannot differ from the user name, which the proof covers.
    if (![this.#header, GS2_HEADER].some((header) => binding === `c=${toBytes(header).toBase64()}`)) {
      throw new SaslFailed("the last message of SCRAM does not repeat the header of the first");
    }
    // librdkafka before 2.6.1 sends its own nonce twice.
    if (nonce !== `r=${this.#nonce}` && nonce !== `r=${this.#clientNonce}${this.#nonce}`) {
      throw new SaslFailed("the nonce belongs to another exchange");
    }
    const transcript = `${this.#firstBare},${toText(this.challenge(credential))},${withoutProof}`;
    const storedKey = Uint8Array.fromBase64(credential.storedKey);
    const clientKey = xor(fromBase64(text.slice(proofAt + ",p=".length)), hmac(this.#hash, storedKey, transcript));
    if (!isSameSecret(hash(this.#hash, clientKey), storedKey)) return null;
    return toBytes(`v=${hmac(this.#hash, Uint8Array.fromBase64(credential.serverKey), transcript).toBase64()}`);
  }
}

function keysOf(name: HashName, saltedPassword: Uint8Array) {
  const clientKey = hmac(name, saltedPassword, "Client Key");
  return { clientKey, storedKey: hash(name, clientKey), serverKey: hmac(name, saltedPassword, "Server Key") };
}

/** The result has the length of `a`. */
const xor = (a: Uint8Array, b: Uint8Array): Uint8Array => a.map((byte, at) => byte ^ (b[at] ?? 0));

function fromBase64(text: string): Uint8Array {
  try {
    return Uint8Array.fromBase64(text);
  } catch {
    throw new SaslFailed("a value of SCRAM is not valid base64");
  }
}
