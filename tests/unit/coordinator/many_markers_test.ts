/** Tests that a node spreads the markers of many transactions over several event-loop turns. */
import { expect, test } from "bun:test";
import { topicImage } from "../replication/metadata.ts";
import { TestNode } from "./setup.ts";

const PARTITIONS = 50;
const ORDERS = topicImage("orders", 1, PARTITIONS);

function setUp() {
  const node = new TestNode([ORDERS]);
  // Each callback of `soon` runs only when the test advances the time.
  node.time.soon = (fire) => void node.time.after(1, fire);
  const written = () => [...node.storage.byId.values()].reduce((sum, log) => sum + log.logEndOffset, 0);
  const nextTurn = () => {
    node.time.advance(1);
    return node.settle();
  };
  return { node, written, nextTurn };
}

const abortsOf = (count: number) =>
  Array.from({ length: count }, (_, producerId) => ({
    ...{ producerId, producerEpoch: 1, coordinatorEpoch: 0, isCommit: false, isNewEpoch: false },
    partitions: new Map([["orders", [...Array(PARTITIONS).keys()]]]),
  }));

test("MarkerWriter.write() writes at most 1,000 markers per turn, in the order of the calls", async () => {
  const { node, written, nextTurn } = setUp();
  const ended: number[] = [];
  const results = abortsOf(70).map((abort) => node.markers.write(abort, node.deadline()).finally(() => ended.push(abort.producerId)));
  await node.settle();
  for (const expected of [1_000, 2_000, 3_000, 3_500]) {
    expect(written()).toBe(expected);
    await nextTurn();
  }
  expect((await Promise.all(results)).flat().map(({ error }) => error)).toEqual(Array(3_500).fill("NONE"));
  expect(ended).toEqual([...Array(70).keys()]);
});

test("MarkerWriter.write() drops the markers that wait beyond their deadline", async () => {
  const { node, written, nextTurn } = setUp();
  const results = abortsOf(60).map((abort) => node.markers.write(abort, node.deadline(1.5)));
  await node.settle();
  for (let turn = 0; turn < 3; turn++) await nextTurn();
  expect(written()).toBe(2_000);
  expect((await results.at(-1)!).map(({ error }) => error)).toEqual(Array(PARTITIONS).fill("REQUEST_TIMED_OUT"));
});

test("MarkerWriter.append() returns false after 1,000 markers in one turn", () => {
  const { node, written } = setUp();
  expect(abortsOf(21).map((abort) => node.markers.append(abort))).toEqual([...Array(20).fill(true), false]);
  expect(written()).toBe(1_000);
});

test("MarkerWriter.append() accepts every marker of a steady flow of small transactions", async () => {
  const { node, nextTurn } = setUp();
  for (const abort of abortsOf(50)) {
    expect(node.markers.append(abort)).toBe(true);
    await nextTurn();
  }
});
