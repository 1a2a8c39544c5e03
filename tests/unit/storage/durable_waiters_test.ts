import { expect, test } from "bun:test";
import { DurableWaiters } from "../../../lib/storage/log/durable_waiters.ts";

test("DurableWaiters calls back in offset order, even if a lower offset is added later", () => {
  const waiters = new DurableWaiters();
  const called: string[] = [];
  for (const [name, offset] of [["a", 5], ["b", 9], ["c", 3], ["d", 5]] as const) waiters.push(offset, () => called.push(name));
  waiters.passed(6);
  expect(called).toEqual(["c", "a", "d"]);
  waiters.push(7, () => called.push("e"));
  waiters.passed(8);
  waiters.failAll(new Error("closed"));
  expect(called).toEqual(["c", "a", "d", "e", "b"]);
});
