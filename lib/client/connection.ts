/**
 * One open connection to a broker. Requests are pipelined, and responses are matched by correlation id. Any malformed data closes the
 * connection and fails all requests in flight.
 */
import { type Address, type Deadline, type Io, type Socket, type SocketHandler } from "../io/mod.ts";
import { ApiVersions, encodeRequest, FrameSplitter, readInt32, RESPONSE_BYTES_MIN, Writer } from "../protocol/mod.ts";
import { Call, type PendingRequest } from "./call.ts";
import { KafkaError } from "./errors.ts";
import { RequestWriter } from "./request_writer.ts";
import type { ClientCredentials } from "./security/credentials.ts";
import { logIn, type LoginContext } from "./security/login.ts";
import type { SaslSettings } from "./security/settings.ts";
import { type BrokerVersions, negotiate, type ServedVersions } from "./versions.ts";

/** Minimum and maximum length of a response in bytes. Any other length closes the connection, because the data must be malformed. */
const REPLY_FRAMES = { bytesMin: RESPONSE_BYTES_MIN, bytesMax: 128 * 1024 * 1024 };
/** Share of a session's lifetime after which the client logs in again, as in Java's client. */
const SESSION_FRACTION = 0.85;
/** Leaves time for requests between the logins of very short sessions. */
const LOGIN_INTERVAL_MS_MIN = 100;
const LOGIN_HINT =
  ` before the first response. If the listener requires a login, set "sasl" (security.protocol SASL_SSL or SASL_PLAINTEXT)`;

export interface ConnectionOwner {
  readonly io: Io;
  readonly clientId: string;
  readonly softwareVersion: string;
  readonly credentials: ClientCredentials;
  /** Called when the connection can accept more requests. */
  onProgress(): void;
  onClosed(connection: Connection, why: KafkaError): void;
}

export class Connection {
  readonly #owner: ConnectionOwner;
  readonly #name: string;
  readonly #socket: Socket;
  readonly #reader: FrameSplitter;
  readonly #writer: RequestWriter;
  readonly #encoder = new Writer();
  /** Requests that wait for a response, by correlation id, in the order of sending. */
  readonly #inFlight = new Map<number, PendingRequest>();
  #nextCorrelationId = 0;
  #closed: KafkaError | null = null;
  #versions: BrokerVersions = { apis: new Map(), features: new Map() };
  /** Monotonic time from which the next request needs a new login (KIP-368). */
  #loginDueAt = Infinity;
  #isLoggingIn = false;
  /** Whether the connection is open for requests, has no login, and the broker has answered none of them. */
  #mayLackLogin = false;

  private constructor(owner: ConnectionOwner, name: string, socket: Socket) {
    this.#owner = owner;
    this.#name = name;
    this.#socket = socket;
    this.#reader = new FrameSplitter(REPLY_FRAMES, (frame) => this.#onFrame(frame));
    this.#writer = new RequestWriter(socket, () => owner.onProgress());
  }

  /**
   * Connects, negotiates API versions and logs in.
   * @throws {KafkaError} `NETWORK_EXCEPTION`, or the error code of the broker.
   * @throws {IoFailed}
   * @throws {DeadlineExceeded}
   */
  static async open(owner: ConnectionOwner, address: Address, name: string, deadline: Deadline): Promise<Connection> {
    let connection: Connection | null = null;
    const { credentials } = owner;
    const tls = credentials.usesTls ? await credentials.tls(deadline) : undefined;
    const accept = (socket: Socket): SocketHandler => {
      const opened = connection = new Connection(owner, name, socket);
      return {
        onData: (chunk) => opened.#onData(chunk),
        onDrain: () => opened.#writer.onDrain(),
        onClose: (error) => opened.#onClose(error),
      };
    };
    await owner.io.net.dial(address, accept, deadline, tls);
    const opened = connection as Connection | null;
    if (opened === null) throw new KafkaError("NETWORK_EXCEPTION", `Cannot connect to ${name}: the socket did not open`);
    try {
      opened.#versions = await owner.io.deadlines.guard(deadline, name, negotiate((version) => opened.#requestVersions(version)));
      if (credentials.sasl === null) opened.#mayLackLogin = true;
      else await opened.#logIn(credentials.sasl, deadline);
      // The owner does not know this connection yet, so it has ignored `onClosed`.
      if (opened.#closed !== null) throw opened.#closed;
      return opened;
    } catch (error) {
      opened.close(new KafkaError("NETWORK_EXCEPTION", `Cannot open the connection to ${name}`, { cause: error }));
      throw error;
    }
  }

  get versions(): ServedVersions {
    return this.#versions.apis;
  }

  get features(): ReadonlyMap<string, number> {
    return this.#versions.features;
  }

  get inFlight(): number {
    return this.#inFlight.size;
  }

  isInFlight(pending: unknown): boolean {
    for (const other of this.#inFlight.values()) if (other === pending) return true;
    return false;
  }

  get isBackedUp(): boolean {
    return this.#writer.isBackedUp;
  }

  /** Returns whether requests must wait for `logInAgain`, because the session ends soon. */
  needsLogin(nowMs: number): boolean {
    return nowMs >= this.#loginDueAt;
  }

  /**
   * Starts a new login if no request is in flight. Calls the owner's `onProgress` afterward. A failure closes the connection. The login of
   * the next connection then shows whether the failure is permanent.
   */
  logInAgain(timeoutMs: number): void {
    if (this.#isLoggingIn || this.#inFlight.size > 0) return;
    this.#isLoggingIn = true;
    this.#logIn(this.#owner.credentials.sasl!, this.#owner.io.deadlines.in("log in", timeoutMs)).then(() => {
      this.#isLoggingIn = false;
      this.#owner.onProgress();
    }, (cause) => this.close(new KafkaError("NETWORK_EXCEPTION", `Cannot renew the login to ${this.#name}: ${cause}`, { cause })));
  }

  /**
   * Sends one request.
   * @param encode returns the encoded request for a correlation id. The buffers must not change until they are written. If `encode` throws,
   * nothing is sent.
   * @param pending null if the request has no response.
   */
  send(encode: (correlationId: number, writer: Writer) => readonly Uint8Array[], pending: PendingRequest | null): void {
    const correlationId = this.#nextCorrelationId;
    const chunks = encode(correlationId, this.#encoder);
    this.#nextCorrelationId = correlationId === 0x7fffffff ? 0 : correlationId + 1;
    if (pending !== null) this.#inFlight.set(correlationId, pending);
    this.#writer.push(chunks);
  }

  /** Closes the connection at once. Requests in flight fail with `why`, and their outcome is unknown. */
  close(why: KafkaError): void {
    if (this.#closed !== null) return;
    this.#closed = why;
    this.#reader.stop();
    this.#socket.destroy();
    const lost = [...this.#inFlight.values()];
    this.#inFlight.clear();
    for (const pending of lost) pending.onLost(why);
    this.#owner.onClosed(this, why);
  }

  async #logIn(sasl: SaslSettings, deadline: Deadline): Promise<void> {
    const { io, credentials, clientId } = this.#owner;
    const name = this.#name;
    const call: LoginContext["call"] = (api, draft, options) => {
      if (this.#closed !== null) return Promise.reject(this.#closed);
      const request = new Call(api, draft, options, true, () => {});
      request.sendOn(this, name, clientId, io.clock.mono());
      return request.result;
    };
    const lifetimeMs = await io.deadlines.guard(deadline, name, logIn({ io, credentials, name, deadline, call }, sasl));
    this.#loginDueAt = lifetimeMs > 0 ? io.clock.mono() + Math.max(LOGIN_INTERVAL_MS_MIN, lifetimeMs * SESSION_FRACTION) : Infinity;
  }

  #onClose(error: Error | null): void {
    // A listener with SASL answers ApiVersions, and closes the connection at the first other request.
    const hint = this.#mayLackLogin && this.#inFlight.size > 0 ? LOGIN_HINT : "";
    this.close(new KafkaError("NETWORK_EXCEPTION", `Connection to ${this.#name} was closed${hint}`, { cause: error ?? undefined }));
  }

  #onData(chunk: Uint8Array): void {
    try {
      this.#reader.push(chunk);
    } catch (cause) {
      this.close(new KafkaError("NETWORK_EXCEPTION", `Cannot read a response from ${this.#name}: ${String(cause)}`, { cause }));
    }
  }

  #onFrame(frame: Uint8Array): void {
    const correlationId = readInt32(frame, 0);
    const pending = this.#inFlight.get(correlationId);
    if (pending === undefined) throw new Error(`no request has the correlation id ${correlationId}`);
    // Remove the request only after its response was decoded. If decoding throws, the request fails together with the others.
    pending.onReply(frame, correlationId);
    this.#inFlight.delete(correlationId);
    this.#mayLackLogin = false;
    this.#owner.onProgress();
  }

  #requestVersions(version: number): Promise<{ correlationId: number; frame: Uint8Array }> {
    const { clientId, softwareVersion } = this.#owner;
    const request = { clientSoftwareName: "barnabas", clientSoftwareVersion: softwareVersion };
    return new Promise((resolve, reject) => {
      // A broker that refuses clients closes their connections before the first request.
      if (this.#closed !== null) return reject(this.#closed);
      this.send(
        (correlationId, writer) => encodeRequest(ApiVersions, { apiVersion: version, correlationId, clientId }, request, writer),
        {
          title: `ApiVersions v${version}`,
          onReply: (frame, correlationId) => resolve({ correlationId, frame }),
          onLost: reject,
        },
      );
    });
  }
}
