/** Sends the new records of a topic as server-sent events. Each leader has one pending step, which waits for records like a fetch. */
import type { Caller, Services } from "../../broker/mod.ts";
import { sleep } from "../../io/mod.ts";
import type { NodeId } from "../../protocol/mod.ts";
import type { TopicImage } from "../../state/mod.ts";
import { Refused, topicNamed } from "../../http/api/mod.ts";
import { checked, decodeCursor, encodeCursor, initialRanges, type Range } from "./cursor.ts";
import type { Scanned, Scanner } from "./scanner.ts";
import { merge, notesOf } from "./search.ts";
import { type FoundRecords, LIMIT_MAX, type SearchQuery } from "./search_schemas.ts";

/** Maximum time between two events. Proxies close silent connections. */
const WAIT_MS = 5_000;
const STEP_MS = 30_000;
/** Pause before a step, so that a busy topic causes few large events. */
const PAUSE_MS = 50;
const RETRY_MS = 500;

export class Tail {
  readonly #services: Services;
  readonly #scanner: Scanner;
  readonly #topic: TopicImage;
  readonly #query: SearchQuery;
  readonly #caller: Caller;
  /** Position in each partition after the events so far. */
  readonly #ranges: Map<number, Range>;
  /** Latest result of each partition that has failed. */
  readonly #failed = new Map<number, Scanned>();
  /** Partitions whose step is pending or in `#finished`. */
  readonly #busy = new Set<number>();
  readonly #finished: Promise<readonly Scanned[]>[] = [];
  readonly #warned = new Set<string>();
  #onFinished = (): void => {};
  /** While false, the next event waits for a new step on each leader that has none pending. */
  #isStarted = false;
  #isReaderWaiting = false;

  /** @throws {Refused} */
  constructor(services: Services, scanner: Scanner, topic: TopicImage, query: SearchQuery, caller: Caller) {
    this.#services = services;
    this.#scanner = scanner;
    this.#topic = topic;
    // Without a cursor, each partition starts at its end.
    this.#query = { ...query, order: "oldest", offset: Number.MAX_SAFE_INTEGER, limit: LIMIT_MAX };
    this.#caller = caller;
    const ranges = query.cursor === undefined ? initialRanges(topic, query.partitions) : decodeCursor(topic, query.cursor);
    this.#ranges = new Map(ranges.map(({ partition, start }) => [partition, { partition, start }]));
  }

  /** Waits for the next event. Steps start only here, so a slow reader causes no backlog. @throws {Refused} if the topic was deleted. */
  async next(): Promise<{ readonly id: string; readonly data: FoundRecords }> {
    const steps = [...this.#scanner.byLeader(this.#topic, this.#idleRanges())].map(([node, ranges]) => this.#start(node, ranges));
    // The first event has the positions of all partitions, so that a client can resume after it without a gap.
    this.#isReaderWaiting = true;
    if (!this.#isStarted) await Promise.allSettled(steps);
    else if (this.#finished.length === 0) await new Promise<void>((resolve) => this.#onFinished = resolve);
    this.#isReaderWaiting = false;
    this.#isStarted = true;
    const rows = (await Promise.all(this.#finished.splice(0))).flat();
    for (const row of rows) {
      const { partition, start } = row.after;
      this.#ranges.set(partition, { partition, start });
      this.#busy.delete(partition);
      if (row.failure === null) this.#failed.delete(partition);
      else this.#failed.set(partition, row);
    }
    const { records } = merge(rows, this.#query, Infinity, () => false);
    const data = { records, ...notesOf(rows, this.#warned), unavailable: notesOf([...this.#failed.values()]).unavailable };
    return { id: encodeCursor(this.#topic, [...this.#ranges.values()]), data };
  }

  /** Returns the ranges without a pending step. Adds the partitions that were created meanwhile. */
  #idleRanges(): Range[] {
    const topic = topicNamed(this.#topic.name, this.#services);
    if (topic.topicId !== this.#topic.topicId) throw new Refused("UNKNOWN_TOPIC_OR_PARTITION", `Topic "${topic.name}" was deleted`);
    for (const { partition } of this.#query.partitions === undefined ? topic.partitions : []) {
      if (!this.#ranges.has(partition)) this.#ranges.set(partition, { partition, start: 0 });
    }
    return checked(topic, [...this.#ranges.values()]).filter(({ partition }) => !this.#busy.has(partition));
  }

  #start(node: NodeId, ranges: readonly Range[]): Promise<void> {
    const { timers, deadlines } = this.#services.io;
    const hasFailed = ranges.some(({ partition }) => this.#failed.has(partition));
    const pauseMs = !this.#isStarted ? 0 : hasFailed ? RETRY_MS : PAUSE_MS;
    const request = { topic: this.#topic, query: this.#query, ranges, waitMs: this.#isStarted && !hasFailed ? WAIT_MS : 0 };
    for (const { partition } of ranges) this.#busy.add(partition);
    const step = sleep(timers, pauseMs)
      .then(() => this.#scanner.scanOn(node, request, { caller: this.#caller, deadline: deadlines.in("admin.tail", STEP_MS) }));
    const finish = () => {
      this.#finished.push(step);
      this.#onFinished();
    };
    // Records are not kept for a reader that is still busy with the previous event. They are read again for its next one.
    const drop = () => {
      for (const { partition } of ranges) this.#busy.delete(partition);
      this.#isStarted = false;
    };
    return step.then((rows) => {
      const hasRecords = rows.some(({ records }) => records.length > 0);
      return hasRecords && !this.#isReaderWaiting ? drop() : finish();
    }, finish);
  }
}
