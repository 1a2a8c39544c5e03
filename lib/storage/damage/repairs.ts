/**
 * Keeps track of the damaged logs of a node, and repeats their repair until it succeeds (decision 37). On a single node, it only checks
 * suspect records and reports the damage. Uses no timer while all logs are intact.
 */
import { Closed, DeadlineExceeded, type Io, IoFailed, type Timer } from "../../io/mod.ts";
import { isFileDamage } from "../errors.ts";
import type { StoredLog } from "../log/partition_log.ts";
import type { Hole, Segment } from "../log/segments/segment.ts";
import type { Damage, OtherReplicas } from "../types.ts";
import { NotRestored, Restore, type RestoreDependencies } from "./restore.ts";

export interface RepairsDependencies extends Omit<RestoreDependencies, "replicas"> {
  /** Called after an error that may have lost data, such as a failed sync. */
  failed(error: unknown): void;
}

/** Maximum number of logs that are repaired at the same time. The others wait. */
const RUNNING_MAX = 4;
/** The delay between two attempts doubles from the minimum to the maximum. */
const RETRY_MS_MIN = 100;
const RETRY_MS_MAX = 5_000;
/** At the maximum, the delay is also at least this multiple of the duration of the attempt, which may have copied a whole segment. */
const REST_FACTOR = 10;

export class Repairs {
  readonly counts = { found: 0, repaired: 0 };
  /** Null on a single node. */
  replicas: OtherReplicas | null = null;
  readonly #io: Io;
  readonly #dependencies: RepairsDependencies;
  /** Logs that may have holes, with the timer and the delay of their next attempt. */
  readonly #damaged = new Map<StoredLog, { timer: Timer | null; retryMs: number }>();
  readonly #due = new Set<StoredLog>();
  readonly #running = new Map<StoredLog, Promise<void>>();
  #phase: "starting" | "running" | "stopped" = "starting";

  constructor(dependencies: RepairsDependencies) {
    this.#io = dependencies.io;
    this.#dependencies = dependencies;
  }

  /** The damage that is not repaired yet. */
  get current(): readonly Damage[] {
    return [...this.#damaged.keys()].filter((log) => !log.isClosed).flatMap(({ topicId, partition, damage }) =>
      damage.holes.map(({ offset, nextOffset, cause, state }) => ({ topicId, partition, offset, nextOffset, cause, state }))
    );
  }

  /** Call this when a log has a new hole or suspect records. */
  add(log: StoredLog): void {
    this.#damaged.get(log)?.timer?.cancel();
    this.#damaged.set(log, { timer: null, retryMs: RETRY_MS_MIN });
    this.#due.add(log);
    // The caller may be in the middle of a change to the log.
    if (this.#phase === "running") this.#io.timers.soon(() => this.#startDue());
  }

  start(): void {
    this.#phase = "running";
    this.#startDue();
  }

  /** Starts no further repair, and waits for the running ones. They end after their current step. */
  async stop(): Promise<void> {
    this.#phase = "stopped";
    for (const { timer } of this.#damaged.values()) timer?.cancel();
    await Promise.all(this.#running.values());
  }

  #startDue(): void {
    for (const log of this.#due) {
      if (this.#phase !== "running" || this.#running.size >= RUNNING_MAX) return;
      if (this.#running.has(log)) continue;
      this.#due.delete(log);
      const startedAt = this.#io.clock.mono();
      const attempt = log.unlessClosed(() => this.#attempt(log)).catch((error: unknown) => {
        if (this.#phase === "running") this.#dependencies.failed(error);
      });
      this.#running.set(log, attempt.then(() => this.#ended(log, this.#io.clock.mono() - startedAt)));
    }
  }

  #ended(log: StoredLog, durationMs: number): void {
    this.#running.delete(log);
    const entry = this.#damaged.get(log)!;
    if (this.#due.has(log) || this.#phase === "stopped") return this.#startDue();
    if (log.isClosed || log.offlineReason !== null || log.damage.range === null) this.#damaged.delete(log);
    else if (this.replicas !== null) {
      const delayMs = entry.retryMs < RETRY_MS_MAX ? entry.retryMs : Math.max(RETRY_MS_MAX, REST_FACTOR * durationMs);
      entry.timer = this.#io.timers.after(delayMs, () => {
        this.#due.add(log);
        this.#startDue();
      }, false);
      entry.retryMs = Math.min(RETRY_MS_MAX, 2 * entry.retryMs);
    }
    this.#startDue();
  }

  async #attempt(log: StoredLog): Promise<void> {
    const isFirst = this.#damaged.get(log)!.retryMs === RETRY_MS_MIN;
    await this.#trying(log, () => log.damage.segments.flatMap(({ holes }) => holes), async () => {
      await log.damage.checkSuspects({ pause: () => Promise.resolve(this.#checkRunning()) });
    });
    for (const segment of log.damage.segments) await this.#trying(log, () => segment.holes, () => this.#restore(log, segment));
    // After a restart, the node must still know of the damage.
    if (isFirst && log.damage.holes.length > 0) await this.#dependencies.checkpoint(log);
  }

  async #restore(log: StoredLog, segment: Segment): Promise<void> {
    const { replicas } = this;
    if (replicas === null) return;
    const read: OtherReplicas["read"] = (...request) => {
      this.#checkRunning();
      return replicas.read(...request);
    };
    const restore = new Restore({ ...this.#dependencies, replicas: { of: (id) => replicas.of(id), read } }, log, segment);
    let needsRewrite = false;
    for (const known of segment.holes) {
      // The hole may have changed through an earlier attempt or a truncation, or because a read error has passed.
      const { end } = log.boundsOf(segment);
      await log.damage.check(Math.min(known.offset, end - 1), Math.min(known.nextOffset, end));
      const holes = () =>
        segment.holes.filter(({ position, endPosition }) => position <= known.endPosition && known.position <= endPosition);
      for (const hole of holes()) {
        await this.#trying(log, holes, async () => void (needsRewrite = !await restore.patch(hole) || needsRewrite));
      }
    }
    if (needsRewrite) await restore.rewrite();
  }

  /** Runs `work`. If it fails in a way that a later attempt may not, records the reason for the holes. */
  async #trying(log: StoredLog, holes: () => readonly Hole[], work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!isTemporary(error)) throw error;
      if (!log.damage.isRepairable) return;
      const lostAt = error instanceof NotRestored && error.state === "lost" ? error.offset : -1;
      const isLost = ({ offset, nextOffset }: Hole) => offset <= lostAt && lostAt < nextOffset;
      // A rewrite needs all records of its segment, so one lost hole makes the others wait.
      log.damage.repairFailed(holes().filter(isLost), "lost", error.message);
      log.damage.repairFailed(holes().filter((hole) => !isLost(hole)), "waiting", error.message);
    }
  }

  #checkRunning(): void {
    if (this.#phase === "stopped") throw new Closed("storage");
  }
}

/** Returns whether the error leaves the files in a known state. A write that has timed out may still happen (HAZARDS W1). */
function isTemporary(error: unknown): error is Error {
  if (error instanceof DeadlineExceeded) return ["segment.check", "segment.scan", "segment.size", "index.read"].includes(error.op);
  if (error instanceof IoFailed) return !error.op.startsWith("sync");
  return error instanceof NotRestored || isFileDamage(error);
}
