/** Runs one step of a search or tail. The leader of each partition applies the filter, so that only matches cross the network. */
import { type Call, isUnexpected, leaderOf, offsetAt } from "../../broker/mod.ts";
import { InvariantBroken } from "../../base/mod.ts";
import { type Cpu, createCpu, type Deadline, narrow } from "../../io/mod.ts";
import { compileFilter, InvalidFilter, type RecordFilter } from "../filter/mod.ts";
import type { Int64, NodeId } from "../../protocol/mod.ts";
import type { RegistryServices } from "../../registry/mod.ts";
import type { Partition } from "../../replication/types.ts";
import type { TopicImage } from "../../state/mod.ts";
import { forwardHttp, type Problem } from "../../http/mod.ts";
import { checkEndIsKnown, led, Refused } from "../../http/api/mod.ts";
import { encodeCursor, type Range } from "./cursor.ts";
import { BUCKET_WAIT_MS, PartitionScan, type ScanContext, SHOWN_BYTES } from "./partition_scan.ts";
import { readableEnd } from "../records/peek.ts";
import { ReadBuffer, withReadMemory } from "../records/read_memory.ts";
import { partDecoder } from "../records/part_decoder.ts";
import { type FoundRecord, LIMIT, type SearchQuery } from "./search_schemas.ts";

/** Time after which a leader returns what it has found. */
const SCAN_MS = 200;
const TURN_MS = 10;
/** Time after which the partitions of a silent leader count as unavailable. */
const LEADER_MS = 8_000;
/** Limits for the matches of one step, which its partitions share. */
const RECORDS_MAX = 2_000;
const BYTES_MAX = 1024 * 1024;
/** Limits for one record, whose examination cannot be interrupted. */
const COST_LIMITS = { regex: 2_500_000, filter: 2_500_000 };

/** Returns the memory for the matches of one step on one leader. Each partition may return one match beyond its part of the limit. */
export const matchBytesOf = (partitions: number): number => BYTES_MAX + partitions * 3 * SHOWN_BYTES;

export interface ScanRequest {
  readonly topic: TopicImage;
  readonly query: SearchQuery;
  readonly ranges: readonly Range[];
  /** Time to wait for new records if all ranges are empty. */
  readonly waitMs: number;
}

export interface Scanned {
  /** The range before the step. It has both bounds, unless there is a `failure`. */
  readonly before: Range;
  readonly after: Range;
  readonly records: readonly FoundRecord[];
  readonly skipped: readonly string[];
  /** See `RecordFilter.warnings`. They concern all partitions of the step, and only one row has them. */
  readonly warnings: readonly string[];
  /** See `PartitionScan.rank`. */
  readonly rank: number;
  readonly failure: { readonly detail: string; readonly isThrottled: boolean } | null;
}

/** @throws {Refused} */
async function filterOf(query: SearchQuery): Promise<RecordFilter> {
  try {
    return await compileFilter({ ...query, key: query.key === undefined ? undefined : Uint8Array.fromBase64(query.key) }, COST_LIMITS);
  } catch (error) {
    if (!(error instanceof InvalidFilter)) throw error;
    const { term, accepted, message, span } = error;
    throw new Refused("INVALID_REQUEST", message, [{
      in: "query",
      path: term,
      accepted,
      got: query[term]!.slice(0, 100),
      ...(span && { span }),
    }]);
  }
}

export class Scanner {
  readonly #services: RegistryServices;
  /** Limits how many steps run at once, and so their share of a turn of the event loop. */
  readonly #queue: Cpu;

  constructor(services: RegistryServices) {
    this.#services = services;
    this.#queue = createCpu(services.io.deadlines);
  }

  /** @throws {Refused} if the filter is invalid. */
  async checkFilter(query: SearchQuery, { deadline }: Call): Promise<void> {
    if (query.regex === undefined && query.filter === undefined) await filterOf(query);
    else await this.#enqueue(() => filterOf(query), deadline);
  }

  /** Runs a job in a turn of its own, because even the compilation of an expression can take 100 ms. */
  #enqueue<T>(job: () => Promise<T>, deadline: Deadline): Promise<T> {
    return this.#queue.run(() => this.#nextTurn().then(job), deadline);
  }

  #nextTurn(): Promise<void> {
    return new Promise((resolve) => this.#services.io.timers.soon(resolve));
  }

  /** Groups ranges by their leader. This node gets those without a leader, and reports the reason. */
  byLeader(topic: TopicImage, ranges: readonly Range[]): Map<NodeId, Range[]> {
    return Map.groupBy(ranges, ({ partition }) => {
      const leader = leaderOf(this.#services, { topic: topic.name, partition });
      return leader.ok ? leader.value : this.#services.nodeId;
    });
  }

  /** Runs a step on a node. Returns one result for each range, also if the node fails. */
  async scanOn(node: NodeId, request: ScanRequest, call: Call): Promise<readonly Scanned[]> {
    const { io, nodeId, nodeRequests } = this.#services;
    if (node === nodeId) return await this.scan(request, call);
    const { topic, query, ranges, waitMs } = request;
    const now = io.clock.mono();
    const deadline = narrow(call.deadline, "admin.scan", now, Math.min(waitMs + LEADER_MS, 0.8 * (call.deadline.at - now)));
    const params = Object.entries({ ...query, cursor: encodeCursor(topic, ranges), waitMs }).map((
      [name, value],
    ): [string, string] => [name, String(value)]);
    const url = `http://localhost/v1/topics/${topic.name}/scan?${new URLSearchParams(params)}`;
    let detail: string;
    try {
      const response = await forwardHttp(nodeRequests!, node, { method: "GET", url, body: "" }, { caller: call.caller, deadline });
      if (response.ok) return await response.json() as Scanned[];
      detail = (await response.json() as Problem).detail;
    } catch (error) {
      if (!(error instanceof Error) || error instanceof InvariantBroken) throw error;
      detail = error.message;
    }
    return ranges.map((range) => failed(range, { detail: `Node ${node} has not searched the partition: ${detail}`, isThrottled: false }));
  }

  /** Runs a step on this node. */
  async scan(request: ScanRequest, call: Call): Promise<readonly Scanned[]> {
    const open = () => Promise.all(request.ranges.map((range) => this.#open(range, request, call)));
    let opened = await open();
    if (request.waitMs > 0 && opened.every((row) => "local" in row && row.start >= row.end)) {
      await this.#waitForRecords(opened as OpenRange[], request, call);
      opened = await open();
    }
    const ready = opened.filter((row) => "local" in row);
    const scanned = await withReadMemory(
      this.#services,
      call,
      matchBytesOf(ready.filter(({ start, end }) => start < end).length),
      (unpackedBytesMax) => this.#enqueue(() => this.#scanRanges(ready, request, call, unpackedBytesMax), call.deadline),
    );
    return [...scanned, ...opened.filter((row) => "failure" in row)];
  }

  /** Finds the bounds of a range, or the reason why this node cannot read it. */
  async #open(range: Range, { topic, query }: ScanRequest, { deadline }: Call): Promise<OpenRange | Scanned> {
    try {
      const local = await led(this.#services, { topic: topic.name, partition: range.partition }, deadline);
      checkEndIsKnown(local);
      const readable = readableEnd(local, query.isolation === "read_committed");
      const at = async (time: Int64) => (await offsetAt(local, time, readable, deadline))?.offset ?? readable;
      let { start = 0, end = readable } = range;
      if (range.start === undefined) {
        if (query.since !== undefined) start = await at(query.since);
        if (query.until !== undefined) end = await at(query.until);
        if (query.offset !== undefined && query.order === "oldest") start = Math.max(start, Math.min(query.offset, readable));
        else if (query.offset !== undefined) end = Math.min(end, query.offset + 1);
      }
      start = Math.min(Math.max(start, local.logStartOffset), local.highWatermark);
      end = Math.max(start, Math.min(end, readable));
      if (start < end) await this.#download(local, query.order === "oldest" ? start : end - 1, deadline);
      return { local, start, end };
    } catch (error) {
      return failed(range, failureOf(error));
    }
  }

  /** Waits for the bucket before a step takes its place in the queue. Otherwise a failing bucket would hold up all other searches. */
  async #download(local: Partition, fetchOffset: number, deadline: Deadline): Promise<void> {
    if (local.prepareRead(fetchOffset)) return;
    const until = narrow(deadline, "bucket.download", this.#services.io.clock.mono(), BUCKET_WAIT_MS);
    const { records } = await local.read({ fetchOffset, maxBytes: 0, atLeastOne: false, reader: "consumer" }, until);
    records.bufferRef.release();
  }

  async #waitForRecords(ranges: readonly OpenRange[], { query, waitMs }: ScanRequest, { deadline }: Call): Promise<void> {
    const { delayedFetches, io } = this.#services;
    const reader = query.isolation === "read_committed" ? "committed" : "consumer";
    if (ranges.some(({ local, end }) => readableEnd(local, reader === "committed") > end)) return;
    const watched = ranges.map(({ local, start }) => ({
      partition: local,
      target: { fetchOffset: start, maxBytes: 1, currentLeaderEpoch: local.leaderEpoch },
      readableBytesBefore: local.readableBytes(reader),
    }));
    const until = narrow(deadline, "admin.tail", io.clock.mono(), waitMs);
    await delayedFetches.wait(watched, reader, 1, until, { whenInterrupted: () => ({ cancel() {} }) });
  }

  async #scanRanges(ranges: readonly OpenRange[], { topic, query }: ScanRequest, call: Call, unpackedBytesMax: number): Promise<Scanned[]> {
    const { clock } = this.#services.io;
    const share = Math.max(1, ranges.filter(({ start, end }) => start < end).length);
    let turnEndsAt = -Infinity;
    const nextTurn = async () => {
      await this.#nextTurn();
      turnEndsAt = clock.mono() + TURN_MS;
    };
    const context: ScanContext = {
      services: this.#services,
      call,
      topic: topic.name,
      query,
      filter: await filterOf(query),
      decoder: await partDecoder(this.#services, topic.name, query, call),
      recordsMax: Math.min(query.limit ?? LIMIT, Math.ceil(RECORDS_MAX / share)),
      bytesMax: BYTES_MAX / share,
      unpackedBytesMax,
      buffer: new ReadBuffer(),
      pause: () => clock.mono() < turnEndsAt ? null : nextTurn(),
    };
    const scans = ranges.map(({ local, start, end }) => new PartitionScan(context, local, start, end));
    const failures = new Map<PartitionScan, Scanned["failure"]>();
    const step = (scan: PartitionScan, stopAt: number) => scan.step(stopAt).catch((error) => void failures.set(scan, failureOf(error)));
    const stopAt = clock.mono() + SCAN_MS;
    // Every partition must advance, because the merge waits for the partition that is furthest behind.
    for (const scan of scans) if (!scan.isDone) await step(scan, clock.mono() + SCAN_MS / share);
    while (clock.mono() < stopAt) {
      const [next] = scans.filter((scan) => !scan.isDone && !failures.has(scan)).sort((a, b) => a.rank - b.rank);
      if (next === undefined || next.isFull || !next.prepare()) break;
      await step(next, stopAt);
    }
    const firstRead = ranges.findIndex(({ start, end }) => start < end);
    return scans.map((scan, at) => {
      const { partition, start, end, records, skipped, rank } = scan;
      const before = { partition, start: ranges[at]!.start, end: ranges[at]!.end };
      const warnings = at === firstRead ? context.filter.warnings() : [];
      return { before, after: { partition, start, end }, records, skipped, warnings, rank, failure: failures.get(scan) ?? null };
    });
  }
}

interface OpenRange {
  readonly local: Partition;
  readonly start: number;
  readonly end: number;
}

const failed = (range: Range, failure: Scanned["failure"]): Scanned => (
  { before: range, after: range, records: [], skipped: [], warnings: [], rank: 0, failure }
);

/** Describes an error that concerns one partition. Throws all other errors again. */
function failureOf(error: unknown): Scanned["failure"] {
  if (error instanceof Refused) return { detail: error.message, isThrottled: error.problem.kafkaError === "THROTTLING_QUOTA_EXCEEDED" };
  if (!(error instanceof Error) || error instanceof InvariantBroken || isUnexpected(error)) throw error;
  return { detail: error.message, isThrottled: false };
}
