/**
 * A network that injects faults into Produce requests, one fault per request. Other requests pass unchanged, unless the test names their APIs. Errors that claim that nothing
 * was written are injected only if that is true, because real brokers do not lie about it. Each fault affects exactly one request.
 */
import type { Io, Net, Socket, SocketHandler } from "../../../lib/io/mod.ts";
import {
  type AnyApi,
  cutFrames,
  decode,
  encodeResponse,
  errorCode,
  isFlexible,
  type KafkaErrorName,
  Produce,
  readBatchHeader,
  readClientId,
  Reader,
  readInt32,
  readRequestPrefix,
  Writer,
} from "../../../lib/protocol/mod.ts";
import { join } from "../../support/broker/harness.ts";

export type Fault =
  | "none"
  /** The connection is closed before the broker receives the request. */
  | "lost-request"
  /** The broker handles the request. The connection is closed before the response. */
  | "lost-reply"
  /** Like `lost-reply`, but in the middle of the response. */
  | "cut-reply"
  /** The broker handles the request. The response is garbage. */
  | "garbled-reply"
  /** The broker never receives the request. The client gets an error response. */
  | { readonly refused: KafkaErrorName }
  /** The broker handles the request. The client gets an error response that is possible in this case. */
  | { readonly served: KafkaErrorName };

const FRAME_BYTES_MAX = 100_000_000;

interface PendingRequest {
  readonly fault: Fault;
  readonly version: number;
  // deno-lint-ignore no-explicit-any -- a decoded request
  readonly request: any;
}

/**
 * Returns an `Io` with this network.
 * @param next returns the fault for the next request.
 * @param others APIs besides Produce that meet faults: lost requests and responses, but no error codes.
 */
export function faultyIo(io: Io, next: () => Fault, others: readonly AnyApi[] = []): Io {
  const seen = new Set<string>();
  const net: Net = {
    ...io.net,
    dial: (address, open, deadline) =>
      io.net.dial(address, (socket) => new FaultyConnection(socket, next, others, seen).attach(open), deadline),
  };
  return { ...io, net };
}

class FaultyConnection {
  readonly #real: Socket;
  readonly #next: () => Fault;
  readonly #others: readonly AnyApi[];
  /** Producer id, epoch and sequence of all batches that reached the broker. */
  readonly #seen: Set<string>;
  readonly #pending = new Map<number, PendingRequest>();
  #handler!: SocketHandler;
  #sent: Uint8Array = new Uint8Array(0);
  #received: Uint8Array = new Uint8Array(0);
  #unsent: Uint8Array[] = [];
  #isEnded = false;

  constructor(real: Socket, next: () => Fault, others: readonly AnyApi[], seen: Set<string>) {
    this.#real = real;
    this.#next = next;
    this.#others = others;
    this.#seen = seen;
  }

  attach(open: (socket: Socket) => SocketHandler): SocketHandler {
    const real = this.#real;
    this.#handler = open({
      id: real.id,
      remote: real.remote,
      local: real.local,
      write: (bytes) => this.#write(bytes),
      pause: () => real.pause(),
      resume: () => real.resume(),
      end: () => real.end(),
      destroy: () => real.destroy(),
    });
    return {
      onData: (chunk) => this.#onData(chunk),
      onDrain: () => this.#flush(),
      onClose: (error) => this.#handler.onClose(error),
    };
  }

  #write(bytes: Uint8Array): number {
    this.#sent = join([this.#sent, bytes]);
    const { frames, consumed } = cutFrames(this.#sent, FRAME_BYTES_MAX);
    let at = 0;
    for (const frame of frames) {
      const whole = this.#sent.slice(at, at += frame.length + 4);
      if (this.#onRequest(frame)) this.#unsent.push(whole);
    }
    this.#sent = this.#sent.slice(consumed);
    this.#flush();
    return bytes.length;
  }

  #flush(): void {
    while (this.#unsent.length > 0 && !this.#isEnded) {
      const first = this.#unsent[0]!;
      const written = this.#real.write(first);
      if (written < 0) return;
      if (written < first.length) return void (this.#unsent[0] = first.subarray(written));
      this.#unsent.shift();
    }
  }

  /** Returns whether to forward the request to the broker. */
  #onRequest(frame: Uint8Array): boolean {
    if (this.#isEnded) return false;
    const reader = new Reader(frame);
    const { apiKey, apiVersion: version, correlationId } = readRequestPrefix(reader);
    if (this.#others.some(({ key }) => key === apiKey)) {
      const fault = this.#next();
      if (fault === "lost-request") this.#end();
      else if (typeof fault === "string") this.#pending.set(correlationId, { fault, version, request: null });
      return !this.#isEnded;
    }
    if (apiKey !== Produce.key) return true;
    readClientId(reader, isFlexible(Produce, version));
    const request = decode(Produce.request, version, reader);
    const fault = this.#possibleFault(this.#next(), request);
    if (fault === "lost-request") {
      this.#end();
      return false;
    }
    if (typeof fault === "object" && "refused" in fault) {
      Promise.resolve().then(() => this.#isEnded || this.#handler.onData(errorReply(version, correlationId, request, fault.refused)));
      return false;
    }
    for (const id of identities(request)) this.#seen.add(id);
    this.#pending.set(correlationId, { fault, version, request });
    return true;
  }

  #possibleFault(fault: Fault, request: PendingRequest["request"]): Fault {
    if (typeof fault !== "object" || "served" in fault) return fault;
    if (identities(request).some((id) => this.#seen.has(id))) return "none";
    return fault.refused === "MESSAGE_TOO_LARGE" && headers(request).some(({ recordCount }) => recordCount === 1) ? "none" : fault;
  }

  #onData(chunk: Uint8Array): void {
    this.#received = join([this.#received, chunk]);
    const { frames, consumed } = cutFrames(this.#received, FRAME_BYTES_MAX, 4);
    let at = 0;
    for (const frame of frames) {
      const whole = this.#received.slice(at, at += frame.length + 4);
      if (!this.#isEnded) this.#onReply(whole, readInt32(frame, 0));
    }
    this.#received = this.#received.slice(consumed);
  }

  #onReply(whole: Uint8Array, correlationId: number): void {
    const pending = this.#pending.get(correlationId);
    this.#pending.delete(correlationId);
    const { fault } = pending ?? { fault: "none" };
    if (fault === "none") return this.#handler.onData(whole);
    if (fault === "garbled-reply") return this.#handler.onData(whole.fill(0xee, 8));
    if (typeof fault === "object" && "served" in fault) {
      return this.#handler.onData(errorReply(pending!.version, correlationId, pending!.request, fault.served));
    }
    if (fault === "cut-reply") this.#handler.onData(whole.slice(0, whole.length >> 1));
    this.#end();
  }

  #end(): void {
    this.#isEnded = true;
    this.#real.destroy();
  }
}

function headers(request: PendingRequest["request"]) {
  return request.topicData.flatMap(({ partitionData }: { partitionData: { records: Uint8Array }[] }) =>
    partitionData.map(({ records }) => readBatchHeader(records))
  ) as readonly ReturnType<typeof readBatchHeader>[];
}

function identities(request: PendingRequest["request"]): readonly string[] {
  // deno-lint-ignore no-explicit-any -- a decoded request
  return request.topicData.flatMap(({ name, topicId, partitionData }: any) =>
    // deno-lint-ignore no-explicit-any -- as above
    partitionData.map(({ index, records }: any) => {
      const { producerId, producerEpoch, baseSequence } = readBatchHeader(records);
      return [name, topicId, index, producerId, producerEpoch, baseSequence].join();
    })
  );
}

function errorReply(version: number, correlationId: number, request: PendingRequest["request"], error: KafkaErrorName): Uint8Array {
  // deno-lint-ignore no-explicit-any -- a decoded request
  const responses = request.topicData.map(({ name, topicId, partitionData }: any) => ({
    name,
    topicId,
    partitionResponses: partitionData.map(({ index }: { index: number }) => ({ index, errorCode: errorCode(error), baseOffset: -1 })),
  }));
  return join(encodeResponse(Produce, version, correlationId, { responses }, new Writer()));
}
