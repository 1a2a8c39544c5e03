/** Writes a swap file: the new segment that replaces a group of segments after a compaction or a repair. */
import { lastOffsetOf, maxTimestampOf } from "../../protocol/records/mod.ts";
import type { StoredLog } from "../log/partition_log.ts";
import { Segment } from "../log/segments/segment.ts";

export class SwapWriter {
  readonly segment: Segment;
  /** Size of the batches that were added, but not written yet. */
  waitingBytes = 0;
  readonly #log: StoredLog;
  /** Retention needs the age of the segment even if its records have no timestamps. */
  readonly #lastWriteMs: number;
  #waiting: Uint8Array[] = [];

  constructor(log: StoredLog, group: readonly Segment[]) {
    const newest = group.at(-1)!;
    this.#log = log;
    this.segment = new Segment(group[0]!.base);
    this.#lastWriteMs = newest.writtenUntilMs(log.segments.find(({ base }) => base > newest.base));
  }

  /** Adds the next batch. Its bytes must stay valid until they are written. */
  add(batch: Uint8Array): void {
    this.segment.add(lastOffsetOf(batch), maxTimestampOf(batch), batch.length, this.#log.settings.indexIntervalBytes, this.#lastWriteMs);
    this.segment.addAborted(batch, 0);
    this.#waiting.push(batch);
    this.waitingBytes += batch.length;
  }

  async write(): Promise<void> {
    if (this.waitingBytes === 0) return;
    const [batches, position] = [this.#waiting, this.segment.size - this.waitingBytes];
    this.#waiting = [];
    this.waitingBytes = 0;
    await this.#log.store.writeSwap(this.segment, batches, position);
  }

  /** Writes the remaining batches and syncs the file. */
  async finish(): Promise<void> {
    const { segment } = this;
    await this.write();
    segment.written = segment.synced = segment.size;
    segment.made = true;
    segment.seal();
    await this.#log.store.syncSwap(segment);
  }
}
