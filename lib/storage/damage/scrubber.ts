/**
 * Reads all segments and indexes of a node at a limited rate, so that damage is found while other replicas still have the records.
 * Between two passes, it needs one timer and nothing else.
 */
import { Closed, DeadlineExceeded, type Io, IoFailed, type Timer } from "../../io/mod.ts";
import type { StoredLog } from "../log/partition_log.ts";
import type { Segment } from "../log/segments/segment.ts";
import type { StorageSettings } from "../settings.ts";

/** Maximum delay between the start of the node and the first pass. Otherwise a node that restarts every day would never check its data. */
const FIRST_PASS_MS = 600_000;
/** Cost of opening the files of a segment, in bytes. Limits the rate at which thousands of small logs are checked. */
const SEGMENT_BYTES = 16 * 1024;
/** Shorter pauses are combined, because the timers are not exact enough for them. */
const PAUSE_MS_MIN = 20;

export class Scrubber {
  /** Number of bytes that were checked since the start. */
  scrubbedBytes = 0;
  readonly #io: Io;
  readonly #settings: Pick<StorageSettings, "scrubBytesPerSecond" | "scrubIntervalMs" | "log">;
  readonly #logs: () => Iterable<StoredLog>;
  #timer: Timer | null = null;
  #endPause: (() => void) | null = null;
  #pauseMs = 0;
  #running: Promise<void> | null = null;
  #isStopped = false;

  constructor(io: Io, settings: StorageSettings, logs: () => Iterable<StoredLog>) {
    this.#io = io;
    this.#settings = settings;
    this.#logs = logs;
  }

  start(): void {
    if (this.#settings.scrubBytesPerSecond > 0) this.#schedule(Math.min(FIRST_PASS_MS, this.#settings.scrubIntervalMs));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#endPause?.();
    await this.#running;
  }

  #schedule(afterMs: number): void {
    if (this.#isStopped) return;
    this.#timer = this.#io.timers.after(afterMs, () => {
      this.#running = this.#pass().then(() => this.#schedule(this.#settings.scrubIntervalMs));
    }, false);
  }

  async #pass(): Promise<void> {
    const segments = [...this.#logs()].flatMap((log) => log.segments.filter(({ made }) => made).map((segment) => ({ log, segment })));
    // Begin at a random segment, because the node may restart before a pass is complete.
    const first = Math.floor(this.#io.random("scrubber").float() * segments.length);
    for (const { log, segment } of [...segments.slice(first), ...segments.slice(0, first)]) {
      try {
        await this.#pause(SEGMENT_BYTES);
        await log.unlessClosed(() => this.#scrub(log, segment));
      } catch (error) {
        if (error instanceof Closed) return;
        if (!(error instanceof IoFailed || error instanceof DeadlineExceeded)) throw error;
        const { topicId, partition } = log;
        this.#settings.log("warn", "Cannot check a segment. The next pass tries again", { topicId, partition, cause: error.message });
      }
    }
  }

  async #scrub(log: StoredLog, segment: Segment): Promise<void> {
    await log.checkFiles(segment);
    if (!log.segments.includes(segment)) return;
    const pause = (byteLength: number) => {
      this.scrubbedBytes += byteLength;
      return this.#pause(byteLength);
    };
    await log.damage.check(Math.max(segment.base, log.logStartOffset), log.boundsOf(segment).end, { pause });
  }

  /** Waits as long as the rate requires for these bytes. @throws {Closed} if the scrubber is stopped. */
  async #pause(byteLength: number): Promise<void> {
    this.#pauseMs += 1000 * byteLength / this.#settings.scrubBytesPerSecond;
    if (this.#pauseMs >= PAUSE_MS_MIN && !this.#isStopped) {
      await new Promise<void>((resolve) => this.#timer = this.#io.timers.after(this.#pauseMs, this.#endPause = resolve, false));
      this.#pauseMs = 0;
    }
    if (this.#isStopped) throw new Closed("storage");
  }
}
