/**
 * Remembers how many WAL frames each other node has synced. Every vote, Raft entry and record that a node confirms is in such a frame. A
 * node that returns with fewer frames has therefore forgotten something, for example because its disk was restored from a snapshot
 * (decision 35).
 */
import { type Deadline, type Io, type Timer } from "../../io/mod.ts";
import type { Uuid } from "../../protocol/ids.ts";
import { jsonOf, readWholeFile, replaceFile } from "./durable_file.ts";
import type { StorageLog } from "../settings.ts";

const WITNESS_FILE = "peers";
/** Delay between a change and the write of the file. After a crash, this node has forgotten the reports of that time. */
const SAVE_AFTER_MS = 1_000;
const SAVE_MS = 60_000;
/** Maximum number of remembered data directories per node. The oldest one is dropped first. */
const DIRECTORIES_MAX = 16;
/** Sequence number of a directory that must never be used as it is, because its node has continued without it. */
export const RETIRED = Number.MAX_SAFE_INTEGER;

/** The state of a node's WAL. */
export interface WalReport {
  readonly nodeId: number;
  readonly directoryId: Uuid;
  /** The process that has reported the state. */
  readonly incarnationId: Uuid | null;
  /** Sequence number of the next frame. All earlier frames are durable. */
  readonly sequence: number;
}

export class Witness {
  readonly #io: Io;
  readonly #directory: string;
  readonly #onFailure: (error: unknown) => void;
  /** The latest report for each data directory, oldest first. */
  #reports: readonly WalReport[] = [];
  #isDirty = false;
  #timer: Timer | null = null;
  #saving: Promise<void> | null = null;
  #isClosed = false;

  constructor(io: Io, directory: string, onFailure: (error: unknown) => void) {
    this.#io = io;
    this.#directory = directory;
    this.#onFailure = onFailure;
  }

  /** Reads the file. Ignores a damaged one, because the other nodes report their state again. */
  async load(log: StorageLog, deadline: Deadline): Promise<void> {
    const path = `${this.#directory}/${WITNESS_FILE}`;
    const bytes = await readWholeFile(this.#io, path, deadline);
    if (bytes === null) return;
    const reports = bytes === "damaged" ? null : (jsonOf(bytes) as { reports?: unknown } | null)?.reports;
    if (Array.isArray(reports)) this.#reports = reports;
    else log("warn", "The file with the state of the other nodes is damaged. It is written again", { path });
  }

  /** Returns the sequence number that a directory had reached before the given process started. 0 if it is unknown. */
  sequenceBefore({ nodeId, directoryId, incarnationId }: Omit<WalReport, "sequence">): number {
    const report = this.#reports.find((known) => known.nodeId === nodeId && known.directoryId === directoryId);
    return report === undefined || report.incarnationId === incarnationId ? 0 : report.sequence;
  }

  /** Stores the report of a node that may vote. Its earlier data directories lack these votes, so they are retired. */
  record(report: WalReport): void {
    const { nodeId, directoryId } = report;
    const earlier = this.#reports.filter((known) => known.nodeId === nodeId && known.directoryId !== directoryId);
    this.#reports = [
      ...this.#reports.filter((known) => known.nodeId !== nodeId),
      ...earlier.slice(1 - DIRECTORIES_MAX).map(retired),
      report,
    ];
    this.#isDirty = true;
    this.#schedule();
  }

  /** Retires all known directories and the given ones, because the cluster continues without them. */
  retireAll(directories: readonly Pick<WalReport, "nodeId" | "directoryId">[]): Promise<void> {
    const unknown = directories.filter(({ directoryId }) => !this.#reports.some((known) => known.directoryId === directoryId));
    this.#reports = [...this.#reports, ...unknown].map(retired);
    return this.#save();
  }

  /** Stops the background writes. @param mayWrite whether to write the latest reports. False after a failed sync. */
  async close(mayWrite: boolean): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#saving;
    if (mayWrite && this.#isDirty) await this.#save();
  }

  #schedule(): void {
    if (this.#timer !== null || this.#saving !== null || this.#isClosed) return;
    this.#timer = this.#io.timers.after(SAVE_AFTER_MS, () => {
      this.#timer = null;
      this.#saving = this.#save().catch(this.#onFailure).then(() => {
        this.#saving = null;
        if (this.#isDirty) this.#schedule();
      });
    }, false);
  }

  async #save(): Promise<void> {
    this.#isDirty = false;
    const content = new TextEncoder().encode(JSON.stringify({ reports: this.#reports }));
    try {
      await replaceFile(this.#io, this.#directory, WITNESS_FILE, [content], this.#io.deadlines.in("witness.save", SAVE_MS));
    } catch (error) {
      this.#isDirty = true;
      throw error;
    }
  }
}

const retired = ({ nodeId, directoryId }: Pick<WalReport, "nodeId" | "directoryId">): WalReport => (
  { nodeId, directoryId, incarnationId: null, sequence: RETIRED }
);
