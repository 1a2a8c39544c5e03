/** The position of a search or tail in each partition. The client keeps it, so that any node can continue and no node stores anything. */
import type { TopicImage } from "../../state/mod.ts";
import { Refused } from "../../http/api/mod.ts";

/** The offsets of a partition that remain to be read. The leader fills in a missing bound. */
export interface Range {
  readonly partition: number;
  readonly start?: number | undefined;
  /** Exclusive. */
  readonly end?: number | undefined;
}

/** Keeps a cursor below the 8 KiB that proxies allow for a URL or a header. */
const PARTITIONS_MAX = 500;

export function encodeCursor({ topicId }: TopicImage, ranges: readonly Range[]): string {
  const rows = ranges.map(({ partition, start, end }) => [partition, start, end].flatMap((number) => number?.toString(36) ?? []).join("."));
  return `${topicId}.${rows.join("_")}`;
}

/** @throws {Refused} */
export function decodeCursor(topic: TopicImage, cursor: string): Range[] {
  const prefix = `${topic.topicId}.`;
  const rows = cursor.slice(prefix.length).split("_");
  if (!cursor.startsWith(prefix) || !rows.every((row) => /^[\da-z]{1,10}(?:\.[\da-z]{1,10}){0,2}$/.test(row))) {
    throw new Refused("INVALID_REQUEST", `The cursor is damaged, or belongs to another or a deleted topic: start again without it`, [
      { in: "query", path: "cursor", accepted: "the cursor of an earlier response", got: cursor.slice(0, 100) },
    ]);
  }
  const ranges = rows.map((row) => row.split(".").map((digits) => parseInt(digits, 36)));
  return checked(topic, ranges.map(([partition, start, end]) => ({ partition: partition!, start, end })));
}

/** Returns the ranges of a new search. @param partitions a list such as `0,3-5`. Default: all. @throws {Refused} */
export function initialRanges(topic: TopicImage, partitions = `0-${topic.partitions.length - 1}`): Range[] {
  const ranges = partitions.split(",").flatMap((part) => {
    const bounds = part.split("-").map(Number);
    const [first, last] = [Math.min(...bounds), Math.max(...bounds)];
    return Array.from({ length: Math.min(last - first, PARTITIONS_MAX) + 1 }, (_, at) => ({ partition: first + at }));
  });
  return checked(topic, ranges);
}

/** Removes duplicates. @throws {Refused} if there are too many partitions, or one does not exist. */
export function checked({ name, partitions }: TopicImage, given: readonly Range[]): Range[] {
  const ranges = [...new Map(given.map((range) => [range.partition, range])).values()];
  const unknown = ranges.find(({ partition }) => partition >= partitions.length);
  if (unknown !== undefined) {
    const detail = `There is no partition ${unknown.partition} of "${name}": the topic has ${partitions.length} partitions, starting at 0`;
    throw new Refused("UNKNOWN_TOPIC_OR_PARTITION", detail);
  }
  if (ranges.length > PARTITIONS_MAX) {
    throw new Refused("INVALID_REQUEST", `Cannot read more than ${PARTITIONS_MAX} partitions at once: choose some, for example 0-99`);
  }
  return ranges;
}
