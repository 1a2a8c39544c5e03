/**
 * One connection of the HTTP server. It handles one request at a time, and starts the next one only when the socket has accepted the
 * whole response. It reads a body only when the handler asks for it.
 */
import type { Clock, HttpHandler, Socket, SocketHandler, Timer, Timers } from "../../io.ts";
import {
  BadRequest,
  BODY_BYTES_MAX,
  bodyTooLarge,
  HEAD_BYTES_MAX,
  parseChunkSize,
  parseHead,
  refuseEndless,
  type RequestHead,
  responseHead,
} from "./messages.ts";

/** Time for the whole head of the next request, and time for which a client may read nothing of a response. */
export const IDLE_MS = 60_000;
/** Time for which the rest of a refused request is discarded. Closing at once would reset the connection, and lose the response. */
const LINGER_MS = 1_000;
/** Limits the CPU time of a body that consists of tiny chunks. */
const CHUNKS_MAX = 16_384;
const CHUNK_LINE_BYTES_MAX = 256;
/** Size of the parts in which a handler gets a body, so that the rest stays within the limit of the server. */
const PART_BYTES_MAX = 16 * 1024;
/** A body up to this size is copied behind its head, so that both leave in one packet. */
const JOINED_BYTES_MAX = 16 * 1024;
const NO_BYTES = Buffer.alloc(0);

/** The functions of the server that its connections use. */
export interface ConnectionOwner {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly serve: HttpHandler;
  /** Waits until the connection may start a request. */
  turn(): Promise<void>;
  /** Called when the connection has started a request, or has moved a part of a body. */
  onProgress(connection: HttpConnection): void;
  /** Called when `bufferedBytes` may have grown. */
  onBuffered(connection: HttpConnection): void;
  onClosed(connection: HttpConnection, error: Error | null): void;
}

export class HttpConnection implements SocketHandler {
  readonly socket: Socket;
  readonly #owner: ConnectionOwner;
  /** Received bytes that are not parsed yet. */
  #input: Buffer = NO_BYTES;
  #outputBytes = 0;
  readonly #closed = new AbortController();
  /** Resolves at the next event of the socket. */
  #event: PromiseWithResolvers<void> | null = null;
  #timer: Timer | null = null;
  #eventStream: { cancel(): Promise<void> } | null = null;
  /** Whether a request has started whose last byte is not parsed yet. */
  #hasUnreadBytes = false;
  #isBusy = false;
  #isPaused = false;
  #isLast = false;
  /** Once set, received bytes are discarded and nothing is written. */
  #isEnded = false;

  constructor(socket: Socket, owner: ConnectionOwner) {
    this.socket = socket;
    this.#owner = owner;
  }

  /** Memory of the bytes that wait for the handler or for the client. */
  get bufferedBytes(): number {
    return this.#input.length + this.#outputBytes + (this.socket.bufferedBytes ?? 0);
  }

  /** Serves requests until the connection ends. Never rejects. */
  async run(): Promise<void> {
    try {
      while (!this.#isLast && !this.#isEnded) await this.#serveRequest();
    } catch (error) {
      this.#isLast = true;
      const text = error instanceof BadRequest ? error.message : `${error}: this is a bug in Barnabas, please report it`;
      await this.#sendWhole(new Response(null, { status: error instanceof BadRequest ? error.status : 500 }), Buffer.from(`${text}\n`));
    }
    if (this.#isEnded) return;
    this.#end();
    this.#setTimer(LINGER_MS, () => this.#endSocket());
    if (!this.#hasUnreadBytes) this.#endSocket();
  }

  /** Closes the connection after the current request. */
  closeWhenIdle(): void {
    this.#isLast = true;
    if (this.#isBusy || this.#isEnded) return;
    this.#end();
    this.#endSocket();
  }

  destroy(): void {
    this.#end();
    this.socket.destroy();
  }

  onData(chunk: Uint8Array): void {
    if (this.#isEnded) return;
    this.#setInput(Buffer.concat([this.#input, chunk]));
    this.#owner.onBuffered(this);
    this.#wake();
  }

  onDrain(): void {
    this.#wake();
  }

  onClose(error: Error | null): void {
    this.#end();
    this.#owner.onClosed(this, error);
  }

  async #serveRequest(): Promise<void> {
    this.#setTimer(IDLE_MS, () => this.destroy());
    this.#isBusy = false;
    this.#hasUnreadBytes = true;
    const tooLarge = () => new BadRequest(431, `The request line and the headers exceed ${HEAD_BYTES_MAX} bytes: send less`);
    const text = await this.#readUntil("\r\n\r\n", HEAD_BYTES_MAX, tooLarge);
    this.#cancelTimer();
    this.#isBusy = true;
    await this.#owner.turn();
    if (this.#isEnded) return;
    this.#owner.onProgress(this);
    const { remote, tls } = this.socket;
    const head = parseHead(text, tls === undefined ? "http" : "https");
    const { url, method, headers } = head;
    this.#hasUnreadBytes = head.bodyBytes !== 0;
    const body = this.#hasUnreadBytes && method !== "GET" && method !== "HEAD" ? this.#bodyOf(head) : null;
    const response = await this.#owner.serve(new Request(url, { method, headers, body, duplex: "half" }), remote, tls, this.#closed.signal);
    // The bytes of an unread body must never count as the next request.
    this.#isLast ||= head.isLast || this.#hasUnreadBytes || response.headers.get("connection") === "close";
    if (method === "HEAD" || response.status === 204 || response.status === 304) await this.#write(this.#headOf(response, {}));
    else if (response.headers.get("content-type") === "text/event-stream") await this.#sendEvents(response, !head.isHttp10);
    else await this.#sendWhole(response, new Uint8Array(await response.arrayBuffer()));
  }

  #bodyOf(head: RequestHead): ReadableStream<Uint8Array> {
    const parts = this.#readBody(head);
    return new ReadableStream({
      async pull(controller) {
        const { done, value } = await parts.next();
        if (done) controller.close();
        else controller.enqueue(value);
      },
    }, { highWaterMark: 0 });
  }

  async *#readBody({ bodyBytes, expectsContinue }: RequestHead): AsyncGenerator<Uint8Array> {
    if (expectsContinue) await this.#write(Buffer.from("HTTP/1.1 100 Continue\r\n\r\n"));
    yield* bodyBytes === "chunked" ? this.#readChunks() : this.#readBytes(bodyBytes);
    this.#hasUnreadBytes = false;
  }

  async *#readChunks(): AsyncGenerator<Uint8Array> {
    const malformed = () => new BadRequest(400, "The chunks of the body are malformed, or have a trailer");
    for (let count = 0, totalBytes = 0; count < CHUNKS_MAX; count++) {
      const size = parseChunkSize(await this.#readUntil("\r\n", CHUNK_LINE_BYTES_MAX, malformed));
      if ((totalBytes += size) > BODY_BYTES_MAX) throw bodyTooLarge();
      yield* this.#readBytes(size);
      await this.#readUntil("\r\n", 0, malformed);
      if (size === 0) return;
    }
    throw new BadRequest(413, `The body has more than ${CHUNKS_MAX} chunks: send larger ones`);
  }

  async *#readBytes(length: number): AsyncGenerator<Uint8Array> {
    for (let left = length; left > 0;) {
      while (this.#input.length === 0) await this.#nextInput();
      // A view would keep the whole input in memory while the handler waits.
      const part = new Uint8Array(this.#take(Math.min(left, PART_BYTES_MAX)));
      left -= part.length;
      this.#owner.onProgress(this);
      yield part;
    }
  }

  /** Returns the text before a delimiter, and removes both from the input. */
  async #readUntil(delimiter: string, bytesMax: number, tooLarge: () => BadRequest): Promise<string> {
    const limit = bytesMax + delimiter.length;
    for (;; await this.#nextInput()) {
      const at = this.#input.subarray(0, limit).indexOf(delimiter);
      refuseEndless(this.#input.subarray(0, at < 0 ? limit : at));
      if (at >= 0) return this.#take(at + delimiter.length).toString("latin1", 0, at);
      if (this.#input.length >= limit) throw tooLarge();
    }
  }

  #take(bytesMax: number): Buffer {
    const input = this.#input;
    const rest = input.subarray(bytesMax);
    // A short rest must not keep a large buffer in memory.
    this.#setInput(rest.length * 2 < rest.buffer.byteLength && rest.buffer.byteLength > HEAD_BYTES_MAX ? Buffer.from(rest) : rest);
    return input.subarray(0, bytesMax);
  }

  /** Keeps reading while the input is short, because a paused socket does not report that the client has left. */
  #setInput(input: Buffer): void {
    this.#input = input.length === 0 ? NO_BYTES : input;
    const mustPause = input.length >= HEAD_BYTES_MAX + "\r\n\r\n".length;
    if (mustPause === this.#isPaused) return;
    this.#isPaused = mustPause;
    if (mustPause) this.socket.pause();
    else this.socket.resume();
  }

  #nextInput(): Promise<void> {
    if (this.#isEnded) throw new BadRequest(400, "The connection has closed before the end of the request");
    return this.#nextEvent();
  }

  #headOf(response: Response, framing: Readonly<Record<string, string>>): Uint8Array {
    const date = new Date(this.#owner.clock.wall()).toUTCString();
    return responseHead(response, { ...framing, date, ...this.#isLast && { connection: "close" } });
  }

  async #sendWhole(response: Response, body: Uint8Array): Promise<void> {
    const head = this.#headOf(response, { "content-length": String(body.length) });
    await (body.length <= JOINED_BYTES_MAX ? this.#write(Buffer.concat([head, body])) : this.#write(head, body));
  }

  /** Asks for the next event only when the socket has accepted the previous one. */
  async #sendEvents(response: Response, isChunked: boolean): Promise<void> {
    const events = this.#eventStream = response.body!.getReader();
    await this.#write(this.#headOf(response, isChunked ? { "transfer-encoding": "chunked" } : {}));
    for (let isDone = false; !isDone && !this.#isEnded;) {
      const { done, value = NO_BYTES } = await events.read();
      isDone = done;
      // The empty chunk ends the response.
      await this.#write(isChunked ? Buffer.concat([Buffer.from(`${value.length.toString(16)}\r\n`), value, Buffer.from("\r\n")]) : value);
    }
    this.#eventStream = null;
    await events.cancel();
  }

  /** Waits until the socket has accepted all bytes, or has closed. */
  async #write(...parts: Uint8Array[]): Promise<void> {
    this.#outputBytes = parts.reduce((sum, { length }) => sum + length, 0);
    for (let rest of parts) {
      while (rest.length > 0 && !this.#isEnded) {
        const taken = this.socket.write(rest);
        if (taken < 0) return this.destroy();
        rest = rest.subarray(taken);
        if (taken > 0) this.#owner.onProgress(this);
        if (rest.length === 0) break;
        if (taken > 0 || this.#timer === null) this.#setTimer(IDLE_MS, () => this.destroy());
        const event = this.#nextEvent();
        this.#owner.onBuffered(this);
        await event;
      }
    }
    this.#outputBytes = 0;
    if (this.#isEnded) return;
    this.#cancelTimer();
    this.#owner.onBuffered(this);
  }

  #nextEvent(): Promise<void> {
    return (this.#event ??= Promise.withResolvers()).promise;
  }

  #wake(): void {
    this.#event?.resolve();
    this.#event = null;
  }

  #setTimer(delayMs: number, fire: () => void): void {
    this.#cancelTimer();
    this.#timer = this.#owner.timers.after(delayMs, fire, false);
  }

  #cancelTimer(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Frees the buffers, and ends all waiting. */
  #end(): void {
    this.#isEnded = true;
    this.#closed.abort();
    this.#outputBytes = 0;
    this.#cancelTimer();
    this.#setInput(NO_BYTES);
    this.#wake();
    void this.#eventStream?.cancel();
  }

  /** Closes the socket when its last bytes are sent. */
  #endSocket(): void {
    this.#setTimer(IDLE_MS, () => this.destroy());
    this.socket.end();
  }
}
