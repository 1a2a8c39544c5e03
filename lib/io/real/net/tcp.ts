/** The TCP interface that `net.ts` uses. `tcp_bun.ts` implements it for Bun, and `tcp_node.ts` for Node.js and Deno. */
import type { Duplex } from "node:stream";
import { IoFailed } from "../../errors.ts";
import type { Address, Listener, Socket, SocketHandler } from "../../io.ts";
import type { TlsSession } from "../../tls/types.ts";

/** Creates the handler of a new connection. */
export type Accept = (socket: Socket) => SocketHandler;

export interface Tcp {
  /** Calls `accept` for each new connection to an address. @throws {IoFailed} if the address cannot be used. */
  listen(address: Address, accept: Accept): Promise<Listener>;
  /** Connects to an address, then calls `accept`. Drops the connection instead if `isAbandoned` returns true. @throws {IoFailed} */
  dial(address: Address, accept: Accept, isAbandoned: () => boolean): Promise<Socket>;
}

/** A connection after its TLS handshake. */
export interface Secured {
  readonly stream: Duplex;
  /** Absent for a connection without TLS (`TlsServer.allowsPlaintext`). */
  readonly session?: TlsSession;
  /** Starts or stops reading from the network, where pausing the stream is not enough. */
  setReading(isReading: boolean): void;
  /** Explains an error of the TLS layer. */
  reasonOf(error: Error): string;
}

/** Interval of TCP keep-alive, which detects peers that disappeared without closing the connection (HAZARDS N1). */
export const KEEP_ALIVE_MS = 60_000;
/**
 * On Bun, received chunks of at least this size are freed right after use, without waiting for the garbage collector. This lets the
 * next chunk reuse the memory, which is faster than getting new memory from the kernel.
 */
export const FREED_BYTES_MIN = 16 * 1024;

/** Returns whether the host is an IP address. Does not use `isIP` from `node:net`, because loading that module adds 10 ms to startup. */
export const isIpAddress = (host: string): boolean => host.includes(":") || /^\d+(?:\.\d+){3}$/.test(host);

/** Converts an IPv4 address in IPv6 notation (`::ffff:10.0.0.1`) to its usual form. */
export function plainIp(ip: string | undefined): string {
  return (ip ?? "").replace(/^::ffff:(?=\d+\.)/, "");
}

export const tlsFailed = (op: string, { host, port }: Address, reason: string): IoFailed =>
  new IoFailed(op, `${host}:${port}`, "ETLS", { reason });

export function failed(op: string, address: Address, error: unknown): IoFailed {
  // Bun reports errors of host names as DNS_ENOTFOUND, and Node.js as ENOTFOUND.
  const code = error instanceof Error && "code" in error ? String(error.code).replace(/^DNS_/, "") : "EIO";
  return new IoFailed(op, `${address.host}:${address.port}`, code, { cause: error });
}
