/** Tests for the sequence numbers of idempotent producers (KIP-98, HAZARDS E1). */
import { expect, test } from "bun:test";
import { readBatchHeader } from "../../../lib/protocol/records/mod.ts";
import { ProducerStates } from "../../../lib/storage/log/producers/producers.ts";
import { addToSequence } from "../../../lib/storage/log/producers/sequences.ts";
import { batch } from "../../support/storage/setup.ts";

const MAX = 2 ** 31 - 1;

function header(baseSequence: number, { id = 7, epoch = 0, count = 1, offset = 0, ...flags }: Record<string, number | boolean> = {}) {
  const bytes = batch("v", {
    producerId: id as number,
    producerEpoch: epoch as number,
    baseSequence,
    count: count as number,
    baseOffset: offset as number,
    ...flags,
  });
  return readBatchHeader(bytes);
}

test("addToSequence() continues at 0 after 2^31-1", () => {
  expect(addToSequence(5, 3)).toBe(8);
  expect(addToSequence(MAX - 1, 1)).toBe(MAX);
  expect(addToSequence(MAX, 1)).toBe(0);
  expect(addToSequence(MAX - 2, 5)).toBe(2);
});

test("ProducerStates.check() accepts the next sequence number and detects duplicates, gaps and old epochs", () => {
  const states = new ProducerStates(10);
  expect(states.check(header(42)).kind).toBe("append"); // An unknown producer may start with any sequence number (KIP-360).
  for (let i = 0; i < 7; i++) states.apply(header(i * 2, { count: 2, offset: 100 + i * 2, epoch: 1 }));
  const cases: [number, Record<string, number>, string][] = [
    [14, { epoch: 1 }, "append"],
    [15, { epoch: 1 }, "outOfOrder"],
    [12, { epoch: 1, count: 2 }, "duplicate"],
    [4, { epoch: 1, count: 2 }, "duplicate"],
    [2, { epoch: 1, count: 2 }, "duplicate"],
    [12, { epoch: 1, count: 1 }, "outOfOrder"],
    [14, { epoch: 0 }, "invalidEpoch"],
    [0, { epoch: 2 }, "append"],
    [14, { epoch: 2 }, "outOfOrder"],
    [5, { id: 8 }, "append"],
  ];
  for (const [sequence, changes, kind] of cases) {
    const found: string = states.check(header(sequence, changes)).kind;
    expect(`${sequence} ${JSON.stringify(changes)} ${found}`).toBe(`${sequence} ${JSON.stringify(changes)} ${kind}`);
  }
  expect(states.check(header(12, { epoch: 1, count: 2 }))).toMatchObject({ baseOffset: 112, lastOffset: 113 });
});

test("ProducerStates.check() recognizes all batches since the first known one, but knows the offsets of the last five only", () => {
  const states = new ProducerStates(10);
  for (let i = 0; i < 20; i++) states.apply(header(addToSequence(MAX - 9, i), { offset: 100 + i }), null, Infinity);
  const check = (sequence: number, count = 1) => states.check(header(addToSequence(MAX - 9, sequence), { count }));
  expect(check(15)).toMatchObject({ kind: "duplicate", baseOffset: 115, lastOffset: 115 });
  // The response must wait until the batch is replicated. It is somewhere before the last five.
  expect(check(14)).toMatchObject({ kind: "duplicate", baseOffset: -1, lastOffset: 114 });
  expect(check(0)).toMatchObject({ kind: "duplicate", baseOffset: -1, lastOffset: 114 });
  expect([check(-1).kind, check(14, 2).kind, check(20).kind, check(21).kind]).toEqual(["outOfOrder", "outOfOrder", "append", "outOfOrder"]);
});

test("ProducerStates.check() does not take a batch after a gap for a duplicate when the sequence numbers wrap around", () => {
  const states = new ProducerStates(10);
  states.apply({ ...header(0), lastOffsetDelta: MAX - 11 }, null, Infinity);
  for (let sequence = MAX - 10; sequence < MAX; sequence++) states.apply(header(sequence, { offset: sequence }), null, Infinity);
  // The batch with sequence MAX was refused, for example by a full queue. The next one was already on its way.
  expect([MAX - 10, MAX, 0].map((sequence) => states.check(header(sequence)).kind)).toEqual(["duplicate", "append", "outOfOrder"]);
});

test("ProducerStates.check() accepts sequence numbers that wrap around to 0", () => {
  const states = new ProducerStates(10);
  states.apply(header(MAX - 1, { count: 3 }));
  expect(states.check(header(1)).kind).toBe("append");
  expect(states.check(header(MAX - 1, { count: 3 })).kind).toBe("duplicate");
  expect(states.check(header(0)).kind).toBe("outOfOrder");
});

test("a full ProducerStates removes the producer that was silent longest, but never one with an open transaction", () => {
  const states = new ProducerStates(3);
  states.apply(header(0, { id: 1, transactional: true }));
  states.apply(header(0, { id: 2 }));
  states.apply(header(0, { id: 3 }));
  states.apply(header(1, { id: 2 }));
  states.apply(header(0, { id: 4 }));
  expect(states.list().map(({ producerId }) => producerId)).toEqual([1, 2, 4]);
});

test("ProducerStates.expire() keeps producers with an open transaction", () => {
  const states = new ProducerStates(10);
  states.apply(header(0, { id: 1, transactional: true }));
  states.apply(header(0, { id: 2 }));
  expect(states.expire(Infinity)).toBe(1);
  expect(states.size).toBe(1);
});

test("ProducerStates.firstUndecidedOffset is the start of the oldest transaction that is open or whose marker is not committed", () => {
  const states = new ProducerStates(10);
  states.apply(header(0, { id: 1, transactional: true, offset: 10 }));
  states.apply(header(1, { id: 1, transactional: true, offset: 11 }));
  states.apply(header(0, { id: 2, transactional: true, offset: 12 }));
  expect(states.firstUndecidedOffset).toBe(10);
  states.apply(header(-1, { id: 1, transactional: true, control: true, offset: 13 }));
  expect(states.firstUndecidedOffset).toBe(10);
  states.committed(14, 15);
  expect(states.firstUndecidedOffset).toBe(12);
  states.apply(header(-1, { id: 2, transactional: true, control: true, offset: 14 }));
  states.committed(15, 15);
  expect(states.firstUndecidedOffset).toBe(Infinity);
});

test("ProducerStates.serialize() contains only batches below the given end", () => {
  const states = new ProducerStates(10);
  for (let i = 0; i < 4; i++) states.apply(header(i, { offset: i, id: 1 }));
  states.apply(header(0, { offset: 4, id: 2 }));
  const restored = new ProducerStates(10);
  restored.restore(states.serialize(3));
  expect(restored.check(header(3, { id: 1 })).kind).toBe("append");
  expect(restored.check(header(2, { id: 1 })).kind).toBe("duplicate");
  expect(restored.size).toBe(1);
});

test("ProducerStates.serialize() contains the last batches below the given end, also if many later ones are not durable", () => {
  const states = new ProducerStates(10);
  for (let offset = 0; offset < 8; offset++) states.apply(header(offset, { offset, id: 1 }), null, 8);
  for (let offset = 8; offset < 30; offset++) states.apply(header(offset, { offset, id: 1 }), null, 8);
  for (const epoch of [1, 2]) states.apply(header(0, { offset: 29 + epoch, id: 1, epoch }), null, 8);
  const checkAll = (end: number, epoch: number, sequences: number[]) => {
    const restored = new ProducerStates(10);
    restored.restore(JSON.parse(JSON.stringify(states.serialize(end))), end);
    return sequences.map((sequence) => restored.check(header(sequence, { id: 1, epoch })).kind);
  };
  expect(checkAll(8, 0, [3, 7, 8, 9])).toEqual(["duplicate", "duplicate", "append", "outOfOrder"]);
  expect(checkAll(30, 0, [25, 29, 30])).toEqual(["duplicate", "duplicate", "append"]);
  expect(checkAll(31, 1, [0, 1])).toEqual(["duplicate", "append"]);
  expect(checkAll(31, 0, [30])).toEqual(["invalidEpoch"]);
  // Only the last five batches are kept, now that all are durable.
  for (let offset = 32; offset < 60; offset++) states.apply(header(offset - 31, { offset, id: 1, epoch: 2 }), null, Infinity);
  expect(states.serialize(60)[0]).toHaveLength(5 + 5 * 5);
  expect(states.check(header(0, { id: 1, epoch: 2 }))).toMatchObject({ kind: "duplicate", baseOffset: -1 });
});

test("ProducerStates.truncate() returns to the states at an earlier offset, also after a restart", () => {
  const states = new ProducerStates(2);
  const apply = (id: number, offset: number, epoch = 0) => states.apply(header(offset, { id, offset, epoch }));
  for (let offset = 0; offset < 10; offset++) apply(1, offset);
  states.committed(10, 10);
  apply(1, 10);
  const before = JSON.stringify(states.list());
  states.committed(10, 11);
  apply(1, 11, 1);
  apply(2, 12);
  // Removes producer 1.
  apply(3, 13);
  const restored = new ProducerStates(2);
  restored.restore(states.serialize(14), 14, JSON.parse(JSON.stringify(states.serializeCommitted())));
  for (const changed of [states, restored]) {
    const from = changed.truncate(11);
    expect(from).toBe(changed === states ? 11 : 10);
    if (from === 10) changed.apply(header(10, { id: 1, offset: 10 }));
    expect(JSON.stringify(changed.list())).toBe(before);
    expect(changed.check(header(6, { id: 1 })).kind).toBe("duplicate");
  }
});

test("ProducerStates.truncate() removes all states if the offset is lower than the high watermark was", () => {
  const states = new ProducerStates(2);
  for (let offset = 0; offset < 10; offset++) states.apply(header(offset, { offset }));
  states.committed(10, 10);
  expect([states.truncate(5), states.size]).toEqual([0, 0]);
});
