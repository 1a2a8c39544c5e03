/**
 * The network of a `Process`. The nodes reach each other under host names that exist only here. Their real ports are therefore free to
 * change, and no port must be known before the start.
 */
import { type Address, type HttpHandler, IoFailed, type Listener, type Net, type Socket, type SocketHandler } from "../../io/mod.ts";
import type { Gate } from "./gate.ts";

export const LOOPBACK = "127.0.0.1";
/** The port that marks an address as one for other nodes. */
export const PEER_PORT = 9093;
export const peerHostOf = (id: number): string => `node-${id}`;
export const peerAddressOf = (id: number): string => `${peerHostOf(id)}:${PEER_PORT}`;

/** Real ports on which the nodes of one cluster listen for each other, by host name. */
export type PeerPorts = Map<string, number>;

type Accept = (socket: Socket) => SocketHandler;

interface Connection {
  readonly socket: Socket;
  isPausedByNode: boolean;
  hasLostData: boolean;
}

export class ProcessNet {
  readonly wrapped: Net;
  readonly #gate: Gate;
  readonly #connections = new Set<Connection>();
  /** Functions that close a listener or end an HTTP request. */
  readonly #closers = new Set<() => void>();
  #isIsolated = false;

  constructor(net: Net, gate: Gate, peerPorts: PeerPorts) {
    this.#gate = gate;
    const listenForPeers: Net["listen"] = async ({ host }, accept, deadline, tls) => {
      const listener = await net.listen({ host: LOOPBACK, port: 0 }, this.#accept(accept, true), deadline, tls);
      if (!gate.isKilled) peerPorts.set(host, listener.address.port);
      const close = () => {
        if (peerPorts.get(host) === listener.address.port) peerPorts.delete(host);
        listener.close();
      };
      return { address: listener.address, close };
    };
    this.wrapped = {
      ...net,
      listen: (address, accept, deadline, tls) =>
        this.#listen(() =>
          isPeer(address) ? listenForPeers(address, accept, deadline, tls) : net.listen(address, this.#accept(accept, false), deadline, tls)
        ),
      listenHttp: (address, serve, ...rest) => this.#listen(() => net.listenHttp(address, this.#serve(serve), ...rest)),
      dial: (address, open, deadline, tls) =>
        gate.call(async () => {
          const port = isPeer(address) ? peerPorts.get(address.host) : address.port;
          if (port === undefined) throw new IoFailed("connect to", address.host, "ECONNREFUSED");
          let opened: Socket;
          const accept = this.#accept(open, isPeer(address), (socket) => opened = socket);
          await net.dial({ host: LOOPBACK, port }, accept, deadline, tls && { serverName: address.host, ...tls });
          return opened!;
        }),
      fetch: (request, deadline) => gate.call(() => net.fetch(request, deadline)),
    };
  }

  /** Drops all data from and to other nodes, or stops doing so. Connections that have lost data then break, because TCP has no gaps. */
  setIsolated(isIsolated: boolean): void {
    this.#isIsolated = isIsolated;
    if (!isIsolated) { for (const { socket, hasLostData } of this.#connections) if (hasLostData) socket.destroy(); }
  }

  /** Stops reading while the node is paused, so that senders wait as they would for a stopped process. */
  followPause(): void {
    for (const connection of this.#connections) this.#setReading(connection);
  }

  closeAll(): void {
    for (const close of this.#closers) close();
    for (const { socket } of this.#connections) socket.destroy();
  }

  #setReading({ socket, isPausedByNode }: Connection): void {
    if (isPausedByNode || this.#gate.isPaused) socket.pause();
    else socket.resume();
  }

  #listen(start: () => Promise<Listener>): Promise<Listener> {
    return this.#gate.call(async () => {
      const listener = await start();
      const close = (): void => void (this.#closers.delete(close) && listener.close());
      this.#closers.add(close);
      if (this.#gate.isKilled) close();
      return { address: listener.address, close };
    });
  }

  /** An HTTP handler cannot break its connection. Requests that a killed node has accepted get the status 503 instead. */
  #serve(serve: HttpHandler): HttpHandler {
    return (...request) => {
      const { promise, resolve, reject } = Promise.withResolvers<Response>();
      const close = () => resolve(new Response("The node was killed\n", { status: 503, headers: { connection: "close" } }));
      this.#closers.add(close);
      if (this.#gate.isKilled) close();
      this.#gate.deliver(() => void this.#gate.call(async () => await serve(...request)).then(resolve, reject));
      return promise.finally(() => this.#closers.delete(close));
    };
  }

  #accept(accept: Accept, isToPeer: boolean, onWrapped?: (socket: Socket) => void): Accept {
    const gate = this.#gate;
    return (socket) => {
      const connection: Connection = { socket, isPausedByNode: false, hasLostData: false };
      const losesData = () => isToPeer && (connection.hasLostData ||= this.#isIsolated);
      const wrapped = this.#wrap(connection, losesData);
      onWrapped?.(wrapped);
      this.#connections.add(connection);
      if (gate.isKilled) socket.destroy();
      if (gate.isPaused) socket.pause();
      let handler: SocketHandler;
      gate.deliver(() => handler = accept(wrapped));
      return {
        onData(chunk) {
          if (losesData()) return;
          const kept = gate.isHolding ? Uint8Array.from(chunk) : chunk;
          gate.deliver(() => handler.onData(kept));
        },
        onDrain: () => gate.deliver(() => handler.onDrain()),
        onClose: (error) => {
          this.#connections.delete(connection);
          gate.deliver(() => handler.onClose(error));
        },
      };
    };
  }

  #wrap(connection: Connection, losesData: () => boolean): Socket {
    const { socket } = connection;
    const setPaused = (isPaused: boolean) => {
      connection.isPausedByNode = isPaused;
      this.#setReading(connection);
    };
    const replaced: Partial<Socket> = {
      write: (bytes) => losesData() ? bytes.length : socket.write(bytes),
      pause: () => setPaused(true),
      resume: () => setPaused(false),
      end: () => socket.end(),
      destroy: () => socket.destroy(),
    };
    // The other properties are read each time, because `tls` is set only after the handshake.
    return new Proxy(socket, { get: (_, name: keyof Socket) => replaced[name] ?? socket[name] });
  }
}

const isPeer = ({ port }: Address): boolean => port === PEER_PORT;
