/** Tests the rules for transactional ids: epochs, fencing, retries and timeouts (KIP-98, KIP-360, KIP-890). */
import { expect, test } from "bun:test";
import { ORDERS, TestTransactions } from "./machine.ts";

test("a transaction is committed with a new epoch, and replies follow when the records are durable", () => {
  const node = new TestTransactions();
  const init = node.init();
  expect(node.reply(init)).toBe("waits");
  expect(node.settle().reply(init)).toBe("100/0");
  const add = node.add(100, 0);
  expect([node.reply(add), node.settle().reply(add)]).toEqual(["waits", "100/0"]);
  const end = node.end(100, 0);
  expect([node.reply(end), node.markers.length]).toEqual(["waits", 0]);
  node.settle();
  expect(node.reply(end)).toBe("100/1");
  expect(node.markers).toEqual([
    { transactionalId: "t", isCommit: true, producerId: 100, producerEpoch: 1, isNewEpoch: true, partitions: ORDERS },
  ]);
  expect(node.machine.describe("t")?.state).toBe("PrepareCommit");
  expect(node.mark().machine.describe("t")).toMatchObject({ state: "CompleteCommit", producerEpoch: 1, partitions: new Map() });
});

test("the next transaction waits for the end of the previous one, but not for its record", () => {
  const node = new TestTransactions();
  node.init();
  node.add(100, 0);
  node.end(100, 0);
  node.settle();
  const next = node.add(100, 1, new Map([["orders", [2]]]));
  expect(node.settle().reply(next)).toBe("waits");
  node.submit({ kind: "markersWritten", transactionalId: "t", producerId: 100, producerEpoch: 1 });
  expect(node.reply(next)).toBe("waits");
  expect(node.settle().reply(next)).toBe("100/1");
  expect(node.machine.describe("t")).toMatchObject({ state: "Ongoing", partitions: new Map([["orders", [2]]]) });
});

test("a waiting request is not executed after its deadline, because the client may have given up", () => {
  const node = new TestTransactions();
  node.init();
  node.add(100, 0);
  node.end(100, 0);
  const late = node.add(100, 1);
  node.settle().advance(5_000).mark();
  expect(node.reply(late)).toBe("waits");
  expect(node.machine.describe("t")?.state).toBe("CompleteCommit");
});

test("a repeated EndTxn gets the same reply, and never ends the next transaction", () => {
  const node = new TestTransactions();
  node.init();
  node.add(100, 0);
  node.end(100, 0);
  const early = node.end(100, 0);
  expect(node.settle().reply(early)).toBe("waits");
  node.mark();
  expect(node.reply(early)).toBe("100/1");
  const [repeated, opposite] = [node.end(100, 0), node.end(100, 0, false)];
  expect([node.reply(repeated), node.reply(opposite)]).toEqual(["100/1", "INVALID_TXN_STATE"]);
  node.add(100, 1);
  const delayed = node.end(100, 0);
  expect(node.settle().reply(delayed)).toBe("PRODUCER_FENCED");
  expect(node.machine.describe("t")?.state).toBe("Ongoing");
});

test("an InitProducerId request aborts the transaction of the old instance, and fences it", () => {
  const node = new TestTransactions();
  node.init();
  node.add(100, 0);
  const next = node.init();
  expect(node.settle().reply(next)).toBe("waits");
  expect(node.markers).toMatchObject([{ isCommit: false, producerEpoch: 1, isNewEpoch: true }]);
  expect(node.mark().reply(next)).toBe("100/2");
  const old = [node.add(100, 0), node.end(100, 0), node.end(100, 1), node.init(100, 0)];
  expect(old.map((request) => node.reply(request))).toEqual(Array(4).fill("PRODUCER_FENCED"));
  expect(node.reply(node.add(99, 0))).toBe("INVALID_PRODUCER_ID_MAPPING");
});

test("an InitProducerId request with the current epoch gets the next one, also if it is repeated", () => {
  const node = new TestTransactions();
  node.init();
  node.settle();
  const [first, repeated] = [node.init(100, 0), node.init(100, 0)];
  node.settle();
  expect([node.reply(first), node.reply(repeated)]).toEqual(["100/1", "100/1"]);
  const other = node.init();
  const late = node.init(100, 1);
  node.settle();
  expect([node.reply(other), node.reply(late)]).toEqual(["100/2", "PRODUCER_FENCED"]);
});

test("a transaction is aborted after its timeout, and its producer can continue after it has aborted it too", () => {
  const node = new TestTransactions();
  node.init();
  node.add(100, 0);
  node.settle().advance(59_999);
  expect(node.machine.describe("t")?.state).toBe("Ongoing");
  node.advance(1).mark();
  expect(node.machine.describe("t")?.state).toBe("CompleteAbort");
  const [commit, abort] = [node.end(100, 0), node.end(100, 0, false)];
  expect([node.reply(commit), node.reply(abort)]).toEqual(["INVALID_TXN_STATE", "100/1"]);
});

test("a new coordinator writes the markers of transactions that were ending, and keeps the timeouts of the others", () => {
  const node = new TestTransactions();
  node.init();
  node.add(100, 0);
  node.settle().advance(30_000);
  node.restart().advance(29_999);
  expect(node.machine.describe("t")?.state).toBe("Ongoing");
  node.end(100, 0);
  node.settle().restart();
  expect(node.markers).toMatchObject([{ isCommit: true, producerEpoch: 1, partitions: ORDERS }]);
  const next = node.add(100, 1);
  expect(node.mark().reply(next)).toBe("100/1");
});

test("a failed write leaves the transaction as it was", () => {
  const node = new TestTransactions();
  node.init();
  node.add(100, 0);
  node.settle();
  const end = node.end(100, 0);
  expect(node.settle("COORDINATOR_NOT_AVAILABLE").reply(end)).toBe("COORDINATOR_NOT_AVAILABLE");
  expect([node.machine.describe("t")?.state, node.markers.length]).toEqual(["Ongoing", 0]);
  const again = node.end(100, 0);
  node.settle();
  for (const marker of node.markers.splice(0)) node.submit({ kind: "markersWritten", ...marker });
  node.settle("COORDINATOR_NOT_AVAILABLE");
  expect([node.reply(again), node.machine.describe("t")?.state]).toEqual(["100/1", "PrepareCommit"]);
  node.advance(1_000).mark();
  expect(node.machine.describe("t")?.state).toBe("CompleteCommit");
});

test("a request that waits for the end of a transaction is refused if the end cannot be stored", () => {
  const node = new TestTransactions();
  node.init();
  node.add(100, 0);
  node.settle();
  const next = node.init();
  expect(node.settle("COORDINATOR_NOT_AVAILABLE").reply(next)).toBe("COORDINATOR_NOT_AVAILABLE");
  expect(node.machine.describe("t")?.state).toBe("Ongoing");
});

test("older producers get their reply when the added partitions are durable, also if everything is on one disk", () => {
  const node = new TestTransactions(true);
  node.init();
  node.settle();
  const add = node.add(100, 0, ORDERS, false, 1);
  expect([node.reply(add), node.settle().reply(add)]).toEqual(["waits", "100/0"]);
});

test("a check returns the partitions that are not in the transaction, and adds nothing", () => {
  const node = new TestTransactions();
  node.init();
  node.add(100, 0);
  const check = node.add(100, 0, new Map([["orders", [1, 2]], ["clicks", [0]]]), true);
  expect(node.settle().reply(check)).toBe("100/0");
  expect(node.missing(check)).toEqual(new Map([["orders", [2]], ["clicks", [0]]]));
  expect(node.machine.describe("t")?.partitions).toEqual(ORDERS);
});

test("an exhausted epoch is replaced by a new producer id", () => {
  const node = new TestTransactions();
  node.init();
  node.settle();
  for (let epoch = 0; epoch < 32_766; epoch++) node.settle().end(100, epoch, false);
  node.settle();
  expect([node.machine.describe("t")?.producerEpoch, node.machine.isEpochExhausted("t")]).toEqual([32_766, true]);
  node.add(100, 32_766);
  const end = node.end(100, 32_766);
  const [, id] = /^(\d+)\/0$/.exec(node.settle().reply(end)) ?? [];
  expect(node.markers).toMatchObject([{ producerId: 100, producerEpoch: 32_767 }]);
  node.mark();
  expect(node.machine.describe("t")).toMatchObject({ producerId: Number(id), producerEpoch: 0, previousProducerId: 100 });
  expect(node.reply(node.end(100, 32_766))).toBe(`${id}/0`);
});

test("a producer whose transaction times out in its last epoch gets a new producer id, so that it can still be fenced", () => {
  const node = new TestTransactions();
  node.init();
  for (let epoch = 0; epoch < 32_766; epoch++) node.settle().end(100, epoch, false);
  node.settle().add(100, 32_766);
  node.settle().advance(60_000).mark();
  const [first, repeated] = [node.init(100, 32_766), node.init(100, 32_766)];
  expect(node.settle().reply(first)).toMatch(/^\d+\/0$/);
  expect(node.reply(repeated)).toBe(node.reply(first));
});

test("a fenced producer does not get the new producer id of its successor", () => {
  const node = new TestTransactions();
  node.init();
  for (let epoch = 0; epoch < 32_766; epoch++) node.settle().end(100, epoch, false);
  const successor = node.settle().init();
  expect(node.settle().reply(successor)).toMatch(/^\d+\/0$/);
  const fenced = node.init(100, 32_766);
  expect(node.settle().reply(fenced)).toBe("PRODUCER_FENCED");
});

test.each([true, false])("a fenced producer does not get the epoch of an older client that has replaced it (commit: %p)", (isCommit) => {
  const node = new TestTransactions();
  node.init();
  node.settle().init();
  node.settle().add(100, 1, ORDERS, false, 1);
  node.end(100, 1, isCommit, 1);
  node.mark();
  expect(node.reply(node.end(100, 0, isCommit))).toBe("PRODUCER_FENCED");
  expect(node.reply(node.restart().end(100, 0, isCommit))).toBe("PRODUCER_FENCED");
});

test("older clients keep their epoch, and an empty transaction cannot be ended", () => {
  const node = new TestTransactions();
  node.init();
  node.settle();
  expect(node.reply(node.end(100, 0, false, 1))).toBe("INVALID_TXN_STATE");
  node.add(100, 0);
  const end = node.end(100, 0, true, 1);
  expect(node.settle().reply(end)).toBe("100/0");
  expect(node.markers).toMatchObject([{ producerEpoch: 0, isNewEpoch: false }]);
  node.mark();
  expect([node.reply(node.end(100, 0, true, 1)), node.reply(node.end(100, 0, false, 1))]).toEqual(["100/0", "INVALID_TXN_STATE"]);
});

test("a commit that arrives before the records can be repeated after them, and fails if there are none", () => {
  const node = new TestTransactions();
  node.init();
  node.settle();
  for (const epoch of [0, 1]) {
    expect(node.reply(node.end(100, epoch))).toBe("CONCURRENT_TRANSACTIONS");
    node.add(100, epoch);
    const commit = node.end(100, epoch);
    expect(node.settle().reply(commit)).toBe(`100/${epoch + 1}`);
    node.mark();
  }
  expect([node.reply(node.end(100, 2)), node.reply(node.end(100, 2))]).toEqual(["CONCURRENT_TRANSACTIONS", "INVALID_TXN_STATE"]);
});

test("unused transactional ids are deleted, and can be used again", () => {
  const node = new TestTransactions();
  node.init();
  node.settle().advance(1_000_001);
  node.submit({ kind: "cleanUp" });
  const again = node.init();
  expect(node.settle().reply(again)).toBe("101/0");
  expect(node.log.map(({ value }) => value?.producerId ?? null)).toEqual([100, null, 101]);
});

test("on a single disk, records and markers follow at once, but the commit is acknowledged when it is durable", () => {
  const node = new TestTransactions(true);
  node.init();
  node.settle();
  const add = node.add(100, 0);
  const end = node.end(100, 0);
  expect([node.reply(add), node.reply(end), node.markers.length]).toEqual(["100/0", "waits", 1]);
  expect([node.settle().reply(end), node.markers.length]).toEqual(["100/1", 1]);
  expect(node.mark().machine.describe("t")?.state).toBe("CompleteCommit");
});

test("several failed writes in a row restore the durable state, so that a repeated request is stored", () => {
  const node = new TestTransactions();
  node.init();
  node.settle();
  node.add(100, 0);
  node.add(100, 0, new Map([["invoices", [0]]]));
  node.settle("COORDINATOR_NOT_AVAILABLE");
  const again = node.add(100, 0);
  expect(node.settle().reply(again)).toBe("100/0");
  expect(node.restart().machine.describe("t")?.partitions).toEqual(ORDERS);
});

test("the end of a transaction is stored later if its write fails together with that of the next transaction", () => {
  const node = new TestTransactions();
  node.init();
  node.add(100, 0);
  node.end(100, 0);
  node.settle();
  for (const marker of node.markers.splice(0)) node.submit({ kind: "markersWritten", ...marker });
  node.add(100, 1);
  node.settle("COORDINATOR_NOT_AVAILABLE").advance(1_000).mark();
  expect(node.log.at(-1)?.value?.state).toBe("CompleteCommit");
});

test("a producer that aborts its own transaction with InitProducerId can repeat the request, until a new instance fences it", () => {
  const node = new TestTransactions();
  node.init();
  node.add(100, 0);
  node.init(100, 0);
  // The markers take longer than the request may wait, for example because a partition has no leader.
  node.settle().advance(6_000).mark();
  const repeated = node.init(100, 0);
  expect(node.settle().reply(repeated)).toBe("100/1");
  node.add(100, 1);
  const [own, successor] = [node.init(100, 1), node.init()];
  node.mark();
  const late = node.init(100, 1);
  expect([own, successor, late].map((request) => node.settle().reply(request))).toEqual(["100/2", "100/3", "PRODUCER_FENCED"]);
});
