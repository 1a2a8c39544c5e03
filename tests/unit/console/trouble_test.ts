/** Which groups count as stuck or far behind. */
import { expect, test } from "bun:test";
import { isIgnored, type Progress, progressAfter, type Trouble, troubleOf } from "../../../lib/diagnosis/lag/trouble.ts";
import { Producer } from "../../../mod.ts";
import { runWith } from "../../support/cli/fake.ts";
import { startLaggingNode } from "../../support/console/lagging_node.ts";

type Seen = readonly [atMs: number, offset: number, endOffset: number, lagMs: number | null, isAssigned?: boolean];

test.each<[string, Trouble | null, Seen[]]>([
  ["an old record, at first sight", "far-behind", [[0, 5, 9, 900]]],
  ["a member that does not advance", "stuck", [[0, 5, 6, 1], [1, 5, 6, 2], [2, 5, 6, 3]]],
  ["a member that crashes again and again", "stuck", [[0, 5, 6, 1], [1, 5, 6, 2], [2, 5, 6, 3, false], [3, 5, 6, 4], [4, 5, 6, 5]]],
  ["a member that has advanced again", null, [[0, 5, 9, 1], [5, 5, 9, 6], [6, 6, 9, 6]]],
  ["a member that has just started", null, [[0, 5, 9, 1, false], [9, 5, 9, 10]]],
  ["a slow member", "far-behind", [[0, 5, 5, 0], [1, 6, 99, 1], [20, 7, 200, 19]]],
  ["a stopped group", "far-behind", [[0, 5, 9, 1], [5, 5, 9, 6], [20, 5, 9, 21, false]]],
  ["an idle topic that ends with a marker", null, [[0, 5, 6, 0], [99, 5, 6, 0]]],
  ["the first record after a marker of unknown age", null, [[0, 5, 6, null], [99, 5, 7, 1]]],
  ["a new record with an old timestamp", null, [[0, 5, 5, 0], [99, 5, 5, 0], [100, 5, 6, 900]]],
  ["a group that keeps up with old timestamps", null, [[0, 5, 9, 900], [10, 9, 20, 900], [20, 22, 30, 900]]],
  ["a replay", "far-behind", [[0, 9, 9, 0], [1, 0, 9, 900]]],
])("troubleOf() judges %s as %s", (_, expected, seen) => {
  let progress: Progress | undefined;
  for (const [atMs, offset, endOffset, lagMs, isAssigned = true] of seen) {
    progress = progressAfter(progress, { atMs, offset, endOffset, lagMs, isAssigned, hasStarted: false, isInTransaction: false });
  }
  expect(troubleOf(progress!, { lagStuckMs: 2, lagBehindMs: 15 })).toBe(expected);
});

test("isIgnored() matches whole ids, and any text only with a star", () => {
  expect(["a", "ab", "bc"].map((id) => isIgnored(id, ["a", "b*"]))).toEqual([true, false, true]);
  const ids = ["a-nightly", "a-nightly-2", "x-1-2-y", "x--y", "ax-1-2-y"];
  expect(ids.filter((id) => isIgnored(id, ["*-nightly", "x-*-*-y"]))).toEqual(["a-nightly", "x-1-2-y"]);
});

test("the list and the diagnosis skip aborted records and markers, and name the record after them", async () => {
  await using node = await startLaggingNode();
  await using producer = await Producer.connect({ bootstrapServers: node.cluster.bootstrapServers, transactionalId: "t" });
  const row = async () => (await node.call("GET", "/groups/b/offsets")).offsets[0];
  const troubled = async () => (await node.call("GET", "/group-lags?troubled=true&limit=1")).groups;
  const findings = async () => (await node.call("GET", "/diagnosis")).findings;
  await node.commit("b", 2);
  await expect(producer.transaction(async (transaction) => {
    await transaction.send({ topic: "tea", value: "spilled" });
    expect(await row()).toMatchObject({ unreadOffset: 2 });
    throw new Error("Abort");
  })).rejects.toThrow("Abort");
  while ((await row()).lastStableOffset < 4);
  await node.passMinutes(20);
  expect([await troubled(), await findings(), await row()]).toMatchObject([[], [], { lag: 2, lagMs: 0 }]);

  await node.call("POST", "/topics/tea/records", { records: [{ value: "black" }] });
  for (const group of ["a1", "a2"]) await node.commit(group, 5);
  await node.join("b");
  await node.passMinutes(3);
  expect(await troubled()).toMatchObject([{ groupId: "b", trouble: { kind: "stuck", topic: "tea", partition: 0, offset: 4 } }]);
  expect(await findings()).toMatchObject([{ id: "groups-stuck", problem: "1 group (b) is stuck" }]);
  const doctor = await runWith({ isReal: true }, "doctor", "--bootstrap", String(node.cluster.bootstrapServers));
  expect(doctor).toMatchObject({ code: 0, out: expect.stringContaining("[groups-stuck]") });
});

test("a consumer that crashes between the samples is stuck, until it stays away", async () => {
  await using node = await startLaggingNode();
  const trouble = async () => (await node.call("GET", "/groups/b/offsets")).offsets[0].trouble;
  await node.commit("b", 1);
  for (const expected of ["far-behind", "far-behind", "stuck"]) {
    await node.passMinutes(3);
    await (await node.join("b")).close();
    expect(await trouble()).toBe(expected);
  }
  await node.passMinutes(7);
  expect(await trouble()).toBe("far-behind");
});

test("a member that waits for an open transaction is not stuck", async () => {
  await using node = await startLaggingNode();
  const options = { bootstrapServers: node.cluster.bootstrapServers, transactionalId: "t", transactionTimeoutMs: 600_000 };
  await using producer = await Producer.connect(options);
  await (await node.join("b")).commit();
  await producer.transaction(async (transaction) => {
    await transaction.send({ topic: "tea", value: "steeping" });
    await node.passMinutes(3);
    expect((await node.call("GET", "/groups/b/offsets")).offsets).toMatchObject([{ unreadOffset: 2, trouble: null }]);
  });
});

test("a busy group with many partitions does not hide the age of a group that stands still", async () => {
  await using node = await startLaggingNode();
  await node.call("PUT", "/topics/wide", { partitions: 70 });
  await node.call("POST", "/topics/wide/records", {
    records: Array.from({ length: 140 }, (_, at) => ({ partition: at % 70, value: "a" })),
  });
  for (const offset of [0, 1]) {
    await node.call("POST", "/groups/busy/offsets/reset?confirm=true", { to: { kind: "offset", offset }, topics: [{ topic: "wide" }] });
    await node.commit("still", 1);
    await node.passMinutes(1);
  }
  expect((await node.call("GET", "/groups/still/history")).points.at(-1).lagMs).toBeGreaterThan(0);
});
