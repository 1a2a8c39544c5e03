/**
 * One direction of a connection. Bytes arrive in order. If the connection breaks, bytes at the end may be missing, but never in the middle.
 * If the receiving process has ended, the sender gets a reset, as from a real operating system.
 */
import type { Draws } from "../random.ts";
import { INSTANT_MS, type Owner, type ScheduledEvent, type World } from "../world.ts";
import type { Host } from "./host.ts";
import type { Link, Transfer } from "./link.ts";
import { CHUNK_BYTES_MAX, type NetworkOptions } from "./options.ts";

/** The end of the connection that sends the bytes of this stream. */
export interface Sender {
  readonly owner: Owner;
  /** Called when the connection may accept more bytes again. */
  onWritable(): void;
  onReset(code: string): void;
}

/** The end of the connection that receives the bytes of this stream. */
export interface Receiver {
  readonly owner: Owner;
  /** Passes received bytes to the socket. Returns false if the socket is paused. The socket calls `wake` when it continues to read. */
  onArrival(bytes: Uint8Array): boolean;
  onFin(): boolean;
  onReset(code: string): void;
  /** Starts the keepalive timeout. Called when the peer is gone and no FIN or reset will arrive. */
  keepAlive(): void;
}

interface Packet {
  readonly bytes: Uint8Array;
  arrivesAt: number;
}

export class Stream implements Transfer {
  readonly link: Link;
  readonly #world: World;
  readonly #options: NetworkOptions;
  readonly #draws: Draws;
  readonly #back: Link;
  readonly #target: Host;
  readonly #windowBytes: number;
  readonly #sender: Sender;
  readonly #receiver: Receiver;
  #queue: Packet[] = [];
  /** Number of bytes in the queue that the receiver has not read yet. */
  #unread = 0;
  #lastArrival = 0;
  #hasFin = false;
  #event: ScheduledEvent | null = null;
  /** True while the sender waits because the TCP window is full. */
  #isBlocked = false;
  /** True if the receiving socket is closed. The system answers arriving data with a reset. */
  #isReaderGone = false;
  /** True if a firewall or router on the way has dropped the connection. All data is then lost silently. */
  #isBlackholed = false;
  /** True if some sent data was lost. Later data must be lost, too, because it would arrive after a gap. */
  #isTruncated = false;
  #isDone = false;

  constructor(world: World, link: Link, back: Link, target: Host, options: NetworkOptions, sender: Sender, receiver: Receiver) {
    this.#world = world;
    this.link = link;
    this.#back = back;
    this.#target = target;
    this.#options = options;
    this.#sender = sender;
    this.#receiver = receiver;
    this.#draws = link.connectionDraws();
    this.#windowBytes = Math.floor(this.#draws.skewed(options.windowBytesMin, options.windowBytesMax));
    link.add(this);
  }

  /** Number of bytes that were written but that the peer has not read yet. */
  get unreadBytes(): number {
    return this.#unread;
  }

  /**
   * Accepts as many bytes as the TCP window allows, and returns their number. The sender gets a call of `onWritable` when it can write the
   * rest.
   */
  accept(bytes: Uint8Array): number {
    const room = Math.max(0, this.#windowBytes - this.#unread);
    let taken = Math.min(room, bytes.length);
    if (taken > 0 && this.#draws.chance(this.#options.shortWriteShare)) taken = 1 + this.#draws.below(taken);
    if (taken < bytes.length) this.#block(taken < room);
    if (this.#isTruncated) return taken;
    for (let at = 0; at < taken;) {
      // `slice` would not copy a `Buffer`, and the delivery overwrites the piece.
      const piece = new Uint8Array(bytes.subarray(at, at + Math.min(taken - at, this.link.pieceBytesMax)));
      at += piece.length;
      this.#lastArrival = Math.max(this.#lastArrival, this.link.arrivalAt(piece.length, this.#draws));
      this.#queue.push({ bytes: piece, arrivesAt: this.#lastArrival });
    }
    this.#unread += taken;
    this.#schedule();
    return taken;
  }

  /** Sends the end of the stream (FIN) after all accepted bytes. */
  finish(): void {
    if (this.#hasFin || this.#isDone || this.#isTruncated) return;
    this.#hasFin = true;
    this.#lastArrival = Math.max(this.#lastArrival, this.#world.now + this.link.delayMs(this.#draws));
    this.#schedule();
  }

  /** Called when the receiving socket has closed. Bytes on the way still arrive at its machine, and cause a reset. */
  stopReading(): void {
    if (this.#isReaderGone) return;
    this.#isReaderGone = true;
    this.#unschedule();
    this.#schedule();
  }

  /**
   * Sends a TCP reset from the sender to the receiver. If the network is cut, the reset is lost, and the receiver's side stays open until
   * its keepalive timeout.
   */
  abort(): void {
    this.truncate();
    this.blackhole();
    this.#world.after(this.link.delayMs(this.#draws), "net.reset", this.#receiver.owner, () => {
      if (this.link.isCut) this.#receiver.keepAlive();
      else this.#receiver.onReset("ECONNRESET");
    });
  }

  /**
   * Drops a random number of the most recently sent packets still in transit. Called when the sender loses power or its connection is
   * reset.
   */
  truncate(): void {
    this.#isTruncated = true;
    const kept = this.#draws.below(this.#queue.length + 1);
    // The end of the stream (FIN) is lost, too. Otherwise the receiver would consider the shortened data complete.
    if (kept < this.#queue.length) this.#hasFin = false;
    for (const { bytes } of this.#queue.splice(kept)) this.#unread -= bytes.length;
  }

  /** From now on, all data is lost without an error, as behind a firewall that drops packets. */
  blackhole(): void {
    this.#isBlackholed = true;
    this.#unschedule();
    this.link.remove(this);
  }

  /** Ends the stream and discards all its data. */
  drop(): void {
    this.#isDone = true;
    this.#unschedule();
    this.#queue = [];
    this.link.remove(this);
  }

  /** Continues delivery after a pause of the reader. */
  wake(): void {
    this.#schedule();
  }

  /** Whether data has arrived that the receiver has not read. */
  get hasArrived(): boolean {
    const head = this.#queue[0];
    return head !== undefined && head.arrivesAt <= this.#world.now;
  }

  retry(afterMs: number): void {
    this.#unschedule();
    this.#schedule(afterMs);
  }

  speedUp(): void {
    for (const packet of this.#queue) packet.arrivesAt = Math.min(packet.arrivesAt, this.#world.now + this.link.delayMs(this.#draws));
    this.#lastArrival = this.#world.now;
    for (const packet of this.#queue) this.#lastArrival = packet.arrivesAt = Math.max(packet.arrivesAt, this.#lastArrival);
    if (this.#event === null) return;
    this.#unschedule();
    this.#schedule();
  }

  /** Called when the receiver's machine powers up again. Retransmits the pending data, which triggers a TCP reset. */
  onPowerUp(): void {
    this.retry(this.#draws.between(0, 1000));
  }

  #schedule(atLeastMs = 0): void {
    if (this.#event !== null || this.#isBlackholed || this.#isDone) return;
    const head = this.#queue[0];
    if (head === undefined && !this.#hasFin) return;
    const delay = Math.max(atLeastMs, (head?.arrivesAt ?? this.#lastArrival) - this.#world.now);
    if (this.#isReaderGone) this.#event = this.#world.after(delay, "net.undeliverable", null, () => this.#answerWithReset());
    else this.#event = this.#world.after(delay, "net.arrival", this.#receiver.owner, () => this.#arrive());
  }

  #unschedule(): void {
    if (this.#event !== null) this.#event.cancelled = true;
    this.#event = null;
  }

  #arrive(): void {
    this.#event = null;
    if (this.link.drops(this.#queue[0]?.bytes.length ?? 0)) return this.link.stall(this);
    if (this.#queue.length === 0) {
      if (this.#hasFin && this.#receiver.onFin()) this.drop();
      return;
    }
    const chunk = this.#nextChunk();
    if (!this.#receiver.onArrival(chunk)) return;
    this.#world.trace.add("net.data", this.#world.now, this.#receiver.owner.id, checksum(chunk));
    this.#removeSent(chunk.length);
    // Real systems reuse the buffer of received data. Overwriting it reveals code that still uses the buffer after the call.
    chunk.fill(0xdb);
    this.#schedule();
  }

  /**
   * Returns the bytes that the receiver gets next: one packet, several joined packets or a part of one. They stay in the queue until the
   * receiver accepts them.
   */
  #nextChunk(): Uint8Array {
    const queue = this.#queue;
    const { now } = this.#world;
    let bytes = queue[0]!.bytes;
    while (queue.length > 1 && queue[1]!.arrivesAt <= now + INSTANT_MS && this.#draws.chance(this.#options.joinShare)) {
      const next = queue[1]!;
      if (bytes.length + next.bytes.length > CHUNK_BYTES_MAX) break;
      const joined = new Uint8Array(bytes.length + next.bytes.length);
      joined.set(bytes);
      joined.set(next.bytes, bytes.length);
      bytes = joined;
      queue.splice(0, 2, { bytes, arrivesAt: next.arrivesAt });
    }
    if (bytes.length > 1 && this.#draws.chance(this.#options.cutShare)) {
      const first = this.#draws.chance(0.5)
        ? 1 + this.#draws.below(Math.min(8, bytes.length - 1))
        : 1 + this.#draws.below(bytes.length - 1);
      queue.splice(0, 1, { bytes: bytes.slice(0, first), arrivesAt: now }, { bytes: bytes.slice(first), arrivesAt: now });
    }
    return queue[0]!.bytes;
  }

  #removeSent(length: number): void {
    if (this.#isDone) return;
    this.#queue.shift();
    this.#unread -= length;
    if (this.#isBlocked) this.#notifySender(this.#back.delayMs(this.#draws));
  }

  #block(soon: boolean): void {
    if (this.#isBlocked) return;
    this.#isBlocked = true;
    if (soon) this.#notifySender(this.#draws.between(0, 1));
  }

  #notifySender(afterMs: number): void {
    this.#isBlocked = false;
    this.#world.after(afterMs, "net.drain", this.#sender.owner, () => {
      if (this.#back.isCut) {
        this.#back.stall({ retry: (ms) => this.#notifySender(ms), speedUp() {} });
      } else this.#sender.onWritable();
    });
  }

  /**
   * Sends a TCP reset to the sender, because data has arrived for a closed socket. If the receiver's machine is off, waits until it has
   * power again.
   */
  #answerWithReset(): void {
    this.#event = null;
    if (this.link.isCut) return this.link.stall(this);
    if (!this.#target.hasPower) return this.#target.whenPowered(this);
    if (this.#queue.length === 0 || !this.#sender.owner.alive) return this.drop();
    this.#event = this.#world.after(this.#back.delayMs(this.#draws), "net.reset", this.#sender.owner, () => {
      this.#event = null;
      if (this.#back.isCut) return this.#back.stall(this);
      this.drop();
      this.#sender.onReset("ECONNRESET");
    });
  }
}

/** Returns a checksum of received bytes for the trace. Reads at most 2,048 bytes of an array, to save time. */
function checksum(bytes: Uint8Array): number {
  let sum = bytes.length;
  const step = bytes.length <= 1024 ? 1 : bytes.length >> 10;
  for (let at = 0; at < bytes.length; at += step) sum = Math.imul(sum, 31) + bytes[at]! | 0;
  return sum;
}
