import { expect, test } from "bun:test";
import { PartRunner } from "../../../lib/broker/forwarding/part_runner.ts";
import type { OutgoingRequests } from "../../../lib/broker/forwarding/outgoing.ts";
import { forwardProduce } from "../../../lib/broker/forwarding/produce.ts";
import { splitOf } from "../../../lib/broker/forwarding/split.ts";
import { type AnyHandler, NO_REPLY, type RequestContext } from "../../../lib/broker/handler.ts";
import { produce } from "../../../lib/broker/handlers/produce.ts";
import { IoFailed, unpooled } from "../../../lib/io/mod.ts";
import { errorCode, type KafkaErrorName, ListOffsets, nodeId, Produce, ZERO_UUID } from "../../../lib/protocol/mod.ts";
import { batch } from "../../support/replication/partition_setup.ts";

const services = { io: { clock: { mono: () => 0 }, coveragePoint() {} }, storage: { health: { state: "ok" } } };

test("a producer with acks=0 gets no response if the leader is lost, and is disconnected instead", async () => {
  const own = nodeId(1);
  const other = nodeId(2);
  const leaders = {
    own,
    ofTopic: () => () => other,
    ofTransaction: () => own,
    ofBroker: () => own,
    ofGroup: () => own,
    all: () => [own, other],
    cutOffNodeFor: () => null,
  };
  const send = () => ({ response: Promise.reject(new IoFailed("forward a request to", "node 2", "ECONNRESET")), proceed() {} });
  const outgoing = { canReach: () => true, send } as unknown as OutgoingRequests;
  const runner = new PartRunner(produce as AnyHandler, splitOf(Produce.key)!, leaders, outgoing);
  const closed: string[] = [];
  const context = { bufferRef: unpooled, services, closeConnection: (why: string) => void closed.push(why) } as unknown as RequestContext;
  const request = (acks: number) => ({
    acks,
    topicData: [{ name: "orders", topicId: ZERO_UUID, partitionData: [{ index: 0, records: null }] }],
  });

  expect(await runner.run(request(1), context)).toMatchObject({ responses: [{ partitionResponses: [{ index: 0 }] }] });
  expect(closed).toEqual([]);
  expect(await runner.run(request(0), context)).toBe(NO_REPLY);
  expect(closed).toEqual([expect.stringContaining("node 2")]);
});

test("a merged response has a repeated topic once, with all its partitions in order", () => {
  const indexes = Array.from({ length: 120_000 }, (_, at) => at);
  const topics = indexes.map((index) => ({ name: "orders", partitions: Object.freeze([index]) }));
  const merged = splitOf(ListOffsets.key)!.merge([{ topics: topics.slice(0, 1) }, { topics: topics.slice(1) }]);
  expect(merged.topics).toEqual([{ name: "orders", partitions: indexes }]);
});

/** Returns an idempotent producer whose batches are forwarded to `leader.id`. The test answers them with `answer`. */
function forwardingProducer() {
  const own = nodeId(1);
  const leader = { id: nodeId(2) };
  const leaders = {
    own,
    ofTopic: () => () => leader.id,
    ofTransaction: () => own,
    ofBroker: () => own,
    ofGroup: () => own,
    all: () => [own],
    cutOffNodeFor: () => null,
  };
  const sentTo: number[] = [];
  const resolvers: ((response: unknown) => void)[] = [];
  const send = (node: number) => {
    sentTo.push(node);
    return { response: new Promise((resolve) => resolvers.push(resolve)), proceed() {} };
  };
  const outgoing = { canReach: () => true, send } as unknown as OutgoingRequests;
  const runner = new PartRunner(produce as AnyHandler, splitOf(Produce.key)!, leaders, outgoing);
  const context = {
    connection: {},
    bufferRef: unpooled,
    services,
  } as unknown as RequestContext;
  const topic = { name: "orders", topicId: ZERO_UUID };
  const forward = (baseSequence: number) => {
    const partitionData = [{ index: 0, records: batch(1, { producerId: 7, producerEpoch: 0, baseSequence }) }];
    return forwardProduce({ transactionalId: null, acks: -1, timeoutMs: 1_000, topicData: [{ ...topic, partitionData }] }, context, runner);
  };
  const answer = (at: number, error: KafkaErrorName) =>
    resolvers[at]!({ responses: [{ ...topic, partitionResponses: [{ index: 0, errorCode: errorCode(error) }] }] });
  return { leader, sentTo, forward, answer };
}

test("a producer's later batches go to a new leader only after the old leader has acknowledged the first batch", async () => {
  const { leader, sentTo, forward, answer } = forwardingProducer();
  const pipelined = [forward(0), forward(1)];
  leader.id = nodeId(3);
  expect(forward(2)).toMatchObject({ responses: [{ partitionResponses: [{ errorCode: errorCode("NOT_LEADER_OR_FOLLOWER") }] }] });
  answer(0, "NONE");
  answer(1, "NONE");
  await Promise.all(pipelined);
  void forward(2);
  expect(sentTo).toEqual([2, 2, 3]);
});

// librdkafka then counts the first batch as delivered, and does not send it again.
test("a producer whose first batch has timed out continues only if the leader has acknowledged the second batch", async () => {
  const cases = [["NONE", 3], ["DUPLICATE_SEQUENCE_NUMBER", 3], ["REQUEST_TIMED_OUT", 2], ["OUT_OF_ORDER_SEQUENCE_NUMBER", 2]] as const;
  for (const [second, sent] of cases) {
    for (const order of [[0, 1], [1, 0]]) {
      const { sentTo, forward, answer } = forwardingProducer();
      const pipelined = [forward(0), forward(1)];
      for (const at of order) {
        answer(at, at === 0 ? "REQUEST_TIMED_OUT" : second);
        await pipelined[at];
      }
      void forward(2);
      expect([second, sentTo.length]).toEqual([second, sent]);
    }
  }
});
