/**
 * A request and the promise of its response. The request is encoded after the connection is open, because its version depends on what the
 * broker supports.
 */
import type { Deadline, TimerHandle } from "../io/mod.ts";
import { type Api, decodeResponse, EncodeError, encodeRequest, type Writer } from "../protocol/mod.ts";
import { KafkaError } from "./errors.ts";
import type { CallOptions } from "./types.ts";
import { commonVersion, type ServedVersions } from "./versions.ts";

/** A request that waits for its response. */
export interface PendingRequest {
  /** API name and version for error messages: `Produce v11`. */
  readonly title: string;
  /**
   * Decodes the response. `frame` excludes the length prefix. The buffer is not reused, so the decoded response may contain views of it.
   * @throws {DecodeError} if the response is malformed; the connection is then closed.
   */
  onReply(frame: Uint8Array, correlationId: number): void;
  /** Called if the connection closes before the response arrives. The broker may have executed the request. */
  onLost(why: KafkaError): void;
}

/** The part of an open connection that a call uses. */
interface Connection {
  readonly versions: ServedVersions;
  send(encode: (correlationId: number, writer: Writer) => readonly Uint8Array[], pending: PendingRequest | null): void;
}

/** The part of a `Call` that does not depend on the API. */
export interface AnyCall {
  readonly title: string;
  readonly deadline: Deadline;
  timer: TimerHandle | null;
  /** Monotonic time when the request was sent, -1 before that. */
  sentAt: number;
  readonly isSettled: boolean;
  /** Sends the request on `connection`. Fails the call if encoding fails, or if client and broker have no API version in common. */
  sendOn(connection: Connection, name: string, clientId: string, nowMs: number): void;
  fail(error: Error): void;
}

export class Call<Draft, Read> implements AnyCall, PendingRequest {
  readonly result: Promise<Read>;
  readonly deadline: Deadline;
  timer: TimerHandle | null = null;
  sentAt = -1;
  isSettled = false;
  readonly #api: Api<unknown, never, Draft, Read>;
  readonly #draft: Draft;
  readonly #options: CallOptions;
  readonly #onReplied: (throttleTimeMs: number) => void;
  /** Whether the broker responds to this request. If false, `result` resolves as soon as the request is queued for the socket. */
  readonly #hasReply: boolean;
  #resolve!: (value: Read) => void;
  #reject!: (error: Error) => void;
  #version = -1;

  constructor(
    api: Api<unknown, never, Draft, Read>,
    draft: Draft,
    options: CallOptions,
    hasReply: boolean,
    onReplied: (throttleTimeMs: number) => void,
  ) {
    this.#api = api;
    this.#draft = draft;
    this.#options = options;
    this.#hasReply = hasReply;
    this.#onReplied = onReplied;
    this.deadline = options.deadline;
    this.result = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  get title(): string {
    return this.#version < 0 ? this.#api.name : `${this.#api.name} v${this.#version}`;
  }

  sendOn(connection: Connection, name: string, clientId: string, nowMs: number): void {
    const version = commonVersion(this.#api, connection.versions, this.#options);
    if (version === null) return this.fail(noCommonVersion(this.#api, name, connection, this.#options));
    this.#version = version;
    try {
      connection.send(
        (correlationId, writer) => this.#encode(version, correlationId, clientId, writer),
        this.#hasReply ? this : null,
      );
      this.sentAt = nowMs;
    } catch (error) {
      // The caller passed a value that cannot be encoded. Nothing was sent, so the connection stays usable.
      if (!(error instanceof EncodeError)) throw error;
      return this.fail(new KafkaError("INVALID_REQUEST", error.message, { cause: error }));
    }
    if (!this.#hasReply) this.#succeed(undefined as Read);
  }

  onReply(frame: Uint8Array, correlationId: number): void {
    const reply = decodeResponse(this.#api, this.#version, correlationId, frame);
    const { throttleTimeMs } = reply as { readonly throttleTimeMs?: number };
    this.#onReplied(throttleTimeMs ?? 0);
    this.#succeed(reply);
  }

  onLost(why: KafkaError): void {
    this.fail(
      new KafkaError(why.error, `Cannot tell the outcome of ${this.title}: ${why.message}`, {
        cause: why,
        retriable: why.retriable,
        isOutcomeUnknown: true,
      }),
    );
  }

  fail(error: Error): void {
    if (this.#settle()) this.#reject(error);
  }

  #succeed(reply: Read): void {
    if (this.#settle()) this.#resolve(reply);
  }

  #settle(): boolean {
    if (this.isSettled) return false;
    this.isSettled = true;
    this.timer?.cancel();
    return true;
  }

  #encode(apiVersion: number, correlationId: number, clientId: string, writer: Writer): readonly Uint8Array[] {
    return encodeRequest(this.#api, { apiVersion, correlationId, clientId }, this.#draft, writer);
  }
}

function noCommonVersion(
  api: { readonly name: string; readonly key: number; readonly minVersion: number; readonly maxVersion: number },
  name: string,
  connection: Connection,
  { minVersion, maxVersion }: CallOptions,
): KafkaError {
  const served = connection.versions.get(api.key);
  const theirs = served === undefined
    ? "the broker does not support this API"
    : `the broker supports versions ${served.minVersion} to ${served.maxVersion}`;
  const ours = `${Math.max(api.minVersion, minVersion ?? 0)} to ${Math.min(api.maxVersion, maxVersion ?? Infinity)}`;
  return new KafkaError("UNSUPPORTED_VERSION", `Cannot send ${api.name} to ${name}: ${theirs}, this client needs one of ${ours}`);
}
