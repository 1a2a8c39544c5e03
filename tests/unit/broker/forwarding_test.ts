/** Tests how a forwarding listener passes requests on, with another node that the test controls. `tests/system/node/forwarding_test.ts` uses real nodes. */
import { expect, test } from "bun:test";
import { FetchBudget } from "../../../lib/broker/fetch/fetch_budget.ts";
import { WITHOUT_RECORDS } from "../../../lib/broker/fetch/fetch_read.ts";
import { Forwarding } from "../../../lib/broker/forwarding/forwarding.ts";
import type { OutgoingRequests } from "../../../lib/broker/forwarding/outgoing.ts";
import { type AnyHandler, NO_REPLY, type RequestContext } from "../../../lib/broker/handler.ts";
import { consumerGroupDescribe } from "../../../lib/broker/handlers/consumer_group_describe.ts";
import { consumerGroupHeartbeat } from "../../../lib/broker/handlers/consumer_group_heartbeat.ts";
import { fetch } from "../../../lib/broker/handlers/fetch.ts";
import { listGroups } from "../../../lib/broker/handlers/list_groups.ts";
import { transactions } from "../../../lib/broker/handlers/transactions.ts";
import { FetchSessions, type Services } from "../../../lib/broker/mod.ts";
import { IoFailed, unpooled } from "../../../lib/io/mod.ts";
import { errorCode, type NodeId, nodeId, ZERO_UUID } from "../../../lib/protocol/mod.ts";
import { ManualTime } from "../../support/replication/manual_time.ts";
import { NO_ACLS } from "../../support/no_acls.ts";

interface Options {
  /** If false, node 1 has no connection to node 2. */
  readonly isConnected?: boolean;
  /** If true, the missing connection is known to be a network cut. */
  readonly isCutOff?: boolean;
  /** If true, all nodes advertise the same address. */
  readonly isBalanced?: boolean;
  readonly controllerId?: number;
  readonly closeConnection?: (why: string) => void;
  /** If true, the client uses an ordinary listener, and node 1 forwards requests because it stops. */
  readonly isStopping?: boolean;
  /** Called when node 1 asks node 2 to respond at once. */
  readonly proceed?: () => void;
  readonly fetchBudget?: FetchBudget;
  /** Called with the request that node 2 gets. */
  readonly onSent?: (request: unknown) => void;
}

/** Runs a request on node 1. Node 2 answers it with `answer`. Node 3 is fenced. Returns the response and the nodes that got the request. */
async function forward(handler: AnyHandler, request: unknown, answer: unknown, options: Options = {}) {
  const { isConnected = true, isCutOff = false, isBalanced = false, isStopping = false, proceed = () => {}, closeConnection } = options;
  const own = nodeId(1);
  const sentTo: NodeId[] = [];
  const send = (node: NodeId, _api: unknown, part: unknown) => {
    sentTo.push(node);
    options.onSent?.(part);
    return { response: answer instanceof Error ? Promise.reject(answer) : Promise.resolve(answer), proceed };
  };
  const outgoing = {
    canReach: (node: NodeId) => isConnected && node !== own,
    isCutOff: (node: NodeId) => isCutOff && node !== own,
    send,
  } as unknown as OutgoingRequests;
  const topics = new Map(["orders", "__consumer_offsets", "__transaction_state"].map((name) => [name, { partitions: [{ leader: 2 }] }]));
  topics.set("leaderless", { partitions: [{ leader: -1 }] });
  const endpointsOf = (id: number) => [{ listener: "CLIENTS", host: isBalanced ? "balancer" : `node-${id}`, port: 9092 }];
  const brokers = new Map([1, 2, 3].map((id) => [id, { id, fenced: id === 3, endpoints: endpointsOf(id) }]));
  const services = {
    nodeId: own,
    settings: { fetchMaxBytes: 1 << 20 },
    controller: {
      image: { brokers, topics },
      current: async () => true,
      readLease: { isValid: true },
      quorum: () => ({ leader: options.controllerId ?? 3 }),
    },
    groups: { list: () => ({ error: "NONE", groups: [] }), partitionFor: () => 0 },
    transactions: { list: () => ({ error: "NONE", transactions: [] }), partitionFor: () => 0 },
    storage: { health: { state: "ok" } },
    partitions: { byName: () => null },
    io: { clock: { wall: () => 0 }, coveragePoint() {} },
    authorizer: NO_ACLS,
    fetchBudget: options.fetchBudget ?? new FetchBudget(new ManualTime().deadlines),
    fetchSessions: new FetchSessions(new ManualTime(), { float: () => 0, bytes: (length) => new Uint8Array(length) }),
  } as unknown as Services;
  const context = {
    closeConnection,
    connection: { listener: "CLIENTS", onlyBroker: isStopping ? null : own, isForwarded: false },
    apiVersion: 4,
    bufferRef: unpooled,
    holdUntilSent() {},
    services,
    whenInterrupted: () => ({ cancel() {} }),
  };
  const forwarding = new Forwarding(services, outgoing);
  forwarding.isForAll = isStopping;
  return { response: await forwarding.wrap([handler])[0]!.handle(request, context as unknown as RequestContext), sentTo };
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

test("a client is disconnected if it needs a node behind a network cut, and a load balancer can give it another node", async () => {
  const closes = async (topic: string, options: Options): Promise<boolean> => {
    const reasons: string[] = [];
    const partitions = [{ partition: 0, fetchOffset: 0, currentLeaderEpoch: -1, lastFetchedEpoch: -1, partitionMaxBytes: 1_000 }];
    const request = {
      ...{ replicaId: -1, replicaState: { replicaId: -1 }, sessionId: 0, sessionEpoch: -1, maxBytes: 1_000, forgottenTopicsData: [] },
      topics: [{ topic, topicId: ZERO_UUID, partitions }],
    };
    const all = { isConnected: false, isCutOff: true, isBalanced: true, closeConnection: (why: string) => reasons.push(why), ...options };
    const { response } = await forward(fetch as AnyHandler, request, null, all);
    expect(reasons).toEqual(response === NO_REPLY ? [expect.stringContaining("needs node 2")] : []);
    return response === NO_REPLY;
  };
  expect(await closes("orders", {})).toBe(true);
  expect(await closes("leaderless", {})).toBe(false);
  expect(await closes("orders", { isCutOff: false })).toBe(false);
  expect(await closes("orders", { isBalanced: false })).toBe(false);
  expect(await closes("orders", { controllerId: 1 })).toBe(false);
  expect(await closes("orders", { isStopping: true })).toBe(false);
});

const [describeTransactions, listTransactions] = transactions as [AnyHandler, AnyHandler];
const ALL_GROUPS = { statesFilter: [], typesFilter: [] };
const ALL_TRANSACTIONS = { stateFilters: [], producerIdFilters: [], durationFilter: -1, transactionalIdPattern: null };

test("a list has a retriable error while a broker is unreachable, but not fenced", async () => {
  expect(await forward(listGroups as AnyHandler, ALL_GROUPS, null, { isConnected: false }))
    .toMatchObject({ response: { errorCode: errorCode("COORDINATOR_NOT_AVAILABLE") }, sentTo: [] });
  expect(await forward(listTransactions, ALL_TRANSACTIONS, null, { isConnected: false }))
    .toMatchObject({ response: { errorCode: errorCode("COORDINATOR_LOAD_IN_PROGRESS") }, sentTo: [] });
});

test("a node that stops lists only its own groups and transactions for clients that ask all brokers", async () => {
  for (const [handler, request] of [[listGroups as AnyHandler, ALL_GROUPS], [listTransactions, ALL_TRANSACTIONS]] as const) {
    expect(await forward(handler, request, { errorCode: 0 }, { isStopping: true }))
      .toMatchObject({ response: { errorCode: 0 }, sentTo: [] });
  }
});

test("requests about transactions get errors that admin clients retry if the connection to the coordinator is lost", async () => {
  const lost = new IoFailed("forward a request to", "node 2", "ECONNRESET");
  expect((await forward(describeTransactions, { transactionalIds: ["a"] }, lost)).response)
    .toMatchObject({ transactionStates: [{ errorCode: errorCode("COORDINATOR_NOT_AVAILABLE") }] });
  expect((await forward(listTransactions, ALL_TRANSACTIONS, lost)).response)
    .toMatchObject({ errorCode: errorCode("COORDINATOR_LOAD_IN_PROGRESS") });
});

/** Returns a request for partition 0 of each topic. */
function fetchOf(...names: string[]) {
  const partitions = [{ partition: 0, fetchOffset: 0, currentLeaderEpoch: -1, lastFetchedEpoch: -1, partitionMaxBytes: 1_000 }];
  const topics = names.map((topic) => ({ topic, topicId: ZERO_UUID, partitions }));
  const client = { replicaId: -1, replicaState: { replicaId: -1 } };
  return { ...client, sessionId: 0, sessionEpoch: -1, maxBytes: 1_000, topics, forgottenTopicsData: [] };
}

test("a fetch reports an error for the whole request from any of its parts", async () => {
  const failed = { errorCode: errorCode("KAFKA_STORAGE_ERROR"), responses: [] };
  const { response } = await forward(fetch as AnyHandler, fetchOf("unknown", "orders"), failed);
  expect(response).toMatchObject({ errorCode: failed.errorCode });
});

test("an unknown topic does not end the wait of a fetch on other nodes, but a partition without a leader does", async () => {
  for (const [topic, endsWait] of [["unknown", false], ["leaderless", true]] as const) {
    const answer = Promise.withResolvers<unknown>();
    let hasEnded = false;
    const fetched = forward(fetch as AnyHandler, fetchOf(topic, "orders"), answer.promise, { proceed: () => hasEnded = true });
    await new Promise((resolve) => setImmediate(resolve));
    expect(hasEnded).toBe(endsWait);
    answer.resolve({ errorCode: 0, responses: [] });
    await fetched;
  }
});

test("records from other nodes count in this node's memory, and none are kept or requested while it is used up", async () => {
  const fetchBudget = new FetchBudget(new ManualTime().deadlines, 100);
  const request = { ...fetchOf("orders"), maxWaitMs: 500 };
  const answerWith = (records: unknown) => ({
    responses: [{ topic: "orders", topicId: ZERO_UUID, partitions: [{ partitionIndex: 0, errorCode: 0, records }] }],
  });
  const records = new Uint8Array(200);
  const both = await Promise.all([1, 2].map(() => forward(fetch as AnyHandler, request, answerWith(records), { fetchBudget })));
  expect(both).toMatchObject([{ response: answerWith(records) }, { response: answerWith([]) }]);
  expect(fetchBudget.usedBytes).toBe(200);

  const sent: unknown[] = [];
  await forward(fetch as AnyHandler, request, answerWith([]), { fetchBudget, onSent: (part) => sent.push(part) });
  expect(sent).toMatchObject([{ maxWaitMs: 500, topics: [{ partitions: [{ partitionMaxBytes: WITHOUT_RECORDS }] }] }]);
});
