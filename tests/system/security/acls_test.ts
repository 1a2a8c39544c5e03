/** Tests ACLs in a cluster that forwards requests. `tests/compat/differential/acls_compat.ts` compares each API with Apache Kafka. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { isAudited } from "../../../lib/broker/security/access/changes.ts";
import type { Asking } from "../../../lib/broker/security/access/rules.ts";
import { errorCounterOf } from "../../../lib/broker/connections/reply_errors.ts";
import { ANONYMOUS, type Caller, HANDLERS } from "../../../lib/broker/mod.ts";
import { STANDARD_AUTHORIZER } from "../../../lib/config/security/acl_settings.ts";
import { nextTurn } from "../../../lib/io/mod.ts";
import * as protocol from "../../../lib/protocol/mod.ts";
import { QUEUE_HANDLERS } from "../../../lib/queues/mod.ts";
import { decodeSnapshot, encodeSnapshot } from "../../../lib/state/metadata/encoding/snapshot.ts";
import type { MetadataState } from "../../../lib/state/metadata/state.ts";
import { type AccessRecord, authorize } from "../../../lib/state/mod.ts";
import { KafkaClient } from "../../support/node/kafka_client.ts";
import { useLog } from "../../support/node/orders.ts";
import { TestCluster } from "../../support/cluster.ts";
import { aclRequests, completed, OPEN_APIS, TOPICS } from "../../support/security/acl_requests.ts";
import { added, removed } from "../../support/security/acls.ts";

const { Fetch, Produce, errorName } = protocol;
// deno-lint-ignore no-explicit-any -- responses of all APIs
type Reply = any;
type Send = (api: protocol.AnyApi, body: object, version?: number) => Promise<Reply>;

const collectLog = useLog();
let cluster: TestCluster;
let client: KafkaClient;
const records = protocol.encodeBatch({ records: [{ key: null, value: new Uint8Array(1), timestamp: Date.now(), headers: [] }] });

beforeAll(async () => {
  cluster = await TestCluster.start({
    settings: {
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "super.users": "User:root",
      "forwarding.listeners": "PLAINTEXT",
      "offsets.topic.num.partitions": "1",
      "transaction.state.log.num.partitions": "1",
      "group.consumer.assignment.interval.ms": "0",
    },
  });
  client = await KafkaClient.connect(cluster.address(1));
  const names = [...TOPICS, "orders", "clicks"];
  await as("root")(protocol.CreateTopics, { topics: names.map(ledByNode2) });
  for (const keyType of [0, 1]) await as("root")(protocol.FindCoordinator, { keyType, coordinatorKeys: ["any"] });
  await cluster.until(({ topics }) => topics.has(protocol.TRANSACTIONS_TOPIC));
  await whenLoaded(protocol.OffsetCommit, { groupId: "ok-group", topics: [{ name: "ok-topic", partitions: [{}] }] }, 9);
  await whenLoaded(protocol.InitProducerId, { transactionalId: "ok-open", transactionTimeoutMs: 60_000 });
  for (const name of names) expect(errorsOf(Produce, await as("root")(Produce, producing(name), 12))).toEqual([]);
});
afterAll(async () => {
  client[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

const ledByNode2 = (name: string) => ({ name, numPartitions: -1, replicationFactor: -1, assignments: [{ brokerIds: [2, 1, 3] }] });
const producing = (name: string, batch = records) => ({ acks: -1, topicData: [{ name, partitionData: [{ records: batch }] }] });
const fetching = (...names: string[]) => ({ topics: names.map((topic) => ({ topic, partitions: [{ partitionMaxBytes: 1_000 }] })) });
const callerOf = (name: string, host = "10.0.0.7"): Caller => ({ principal: `User:${name}`, groups: "", remote: { host, port: 1 } });
const soon = () => cluster.node(1).services.io.deadlines.in("test", 30_000);

/** Sends a request to node 1 as an anonymous client. */
const overSocket: Send = (api, body, version = api.maxVersion) => client.ask(api as never, version, completed(api, version, body));

/** Executes a request on node 1, which forwards it if necessary. */
const as = (name: string, host?: string): Send => (api, body, version = api.maxVersion) =>
  cluster.node(1).services.execute(
    api,
    version,
    completed(api, version, body),
    { caller: callerOf(name, host), deadline: soon() },
    (reply) => reply,
  );

/** Sends a request to node 2, as a node would that has not checked it. */
const unchecked: Send = (api, body, version = api.maxVersion) =>
  cluster.node(1).services.nodeRequests!.send(
    protocol.nodeId(2),
    api as never,
    version,
    completed(api, version, body),
    soon(),
    callerOf("mallory"),
  );

function errorsOf(api: protocol.AnyApi, reply: unknown): string[] {
  const counts = new Map<number, number>();
  errorCounterOf(api.response.fields, counts)(reply);
  return Array.from(counts.keys(), errorName).sort();
}

/** Repeats a request until its coordinator has started. */
async function whenLoaded(...[api, ...request]: Parameters<Send>): Promise<void> {
  while (errorsOf(api, await as("root")(api, ...request)).length > 0) await nextTurn(cluster.node(1).services.io);
}

async function change(...changes: AccessRecord[]): Promise<void> {
  const { controller } = cluster.node(1);
  expect((await controller.changeAccess(changes, soon())).ok).toBe(true);
  const { index } = controller.image;
  await cluster.until((image) => image.index >= index);
}

test("the table of requests has every API that needs a permission", () => {
  const covered = new Set(aclRequests(new Map()).map(({ api }) => api.name));
  expect([...HANDLERS, ...QUEUE_HANDLERS].map(({ api }) => api.name).filter((name) => !covered.has(name) && !OPEN_APIS.test(name))).toEqual(
    [],
  );
});

test.each([["directly", overSocket], ["forwarded", unchecked]])(
  "NATS CVE-2025-30215: without ACLs, every API is refused %s",
  async (_how, send) => {
    const { controller } = cluster.node(1);
    const before = [...controller.image.topics.keys()];
    const topicIds = new Map(TOPICS.map((name) => [name, controller.image.topics.get(name)!.topicId]));
    for (const { api, version, what, body } of aclRequests(topicIds)) {
      const reply = await send(api, body as object, version);
      const label = `${api.name} v${version}: ${what}`;
      const errors = errorsOf(api, reply).filter((error) => error !== "UNKNOWN_TOPIC_ID");
      if (api.name === "DescribeCluster") expect(reply.clusterAuthorizedOperations, label).toBe(0);
      // Before v3, the response has no error code.
      else if (api.name === "DescribeLogDirs" && version < 3) expect(reply.results, label).toEqual([]);
      else if (what === "all" && errors.length === 0) expect(reply.topics ?? reply.groups ?? reply.transactionStates, label).toEqual([]);
      else expect(errors.join(), label).toMatch(/^(\w+_AUTHORIZATION_FAILED,?)+$/);
    }
    expect([...controller.image.topics.keys()]).toEqual(before);
  },
);

test("CVE-2026-112375: settings are not validated before the permission is checked", async () => {
  const configs = [{ name: "retention.ms", value: "${file:/etc/passwd:root}" }];
  const resources = [2, 4, 8, 16, 32, 99].map((resourceType) => ({ resourceType, resourceName: "orders", configs }));
  for (const api of [protocol.AlterConfigs, protocol.IncrementalAlterConfigs]) {
    const reply = await overSocket(api, { resources });
    expect(errorsOf(api, reply)).toEqual(["CLUSTER", "GROUP", "TOPIC"].map((type) => `${type}_AUTHORIZATION_FAILED`));
    expect(JSON.stringify(reply)).not.toMatch(/passwd|retention/);
  }
});

test("CVE-2018-17196: the permission to write to a topic is not enough for the transaction of another user", async () => {
  const principal = "User:writer";
  await change(added({ principal, operation: "write" }), added({ principal, resourceType: "group", resourceName: "g" }));
  const transactionalId = "victim";
  const producer = { transactionalId, ...await as("root")(protocol.InitProducerId, { transactionalId, transactionTimeoutMs: 60_000 }) };
  const batch = protocol.encodeBatch({
    ...producer,
    baseSequence: 0,
    transactional: true,
    records: [{ key: null, value: null, timestamp: 1, headers: [] }],
  });
  const topics = [{ name: "orders", partitions: [0] }];
  const attempts: readonly Parameters<Send>[] = [
    [Produce, { ...producing("orders", batch), transactionalId }, 12],
    [Produce, producing("orders", batch), 12],
    [protocol.InitProducerId, producer],
    [protocol.AddPartitionsToTxn, { v3AndBelowTransactionalId: transactionalId, v3AndBelowTopics: topics }, 3],
    [protocol.AddOffsetsToTxn, { ...producer, groupId: "g" }],
    [protocol.TxnOffsetCommit, { ...producer, groupId: "g", topics: [{ name: "orders", partitions: [{}] }] }],
    [protocol.EndTxn, producer],
  ];
  const writer = as("writer");
  for (const [api, ...request] of attempts) {
    expect(errorsOf(api, await writer(api, ...request))).toEqual(["TRANSACTIONAL_ID_AUTHORIZATION_FAILED"]);
  }
  // With the ACL, the same request works, although the leader adds the partition with an API that clients may not use.
  await change(added({ principal, operation: "write", resourceType: "transactional-id", resourceName: transactionalId }));
  expect(errorsOf(Produce, await writer(...attempts[0]!))).toEqual([]);
  expect(errorsOf(protocol.EndTxn, await writer(protocol.EndTxn, producer))).toEqual([]);
});

test("CVE-2018-1288: not even a super user can fetch as a replica", async () => {
  const reply = await as("root")(Fetch, { ...fetching("orders"), replicaId: 3 }, 12);
  expect(errorsOf(Fetch, reply)).toEqual(["CLUSTER_AUTHORIZATION_FAILED"]);
  expect(reply.responses[0].partitions[0].records ?? []).toHaveLength(0);
});

test("CVE-2024-27309: a denial holds after another ACL of the resource was removed, also in a snapshot", async () => {
  const bob = { principal: "User:bob", resourceName: "clicks", operation: "write" } as const;
  await change(added(bob), added({ ...bob, host: "10.0.0.9", permission: "deny" }), added({ ...bob, operation: "read" }));
  await change(removed({ ...bob, operation: "read" }));
  // Node 2 leads the partition, so it must get the host of the client too.
  const replies = [await as("bob")(Produce, producing("clicks"), 12), await as("bob", "10.0.0.9")(Produce, producing("clicks"), 12)];
  expect(replies.map((reply) => errorsOf(Produce, reply))).toEqual([[], ["TOPIC_AUTHORIZATION_FAILED"]]);
  const { image } = cluster.node(3).controller;
  const { access } = decodeSnapshot(encodeSnapshot(image as MetadataState), image.index);
  const mayWrite = (host: string) =>
    authorize(access, { superUsers: new Set(), allowsWithoutAcls: false }, { ...bob, host, resourceType: "topic" }).isAllowed;
  expect([mayWrite("10.0.0.7"), mayWrite("10.0.0.9")]).toEqual([true, false]);
});

test("a fetch session belongs to its user, and loses a cached partition with the ACL", async () => {
  const mine = { principal: ANONYMOUS, resourceName: "clicks" };
  await change(added(mine), added({ ...mine, principal: "User:thief" }));
  const outcomes = ({ responses }: Reply) =>
    responses.map(({ topic, partitions: [row] }: Reply) => [topic, row.errorCode, row.records?.length > 0]);
  const first = await overSocket(Fetch, { ...fetching("clicks", "orders"), sessionEpoch: 0 }, 12);
  expect(outcomes(first)).toEqual([["clicks", 0, true], ["orders", 29, false]]);
  const { sessionId } = first;
  expect(errorsOf(Fetch, await as("thief")(Fetch, { sessionId, sessionEpoch: 1 }, 12))).toEqual(["FETCH_SESSION_ID_NOT_FOUND"]);
  await as("thief")(Fetch, { sessionId, sessionEpoch: -1 }, 12);
  await change(removed(mine));
  expect(outcomes(await overSocket(Fetch, { sessionId, sessionEpoch: 1 }, 12)).sort()).toEqual([["clicks", 29, false], [
    "orders",
    29,
    false,
  ]]);
});

test("a denied Produce request with acks=0 closes the connection", async () => {
  using silent = await KafkaClient.connect(cluster.address(1));
  silent.send(Produce, 12, completed(Produce, 12, { ...producing("orders"), acks: 0 }) as never);
  expect(await silent.answer(Produce, 12)).toBeNull();
});

test("the client id __admin_client does not replace an ACL", async () => {
  using admin = await KafkaClient.connect(cluster.address(1), "__admin_client");
  const reply = await admin.ask(Produce, 12, completed(Produce, 12, producing(protocol.OFFSETS_TOPIC)) as never);
  expect(errorsOf(Produce, reply)).toEqual(["TOPIC_AUTHORIZATION_FAILED"]);
});

test("a regular expression matches only topics that the member may describe, and follows changes of the ACLs", async () => {
  const principal = "User:member";
  await change(added({ principal, resourceType: "group", resourceName: "patterns" }), added({ principal }));
  const member = { groupId: "patterns", memberId: "m", rebalanceTimeoutMs: 60_000, subscribedTopicRegex: ".*", topicPartitions: [] };
  const assigned = async () => {
    const { assignment } = await as("member")(protocol.ConsumerGroupHeartbeat, member);
    return assignment.topicPartitions.map(({ topicId }: Reply) => cluster.node(1).controller.image.topicById(topicId)!.name).sort();
  };
  expect(await assigned()).toEqual(["orders"]);
  await change(added({ principal, resourceName: "clicks" }));
  expect(await assigned()).toEqual(["clicks", "orders"]);
});

test("the audit log has one line for each change, also if the request is forwarded", async () => {
  const mine = { principal: ANONYMOUS, resourceName: "audited", operation: "all" } as const;
  const alter = { principal: ANONYMOUS, resourceType: "cluster", resourceName: "kafka-cluster", operation: "alter" } as const;
  await change(added(mine), added(alter));
  const { lines } = collectLog();
  await overSocket(protocol.CreateTopics, { topics: [ledByNode2("audited")], validateOnly: true });
  await overSocket(protocol.CreateTopics, { topics: [ledByNode2("audited")] });
  await overSocket(protocol.DeleteRecords, { topics: [{ name: "audited", partitions: [{}] }] });
  const configs = [{ name: "retention.ms", value: "planted" }];
  await overSocket(protocol.AlterConfigs, { resources: [{ resourceType: 2, resourceName: "audited", configs }] });
  await as("root")(protocol.DeleteTopics, { topics: [{ name: "audited" }] });
  const all = { resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 };
  await overSocket(protocol.DeleteAcls, { filters: [{ ...all, resourceNameFilter: "kafka-cluster" }] });
  await change(removed(mine));
  const audit = lines.flatMap((line) => line.split("audit: Change principal=User:ANONYMOUS host=127.0.0.1 ")[1]?.trim() ?? []);
  expect(audit).toEqual([
    "action=CreateTopics resource=topic:audited",
    "action=DeleteRecords resource=topic:audited partition=0 logStartOffset=0",
    'action=AlterConfigs resource=topic:audited settings=["retention.ms"] error=INVALID_CONFIG',
    expect.stringMatching(/^action=DeleteAcls resource=acl acl=.*"kafka-cluster".*"alter"/),
  ]);
  expect(lines.filter((line) => line.includes("audit: "))).toHaveLength(4);
});

test("without ACLs, the audit log has the changes of users, but not those of anonymous clients", () => {
  const isLogged = (principal: string) => isAudited({ connection: { principal }, services: { authorizer: { isOn: false } } } as Asking);
  expect([isLogged("User:alice"), isLogged(ANONYMOUS)]).toEqual([true, false]);
});

test("a Metadata request creates the internal topics with their own settings, but only for a user who may create them", async () => {
  const partitions = { "offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "2" };
  await using fresh = await TestCluster.start({ nodes: 1, settings: { "authorizer.class.name": STANDARD_AUTHORIZER, ...partitions } });
  const { controller, services } = fresh.node(1);
  const deadline = services.io.deadlines.in("test", 30_000);
  const names = [protocol.OFFSETS_TOPIC, protocol.TRANSACTIONS_TOPIC];
  const request = { topics: names.map((name) => ({ name })), allowAutoTopicCreation: true };
  const askWith = async (operation: "describe" | "create") => {
    await controller.changeAccess(names.map((resourceName) => added({ resourceName, operation })), deadline);
    const call = { caller: callerOf("alice"), deadline };
    const { topics }: Reply = await services.execute(
      protocol.Metadata,
      12,
      completed(protocol.Metadata, 12, request) as never,
      call,
      (reply) => reply,
    );
    return topics.map((topic: Reply) => [errorName(topic.errorCode), topic.partitions.length]);
  };
  expect(await askWith("describe")).toEqual(names.map(() => ["TOPIC_AUTHORIZATION_FAILED", 0]));
  expect(controller.image.topics.size).toBe(0);
  expect(await askWith("create")).toEqual([["NONE", 3], ["NONE", 2]]);
  for (const name of names) expect(controller.image.topics.get(name)!.configs.get("cleanup.policy")).toBe("compact");
});
