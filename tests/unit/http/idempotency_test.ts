import { expect, test } from "bun:test";
import { IdempotencyKeys } from "../../../lib/http/api/idempotency.ts";
import { problem } from "../../../lib/http/problem.ts";

/** Counts how often the operation ran. The tests choose each response. */
function setup() {
  const clock = { now: 0, mono: () => clock.now, wall: () => clock.now };
  const keys = new IdempotencyKeys(clock);
  const done: string[] = [];
  const world = {
    clock,
    done,
    principal: "User:alice",
    answer: (): Response | Promise<Response> => Response.json({ done: done.length }),
    async ask(key: string, body = "{}"): Promise<readonly [status: number, body: unknown, replayed: string | null]> {
      const reply = await keys.once(world.principal, key, body, async () => {
        done.push(body);
        return await world.answer();
      });
      return [reply.status, await reply.json(), reply.headers.get("idempotency-replayed")];
    },
  };
  return world;
}

test("a key expires after ten minutes", async () => {
  const world = setup();
  expect(await world.ask("k")).toEqual([200, { done: 1 }, null]);
  world.clock.now = 10 * 60_000 - 1;
  expect(await world.ask("k")).toEqual([200, { done: 1 }, "true"]);
  world.clock.now = 10 * 60_000;
  expect(await world.ask("k")).toEqual([200, { done: 2 }, null]);
});

test("unknown outcomes are stored, rejections are not", async () => {
  const world = setup();
  world.answer = () => problem("timed-out", "nobody knows");
  expect((await world.ask("unknown"))[0]).toBe(504);
  world.answer = () => Response.json("done");
  expect((await world.ask("unknown")).slice(0, 1)).toEqual([504]);
  expect(world.done).toHaveLength(1);
  world.answer = () => problem("invalid-request", "not so");
  expect((await world.ask("refused"))[0]).toBe(400);
  world.answer = () => Response.json("done");
  expect(await world.ask("refused")).toEqual([200, "done", null]);
});

test("while a request is in progress, the same key gets 409, also for another request", async () => {
  const world = setup();
  const { promise, resolve } = Promise.withResolvers<Response>();
  world.answer = () => promise;
  const first = world.ask("k");
  expect((await world.ask("k"))[0]).toBe(409);
  expect((await world.ask("k", '{"other":1}'))[0]).toBe(422);
  resolve(Response.json("done"));
  expect(await first).toEqual([200, "done", null]);
  expect(await world.ask("k")).toEqual([200, "done", "true"]);
  expect(world.done).toHaveLength(1);
});

test("above 1,000 keys or 8 MiB, the oldest key is removed", async () => {
  const world = setup();
  for (let at = 0; at <= 1000; at++) await world.ask(`k${at}`);
  expect((await world.ask("k1"))[2]).toBe("true");
  expect((await world.ask("k0"))[2]).toBeNull();
  world.answer = () => Response.json("x".repeat(2 << 20));
  for (let at = 0; at < 5; at++) await world.ask(`large${at}`);
  expect((await world.ask("large0"))[2]).toBeNull();
  expect((await world.ask("large4"))[2]).toBe("true");
});

test("a principal with many keys or large responses does not remove the keys of others", async () => {
  const world = setup();
  await world.ask("k");
  world.principal = "User:mallory";
  for (let at = 0; at <= 1000; at++) await world.ask(`k${at}`);
  world.principal = "User:eve";
  world.answer = () => Response.json("x".repeat(2 << 20));
  for (let at = 0; at < 5; at++) await world.ask(`large${at}`);
  world.principal = "User:alice";
  expect(await world.ask("k")).toEqual([200, { done: 1 }, "true"]);
});

test("an unexpected error is stored as an unknown outcome", async () => {
  const world = setup();
  world.answer = () => problem("internal-error", "a bug");
  expect((await world.ask("k"))[0]).toBe(500);
  world.answer = () => Response.json("done");
  expect((await world.ask("k"))[0]).toBe(500);
  expect(world.done).toHaveLength(1);
});
