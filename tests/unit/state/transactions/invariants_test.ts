/** The checks of transactions fire for wrong changes, and for no request. */
import { expect, test } from "bun:test";
import { Draws } from "../../../../lib/sim/mod.ts";
import { checkTransition } from "../../../../lib/state/transactions/invariants.ts";
import { encodeTransactionRecord } from "../../../../lib/state/transactions/mod.ts";
import { markersOf, transactionOf } from "../../../../lib/state/transactions/transaction.ts";
import type { StoredTransaction } from "../../../../lib/state/transactions/types.ts";
import { ORDERS, TestTransactions } from "./machine.ts";

const ONGOING: StoredTransaction = {
  state: "Ongoing",
  producerId: 7,
  producerEpoch: 3,
  previousProducerId: -1,
  nextProducerId: -1,
  timeoutMs: 1_000,
  partitions: ORDERS,
  startedMs: 0,
  updatedMs: 0,
  version: 2,
};

test.each<[string, Partial<StoredTransaction>, Partial<StoredTransaction>]>([
  ["from Ongoing to CompleteCommit", {}, { state: "CompleteCommit" }],
  ["from Ongoing to Empty", {}, { state: "Empty" }],
  ["from PrepareCommit to CompleteAbort", { state: "PrepareCommit" }, { state: "CompleteAbort" }],
  ["from PrepareAbort to Ongoing", { state: "PrepareAbort" }, {}],
  ["from Empty to CompleteCommit", { state: "Empty", partitions: new Map() }, { state: "CompleteCommit" }],
  ["the producer id changes only", {}, { producerId: 8 }],
  ["never decreases", {}, { producerEpoch: 2 }],
  ["16 bits", {}, { producerEpoch: 2 ** 15 }],
  ["all partitions", {}, { state: "PrepareCommit", partitions: new Map() }],
])("checkTransition() throws for a change that breaks a rule: %s", (rule, before, next) => {
  expect(() => checkTransition({ ...ONGOING, ...before }, { ...ONGOING, ...next })).toThrow(rule);
});

test("markersOf() throws for a transaction that is not decided", () => {
  expect(() => markersOf(transactionOf("t", ONGOING))).toThrow("after a transaction is decided");
});

test("a client that guesses the largest epoch is fenced", () => {
  const node = new TestTransactions();
  node.log.push({ transactionalId: "t", value: { ...ONGOING, producerEpoch: 32_766 } });
  node.restart().advance(60_000).mark();
  expect(node.machine.describe("t")).toMatchObject({ state: "CompleteAbort", producerEpoch: 32_767 });
  const requests = [node.add(7, 32_767), node.end(7, 32_767, false)];
  expect(requests.map((request) => node.settle().reply(request))).toEqual(["PRODUCER_FENCED", "PRODUCER_FENCED"]);
});

test.each([false, true])("no sequence of requests, failed writes and restarts breaks an invariant (one disk: %p)", (isOnSameDisk) => {
  const draws = new Draws(Number(process.env["PROPERTY_SEED"] ?? 1), "transactions");
  const states = new Set<string>();
  for (let run = 0; run < 200; run++) {
    const node = new TestTransactions(isOnSameDisk);
    node.machine.replay({ transactionalId: "t", value: { ...ONGOING, state: "Empty", producerEpoch: draws.pick([0, 32_763]) } });
    for (let step = 0; step < 100; step++) {
      const { producerId = -1, producerEpoch = -1 } = node.machine.describe("t") ?? {};
      const epoch = producerEpoch + draws.pick([0, 0, 0, -1, 1]);
      const version = draws.pick([1, 2]);
      draws.pick([
        () => node.init(draws.pick([producerId, -1]), epoch),
        () => node.add(producerId, epoch, ORDERS, false, version),
        () => node.end(producerId, epoch, draws.chance(0.5), version),
        () => node.settle(draws.pick([null, "NOT_ENOUGH_REPLICAS"] as const)),
        () => node.mark(),
        () => node.advance(draws.pick([1_000, 60_000])),
        () => draws.chance(0.2) && node.restart(),
      ])();
    }
    for (const record of node.log) encodeTransactionRecord(record);
    for (const { value } of node.log) states.add(value!.state);
  }
  expect(states.size).toBe(6);
});
