/** Moves the positions of groups back to the ends of the restored logs. Otherwise a group would skip the records that are written next. Pure. */
import {
  baseOffsetOf,
  CorruptRecords,
  DecodeError,
  encodeBatch,
  leaderEpochOf,
  patchCrc,
  readInt32,
  recordsOfCopy,
  writeInt32,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { decodeGroupRecord, encodeGroupRecord, type GroupRecord } from "../../state/groups/mod.ts";
import { decodeWindow, encodeWindow, windowBelow } from "../../state/share/mod.ts";
import type { RestoredEnds } from "../catalog/types.ts";

const LAST_OFFSET_DELTA_AT = 23;

type TopicEnds = RestoredEnds["topics"][number];

export class OffsetLimits {
  readonly manifestNumber: number;
  readonly #byName: ReadonlyMap<string, TopicEnds>;
  readonly #byId: ReadonlyMap<string, TopicEnds>;

  constructor({ manifestNumber, topics }: RestoredEnds) {
    this.manifestNumber = manifestNumber;
    this.#byName = new Map(topics.map((topic) => [topic.name, topic]));
    this.#byId = new Map(topics.map((topic) => [topic.topicId, topic]));
  }

  /** Yields the restored batches of `__consumer_offsets` with positions that lie within the logs. */
  *limit(batches: Iterable<Uint8Array>): Iterable<Uint8Array> {
    for (const batch of batches) {
      const stored = recordsOfCopy(batch);
      const values = stored.map(({ key, value }) => key === null || value === null ? value : this.#valueOf(key, value));
      if (values.every((value, at) => value === stored[at]!.value)) {
        yield batch;
        continue;
      }
      const baseOffset = baseOffsetOf(batch);
      const records = stored.map((record, at) => ({ ...record, value: values[at]!, offsetDelta: record.offset - baseOffset }));
      yield withOffsetsOf(batch, encodeBatch({ baseOffset, leaderEpoch: leaderEpochOf(batch), records }));
    }
  }

  #valueOf(key: Uint8Array, value: Uint8Array): Uint8Array | null {
    try {
      const record = decodeGroupRecord(key, value);
      const limited = record && this.#limited(record);
      return limited === null ? value : encodeGroupRecord(limited).value;
    } catch (error) {
      // The coordinator skips such a record, and reports it.
      if (error instanceof DecodeError || error instanceof CorruptRecords) return value;
      throw error;
    }
  }

  /** Returns null if the record stays as it is. */
  #limited(record: GroupRecord): GroupRecord | null {
    if (record.kind === "offset" && record.value !== null) {
      const [topic, { topicId, offset }] = [this.#byName.get(record.topic), record.value];
      const end = topicId === ZERO_UUID || topicId === topic?.topicId ? topic?.ends[record.partition] : undefined;
      if (end === undefined) return { ...record, value: null };
      return offset <= end ? null : { ...record, value: { ...record.value, offset: end, leaderEpoch: -1 } };
    }
    if (record.kind !== "sharePosition" || record.value === null) return null;
    const window = decodeWindow(record.value.window);
    const limited = windowBelow(window, this.#byId.get(record.topicId)?.ends[record.partition] ?? 0);
    return limited === window ? null : { ...record, value: { ...record.value, window: encodeWindow(limited) } };
  }
}

/** Gives a new batch the last offset of the old one, whose last records compaction may have removed. */
function withOffsetsOf(old: Uint8Array, batch: Uint8Array): Uint8Array {
  writeInt32(batch, LAST_OFFSET_DELTA_AT, readInt32(old, LAST_OFFSET_DELTA_AT));
  patchCrc(batch, 0);
  return batch;
}
