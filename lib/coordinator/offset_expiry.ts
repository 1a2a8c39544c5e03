/** Periodically deletes expired offsets and abandoned groups, a few shards per event-loop turn. Source: KIP-211. */
import type { Io, Timer } from "../io/mod.ts";
import type { GroupHost } from "./group_shard.ts";

/** Number of groups and offsets that one turn checks. A turn exceeds this limit by at most the contents of one shard. */
const CHECKS_PER_TURN = 5_000;

export class OffsetExpiry {
  readonly #io: Io;
  readonly #intervalMs: () => number;
  readonly #hosts: () => readonly GroupHost[];
  #timer: Timer;
  #isStopped = false;

  constructor(io: Io, intervalMs: () => number, hosts: () => readonly GroupHost[]) {
    this.#io = io;
    this.#intervalMs = intervalMs;
    this.#hosts = hosts;
    this.#timer = this.#runLater();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer.cancel();
  }

  #runLater(): Timer {
    return this.#io.timers.after(this.#intervalMs(), () => this.#run(this.#hosts()));
  }

  #run(hosts: readonly GroupHost[]): void {
    if (this.#isStopped) return;
    let checks = 0;
    for (const [index, host] of hosts.entries()) {
      if (checks >= CHECKS_PER_TURN) return this.#io.timers.soon(() => this.#run(hosts.slice(index)));
      checks += host.shard.groups.groupCount + host.shard.groups.offsetCount;
      host.submit({ kind: "cleanUp" });
    }
    this.#timer = this.#runLater();
  }
}
