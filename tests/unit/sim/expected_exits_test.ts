import { expect, test } from "bun:test";
import { ExpectedExits } from "../../../lib/sim/broker/expected_exits.ts";

const WRITE = 'Cannot commit: Cannot write "data/wal/0.wal": EIO; the outcome of pending writes is unknown';
const READ = 'Cannot use data directory "data": Cannot read "data/meta.json": EIO. The disk cannot read or write it';

test("a fault explains only its own kind of error", () => {
  const expectedExits = new ExpectedExits();
  expectedExits.add("readFails", 0, Infinity);
  expectedExits.add("diskFull", 0, 1_000);
  expect(expectedExits.explain(WRITE, 10)).toBe(false);
  expect(expectedExits.explain('Cannot write "data/checkpoint.tmp": ENOSPC', 10)).toBe(true);
  expect(expectedExits.explain(READ, 10)).toBe(true);
  expect(expectedExits.explain("Cannot sync: it did not end within 500 ms", 10)).toBe(false);
});

test("a single-call fault explains one exit, a lasting one all exits in its time", () => {
  const expectedExits = new ExpectedExits();
  expectedExits.add("syncFails", 0, Infinity);
  expectedExits.add("writeFails", 0, Infinity);
  expect([1, 2, 3].map((at) => expectedExits.explain(WRITE, at))).toEqual([true, true, false]);
  expectedExits.add("syncStalls", 0, 1_000);
  const late = "Cannot commit: the sync did not end within 500 ms";
  expect([1, 15_999, 16_001].map((at) => expectedExits.explain(late, at))).toEqual([true, true, false]);
});

test("if two faults explain an exit, the more specific one is used up", () => {
  const expectedExits = new ExpectedExits();
  expectedExits.add("syncFails", 0, Infinity);
  expectedExits.add("writeFails", 0, Infinity);
  expect(expectedExits.explain(WRITE, 1)).toBe(true);
  expect(expectedExits.explain('Cannot sync directory "data/wal": EIO', 2)).toBe(true);
});

test("an exit is expected only with the exit code for disk errors, and never after a broken invariant", () => {
  const expectedExits = new ExpectedExits();
  expectedExits.add("syncFails", 0, Infinity);
  expect(expectedExits.explainExit(1, WRITE, 1)).toBe(false);
  expect(expectedExits.explainExit(70, `Invariant broken: ${WRITE}`, 1)).toBe(false);
  expect(expectedExits.explainExit(70, WRITE, 1)).toBe(true);
  expectedExits.add("writeFails", 0, Infinity);
  expectedExits.heal(100);
  expect(expectedExits.explainExit(70, WRITE, 20_000)).toBe(false);
});
