/**
 * The login of one connection on a listener with SASL. Decides which requests the connection may send, and closes it after a failed login,
 * after the end of its session, and when its user is deleted. Source: KIP-43, KIP-152, KIP-368.
 */
import { type Deadline, type Io, stopIfBroken, type TimerHandle } from "../../../io/mod.ts";
import {
  ApiVersions,
  FRAME_PREFIX_BYTES,
  type KafkaErrorName,
  SaslAuthenticate,
  SaslHandshake,
  type SaslMechanism,
} from "../../../protocol/mod.ts";
import type { ConnectionInfo } from "../../call.ts";
import type { PeerEvent } from "../../connections/client_log.ts";
import type { ReplyWriter } from "../../connections/reply_writer.ts";
import type { Services } from "../../services.ts";
import type { Logins } from "./logins.ts";
import type { LoggedIn, SaslReply, SaslSession, SaslStep } from "./types.ts";

const LOGIN_APIS: readonly number[] = [ApiVersions.key, SaslHandshake.key, SaslAuthenticate.key];
/** Maximum number of requests before the login. Clients need at most five. */
const EARLY_REQUESTS_MAX = 16;
/**
 * Limit of the memory for incomplete requests of all clients that have not logged in. Above it, each may keep only `EARLY_BYTES_SCARCE`.
 * They could otherwise fill the memory for requests, and stop the clients that have logged in.
 */
const EARLY_BYTES_TOTAL = 4 * 1024 * 1024;
const EARLY_BYTES_SCARCE = 512;
/** Time in which the requests of a deleted user may complete. One of them may be the request that deleted the user. */
const DELETED_GRACE_MS = 1_000;
const NO_BYTES = new Uint8Array(0);

/** Counter for `EARLY_BYTES_TOTAL`, shared by all connections. */
export interface EarlyMemory {
  bytes: number;
}

/** The parts of a connection that its login uses. */
export interface LoginHost {
  readonly info: ConnectionInfo;
  readonly isClosed: boolean;
  readonly replies: Pick<ReplyWriter, "open">;
  abort(event: PeerEvent, why: string): void;
  drain(): void;
}

export class ConnectionLogin implements SaslSession {
  /** Maximum length of a request. Undefined from the first successful login on. */
  earlyBytesMax: number | undefined;
  readonly #io: Io;
  readonly #logins: Logins;
  readonly #host: LoginHost;
  readonly #timeoutMs: number;
  readonly #memory: EarlyMemory;
  #heldBytes = 0;
  /** The exchange that waits for the client's next message. */
  #exchange: { readonly mechanism: SaslMechanism; readonly isRaw: boolean; readonly step: SaslStep } | null = null;
  /** Monotonic time at which the session ends. */
  #expiresAt = Infinity;
  #earlyRequests = 0;
  /** Closes the connection if the client does not log in, and after its user was deleted. */
  #timer: TimerHandle;
  #deletion: { cancel(): void } | null = null;

  constructor(
    { io, logins, settings }: Pick<Services, "io" | "logins" | "settings">,
    memory: EarlyMemory,
    host: LoginHost,
    listener: string,
  ) {
    this.#io = io;
    this.#logins = logins;
    this.#memory = memory;
    this.#host = host;
    this.#timeoutMs = settings.connectionLoginTimeoutMs;
    this.earlyBytesMax = logins.limitsOf(listener).bytesMax;
    this.#timer = this.#abortIn(this.#timeoutMs, "notLoggedIn", `the client did not log in within ${this.#timeoutMs} ms`);
  }

  get #isLoggedIn(): boolean {
    return this.earlyBytesMax === undefined;
  }

  /** Notes how much memory the connection keeps before its login. Closes the connection if that is too much. */
  holds(bytes: number): void {
    this.#memory.bytes += bytes - this.#heldBytes;
    this.#heldBytes = bytes;
    if (bytes <= EARLY_BYTES_SCARCE || this.#memory.bytes <= EARLY_BYTES_TOTAL) return;
    this.#host.abort("noMemory", `clients that have not logged in hold more than ${EARLY_BYTES_TOTAL} bytes of incomplete requests`);
  }

  /** Returns whether a frame may be decoded as a request. Otherwise answers it as a message without a header, or closes the connection. */
  admits(apiKey: number, frame: Uint8Array): boolean {
    if (this.#exchange?.isRaw === true) this.#answerRaw(frame);
    else if (this.#isLoggedIn) {
      // As in Apache Kafka, an idle connection stays open after its session, so that the client can log in again when it needs to.
      if (this.#expiresAt === Infinity || this.#io.clock.mono() < this.#expiresAt || LOGIN_APIS.includes(apiKey)) return true;
      this.#host.abort("loginEnded", `the session of ${this.#host.info.principal} has expired, and the client did not log in again`);
    } else if (!LOGIN_APIS.includes(apiKey)) {
      const advice = `listener "${this.#host.info.listener}" needs a login: check the client's security.protocol and sasl.mechanism`;
      this.#host.abort("notLoggedIn", `the client sent API key ${apiKey}, but ${advice}`);
    } else if (++this.#earlyRequests <= EARLY_REQUESTS_MAX) return true;
    else this.#host.abort("notLoggedIn", `the client sent more than ${EARLY_REQUESTS_MAX} requests without logging in`);
    return false;
  }

  handshake(name: string, isRaw: boolean): ReturnType<SaslSession["handshake"]> {
    const { listener, remote, principal } = this.#host.info;
    const mechanisms = this.#logins.mechanismsOf(listener);
    const mechanism = mechanisms.find((enabled) => enabled === name);
    if (mechanism === undefined) {
      const why = name === "GSSAPI" ? "Barnabas has no Kerberos (GSSAPI)" : `the mechanism "${name.slice(0, 20)}" is not enabled`;
      return { ...this.#refuse("UNSUPPORTED_SASL_MECHANISM", `${why}: use ${mechanisms.join(" or ")}`), mechanisms };
    }
    if (this.#exchange !== null || (isRaw && this.#isLoggedIn)) {
      return { ...this.#refuse("ILLEGAL_SASL_STATE", "SaslHandshake is not expected now"), mechanisms };
    }
    this.#exchange = { mechanism, isRaw, step: this.#logins.exchange(listener, mechanism, remote, this.#isLoggedIn ? principal : null) };
    return { error: "NONE", mechanisms };
  }

  async authenticate(message: Uint8Array, deadline: Deadline): Promise<SaslReply> {
    const exchange = this.#exchange;
    this.#exchange = null;
    if (exchange === null) return this.#refuse("ILLEGAL_SASL_STATE", "SaslAuthenticate needs a SaslHandshake before it");
    const result = await exchange.step(new Uint8Array(message), deadline).catch((error: unknown) => {
      // Clients give up after an error in the response, but try again after a closed connection.
      this.#host.abort("unavailable", `the login cannot be checked now: ${String(error)}`);
      throw error;
    });
    if ("next" in result) {
      this.#exchange = { ...exchange, step: result.next };
      return { error: "NONE", errorMessage: null, authBytes: result.challenge, sessionLifetimeMs: 0 };
    }
    if (!result.ok) return this.#closeAfter("SASL_AUTHENTICATION_FAILED", result.message);
    const { sessionMs } = this.#logins.limitsOf(this.#host.info.listener, exchange.mechanism);
    const lifetimeMs = Math.max(1, Math.floor(Math.min(result.lifetimeMs, sessionMs)));
    if (!this.#host.isClosed) this.#startSession(result, lifetimeMs);
    const sessionLifetimeMs = Number.isSafeInteger(lifetimeMs) ? lifetimeMs : 0;
    return { error: "NONE", errorMessage: null, authBytes: result.reply ?? NO_BYTES, sessionLifetimeMs };
  }

  /** Releases the timer, the reserved memory and the watch for the user's deletion. */
  close(): void {
    this.holds(0);
    this.#timer.cancel();
    this.#deletion?.cancel();
  }

  /** Without a header, a response cannot carry an error. The client learns of a failure from the closed connection. */
  #answerRaw(message: Uint8Array): void {
    const slot = this.#host.replies.open();
    slot.holds(message.length);
    this.authenticate(message, this.#io.deadlines.in("login", this.#timeoutMs)).then(({ error, authBytes }) => {
      if (error !== "NONE") return slot.skip();
      const frame = new Uint8Array(FRAME_PREFIX_BYTES + authBytes.length);
      new DataView(frame.buffer).setInt32(0, authBytes.length);
      frame.set(authBytes, FRAME_PREFIX_BYTES);
      slot.answer([frame], []);
    }, (error: unknown) => {
      stopIfBroken(this.#io, error);
      slot.skip();
    });
  }

  #startSession({ principal, groups, storedUser }: LoggedIn, lifetimeMs: number): void {
    this.close();
    this.earlyBytesMax = undefined;
    this.#host.info.principal = principal;
    this.#host.info.groups = groups;
    this.#expiresAt = this.#io.clock.mono() + lifetimeMs;
    this.#deletion = storedUser === null ? null : this.#logins.users.whenDeleted(storedUser, () => {
      this.#timer = this.#abortIn(DELETED_GRACE_MS, "loginEnded", `${principal} was deleted`);
      this.#host.drain();
    });
  }

  /** Refuses a request that does not fit the protocol. */
  #refuse(error: KafkaErrorName, why: string): SaslReply {
    const { listener, remote } = this.#host.info;
    this.#logins.recordFailure({ listener, remote, mechanism: "other" }, why);
    return this.#closeAfter(error, `Cannot authenticate: ${why}`);
  }

  #closeAfter(error: KafkaErrorName, errorMessage: string): SaslReply {
    this.#host.drain();
    return { error, errorMessage, authBytes: NO_BYTES, sessionLifetimeMs: 0 };
  }

  #abortIn(ms: number, event: PeerEvent, why: string): TimerHandle {
    return this.#io.deadlines.wake(this.#io.deadlines.in("connection.login", ms), () => this.#host.abort(event, why));
  }
}
