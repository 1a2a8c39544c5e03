import { expect, test } from "bun:test";
import { createDeadlines, DeadlineExceeded } from "../../../lib/io/mod.ts";
import { MemoryPool, type Reservation } from "../../../lib/io/memory_pool.ts";
import { ManualTime } from "../../support/io/manual_time.ts";

function poolOf(limitBytes: number) {
  const time = new ManualTime();
  const deadlines = createDeadlines(time.clock, time.timers);
  const pool = new MemoryPool(limitBytes, deadlines);
  const granted: string[] = [];
  const take = (client: string, bytes: number, waitMs = 60_000): Promise<Reservation | null> =>
    pool.take(client, bytes, deadlines.in("test", waitMs)).then((reservation) => (reservation && granted.push(client), reservation));
  return { time, deadlines, pool, granted, take };
}

test("MemoryPool keeps a quarter free for other clients, however much one client wants", async () => {
  const { time, pool, granted, take } = poolOf(100);
  void [take("heavy", 1_000), take("heavy", 1), take("light", 25)];
  await time.settle();
  expect([granted, pool.usedBytes]).toEqual([["heavy", "light"], 100]);
});

test("MemoryPool gives freed memory to the client that holds least", async () => {
  const { time, granted, take } = poolOf(100);
  await Promise.all([take("heavy", 50), take("other", 25)]);
  const freed = await take("heavy", 25);
  void [take("heavy", 25), take("light", 25)];
  freed!.release();
  await time.settle();
  expect(granted.slice(3)).toEqual(["light"]);
  expect(() => freed!.release()).toThrow("released once");
});

test("MemoryPool ends a wait at its deadline, and then serves the waiters behind it", async () => {
  const { time, take } = poolOf(100);
  await Promise.all([take("a", 45), take("b", 45)]);
  const [first, second] = [take("c", 20, 100), take("a", 5)];
  time.advance(200);
  expect([await first, await second]).toEqual([null, expect.anything()]);
});

test("MemoryPool.run() frees the memory of a failed job, and does not start a job after its deadline", async () => {
  const { time, deadlines, pool, take } = poolOf(100);
  await expect(pool.run("a", 10, deadlines.in("test", 100), () => Promise.reject(new Error("failed")))).rejects.toThrow("failed");
  expect(pool.usedBytes).toBe(0);
  await take("a", 75);
  const late = pool.run("a", 10, deadlines.in("test", 100), () => Promise.resolve("started")).catch((error) => error);
  time.advance(200);
  expect(await late).toBeInstanceOf(DeadlineExceeded);
});
