/** Reads records from an embedded broker without a client. Returns committed records only, joins no group and commits no offset. */
import { type PartitionName, readBatches } from "../broker/mod.ts";
import type { Deadline } from "../io/mod.ts";
import { decodeBatch, type DecodedRecord, type Int64 } from "../protocol/mod.ts";
import type { Partition } from "../replication/types.ts";
import { RequestRefused, WaitTimeoutError } from "./errors.ts";
import { type Leader, Missing, type Nodes, type TimedCall, topicIn } from "./nodes.ts";

/** Types of keys and values for each `decode` option. With `json`, values are parsed and keys remain strings. */
export interface Decoded {
  readonly text: { readonly key: string | null; readonly value: string | null };
  readonly json: { readonly key: string | null; readonly value: unknown };
  readonly bytes: { readonly key: Uint8Array | null; readonly value: Uint8Array | null };
}

export type SeenRecord<As extends keyof Decoded = "text"> = Decoded[As] & {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  /** Milliseconds since 1970. A `bigint` if the value exceeds 2^53. */
  readonly timestamp: Int64;
  /** Headers by name. Values are strings, or bytes if `decode` is `"bytes"`. If a name occurs twice, the last value wins. */
  readonly headers: Readonly<Record<string, (As extends "bytes" ? Uint8Array : string) | null>>;
};

export interface RecordsOptions<As extends keyof Decoded = "text"> {
  /** Default: all partitions. */
  readonly partition?: number;
  /** Where to start: the first record (default), only future records, an offset, or the first record at or after a time. */
  readonly from?: "start" | "end" | number | Date;
  /** Number of records to wait for and return. Default: returns all records that exist now, without waiting. */
  readonly count?: number;
  /** Type of the keys and values in the result. Default: `"text"`. */
  readonly decode?: As;
  /** Time limit to wait for `count` records, in milliseconds. Default: 5,000 for a broker, and 15,000 for a cluster. */
  readonly timeoutMs?: number;
}

/** Maximum number of records that a call without `count` returns. */
const RECORDS_MAX = 100_000;
const READ_BYTES = 1024 * 1024;
/** Minimum time limit for one read. */
const READ_MS = 5_000;
/** Maximum size of a decompressed batch. Reading a larger one fails, so that it cannot use up the memory. */
const UNPACKED_BYTES_MAX = 256 * 1024 * 1024;

/**
 * Returns records ordered by partition and offset.
 * @throws {RequestRefused} for an unknown topic or partition, or if there are more than 100,000 records and no `count`.
 * @throws {WaitTimeoutError} if fewer than `count` records arrive in time.
 * @throws {SyntaxError} if `decode` is `"json"` and a value is not JSON.
 * @internal
 */
export async function records<As extends keyof Decoded>(
  nodes: Nodes,
  topic: string,
  options: RecordsOptions<As>,
  call: TimedCall,
): Promise<readonly SeenRecord<As>[]> {
  const { deadline } = call;
  const { count = Infinity, decode = "text" as As } = options;
  // Without an `await` before `readerAt`, "end" is the end at the time of the call.
  const known = nodes.image();
  const { partitions } = topicIn(known instanceof Missing ? await nodes.retry(call, () => nodes.image()) : known, topic);
  const wanted = options.partition === undefined ? partitions.map(({ partition }) => partition) : [options.partition];
  const wake = waker(nodes, deadline);
  try {
    const readers = await Promise.all(
      wanted.map((partition) =>
        nodes.read({ topic, partition }, call, (leader) => readerAt(leader.partition, options.from ?? "start", deadline))
      ),
    );
    for (;;) {
      for (const reader of readers) await reader.read(nodes, count === Infinity ? RECORDS_MAX + 1 : count, call, wake.watch);
      const found = readers.reduce((sum, { records }) => sum + records.length, 0);
      if (count === Infinity && found > RECORDS_MAX) {
        throw new RequestRefused(
          "INVALID_REQUEST",
          `Cannot read all of "${topic}": it has more than ${RECORDS_MAX} records. Set "count"`,
        );
      }
      if (count === Infinity || found >= count) {
        return readers.flatMap((reader) => reader.records.map((record) => seen(reader.name, record, decode))).slice(0, count);
      }
      if (!await wake.next()) {
        throw new WaitTimeoutError(`Cannot read "${topic}" in time: ${found} of ${count} records arrived within ${call.timeoutMs} ms`);
      }
    }
  } finally {
    wake.cancel();
  }
}

async function readerAt(partition: Partition, from: NonNullable<RecordsOptions["from"]>, deadline: Deadline): Promise<Reader> {
  if (from === "start") return new Reader(partition, partition.logStartOffset);
  if (from === "end") return new Reader(partition, partition.lastStableOffset);
  if (typeof from === "number") return new Reader(partition, Math.max(from, partition.logStartOffset));
  const found = await partition.findTimestamp(from.getTime(), deadline);
  return new Reader(partition, found?.offset ?? partition.lastStableOffset);
}

/** Reads one partition from its current leader. */
class Reader {
  readonly name: PartitionName;
  readonly records: DecodedRecord[] = [];
  #next: number;

  constructor({ topic, partition }: PartitionName, next: number) {
    this.name = { topic, partition };
    this.#next = next;
  }

  /** Reads to the end of the partition, or until there are `max` records. Calls `watch` with the leader's replica before each read. */
  async read(nodes: Nodes, max: number, call: TimedCall, watch: (partition: Partition) => void): Promise<void> {
    while (this.records.length < max) {
      const from = this.#next;
      const batches = await nodes.read(this.name, call, (leader) => {
        watch(leader.partition);
        return batchesFrom(leader, from, call);
      });
      if (batches.length === 0) return;
      for (const { bytes, nextOffset } of batches) {
        for (const record of bytes === null ? [] : decodeBatch(bytes, 0, UNPACKED_BYTES_MAX)) {
          if (record.offset >= from) this.records.push(record);
        }
        this.#next = nextOffset;
      }
    }
  }
}

async function batchesFrom(
  { node: { services }, partition: { topic, partition, lastStableOffset } }: Leader,
  from: number,
  call: TimedCall,
) {
  if (from >= lastStableOffset) return [];
  // `timeoutMs` limits the wait for new records. Existing records are returned even if it is 0.
  const deadline = { op: call.deadline.op, at: Math.max(call.deadline.at, services.io.clock.mono() + READ_MS) };
  const range = { topic, partition, from, maxBytes: READ_BYTES, isCommittedOnly: true };
  const read = await readBatches(services, range, { ...call, deadline });
  if (read.ok) return read.value;
  if (read.error === "NOT_LEADER_OR_FOLLOWER") return new Missing(read.message);
  throw new RequestRefused(read.error, read.message);
}

/** Watches partitions and nodes. If something changes between two calls of `next`, the second call returns at once. */
function waker(nodes: Nodes, deadline: Deadline) {
  let isChanged = false;
  let isOver = false;
  let resolve: (() => void) | null = null;
  const look = (over: boolean) => {
    isChanged = true;
    isOver ||= over;
    resolve?.();
  };
  const watched = new Set<Partition>();
  const subscriptions = [nodes.onChanged(() => look(false)), nodes.io.deadlines.wake(deadline, () => look(true))];
  return {
    watch(partition: Partition): void {
      if (!watched.has(partition)) subscriptions.push(partition.subscribe(() => look(false)));
      watched.add(partition);
    },
    /** Waits for new records or another leader. Returns false if the deadline has passed. */
    async next(): Promise<boolean> {
      if (!isChanged) await new Promise<void>((done) => resolve = done);
      isChanged = false;
      return !isOver;
    },
    cancel() {
      for (const subscription of subscriptions) subscription.cancel();
    },
  };
}

function seen<As extends keyof Decoded>({ topic, partition }: PartitionName, record: DecodedRecord, decode: As): SeenRecord<As> {
  const { offset, timestamp, key, value, headers } = record;
  const text = (bytes: Uint8Array | null) => bytes === null ? null : new TextDecoder().decode(bytes);
  const given = decode === "bytes"
    ? { key, value }
    : { key: text(key), value: decode === "json" && value !== null ? JSON.parse(text(value)!) as unknown : text(value) };
  return {
    topic,
    partition,
    offset,
    timestamp,
    ...given,
    headers: Object.fromEntries(headers.map(({ key, value }) => [key, decode === "bytes" ? value : text(value)])),
  } as SeenRecord<As>;
}
