/**
 * One direction of the network between two machines. Decides how long packets take, and stops them during a network cut. All connections
 * between the machines share it.
 */
import { Draws } from "../random.ts";
import type { World } from "../world.ts";
import { CHUNK_BYTES_MAX, type NetworkOptions, RETRANSMIT_MS, RETRANSMIT_MS_MAX } from "./options.ts";

/** Data that is on its way over a link. */
export interface Transfer {
  /** Called when a network cut has ended. @param afterMs time until TCP sends the data again. */
  retry(afterMs: number): void;
  /** Called when a bandwidth limit has ended. Packets that the limit has delayed then arrive earlier. */
  speedUp(): void;
}

interface Cut {
  readonly since: number;
  /** Size of the largest packet that still passes, or -1. */
  readonly passingBytes: number;
}

/** Maximum time to transmit one packet. Slow links use smaller packets to stay within it. */
const PIECE_MS = 5;
const PIECE_BYTES_MIN = 64;

export class Link {
  readonly name: string;
  readonly draws: Draws;
  readonly #world: World;
  readonly #options: NetworkOptions;
  readonly #baseMs: number;
  /** The network cuts that have not ended yet. */
  readonly #cuts = new Set<Cut>();
  readonly #stalled = new Set<Transfer>();
  readonly #transfers = new Set<Transfer>();
  #bytesPerMs: number;
  #throttles = 0;
  /** The latest additional delay, until it ends. */
  #slowdown: { readonly delayMs: number } | null = null;
  /** Virtual time at which the link will finish sending the packets queued so far. */
  #busyUntil = 0;
  #connections = 0;

  constructor(world: World, from: string, to: string, options: NetworkOptions) {
    this.name = `${from}>${to}`;
    this.#world = world;
    this.#options = options;
    this.draws = world.draws(`net/${this.name}`);
    this.#baseMs = from === to ? 0.01 : this.draws.skewed(options.delayMsMin, options.delayMsMax);
    this.#bytesPerMs = options.bytesPerMs;
  }

  /** Returns a separate source of random numbers for a new connection, so that connections do not influence each other. */
  connectionDraws(): Draws {
    return new Draws(this.#world.seed, `net/${this.name}#${++this.#connections}`);
  }

  get isCut(): boolean {
    return this.drops(0);
  }

  drops(bytes: number): boolean {
    return this.#cuts.size > 0 && this.#cuts.values().some(({ passingBytes }) => bytes > passingBytes);
  }

  /** Maximum packet size in bytes. It shrinks with the bandwidth, so that one packet never occupies the link for long. */
  get pieceBytesMax(): number {
    return Math.max(PIECE_BYTES_MIN, Math.min(CHUNK_BYTES_MAX, Math.floor(this.#bytesPerMs * PIECE_MS)));
  }

  add(transfer: Transfer): void {
    this.#transfers.add(transfer);
  }
  remove(transfer: Transfer): void {
    this.#transfers.delete(transfer);
    this.#stalled.delete(transfer);
  }

  /** Returns a random delay for one packet. Does not include the time that the packet waits behind earlier packets. */
  delayMs(draws: Draws): number {
    const ms = this.#baseMs * (1 + draws.float() * this.#options.jitter) + (this.#slowdown?.delayMs ?? 0);
    return draws.chance(this.#options.lossShare) ? ms + draws.skewed(RETRANSMIT_MS, RETRANSMIT_MS_MAX) : ms;
  }

  /** Reserves the time to send a packet of `bytes` bytes after all earlier packets. Returns its arrival time. */
  arrivalAt(bytes: number, draws: Draws): number {
    this.#busyUntil = Math.max(this.#busyUntil, this.#world.now) + bytes / this.#bytesPerMs;
    return this.#busyUntil + this.delayMs(draws);
  }

  cut(forMs: number, passingBytes = -1): void {
    const cut = { since: this.#world.now, passingBytes };
    this.#cuts.add(cut);
    this.#world.after(forMs, "net.mended", null, () => this.#endCut(cut));
  }

  throttle(bytesPerMs: number, forMs: number): void {
    this.#throttles++;
    this.#bytesPerMs = Math.min(this.#bytesPerMs, bytesPerMs);
    this.#world.after(forMs, "net.unthrottled", null, () => {
      if (this.#throttles > 0 && --this.#throttles === 0) this.#speedUp();
    });
  }

  slowDown(delayMs: number, forMs: number): void {
    const slowdown = this.#slowdown = { delayMs };
    this.#world.after(forMs, "net.fast", null, () => {
      if (this.#slowdown === slowdown) this.#slowdown = null;
    });
  }

  heal(): void {
    this.#slowdown = null;
    for (const cut of [...this.#cuts]) this.#endCut(cut);
    if (this.#throttles > 0) this.#speedUp();
    this.#throttles = 0;
  }

  /** Holds back a transfer during a network cut. Calls `stalled.retry` when the network is healed. */
  stall(stalled: Transfer): void {
    this.#stalled.add(stalled);
  }

  #speedUp(): void {
    this.#bytesPerMs = this.#options.bytesPerMs;
    this.#busyUntil = Math.min(this.#busyUntil, this.#world.now);
    for (const transfer of this.#transfers) transfer.speedUp();
  }

  #endCut(cut: Cut): void {
    if (!this.#cuts.delete(cut) || this.isCut) return;
    const lastedMs = this.#world.now - cut.since;
    const stalled = [...this.#stalled];
    this.#stalled.clear();
    // TCP doubles the time between its attempts. So after a cut of one second, the next attempt comes within one more second.
    for (const each of stalled) each.retry(this.draws.between(0, Math.min(Math.max(RETRANSMIT_MS, lastedMs), RETRANSMIT_MS_MAX)));
  }
}
