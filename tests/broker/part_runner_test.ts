import { expect, test } from "bun:test";
import { PartRunner } from "../../lib/broker/forwarding/part_runner.ts";
import type { OutgoingRequests } from "../../lib/broker/forwarding/outgoing.ts";
import { splitOf } from "../../lib/broker/forwarding/split.ts";
import { type AnyHandler, NO_REPLY, type RequestContext } from "../../lib/broker/handler.ts";
import { produce } from "../../lib/broker/handlers/produce.ts";
import { IoFailed, unpooled } from "../../lib/io/mod.ts";
import { ListOffsets, nodeId, Produce, ZERO_UUID } from "../../lib/protocol/mod.ts";

test("a producer with acks=0 gets no response if the leader is lost, and is disconnected instead", async () => {
  const own = nodeId(1);
  const other = nodeId(2);
  const leaders = { own, ofTopic: () => () => other, ofTransaction: () => own, ofGroup: () => own, all: () => [own, other] };
  const send = () => ({ response: Promise.reject(new IoFailed("forward a request to", "node 2", "ECONNRESET")), proceed() {} });
  const outgoing = { canReach: () => true, send } as unknown as OutgoingRequests;
  const runner = new PartRunner(produce as AnyHandler, splitOf(Produce.key)!, leaders, outgoing);
  const closed: string[] = [];
  const context = { lease: unpooled, closeConnection: (why: string) => void closed.push(why) } as unknown as RequestContext;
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
