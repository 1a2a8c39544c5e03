/** Every HTTP operation that can lose data names the loss, and runs only with `confirm=true` (decision 68). */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { Producer } from "../../../mod.ts";
import { TestCluster } from "../../support/cluster.ts";
import { type Answer, ask } from "../../support/admin/ask_node.ts";

setDefaultTimeout(60_000);

/** The changes that need no `loses` function, each with the reason. A new operation must be here, or in `LOSSES`. */
const LOSES_NOTHING: Readonly<Record<string, string>> = {
  acknowledgeRecords: "finishing a record is its purpose",
  addFault: "only for tests, and off by default",
  addVoter: "adds",
  balance: "keeps the number of replicas",
  cancelMoves: "returns to the former replicas",
  cancelRemoval: "keeps the nodes",
  changeGroupConfigs: "deletes no records",
  changeQuota: "only limits rates",
  checkSchema: "changes nothing",
  clearFaults: "only for tests",
  closeSession: "the user can log in again",
  createAcls: "adds",
  createTopics: "adds",
  electLeaders: "`loseRecords` is the confirmation of an unclean election",
  ensureQueue: "adds, and keeps the positions",
  ensureTopic: "never changes an existing topic",
  finishSignOn: "adds",
  listPermissions: "changes nothing",
  openSession: "adds",
  pinTopic: "can be undone",
  previewElections: "changes nothing",
  produceRecords: "adds",
  raiseVersionLevel: "keeps all data",
  receiveRecords: "only locks records",
  registerSchema: "adds",
  removeFault: "only for tests",
  removeVoter: "the node keeps its copy of the metadata",
  restoreFromBucket: "creates a new topic",
  setPartitionCount: "adds",
  setUser: "replacing the password is its purpose",
  unpinTopic: "can be undone",
  verifyBucket: "replaces only damaged objects",
};

type Case = readonly [request: string, body: unknown, loss: string];

const ACL = { principal: "User:bob", operation: "read", resourceType: "topic", resourceName: "tea" };
const reset = (kind: string) => ({ to: { kind }, topics: [{ topic: "tea" }, { topic: "milk" }] });

/** A request of each operation that loses data, in an order in which all succeed. */
const LOSSES: Readonly<Record<string, Case>> = {
  abortTransaction: ["POST /transactions/writer/abort", undefined, 'the open transaction of "writer" has written to topic "milk"'],
  resetGroupOffsets: ["POST /groups/readers/offsets/reset", reset("latest"), "that they have not processed"],
  deleteGroupOffsets: ["DELETE /groups/readers/offsets?topic=tea", undefined, 'loses its position in 1 partition of topic "tea"'],
  deleteGroup: ["DELETE /groups/readers", undefined, 'Group "readers" loses its position in 1 partition of topic "milk"'],
  discardDeadLetters: ["POST /queues/jobs/dead-letters/discard", {}, 'Queue "jobs" gives up 1 dead letter'],
  deleteRecords: ["DELETE /topics/tea/partitions/0/records?before=2", undefined, 'Deletes 2 records of "tea-0" (offsets 0 to 1)'],
  changeClusterConfigs: ["PATCH /cluster/configs", { set: { "log.retention.ms": 172_800_000 } }, "records older than 2 days"],
  changeBrokerConfigs: ["PATCH /brokers/2/configs", { set: { "log.retention.bytes": 2 ** 30 } }, "larger than 1 GiB"],
  changeTopicConfigs: [
    "PATCH /topics/kept/configs",
    { remove: ["retention.ms"] },
    'In topic "kept", this deletes from now on: records older',
  ],
  startMoves: ["POST /moves", { moves: [{ topic: "tea", partition: 0, replicas: [2] }] }, "keeps 1 of 2 replicas and is deleted on node 3"],
  setReplicationFactor: ["PUT /topics/milk/replication-factor", { replicationFactor: 1 }, '"milk-0" keeps 1 of 2 replicas'],
  deleteTopic: ["DELETE /topics/kept", undefined, 'Deletes topic "kept" with 3 records'],
  deleteUser: ["DELETE /users/bob", undefined, 'Deletes the password of user "bob"'],
  deleteAcls: ["DELETE /acls?principal=User:bob", undefined, 'Deletes 1 ACL: allow User:bob to read topic "tea"'],
  removeNodes: ["POST /removals", { nodes: [3] }, "Removes node 3 for good"],
};
/** `history_test.ts` has a hanging transaction, `queues/http_test.ts` a compacted queue, `tests/system/cli/bucket_test.ts` and `tests/system/bucket/mistakes_test.ts` a bucket, and `tests/system/node/set_aside_test.ts` lost records. */
const TESTED_ELSEWHERE = ["abortHangingTransaction", "redriveDeadLetters", "confirmBucket", "takeOverBucket", "deleteSetAside"];

let cluster: TestCluster;
let producer: Producer;
/** A transaction that stays open until `mayCommit` is resolved. */
let committing: Promise<unknown>;
const mayCommit = Promise.withResolvers<void>();

/** Sends to node 1, which has no replicas of the topics. Repeats the request while a leader or coordinator is not ready. */
async function send(request: string, body?: unknown): Promise<Answer> {
  const [method, path] = request.split(" ") as [string, string];
  for (;;) {
    const answer = await ask(cluster, 1, method, path, body);
    if (answer.status !== 503) return answer;
  }
}

async function succeed(request: string, body?: unknown): Promise<void> {
  const answer = await send(request, body);
  expect(answer.status, JSON.stringify(answer.body)).toBeOneOf([200, 201]);
}

beforeAll(async () => {
  const few = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" };
  cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0", "admin.faults.enable": "true", ...few } });
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === 3);
  for (const name of ["tea", "milk", "kept"]) {
    await succeed(`PUT /topics/${name}`, { replicas: [[2, 3]], configs: name === "kept" ? { "retention.ms": -1 } : {} });
    await succeed(`POST /topics/${name}/records`, { records: ["a", "b", "c"].map((value) => ({ value })) });
  }
  await succeed("POST /groups/readers/offsets/reset", reset("earliest"));
  await succeed("PUT /topics/dlq.jobs", { replicas: [[1, 2]], configs: { "retention.ms": -1 } });
  await succeed("PUT /queues/jobs", { topics: ["tea"] });
  await succeed("POST /topics/dlq.jobs/records", { records: [{ value: "dead" }] });
  await succeed("PUT /users/bob", { password: "a long random text" });
  await succeed("POST /acls", { acls: [ACL] });
  producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, transactionalId: "writer" });
  const sent = Promise.withResolvers<void>();
  committing = producer.transaction(async (transaction) => {
    await transaction.send({ topic: "milk", value: "open" });
    sent.resolve();
    await mayCommit.promise;
  });
  await Promise.race([sent.promise, committing]);
});
afterAll(async () => {
  await producer.close();
  await cluster[Symbol.asyncDispose]();
});

test("each operation that changes something asks for a confirmation, or is known to lose nothing", async () => {
  type Paths = Record<string, Record<string, { operationId: string; parameters: { name: string }[] }>>;
  const paths: Paths = (await send("GET /openapi.json")).body.paths;
  const changes = Object.values(paths).flatMap(({ get: _, ...others }) => Object.values(others));
  const idsOf = (asks: boolean) =>
    changes.filter(({ parameters }) => parameters.some(({ name }) => name === "confirm") === asks).map(({ operationId }) => operationId);
  expect(idsOf(false).sort()).toEqual(Object.keys(LOSES_NOTHING).sort());
  expect(idsOf(true).sort()).toEqual([...Object.keys(LOSSES), ...TESTED_ELSEWHERE].sort());
});

test("a request that loses nothing needs no confirmation", async () => {
  await succeed("PUT /topics/empty", { replicas: [[2, 3]] });
  await succeed("PATCH /topics/empty/configs", { set: { "retention.ms": 1 } });
  await succeed("DELETE /topics/empty/partitions/0/records?before=latest");
  await succeed("POST /moves", { moves: [{ topic: "empty", partition: 0, replicas: [3, 2] }] });
  await succeed("DELETE /topics/empty");
  await succeed("PATCH /topics/tea/configs", { set: { "retention.ms": 1 }, validateOnly: true });
  await succeed("PATCH /topics/kept/configs", { set: { "segment.ms": 60_000, "unclean.leader.election.enable": true } });
  await succeed("PATCH /cluster/configs", { set: { "log.retention.ms": -1 } });
  await succeed("POST /groups/readers/offsets/reset", reset("earliest"));
  await succeed("DELETE /acls?principal=User:nobody");
});

test("an invalid request is refused before it asks", async () => {
  expect((await send("PATCH /topics/tea/configs", { set: { "retention.ms": 1, "retentoin.bytes": 1 } })).status).toBe(400);
  expect((await send("DELETE /topics/tea/partitions/0/records?before=99")).body.kafkaError).toBe("OFFSET_OUT_OF_RANGE");
  expect((await send("POST /removals", { nodes: [2, 3] })).body.detail).toContain("replication factor");
});

test("a shorter default names only the topics that inherit it", async () => {
  const { body } = await send("PATCH /cluster/configs", { set: { "log.retention.ms": 60_000 } });
  expect(body.detail).toBe('In 2 topics ("tea", "milk"), this deletes from now on: records older than 1 minute.');
});

for (const [id, [request, body, loss]] of Object.entries(LOSSES)) {
  test(`${id} names the loss, and changes nothing until it is confirmed`, async () => {
    const required = { type: "/v1/docs#problem-confirmation-required", detail: expect.stringContaining(loss) };
    const withQuery = (query: string) => `${request}${request.includes("?") ? "&" : "?"}${query}`;
    expect(await send(request, body)).toMatchObject({ status: 409, body: required });
    expect(await send(withQuery("confirm=false"), body)).toMatchObject({ status: 409, body: required });
    await succeed(withQuery("confirm=true"), body);
  });
}

test("the producer of the aborted transaction cannot commit", async () => {
  mayCommit.resolve();
  await expect(committing).rejects.toThrow();
});
