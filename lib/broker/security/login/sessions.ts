/** The sessions that browsers have opened on this node. They are kept only in memory (docs/decisions/52_console.md). */
import type { Clock } from "../../../io/mod.ts";
import type { StoredUsers } from "./stored_users.ts";
import type { Identity, LoggedIn } from "./types.ts";

export const SESSION_MS = 12 * 3_600_000;
/** At either limit, the oldest session ends. */
export const SESSIONS_MAX = 10_000;
export const SESSIONS_PER_USER_MAX = 20;

interface Session {
  readonly login: LoggedIn;
  /** On the monotonic clock. */
  readonly endsAt: number;
  /** The user's credentials at the login. */
  readonly credentials: string | null;
}

export class Sessions {
  readonly #clock: Pick<Clock, "mono">;
  readonly #users: Pick<StoredUsers, "fingerprintOf">;
  /** By the hash of their secret, oldest first. */
  readonly #sessions = new Map<string, Session>();

  constructor(clock: Pick<Clock, "mono">, users: Pick<StoredUsers, "fingerprintOf">) {
    this.#clock = clock;
    this.#users = users;
  }

  /** Opens a session for a login that has just succeeded. Returns its lifetime in milliseconds. */
  open(id: string, login: LoggedIn): number {
    const own = [...this.#sessions].filter(([, session]) => session.login.principal === login.principal);
    if (own.length >= SESSIONS_PER_USER_MAX) this.close(own[0]![0]);
    if (this.#sessions.size >= SESSIONS_MAX) this.close(this.#sessions.keys().next().value!);
    const lifetimeMs = Math.min(login.lifetimeMs, SESSION_MS);
    this.#sessions.set(id, { login, endsAt: this.#clock.mono() + lifetimeMs, credentials: this.#credentialsOf(login) });
    return lifetimeMs;
  }

  /** Returns null if the session is unknown or has expired, or if its user was deleted or has a new password. */
  identityOf(id: string): Identity | null {
    const session = this.#sessions.get(id);
    if (session === undefined) return null;
    const { login, endsAt, credentials } = session;
    if (this.#clock.mono() < endsAt && this.#credentialsOf(login) === credentials) {
      return { principal: login.principal, groups: login.groups };
    }
    this.close(id);
    return null;
  }

  close(id: string): void {
    this.#sessions.delete(id);
  }

  #credentialsOf({ storedUser }: LoggedIn): string | null {
    return storedUser === null ? null : this.#users.fingerprintOf(storedUser);
  }
}
