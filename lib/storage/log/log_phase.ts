/**
 * The lifecycle phase of a log, and the checks for which operations each phase allows:
 * - `recovering`: the node is replaying the WAL.
 * - `serving`: normal operation.
 * - `truncating`: appends are refused, because they would get wrong offsets.
 * - `offline`: the log keeps its files, but refuses all operations until the node restarts.
 * - `closed`: the log never opens again.
 */
import { Closed } from "../../io/mod.ts";
import type { TopicIdPartition } from "../../protocol/ids.ts";
import { CorruptLog, LogTruncating } from "../errors.ts";

/** Describes records that are unexpectedly missing from the log. */
interface MissingRecords {
  readonly reason: string;
  /** Offset after the last missing record. */
  readonly end: number;
}

export class LogPhase {
  readonly #log: TopicIdPartition;
  readonly #onOffline: (reason: string) => void;
  #current: "recovering" | "serving" | "truncating" | "offline" | "closed" = "serving";
  #offlineReason: string | null = null;
  /** Records found missing during recovery, or null. A later WAL entry may show that they were deleted on purpose. */
  #missing: MissingRecords | null = null;

  /** @param onOffline called once, when the log goes offline. */
  constructor(log: TopicIdPartition, onOffline: (reason: string) => void) {
    this.#log = log;
    this.#onOffline = onOffline;
  }

  get isRecovering(): boolean {
    return this.#current === "recovering";
  }
  get isTruncating(): boolean {
    return this.#current === "truncating";
  }
  get isClosed(): boolean {
    return this.#current === "closed";
  }
  /** Reason why the log is offline. Null if it is not. */
  get offlineReason(): string | null {
    return this.#offlineReason;
  }
  /** Whether the log can be read and changed. */
  get isUsable(): boolean {
    return this.#offlineReason === null && this.#current !== "closed";
  }

  /** Checks that the log can be read and changed. @throws {CorruptLog} if it is offline. @throws {Closed} */
  check(): void {
    if (this.#offlineReason !== null) throw new CorruptLog(`Cannot use ${this.#name}: it is offline because ${this.#offlineReason}`);
    if (this.#current === "closed") throw new Closed(this.#name);
  }

  /** Checks that records can be appended. @throws {CorruptLog} if the log is offline. @throws {Closed} @throws {LogTruncating} */
  checkAppend(): void {
    if (this.#current === "serving") return;
    this.check();
    throw new LogTruncating(`Cannot append to ${this.#name}: its log is being truncated`);
  }

  /** Runs `work`, which changes the log end. Until it ends, appends are refused. */
  async truncate(work: () => Promise<void>): Promise<void> {
    this.check();
    this.#current = "truncating";
    try {
      await work();
    } finally {
      if (this.#current === "truncating") this.#current = "serving";
    }
  }

  beginRecovery(): void {
    if (this.#current === "serving") this.#current = "recovering";
  }

  /**
   * Reports that records below `end` are missing, which takes the log offline. During recovery, the decision waits until `endRecovery`,
   * because a later WAL entry may show that the records were deleted on purpose.
   */
  reportMissing(reason: string, end: number): void {
    if (this.#current !== "recovering") return this.takeOffline(reason);
    this.#missing = { reason: this.#missing?.reason ?? reason, end: Math.max(this.#missing?.end ?? 0, end) };
  }

  /** Clears the report of missing records if a truncation to `offset` cuts into them. Called when recovery replays a truncation. */
  truncated(offset: number): void {
    if (this.#missing !== null && offset < this.#missing.end) this.#missing = null;
  }

  /**
   * Ends recovery, and takes the log offline if records at or after `logStart` are missing.
   * @returns `hasIgnoredMissing`: true if records are missing, but all of them lie below `logStart`.
   */
  endRecovery(logStart: number): { readonly hasIgnoredMissing: boolean } {
    if (this.#current !== "recovering") return { hasIgnoredMissing: false };
    const missing = this.#missing;
    this.#missing = null;
    this.#current = "serving";
    if (missing === null) return { hasIgnoredMissing: false };
    if (missing.end <= logStart) return { hasIgnoredMissing: true };
    this.takeOffline(missing.reason);
    return { hasIgnoredMissing: false };
  }

  /** Makes all further use of the log fail. */
  takeOffline(reason: string): void {
    if (!this.isUsable) return;
    this.#current = "offline";
    this.#offlineReason = reason;
    this.#onOffline(reason);
  }

  close(): void {
    this.#current = "closed";
  }

  get #name(): string {
    return `partition ${this.#log.partition} of topic ${this.#log.topicId}`;
  }
}
