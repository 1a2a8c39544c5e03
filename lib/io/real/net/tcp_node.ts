/** TCP through `node:net`, for Node.js and Deno. Connections with TLS use it on Bun too. */
import { createConnection, createServer, type LookupFunction, type Server, type Socket as NetSocket } from "node:net";
import type { Duplex } from "node:stream";
import { BufferPool } from "../../buffers.ts";
import type { Address, Listener, Socket, SocketHandler, Timer } from "../../io.ts";
import type { TlsSession } from "../../tls/types.ts";
import { realTimers } from "../clock.ts";
import type { MemoryRelief } from "../garbage.ts";
import type { HostNames } from "./host_names.ts";
import { SocketLimits } from "../libc.ts";
import { deno, isBun } from "../runtime.ts";
import { type Accept, failed, FREED_BYTES_MIN, KEEP_ALIVE_MS, plainIp, type Secured, type Tcp, tlsFailed } from "./tcp.ts";
import type { TlsAcceptor } from "./tls.ts";

/** Maximum number of bytes queued for sending on one socket. Without this limit, `node:net` would queue any amount. */
const UNSENT_BYTES_MAX = 256 * 1024;
/** Size of the buffer that an outgoing connection reuses for all received bytes. */
const RECEIVE_BYTES = 256 * 1024;
/** Maximum total size of the idle send buffers that are kept for reuse. All sockets share these buffers. */
const IDLE_BYTES_MAX = 2 * 1024 * 1024;
/** Maximum time that a socket waits for the peer to close its side, after `end` has sent all bytes. */
const LINGER_MS = 1_000;

export interface NodeTcp extends Tcp {
  listen(address: Address, accept: Accept, tls?: TlsAcceptor): Promise<Listener>;
  /** @param abandoned closes the connection if the handshake is still unfinished. */
  dialTls(address: Address, accept: Accept, handshake: (tcp: NetSocket) => Promise<Secured>, abandoned: AbortSignal): Promise<Socket>;
}

/** Makes the server listen, and returns its address. @throws {IoFailed} */
export function bind(server: Server, address: Address): Promise<Address> {
  return new Promise((resolve, reject) => {
    server.once("error", (error) => {
      // Deno reports an address that this machine does not have as an invalid argument.
      if (deno !== undefined && "code" in error && error.code === "EINVAL") error.code = "EADDRNOTAVAIL";
      reject(failed("listen on", address, error));
    });
    server.listen({ host: address.host, port: address.port, backlog: 511 }, () => {
      resolve({ host: address.host, port: (server.address() as { readonly port: number }).port });
    });
  });
}

const fdOf = (socket: Server | Duplex) => (socket as { readonly _handle?: { readonly fd?: number } })._handle?.fd;

/** Adapts the resolver of `tcp_bun.ts` to `node:net`. */
const lookupWith = (hostNames: HostNames): LookupFunction => (host, { all }, done) =>
  void hostNames.resolve(host).then((found) => {
    const addresses = found.map((address) => ({ address, family: address.includes(":") ? 6 : 4 }));
    return all ? done(null, addresses) : done(null, addresses[0]!.address, addresses[0]!.family);
  }, (error) => done(error, []));

/** @param hostNames resolves the hosts of `dialTls`. If null, the runtime does. */
export function nodeTcp(
  relief: MemoryRelief | null,
  ids: { next: number },
  hostNames: HostNames | null,
  limits = new SocketLimits(),
): NodeTcp {
  const buffers = new BufferPool({ idleBytesMax: IDLE_BYTES_MAX });
  const shared = { buffers, relief, limits };
  const attach = (net: NetSocket, accept: Accept, state?: Secured | "handshake"): NodeSocket => {
    return new NodeSocket(ids.next++, net, accept, shared, state);
  };
  const lookup = hostNames === null ? {} : { lookup: lookupWith(hostNames) };
  const tune = (net: NetSocket) => net.setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS);

  return {
    async listen(address, accept, tls) {
      const server = createServer({ allowHalfOpen: true }, (net) => {
        const socket = attach(tune(net), accept, tls === undefined ? undefined : "handshake");
        if (!net.destroyed) tls?.accept(net, (result) => socket.onHandshake(result));
        else if (tls !== undefined) realTimers.soon(() => socket.onHandshake(null));
      });
      const bound = await bind(server, address);
      shared.limits.limitSegments(fdOf(server));
      return { address: bound, close: () => void server.close() };
    },

    dialTls: (address, accept, handshake, abandoned) =>
      new Promise((resolve, reject) => {
        const net = createConnection({ host: address.host, port: address.port, allowHalfOpen: true, ...lookup });
        abandoned.addEventListener("abort", () => net.destroy());
        const refused = (error: unknown) => reject(failed("connect to", address, error));
        net.on("error", refused);
        net.once("connect", () => {
          void handshake(tune(net)).then((secured) => {
            if (abandoned.aborted || secured.stream.destroyed) throw new Error("the connection closed at the end of the TLS handshake");
            return secured;
          }).then((secured) => resolve(attach(net, accept, secured)), (error: Error) => {
            net.destroy();
            reject(tlsFailed("connect to", address, error.message));
          });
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
          resolve(socket = attach(tune(net), accept));
        });
      }),
  };
}

class NodeSocket implements Socket {
  readonly id: number;
  readonly remote: Address;
  readonly local: Address;
  /** Declared, so that the property is absent without TLS. */
  declare tls?: TlsSession;
  /** The TCP socket, and after a handshake the TLS socket. */
  #net: Duplex;
  readonly #tcp: NetSocket;
  #secured: Secured | null = null;
  #isInHandshake: boolean;
  readonly #relief: MemoryRelief | null;
  readonly #handler: SocketHandler;
  readonly #buffers: BufferPool;
  readonly #limits: SocketLimits;
  #error: Error | null = null;
  #isClosed = false;
  /** True if the send queue is full: `write` accepts no more bytes until `onDrain` is called. */
  #isFull = false;
  #unsentBytesMax = UNSENT_BYTES_MAX;
  #isPaused = false;
  /** True if the peer will send no more bytes. */
  #hasPeerEnded = false;
  /** True after `end` or `destroy`. Received bytes are then discarded. */
  #isEnding = false;
  #lingerTimer: Timer | undefined;

  /** @param state "handshake" if `onHandshake` will be called. Absent without TLS. */
  constructor(
    id: number,
    net: NetSocket,
    accept: Accept,
    { buffers, relief, limits }: {
      readonly buffers: BufferPool;
      readonly relief: MemoryRelief | null;
      readonly limits: SocketLimits;
    },
    state?: Secured | "handshake",
  ) {
    this.id = id;
    this.#net = this.#tcp = net;
    this.#buffers = buffers;
    this.#relief = relief;
    this.#limits = limits;
    this.#isInHandshake = state === "handshake";
    this.remote = { host: plainIp(net.remoteAddress), port: net.remotePort ?? 0 };
    this.local = { host: plainIp(net.localAddress), port: net.localPort ?? 0 };
    net.on("error", (error) => this.#error ??= error);
    if (typeof state === "object") this.#secure(state);
    this.#handler = accept(this);
    if (state !== "handshake") this.#listen();
  }

  /** @param result the reason if the handshake has failed, or null if the client has not begun one. */
  onHandshake(result: Secured | string | null): void {
    if (result === null || typeof result === "string") {
      this.#error = result === null || this.#isEnding ? null : tlsFailed("accept TLS from", this.remote, result);
      return this.#closed();
    }
    this.#isInHandshake = false;
    this.#secure(result);
    if (this.#isPaused) this.pause();
    this.#listen();
    this.#sent();
  }

  #secure(secured: Secured): void {
    this.#secured = secured;
    this.#net = secured.stream;
    if (secured.session !== undefined) this.tls = secured.session;
    // In TLS 1.3, a client learns only after its handshake that the server has refused its certificate.
    secured.stream.on("error", (error: NodeJS.ErrnoException) => {
      this.#error ??= /^E[A-Z]+$/.test(error.code ?? "") ? error : tlsFailed("use TLS with", this.remote, secured.reasonOf(error));
      secured.stream.destroy();
    });
  }

  #listen(): void {
    // Passes a plain Uint8Array instead of a Buffer, so that applications get the same type in every runtime.
    this.#net.on("data", ({ buffer, byteOffset, length }: Uint8Array) => {
      this.onData(new Uint8Array(buffer, byteOffset, length));
      if (isBun && length >= FREED_BYTES_MIN && length === buffer.byteLength && buffer instanceof ArrayBuffer) buffer.transfer(0);
    });
    this.#net.on("end", () => this.#onPeerEnd());
    this.#net.on("close", () => this.#closed());
  }

  get bufferedBytes(): number {
    const encryptedBytes = this.#net === this.#tcp ? 0 : this.#tcp.readableLength;
    return this.#net.writableLength + this.#net.readableLength + encryptedBytes;
  }

  write(bytes: Uint8Array): number {
    if (this.#isClosed || !this.#net.writable) return -1;
    this.#isFull ||= this.#isInHandshake;
    if (this.#isFull) return 0;
    const taken = Math.min(bytes.length, Math.max(0, this.#unsentBytesMax - this.#net.writableLength));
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
    this.#relief?.received(chunk.length);
  }

  pause(): void {
    if (this.#isEnding) return;
    this.#isPaused = true;
    if (!this.#isInHandshake) this.#setReading(false);
  }

  resume(): void {
    this.#isPaused = false;
    if (!this.#isInHandshake) this.#setReading(true);
    if (this.#hasPeerEnded) this.end();
  }

  limitBuffers(bytes: number): void {
    this.#unsentBytesMax = Math.min(UNSENT_BYTES_MAX, bytes);
    if (!this.#net.destroyed) this.#limits.limitBuffers(fdOf(this.#net), bytes);
  }

  end(): void {
    if (this.#isClosed || this.#isEnding) return;
    this.#isEnding = true;
    if (this.#isInHandshake) return this.destroy();
    // Keeps reading, because `node:net` closes a socket only after it has read the peer's last byte.
    this.#setReading(true);
    this.#net.once("finish", () => {
      if (!this.#isClosed) this.#lingerTimer = realTimers.after(LINGER_MS, () => this.destroy());
    });
    this.#net.end();
  }

  destroy(): void {
    if (this.#isClosed) return;
    this.#isEnding = true;
    this.#net.destroy();
  }

  #setReading(isReading: boolean): void {
    if (this.#net.destroyed) return;
    if (isReading) this.#net.resume();
    else this.#net.pause();
    this.#secured?.setReading(isReading);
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
    if (!this.#isFull || this.#isClosed || this.#net.writableLength > this.#unsentBytesMax / 2) return;
    this.#isFull = false;
    this.#handler.onDrain();
  }

  #closed(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#lingerTimer?.cancel();
    this.#handler.onClose(this.#error);
  }
}
