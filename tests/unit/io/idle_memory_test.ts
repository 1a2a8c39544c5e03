import { expect, test } from "bun:test";
import { BufferPool } from "../../../lib/io/mod.ts";
import { IdleMemory } from "../../../lib/io/real/idle_memory.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";

const MIB = 1024 * 1024;

function idleMemory() {
  const time = new ManualTime();
  const events: string[] = [];
  const idle = new IdleMemory(time, () => events.push("collect"));
  idle.onIdle(() => events.push("free"));
  const receiveEachSecond = (byteLength: number, seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      idle.received(byteLength);
      time.advance(1_000);
    }
  };
  return { idle, events, receiveEachSecond };
}

test("IdleMemory frees memory twice after a load has ended, although heartbeats continue", () => {
  const { events, receiveEachSecond } = idleMemory();
  receiveEachSecond(10 * MIB, 3);
  receiveEachSecond(5_000, 300);
  expect(events).toEqual(["free", "collect", "free", "collect"]);
  receiveEachSecond(10 * MIB, 3);
  receiveEachSecond(0, 20);
  expect(events.length).toBe(8);
});

test("IdleMemory does not interrupt a light load with garbage collections", () => {
  const { events, receiveEachSecond } = idleMemory();
  receiveEachSecond(50_000, 600);
  expect(events).toEqual([]);
});

test("BufferPool drops its unused buffers when the process becomes idle, and keeps those in use", () => {
  const { idle, receiveEachSecond } = idleMemory();
  const pool = new BufferPool({ idleBytesMax: 16 * MIB }, idle);
  const used = pool.take(2 * MIB);
  pool.take(2 * MIB).release();
  expect(pool.stats).toEqual({ usedBytes: 2 * MIB, idleBytes: 2 * MIB, pieces: 1 });
  receiveEachSecond(4 * MIB, 1);
  receiveEachSecond(0, 5);
  expect(pool.stats).toEqual({ usedBytes: 2 * MIB, idleBytes: 0, pieces: 1 });
  used.release();
  expect(pool.stats).toEqual({ usedBytes: 0, idleBytes: 2 * MIB, pieces: 0 });
});
