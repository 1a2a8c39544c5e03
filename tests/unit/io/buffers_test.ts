import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { InvariantBroken } from "../../../lib/base/mod.ts";
import { BufferPool, ByteBudget, type Piece, SLAB_BYTES } from "../../../lib/io/mod.ts";

describe("BufferPool", () => {
  test("drops unused buffers of old sizes in favour of the sizes in use", () => {
    const pool = new BufferPool({ idleBytesMax: 8 * SLAB_BYTES });
    const small = Array.from({ length: 8 }, () => pool.take(SLAB_BYTES));
    for (const piece of small) piece.release();
    const large = pool.take(4 * SLAB_BYTES);
    const { buffer } = large.bytes;
    large.release();
    expect(pool.stats.idleBytes).toBeLessThanOrEqual(8 * SLAB_BYTES);
    expect(pool.take(4 * SLAB_BYTES).bytes.buffer).toBe(buffer);
  });

  test("pieces never overlap while they are in use, and all buffers return to the pool", () => {
    const step = fc.oneof(
      fc.record({ take: fc.oneof(fc.integer({ min: 1, max: 5000 }), fc.integer({ min: 1, max: 3 * SLAB_BYTES })) }),
      fc.record({ release: fc.nat() }),
      fc.record({ retain: fc.nat() }),
    );
    fc.assert(
      fc.property(fc.array(step, { maxLength: 80 }), (steps) => {
        const pool = new BufferPool({ idleBytesMax: 4 * SLAB_BYTES });
        const held: { piece: Piece; mark: number; count: number }[] = [];
        let mark = 0;
        const release = (index: number) => {
          const entry = held[index]!;
          expect(entry.piece.bytes[0]).toBe(entry.mark);
          expect(entry.piece.bytes.at(-1)).toBe(entry.mark);
          entry.piece.release();
          if (--entry.count === 0) held.splice(index, 1);
        };
        for (const step of steps) {
          if ("take" in step) {
            const piece = pool.take(step.take);
            expect(piece.bytes.length).toBe(step.take);
            mark = (mark + 1) % 256;
            piece.bytes.fill(mark);
            held.push({ piece, mark, count: 1 });
          } else if (held.length === 0) continue;
          else if ("retain" in step) {
            const entry = held[step.retain % held.length]!;
            entry.piece.retain();
            entry.count++;
          } else release(step.release % held.length);
          expect(pool.stats.pieces).toBe(held.length);
          expect(pool.stats.idleBytes).toBeLessThanOrEqual(4 * SLAB_BYTES);
        }
        while (held.length > 0) release(0);
        expect(pool.stats.pieces).toBe(0);
        // Only the slab for the next pieces is still in use.
        expect(pool.stats.usedBytes).toBeLessThanOrEqual(SLAB_BYTES);
      }),
      { numRuns: 100 },
    );
  });

  test("a pool that is little used stays small, and a busy one allocates large slabs", () => {
    const pool = new BufferPool({ idleBytesMax: 0 });
    for (let i = 0; i < 10_000; i++) pool.take(100).release();
    expect(pool.stats.usedBytes).toBeLessThanOrEqual(SLAB_BYTES / 32);
    const buffers = new Set(Array.from({ length: 20_000 }, () => pool.take(1000).bytes.buffer));
    expect(buffers.size).toBeLessThan(40);
    expect(pool.take(SLAB_BYTES).bytes.buffer.byteLength).toBe(SLAB_BYTES);
  });

  test("small long-lived pieces between large short-lived ones do not keep a slab each", () => {
    const pool = new BufferPool({ idleBytesMax: 4 * SLAB_BYTES });
    const buffers = new Set<ArrayBufferLike>();
    // Records that wait for their segment, and reads of older records.
    for (let i = 0; i < 1000; i++) {
      pool.take(2000);
      const read = pool.take(SLAB_BYTES);
      buffers.add(read.bytes.buffer);
      read.release();
    }
    expect(pool.stats.usedBytes).toBeLessThan(16 * SLAB_BYTES);
    expect(buffers.size).toBeLessThan(16);
  });

  test("reuses its buffers", () => {
    const pool = new BufferPool({ idleBytesMax: 8 * SLAB_BYTES });
    const buffers = new Set<ArrayBufferLike>();
    for (let i = 0; i < 1000; i++) {
      const pieces = [pool.take(SLAB_BYTES), pool.take(700_000), pool.take(3 * SLAB_BYTES)];
      for (const piece of pieces) {
        buffers.add(piece.bytes.buffer);
        piece.release();
      }
    }
    expect(buffers.size).toBeLessThanOrEqual(6);
  });

  test("releasing a buffer reference too often is an invariant error", () => {
    const pool = new BufferPool({ idleBytesMax: 0 });
    const piece = pool.take(10);
    const freed: number[] = [];
    piece.whenFreed((length) => freed.push(length));
    piece.retain();
    piece.release();
    expect(freed).toEqual([]);
    piece.release();
    expect(freed).toEqual([10]);
    expect(() => piece.release()).toThrow(InvariantBroken);
    expect(() => piece.retain()).toThrow(InvariantBroken);
  });
});

describe("ByteBudget", () => {
  const limits = { softBytes: 100, resumeBytes: 60 };
  const reader = (name: string, log: string[], loadRank = 0, frameBytes = 50) => ({
    loadRank,
    client: null,
    frameBytes,
    onRoom: () => void log.push(name),
  });

  test("pauses readers above the soft limit and resumes them in order below the resume limit", () => {
    const budget = new ByteBudget(limits);
    const log: string[] = [];
    const [a, b] = [reader("a", log), reader("b", log)];
    budget.take(90);
    budget.completed(90, a);
    expect(budget.shouldWait(a, true)).toBe(false);
    budget.take(20);
    expect(budget.shouldWait(a, true)).toBe(true);
    budget.waitForRoom(a);
    budget.waitForRoom(b);
    budget.releasePartial(20);
    expect(log).toEqual([]);
    budget.release(30);
    expect(log).toEqual(["a", "b"]);
    expect(budget.stats).toEqual({ heldBytes: 60, partialBytes: 0, waiting: 0, pauses: 2 });
  });

  test("resumes the reader with the least load first", () => {
    const budget = new ByteBudget(limits);
    const log: string[] = [];
    budget.take(110);
    budget.completed(110, reader("other", log));
    for (const rank of [3, 1, 4, 2]) budget.waitForRoom(reader(`rank ${rank}`, log, rank));
    budget.release(110);
    expect(log).toEqual(["rank 1", "rank 2", "rank 3", "rank 4"]);
  });

  test("a reader without an incomplete frame continues while incomplete frames use all memory", () => {
    const budget = new ByteBudget(limits);
    budget.take(101);
    expect([budget.shouldWait(reader("slow", []), true), budget.shouldWait(reader("quick", []), false)]).toEqual([true, false]);
  });

  test("lets several readers complete short frames if incomplete frames use all memory", () => {
    const budget = new ByteBudget(limits);
    const log: string[] = [];
    budget.take(120);
    for (const name of "abcde") budget.waitForRoom(reader(name, log, 0, 10));
    expect(log).toEqual(["a", "b", "c"]);
  });

  test("lets one reader at a time complete a long frame if incomplete frames use all memory", () => {
    const budget = new ByteBudget(limits);
    const log: string[] = [];
    const [a, b, c] = [reader("a", log), reader("b", log), reader("c", log)];
    for (const each of [a, b, c]) {
      budget.take(40);
      if (budget.shouldWait(each, true)) budget.waitForRoom(each);
    }
    expect(log).toEqual(["c"]); // Only c has seen that the limit is reached, so only c is in the queue.
    budget.waitForRoom(a);
    budget.waitForRoom(b);
    expect(budget.shouldWait(c, true)).toBe(false);
    expect(log).toEqual(["c"]);
    budget.completed(40, c);
    expect(log).toEqual(["c", "a"]);
    budget.forget(a);
    expect(log).toEqual(["c", "a", "b"]);
  });

  test("counters never become negative", () => {
    const budget = new ByteBudget(limits);
    expect(() => budget.release(1)).toThrow(InvariantBroken);
    expect(() => new ByteBudget(limits).releasePartial(1)).toThrow(InvariantBroken);
  });
});
