/**
 * Logs browsers in at an identity provider. The node keeps nothing for an unfinished login: the browser keeps one secret, from which every
 * node derives the state, the nonce and the code verifier. Source: OpenID Connect Core 3.1, RFC 7636, decision 89.
 */
import * as oauth from "oauth4webapi";
import type { SignOnRules } from "../../../config/mod.ts";
import { InvariantBroken } from "../../../base/mod.ts";
import { type Deadline, DeadlineExceeded, type Io } from "../../../io/mod.ts";
import { hash, SaslFailed } from "../../../protocol/mod.ts";
import { claimAt, type Claims, type TokenUser, userOf } from "./claims.ts";
import type { SignOnReturn, SignOnStart } from "./types.ts";

const SECRET_BYTES = 32;
/** Time for the discovery, and time for all other requests of one login. */
const PROVIDER_MS = 10_000;
/** Times for which a successful and a failed discovery are remembered. */
const DISCOVERED_MS = 300_000;
const RETRY_MS = 2_000;
/** Limits for the codes that are sent to the provider in one period. A stranger can invent any number of codes. */
const PERIOD_MS = 10_000;
const CODES_MAX = 100;
const CODES_OF_HOST_MAX = 30;
const REASON_LENGTH_MAX = 600;

const WRONG_CLIENT = 'does not accept this console: check "admin.sso.client.id" and "admin.sso.client.secret"';
/** Completes the sentence "The identity provider …" for the error codes of RFC 6749. */
const MEANINGS: ReadonlyMap<string, string> = new Map([
  ["access_denied", "has denied the login, or you have cancelled it"],
  ["invalid_client", WRONG_CLIENT],
  ["unauthorized_client", WRONG_CLIENT],
  ["invalid_scope", 'does not accept a scope: check "admin.sso.scopes"'],
  ["invalid_grant", "no longer accepts this login: try again"],
]);

export class SingleSignOn {
  readonly #io: Io;
  readonly #rules: SignOnRules;
  readonly #client: oauth.Client;
  #discovery: { readonly server: Promise<oauth.AuthorizationServer>; endsAt: number } | null = null;
  /** The client address of each code in this period. */
  #senders: string[] = [];
  #periodEndsAt = -Infinity;

  constructor(io: Io, rules: SignOnRules) {
    this.#io = io;
    this.#rules = rules;
    this.#client = { client_id: rules.clientId, [oauth.clockTolerance]: rules.clockSkewSeconds };
  }

  /** Returns the address of the provider's login page. @throws {SaslFailed} with a reason for the user. */
  async start(redirectUri: string): Promise<SignOnStart> {
    const url = new URL((await this.#server()).authorization_endpoint!);
    const secret = this.#io.random("sign-on").bytes(SECRET_BYTES).toHex();
    const parameters = {
      response_type: "code",
      client_id: this.#rules.clientId,
      redirect_uri: redirectUri,
      scope: this.#rules.scopes.join(" "),
      state: derived(secret, "state"),
      nonce: derived(secret, "nonce"),
      code_challenge: await oauth.calculatePKCECodeChallenge(derived(secret, "verifier")),
      code_challenge_method: "S256",
    };
    for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, value);
    return { url: url.href, secret };
  }

  /** Exchanges the provider's code for the user. @throws {SaslFailed} with a reason for the user. */
  async finish(returned: SignOnReturn, host: string): Promise<TokenUser> {
    const claims = await this.#claimsOf(await this.#server(), returned, host).catch((error: Error) => this.#fail(reasonOf(error)));
    if (this.#rules.userClaim === "email" && String(claims.email_verified) === "false") {
      this.#fail("your email address is not verified: verify it at the identity provider");
    }
    const user = userOf(claims, this.#rules);
    return typeof user === "string" ? this.#fail(user) : user;
  }

  async #claimsOf(server: oauth.AuthorizationServer, { redirectUri, secret, query }: SignOnReturn, host: string): Promise<Claims> {
    const [client, options] = [this.#client, this.#requestOptions()];
    const code = oauth.validateAuthResponse(server, client, new URLSearchParams(query), derived(secret, "state"));
    this.#countCode(host);
    const [proof, verifier] = [clientProof(server, this.#rules.clientSecret), derived(secret, "verifier")];
    const response = await oauth.authorizationCodeGrantRequest(server, client, proof, code, redirectUri, verifier, options);
    if (response.status === 401) throw new SaslFailed(`the identity provider ${WRONG_CLIENT}`);
    const tokens = await oauth.processAuthorizationCodeResponse(server, client, response, { expectedNonce: derived(secret, "nonce") });
    // The library caches keys by the object. With a copy, a new key works at once.
    await oauth.validateApplicationLevelSignature({ ...server }, response, options);
    const claims = oauth.getValidatedIdTokenClaims(tokens)!;
    const isComplete = [this.#rules.userClaim, this.#rules.groupsClaim].every((name) => name === "" || claimAt(claims, name) !== undefined);
    if (isComplete || server.userinfo_endpoint === undefined) return claims;
    // Some providers, such as Okta, leave claims out of the ID token.
    const userInfo = await oauth.userInfoRequest(server, client, tokens.access_token, options);
    return { ...await oauth.processUserInfoResponse(server, client, claims.sub, userInfo), ...claims };
  }

  #countCode(host: string): void {
    const now = this.#io.clock.mono();
    if (now >= this.#periodEndsAt) [this.#senders, this.#periodEndsAt] = [[], now + PERIOD_MS];
    const isFull = this.#senders.length >= CODES_MAX || this.#senders.filter((one) => one === host).length >= CODES_OF_HOST_MAX;
    if (isFull) throw new SaslFailed(`there are too many logins: try again in ${PERIOD_MS / 1_000} seconds`);
    this.#senders.push(host);
  }

  /** Returns the description of the provider. All callers share one request. */
  #server(): Promise<oauth.AuthorizationServer> {
    const { clock } = this.#io;
    if (this.#discovery !== null && clock.mono() < this.#discovery.endsAt) return this.#discovery.server;
    const server = this.#discover().catch((error: Error) => {
      this.#discovery!.endsAt = clock.mono() + RETRY_MS;
      return this.#fail(`${reasonOf(error)}. Check that the provider runs, and the setting "sasl.oauthbearer.expected.issuer"`);
    });
    this.#discovery = { server, endsAt: clock.mono() + DISCOVERED_MS };
    return server;
  }

  async #discover(): Promise<oauth.AuthorizationServer> {
    const issuer = new URL(this.#rules.issuer);
    const server = await oauth.processDiscoveryResponse(issuer, await oauth.discoveryRequest(issuer, this.#requestOptions()));
    const protocol = URL.parse(server.authorization_endpoint ?? "")?.protocol;
    if (protocol !== "https:" && protocol !== issuer.protocol) throw new SaslFailed("the identity provider has no login page with HTTPS");
    return server;
  }

  /** Returns options with which the library's requests have a size limit and a common deadline. */
  #requestOptions() {
    const deadline = this.#io.deadlines.in("single sign-on", PROVIDER_MS);
    return {
      [oauth.allowInsecureRequests]: this.#rules.issuer.startsWith("http:"),
      [oauth.customFetch]: (url: string, init: object) => this.#send(new Request(url, init), deadline),
    };
  }

  #send(request: Request, deadline: Deadline): Promise<Response> {
    return this.#io.net.fetch(request, deadline).catch((error: Error) => {
      const detail = error instanceof DeadlineExceeded ? `within ${PROVIDER_MS / 1_000} seconds` : `(${error.message})`;
      throw new SaslFailed(`the node gets no response from the identity provider ${detail}`);
    });
  }

  /** The reason may quote the provider, which may quote the request. */
  #fail(reason: string): never {
    const { clientSecret } = this.#rules;
    throw new SaslFailed((clientSecret === "" ? reason : reason.replaceAll(clientSecret, "[hidden]")).slice(0, REASON_LENGTH_MAX));
  }
}

const derived = (secret: string, purpose: "state" | "nonce" | "verifier"): string => hash("sha256", `${purpose} ${secret}`).toHex();

/** Prefers the secret in the body, because providers disagree about its encoding in the header. */
function clientProof(server: oauth.AuthorizationServer, secret: string): oauth.ClientAuth {
  if (secret === "") return oauth.None();
  const acceptsBody = server.token_endpoint_auth_methods_supported?.includes("client_secret_post");
  return acceptsBody ? oauth.ClientSecretPost(secret) : oauth.ClientSecretBasic(secret);
}

function reasonOf(error: Error): string {
  if (error instanceof InvariantBroken) throw error;
  if (error instanceof SaslFailed) return error.message;
  if (error instanceof oauth.AuthorizationResponseError || error instanceof oauth.ResponseBodyError) {
    return `the identity provider ${MEANINGS.get(error.error) ?? "reports an error"} (${error.error_description ?? error.error})`;
  }
  if (error.cause instanceof Response && !error.cause.ok) return `the identity provider responds with status ${error.cause.status}`;
  return `the response of the identity provider is invalid (${error.message})`;
}
