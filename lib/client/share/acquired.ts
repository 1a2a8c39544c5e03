/** Finds the acquired records in the batches of a ShareFetch response, and the acquired offsets that have no record. Source: KIP-932. */
import type { Deadline, Io } from "../../io/mod.ts";
import { type AcknowledgeType, forEachBatch, type Int64, lastOffsetOf } from "../../protocol/mod.ts";
import { FetchedBatches } from "../consumer/fetched_batches.ts";
import { CorruptBatch, exactOffset } from "../errors.ts";
import type { TopicPartition } from "../types.ts";
import type { ShareRecord } from "./types.ts";

/** The acknowledgement of the offsets from `first` to `last`, both included. */
export interface OffsetRange {
  readonly first: number;
  readonly last: number;
  readonly type: AcknowledgeType;
}

interface Fetched {
  readonly records: Uint8Array | null;
  readonly acquiredRecords: readonly { readonly firstOffset: Int64; readonly lastOffset: Int64; readonly deliveryCount: number }[];
}

export interface Acquired {
  readonly records: readonly ShareRecord[];
  /** The acknowledgements for all other acquired offsets. */
  readonly others: readonly OffsetRange[];
  readonly errors: readonly CorruptBatch[];
}

/** Decodes the acquired records. Offsets near an unreadable batch are released, because a gap would discard their records. */
export async function readAcquired(io: Io, deadline: Deadline, of: TopicPartition, fetched: Fetched): Promise<Acquired> {
  const action = `read "${of.topic}-${of.partition}"`;
  const ranges = fetched.acquiredRecords.map(({ firstOffset, lastOffset, deliveryCount }) => (
    { first: exactOffset(firstOffset, action), last: exactOffset(lastOffset, action), deliveryCount }
  ));
  const bytes = fetched.records ?? new Uint8Array(0);
  const starts: number[] = [];
  const end = forEachBatch(bytes, (at) => void starts.push(at));
  const records: ShareRecord[] = [];
  const errors: CorruptBatch[] = [];
  let index = 0;
  for (const [i, at] of starts.entries()) {
    const from = ranges[index]?.first ?? Infinity;
    if (lastOffsetOf(bytes, at) < from) continue;
    try {
      const batch = await new FetchedBatches(of, bytes.subarray(at, starts[i + 1] ?? end), from, null).open(io, deadline);
      for (const record of batch!.records) {
        while (index < ranges.length && ranges[index]!.last < record.offset) index++;
        const range = ranges[index];
        if (range !== undefined && record.offset >= range.first) {
          records.push(Object.assign(record, { deliveryCount: range.deliveryCount }));
        }
      }
    } catch (error) {
      if (!(error instanceof CorruptBatch)) throw error;
      errors.push(error);
    }
  }
  const readUpTo = starts.length === 0 ? -1 : lastOffsetOf(bytes, starts.at(-1)!);
  const isUnread = (last: number) => errors.length > 0 || (end < bytes.length && last > readUpTo);
  const others = withoutRecords(ranges, records).map((range): OffsetRange => ({
    ...range,
    type: isUnread(range.last) ? "release" : "gap",
  }));
  return { records, others, errors };
}

type Span = Omit<OffsetRange, "type">;

function withoutRecords(ranges: readonly Span[], records: readonly ShareRecord[]): readonly Span[] {
  const spans: Span[] = [];
  let index = 0;
  for (const { first, last } of ranges) {
    let next = first;
    for (; index < records.length && records[index]!.offset <= last; index++) {
      const { offset } = records[index]!;
      if (offset > next) spans.push({ first: next, last: offset - 1 });
      next = offset + 1;
    }
    if (next <= last) spans.push({ first: next, last });
  }
  return spans;
}
