/**
 * Checks the credentials of Kafka and HTTP clients. Delays, counts and audits each failure. A check that cannot be made now throws
 * `Overloaded`, `DeadlineExceeded` or `IoFailed`: the client should then try again.
 */
import { ADMIN_LISTENER, hasGroups, type LoginRules, loginRulesOf, type NodeSettings } from "../../../config/mod.ts";
import type { Address, Deadline, Io } from "../../../io/mod.ts";
import {
  ALL_USERS,
  decodeOAuthBearer,
  decodePlain,
  GROUP_PREFIX,
  isSameSecret,
  SaslFailed,
  type SaslMechanism,
  SCRAM_RANDOM_BYTES,
  type ScramMechanism,
  ScramServer,
  toNumberOrInfinity,
} from "../../../protocol/mod.ts";
import { auditDenial } from "../access/audit.ts";
import { LineLimit } from "../access/line_limit.ts";
import { ANONYMOUS } from "../../call.ts";
import type { TokenUser } from "./claims.ts";
import { NO_GROUPS } from "./groups.ts";
import { Sessions } from "./sessions.ts";
import type { SingleSignOn } from "./single_sign_on.ts";
import { StoredUsers, type UserSource } from "./stored_users.ts";
import { TokenVerifier } from "./tokens.ts";
import type { LoggedIn, LoginFailure, LoginResult, SaslStep, SignOnReturn, SignOnStart } from "./types.ts";
import { PASSWORD_LENGTH_MAX, USER_NAME_LENGTH_MAX } from "./users.ts";

/** The texts of Apache Kafka, which some clients look for. */
const WRONG_PASSWORD = "Invalid username or password";
const FAILED = "Authentication failed";
/** Maximum size of the first message of SCRAM, which stays in memory until the login ends. Clients send about 100 bytes. */
const SCRAM_BYTES_MAX = 4 * 1024;
/** Maximum length of a client's text in the audit log. */
const LOGGED_LENGTH_MAX = 200;

export interface LoginCount {
  readonly listener: string;
  readonly mechanism: string;
  succeeded: number;
  failed: number;
}

/** One login of a client. */
export interface Attempt {
  readonly listener: string;
  readonly mechanism: SaslMechanism | "sso" | "other";
  readonly remote: Address;
  /** The name that the client has claimed, once it is known. */
  user?: string;
}

/** Wrong credentials. Only the audit log gets the reason. */
class Refused extends SaslFailed {
  constructor(message: string, readonly reason: string) {
    super(message);
  }
}

export class Logins {
  readonly users: StoredUsers;
  readonly sessions: Sessions;
  readonly #io: Io;
  readonly #config: NodeSettings;
  #signOn: Promise<SingleSignOn> | null = null;
  /** Null until first use, because most brokers have no logins. */
  #rules: ReadonlyMap<string, LoginRules> | null = null;
  readonly #verifiers = new Map<string, TokenVerifier>();
  readonly #limits = new Map<string, { readonly bytesMax: number; readonly sessionMs: number }>();
  readonly #counts = new Map<string, LoginCount>();
  readonly #lineLimit: LineLimit;

  constructor(io: Io, config: NodeSettings, controller: UserSource) {
    this.#io = io;
    this.#config = config;
    this.#lineLimit = new LineLimit(io.clock);
    this.users = new StoredUsers(io, controller);
    this.sessions = new Sessions(io.clock, this.users);
  }

  /** Returns the enabled mechanisms. HTTP accepts tokens with OAUTHBEARER, and passwords with any other mechanism. */
  mechanismsOf(listener: string): readonly SaslMechanism[] {
    return this.#rulesOf(listener).mechanisms;
  }

  /** Returns the largest request before the login, and the time after which a connection must log in again. */
  limitsOf(listener: string, mechanism?: SaslMechanism): { readonly bytesMax: number; readonly sessionMs: number } {
    return cached(this.#limits, `${listener} ${mechanism}`, () => {
      const { saslServerMaxReceiveSize, connectionsMaxReauthMs } = this.#config.ofListener(listener, mechanism);
      return { bytesMax: saslServerMaxReceiveSize, sessionMs: toNumberOrInfinity(connectionsMaxReauthMs) || Infinity };
    });
  }

  counts(): Iterable<Readonly<LoginCount>> {
    return this.#counts.values();
  }

  /** Checks a password of HTTP. Repeating a correct password costs no further key derivation. */
  checkPassword(listener: string, user: string, password: string, remote: Address, deadline: Deadline): Promise<LoginResult> {
    const attempt: Attempt = { listener, mechanism: "PLAIN", remote, user };
    return this.#judge(attempt, () => this.#password(attempt, user, password, deadline));
  }

  /** Checks a bearer token of HTTP. */
  checkToken(listener: string, token: string, remote: Address, deadline: Deadline): Promise<LoginResult> {
    const attempt: Attempt = { listener, mechanism: "OAUTHBEARER", remote };
    return this.#judge(attempt, () => this.#token(attempt, token, deadline));
  }

  /** The issuer at which browsers can log in. Null without single sign-on. */
  get signOnIssuer(): string | null {
    return this.#rulesOf(ADMIN_LISTENER).signOn?.issuer ?? null;
  }

  startSignOn(redirectUri: string, remote: Address): Promise<SignOnStart | LoginFailure> {
    return this.#judge({ listener: ADMIN_LISTENER, mechanism: "sso", remote }, async () => (await this.#loadSignOn()).start(redirectUri));
  }

  /** The login outlasts the ID token, which often expires after five minutes. */
  finishSignOn(returned: SignOnReturn, remote: Address): Promise<LoginResult> {
    const attempt: Attempt = { listener: ADMIN_LISTENER, mechanism: "sso", remote };
    return this.#judge(attempt, async () => {
      const user = await (await this.#loadSignOn()).finish(returned, remote.host);
      // `--secure` makes "admin" a super user, and many providers have an unrelated account with this name.
      if (user.user === this.#config.values.bootstrapUserName && this.users.exists(user.user)) {
        throw new SaslFailed(`"${user.user}" is the first user of this cluster: log in with its password, or with another account`);
      }
      return this.#admit(attempt, user, this.limitsOf(ADMIN_LISTENER, "OAUTHBEARER").sessionMs);
    });
  }

  /** Returns why the ACLs of a principal may apply to no client, or null. */
  noteAbout(principal: string): string | null {
    if (principal === ALL_USERS || principal === ANONYMOUS) return null;
    if (principal.endsWith("*")) return `${principal} is no wildcard. Write the full name, or use ${ALL_USERS} for all users.`;
    if (principal.startsWith(GROUP_PREFIX) && principal !== GROUP_PREFIX) {
      if (hasGroups(this.#allRules())) return null;
      return 'ACLs for groups have no effect. They need tokens or single sign-on, and the setting "sasl.oauthbearer.groups.claim.name".';
    }
    if (!principal.startsWith("User:")) return `ACLs for "${principal}" have no effect. Write User:NAME or ${GROUP_PREFIX}NAME.`;
    const name = principal.slice("User:".length);
    const isFixed = this.#allRules().values().some(({ fixedUsers }) => fixedUsers.some(({ user }) => user === name));
    if (isFixed || this.users.exists(name)) return null;
    return `There is no user "${name}" with a password. Check the name, unless it comes from single sign-on, a token or a certificate.`;
  }

  /** Returns the first step of a SASL exchange. @param principal the only one that may result, if the connection logs in again. */
  exchange(listener: string, mechanism: SaslMechanism, remote: Address, principal: string | null): SaslStep {
    const attempt: Attempt = { listener, mechanism, remote };
    const judged = (step: SaslStep): SaslStep => (message, deadline) =>
      this.#judge(attempt, async () => {
        if (message.length > this.limitsOf(listener).bytesMax) throw new SaslFailed('the message exceeds "sasl.server.max.receive.size"');
        const result = await step(message, deadline);
        if ("next" in result) return { ...result, next: judged(result.next) };
        if (result.ok && result.principal !== (principal ?? result.principal)) throw new SaslFailed("a connection cannot change its user");
        return result;
      });
    return judged(async (message, deadline) => {
      if (mechanism === "PLAIN") {
        const { authorizationId, user, password } = decodePlain(message);
        claim(attempt, user, authorizationId);
        return await this.#password(attempt, user, password, deadline);
      }
      if (mechanism !== "OAUTHBEARER") return await this.#scram(attempt, mechanism, message, deadline);
      const { authorizationId, token } = decodeOAuthBearer(message);
      const result = await this.#token(attempt, token, deadline);
      claim(attempt, attempt.user!, authorizationId);
      return result;
    });
  }

  /** Counts and audits a failure. */
  recordFailure({ listener, mechanism, remote, user }: Attempt, reason: string): void {
    this.#countOf(listener, mechanism).failed++;
    const earlier = this.#lineLimit.admit(remote.host);
    if (earlier === null) return;
    const claimed = user === undefined ? {} : { user: user.slice(0, LOGGED_LENGTH_MAX) };
    auditDenial({ principal: ANONYMOUS, groups: NO_GROUPS, remote }, "Login failed", {
      listener,
      mechanism,
      ...claimed,
      reason: reason.slice(0, LOGGED_LENGTH_MAX),
      ...earlier,
    });
  }

  /** Runs a check that throws `SaslFailed` to refuse the client. The delay starts with the check, so that it hides the check's duration. */
  async #judge<Result extends object>(attempt: Attempt, check: () => Promise<Result>): Promise<Result | LoginFailure> {
    const { deadlines } = this.#io;
    const delay = deadlines.in("login.delay", this.#config.values.connectionFailedAuthenticationDelayMs);
    try {
      const result = await check();
      if ("principal" in result) this.#countOf(attempt.listener, attempt.mechanism).succeeded++;
      return result;
    } catch (error) {
      if (!(error instanceof SaslFailed)) throw error;
      this.recordFailure(attempt, error instanceof Refused ? error.reason : error.message);
      if (delay.at > this.#io.clock.mono()) await new Promise<void>((resolve) => deadlines.wake(delay, resolve));
      return { ok: false, message: `${FAILED}: ${error.message}` };
    }
  }

  async #password({ listener, remote }: Attempt, user: string, password: string, deadline: Deadline): Promise<LoggedIn> {
    const { mechanisms, fixedUsers } = this.#rulesOf(listener);
    if (mechanisms.every((mechanism) => mechanism === "OAUTHBEARER")) throw new SaslFailed("this listener accepts no passwords");
    if (password === "" || password.length > PASSWORD_LENGTH_MAX || user.length > USER_NAME_LENGTH_MAX) {
      throw new Refused(WRONG_PASSWORD, "the password is empty, or the password or the user name is too long");
    }
    // Comes before the fast checks. An address could otherwise guess at full speed, by not waiting for the answers that take longer.
    this.users.queue.requireRoom(remote.host);
    const fixed = fixedUsers.filter((one) => one.user === user);
    if (fixed.some((one) => isSameSecret(one.password, password))) return loggedIn(user, false);
    if (await this.users.isPassword(user, password, remote.host, deadline)) return loggedIn(user, true);
    throw new Refused(WRONG_PASSWORD, fixed.length > 0 || this.users.exists(user) ? "wrong password" : "unknown user");
  }

  async #token(attempt: Attempt, token: string, deadline: Deadline): Promise<LoggedIn> {
    const { tokens } = this.#rulesOf(attempt.listener);
    if (tokens === null) throw new SaslFailed("this listener accepts no tokens");
    const result = await cached(this.#verifiers, JSON.stringify(tokens), () => new TokenVerifier(this.#io, tokens)).verify(token, deadline);
    if (typeof result === "string") throw new Refused("Invalid token. The broker's log has the reason", result);
    return this.#admit(attempt, result, result.lifetimeMs);
  }

  #admit(attempt: Attempt, { user, groups }: TokenUser, lifetimeMs: number): LoggedIn {
    attempt.user = user;
    if (user.length > USER_NAME_LENGTH_MAX) throw new SaslFailed(`the user name is longer than ${USER_NAME_LENGTH_MAX} characters`);
    // ANONYMOUS is often a super user for an internal listener. An ACL for the user "*" would apply to everyone.
    if ([ANONYMOUS, ALL_USERS].includes(`User:${user}`)) throw new SaslFailed(`the user name "${user}" is reserved: use another account`);
    return { ...loggedIn(user, false), groups, lifetimeMs };
  }

  #loadSignOn(): Promise<SingleSignOn> {
    const { signOn } = this.#rulesOf(ADMIN_LISTENER);
    if (!signOn) throw new SaslFailed('this node has no single sign-on: set "admin.sso.client.id" on every node');
    return this.#signOn ??= import("./single_sign_on.ts").then(({ SingleSignOn }) => new SingleSignOn(this.#io, signOn));
  }

  async #scram(attempt: Attempt, mechanism: ScramMechanism, first: Uint8Array, deadline: Deadline): ReturnType<SaslStep> {
    if (first.length > SCRAM_BYTES_MAX) throw new SaslFailed(`the first message of SCRAM is longer than ${SCRAM_BYTES_MAX} bytes`);
    const server = new ScramServer(mechanism, first, this.#io.random("scram-nonce").bytes(SCRAM_RANDOM_BYTES).toHex());
    const { user } = server;
    claim(attempt, user, server.authorizationId);
    if (server.isDelegationToken) throw new SaslFailed("Barnabas has no delegation tokens. Log in with a password or with OAUTHBEARER");
    await this.users.catchUp(deadline);
    const credential = this.users.credentialOf(user, mechanism);
    const next: SaslStep = async (final) => {
      const reply = server.verify(final, credential);
      // The credential may have been replaced or deleted since the challenge.
      if (reply !== null && this.users.has(user, credential)) return { ...loggedIn(user, true), reply };
      const known = this.users.has(user, credential) ? "wrong password" : "the user has no such credential for this mechanism";
      throw new Refused(WRONG_PASSWORD, this.users.exists(user) ? known : "unknown user");
    };
    return { challenge: server.challenge(credential), next };
  }

  #allRules(): ReadonlyMap<string, LoginRules> {
    return this.#rules ??= loginRulesOf(this.#config);
  }

  #rulesOf(listener: string): LoginRules {
    return this.#allRules().get(listener) ?? { mechanisms: [], fixedUsers: [], tokens: null };
  }

  #countOf(listener: string, mechanism: string): LoginCount {
    return cached(this.#counts, `${listener} ${mechanism}`, () => ({ listener, mechanism, succeeded: 0, failed: 0 }));
  }
}

/** Notes the user's name. Refuses a client that asks to act as another user (CVE-2017-12610). */
function claim(attempt: Attempt, user: string, authorizationId: string): void {
  attempt.user = user;
  if (authorizationId !== "" && authorizationId !== user) throw new SaslFailed("the authorization id differs from the user name");
}

const loggedIn = (user: string, isStored: boolean): LoggedIn => ({
  ok: true,
  principal: `User:${user}`,
  groups: NO_GROUPS,
  lifetimeMs: Infinity,
  storedUser: isStored ? user : null,
});

/** The keys of these maps come from the settings, so their number is limited. */
function cached<Value>(values: Map<string, Value>, key: string, create: () => Value): Value {
  if (!values.has(key)) values.set(key, create());
  return values.get(key)!;
}
