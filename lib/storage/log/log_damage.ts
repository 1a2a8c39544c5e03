/**
 * Finds, remembers and reports the damaged parts of one log (decision 37). Every sign of damage leads to `check`, which reads the file
 * again and determines the exact holes. `damage/repairs.ts` fills them with records from other replicas.
 */
import { type Deadline, DeadlineExceeded, type Io } from "../../io/mod.ts";
import { CorruptLog, RecordsUnavailable } from "../errors.ts";
import type { StorageLog } from "../settings.ts";
import type { LogState } from "./log_state.ts";
import type { Hole, Segment, Span } from "./segments/segment.ts";
import type { SegmentStore } from "./segments/segment_store.ts";
import { SegmentWalk } from "./segments/segment_walk.ts";
import type { OffsetRange } from "./serialized_log.ts";

export interface DamageEvents {
  /** Called when the log has a new hole or a new suspect range. */
  changed(): void;
  count(what: "found" | "repaired"): void;
  readonly report: StorageLog;
  /** Waits until the running change of the files has ended. */
  whenFilesChanged(): Promise<void>;
}

export interface CheckOptions {
  /** Called after each piece of intact batches. The check waits for the result. */
  readonly pause?: (byteLength: number) => Promise<void>;
  readonly stopsAtHole?: boolean;
}

/** Maximum number of holes of one segment. Further damage extends the last hole. */
const HOLES_MAX = 100;
/** Maximum time that a read waits for a repair. */
const WAIT_MS = 2_000;
const ADVICE = 'See "A file is damaged" in docs/operate/operations.md';

export class LogDamage {
  /** Whether other nodes may have the records. If not, a log with a missing file goes offline, so that a backup can complete it. */
  readonly isRepairable: boolean;
  /** Number of holes and indexes that were repaired since the node started. */
  repairedCount = 0;
  /** False until the log has its first hole. Saves the search through all segments. */
  #mayHaveHoles = false;
  readonly #io: Io;
  readonly #log: LogState;
  readonly #store: SegmentStore;
  readonly #events: DamageEvents;
  /** The offsets that `checkSuspects` has to read, as a single range. Null if there are none. */
  #suspects: OffsetRange | null = null;
  /** The suspect offsets that are being read. */
  #checking: OffsetRange | null = null;
  /** Resolves when a hole is repaired or changes its state. Null while no read waits. */
  #progress: PromiseWithResolvers<void> | null = null;

  constructor(io: Io, log: LogState, store: SegmentStore, isRepairable: boolean, events: DamageEvents) {
    this.#io = io;
    this.#log = log;
    this.#store = store;
    this.isRepairable = isRepairable;
    this.#events = events;
  }

  /** Segments with at least one hole. */
  get segments(): readonly Segment[] {
    return this.#mayHaveHoles ? this.#log.segments.filter(({ holes }) => holes.length > 0) : [];
  }
  /** The holes that concern records which are not deleted. */
  get holes(): readonly Hole[] {
    const { start } = this.#log;
    return this.segments.flatMap(({ holes }) => holes).filter(({ offset, nextOffset }) => nextOffset > start || offset >= start);
  }
  /** A range that covers all holes and suspect offsets, or null if there are none. The checkpoint stores it. */
  get range(): OffsetRange | null {
    let range = union(this.#suspects, this.#checking);
    for (const { holes } of this.segments) for (const { offset, nextOffset } of holes) range = union(range, [offset, nextOffset]);
    return range;
  }

  holeAt(offset: number): Hole | undefined {
    return this.holes.find((hole) => hole.offset <= offset && offset < hole.nextOffset);
  }

  walk(segment: Segment): SegmentWalk {
    return new SegmentWalk(this.#io, this.#store, segment, this.#log.boundsOf(segment), this.#log.fileEndOf(segment));
  }

  /** Schedules a check of these offsets. For callers that cannot wait, such as recovery. */
  suspect(range: OffsetRange): void {
    this.#suspects = union(this.#suspects, range);
    this.#events.changed();
  }

  suspectSegment(segment: Segment): void {
    this.suspect([segment.base, this.#log.endOf(segment)]);
  }

  async checkSuspects(options?: CheckOptions): Promise<void> {
    const range = this.#checking = union(this.#suspects, this.#checking);
    this.#suspects = null;
    if (range !== null) await this.check(...range, options);
    this.#checking = null;
  }

  /**
   * Reads the offsets from `from` to `end` from the segment files. Adds the holes that it finds, and removes those that no longer exist.
   * Must not be called within `StoredLog.runExclusive`.
   */
  async check(from: number, end: number, options: CheckOptions = {}): Promise<void> {
    const log = this.#log;
    // Begin one offset earlier, because a hole without offsets may lie at the end of the previous segment.
    for (let next = from === end ? from - 1 : from; next < Math.min(end, log.end);) {
      while (log.isChangingFiles) await this.#events.whenFilesChanged();
      if (!log.phase.isUsable || log.segments.length === 0) return;
      next = await this.#checkSegment(log.segmentOf(next), next, end, options);
    }
  }

  /** Returns the offset at which the check continues. It lies inside the segment if the segment has changed meanwhile. */
  async #checkSegment(segment: Segment, from: number, end: number, { pause, stopsAtHole }: CheckOptions): Promise<number> {
    const log = this.#log;
    const isCurrent = log.watch(segment);
    const segmentEnd = log.endOf(segment);
    let next = from;
    /** File position at which the intact batches before the current piece begin. */
    let intactFrom = Infinity;
    try {
      for await (const piece of this.walk(segment).from(from)) {
        if (!isCurrent()) return next;
        next = Math.max(next, Math.min(piece.nextOffset, segmentEnd - 1));
        intactFrom = piece.bytes === null ? Infinity : Math.min(intactFrom, piece.position);
        if (piece.bytes === null) {
          const { position, offset, endPosition, nextOffset, cause } = piece;
          this.#add(segment, { position, offset, endPosition, nextOffset, cause, state: this.isRepairable ? "repairing" : "lost" });
          if (stopsAtHole === true && nextOffset > from) return Infinity;
          continue;
        }
        this.#remove(
          segment,
          (hole) => hole.position >= intactFrom && hole.endPosition <= piece.endPosition && hole.position < piece.endPosition,
        );
        await pause?.(piece.bytes.length);
        if (piece.nextOffset > end) return Infinity;
      }
    } catch (error) {
      if (isCurrent()) throw error;
      return next;
    }
    return isCurrent() ? Math.max(segmentEnd, from + 1) : next;
  }

  /**
   * Handles a read at `offset` that has failed with `error`. Returns if the read should be repeated.
   * @param holesBefore the holes of the segment when the read began.
   * @param deadline limits the wait for a repair. Null if the caller must not wait.
   * @throws {RecordsUnavailable} if the records are not repaired yet. @throws {CorruptLog} if no replica has them.
   */
  async readFailed(segment: Segment, offset: number, error: Error, holesBefore: readonly Hole[], deadline: Deadline | null): Promise<void> {
    const isCurrent = this.#log.watch(segment);
    const holeAt = () => segment.holes.find((hole) => hole.offset <= offset && offset < hole.nextOffset);
    if (holeAt() === undefined) await this.check(offset, this.#log.endOf(segment), { stopsAtHole: true });
    if (deadline !== null) {
      const limit = this.#io.deadlines.in("repair.wait", Math.min(WAIT_MS, (deadline.at - this.#io.clock.mono()) / 2));
      while (isCurrent() && holeAt()?.state === "repairing" && await this.#whenProgressed(limit));
    }
    const hole = holeAt();
    // If the read has only failed because of an earlier or later hole, it now knows how to avoid that hole.
    if (!isCurrent() || hole === undefined && segment.holes !== holesBefore) return;
    if (!this.isRepairable) throw error;
    const what = `Cannot read "${this.#store.path(segment, ".log")}" at offset ${offset}: ${hole?.cause ?? error.message}`;
    if (hole?.state === "lost") throw new CorruptLog(`${what}. No other replica has these records. ${ADVICE}`);
    throw new RecordsUnavailable(`${what}. The records are being restored from another replica: try again`);
  }

  /** Records why the holes were not repaired. Logs each new reason once. */
  repairFailed(holes: readonly Hole[], state: "waiting" | "lost", reason: string): void {
    for (const hole of holes) {
      if (hole.state === state) continue;
      hole.state = state;
      const line = { ...this.#describe(hole), reason, advice: ADVICE };
      if (state === "lost") this.#events.report("error", "Cannot serve damaged records", line);
      else this.#events.report("warn", "Cannot repair damaged records yet. The node keeps trying", line);
    }
    this.#progressed();
  }

  /** Call this when a repaired copy has replaced these segments. */
  replaced(segments: readonly Segment[]): void {
    for (const segment of segments) this.#remove(segment, () => true);
  }

  /** Call this when the index files of a segment were damaged and the index has been rebuilt from the log. */
  indexRebuilt(segment: Segment): void {
    const { topicId, partition } = this.#log;
    this.#events.count("found");
    this.#events.count("repaired");
    this.repairedCount++;
    this.#events.report("warn", "Rebuilt a damaged index", { partition, topicId, path: this.#store.path(segment, ".index") });
  }

  #add(segment: Segment, found: Hole): void {
    const touches = (hole: Hole) => hole.position <= found.endPosition && found.position <= hole.endPosition;
    const known = segment.holes.filter(touches);
    if (known.length === 1 && isSameSpan(known[0]!, found)) return;
    const others = segment.holes.filter((hole) => !touches(hole));
    const holes = [...others, { ...found, state: known[0]?.state ?? found.state }].sort((a, b) => a.position - b.position);
    const excess = holes.length > HOLES_MAX ? holes.pop()! : null;
    if (excess !== null) holes.push({ ...holes.pop()!, endPosition: excess.endPosition, nextOffset: excess.nextOffset });
    segment.holes = holes;
    this.#mayHaveHoles = true;
    if (known.length > 0 || excess !== null) return;
    this.#events.count("found");
    const line = {
      ...this.#describe(found),
      cause: `"${this.#store.path(segment, ".log")}" at byte ${found.position}: ${found.cause}`,
    };
    if (this.isRepairable) this.#events.report("warn", "Found damaged records. They are restored from another replica", line);
    else this.#events.report("error", "Cannot serve damaged records", { ...line, advice: ADVICE });
    this.#events.changed();
  }

  #remove(segment: Segment, isRepaired: (hole: Hole) => boolean): void {
    const repaired = segment.holes.filter(isRepaired);
    if (repaired.length === 0) return;
    segment.holes = segment.holes.filter((hole) => !repaired.includes(hole));
    for (const hole of repaired) {
      this.#events.count("repaired");
      this.repairedCount++;
      this.#events.report("info", "Repaired damaged records", this.#describe(hole));
    }
    this.#progressed();
  }

  #describe({ offset, nextOffset, cause }: Hole): Record<string, unknown> {
    return { partition: this.#log.partition, offset, nextOffset, topicId: this.#log.topicId, cause };
  }

  #progressed(): void {
    this.#progress?.resolve();
    this.#progress = null;
  }

  /** Waits until a hole is repaired or changes its state. Returns false if the deadline passes first. */
  async #whenProgressed(deadline: Deadline): Promise<boolean> {
    try {
      await this.#io.deadlines.guard(deadline, "repair", (this.#progress ??= Promise.withResolvers()).promise);
      return true;
    } catch (error) {
      if (error instanceof DeadlineExceeded) return false;
      throw error;
    }
  }
}

const isSameSpan = (a: Span, b: Span): boolean =>
  a.position === b.position && a.endPosition === b.endPosition && a.offset === b.offset && a.nextOffset === b.nextOffset;

const union = (a: OffsetRange | null, b: OffsetRange | null): OffsetRange | null =>
  a === null || b === null ? a ?? b : [Math.min(a[0], b[0]), Math.max(a[1], b[1])];
