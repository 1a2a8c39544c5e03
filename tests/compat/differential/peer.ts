/**
 * Sends requests to one broker and records its responses. Values that may differ between brokers, such as generated ids, are replaced by
 * placeholders. `compare.ts` compares the results.
 */
import { connect } from "node:net";
import {
  type AnyApi,
  ApiVersions,
  cutFrames,
  decodeResponse,
  encodeRequest,
  RESPONSE_BYTES_MIN,
  Writer,
  ZERO_UUID,
} from "../../../lib/protocol/mod.ts";
import { eventually } from "../../support/wait.ts";

export interface Step {
  readonly label: string;
  /** The response with placeholders, or the reason why there is none. */
  readonly reply: unknown;
}

// deno-lint-ignore no-explicit-any
export type Reply = any;

/** Fields that describe the progress of the node's own metadata log. */
const OWN: Readonly<Record<string, readonly string[]>> = {
  ApiVersions: ["finalizedFeaturesEpoch"],
  DescribeQuorum: ["highWatermark", "logEndOffset"],
};

const REPLY_TIMEOUT_MS = 5_000;
const FRAME_BYTES_MAX = 64 * 1024 * 1024;

export type PipelinedRequest = readonly [api: AnyApi, version: number, request: unknown];

export class Peer {
  readonly steps: Step[] = [];
  /** Whether steps contain the texts of errors, not only whether there is one. */
  keepsErrorTexts = false;
  readonly #names = new Map<string, string>();
  #counters = new Map<string, number>();

  constructor(readonly bootstrap: string, readonly log: (step: Step) => void = () => {}) {}

  /** Sends one request and records the response. Returns null if the broker closed the connection or did not respond. */
  async ask(what: string, api: AnyApi, version: number, request: unknown): Promise<Reply> {
    const label = `${api.name} v${version}: ${what}`;
    const frame = await exchange(this.bootstrap, Buffer.concat(frameOf(api, version, 7, request)));
    const reply: Reply = typeof frame === "string" ? null : decodeResponse(api as never, version, 7, frame);
    const step = { label, reply: typeof frame === "string" ? frame : this.#withPlaceholders(reply, "", OWN[api.name] ?? []) };
    this.steps.push(step);
    this.log(step);
    return reply;
  }

  /** Records a response that arrived on another connection, or a value derived from responses. */
  record(label: string, reply: unknown): void {
    this.steps.push({ label, reply: this.#withPlaceholders(reply, "", []) });
  }

  /** Sends all requests in one write, and records their responses. Requests with `acks: 0` have none. */
  async pipeline(what: string, requests: readonly PipelinedRequest[]): Promise<void> {
    const answered = requests.flatMap(([api, version, request], at) =>
      (request as { acks?: number }).acks === 0 ? [] : [{ api, version, at }]
    );
    const bytes = Buffer.concat(requests.flatMap(([api, version, request], at) => frameOf(api, version, at, request)));
    const came = await exchange(this.bootstrap, bytes, answered.length);
    for (const [index, { api, version, at }] of answered.entries()) {
      const reply = typeof came === "string"
        ? came
        : this.#withPlaceholders(decodeResponse(api as never, version, at, came[index]!), "", []);
      this.steps.push({ label: `${api.name} v${version}: ${what}, request ${at + 1}`, reply });
    }
  }

  /**
   * Sends a request without a response, followed by ApiVersions on the same connection. Records whether the broker answered ApiVersions or
   * closed the connection.
   */
  async askSilent(what: string, api: AnyApi, version: number, request: unknown): Promise<void> {
    const frames = [...frameOf(api, version, 7, request), ...frameOf(ApiVersions, 0, 8, {})];
    const came = await exchange(this.bootstrap, Buffer.concat(frames));
    const correlationId = typeof came === "string" ? null : Buffer.from(came).readInt32BE(0);
    const reply = correlationId === 8 ? "silence" : correlationId === null ? came : `an answer to ${correlationId}`;
    this.steps.push({ label: `${api.name} v${version}: ${what}`, reply });
  }

  /**
   * Sends a request with an unknown API key or version and an empty body. The broker answers unsupported versions of ApiVersions in version
   * 0.
   */
  async askUnserved(what: string, apiKey: number, version: number): Promise<void> {
    const frame = Buffer.alloc(4 + 8 + 2 + 1); // The last byte is an empty tag section, if the header has one.
    frame.writeInt32BE(frame.length - 4, 0);
    frame.writeInt16BE(apiKey, 4);
    frame.writeInt16BE(version, 6);
    frame.writeInt32BE(7, 8);
    frame.writeInt16BE(-1, 12); // Null client id.
    const came = await exchange(this.bootstrap, frame);
    const reply = typeof came === "string" ? came : this.#withPlaceholders(decodeResponse(ApiVersions as never, 0, 7, came), "", []);
    this.steps.push({ label: `Unserved key ${apiKey} v${version}: ${what}`, reply });
  }

  /** Like `ask`, for every version that Kafka supports, or for a range of them. */
  async every(what: string, api: AnyApi, request: (version: number) => unknown, range: { from?: number; to?: number } = {}): Promise<void> {
    const { minVersion: first, maxVersion: last } = api;
    for (let version = Math.max(first, range.from ?? 0); version <= Math.min(last, range.to ?? 99); version++) {
      await this.ask(what, api, version, request(version));
    }
  }

  /** Replaces `value`, an id chosen by the broker, by `name` in all later responses. */
  call(value: unknown, name: string): void {
    this.#names.set(String(value), name);
  }

  #placeholder(kind: string, value: unknown): string {
    const known = this.#names.get(String(value));
    if (known !== undefined) return known;
    const next = (this.#counters.get(kind) ?? 0) + 1;
    this.#counters.set(kind, next);
    const name = `<${kind} ${next}>`;
    this.#names.set(String(value), name);
    return name;
  }

  #withPlaceholders(value: unknown, field: string, own: readonly string[]): unknown {
    if (value instanceof Uint8Array) return `${value.length} bytes ${Buffer.from(value).toString("hex").slice(0, 400)}`;
    if (Array.isArray(value)) return value.map((item: unknown) => this.#withPlaceholders(item, field, own));
    if (typeof value === "object" && value !== null) {
      return Object.fromEntries(Object.entries(value).map(([name, member]) => [name, this.#withPlaceholders(member, name, own)]));
    }
    if (field === "errorMessage" && this.keepsErrorTexts) return value;
    if (own.includes(field)) return (value as number) > 0 ? `<${field}>` : value;
    switch (field) {
      case "topicId":
        return value === ZERO_UUID ? "zero" : this.#names.get(String(value)) ?? "<topic id>";
      case "memberId":
      case "leader":
        return value === "" || value === null ? value : this.#placeholder("member", value);
      case "producerId":
        return value === -1 || value === 4242 ? value : this.#placeholder("producer", value);
      case "sessionId":
        return value === 0 ? 0 : this.#placeholder("session", value);
      case "errorMessage":
      case "acknowledgeErrorMessage":
      case "batchIndexErrorMessage":
      case "documentation":
        return value === null || value === "" ? value : "<text>";
      case "transactionStartTimeMs":
        return (value as number) > 0 ? "<time>" : value;
      case "port":
        return (value as number) > 0 ? "<port>" : value;
      case "clusterId":
        return value === "" || value === null ? value : "<cluster>";
      case "logDir":
        return value === "" ? value : "<directory>";
      case "totalBytes":
      case "usableBytes":
        return (value as number) > 0 ? "<bytes>" : value;
      case "lastTimestamp":
      case "logAppendTimeMs":
      case "lastFetchTimestamp":
      case "lastCaughtUpTimestamp":
        return (value as number) > 1_600_000_000_000 ? "<now>" : value;
      default:
        return typeof value === "bigint" ? Number(value) : value;
    }
  }
}

/**
 * Repeats requests until a condition is true, without recording them. Kafka answers a change before all its brokers have applied it.
 * @param what describes the condition for the error message: `topic "orders" is served`.
 */
export async function until(bootstrap: string, what: string, condition: (peer: Peer) => Promise<boolean>): Promise<void> {
  await eventually(`"${bootstrap}", until ${what}`, () => condition(new Peer(bootstrap)));
}

const frameOf = (api: AnyApi, apiVersion: number, correlationId: number, request: unknown): Uint8Array[] =>
  encodeRequest(api as never, { apiVersion, correlationId, clientId: "differential" }, request as never, new Writer());

/** Sends `bytes`. Returns the first `count` frames without their prefixes, or a text if the broker closes the connection or does not answer. */
function exchange(bootstrap: string, bytes: Uint8Array): Promise<Uint8Array | string>;
function exchange(bootstrap: string, bytes: Uint8Array, count: number): Promise<readonly Uint8Array[] | string>;
function exchange(bootstrap: string, bytes: Uint8Array, count?: number): Promise<Uint8Array | readonly Uint8Array[] | string> {
  const { promise, resolve } = Promise.withResolvers<Uint8Array | readonly Uint8Array[] | string>();
  const [host, port] = bootstrap.split(":") as [string, string];
  const socket = connect({ host, port: Number(port) });
  let received: Buffer = Buffer.alloc(0);
  const timer = setTimeout(() => finish("no reply"), REPLY_TIMEOUT_MS);
  const finish = (outcome: Uint8Array | readonly Uint8Array[] | string) => {
    clearTimeout(timer);
    socket.destroy();
    resolve(outcome);
  };
  socket.on("data", (chunk: Buffer) => {
    received = Buffer.concat([received, chunk]);
    const { frames } = cutFrames(received, FRAME_BYTES_MAX, RESPONSE_BYTES_MIN);
    if (frames.length >= (count ?? 1)) finish(count === undefined ? frames[0]! : frames);
  });
  socket.on("close", () => finish("closed"));
  socket.on("error", () => finish("closed"));
  socket.write(bytes);
  return promise;
}
