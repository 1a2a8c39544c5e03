/** Tests how a gateway forwards requests, with another node that the test controls. `tests/node/forwarding_test.ts` uses real nodes. */
import { expect, test } from "bun:test";
import { Forwarding } from "../../lib/broker/forwarding/forwarding.ts";
import type { OutgoingRequests } from "../../lib/broker/forwarding/outgoing.ts";
import { type AnyHandler, NO_REPLY, type RequestContext } from "../../lib/broker/handler.ts";
import { consumerGroupDescribe } from "../../lib/broker/handlers/consumer_group_describe.ts";
import { consumerGroupHeartbeat } from "../../lib/broker/handlers/consumer_group_heartbeat.ts";
import { fetch } from "../../lib/broker/handlers/fetch.ts";
import { listGroups } from "../../lib/broker/handlers/list_groups.ts";
import { FetchSessions, type Services } from "../../lib/broker/mod.ts";
import { unpooled } from "../../lib/io/mod.ts";
import { type NodeId, nodeId } from "../../lib/protocol/mod.ts";
import { ManualTime } from "../replication/manual_time.ts";

/** Runs a request on node 1. Node 2 answers it with `answer`. Node 3 is fenced. Returns the response and the nodes that got the request. */
async function forward(handler: AnyHandler, request: unknown, answer: unknown) {
  const own = nodeId(1);
  const sentTo: NodeId[] = [];
  const send = (node: NodeId) => {
    sentTo.push(node);
    return { response: Promise.resolve(answer), proceed() {} };
  };
  const outgoing = { canReach: (node: NodeId) => node !== own, send } as unknown as OutgoingRequests;
  const topics = new Map([["orders", { partitions: [{ leader: 2 }] }], ["__consumer_offsets", { partitions: [{ leader: 2 }] }]]);
  const brokers = new Map([1, 2, 3].map((id) => [id, { id, fenced: id === 3 }]));
  const services = {
    nodeId: own,
    controller: { image: { brokers, topics } },
    groups: { list: () => ({ error: "NONE", groups: [] }), partitionFor: () => 0 },
    fetchSessions: new FetchSessions(new ManualTime(), { float: () => 0, bytes: (length) => new Uint8Array(length) }),
  } as unknown as Services;
  const context = {
    connection: { gateway: own, isForwarded: false },
    apiVersion: 4,
    lease: unpooled,
    services,
    whenInterrupted: () => ({ cancel() {} }),
  };
  const [forwarding] = new Forwarding(services, outgoing).wrap([handler]);
  return { response: await forwarding!.handle(request, context as unknown as RequestContext), sentTo };
}

test("ListGroups is not sent to a fenced broker, which may still be starting", async () => {
  const groups = [{ groupId: "g", protocolType: "consumer", groupState: "Stable", groupType: "classic" }];
  const listed = await forward(listGroups as AnyHandler, { statesFilter: [], typesFilter: [] }, { errorCode: 0, groups });
  expect(listed).toEqual({ response: { errorCode: 0, groups }, sentTo: [nodeId(2)] });
});

test("heartbeats and descriptions of consumer groups go to the coordinator of the group", async () => {
  for (const [handler, request] of [[consumerGroupHeartbeat, { groupId: "g" }], [consumerGroupDescribe, { groupIds: ["g"] }]] as const) {
    expect(await forward(handler as AnyHandler, request, { errorCode: 0 })).toEqual({ response: { errorCode: 0 }, sentTo: [nodeId(2)] });
  }
});

test("a fetch has no response if its leader wants the client to be disconnected", async () => {
  const partitions = [{ partition: 0, fetchOffset: 0, currentLeaderEpoch: -1, lastFetchedEpoch: -1, partitionMaxBytes: 1_000 }];
  const topics = [{ topic: "orders", topicId: "", partitions }];
  const request = { sessionId: 0, sessionEpoch: -1, maxBytes: 1_000, topics, forgottenTopicsData: [] };
  expect(await forward(fetch as AnyHandler, request, NO_REPLY)).toEqual({ response: NO_REPLY, sentTo: [nodeId(2)] });
});
