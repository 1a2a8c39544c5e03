/**
 * Decides which records of one partition a share group delivers, to whom and when. It keeps only the unfinished records, as ranges of
 * offsets that do not depend on the borders of batches. The limits count these records, so a slow one does not hold up those behind it.
 * Source: KIP-932, KIP-1222 (renew), KIP-1191 (dead letters).
 */
import { invariant } from "../../base/mod.ts";
import type { Now } from "../groups/mod.ts";
import type {
  Acknowledgement,
  Backlog,
  Claim,
  DeliveryCounts,
  DeliveryRules,
  RecordRange,
  RecordState,
  Span,
  StoredWindow,
} from "./types.ts";

const EVERYTHING: readonly Span[] = [{ first: 0, last: Infinity }];
/** The largest delivery count that the protocol can report. */
const DELIVERIES_MAX = 0x7fff;
/** More elements than this must not become the arguments of a call. */
const SPREAD_MAX = 1_000;

const sizeOf = ({ first, last }: Span): number => last - first + 1;

const moved = ({ first, last }: Span, state: RecordState, deliveries: number, until = 0, owner = ""): RecordRange => (
  { first, last, state, deliveries, owner, until }
);

export const noDeliveries = (): DeliveryCounts => ({ delivered: 0, accepted: 0, released: 0, rejected: 0, expired: 0, deadLettered: 0 });

export class DeliveryWindow {
  /** Grows with each change that must be stored. An acquisition is none: the next leader delivers these records again. */
  revision = 0;
  /** First offset that the group has not reached. */
  #end: number;
  /** Ascending, disjoint and below `#end`. */
  #ranges: RecordRange[] = [];
  readonly #sizes: Record<RecordState, number> = { available: 0, delayed: 0, rejected: 0, exhausted: 0, acquired: 0 };
  /** No lock and no delay ends before these times. */
  #firstExpiry = Infinity;
  #firstDue = Infinity;
  readonly #counts: DeliveryCounts;

  /** @param counts the window adds to these numbers. */
  constructor({ endOffset, ranges }: Pick<StoredWindow, "endOffset" | "ranges">, counts = noDeliveries()) {
    this.#end = endOffset;
    this.#counts = counts;
    for (const range of ranges) join(this.#ranges, this.#counted(range));
  }

  get endOffset(): number {
    return this.#end;
  }
  get startOffset(): number {
    return this.#ranges[0]?.first ?? this.#end;
  }
  get lockedCount(): number {
    return this.#sizes.acquired;
  }
  get deadCount(): number {
    return this.#sizes.rejected + this.#sizes.exhausted;
  }
  /** Number of unfinished records that are not locked. */
  get waitingCount(): number {
    return this.#sizes.available + this.#sizes.delayed + this.deadCount;
  }

  /** Returns the monotonic time by which `update` must be called, or Infinity. */
  wakeAt(now: Now): number {
    return Math.min(this.#firstExpiry, now.mono + this.#firstDue - now.wall);
  }

  /** Ends the locks and delays that are over, and forgets the records that the log no longer has. */
  update(logStartOffset: number, rules: DeliveryRules, now: Now): void {
    if (logStartOffset > this.startOffset) this.finish({ first: 0, last: logStartOffset - 1 }, true);
    if (this.wakeAt(now) > now.mono) return;
    this.#firstExpiry = this.#firstDue = Infinity;
    this.#change(EVERYTHING, (range) => {
      if (range.state === "delayed" && range.until <= now.wall) return moved(range, "available", range.deliveries);
      if (range.state !== "acquired" || range.until > now.mono) return range;
      this.#counts.expired += sizeOf(range);
      return failed(range, rules, now);
    });
  }

  /**
   * Returns the first offsets from `from` on that are worth reading, or null if nothing can be acquired now.
   * @param readableEnd the high watermark, or the last stable offset.
   */
  next(from: number, readableEnd: number, rules: DeliveryRules): Span | null {
    if (this.lockedCount >= rules.locksMax) return null;
    const again = this.#sizes.available === 0 ? undefined : this.#ranges.find(({ state, first }) => state === "available" && first >= from);
    const mayAdvance = this.#end >= from && this.waitingCount < rules.waitingMax;
    const span = again ?? (mayAdvance ? { first: this.#end, last: Infinity } : null);
    return span !== null && span.first < readableEnd ? span : null;
  }

  /**
   * Adds records that were read from the log to a claim, as far as they are available and the limits allow it.
   * @param dueAt the time before which these records must not be delivered, in milliseconds since 1970.
   */
  offer(claim: Claim, records: Span, dueAt: number, rules: DeliveryRules, now: Now): void {
    const room = () => claim.isClosed ? 0 : Math.min(rules.locksMax - this.lockedCount, claim.isRecordLimit ? claim.wanted : Infinity);
    const acquire = (range: RecordRange) => this.#acquired(claim, range, now.mono + rules.lockMs);
    if (records.first < this.#end && this.#sizes.available > 0) {
      this.#change(this.#choose(claim, records, room(), rules), acquire);
    }
    if (records.first > this.#end || records.last < this.#end || this.waitingCount >= rules.waitingMax || claim.isClosed) return;
    const isDelayed = dueAt > now.wall;
    const count = Math.min(records.last - this.#end + 1, isDelayed ? rules.waitingMax - this.waitingCount : room());
    if (count <= 0) return;
    const fresh = moved({ first: this.#end, last: this.#end + count - 1 }, "delayed", 0, dueAt);
    join(this.#ranges, this.#counted(isDelayed ? fresh : acquire(fresh)));
    this.#end += count;
    if (isDelayed) this.revision++;
  }

  /**
   * Finishes offsets that have no record to deliver, or whose dead letters are written. Never skips the offsets before `span`.
   * @param endsLocks whether this includes acquired records.
   */
  finish(span: Span, endsLocks = false): void {
    if (span.first > span.last) return;
    this.#change([span], (range) => range.state === "acquired" && !endsLocks ? range : null);
    if (span.first > this.#end || span.last < this.#end) return;
    this.#end = span.last + 1;
    this.revision++;
  }

  /**
   * Applies all acknowledgements, or none. As in Kafka, offsets below the start offset are ignored.
   * @param acknowledgements ascending and disjoint.
   * @returns the first offset that `owner` does not hold, or null on success.
   */
  acknowledge(owner: string, acknowledgements: readonly Acknowledgement[], rules: DeliveryRules, now: Now): number | null {
    for (const { first, last } of acknowledgements) {
      let offset = Math.max(first, this.startOffset);
      for (let at = this.#indexOf(offset); offset <= last; at++) {
        const range = this.#ranges[at];
        if (range === undefined || range.first > offset || range.state !== "acquired" || range.owner !== owner) return offset;
        offset = range.last + 1;
      }
    }
    this.#change(acknowledgements, (range, { type }) => {
      switch (type) {
        case "gap":
          return null;
        case "accept":
          this.#counts.accepted += sizeOf(range);
          return null;
        case "release":
          return this.#released(range, rules, now);
        case "reject":
          this.#counts.rejected += sizeOf(range);
          return dead(range, "rejected", rules);
        case "undelivered":
          return moved(range, "available", range.deliveries - 1);
        case "renew":
          return moved(range, "acquired", range.deliveries, now.mono + rules.lockMs, owner);
      }
    });
    return null;
  }

  /** Releases all records of a member whose session has ended. */
  releaseAll(owner: string, rules: DeliveryRules, now: Now): void {
    this.#change(EVERYTHING, (range) => range.state === "acquired" && range.owner === owner ? this.#released(range, rules, now) : range);
  }

  /** Returns the records that wait for the dead-letter topic. */
  deadRanges(): readonly RecordRange[] {
    return this.#ranges.filter(({ state }) => state === "rejected" || state === "exhausted");
  }

  /** Returns the unfinished records as the next leader must see them. A delivery that a failure of the node ends does not count. */
  storedRanges(): readonly RecordRange[] {
    const stored: RecordRange[] = [];
    let size = 0;
    for (const range of this.#ranges) {
      invariant(range.first > (stored.at(-1)?.last ?? -1) && range.last < this.#end, "the ranges of a share group are in order");
      join(stored, range.state === "acquired" ? moved(range, "available", range.deliveries - 1) : range);
      size += sizeOf(range);
    }
    invariant(size === this.waitingCount + this.lockedCount, "a share group counts each unfinished record once");
    return stored;
  }

  backlog(logEndOffset: number): Backlog {
    const unread = Math.max(0, logEndOffset - this.#end);
    const oldest = this.#ranges.find(({ state }) => state === "available" || state === "acquired");
    return {
      startOffset: this.startOffset,
      waiting: this.#sizes.available + unread,
      inProgress: this.lockedCount,
      delayed: this.#sizes.delayed,
      pendingDeadLetters: this.deadCount,
      oldestOffset: oldest?.first ?? (unread > 0 ? this.#end : -1),
    };
  }

  /** Returns up to `room` available offsets among `records`. Records that have often failed go alone and in small parts, as in Kafka. */
  #choose(claim: Claim, records: Span, room: number, rules: DeliveryRules): readonly Span[] {
    const chosen: Span[] = [];
    const suspectFrom = Math.max(2, Math.ceil(rules.deliveriesMax / 2));
    for (let at = this.#indexOf(records.first); room > 0 && !claim.isClosed; at++) {
      const range = this.#ranges[at];
      if (range === undefined || range.first > records.last) break;
      if (range.state !== "available") continue;
      if (range.deliveries >= suspectFrom) {
        claim.isClosed = true;
        if (claim.acquired.length + chosen.length > 0) break;
        const isLastTry = range.deliveries + 1 >= rules.deliveriesMax;
        room = Math.min(room, isLastTry ? 1 : Math.ceil(sizeOf(range) / 2 ** Math.min(30, range.deliveries - suspectFrom + 1)));
      }
      const first = Math.max(range.first, records.first);
      chosen.push({ first, last: Math.min(range.last, records.last, first + room - 1) });
      room -= sizeOf(chosen.at(-1)!);
    }
    return chosen;
  }

  #acquired(claim: Claim, range: RecordRange, expiresAt: number): RecordRange {
    const deliveryCount = Math.min(DELIVERIES_MAX, range.deliveries + 1);
    const previous = claim.acquired.at(-1);
    invariant(range.first > (previous?.lastOffset ?? -1), "a fetch acquires records in ascending order");
    if (previous?.lastOffset === range.first - 1 && previous.deliveryCount === deliveryCount) previous.lastOffset = range.last;
    else claim.acquired.push({ firstOffset: range.first, lastOffset: range.last, deliveryCount });
    claim.wanted -= sizeOf(range);
    this.#counts.delivered += sizeOf(range);
    return moved(range, "acquired", deliveryCount, expiresAt, claim.owner);
  }

  #released(range: RecordRange, rules: DeliveryRules, now: Now): RecordRange | null {
    this.#counts.released += sizeOf(range);
    return failed(range, rules, now);
  }

  /** Replaces the unfinished records within the ascending `spans` with the result of `change`. Null finishes them. */
  #change<S extends Span>(spans: readonly S[], change: (range: RecordRange, span: S) => RecordRange | null): void {
    if (spans.length === 0) return;
    const ranges = this.#ranges;
    // Includes the neighbours, which a changed range may join.
    const from = Math.max(0, this.#indexOf(spans[0]!.first) - 1);
    const to = Math.min(ranges.length, this.#indexOf(spans.at(-1)!.last + 1) + 1);
    const result: RecordRange[] = [];
    let next = 0;
    for (const range of ranges.slice(from, to)) {
      for (let first = range.first; first <= range.last;) {
        while (next < spans.length && spans[next]!.last < first) next++;
        const span = spans[next];
        const isInside = span !== undefined && span.first <= first;
        const last = Math.min(range.last, isInside ? span.last : (span?.first ?? Infinity) - 1);
        const part = first === range.first && last === range.last ? range : { ...range, first, last };
        const changed = isInside ? change(part, span) : part;
        this.#sizes[part.state] -= sizeOf(part);
        if (changed !== null) join(result, this.#counted(changed));
        if (changed === null || part.state === "acquired" && changed.state !== "acquired") this.revision++;
        first = last + 1;
      }
    }
    if (result.length <= SPREAD_MAX) ranges.splice(from, to - from, ...result);
    else this.#ranges = ranges.slice(0, from).concat(result, ranges.slice(to));
  }

  #counted(range: RecordRange): RecordRange {
    this.#sizes[range.state] += sizeOf(range);
    if (range.state === "acquired") this.#firstExpiry = Math.min(this.#firstExpiry, range.until);
    if (range.state === "delayed") this.#firstDue = Math.min(this.#firstDue, range.until);
    return range;
  }

  /** Returns the index of the first range that ends at or after `offset`. */
  #indexOf(offset: number): number {
    let [low, high] = [0, this.#ranges.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#ranges[middle]!.last < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Returns the new state of acquired records after a failed delivery. */
function failed(range: RecordRange, rules: DeliveryRules, now: Now): RecordRange | null {
  const { deliveries } = range;
  if (deliveries >= rules.deliveriesMax) return dead(range, "exhausted", rules);
  if (rules.backoffMs === 0) return moved(range, "available", deliveries);
  return moved(range, "delayed", deliveries, Math.ceil(now.wall) + Math.min(rules.backoffMaxMs, rules.backoffMs * 2 ** (deliveries - 1)));
}

const dead = (range: RecordRange, state: "rejected" | "exhausted", rules: DeliveryRules): RecordRange | null =>
  rules.deadLetterTopic === null ? null : moved(range, state, range.deliveries);

/** Appends a range, or extends the last one if they differ only in their offsets. */
function join(ranges: RecordRange[], range: RecordRange): void {
  const previous = ranges.at(-1);
  const continues = previous?.last === range.first - 1 && previous.state === range.state && previous.deliveries === range.deliveries &&
    previous.until === range.until && previous.owner === range.owner;
  if (continues) ranges[ranges.length - 1] = { ...previous, last: range.last };
  else ranges.push(range);
}
