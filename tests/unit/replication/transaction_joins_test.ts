import { expect, test } from "bun:test";
import { TransactionJoins } from "../../../lib/replication/partition/transaction_joins.ts";

const CASES = [
  ["the previous transaction", { producerEpoch: 5, isNewEpoch: true }, true],
  ["this transaction", { producerEpoch: 6, isNewEpoch: true }, false],
  ["this transaction of an older producer, which keeps its epoch", { producerEpoch: 5, isNewEpoch: false }, false],
  ["a transaction of an earlier epoch", { producerEpoch: 4, isNewEpoch: false }, true],
] as const;

for (const [name, marker, isValid] of CASES) {
  test(`a producer ${isValid ? "can still" : "can no longer"} join its transaction after the marker of ${name}`, () => {
    const joins = new TransactionJoins();
    const join = joins.begin(1, 5);
    joins.ended({ producerId: 2, producerEpoch: 9, isNewEpoch: true });
    expect(join.isValid).toBe(true);
    joins.ended({ producerId: 1, ...marker });
    expect(join.isValid).toBe(isValid);
  });
}
