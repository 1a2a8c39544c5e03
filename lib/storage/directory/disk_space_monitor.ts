/**
 * Monitors the free disk space of the data directory. Storage rejects producers while free space is below the minimum.
 * The monitor checks at least once per 16 MiB of writes. It also checks at intervals, because other programs can fill the disk.
 * Source: HAZARDS W3.
 */
import { type Io, type Timer } from "../../io/mod.ts";
import type { StorageSettings } from "../settings.ts";

const MIB = 1024 * 1024;
/** Limits for the number of bytes written between two checks. The less space is left, the sooner the next check comes. */
const STEP_BYTES_MAX = 16 * MIB;
const STEP_BYTES_MIN = MIB;
/** Interval between checks while the disk is full. */
const RECHECK_MS = 1000;
const SPACE_MS = 5000;

/**
 * Returns the default for the minimum free space: 5 % of the disk, between 64 MiB and 1 GiB. The 64 MiB are for records that were accepted
 * but are still in memory. Disks below 256 MiB keep a quarter of their size free.
 */
function defaultMinFreeBytes(totalBytes: number): number {
  return Math.min(1024 * MIB, Math.max(totalBytes / 20, Math.min(64 * MIB, totalBytes / 4)));
}

/** Returns the usable space below which tiered logs give up uploaded records: a tenth of the disk, or up to a third of a small one. */
const lowBytesOf = (totalBytes: number): number => Math.max(totalBytes / 10, Math.min(1024 * MIB, totalBytes / 3));

export type SpaceListener = (space: { readonly usableBytes: number; readonly lowBytes: number }) => void;

type Settings = Pick<StorageSettings, "minFreeBytes" | "spaceCheckMs">;

export class DiskSpaceMonitor {
  readonly #io: Io;
  readonly #directory: string;
  readonly #settings: Settings;
  readonly #changed: () => void;
  readonly #checked: SpaceListener;
  #full = false;
  /** Bytes written since the last check. */
  #uncheckedBytes = 0;
  #stepBytes = STEP_BYTES_MAX;
  /** The free space above half of the minimum, at the last check. */
  #spareBytes = 0;
  #checking = false;
  #timer: Timer | null = null;
  #stopped = false;

  constructor(io: Io, directory: string, settings: Settings, changed: () => void, checked: SpaceListener) {
    this.#io = io;
    this.#directory = directory;
    this.#settings = settings;
    this.#changed = changed;
    this.#checked = checked;
  }

  get isFull(): boolean {
    return this.#full;
  }

  /** Returns whether the disk is full, and these further bytes would leave less than half of the minimum free. */
  isExhaustedBy(bytes: number): boolean {
    return this.#full && this.#uncheckedBytes + bytes > this.#spareBytes;
  }

  wrote(bytes: number): void {
    this.#uncheckedBytes += bytes;
    if (this.#uncheckedBytes >= this.#stepBytes) void this.check();
  }

  /** Marks the disk as full and schedules a check of the free space. Call this when a write fails with ENOSPC. */
  ranOut(): void {
    this.#spareBytes = 0;
    if (!this.#full) {
      this.#full = true;
      this.#cancelTimer();
      this.#changed();
    }
    this.#later();
  }

  async check(): Promise<void> {
    if (this.#checking || this.#stopped) return;
    this.#checking = true;
    this.#uncheckedBytes = 0;
    try {
      const { freeBytes, totalBytes } = await this.#io.disk.space(this.#directory, this.#io.deadlines.in("storage.space", SPACE_MS));
      const usableBytes = freeBytes - (this.#settings.minFreeBytes ?? defaultMinFreeBytes(totalBytes));
      this.#spareBytes = (freeBytes + usableBytes) / 2;
      // Records may take twice their size: once in the WAL, and once in a segment.
      this.#stepBytes = Math.max(STEP_BYTES_MIN, Math.min(STEP_BYTES_MAX, usableBytes / 2));
      this.#set(usableBytes < 0);
      this.#checked({ usableBytes, lowBytes: lowBytesOf(totalBytes) });
    } catch {
      // The free space could not be read, so keep the current state until the next check.
      this.#io.coveragePoint("storage.space.unknown");
    }
    this.#checking = false;
    this.#later();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancelTimer();
  }

  #cancelTimer(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #later(): void {
    const delayMs = this.#full ? RECHECK_MS : this.#settings.spaceCheckMs;
    if (this.#timer !== null || this.#stopped || delayMs === 0) return;
    this.#timer = this.#io.timers.after(delayMs, () => {
      this.#timer = null;
      void this.check();
    }, false);
  }

  #set(full: boolean): void {
    if (this.#full === full) {
      // Space is still short, but failed writes may fit now: trigger a retry.
      if (full) this.#changed();
      return;
    }
    this.#full = full;
    this.#cancelTimer();
    this.#changed();
  }
}
