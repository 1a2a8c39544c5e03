/** The results of logins, and the interface between the SASL handlers and a connection. */
import type { Deadline } from "../../../io/mod.ts";
import type { KafkaErrorName } from "../../../protocol/mod.ts";
import type { GroupSet } from "./groups.ts";

/** The names by which ACLs know a caller. */
export interface Identity {
  /** Only the principals of clients start with `User:`. */
  readonly principal: string;
  readonly groups: GroupSet;
}

export interface LoggedIn extends Identity {
  readonly ok: true;
  /** Time until the credentials expire. Infinity for a password. */
  readonly lifetimeMs: number;
  /** The user's name if the metadata has the credentials. Null for tokens and for users from JAAS settings. */
  readonly storedUser: string | null;
  /** The server's last message of a SASL exchange, if it has one. */
  readonly reply?: Uint8Array;
}

export interface LoginFailure {
  readonly ok: false;
  /** Text for the client. It does not reveal whether the user exists. */
  readonly message: string;
}

export type LoginResult = LoggedIn | LoginFailure;

/** The provider's login page, and the secret that the browser keeps until it returns from there. */
export interface SignOnStart {
  readonly url: string;
  readonly secret: string;
}

export interface SignOnReturn {
  readonly redirectUri: string;
  readonly secret: string;
  /** The query that the provider has added to `redirectUri`. */
  readonly query: string;
}

/** Processes one message of a SASL exchange. Returns the result, or a challenge and the step for the client's next message. */
export type SaslStep = (
  message: Uint8Array,
  deadline: Deadline,
) => Promise<LoginResult | { readonly challenge: Uint8Array; readonly next: SaslStep }>;

export interface SaslReply {
  readonly error: KafkaErrorName;
  readonly errorMessage: string | null;
  readonly authBytes: Uint8Array;
  /** Time within which the client must log in again. 0 means never. */
  readonly sessionLifetimeMs: number;
}

/** The SASL state of a connection. After an error, the connection closes as soon as the response is sent. */
export interface SaslSession {
  /** @param isRaw whether the client's next messages come without a request header (SaslHandshake v0). */
  handshake(mechanism: string, isRaw: boolean): { readonly error: KafkaErrorName; readonly mechanisms: readonly string[] };
  /** Copies `message` before it returns. */
  authenticate(message: Uint8Array, deadline: Deadline): Promise<SaslReply>;
}
