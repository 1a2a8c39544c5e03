/**
 * The interface to the machine: clocks, timers, randomness, disk, network and CPU jobs. Other modules access the machine only through an
 * `Io`. Implementations: `lib/io/real` (Bun and Node), `lib/io/memory` (in-memory disk) and the simulator.
 *
 * Every call that can wait takes a `Deadline`. It rejects with `IoFailed` if the operation failed, and with `DeadlineExceeded` if the
 * outcome is unknown. An operation can keep running after its deadline, and the caller must not change its buffer until it ends.
 */
import type { Deadline, Deadlines } from "./deadline.ts";
import type { ObjectStore, ObjectStoreOptions } from "./objects/types.ts";
import type { TlsClient, TlsServer, TlsSession, TlsSupport } from "./tls/types.ts";
import type { Clock, Timers } from "./time.ts";

export type { Clock, Timer, Timers } from "./time.ts";

export interface Io {
  readonly clock: Clock;
  readonly timers: Timers;
  /** Returns a random generator for one purpose, for example `"election"`. The simulator gives each purpose its own sequence. */
  random(stream: string): Random;
  readonly disk: Disk;
  readonly net: Net;
  readonly cpu: Cpu;
  /** Opens an object store, without sending a request. @throws {IoFailed} if the options or the environment are invalid. */
  openObjectStore(options: ObjectStoreOptions): Promise<ObjectStore>;
  readonly deadlines: Deadlines;
  /** The memory limit of the container, or else the memory of the machine. Absent if unknown. */
  readonly memoryBytes?: number;
  /**
   * Reports that the node cannot continue safely, for example after a failed fsync. Stops the node. If the process runs only this broker,
   * the process exits.
   */
  fatal(exitCode: number, why: string): void;
  /**
   * Calls `freeMemory` whenever the process becomes idle after load, for as long as it runs. Absent if the process runs more than this
   * broker.
   */
  onIdle?(freeMemory: () => void): void;
  /** Marks a branch for the coverage report of the simulator. Does nothing in production. */
  coveragePoint(name: string): void;
}

export interface Random {
  /** Returns a random number from 0 to below 1. */
  float(): number;
  /** Returns random bytes. Cryptographically secure in the real implementation. */
  bytes(length: number): Uint8Array;
}

// ── disk ──────────────────────────────────────────────────────────────────────────────────────────────────────────────

export interface OpenOptions {
  /**
   * How to open the file:
   * - `read`: an existing file, for reading.
   * - `write`: an existing file, for reading and writing.
   * - `create`: like `write`, but creates the file if it is missing.
   * - `exclusive`: creates the file, and fails if it exists.
   */
  readonly mode: "read" | "write" | "create" | "exclusive";
  /** Makes each write durable before it returns (O_DSYNC). A separate sync is then not needed. */
  readonly durableWrites?: boolean;
}

export interface WriteOptions {
  /**
   * Whether to bypass the page cache (direct I/O) where the system supports it. Meant for large writes that will not be read soon. The
   * write still needs a sync, and must not run concurrently with another write to the file.
   */
  readonly bypassCache?: boolean;
}

export interface DirectoryEntry {
  readonly name: string;
  readonly kind: "file" | "directory";
}

/**
 * Access to the file system. Paths are absolute or relative to the working directory. Callers must build paths from ids and fixed names,
 * never from user input.
 */
export interface Disk {
  open(path: string, options: OpenOptions, deadline: Deadline): Promise<DiskFile>;
  /** Returns the entries in order of name. Rejects with `IoFailed` code `ENOENT` if the directory is missing. */
  list(path: string, deadline: Deadline): Promise<readonly DirectoryEntry[]>;
  /** Creates the directory and missing parents. Does nothing if the directory already exists. */
  makeDirectory(path: string, deadline: Deadline): Promise<void>;
  /** Renames atomically within a file system. The new name is durable only after `syncDirectory` of the parent. */
  rename(from: string, to: string, deadline: Deadline): Promise<void>;
  removeFile(path: string, deadline: Deadline): Promise<void>;
  /** Removes the directory with its content. Does nothing if the directory does not exist. */
  removeDirectory(path: string, deadline: Deadline): Promise<void>;
  syncDirectory(path: string, deadline: Deadline): Promise<void>;
  space(path: string, deadline: Deadline): Promise<{ readonly totalBytes: number; readonly freeBytes: number }>;
  /**
   * Locks a file exclusively. The system releases the lock if the process dies.
   * @throws {IoFailed} with code `EWOULDBLOCK` if another process, or another node in this process, has the lock.
   */
  lock(path: string, deadline: Deadline): Promise<{ release(): void }>;
}

export interface DiskFile {
  readonly path: string;
  /** Writes the chunks one after another, starting at `offset`. */
  write(chunks: readonly Uint8Array[], offset: number, deadline: Deadline, options?: WriteOptions): Promise<void>;
  /**
   * Makes earlier writes durable with fdatasync. After an error or a passed deadline, the caller must never write or sync this file again
   * (HAZARDS W1, W2).
   */
  sync(deadline: Deadline): Promise<void>;
  /** Reads up to `into.length` bytes. Resolves to the number of bytes, 0 at the end of the file. */
  read(into: Uint8Array, offset: number, deadline: Deadline): Promise<number>;
  size(deadline: Deadline): Promise<number>;
  truncate(size: number, deadline: Deadline): Promise<void>;
  close(deadline: Deadline): Promise<void>;
}

// ── network ───────────────────────────────────────────────────────────────────────────────────────────────────────────

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface Socket {
  /** Unique id within the process. Newer connections have higher ids. */
  readonly id: number;
  readonly remote: Address;
  readonly local: Address;
  /** Set when the TLS handshake is complete, which is before the first `onData`. Absent without TLS. */
  readonly tls?: TlsSession;
  /** Unsent and undelivered bytes in the memory of this process. Absent if only the kernel has buffers. */
  readonly bufferedBytes?: number;
  /**
   * Sends bytes. Returns how many bytes the socket has accepted, or -1 if the connection is closed. The caller must write the remaining
   * bytes again after `onDrain`.
   */
  write(bytes: Uint8Array): number;
  /** Stops reading, so that the client has to wait. `onData` may be called once more with bytes that have already arrived. */
  pause(): void;
  resume(): void;
  /** Limits the send buffer and the receive buffer of the socket, where the system allows it. Infinity lets the system choose. */
  limitBuffers?(bytes: number): void;
  /** Closes the connection after all bytes that `write` has accepted are sent. */
  end(): void;
  /** Closes the connection at once and drops unsent bytes. */
  destroy(): void;
}

/** Callbacks of one connection. They are never nested: the next callback starts only after the previous one has returned. */
export interface SocketHandler {
  /** `chunk` is valid only during the call. Copy it to keep it longer. */
  onData(chunk: Uint8Array): void;
  onDrain(): void;
  /** Called exactly once, whichever side closed the connection. */
  onClose(error: Error | null): void;
}

export interface Listener {
  readonly address: Address;
  /** Stops accepting connections. Open connections stay open. */
  close(): void;
}

export interface Net {
  /** Maximum number of open sockets, if the system reports it. Files share the same limit. */
  readonly socketsMax?: number;
  /**
   * Addresses of this machine's default gateways, if known. Inside a container, connections from the host appear to come from a gateway.
   */
  readonly gateways?: readonly string[];
  /** Absent if this network has no TLS. Its functions then refuse the parameter `tls`. */
  readonly tls?: TlsSupport;
  /**
   * Accepts connections on an address. Port 0 chooses a free port. @throws {IoFailed} with code `EADDRINUSE`, `EACCES` or `EADDRNOTAVAIL`.
   * With TLS, `accept` is called before the handshake, so that the caller can count the connection and limit its time. If the
   * handshake fails, `onClose` gets an `IoFailed` with code `ETLS`.
   */
  listen(address: Address, accept: (socket: Socket) => SocketHandler, deadline: Deadline, tls?: TlsServer): Promise<Listener>;
  /** With TLS, `open` is called after the handshake. @throws {IoFailed} with code `ETLS` and the reason if the handshake fails. */
  dial(address: Address, open: (socket: Socket) => SocketHandler, deadline: Deadline, tls?: TlsClient): Promise<Socket>;
  /** Serves HTTP/1.1 for the admin API. `serve` is a Fetch API handler. */
  listenHttp(address: Address, serve: HttpHandler, deadline: Deadline, tls?: TlsServer, limits?: HttpLimits): Promise<Listener>;
  /**
   * Sends an HTTP request, or reads a `file:` URL, and resolves when the whole response has arrived. Follows no redirects.
   * @throws {IoFailed} also if the response is larger than 1 MiB.
   */
  fetch(request: Request, deadline: Deadline): Promise<Response>;
}

/** Above a limit, the client address that uses most loses the connection that has made no progress for the longest time. */
export interface HttpLimits {
  /** Includes connections whose TLS handshake is unfinished. */
  readonly connectionsMax: number;
  /** For received bytes that no handler has read yet, and for responses that their clients have not read yet. */
  readonly bufferedBytesMax: number;
}

/** @param closed aborted when the connection has ended. */
export type HttpHandler = (
  request: Request,
  remote: Address | null,
  tls?: TlsSession,
  closed?: AbortSignal,
) => Response | Promise<Response>;

// ── CPU jobs ──────────────────────────────────────────────────────────────────────────────────────────────────────────

/** Runs CPU-intensive jobs, at most two at a time. The others wait in order (HAZARDS N5). */
export interface Cpu {
  /** Runs `job` after the jobs that are already waiting. The job can be asynchronous, for example a zlib call on the thread pool. */
  run<T>(job: () => T | Promise<T>, deadline: Deadline): Promise<T>;
}
