/** TCP through `node:net`, for Node.js and Deno. */
import { createConnection, createServer, type Server, type Socket as NetSocket } from "node:net";
import { BufferPool } from "../buffers.ts";
import type { Address, Socket, SocketHandler } from "../io.ts";
import { deno } from "./runtime.ts";
import { type Accept, failed, KEEP_ALIVE_MS, plainIp, type Tcp } from "./tcp.ts";

/** Maximum number of bytes queued for sending on one socket. Without this limit, `node:net` would queue any amount. */
const UNSENT_BYTES_MAX = 256 * 1024;
/** Size of the buffer that an outgoing connection reuses for all received bytes. */
const RECEIVE_BYTES = 256 * 1024;
/** Maximum total size of the idle send buffers that are kept for reuse. All sockets share these buffers. */
const IDLE_BYTES_MAX = 2 * 1024 * 1024;
/** Maximum time that a socket waits for the peer to close its side, after `end` has sent all bytes. */
const LINGER_MS = 1_000;

export function nodeTcp(): Tcp {
  let nextId = 1;
  const buffers = new BufferPool({ idleBytesMax: IDLE_BYTES_MAX });
  const attach = (net: NetSocket, accept: Accept): NodeSocket => {
    net.setNoDelay(true);
    net.setKeepAlive(true, KEEP_ALIVE_MS);
    return new NodeSocket(nextId++, net, accept, buffers);
  };

  return {
    listen: (address, accept) =>
      new Promise((resolve, reject) => {
        const server: Server = createServer({ allowHalfOpen: true }, (net) => void attach(net, accept));
        server.once("error", (error) => {
          // Deno reports an address that this machine does not have as an invalid argument.
          if (deno !== undefined && "code" in error && error.code === "EINVAL") error.code = "EADDRNOTAVAIL";
          reject(failed("listen on", address, error));
        });
        server.listen({ host: address.host, port: address.port, backlog: 511 }, () => {
          const bound = server.address() as { readonly port: number };
          resolve({ address: { host: address.host, port: bound.port }, close: () => void server.close() });
        });
      }),

    dial: (address, accept, isAbandoned) =>
      new Promise((resolve, reject) => {
        let socket: NodeSocket | null = null;
        const onread = {
          buffer: new Uint8Array(RECEIVE_BYTES),
          callback(length: number, buffer: Uint8Array): boolean {
            socket?.onData(buffer.subarray(0, length));
            return true;
          },
        };
        const net = createConnection({ host: address.host, port: address.port, allowHalfOpen: true, onread });
        const refused = (error: unknown) => reject(failed("connect to", address, error));
        net.once("error", refused);
        net.once("connect", () => {
          net.off("error", refused);
          if (isAbandoned()) return void net.destroy();
          resolve(socket = attach(net, accept));
        });
      }),
  };
}

class NodeSocket implements Socket {
  readonly id: number;
  readonly remote: Address;
  readonly local: Address;
  readonly #net: NetSocket;
  readonly #handler: SocketHandler;
  readonly #buffers: BufferPool;
  #error: Error | null = null;
  #isClosed = false;
  /** True if the send queue is full: `write` accepts no more bytes until `onDrain` is called. */
  #isFull = false;
  #isPaused = false;
  /** True if the peer will send no more bytes. */
  #hasPeerEnded = false;
  /** True after `end`. Received bytes are then discarded. */
  #isEnding = false;
  #lingerTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(id: number, net: NetSocket, accept: Accept, buffers: BufferPool) {
    this.id = id;
    this.#net = net;
    this.#buffers = buffers;
    this.remote = { host: plainIp(net.remoteAddress), port: net.remotePort ?? 0 };
    this.local = { host: plainIp(net.localAddress), port: net.localPort ?? 0 };
    net.on("error", (error) => this.#error ??= error);
    this.#handler = accept(this);
    // Passes a plain Uint8Array instead of a Buffer, so that applications get the same type in every runtime.
    net.on("data", ({ buffer, byteOffset, length }: Uint8Array) => this.onData(new Uint8Array(buffer, byteOffset, length)));
    net.on("end", () => this.#onPeerEnd());
    net.on("close", () => this.#closed());
  }

  write(bytes: Uint8Array): number {
    if (this.#isClosed || !this.#net.writable) return -1;
    if (this.#isFull) return 0;
    const taken = Math.min(bytes.length, UNSENT_BYTES_MAX - this.#net.writableLength);
    if (taken < bytes.length) this.#isFull = true;
    if (taken === 0) return 0;
    const copy = this.#buffers.take(taken);
    copy.bytes.set(taken === bytes.length ? bytes : bytes.subarray(0, taken));
    this.#net.write(copy.bytes, () => {
      copy.release();
      this.#sent();
    });
    return taken;
  }

  onData(chunk: Uint8Array): void {
    if (!this.#isEnding) this.#handler.onData(chunk);
  }

  pause(): void {
    if (this.#isEnding) return;
    this.#isPaused = true;
    this.#net.pause();
  }

  resume(): void {
    this.#isPaused = false;
    this.#net.resume();
    if (this.#hasPeerEnded) this.end();
  }

  end(): void {
    if (this.#isClosed || this.#isEnding) return;
    this.#isEnding = true;
    // Keeps reading, because `node:net` closes a socket only after it has read the peer's last byte.
    this.#net.resume();
    this.#net.once("finish", () => {
      if (!this.#isClosed) this.#lingerTimer = setTimeout(() => this.destroy(), LINGER_MS);
    });
    this.#net.end();
  }

  destroy(): void {
    if (this.#isClosed) return;
    this.#net.destroy();
  }

  /**
   * Closes the connection after the peer has closed its side. A paused socket stays open until it is resumed, because it may still hold
   * unread requests, such as Produce with acks=0.
   */
  #onPeerEnd(): void {
    this.#hasPeerEnded = true;
    if (!this.#isPaused) this.end();
  }

  #sent(): void {
    if (!this.#isFull || this.#isClosed || this.#net.writableLength > UNSENT_BYTES_MAX / 2) return;
    this.#isFull = false;
    this.#handler.onDrain();
  }

  #closed(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearTimeout(this.#lingerTimer);
    this.#handler.onClose(this.#error);
  }
}
