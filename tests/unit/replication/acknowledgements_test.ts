import { expect, test } from "bun:test";
import fc from "fast-check";
import { Acknowledgements } from "../../../lib/replication/partition/acknowledgements.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";

function queue() {
  const time = new ManualTime();
  const acknowledgements = new Acknowledgements(time, time.deadlines);
  const results: string[] = [];
  const waiter = { acknowledged: (tag: number, error: string | null) => void results.push(`${tag} ${error}`) };
  const wait = (offset: number, budgetMs: number) => acknowledgements.wait(offset, time.deadlines.in("produce", budgetMs), waiter, offset);
  return { time, acknowledgements, results, wait };
}

test("Acknowledgements.advanceTo() completes lower offsets in order", async () => {
  const { acknowledgements, results, wait } = queue();
  wait(5, 100);
  wait(9, 100);
  wait(2, 100); // a duplicate batch waits for an older offset
  acknowledgements.advanceTo(5);
  await Promise.resolve();
  expect(results).toEqual(["2 null"]);
  acknowledgements.advanceTo(10);
  await Promise.resolve();
  expect(results).toEqual(["2 null", "5 null", "9 null"]);
  expect(acknowledgements.size).toBe(0);
});

test("Acknowledgements.wait() returns REQUEST_TIMED_OUT at its deadline without affecting others", async () => {
  const { time, acknowledgements, results, wait } = queue();
  wait(1, 1_000);
  wait(2, 50);
  wait(3, 500);
  time.advance(70);
  await Promise.resolve();
  expect(results).toEqual(["2 REQUEST_TIMED_OUT"]);
  time.advance(500);
  await Promise.resolve();
  expect(results).toEqual(["2 REQUEST_TIMED_OUT", "3 REQUEST_TIMED_OUT"]);
  acknowledgements.advanceTo(2);
  await Promise.resolve();
  expect(results.at(-1)).toBe("1 null");
});

test("Acknowledgements uses one timer for any number of calls", () => {
  const { time, wait } = queue();
  wait(0, 1_000);
  const armed = time.armed;
  for (let offset = 1; offset < 1_000; offset++) wait(offset, 1_000 + offset);
  expect(time.armed).toBe(armed);
});

test("Acknowledgements.failAll() completes all calls with the same error", async () => {
  const { acknowledgements, results, wait } = queue();
  wait(1, 100);
  wait(2, 100);
  acknowledgements.failAll("NOT_LEADER_OR_FOLLOWER");
  await Promise.resolve();
  expect(results).toEqual(["1 NOT_LEADER_OR_FOLLOWER", "2 NOT_LEADER_OR_FOLLOWER"]);
  expect(acknowledgements.size).toBe(0);
});

test("Acknowledgements completes every call once, for any order of offsets, ends and deadlines", async () => {
  const step = fc.oneof(
    fc.record({ kind: fc.constant("wait" as const), offset: fc.nat(50), budgetMs: fc.integer({ min: 1, max: 300 }) }),
    fc.record({ kind: fc.constant("passed" as const), end: fc.nat(50) }),
    fc.record({ kind: fc.constant("time" as const), ms: fc.integer({ min: 1, max: 200 }) }),
  );
  await fc.assert(fc.asyncProperty(fc.array(step, { maxLength: 60 }), async (steps) => {
    const time = new ManualTime();
    const acknowledgements = new Acknowledgements(time, time.deadlines);
    const waits: { offset: number; at: number; results: (string | null)[] }[] = [];
    for (const step of steps) {
      if (step.kind === "wait") {
        const deadline = time.deadlines.in("produce", step.budgetMs);
        const wait = { offset: step.offset, at: deadline.at, results: [] as (string | null)[] };
        waits.push(wait);
        acknowledgements.wait(step.offset, deadline, { acknowledged: (_, error) => void wait.results.push(error) }, 0);
      } else if (step.kind === "passed") {
        const due = waits.filter((wait) => wait.offset < step.end && wait.results.length === 0);
        acknowledgements.advanceTo(step.end);
        await Promise.resolve();
        for (const wait of due) expect(wait.results).toHaveLength(1);
      } else time.advance(step.ms);
      await Promise.resolve();
      for (const wait of waits) {
        expect(wait.results.length).toBeLessThanOrEqual(1);
        // Timers may fire up to 10 ms late, but never early.
        if (wait.results[0] === "REQUEST_TIMED_OUT") expect(time.mono()).toBeGreaterThanOrEqual(wait.at);
        if (wait.results.length === 0) expect(time.mono()).toBeLessThan(wait.at + 20);
      }
    }
    expect(acknowledgements.size).toBe(waits.filter((wait) => wait.results.length === 0).length);
  }));
});
