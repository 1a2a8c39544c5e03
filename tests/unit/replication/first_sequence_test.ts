/** Tests how a leader treats a producer that it does not know, and whose batch does not have sequence 0. */
import { expect, test } from "bun:test";
import { unpooled } from "../../../lib/io/mod.ts";
import { nodeId } from "../../../lib/protocol/mod.ts";
import { batch, NODE, setUp } from "../../support/replication/partition_setup.ts";

const RETRY = "NOT_ENOUGH_REPLICAS";

function setUpLeader(replicas = [NODE, nodeId(2)]) {
  const { partition, time } = setUp({ state: { replicas, isr: replicas } });
  const send = (baseSequence: number, producerId = 1) => {
    const result = partition.append(batch(1, { producerId, producerEpoch: 0, baseSequence }), unpooled, { internal: false, acks: -1 });
    return result.ok ? result.baseOffset : result.error;
  };
  return { send, sendAll: (...sequences: number[]) => sequences.map((sequence) => send(sequence)), time };
}

test("a second batch does not overtake a first batch that went to the former leader", () => {
  expect(setUpLeader().sendAll(1, 2, 0, 1, 2)).toEqual([RETRY, RETRY, 0, 1, 2]);
});

test("an earlier batch than the rejected one must also be repeated", () => {
  expect(setUpLeader().sendAll(2, 1, 2, 0)).toEqual([RETRY, RETRY, RETRY, 0]);
});

test("a producer that the log has forgotten continues after one retry, however late", () => {
  const { send, sendAll, time } = setUpLeader();
  expect(send(50)).toBe(RETRY);
  time.advance(3_600_000);
  expect(sendAll(50, 51)).toEqual([0, 1]);
});

test("any number of forgotten producers continue after at most one retry", () => {
  const { send } = setUpLeader();
  const rejected = Array.from({ length: 3_000 }, (_, id) => id).filter((id) => send(50, id) === RETRY);
  expect(rejected.length).toBeGreaterThan(0);
  expect(rejected.filter((id) => send(50, id) === RETRY)).toEqual([]);
});

test("a partition with one replica accepts any first sequence, as Kafka does", () => {
  expect(setUpLeader([NODE]).sendAll(50, 51)).toEqual([0, 1]);
});

test("a forgotten producer continues although its sequence numbers start again at 0", () => {
  const last = 2 ** 31 - 1;
  expect(setUpLeader().sendAll(last, 1, last)).toEqual([RETRY, RETRY, 0]);
});
