/** A fake broker on real sockets whose responses are scripted by the test, for responses that no real broker sends. */
import { io, soon } from "./setup.ts";
import type { Socket } from "../../../lib/io/mod.ts";
import {
  type AnyApi,
  APIS,
  ApiVersions,
  cutFrames,
  decode,
  encodeResponse,
  isFlexible,
  Metadata,
  readClientId,
  Reader,
  readRequestPrefix,
  Writer,
} from "../../../lib/protocol/mod.ts";
import { join } from "../broker/harness.ts";

export interface ReceivedRequest {
  readonly api: AnyApi;
  readonly version: number;
  readonly correlationId: number;
  readonly clientId: string | null;
  // deno-lint-ignore no-explicit-any -- requests of all types
  readonly request: any;
  /** Connections are numbered from 0. */
  readonly connection: number;
}

/** Buffers to send, "close" to close the connection, or null to send nothing. */
export type Answer = readonly Uint8Array[] | "close" | null;
export type Script = (asked: ReceivedRequest, broker: ScriptedBroker) => Answer | undefined;

export class ScriptedBroker implements Disposable {
  readonly asked: ReceivedRequest[] = [];
  connections = 0;
  port = 0;
  readonly #script: Script;
  readonly #sockets = new Set<Socket>();
  readonly #byConnection = new Map<number, Socket>();
  #close: () => void = () => {};
  #waiters: { readonly condition: () => boolean; readonly resolve: () => void }[] = [];

  private constructor(script: Script) {
    this.#script = script;
  }

  /** @param script returns undefined to send the response of a healthy single-node cluster. */
  static async start(script: Script = () => undefined): Promise<ScriptedBroker> {
    const broker = new ScriptedBroker(script);
    const listener = await io.net.listen({ host: "127.0.0.1", port: 0 }, (socket) => broker.#accept(socket), soon());
    broker.port = listener.address.port;
    broker.#close = () => listener.close();
    return broker;
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  /** Returns all requests of one API so far. */
  of(api: AnyApi): readonly ReceivedRequest[] {
    return this.asked.filter((one) => one.api === api);
  }

  /** Resolves when `condition` is true. Checked after each request and closed connection. */
  until(condition: () => boolean): Promise<void> {
    if (condition()) return Promise.resolve();
    return new Promise((resolve) => this.#waiters.push({ condition, resolve }));
  }

  get openConnections(): number {
    return this.#sockets.size;
  }

  reply(asked: ReceivedRequest, response: unknown): readonly Uint8Array[] {
    return encodeResponse(asked.api, asked.version, asked.correlationId, response, new Writer());
  }

  /** Sends a response after the script has returned null. */
  later(asked: ReceivedRequest, response: unknown): void {
    for (const chunk of this.reply(asked, response)) this.#byConnection.get(asked.connection)?.write(chunk);
  }

  [Symbol.dispose](): void {
    this.#close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(socket: Socket) {
    const connection = this.connections++;
    this.#sockets.add(socket);
    this.#byConnection.set(connection, socket);
    let received: Uint8Array = new Uint8Array(0);
    return {
      onData: (chunk: Uint8Array) => {
        received = join([received, chunk]);
        const { frames, consumed } = cutFrames(received, 100_000_000);
        received = received.slice(consumed);
        for (const frame of frames) this.#onFrame(socket, connection, frame);
      },
      onDrain() {},
      onClose: () => {
        this.#sockets.delete(socket);
        this.#checkWaiters();
      },
    };
  }

  #onFrame(socket: Socket, connection: number, frame: Uint8Array): void {
    const reader = new Reader(frame);
    const { apiKey, apiVersion: version, correlationId } = readRequestPrefix(reader);
    const api = APIS.find(({ key }) => key === apiKey)!;
    const clientId = readClientId(reader, isFlexible(api, version));
    const asked: ReceivedRequest = { api, version, correlationId, clientId, request: decode(api.request, version, reader), connection };
    this.asked.push(asked);
    const own = this.#script(asked, this);
    const answer = own === undefined ? this.#healthy(asked) : own;
    if (answer === "close") socket.destroy();
    else if (answer !== null) { for (const chunk of answer) socket.write(chunk); }
    this.#checkWaiters();
  }

  #healthy(asked: ReceivedRequest): Answer {
    if (asked.api === ApiVersions) return this.reply(asked, { errorCode: 0, apiKeys: served() });
    if (asked.api !== Metadata) return null;
    const brokers = [{ nodeId: 1, host: "127.0.0.1", port: this.port, rack: null }];
    return this.reply(asked, { brokers, clusterId: "scripted", controllerId: 1, topics: (asked.request.topics ?? []).map(topicRow) });
  }

  #checkWaiters(): void {
    this.#waiters = this.#waiters.filter(({ condition, resolve }) => {
      if (!condition()) return true;
      resolve();
      return false;
    });
  }
}

export const topicRow = ({ name, topicId }: { readonly name: string; readonly topicId: string }) => ({
  errorCode: 0,
  name,
  topicId,
  isInternal: false,
  partitions: [{ errorCode: 0, partitionIndex: 0, leaderId: 1, leaderEpoch: 0, replicaNodes: [1], isrNodes: [1], offlineReplicas: [] }],
});

/** Returns the supported versions for ApiVersions, with some APIs limited. */
export function served(limits: Readonly<Record<string, readonly [min: number, max: number]>> = {}) {
  return APIS.map(({ name, key, minVersion, maxVersion }) => {
    const [min, max] = limits[name] ?? [minVersion, maxVersion];
    return { apiKey: key, minVersion: min, maxVersion: max };
  });
}

/** Returns a Produce response: each batch is written at `baseOffset`. */
// deno-lint-ignore no-explicit-any -- a decoded request
export function stored(request: any, baseOffset: number) {
  // deno-lint-ignore no-explicit-any -- as above
  const responses = request.topicData.map(({ name, topicId, partitionData }: any) => ({
    name,
    topicId,
    partitionResponses: partitionData.map(({ index }: { index: number }) => ({ index, errorCode: 0, baseOffset })),
  }));
  return { responses };
}
