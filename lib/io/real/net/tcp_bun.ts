/** TCP through `Bun.listen` and `Bun.connect`. */
import type { Address, Socket, SocketHandler } from "../../io.ts";
import type { MemoryRelief } from "../garbage.ts";
import { HostNames } from "./host_names.ts";
import { SocketLimits } from "../libc.ts";
import { type Accept, failed, FREED_BYTES_MIN, isIpAddress, KEEP_ALIVE_MS, plainIp, type Tcp } from "./tcp.ts";

/** Maximum number of IP addresses that `dial` tries in parallel for one host name. Bun uses the same limit. */
const ATTEMPTS_MAX = 4;

export function bunTcp(relief: MemoryRelief | null, hostNames = new HostNames(), ids = { next: 1 }, limits = new SocketLimits()): Tcp {
  const attach = (bun: Bun.Socket<BunSocket>, accept: Accept): void => {
    const socket = new BunSocket(ids.next++, bun, relief, limits);
    bun.data = socket;
    bun.setNoDelay(true);
    bun.setKeepAlive(true, KEEP_ALIVE_MS);
    socket.open(accept);
  };

  return {
    listen: async (address, accept) => {
      try {
        const server = Bun.listen<BunSocket>({
          hostname: address.host,
          port: address.port,
          socket: { ...CALLBACKS, open: (bun) => attach(bun, accept) },
        });
        limits.limitSegments((server as { readonly fd?: number }).fd);
        return { address: { host: address.host, port: server.port }, close: () => server.stop(false) };
      } catch (error) {
        throw failed("listen on", address, error);
      }
    },

    async dial(address, accept, isAbandoned) {
      let hosts: readonly string[];
      try {
        hosts = isIpAddress(address.host) || address.host === "localhost" ? [address.host] : await hostNames.resolve(address.host);
      } catch (error) {
        throw failed("connect to", address, error);
      }
      let isConnected = false;
      const attempts = hosts.slice(0, ATTEMPTS_MAX).map((hostname) =>
        new Promise<Socket>((resolve, reject) => {
          const refused = (error: unknown) => reject(failed("connect to", address, error));
          Bun.connect<BunSocket>({
            hostname,
            port: address.port,
            socket: {
              ...CALLBACKS,
              open(bun) {
                if (isConnected || isAbandoned()) return void bun.terminate();
                isConnected = true;
                attach(bun, accept);
                resolve(bun.data);
              },
              connectError: (_bun, error) => refused(error),
            },
          }).catch(refused);
        })
      );
      return await Promise.any(attempts).catch((error: AggregateError) => {
        throw error.errors[0];
      });
    },
  };
}

/** Forwards Bun's callbacks to our socket object, which Bun stores in `data`. */
const CALLBACKS = {
  // A Buffer would share its memory with its slices.
  binaryType: "uint8array" as const,
  data: (bun: Bun.Socket<BunSocket>, chunk: Uint8Array) => bun.data.onData(chunk),
  drain: (bun: Bun.Socket<BunSocket>) => bun.data.onDrain(),
  // `data` is undefined if `dial` has closed a connection that it no longer needs.
  close: (bun: Bun.Socket<BunSocket>, error?: Error) => bun.data?.onClosed(error ?? null),
  error: (bun: Bun.Socket<BunSocket>, error: Error) => bun.data?.onError(error),
};

class BunSocket implements Socket {
  readonly id: number;
  readonly remote: Address;
  readonly local: Address;
  readonly #bun: Bun.Socket<BunSocket>;
  readonly #relief: MemoryRelief | null;
  readonly #limits: SocketLimits;
  #handler: SocketHandler | null = null;
  #error: Error | null = null;
  #closed = false;

  constructor(id: number, bun: Bun.Socket<BunSocket>, relief: MemoryRelief | null, limits: SocketLimits) {
    this.id = id;
    this.#limits = limits;
    this.#bun = bun;
    this.#relief = relief;
    this.remote = { host: plainIp(bun.remoteAddress), port: bun.remotePort };
    this.local = { host: plainIp(bun.localAddress), port: bun.localPort };
  }

  open(accept: Accept): void {
    this.#handler = accept(this);
    if (this.#closed) this.#handler.onClose(null);
  }

  write(bytes: Uint8Array): number {
    if (this.#closed) return -1;
    const taken = this.#bun.write(bytes);
    // The peer has disconnected. Bun does not report this for a paused socket, so close the socket now.
    if (taken < 0) this.destroy();
    return taken;
  }

  pause(): void {
    if (!this.#closed) this.#bun.pause();
  }

  resume(): void {
    if (!this.#closed) this.#bun.resume();
  }

  limitBuffers(bytes: number): void {
    if (!this.#closed) this.#limits.limitBuffers((this.#bun as { readonly fd?: number }).fd, bytes);
  }

  end(): void {
    if (!this.#closed) this.#bun.end();
  }

  destroy(): void {
    if (!this.#closed) this.#bun.terminate();
  }

  onData(chunk: Uint8Array): void {
    const { buffer, length } = chunk;
    this.#handler?.onData(chunk);
    if (length >= FREED_BYTES_MIN && buffer instanceof ArrayBuffer) buffer.transfer(0);
    this.#relief?.received(length);
  }

  onDrain(): void {
    this.#handler?.onDrain();
  }

  onError(error: Error): void {
    this.#error ??= error;
    this.destroy();
  }

  onClosed(error: Error | null): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#handler?.onClose(this.#error ?? error);
  }
}
