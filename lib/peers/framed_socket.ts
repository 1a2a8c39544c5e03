/**
 * A connection that sends and receives whole frames. Closes if the other side sends invalid data, stops reading, or sends nothing for too
 * long.
 */
import {
  type BufferPool,
  type BufferRef,
  ChunkQueue,
  EXIT_SOFTWARE,
  type Io,
  IoFailed,
  type Piece,
  releaseAll,
  type Socket,
  type SocketHandler,
  type Timer,
  type TlsSession,
  unpooled,
} from "../io/mod.ts";
import { DecodeError, FrameError, FrameSplitter } from "../protocol/mod.ts";
import { tlsProblem } from "./unreachable.ts";
import type { Delays } from "./delays.ts";

export interface FrameHandler {
  /**
   * Handles a received frame.
   * @param frame the bytes after the length prefix.
   * @param bufferRef reference to the frame's buffer. Call `retain` to keep using the buffer after this call.
   * @throws {DecodeError} closes the connection.
   */
  onFrame(frame: Uint8Array, bufferRef: BufferRef): void;
  /** Called when `isWritable` is true again, because the socket has accepted all frames. */
  onWritable(): void;
  /**
   * Called once, when the connection has closed.
   * @param why the reason, for log messages.
   * @param byPeer true if the other node closed the connection. If its process dies, its operating system does this within milliseconds.
   */
  onClose(why: string, byPeer: boolean): void;
}

/**
 * Maximum number of unsent frames before the connection is closed. Protects against a peer that never reads its responses. The limit is
 * high because one connection between nodes can carry the traffic of thousands of clients.
 */
const UNSENT_FRAMES_MAX = 64 * 1024;

export class FramedSocket implements SocketHandler {
  readonly #io: Io;
  readonly #socket: Socket;
  readonly #queue: ChunkQueue;
  readonly #handler: FrameHandler;
  readonly #splitter: FrameSplitter;
  /** Pool for the buffers of received frames. If null, each frame has its own buffer. */
  buffers: BufferPool | null = null;
  /** Pooled buffer that holds the partly received frame, or null. */
  #frameBuffer: Piece | null = null;
  #unsentFrames = 0;
  /** Decrements `#unsentFrames` when a frame has been sent. It implements `BufferRef` because the write queue calls `release` after sending. */
  readonly #sentFrame: BufferRef = { retain() {}, release: () => void this.#unsentFrames-- };
  #isClosed = false;
  #timer: Timer | null = null;
  /** Number of received chunks. Shows whether the other node is alive. */
  #received = 0;
  sentBytes = 0;
  receivedBytes = 0;
  /** Whether the connection was closed because the other side sent invalid data. */
  hasInvalidData = false;
  /** Whether the connection was closed because the other side sent nothing for too long. */
  wasSilent = false;

  constructor(io: Io, socket: Socket, frames: { readonly bytesMin: number; readonly bytesMax: number }, handler: FrameHandler) {
    this.#io = io;
    this.#socket = socket;
    this.#queue = new ChunkQueue(socket);
    this.#handler = handler;
    this.#splitter = new FrameSplitter(frames, (frame) => this.#onFrame(frame), (length) => this.#allocate(length));
  }

  get remote(): string {
    const { host, port } = this.#socket.remote;
    return `${host}:${port}`;
  }
  get remoteHost(): string {
    return this.#socket.remote.host;
  }
  get tls(): TlsSession | undefined {
    return this.#socket.tls;
  }
  get isClosed(): boolean {
    return this.#isClosed;
  }
  /** Whether the socket accepts more data. Otherwise wait for `onWritable`. */
  get isWritable(): boolean {
    return !this.#isClosed && this.#queue.isEmpty;
  }
  get unsentBytes(): number {
    return this.#queue.unsentBytes;
  }
  get received(): number {
    return this.#received;
  }
  set frameBytesMax(bytes: number) {
    this.#splitter.bytesMax = bytes;
  }

  /**
   * Queues a frame for sending, without copying `chunks`.
   * @param bufferRefs references to the pooled buffers that hold `chunks`. They are released once the frame is sent, and the chunks must not be
   *   modified until then. Without references, the chunks must never be modified.
   */
  write(chunks: readonly Uint8Array[], bufferRefs: readonly BufferRef[] = []): void {
    if (this.#isClosed) return releaseAll(bufferRefs);
    this.#unsentFrames++;
    this.#queue.push(chunks, [...bufferRefs, this.#sentFrame]);
    if (!this.#queue.isBlocked) this.sentBytes += this.#queue.flush();
    if (this.#unsentFrames > UNSENT_FRAMES_MAX) this.close("the other side does not read");
  }

  /** Closes the connection after `ms` milliseconds, unless `watch` is called first. */
  closeAfter(ms: number, why: string): void {
    this.#timer?.cancel();
    this.#timer = this.#io.timers.after(ms, () => this.close(why));
  }

  /**
   * Starts a liveness check that calls `onTick` every `everyMs` milliseconds. Closes the connection after `missedMax` consecutive intervals
   * without incoming data, or later while most nodes have pauses. Reports late ticks to `delays` as pauses of this node.
   *
   * Ticks are aligned across connections, so that an idle node wakes up less often.
   * @param onTick returns whether the other side must send data before the next tick. If not, silence does not count.
   */
  watch(everyMs: number, missedMax: number, delays: Delays, onTick: () => boolean): void {
    const { clock, timers } = this.#io;
    let dueAt = 0;
    const wait = (): void => {
      const now = clock.mono();
      const alignedMs = everyMs - now % everyMs;
      const delayMs = alignedMs < everyMs / 2 ? alignedMs + everyMs : alignedMs;
      dueAt = now + delayMs;
      this.#timer = timers.after(delayMs, tick);
    };
    let seen = this.#received;
    let missed = 0;
    let expectsData = true;
    const tick = (): void => {
      delays.measured("pauseMs", clock.mono() - dueAt);
      missed = expectsData && this.#received === seen ? missed + 1 : 0;
      seen = this.#received;
      this.wasSilent = missed >= missedMax && missed * everyMs >= delays.toleratedMs("pauseMs");
      if (this.wasSilent) return this.close(`no data for ${missed * everyMs} ms`);
      expectsData = onTick();
      if (!this.#isClosed) wait();
    };
    this.#timer?.cancel();
    wait();
  }

  /** Closes the connection at once. */
  close(why: string): void {
    if (this.#isClosed) return;
    this.#closed(why, false);
    this.#socket.destroy();
  }

  onData(chunk: Uint8Array): void {
    if (this.#isClosed) return;
    this.#received++;
    this.receivedBytes += chunk.length;
    try {
      this.#splitter.push(chunk);
    } catch (error) {
      if (!(error instanceof DecodeError || error instanceof FrameError)) {
        // This error is a bug. Stop the node and report it: the runtime would only close the socket, without a message.
        return this.#io.fatal(
          EXIT_SOFTWARE,
          `Cannot handle a message of another node: ${error instanceof Error ? error.stack : String(error)}`,
        );
      }
      this.hasInvalidData = true;
      this.close(error.message);
    }
  }

  onDrain(): void {
    if (this.#isClosed || this.#queue.isEmpty) return;
    this.sentBytes += this.#queue.onDrain();
    if (this.isWritable) this.#handler.onWritable();
  }

  onClose(error: Error | null): void {
    // The other process may well run after an error of TLS.
    if (error instanceof IoFailed && error.code === "ETLS") return this.#closed(tlsProblem(error), false);
    const code = (error as { readonly code?: string } | null)?.code;
    this.#closed(code ?? "closed by the other side", code !== "ETIMEDOUT");
  }

  #allocate(length: number): Uint8Array {
    if (this.buffers === null) return new Uint8Array(length);
    const smaller = this.#frameBuffer;
    this.#frameBuffer = this.buffers.take(length);
    // The splitter copies the content right after this call, before anything else can use the smaller buffer.
    smaller?.release();
    return this.#frameBuffer.bytes;
  }

  #onFrame(frame: Uint8Array): void {
    const buffer = this.#frameBuffer;
    this.#frameBuffer = null;
    try {
      this.#handler.onFrame(frame, buffer ?? unpooled);
    } finally {
      buffer?.release();
    }
  }

  #closed(why: string, byPeer: boolean): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#splitter.stop();
    this.#frameBuffer?.release();
    this.#frameBuffer = null;
    this.#queue.close();
    this.#handler.onClose(why, byPeer);
  }
}
