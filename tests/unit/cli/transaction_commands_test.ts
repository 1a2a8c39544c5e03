/** Tests `barnabas transaction` with a fake admin client. */
import { expect, test } from "bun:test";
import { KafkaError } from "../../../lib/client/mod.ts";
import type { Outcome, TransactionDescription } from "../../../lib/client/mod.ts";
import { runWith } from "../../support/cli/fake.ts";

const ok = <T>(value: T) => ({ ok: true as const, value });
const missing = { ok: false as const, error: new KafkaError("TRANSACTIONAL_ID_NOT_FOUND", "There is no such id") };
const description = {
  ...{ transactionalId: "billing", coordinator: 1, producerId: 7, producerEpoch: 3, timeoutMs: 60_000, startTimestamp: 0 },
  partitions: [{ topic: "orders", partition: 1 }],
};
const described = (rows: [string, Outcome<TransactionDescription>][]) => new Map(rows);
const hanging = {
  ...{ topic: "orders", partition: 0, producerId: 7, producerEpoch: 3, coordinatorEpoch: 2, startOffset: 5, lastTimestamp: 0 },
};

test("list selects by state, age and name", async () => {
  let filter: unknown;
  const row = { transactionalId: "billing", producerId: 7, state: "Ongoing", coordinator: 1 };
  const admin = {
    listTransactions: async (asked: unknown) => {
      filter = asked;
      return [row, { ...row, transactionalId: "other" }];
    },
  };
  const ended = await runWith({ admin }, "transaction", "list", "bill*", "--state", "Ongoing", "--older-than", "1m", "--json");
  expect(JSON.parse(ended.out)).toEqual([row]);
  expect(filter).toEqual({ states: ["Ongoing"], olderThanMs: 60_000 });
  expect((await runWith({ admin }, "transaction", "list", "x")).error).toBe("No transactions found\n");
});

test("describe shows partitions, and an error for a missing id", async () => {
  const admin = { describeTransactions: async () => described([["billing", ok({ ...description, state: "Ongoing" })], ["x", missing]]) };
  const ended = await runWith({ admin }, "transaction", "describe", "billing", "x");
  expect(ended.out).toContain("Partitions        orders-1\n");
  expect(ended).toMatchObject({ error: 'Error: There is no such id: "barnabas transaction list" lists the existing ones\n', code: 1 });
});

test("abort fences only the producers of open transactions", async () => {
  const fenced: string[] = [];
  const admin = {
    describeTransactions: async () =>
      described([["a", ok({ ...description, state: "Ongoing" })], ["b", ok({ ...description, state: "CompleteCommit" })], ["c", missing]]),
    fenceProducers: async (ids: readonly string[]) => {
      fenced.push(...ids);
      return new Map(ids.map((id) => [id, ok(undefined)]));
    },
  };
  const ended = await runWith({ admin }, "transaction", "abort", "a", "b", "c", "--yes");
  expect(fenced).toEqual(["a"]);
  expect(ended.code).toBe(1);
  expect(ended.error).toContain('The producer "a" is fenced. Its transaction is aborted, unless a commit arrived just before\n');
  expect(ended.error).toContain(
    'There is no transaction of "b" to abort: the last one is committed (state CompleteCommit). If consumers still wait',
  );
  expect(await runWith({ admin }, "transaction", "abort", "a")).toMatchObject({ code: 64 });
});

test.each([
  [{ state: "CompleteCommit" }, "the last one is committed"],
  [{ state: "Ongoing", startTimestamp: 1 }, "has ended meanwhile, and its producer has started another one"],
])("abort does not fence a producer whose transaction ends during the confirmation: %j", async (later, message) => {
  const states = [{ state: "Ongoing" }, later];
  const admin = {
    describeTransactions: async () => described([["a", ok({ ...description, ...states.shift()! })]]),
    fenceProducers: async () => new Map([["a", ok(undefined)]]),
  };
  const ended = await runWith({ admin, answer: "y" }, "transaction", "abort", "a");
  expect(ended.error).not.toContain("is fenced");
  expect(ended).toMatchObject({ code: 1, error: expect.stringContaining(message) });
});

test("abort says that the outcome is unknown if the fencing times out", async () => {
  const admin = {
    describeTransactions: async () => described([["a", ok({ ...description, state: "Ongoing" })]]),
    fenceProducers: async () => new Map([["a", { ok: false as const, error: new KafkaError("CONCURRENT_TRANSACTIONS", "Cannot fence") }]]),
  };
  expect((await runWith({ admin }, "transaction", "abort", "a", "--yes")).error).toContain("Cannot fence. The outcome is unknown");
});

test("abort asks for no confirmation if no transaction is open, and explains the state", async () => {
  const admin = { describeTransactions: async () => described([["a", ok({ ...description, state: "Empty" })]]) };
  const { code, error } = await runWith({ admin }, "transaction", "abort", "a");
  expect(code).toBe(1);
  expect(error).toContain("its producer has not started one (state Empty)");
  expect(error).toContain('"barnabas transaction find-hanging"');
});

test("list refuses an unknown state", async () => {
  const ended = await runWith({}, "transaction", "list", "--state", "Open");
  expect(ended).toMatchObject({ code: 64, error: expect.stringContaining('Invalid "--state Open": accepted are Empty, Ongoing, ') });
});

test("hanging transactions are found in all partitions, and aborted", async () => {
  const checked: unknown[] = [];
  const aborted: unknown[] = [];
  const topics = [{ name: "orders", partitions: [{ partition: 0 }] }] as never;
  const admin = {
    listTopics: async () => topics,
    describeTopics: async () => new Map([["orders", ok(topics[0])]]),
    findHangingTransactions: async (partitions: unknown, options: unknown) => {
      checked.push(partitions, options);
      return [{ topic: "orders", partition: 0, ...ok([hanging]) }];
    },
    abortTransaction: async (transaction: unknown) => {
      aborted.push(transaction);
      return ok(undefined);
    },
  };
  const found = await runWith({ admin }, "transaction", "find-hanging", "--json");
  expect(JSON.parse(found.out)).toEqual([hanging]);
  expect(checked).toEqual([[{ topic: "orders", partition: 0 }], { olderThanMs: 900_000 }]);
  expect((await runWith({ admin }, "transaction", "find-hanging")).error).toContain('"barnabas transaction abort-hanging TOPIC"');
  const ended = await runWith({ admin, answer: "y" }, "transaction", "abort-hanging", "orders");
  expect(ended.error).toContain("Abort the hanging transactions in 1 partition: orders-0, and discard their records? [y/N] ");
  expect(ended.error).toContain("The transaction of producer 7 in orders-0 is aborted\n");
  expect(aborted).toEqual([hanging]);
});

test("find-hanging and abort-hanging say that they did not check younger transactions", async () => {
  const topic = { name: "orders", partitions: [{ partition: 0 }] } as never;
  const admin = { describeTopics: async () => new Map([["orders", ok(topic)]]), findHangingTransactions: async () => [] };
  for (const command of ["find-hanging", "abort-hanging"]) {
    const note = async (...flags: string[]) => (await runWith({ admin }, "transaction", command, "orders", ...flags)).error;
    expect(await note()).toContain("with a record in the last 15m 0s were not checked: use a shorter --older-than");
    expect(await note("--older-than", "0s")).toBe("No hanging transactions found\n");
  }
});

test("transactional ids are completed", async () => {
  const listTransactions = async () => [{ transactionalId: "billing", producerId: 7, state: "Ongoing", coordinator: 1 }];
  const { out } = await runWith({ admin: { listTransactions } }, "__complete", "zsh", "--", "transaction", "describe", "b");
  expect(out).toBe("billing\ttransactional id\n");
});
