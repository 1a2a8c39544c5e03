/** The access rules of the HTTP API, on three nodes. Requests go to node 1, and node 2 has the data, so that requests are forwarded. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { VERSION_LEVEL_MAX } from "../../../lib/state/mod.ts";
import { forwardHttp } from "../../../lib/http/forwarding.ts";
import { passwordChanges } from "../../../lib/broker/mod.ts";
import { STANDARD_AUTHORIZER } from "../../../lib/config/mod.ts";
import { type Acl, type AclOperation, CLUSTER_RESOURCE, nodeId, type ResourceType } from "../../../lib/protocol/mod.ts";
import { Producer } from "../../../mod.ts";
import { Document } from "../../support/admin/openapi.ts";
import { eventsOf } from "../../support/events.ts";
import { TestCluster } from "../../support/cluster.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { basic, recordLog, send } from "../../support/security/http_client.ts";

setDefaultTimeout(60_000);

type Need = readonly [AclOperation, ResourceType, string];
const ofCluster = (operation: AclOperation): Need => [operation, "cluster", CLUSTER_RESOURCE];
const ofTopic = (operation: AclOperation, name = "tea"): Need => [operation, "topic", name];
const ofGroup = (operation: AclOperation, name = "readers"): Need => [operation, "group", name];
const ofTransaction = (operation: AclOperation, name = "writer"): Need => [operation, "transactional-id", name];

const SET = { set: { "metrics.topics.max": "7" } };
const TO_START = { to: { kind: "earliest" } };
const HANGING = { topic: "tea", partition: 0, producerId: 7, startOffset: 0 };
const RESTORE = { topic: "none", as: "d" };
const READS_JOBS = ofGroup("read", "jobs");
const READS_LETTERS = ofTopic("read", "dlq.jobs");
/** Gets its receipt before the tests. */
const ACKNOWLEDGEMENT = { receipts: [] as string[] };
const BOB_READS = { principal: "User:bob", operation: "read", resourceType: "topic", resourceName: "tea" };

/** Each operation with a request that succeeds in this order, and the permissions of its Kafka equivalent. */
const RULES: Readonly<Record<string, readonly [request: string, needs: readonly Need[], body?: unknown, status?: number]>> = {
  metrics: ["GET /metrics", [ofCluster("describe")]],
  // A later move of the partition ends the lock.
  acknowledgeRecords: ["POST /v1/queues/jobs/acknowledge", [READS_JOBS, ofTopic("read")], ACKNOWLEDGEMENT],
  getCluster: ["GET /v1/cluster", [ofCluster("describe")]],
  getBroker: ["GET /v1/brokers/2", [ofCluster("describe")]],
  getQuorum: ["GET /v1/quorum", [ofCluster("describe")]],
  getDiagnosis: ["GET /v1/diagnosis", [ofCluster("describe")]],
  getHistory: ["GET /v1/history", [ofCluster("describe")]],
  listHangingTransactions: ["GET /v1/hanging-transactions", [ofCluster("describe")]],
  abortHangingTransaction: ["POST /v1/hanging-transactions/abort", [ofCluster("alter")], HANGING],
  listSetAside: ["GET /v1/set-aside", [ofCluster("describe")]],
  readSetAside: ["GET /v1/set-aside/tea/1?node=1", [ofTopic("read")], undefined, 404],
  deleteSetAside: ["POST /v1/set-aside/delete", [ofCluster("alter")], { ids: [] }],
  listLogDirs: ["GET /v1/log-dirs", [ofCluster("describe")]],
  listConnections: ["GET /v1/connections", [ofCluster("describe")]],
  getLogs: ["GET /v1/logs?node=2", [ofCluster("alter")]],
  verifyReplicas: ["GET /v1/verification?topic=tea", [ofCluster("alter")]],
  getBucket: ["GET /v1/bucket", [ofCluster("describe")]],
  verifyBucket: ["POST /v1/bucket/verify", [ofCluster("alter")], undefined, 202],
  restoreFromBucket: ["POST /v1/bucket/restores", [ofCluster("alter"), ofTopic("read", "none"), ofTopic("create", "d")], RESTORE, 404],
  takeOverBucket: ["POST /v1/bucket/takeover?confirm=true", [ofCluster("alter")]],
  confirmBucket: ["POST /v1/bucket/confirm", [ofCluster("alter")], {}],
  getBalance: ["GET /v1/balance", [ofCluster("describe")]],
  balance: ["POST /v1/balance", [ofCluster("alter")]],
  unpinTopic: ["DELETE /v1/balance/pinned/secret", [ofCluster("alter")]],
  pinTopic: ["PUT /v1/balance/pinned/secret", [ofCluster("alter")]],
  // The later requests need all nodes.
  removeNodes: ["POST /v1/removals", [ofCluster("alter")], { nodes: [9] }, 404],
  cancelRemoval: ["POST /v1/removals/cancel", [ofCluster("alter")], { nodes: [9] }, 404],
  removeVoter: ["DELETE /v1/quorum/voters/3", [ofCluster("alter")]],
  addVoter: ["PUT /v1/quorum/voters/3", [ofCluster("alter")]],
  previewElections: ["POST /v1/elections/preview", [ofCluster("alter")], {}],
  electLeaders: ["POST /v1/elections", [ofCluster("alter")], {}],
  createTopics: ["POST /v1/topics", [ofTopic("create", "a"), ofTopic("create", "b")], { topics: [{ name: "a" }, { name: "b" }] }],
  ensureTopic: ["PUT /v1/topics/c", [ofTopic("create", "c")], {}],
  getTopic: ["GET /v1/topics/tea", [ofTopic("describe")]],
  setPartitionCount: ["PUT /v1/topics/a/partitions", [ofTopic("alter", "a")], { count: 2 }],
  listMoves: ["GET /v1/moves", [ofCluster("describe")]],
  startMoves: ["POST /v1/moves", [ofCluster("alter")], { moves: [{ topic: "tea", partition: 0, replicas: [1] }] }],
  cancelMoves: ["DELETE /v1/moves", [ofCluster("alter")]],
  setReplicationFactor: ["PUT /v1/topics/tea/replication-factor", [ofCluster("alter")], { replicationFactor: 1 }],
  deleteTopic: ["DELETE /v1/topics/a", [ofTopic("delete", "a")]],
  produceRecords: ["POST /v1/topics/tea/records", [ofTopic("write")], { records: [{ value: "green" }] }],
  listRecords: ["GET /v1/topics/tea/partitions/0/records", [ofTopic("read")]],
  searchRecords: ["GET /v1/topics/tea/records", [ofTopic("read")]],
  tailRecords: ["GET /v1/topics/tea/tail", [ofTopic("read")]],
  listProducers: ["GET /v1/topics/tea/partitions/0/producers", [ofTopic("read")]],
  deleteRecords: ["DELETE /v1/topics/tea/partitions/0/records?before=0", [ofTopic("delete")]],
  getTopicThroughput: ["GET /v1/topics/tea/throughput", [ofTopic("describe")]],
  checkSchema: ["POST /v1/subjects/tea-value/compatibility", [ofTopic("describe")], { schemaType: "AVRO", schema: '"int"' }, 404],
  registerSchema: ["POST /v1/subjects/tea-value/versions", [ofTopic("write")], { schemaType: "AVRO", schema: '"int"' }, 404],
  getSubject: ["GET /v1/subjects/tea-value", [ofTopic("describe")], undefined, 404],
  getSubjectVersion: ["GET /v1/subjects/tea-key/versions/1", [ofTopic("describe")], undefined, 404],
  getGroup: ["GET /v1/groups/readers", [ofGroup("describe")]],
  getGroupHistory: ["GET /v1/groups/readers/history", [ofGroup("describe")]],
  listGroupOffsets: ["GET /v1/groups/readers/offsets", [ofGroup("describe")]],
  resetGroupOffsets: ["POST /v1/groups/old/offsets/reset", [ofGroup("read", "old"), ofTopic("read")], {
    ...TO_START,
    topics: [{ topic: "tea" }],
  }],
  deleteGroupOffsets: ["DELETE /v1/groups/old/offsets?topic=tea&confirm=true", [ofGroup("delete", "old"), ofTopic("read")]],
  deleteGroup: ["DELETE /v1/groups/spare?confirm=true", [ofGroup("delete", "spare")]],
  listGroupConfigs: ["GET /v1/groups/jobs/configs", [ofGroup("describe-configs", "jobs")]],
  changeGroupConfigs: ["PATCH /v1/groups/jobs/configs", [ofGroup("alter-configs", "jobs")], { set: { "share.retry.backoff.ms": 0 } }],
  ensureQueue: ["PUT /v1/queues/jobs", [ofGroup("alter-configs", "jobs"), READS_JOBS, ofTopic("read")], { topics: ["tea"] }],
  getQueue: ["GET /v1/queues/jobs", [ofGroup("describe", "jobs")]],
  receiveRecords: ["POST /v1/queues/jobs/receive", [READS_JOBS, ofTopic("read")], { topics: ["tea"] }],
  listDeadLetters: ["GET /v1/queues/jobs/dead-letters", [ofGroup("describe", "jobs"), READS_LETTERS]],
  redriveDeadLetters: ["POST /v1/queues/jobs/dead-letters/redrive", [READS_JOBS, READS_LETTERS], {}],
  discardDeadLetters: ["POST /v1/queues/jobs/dead-letters/discard", [READS_JOBS, READS_LETTERS], {}],
  getTransaction: ["GET /v1/transactions/writer", [ofTransaction("describe")]],
  abortTransaction: ["POST /v1/transactions/writer/abort", [ofTransaction("write")]],
  listTopicConfigs: ["GET /v1/topics/tea/configs", [ofTopic("describe-configs")]],
  changeTopicConfigs: ["PATCH /v1/topics/tea/configs", [ofTopic("alter-configs")], { remove: ["segment.ms"] }],
  listBrokerConfigs: ["GET /v1/brokers/2/configs", [ofCluster("describe-configs")]],
  changeBrokerConfigs: ["PATCH /v1/brokers/2/configs", [ofCluster("alter-configs")], SET],
  listClusterConfigs: ["GET /v1/cluster/configs", [ofCluster("describe-configs")]],
  changeClusterConfigs: ["PATCH /v1/cluster/configs", [ofCluster("alter-configs")], SET],
  getVersionLevel: ["GET /v1/version-level", [ofCluster("describe")]],
  raiseVersionLevel: ["PUT /v1/version-level", [ofCluster("alter")], { level: VERSION_LEVEL_MAX }],
  checkStop: ["GET /v1/stop-check", [ofCluster("describe")]],
  listUsers: ["GET /v1/users", [ofCluster("describe")]],
  setUser: ["PUT /v1/users/bob", [ofCluster("alter")], { password: "bob-secret" }],
  deleteUser: ["DELETE /v1/users/bob?confirm=true", [ofCluster("alter")]],
  listAcls: ["GET /v1/acls", [ofCluster("describe")]],
  createAcls: ["POST /v1/acls", [ofCluster("alter")], { acls: [BOB_READS] }],
  checkAcls: [`GET /v1/acls/check?${new URLSearchParams(BOB_READS)}`, [ofCluster("describe")]],
  deleteAcls: ["DELETE /v1/acls?principal=User:bob&confirm=true", [ofCluster("alter")]],
  listQuotas: ["GET /v1/quotas", [ofCluster("describe-configs")]],
  changeQuota: ["PATCH /v1/quotas", [ofCluster("alter-configs")], { user: "bob", producer_byte_rate: 1000 }],
};
/** Operations that every user may call. The tests of lists cover them. */
const WITHOUT_RULE = [
  "openSession",
  "closeSession",
  "getSignOn",
  "startSignOn",
  "finishSignOn",
  "listPermissions",
  "getMe",
  "listGroups",
  "listGroupLags",
  "listQueues",
  "listSubjects",
  "listTopics",
  "listTransactions",
  "listUnderReplicatedPartitions",
];

const bucketFolder = ownFolder("barnabas-bucket-");
let cluster: TestCluster;
const portOf = (node: number) => cluster.node(node).adminAddress!.port;
const deadline = () => cluster.node(1).services.io.deadlines.in("test", 30_000);

/** Repeats the request while a leader or coordinator is not ready. */
async function as(user: string, request: string, body?: unknown, headers = {}) {
  for (;;) {
    const answer = await send(portOf(1), { ...basic(user), ...headers }, request, body);
    if (answer.status !== 503) return answer;
  }
}

/** Replaces the ACLs of alice. */
async function grant(allowed: readonly Need[], denied: readonly Need[] = []): Promise<void> {
  const { controller } = cluster.node(1);
  const principal = "User:alice";
  const aclOf = (permission: Acl["permission"]) => ([operation, resourceType, resourceName]: Need): Acl => (
    { principal, host: "127.0.0.1", operation, resourceType, resourceName, patternType: "literal", permission }
  );
  const old = [...controller.image.access.acls()].filter((acl) => acl.principal === principal);
  const changes = [...old, ...allowed.map(aclOf("allow")), ...denied.map(aclOf("deny"))]
    .map((acl, at) => ({ type: "aclChanged", acl, isPresent: at >= old.length } as const));
  if (changes.length > 0) expect(await controller.changeAccess(changes, deadline())).toMatchObject({ ok: true });
}

beforeAll(async () => {
  cluster = await TestCluster.start({
    settings: {
      "admin.listener": "127.0.0.1:0",
      "listener.security.protocol.map": "ADMIN:SASL_PLAINTEXT",
      "bucket.url": `file://${bucketFolder}`,
      "bucket.lag.ms": "500",
      "authorizer.class.name": STANDARD_AUTHORIZER,
      // The Kafka client that creates the transaction is anonymous.
      "super.users": "User:admin;User:ANONYMOUS",
      "offsets.topic.num.partitions": "1",
      "transaction.state.log.num.partitions": "1",
    },
  });
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === 3);
  const { controller, services } = cluster.node(1);
  await controller.changeAccess(["admin", "alice"].flatMap((user) => passwordChanges(services.io, user, `${user}-secret`)), deadline());
  const topics = ["tea", "secret"];
  await as("admin", "POST /v1/topics", { topics: topics.map((name) => ({ name, replicas: [[2]], configs: { "retention.ms": -1 } })) });
  for (const group of ["readers", "spare"]) {
    const reset = await as("admin", `POST /v1/groups/${group}/offsets/reset`, { ...TO_START, topics: topics.map((topic) => ({ topic })) });
    expect(reset.status).toBe(200);
  }
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, transactionalId: "writer" });
  await producer.transaction(async (transaction) => void await transaction.send({ topic: "tea", value: "black" }));
  await as("admin", "PUT /v1/queues/jobs", { topics: ["tea"], lockMs: 600_000 });
  ACKNOWLEDGEMENT.receipts.push((await as("admin", "POST /v1/queues/jobs/receive", { topics: ["tea"] })).body.records[0].receipt);
});
afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  removeFolder(bucketFolder);
});

describe("NATS CVE-2025-30215", () => {
  test("the table has every operation of the OpenAPI document", async () => {
    const ids = new Document((await as("alice", "GET /v1/openapi.json")).body).operations.map(({ operationId }) => operationId);
    expect([...Object.keys(RULES), ...WITHOUT_RULE].sort()).toEqual([...ids, "metrics"].sort());
  });

  for (const [id, [request, needs, body, status]] of Object.entries(RULES)) {
    test(`${id} needs a login and exactly its permissions, directly and forwarded`, async () => {
      expect((await send(portOf(1), {}, request, body)).status).toBe(401);
      await grant([]);
      expect(await as("alice", request, body)).toMatchObject({ status: 403, body: { title: "Not authorized" } });

      // Skips the check of the node that receives the request.
      const [method, path] = request.split(" ") as [string, string];
      const forwarded = await forwardHttp(
        cluster.node(1).services.nodeRequests!,
        nodeId(2),
        { method, url: `http://localhost${path}`, body: JSON.stringify(body) ?? "" },
        { caller: { principal: "User:alice", groups: "", remote: { host: "127.0.0.1", port: 1 } }, deadline: deadline() },
      );
      const isForwardable = /\/(?:logs|records|producers|groups|transactions|configs|queues)\b/.test(path) &&
        !["searchRecords", "receiveRecords", "acknowledgeRecords"].includes(id);
      expect(forwarded.status).toBe(isForwardable ? 403 : 404);

      const all = [ofTopic("all", "*"), ofGroup("all", "*"), ofTransaction("all", "*"), ofCluster("all")];
      for (const need of needs) {
        await grant(all, [need, ofCluster("create"), ofCluster("delete")]);
        expect(await as("alice", request, body)).toMatchObject({ status: 403, body: { detail: expect.stringContaining(`"${need[0]}"`) } });
      }
      await grant(needs);
      const allowed = await as("alice", request, body);
      expect(allowed.status, allowed.text).toBeOneOf(status === undefined ? [200, 201] : [status]);
    });
  }
});

test("the status of the bucket names only the topics that the caller may describe", async () => {
  const stored = async (user: string) => (await as(user, "GET /v1/bucket")).body.contents?.topics.map(({ name }: { name: string }) => name);
  while (!(await stored("admin"))?.includes("dlq.jobs"));
  await grant([ofCluster("describe"), ofTopic("describe", "dlq.jobs")]);
  expect(await stored("alice")).toEqual(["dlq.jobs"]);
});

test("the leader checks the permission for a step of a search", async () => {
  await grant([]);
  const request = { method: "GET", url: "http://localhost/v1/topics/tea/scan?cursor=x&waitMs=0", body: "" };
  const call = { caller: { principal: "User:alice", groups: "", remote: { host: "127.0.0.1", port: 1 } }, deadline: deadline() };
  expect((await forwardHttp(cluster.node(1).services.nodeRequests!, nodeId(2), request, call)).status).toBe(403);
});

test("a forged dead letter gives no access to its topic, and a queue creates no topic without the permission", async () => {
  const headers = Object.entries({ group: "jobs", topic: "tea", partition: "0", offset: "0" })
    .map(([name, value]) => ({ key: `__dlq.errors.${name}`, value }));
  await as("admin", "POST /v1/topics/dlq.jobs/records", { records: [{ headers }, { headers, value: "forged" }] });
  await grant([ofGroup("all", "jobs"), READS_LETTERS, ofTopic("read", "new")]);
  expect((await as("alice", "GET /v1/queues/jobs/dead-letters")).body.letters).toMatchObject([{ value: null }, {
    value: { data: "forged" },
  }]);
  expect((await as("alice", "POST /v1/queues/jobs/dead-letters/redrive", {})).body).toMatchObject({
    finished: 0,
    failures: [{ problem: expect.stringContaining("may not read") }, { problem: expect.stringContaining("may not write") }],
  });
  expect((await as("alice", "GET /v1/queues")).body.queues).toMatchObject([{ groupId: "jobs", topics: [], dead: 2 }]);
  expect((await as("alice", "PUT /v1/queues/jobs", { topics: ["new"] })).body.detail).toContain('"create"');
  await grant([]);
  expect((await as("alice", "GET /v1/queues")).body.queues).toEqual([]);
});

test("a worker's records count for the quota of its user", async () => {
  await as("admin", "PUT /v1/queues/paced", { topics: ["paced"], partitions: 1 });
  await as("admin", "POST /v1/topics/paced/records", { records: [{ value: "x".repeat(100_000) }] });
  await as("admin", "PATCH /v1/quotas", { user: "admin", consumer_byte_rate: 100 });
  const receive = async () => (await as("admin", "POST /v1/queues/paced/receive", { topics: ["paced"] })).status;
  expect([await receive(), await receive()]).toEqual([200, 429]);
  await as("admin", "PATCH /v1/quotas", { user: "admin", consumer_byte_rate: null });
});

test("a search counts for the quota of its user", async () => {
  await grant([ofTopic("read")]);
  await as("admin", "POST /v1/topics/tea/records", { records: [{ value: "x".repeat(100_000) }] });
  expect((await as("admin", "PATCH /v1/quotas", { user: "alice", consumer_byte_rate: 100 })).status).toBe(200);
  const statuses = [];
  for (let count = 0; count < 2; count++) statuses.push((await as("alice", "GET /v1/topics/tea/records?contains=absent")).status);
  expect(statuses).toEqual([200, 429]);
  expect((await as("admin", "PATCH /v1/quotas", { user: "alice", consumer_byte_rate: null })).status).toBe(200);
});

test("a tail ends without further records when its permission or its password ends", async () => {
  const tail = async (user: string) => {
    const events = eventsOf(await fetch(`http://127.0.0.1:${portOf(1)}/v1/topics/tea/tail`, { headers: basic(user) }));
    await events.next();
    return events;
  };
  const produce = () => as("admin", "POST /v1/topics/tea/records", { records: [{ value: "late" }] });
  await grant([ofTopic("read")]);
  const denied = await tail("alice");
  await grant([]);
  await produce();
  expect(await Array.fromAsync(denied)).toMatchObject([{ type: "problem", data: { status: 403 } }]);

  await grant([ofTopic("read")]);
  const loggedOut = await tail("alice");
  const { controller, services } = cluster.node(1);
  await controller.changeAccess(passwordChanges(services.io, "alice", "another"), deadline());
  let event;
  do await produce(); while ((event = (await loggedOut.next()).value!).type !== "problem");
  expect(event.data.status).toBe(401);
  await controller.changeAccess(passwordChanges(services.io, "alice", "alice-secret"), deadline());
});

test("a tail ends when its session is closed on another node", async () => {
  const cookie = (await send(portOf(2), basic("admin"), "POST /v1/session")).headers.get("set-cookie")!.split(";")[0]!;
  const events = eventsOf(await fetch(`http://127.0.0.1:${portOf(1)}/v1/topics/tea/tail`, { headers: { cookie } }));
  await events.next();
  await send(portOf(3), { cookie }, "DELETE /v1/session");
  let event;
  do await as("admin", "POST /v1/topics/tea/records", { records: [{ value: "late" }] }); while (
    (event = (await events.next()).value!).type !== "problem"
  );
  expect(event.data.status).toBe(401);
});

test("permissions on the cluster are enough to create and delete topics", async () => {
  await grant([ofCluster("create"), ofCluster("delete")]);
  expect((await as("alice", "POST /v1/topics", { topics: [{ name: "d" }] })).status).toBe(201);
  expect((await as("alice", "DELETE /v1/topics/d")).status).toBe(200);
});

test("lists and details omit what the caller may not describe", async () => {
  const listed = async (what: string) => (await as("alice", `GET /v1/${what}`)).body[what];
  await grant([]);
  expect([await listed("topics"), await listed("groups"), await listed("transactions")]).toEqual([[], [], []]);
  await grant([ofTopic("read"), ofGroup("read"), ofTransaction("write")]);
  expect(await listed("topics")).toMatchObject([{ name: "tea" }]);
  expect(await listed("groups")).toMatchObject([{ groupId: "readers" }]);
  expect((await as("alice", "GET /v1/group-lags")).body.groups).toMatchObject([{ groupId: "readers", topics: ["tea"] }]);
  expect((await as("alice", "GET /v1/group-lags?topic=secret")).body.groups).toEqual([]);
  for (const id of cluster.ids) await cluster.node(id).history.sample();
  expect((await as("admin", "GET /v1/groups/readers/history")).body.points).not.toEqual([]);
  expect((await as("alice", "GET /v1/groups/readers/history")).body.points).toEqual([]);
  expect(await listed("transactions")).toMatchObject([{ transactionalId: "writer" }]);
  expect((await as("alice", "GET /v1/groups/readers/offsets")).body.offsets).toMatchObject([{ topic: "tea" }]);
  expect((await as("alice", "GET /v1/topics/tea")).body.configs).toEqual({});
  expect((await as("admin", "GET /v1/topics/tea")).body.configs).toEqual({ "retention.ms": "-1" });
});

test("errors reveal no hidden topic and no hidden setting", async () => {
  await grant([ofTopic("describe", "secre"), ofTopic("create", "secret"), ofTopic("create"), ofTopic("describe")]);
  expect((await as("alice", "GET /v1/topics/missing")).status).toBe(403);
  expect(await as("alice", "GET /v1/topics/secre")).toMatchObject({ status: 404, text: expect.not.stringContaining("secret") });
  expect((await as("alice", "PUT /v1/topics/secret", {})).status).toBe(403);
  expect((await as("alice", "PUT /v1/topics/tea", {})).status).toBe(200);
  expect((await as("alice", "PUT /v1/topics/tea", { configs: { "retention.ms": 1 } })).status).toBe(403);
});

test("a reset of all topics changes nothing if the caller may not read one of them", async () => {
  await grant([ofGroup("read"), ofTopic("read"), ofTopic("describe", "secret")]);
  expect((await as("alice", "POST /v1/groups/readers/offsets/reset", { to: { kind: "latest" } })).status).toBe(403);
  expect((await as("alice", "GET /v1/groups/readers/offsets")).body.offsets).toMatchObject([{ committedOffset: 0 }, {
    committedOffset: 0,
  }]);
});

test("an idempotency key belongs to one principal, and a replay needs the permission", async () => {
  const produce = (user: string) => as(user, "POST /v1/topics/tea/records", { records: [{ value: "x" }] }, { "idempotency-key": "k" });
  await grant([ofTopic("write")]);
  const first = await produce("alice");
  expect((await produce("admin")).body.results[0].offset).toBe(first.body.results[0].offset + 1);
  expect((await produce("alice")).text).toBe(first.text);
  await grant([]);
  expect((await produce("alice")).status).toBe(403);
});

test("each change and each denial is one audit line, also if the request is forwarded or replayed", async () => {
  await grant([ofCluster("alter-configs")]);
  using log = recordLog();
  await as("alice", "GET /v1/brokers/2/configs");
  await as("alice", "PATCH /v1/brokers/2/configs", { ...SET, validateOnly: true });
  for (const _ of [1, 2]) await as("alice", "PATCH /v1/brokers/2/configs", SET, { "idempotency-key": "audit" });
  await as("alice", "DELETE /v1/topics/secret");
  const caller = { principal: "User:alice", host: "127.0.0.1" };
  expect(log.audit()).toMatchObject([
    { ...caller, event: "Change", action: "changeBrokerConfigs", path: "/v1/brokers/2/configs", set: ["metrics.topics.max"], status: 200 },
    { ...caller, event: "Denied", operation: "delete" },
  ]);
});

test("without a majority, users log in and get a diagnosis", async () => {
  await as("admin", "PUT /v1/users/doctor", { password: "doctor-secret" });
  await as("admin", "PUT /v1/topics/hidden", { replicas: [[1, 3]] });
  await grant([ofCluster("describe"), ofTopic("describe")]);
  cluster.kill(3);
  await cluster.until(({ topics }) => topics.get("hidden")!.partitions[0]!.isr.length === 1);
  const underReplicated = async (user: string) => (await as(user, "GET /v1/under-replicated-partitions")).text;
  expect(await underReplicated("admin")).toContain("hidden");
  expect(await underReplicated("alice")).not.toContain("hidden");

  cluster.kill(2);
  expect((await as("doctor", "GET /v1/me")).body.principal).toBe("User:doctor");
  expect((await as("alice", "GET /v1/diagnosis")).body.findings).toContainEqual(expect.objectContaining({ id: "no-majority" }));
});
