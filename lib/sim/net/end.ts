/** One end of a simulated connection: the socket of a process. Behaves like the real socket in `lib/io/real/net/net.ts`. */
import type { Address, Socket, SocketHandler } from "../../io/mod.ts";
import type { Draws } from "../random.ts";
import type { Owner, World } from "../world.ts";
import type { Receiver, Sender, Stream } from "./stream.ts";
import { KEEP_ALIVE_MS } from "./options.ts";

/** The error that a socket handler gets if the connection broke. If the connection was closed normally, the handler gets null. */
class ConnectionLost extends Error {
  override readonly name = "ConnectionLost";
  constructor(readonly code: string) {
    super(`Connection lost: ${code}`);
  }
}

/** Share of sockets that get an `onDrain` call although they were never full, as happens with real sockets. */
const SPURIOUS_DRAIN_FRACTION = 0.02;
/** Share of paused sockets that still get one more chunk. This happens with real sockets if the event loop had already read the chunk. */
const LATE_CHUNK_FRACTION = 0.2;

export class End implements Socket, Sender, Receiver {
  readonly id: number;
  readonly host: string;
  readonly local: Address;
  readonly remote: Address;
  readonly owner: Owner;
  readonly #world: World;
  readonly #draws: Draws;
  readonly #onClosed: () => void;
  #in!: Stream;
  #out!: Stream;
  #handler: SocketHandler | null = null;
  #isPaused = false;
  /** True if this paused socket will still deliver one more chunk of received data, as real sockets sometimes do. */
  #hasLateChunk = false;
  #isClosed = false;
  #error: Error | null = null;

  constructor(world: World, id: number, owner: Owner, local: Address, remote: Address, draws: Draws, onClosed: () => void) {
    this.#world = world;
    this.id = id;
    this.owner = owner;
    this.host = local.host;
    this.local = local;
    this.remote = remote;
    this.#draws = draws;
    this.#onClosed = onClosed;
  }

  connect(incoming: Stream, outgoing: Stream): void {
    this.#in = incoming;
    this.#out = outgoing;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Passes the socket to the code that dialed or accepted the connection. Until then the operating system buffers received data. */
  open(accept: (socket: Socket) => SocketHandler): void {
    this.#handler = accept(this);
    if (this.#isClosed) return this.#handler.onClose(this.#error);
    this.#in.wake();
    if (this.#draws.chance(SPURIOUS_DRAIN_FRACTION)) {
      this.#world.after(this.#draws.between(0, 1), "net.drain", this.owner, () => this.onWritable());
    }
  }

  // The process calls the following methods.

  write(bytes: Uint8Array): number {
    return this.#isClosed ? -1 : this.#out.accept(bytes);
  }

  pause(): void {
    if (this.#isClosed || this.#isPaused) return;
    this.#isPaused = true;
    this.#hasLateChunk = this.#in.hasArrived && this.#draws.chance(LATE_CHUNK_FRACTION);
  }

  resume(): void {
    if (this.#isClosed || !this.#isPaused) return;
    this.#isPaused = false;
    this.#in.wake();
  }

  /**
   * Closes the connection. If the process has not read all received data, the peer gets a reset, as on Linux. The peer may then miss the
   * last data that this side has sent.
   */
  end(): void {
    if (this.#isClosed) return;
    if (this.#in.hasArrived) this.#out.abort();
    else this.#out.finish();
    this.#in.stopReading();
    this.#close(null);
  }

  destroy(): void {
    if (this.#isClosed) return;
    this.#out.abort();
    this.#in.stopReading();
    this.#close(null);
  }

  // The network calls the following methods.

  onArrival(bytes: Uint8Array): boolean {
    if (this.#handler === null || (this.#isPaused && !this.#hasLateChunk)) return false;
    this.#hasLateChunk = false;
    this.#handler.onData(bytes);
    return true;
  }

  onFin(): boolean {
    if (this.#handler === null || this.#isPaused) return false;
    this.#out.finish();
    this.#close(null);
    return true;
  }

  onWritable(): void {
    if (!this.#isClosed) this.#handler?.onDrain();
  }

  onReset(code: string): void {
    if (this.#isClosed) return;
    this.#in.drop();
    this.#out.drop();
    this.#close(new ConnectionLost(code));
  }

  /** Ends the connection after the process was killed, as the operating system does. */
  onKilled(): void {
    if (this.#isClosed) return;
    if (this.#in.hasArrived || this.#draws.chance(0.5)) this.#out.abort();
    else this.#out.finish();
    this.#in.stopReading();
    this.#forget();
  }

  /** Ends the connection after a power loss of the machine, without notice to the peer. */
  onPowerLoss(): void {
    if (this.#isClosed) return;
    this.#out.truncate();
    this.#in.stopReading();
    this.#forget();
  }

  /** Ends the connection with a timeout error on this side. The peer gets no notice. */
  onConnectionDropped(): void {
    if (this.#isClosed) return;
    this.#out.blackhole();
    this.#in.stopReading();
    this.#close(new ConnectionLost("ETIMEDOUT"));
  }

  /**
   * Call this when the peer no longer exists or can no longer be reached. The connection then ends with a timeout error after the keepalive
   * timeout.
   */
  keepAlive(): void {
    this.#world.after(KEEP_ALIVE_MS * this.#draws.between(1, 2), "net.keepAlive", this.owner, () => this.onReset("ETIMEDOUT"));
  }

  #close(error: Error | null): void {
    this.#error = error;
    this.#forget();
    this.#handler?.onClose(error);
  }

  #forget(): void {
    this.#isClosed = true;
    this.#onClosed();
  }
}
