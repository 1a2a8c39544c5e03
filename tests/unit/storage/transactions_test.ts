/** Tests for the transactions in the producer states of a log: markers and the last stable offset (KIP-98, KIP-890). */
import { expect, test } from "bun:test";
import {
  encodeBatch,
  encodeEndTransactionMarker,
  isControl,
  readBatchHeader,
  readEndTransactionMarker,
} from "../../../lib/protocol/records/mod.ts";
import { ProducerStates } from "../../../lib/storage/log/producers/producers.ts";

/** Applies batches in offset order, as a log does. */
class Log {
  readonly states: ProducerStates;
  end = 0;

  constructor(states = new ProducerStates(100)) {
    this.states = states;
  }

  write(producerId: number, producerEpoch: number, baseSequence: number): void {
    const records = [{ key: null, value: new Uint8Array(1), timestamp: 1 }];
    this.#apply(encodeBatch({ records, producerId, producerEpoch, baseSequence, transactional: true, baseOffset: this.end }));
  }

  mark(producerId: number, producerEpoch: number, type: "commit" | "abort", coordinatorEpoch = 0, isDurable = false): void {
    const bytes = encodeEndTransactionMarker({ type, producerId, producerEpoch, coordinatorEpoch, timestamp: 1 });
    this.#apply(encodeBatchAt(bytes, this.end), isDurable);
  }

  #apply(bytes: Uint8Array, isDurable = false): void {
    const header = readBatchHeader(bytes);
    this.states.apply(header, isControl(header) ? readEndTransactionMarker(bytes, 0) : null, isDurable ? Infinity : 0);
    this.end++;
  }
}

function encodeBatchAt(bytes: Uint8Array, offset: number): Uint8Array {
  new DataView(bytes.buffer, bytes.byteOffset).setBigInt64(0, BigInt(offset));
  return bytes;
}

const marker = { isCommit: true, producerId: 1, coordinatorEpoch: 0, isNewEpoch: true };

test("ProducerStates.checkMarker() accepts a marker once, and refuses those of earlier transactions and coordinators", () => {
  const log = new Log();
  const check = (changes: object) => log.states.checkMarker({ ...marker, producerEpoch: 1, ...changes }).kind;
  expect(check({})).toBe("append");
  log.write(1, 0, 0);
  expect(check({})).toBe("append");
  expect(check({ producerEpoch: 0 })).toBe("invalidEpoch");
  expect(check({ producerEpoch: 0, isNewEpoch: false })).toBe("append");
  log.mark(1, 1, "commit", 5);
  expect(check({ coordinatorEpoch: 5 })).toBe("duplicate");
  expect(check({ coordinatorEpoch: 4 })).toBe("fencedCoordinator");
  log.write(1, 1, 0);
  // The late marker must not end the next transaction.
  expect(check({ coordinatorEpoch: 5 })).toBe("invalidEpoch");
  expect(check({ coordinatorEpoch: 5, producerEpoch: 2 })).toBe("append");
});

test("ProducerStates.check() requires the sequence number 0 from a producer with a new epoch for each transaction", () => {
  const log = new Log();
  const check = (producerEpoch: number, baseSequence: number, isNewEpoch = true) => {
    const records = [{ key: null, value: null, timestamp: 1 }];
    const batch = encodeBatch({ records, producerId: 1, producerEpoch, baseSequence, transactional: true });
    return log.states.check(readBatchHeader(batch), isNewEpoch).kind;
  };
  expect([check(0, 3), check(0, 0), check(0, 3, false)]).toEqual(["outOfOrder", "append", "append"]);
  log.write(1, 0, 0);
  expect([check(0, 1), check(0, 0), check(0, 2)]).toEqual(["append", "duplicate", "outOfOrder"]);
  log.mark(1, 1, "abort");
  expect([check(0, 1), check(1, 1), check(1, 0)]).toEqual(["invalidEpoch", "outOfOrder", "append"]);
});

test("ProducerStates.serialize() keeps a transaction open if its marker may still be lost", () => {
  const log = new Log();
  log.write(1, 0, 0);
  log.mark(1, 1, "abort");
  for (const [end, isOpen] of [[1, true], [2, false]] as const) {
    const restored = new ProducerStates(100);
    restored.restore(log.states.serialize(end), end, log.states.serializeCommitted(), log.states.serializeEnded(end));
    expect([restored.isInTransaction(1, 0), restored.firstUndecidedOffset]).toEqual([isOpen, 0]);
    restored.committed(2, 2);
    expect(restored.firstUndecidedOffset).toBe(isOpen ? 0 : Infinity);
  }
});

test("ProducerStates.truncate() opens a transaction again whose marker is removed", () => {
  const log = new Log();
  log.write(1, 0, 0);
  log.states.committed(1, 1);
  log.mark(1, 1, "abort");
  log.write(2, 0, 0);
  expect(log.states.truncate(1)).toBe(1);
  expect(log.states.firstUndecidedOffset).toBe(0);
  expect(log.states.isInTransaction(1, 0)).toBe(true);
});

test("ProducerStates.correct() restores the start of an ended transaction whose first batch was deleted", () => {
  const log = new Log();
  log.write(1, 0, 0);
  log.write(1, 0, 1);
  log.mark(1, 0, "commit");
  const before = log.states.statesAt(3);
  expect(log.states.truncate(3)).toBe(0);
  log.end = 1;
  log.write(1, 0, 1);
  log.mark(1, 0, "commit");
  expect(log.states.firstUndecidedOffset).toBe(1);
  log.states.correct(before);
  expect(log.states.firstUndecidedOffset).toBe(0);
});

test("ProducerStates remembers a limited number of ended transactions when a long log is read again", () => {
  const log = new Log();
  for (let count = 0; count < 12_000; count++) {
    log.write(1, count % 30_000, 0);
    log.mark(1, count % 30_000 + 1, "commit", 0, true);
  }
  expect(log.states.serializeEnded(Infinity).length).toBe(10_000);
  log.states.committed(log.end - 1, log.end);
  expect(log.states.firstUndecidedOffset).toBeLessThan(log.end - 1);
  log.states.committed(log.end, log.end);
  expect(log.states.firstUndecidedOffset).toBe(Infinity);
});
