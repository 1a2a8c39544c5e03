/**
 * Decides when a connection between nodes sends a ping. Pings on unused connections would cause a large part of an idle node's CPU time,
 * so they are rare. Raft connections always send pings, because they show whether the other node can be reached.
 */
import { RAFT_PURPOSE } from "./handshake.ts";
import type { PeerSettings } from "./settings.ts";

/** Returns the longest time between two pings on a connection, in milliseconds. */
export function longestPingInterval({ pingMs, unusedPingMs }: PeerSettings, purpose: string): number {
  return purpose === RAFT_PURPOSE ? pingMs : unusedPingMs;
}

export class PingSchedule {
  readonly #ticksMax: number;
  #ticksSincePing = 0;

  constructor(settings: PeerSettings, purpose: string) {
    this.#ticksMax = longestPingInterval(settings, purpose) / settings.pingMs;
  }

  /** Makes the next tick send a ping. */
  pingSoon(): void {
    this.#ticksSincePing = this.#ticksMax;
  }

  /** Returns whether to send a ping now. Call this every `pingMs`. @param awaitsResponse whether a request or an earlier ping is pending. */
  tick(awaitsResponse: boolean): boolean {
    if (++this.#ticksSincePing < this.#ticksMax && !awaitsResponse) return false;
    this.#ticksSincePing = 0;
    return true;
  }
}
