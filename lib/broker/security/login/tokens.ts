/** Verifies JSON Web Tokens with the public keys of an identity provider. Source: KIP-768, RFC 7519, RFC 8725. */
import type { JWTVerifyGetKey } from "jose";
import type { TokenRules } from "../../../config/mod.ts";
import { type Deadline, type Io, IoFailed, sleep } from "../../../io/mod.ts";
import { logOf } from "../../../telemetry/mod.ts";
import { type TokenUser, userOf } from "./claims.ts";

const log = logOf("broker");

const LOAD_MS = 5_000;
/** Shortest time between two requests for the keys. Every token with an unknown key asks for one. */
const LOAD_INTERVAL_MS = 1_000;
/** Time for which the previous keys stay in use after a failed request. */
const RETRY_MS = 30_000;

export class TokenVerifier {
  readonly #io: Io;
  readonly #rules: TokenRules;
  #keys: JWTVerifyGetKey | null = null;
  #loading: Promise<void> | null = null;
  /** Monotonic times: the end of the last request for the keys, and when the next one is due. */
  #loadedAt = -Infinity;
  #dueAt = -Infinity;

  constructor(io: Io, rules: TokenRules) {
    this.#io = io;
    this.#rules = rules;
  }

  /**
   * Returns the user and the remaining lifetime of a token, or the reason why the token is invalid.
   * @throws {IoFailed} if the provider's keys were never available. @throws {DeadlineExceeded}
   */
  async verify(token: string, deadline: Deadline): Promise<TokenUser & { readonly lifetimeMs: number } | string> {
    const isDue = this.#keys === null || this.#io.clock.mono() >= this.#dueAt;
    if (isDue) await this.#load(deadline);
    const result = await this.#check(token);
    if (result !== null || isDue) return result ?? "the identity provider has no key for this token";
    // The provider may have a new key.
    await this.#load(deadline);
    return await this.#check(token) ?? "the identity provider has no key for this token";
  }

  /** Like `verify`, but returns null if no known key fits. */
  async #check(token: string) {
    const { errors, jwtVerify } = await import("jose");
    const { issuer, audience, clockSkewSeconds } = this.#rules;
    if (this.#keys === null) throw new IoFailed("verify", "a token", "the keys of the identity provider are not available");
    const now = this.#io.clock.wall();
    const expected = {
      issuer,
      audience: [...audience],
      requiredClaims: ["exp"],
      clockTolerance: clockSkewSeconds,
      currentDate: new Date(now),
    };
    try {
      // A key set gives no key for the algorithm "none", or for those with a shared secret.
      const { payload } = await jwtVerify(token, this.#keys, expected);
      const user = userOf(payload, this.#rules);
      return typeof user === "string" ? user : { ...user, lifetimeMs: (payload.exp! + clockSkewSeconds) * 1000 - now };
    } catch (error) {
      return error instanceof errors.JWKSNoMatchingKey ? null : `the token is invalid: ${(error as Error).message}`;
    }
  }

  #load(deadline: Deadline): Promise<void> {
    this.#loading ??= this.#request().finally(() => this.#loading = null);
    return this.#io.deadlines.guard(deadline, "keys of the identity provider", this.#loading);
  }

  async #request(): Promise<void> {
    const { clock, deadlines, net, timers } = this.#io;
    const waitMs = this.#loadedAt + LOAD_INTERVAL_MS - clock.mono();
    if (waitMs > 0) await sleep(timers, waitMs);
    const { createLocalJWKSet } = await import("jose");
    try {
      const response = await net.fetch(new Request(this.#rules.keysUrl), deadlines.in("load keys", LOAD_MS));
      if (!response.ok) throw new Error(`the response has status ${response.status}`);
      // The message of a syntax error would quote the content, which may be that of any file.
      const keys = await response.json().catch(() => Promise.reject(new Error("the response is not JSON")));
      this.#keys = createLocalJWKSet(keys as Parameters<typeof createLocalJWKSet>[0]);
      this.#dueAt = clock.mono() + this.#rules.refreshMs;
    } catch (error) {
      log("error", 'Cannot load the keys of the identity provider: check "sasl.oauthbearer.jwks.endpoint.url"', { cause: String(error) });
      this.#dueAt = clock.mono() + RETRY_MS;
    }
    this.#loadedAt = clock.mono();
  }
}
