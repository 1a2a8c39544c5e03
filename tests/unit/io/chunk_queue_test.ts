import { expect, test } from "bun:test";
import fc from "fast-check";
import { type BufferRef, ChunkQueue, type Socket } from "../../../lib/io/mod.ts";

/** A socket that accepts as many bytes as the test says. */
class NarrowSocket {
  readonly received: number[] = [];
  window = 0;
  write(bytes: Uint8Array): number {
    const taken = bytes.subarray(0, this.window);
    this.window -= taken.length;
    this.received.push(...taken);
    return taken.length;
  }
}

const steps = fc.array(
  fc.oneof(
    fc.record({ push: fc.array(fc.oneof(fc.nat(40), fc.integer({ min: 16_000, max: 17_000 })), { minLength: 1, maxLength: 4 }) }),
    fc.record({ accept: fc.oneof(fc.nat(100), fc.nat(70_000)) }),
  ),
  { maxLength: 30 },
);

test("ChunkQueue sends all bytes in order, and releases each buffer reference once, after its chunks were sent", () => {
  fc.assert(
    fc.property(steps, (steps) => {
      const socket = new NarrowSocket();
      const queue = new ChunkQueue(socket as unknown as Socket);
      const expected: number[] = [];
      const released: number[] = [];
      let next = 0;
      for (const step of steps) {
        if ("push" in step) {
          const chunks = step.push.map((length) => new Uint8Array(length).map(() => next++ % 251));
          for (const chunk of chunks) expected.push(...chunk);
          const end = expected.length;
          const bufferRef: BufferRef = { retain() {}, release: () => void released.push(end) };
          queue.push(chunks, [bufferRef]);
          queue.flush();
        } else {
          socket.window = step.accept;
          queue.onDrain();
        }
        expect(released.filter((end) => end > socket.received.length)).toEqual([]);
        expect(queue.unsentBytes).toBe(expected.length - socket.received.length);
      }
      socket.window = Infinity;
      queue.onDrain();
      expect(Buffer.from(socket.received).equals(Buffer.from(expected))).toBe(true);
      expect([queue.isEmpty, released.length]).toEqual([true, steps.filter((step) => "push" in step).length]);
    }),
    { numRuns: 100 },
  );
});

test("ChunkQueue.close() releases the buffers of all unsent chunks", () => {
  const queue = new ChunkQueue(new NarrowSocket() as unknown as Socket);
  let released = 0;
  for (let at = 0; at < 3; at++) queue.push([new Uint8Array(10)], [{ retain() {}, release: () => void released++ }]);
  queue.flush();
  queue.close();
  expect([released, queue.unsentBytes, queue.isEmpty]).toEqual([3, 0, true]);
});
