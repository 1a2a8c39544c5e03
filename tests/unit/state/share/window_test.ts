/** Tests the window of a share group with examples, and against a model that keeps one state for each offset. */
import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { type AcknowledgeType, CorruptRecords } from "../../../../lib/protocol/mod.ts";
import {
  type Claim,
  decodeWindow,
  type DeliveryRules,
  DeliveryWindow,
  encodeWindow,
  windowAt,
  windowBelow,
} from "../../../../lib/state/share/mod.ts";

const RULES: DeliveryRules = {
  lockMs: 100,
  deliveriesMax: 5,
  locksMax: 1_000,
  waitingMax: 1_000,
  backoffMs: 0,
  backoffMaxMs: 1_000,
  deadLetterTopic: null,
};

/** A window over a log in which each record is a batch, unless `batch` says otherwise. */
class Queue {
  window = new DeliveryWindow(windowAt(0));
  time = 1_000;
  start = 0;
  readonly rules: DeliveryRules;

  constructor(readonly end: number, rules: Partial<DeliveryRules> = {}, readonly dueAt = (_offset: number) => 0, readonly batch = 1) {
    this.rules = { ...RULES, ...rules };
  }

  get now() {
    return { mono: this.time, wall: this.time };
  }

  /** Returns triples of the first offset, the last offset and the delivery count. */
  fetch(owner: string, wanted: number, isRecordLimit = true): number[][] {
    this.window.update(this.start, this.rules, this.now);
    const claim: Claim = { owner, wanted, isRecordLimit, isClosed: false, acquired: [] };
    for (let from = 0, span; claim.wanted > 0 && !claim.isClosed && (span = this.window.next(from, this.end, this.rules));) {
      from = span.first - span.first % this.batch + this.batch;
      this.window.offer(claim, { first: span.first, last: from - 1 }, this.dueAt(span.first), this.rules, this.now);
    }
    return claim.acquired.map(({ firstOffset, lastOffset, deliveryCount }) => [firstOffset, lastOffset, deliveryCount]);
  }

  acknowledge(owner: string, type: AcknowledgeType, first: number, last = first): number | null {
    this.window.update(this.start, this.rules, this.now);
    return this.window.acknowledge(owner, [{ first, last, type }], this.rules, this.now);
  }

  changeLeader(): void {
    const stored = { endOffset: this.window.endOffset, leaderEpoch: 3, ranges: this.window.storedRanges() };
    expect(decodeWindow(encodeWindow(stored))).toEqual(stored);
    this.window = new DeliveryWindow(stored);
  }
}

describe("DeliveryWindow", () => {
  test("lets any number of records pass one that is held", () => {
    const queue = new Queue(10_000, { locksMax: 10 });
    expect(queue.fetch("slow", 1)).toEqual([[0, 0, 1]]);
    for (let first = 1; first < 10_000; first += 9) {
      expect(queue.fetch("fast", 100)).toEqual([[first, first + 8, 1]]);
      queue.acknowledge("fast", "accept", first, first + 8);
    }
    expect(queue.window.backlog(10_000)).toEqual({
      startOffset: 0,
      waiting: 0,
      inProgress: 1,
      delayed: 0,
      pendingDeadLetters: 0,
      oldestOffset: 0,
    });
  });

  test("acquires a batch to its end unless the fetch has a record limit", () => {
    const queue = new Queue(300, {}, undefined, 100);
    expect([queue.fetch("a", 10, true), queue.fetch("b", 10, false)]).toEqual([[[0, 9, 1]], [[10, 99, 1]]]);
  });

  test("doubles the back-off up to its limit", () => {
    const queue = new Queue(1, { backoffMs: 300, deliveriesMax: 10 });
    queue.fetch("a", 1);
    for (const [at, delayMs] of [300, 600, 1_000, 1_000].entries()) {
      queue.acknowledge("a", "release", 0);
      queue.time += delayMs - 1;
      expect(queue.fetch("a", 1)).toEqual([]);
      queue.time++;
      expect(queue.fetch("a", 1)).toEqual([[0, 0, at + 2]]);
    }
  });

  test("delivers records that fail together in smaller parts, and the last attempt alone", () => {
    const queue = new Queue(16, {}, undefined, 16);
    const sizes = Array.from({ length: 5 }, () => {
      const [[first, last]] = queue.fetch("a", 100) as [[number, number]];
      queue.acknowledge("a", "release", first, last);
      return last - first + 1;
    });
    expect(sizes).toEqual([16, 16, 16, 8, 1]);
  });

  test("passes delayed records until too many of them wait", () => {
    const queue = new Queue(10, { waitingMax: 3 }, (offset) => offset % 2 === 0 ? 2_000 : 0);
    expect(queue.fetch("a", 10)).toEqual([[1, 1, 1], [3, 3, 1]]);
    queue.acknowledge("a", "accept", 1);
    queue.acknowledge("a", "accept", 3);
    expect(queue.window.wakeAt(queue.now)).toBeLessThanOrEqual(2_000);
    queue.time = 2_000;
    expect(queue.fetch("a", 10)).toEqual([[0, 0, 1], [2, 2, 1], [4, 9, 1]]);
  });

  test("applies no acknowledgement if one of them is wrong", () => {
    const { window, rules, now } = new Queue(4);
    window.offer({ owner: "a", wanted: 2, isRecordLimit: true, isClosed: false, acquired: [] }, { first: 0, last: 3 }, 0, rules, now);
    expect(window.acknowledge("a", [{ first: 0, last: 0, type: "accept" }, { first: 1, last: 2, type: "accept" }], rules, now)).toBe(2);
    expect([window.lockedCount, window.revision]).toEqual([2, 0]);
  });

  test("does not skip the offsets before a gap or an offer", () => {
    const { window, rules, now } = new Queue(10);
    const claim: Claim = { owner: "a", wanted: 5, isRecordLimit: true, isClosed: false, acquired: [] };
    window.finish({ first: 2, last: 4 });
    window.offer(claim, { first: 5, last: 9 }, 0, rules, now);
    expect([window.endOffset, claim.acquired]).toEqual([0, []]);
  });

  test("behaves like one state for each offset", () => {
    const owner = fc.constantFrom("a", "b");
    const step = fc.oneof(
      {
        weight: 4,
        arbitrary: fc.record({ kind: fc.constant("fetch"), owner, wanted: fc.integer({ min: 1, max: 9 }), isLimit: fc.boolean() }),
      },
      {
        weight: 8,
        arbitrary: fc.record({
          kind: fc.constantFrom("accept", "release", "release", "reject", "renew"),
          owner,
          pick: fc.nat(20),
          more: fc.nat(2),
        }),
      },
      fc.record({ kind: fc.constantFrom("wait", "wait", "failover", "retention", "close", "bury"), owner, pick: fc.nat(80) }),
    );
    const rules = fc.record({
      deliveriesMax: fc.integer({ min: 1, max: 4 }),
      locksMax: fc.integer({ min: 1, max: 12 }),
      waitingMax: fc.integer({ min: 1, max: 12 }),
      backoffMs: fc.constantFrom(0, 30),
      deadLetterTopic: fc.constantFrom(null, "dlq.a"),
    });
    fc.assert(
      fc.property(rules, fc.integer({ min: 1, max: 5 }), fc.array(step, { maxLength: 120, size: "max" }), (rules, batch, steps) => {
        const model = new Model(new Queue(60, rules, (offset) => Math.floor(offset / batch) % 4 === 1 ? 1_150 : 0, batch));
        for (const one of steps) model.run(one);
        model.drain();
      }),
      { numRuns: 300 },
    );
  });
});

interface Job {
  state: "waiting" | "held" | "dead" | "done";
  deliveries: number;
  owner: string;
  until: number;
}

class Model {
  readonly #jobs: Job[];

  constructor(readonly queue: Queue) {
    this.#jobs = Array.from(
      { length: queue.end },
      (_, offset) => ({ state: "waiting", deliveries: 0, owner: "", until: queue.dueAt(offset) }),
    );
  }

  run({ kind, owner, ...step }: { kind: string; owner: string; pick?: number; more?: number; wanted?: number; isLimit?: boolean }): void {
    const { queue } = this;
    const held = this.#jobs.filter(({ state }) => state === "held");
    if (kind === "fetch") this.#fetch(owner, step.wanted!, step.isLimit!);
    else if (kind === "wait") queue.time += step.pick!;
    else if (kind === "retention") queue.start = Math.min(queue.end, queue.start + step.pick! % 8);
    else if (kind === "bury") this.#bury();
    else if (kind === "close") {
      queue.window.releaseAll(owner, queue.rules, queue.now);
      for (const job of held) if (job.owner === owner) this.#fail(job);
    } else if (kind === "failover") {
      queue.changeLeader();
      for (const job of held) Object.assign(job, { state: "waiting", deliveries: job.deliveries - 1, until: 0 });
    } else this.#acknowledge(owner, kind as AcknowledgeType, Math.max(0, this.#jobs.indexOf(held[step.pick! % held.length]!)), step.more!);
    this.#compare();
  }

  /** All records end done, whatever has happened before. */
  drain(): void {
    for (let round = 0; this.#jobs.some(({ state }) => state !== "done"); round++) {
      expect(round).toBeLessThan(500);
      this.queue.time += 50;
      this.#compare();
      this.#bury();
      for (const [first, last] of this.#fetch("c", 9, true)) this.#acknowledge("c", "accept", first!, last! - first!);
    }
  }

  #fetch(owner: string, wanted: number, isLimit: boolean): number[][] {
    const { queue } = this;
    const acquired = queue.fetch(owner, wanted, isLimit);
    for (const [first, last, count] of acquired) {
      for (const job of this.#jobs.slice(first, last! + 1)) {
        expect([job.state, job.deliveries + 1, job.until <= queue.time]).toEqual(["waiting", count!, true]);
        Object.assign(job, { state: "held", deliveries: count, owner, until: queue.time + queue.rules.lockMs });
        wanted--;
      }
    }
    expect(wanted).toBeGreaterThan(isLimit ? -1 : -queue.batch);
    return acquired;
  }

  #acknowledge(owner: string, type: AcknowledgeType, first: number, more: number): void {
    const last = Math.min(this.queue.end - 1, first + more);
    const jobs = this.#jobs.slice(Math.max(first, this.queue.window.startOffset), last + 1);
    const isValid = jobs.every((job) => job.state === "held" && job.owner === owner);
    expect(this.queue.acknowledge(owner, type, first, last) === null).toBe(isValid);
    for (const job of isValid ? jobs : []) {
      if (type === "release") this.#fail(job);
      else if (type === "renew") job.until = this.queue.time + this.queue.rules.lockMs;
      else job.state = type === "reject" && this.queue.rules.deadLetterTopic !== null ? "dead" : "done";
    }
  }

  #fail(job: Job): void {
    const { deliveriesMax, deadLetterTopic, backoffMs } = this.queue.rules;
    job.state = job.deliveries < deliveriesMax ? "waiting" : deadLetterTopic === null ? "done" : "dead";
    job.until = this.queue.time + backoffMs * 2 ** (job.deliveries - 1);
  }

  #bury(): void {
    for (const range of this.queue.window.deadRanges()) this.queue.window.finish(range);
    for (const job of this.#jobs) if (job.state === "dead") job.state = "done";
  }

  #compare(): void {
    const { window, rules, start, now, end } = this.queue;
    window.update(start, rules, now);
    for (const [offset, job] of this.#jobs.entries()) {
      if (offset < start) job.state = "done";
      if (job.state === "held" && job.until <= now.mono) this.#fail(job);
    }
    const count = (state: Job["state"]) => this.#jobs.filter((job) => job.state === state).length;
    const { waiting, delayed, inProgress, pendingDeadLetters } = window.backlog(end);
    expect([waiting + delayed, inProgress, pendingDeadLetters]).toEqual([count("waiting"), count("held"), count("dead")]);
    expect(inProgress).toBeLessThanOrEqual(rules.locksMax);
    expect(window.waitingCount + inProgress).toBeLessThanOrEqual(rules.waitingMax + rules.locksMax);
    const stored = window.storedRanges().flatMap(({ first, last }) => Array.from({ length: last - first + 1 }, (_, at) => first + at));
    expect(stored).toEqual([...this.#jobs.keys()].filter((offset) => offset < window.endOffset && this.#jobs[offset]!.state !== "done"));
  }
}

describe("a stored window", () => {
  test("is cut at the end of a shorter log", () => {
    const range = (first: number, last: number) => ({ first, last, state: "available", deliveries: 1, owner: "", until: 0 } as const);
    const window = { endOffset: 20, leaderEpoch: 2, ranges: [range(1, 2), range(5, 12), range(15, 16)] };
    expect(windowBelow(window, 20)).toBe(window);
    expect(windowBelow(window, 8)).toEqual({ endOffset: 8, leaderEpoch: -1, ranges: [range(1, 2), range(5, 7)] });
  });

  test("is decoded from any bytes into valid ranges, or refused", () => {
    fc.assert(
      fc.property(fc.uint8Array({ max: 12, maxLength: 20 }), (bytes) => {
        try {
          new DeliveryWindow(decodeWindow(bytes)).storedRanges();
        } catch (error) {
          expect(error).toBeInstanceOf(CorruptRecords);
        }
      }),
      { numRuns: 1_000 },
    );
  });
});
