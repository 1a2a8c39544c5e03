/** A listener with SASL on simulated sockets and a manual clock, and a client that sends each message by hand. */
import { anyone } from "../../../lib/broker/security/access/rules.ts";
import { apiVersions } from "../../../lib/broker/handlers/api_versions.ts";
import { saslAuthenticate } from "../../../lib/broker/handlers/sasl_authenticate.ts";
import { saslHandshake } from "../../../lib/broker/handlers/sasl_handshake.ts";
import { Authorizer, handler, KafkaServer, Logins, passwordChanges, PeerLog, Quotas, type Services } from "../../../lib/broker/mod.ts";
import { loadSettings, NodeSettings } from "../../../lib/config/mod.ts";
import { createDeadlines, type Io, type Socket, type SocketHandler } from "../../../lib/io/mod.ts";
import { createRealIo } from "../../../lib/io/real/mod.ts";
import {
  type Api,
  cutFrames,
  decodeResponse,
  DescribeCluster,
  encodeOAuthBearer,
  encodePlain,
  encodeRequest,
  errorName,
  SaslAuthenticate,
  SaslHandshake,
  SCRAM_MECHANISMS,
  ScramClient,
  type ScramMechanism,
  Writer,
} from "../../../lib/protocol/mod.ts";
import { type AccessRecord, AccessState } from "../../../lib/state/access/mod.ts";
import { FakeBackpressure, FakeSocket } from "../broker/fake_socket.ts";
import { join } from "../broker/harness.ts";
import { ManualTime } from "../io/manual_time.ts";
import { lasts } from "../wait.ts";

export const LISTENER = "SASL_PLAINTEXT";
export const PLAIN_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required";
export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
export const text = (message: Uint8Array): string => new TextDecoder().decode(message);

/** Stands for all APIs that need a login. Returns the caller's principal and groups as the cluster id. */
const whoAmI = handler({
  api: DescribeCluster,
  access: anyone(),
  handle: (_request, { connection }) => ({
    errorCode: 0,
    errorMessage: null,
    clusterId: connection.principal + connection.groups,
    controllerId: 1,
    brokers: [],
  }),
  refuse: () => ({ errorCode: -1, errorMessage: null, clusterId: "", controllerId: 1, brokers: [] }),
});

/** Has the stored user alice with the password "alice-secret". */
export class LoginPort {
  readonly time = new ManualTime();
  readonly io: Io;
  readonly server: KafkaServer;
  readonly logins: Logins;
  /** Reasons for closed connections, and for stops of the broker. */
  readonly lines: string[] = [];
  readonly fatal: string[] = [];
  /** Answers the broker's HTTP requests. */
  respond: (request: Request) => Response = () => new Response(null, { status: 404 });
  readonly #image;
  readonly #onApplied: ((delta: unknown, image: unknown) => void)[] = [];
  #accept!: (socket: Socket) => SocketHandler;
  #sockets = 0;

  constructor(settings: Readonly<Record<string, string>> = {}, directoryId = "directory") {
    const { given, errors } = loadSettings({ flags: new Map(Object.entries({ listeners: `${LISTENER}://127.0.0.1:9092`, ...settings })) });
    if (errors.length > 0) throw new Error(errors.join("; "));
    const config = new NodeSettings(given);
    const { clock, timers } = this.time;
    const real = createRealIo({ onFatal: (_code, why) => void this.fatal.push(why) });
    const listen: Io["net"]["listen"] = async (address, accept) => (this.#accept = accept, { address, close() {} });
    const net = { ...real.net, listen, fetch: async (request: Request) => this.respond(request) };
    const io = this.io = { ...real, clock, timers, deadlines: createDeadlines(clock, timers), net };
    const brokers = new Map([[1, { id: 1, directoryId }]]);
    const image = this.#image = { features: new Map(), index: 1, access: new AccessState(), clusterId: "cluster", brokers };
    const onApplied = (listener: () => void) => (this.#onApplied.push(listener), { cancel() {} });
    const controller = { image, onApplied, current: async () => true } as unknown as Services["controller"];
    this.logins = new Logins(io, config, controller);
    const services = {
      io,
      controller,
      settings: config.values,
      logins: this.logins,
      authorizer: new Authorizer(clock, controller, config.values),
      quotas: new Quotas(clock, controller, config.values),
      storage: { backpressure: new FakeBackpressure() },
    } as unknown as Services;
    this.server = new KafkaServer(services, [saslHandshake, saslAuthenticate, whoAmI, apiVersions(() => [])], {
      limits: { acceptsPerSecondMax: 1_000_000 },
      loginListeners: [LISTENER],
      log: new PeerLog(clock, (_event, _text, { cause }) => void this.lines.push(String(cause))),
    });
    void this.server.listen(LISTENER, { host: "127.0.0.1", port: 9092 }, io.deadlines.in("test", 1_000));
    this.setPassword("alice", "alice-secret");
  }

  setPassword(user: string, password: string): void {
    this.#apply(passwordChanges(this.io, user, password));
  }

  deleteUser(user: string): void {
    this.#apply(SCRAM_MECHANISMS.map((mechanism) => ({ type: "credentialChanged", user, mechanism, credential: null })));
  }

  connect(host = "10.0.0.1"): LoginClient {
    const socket = new FakeSocket(++this.#sockets, { host, port: 40_000 });
    socket.handler = this.#accept(socket);
    return new LoginClient(this, socket);
  }

  /** Lets time pass until the condition holds. */
  async until(isDone: () => boolean): Promise<void> {
    for (await this.time.settle(); !isDone(); await this.time.settle()) {
      // Signatures are verified on other threads, so the manual clock must not run ahead of them.
      if (this.isWaitingForThreads) await lasts(2);
      this.time.advance(10);
    }
  }
  isWaitingForThreads = false;

  /** Lets time pass until the promise settles. */
  async result<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    work.then(() => isDone = true, () => isDone = true);
    await this.until(() => isDone);
    return work;
  }

  #apply(records: readonly AccessRecord[]): void {
    for (const record of records) this.#image.access.replay(record);
    for (const listener of this.#onApplied) listener({}, this.#image);
  }
}

export function requestFrame<Request>(api: Api<Request, unknown>, apiVersion: number, request: Request): Uint8Array {
  return join(encodeRequest(api as never, { apiVersion, correlationId: 7, clientId: "test" }, request as never, new Writer()));
}
export const WHO_AM_I: Uint8Array = requestFrame(DescribeCluster as never, 0, { includeClusterAuthorizedOperations: false });

export class LoginClient {
  #framesRead = 0;
  /** The fields of the latest SaslAuthenticate response. */
  last = { errorMessage: null as string | null, authBytes: new Uint8Array(0) as Uint8Array, sessionLifetimeMs: 0 as number | bigint };

  constructor(readonly port: LoginPort, readonly socket: FakeSocket) {}

  get frames(): readonly Uint8Array[] {
    return cutFrames(join(this.socket.written), Infinity, 0).frames;
  }

  /** Sends bytes. Returns the next frame, or null if the connection closes first. */
  async send(frame: Uint8Array): Promise<Uint8Array | null> {
    this.socket.deliver(frame);
    await this.port.until(() => this.socket.isClosed || this.frames.length > this.#framesRead);
    return this.frames[this.#framesRead++] ?? null;
  }

  /** Sends a message without a request header. */
  raw(message: Uint8Array): Promise<Uint8Array | null> {
    return this.send(join([Uint8Array.of(0, 0, message.length >> 8, message.length), message]));
  }

  async handshake(mechanism: string, version = 1) {
    const frame = await this.send(requestFrame(SaslHandshake as never, version, { mechanism }));
    const { errorCode, mechanisms } = decodeResponse(SaslHandshake, version, 7, frame!);
    return { error: errorName(errorCode), mechanisms };
  }

  /** Returns the name of the error, or "closed" if there is no response. */
  async authenticate(authBytes: Uint8Array): Promise<string> {
    const frame = await this.send(requestFrame(SaslAuthenticate as never, 2, { authBytes }));
    return frame === null ? "closed" : errorName((this.last = decodeResponse(SaslAuthenticate, 2, 7, frame)).errorCode);
  }

  /** Runs a whole exchange, and returns the result of its last step. The secret is a password or a token. */
  async logIn(mechanism: string, user: string, secret: string): Promise<string> {
    await this.handshake(mechanism);
    if (mechanism === "PLAIN") return await this.authenticate(encodePlain(user, secret));
    if (mechanism === "OAUTHBEARER") return await this.authenticate(encodeOAuthBearer(secret));
    const scram = new ScramClient(mechanism as ScramMechanism, user, secret, "nonce");
    await this.authenticate(scram.first);
    const error = await this.authenticate(scram.final(this.last.authBytes));
    if (error === "NONE") scram.verify(this.last.authBytes);
    return error;
  }

  /** Sends a request that needs a login. Returns the principal that its handler saw, or null if the connection is closed. */
  async principal(): Promise<string | null> {
    const frame = await this.send(WHO_AM_I);
    return frame && decodeResponse(DescribeCluster, 0, 7, frame).clusterId;
  }
}
