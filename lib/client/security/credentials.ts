/** The certificates, passwords and tokens of one client. Keeps them in private fields, so that printing a client shows no secret. */
import { type Deadline, InvalidCredentials, type Io, type TlsClient, watchCredentials, type WatchedCredentials } from "../../io/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { KafkaError } from "../errors.ts";
import { rejectOptions } from "../options.ts";
import type { ClientOptions } from "../types.ts";
import { type SaslSettings, saslSettings, type TlsSettings, tlsSettings } from "./settings.ts";
import { requestToken } from "./token_endpoint.ts";
import type { ClientCredentialsLogin, TokenLogin } from "./types.ts";

/** Share of a token's lifetime after which a login gets a new token. Below the share after which a connection logs in again. */
const RENEWAL_FRACTION = 0.5;

export class ClientCredentials {
  readonly #io: Io;
  readonly #tls: TlsSettings | null;
  readonly #sasl: SaslSettings | null;
  #keys: Promise<WatchedCredentials> | null = null;
  /** The latest token of the identity provider. `renewAt` is a monotonic time, and Infinity while the request runs. */
  #issued: { readonly token: Promise<string>; renewAt: number } | null = null;

  /** @throws {KafkaError} `INVALID_CONFIG` */
  constructor(io: Io, { ssl, sasl }: Pick<ClientOptions, "ssl" | "sasl">) {
    this.#io = io;
    this.#tls = tlsSettings(ssl);
    this.#sasl = saslSettings(sasl);
  }

  get usesTls(): boolean {
    return this.#tls !== null;
  }

  get sasl(): SaslSettings | null {
    return this.#sasl;
  }

  /** Returns the TLS options for a new connection, or undefined without TLS. @throws {KafkaError} `INVALID_CONFIG` */
  async tls(deadline: Deadline): Promise<TlsClient | undefined> {
    if (this.#tls === null) return undefined;
    const { sources, ...options } = this.#tls;
    this.#keys ??= watchCredentials(this.#io, sources, deadline, (refusal) => {
      if (refusal !== null) logOf("client")("warn", "Keeping the previous TLS files", { cause: refusal.message });
    });
    try {
      return { ...options, credentials: (await this.#keys).credentials };
    } catch (error) {
      this.#keys = null;
      if (error instanceof InvalidCredentials) rejectOptions(error.message);
      throw error;
    }
  }

  /** Returns a bearer token. @throws {KafkaError} `SASL_AUTHENTICATION_FAILED` */
  async token(login: TokenLogin | ClientCredentialsLogin, deadline: Deadline): Promise<string> {
    if ("tokenUrl" in login) return await this.#issuedToken(login, deadline);
    try {
      return typeof login.token === "string" ? login.token : await login.token();
    } catch (cause) {
      throw new KafkaError("SASL_AUTHENTICATION_FAILED", `Cannot get a token: ${cause}`, { cause, retriable: true });
    }
  }

  /** Returns the value of the Authorization header for the HTTP API, or null without a login. @throws {KafkaError} */
  async authorization(deadline: Deadline): Promise<string | null> {
    const sasl = this.#sasl;
    if (sasl === null) return null;
    return "password" in sasl ? basic(sasl.username, sasl.password) : `Bearer ${await this.token(sasl, deadline)}`;
  }

  /** Drops the cached token after a failed login. */
  forgetToken(): void {
    this.#issued = null;
  }

  close(): void {
    // `tls` has already reported a failure.
    this.#keys?.then((keys) => keys.close(), () => {});
  }

  #issuedToken(login: ClientCredentialsLogin, deadline: Deadline): Promise<string> {
    const now = this.#io.clock.mono();
    if (this.#issued !== null && now < this.#issued.renewAt) return this.#issued.token;
    // Both parts are URL-encoded (RFC 6749 section 2.3.1).
    const authorization = basic(encodeURIComponent(login.clientId), encodeURIComponent(login.clientSecret));
    const issued = this.#issued = {
      renewAt: Infinity,
      token: requestToken(this.#io, login, authorization, deadline).then(({ token, lifetimeMs }) => {
        issued.renewAt = now + lifetimeMs * RENEWAL_FRACTION;
        return token;
      }, (error) => {
        issued.renewAt = now;
        throw error;
      }),
    };
    return issued.token;
  }
}

const basic = (user: string, password: string): string => `Basic ${new TextEncoder().encode(`${user}:${password}`).toBase64()}`;
