/** Tests a cluster whose nodes all advertise the address of one load balancer, so that each of them appears as broker 1. */
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { errorCounterOf } from "../../../lib/broker/connections/reply_errors.ts";
import { nextTurn } from "../../../lib/io/mod.ts";
import {
  type AnyApi,
  APIS,
  ApiVersions,
  CreateTopics,
  DescribeConfigs,
  errorName,
  FindCoordinator,
  ShareFetch,
  TRANSACTIONS_TOPIC,
} from "../../../lib/protocol/mod.ts";
import { PeerNetwork } from "../../../lib/peers/peer_network.ts";
import { aclRequests, completed, OPEN_APIS, TOPICS } from "../../support/security/acl_requests.ts";
import { TestCluster } from "../../support/cluster.ts";
import { TestClient } from "../../support/node/client.ts";

const SOFTWARE = { clientSoftwareName: "test", clientSoftwareVersion: "1" };
/** Errors that send a client to another broker. It would come back to the same address until its timeout. */
const ELSEWHERE = ["NOT_COORDINATOR", "NOT_LEADER_OR_FOLLOWER", "NOT_CONTROLLER"];

let cluster: TestCluster;
let clients: readonly TestClient[];

beforeAll(async () => {
  cluster = await TestCluster.start({
    settings: {
      "forwarding.listeners": "PLAINTEXT",
      "advertised.listeners": "PLAINTEXT://127.0.0.1:9",
      "offsets.topic.num.partitions": "1",
      "transaction.state.log.num.partitions": "1",
    },
  });
  clients = await Promise.all(cluster.ids.map((id) => TestClient.connect({ address: cluster.address(id) })));
  const topics = TOPICS.map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }));
  await clients[0]!.call(CreateTopics, { topics, timeoutMs: 10_000 });
  for (const keyType of [0, 1]) await clients[0]!.call(FindCoordinator, { keyType, coordinatorKeys: ["any"] });
  await cluster.until(({ topics }) => topics.has(TRANSACTIONS_TOPIC));
});
afterAll(async () => {
  for (const client of clients) client[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

/** Returns the errors in the response to a request. Repeats the request while a coordinator starts. */
async function errorsOf(client: TestClient, api: AnyApi, version: number, body: unknown): Promise<readonly string[]> {
  for (;;) {
    const counts = new Map<number, number>();
    errorCounterOf(api.response.fields, counts)(await client.call(api as never, body, version));
    const errors = Array.from(counts.keys(), errorName);
    if (!errors.includes("COORDINATOR_LOAD_IN_PROGRESS")) return errors;
    await nextTurn(cluster.node(1).services.io);
  }
}

test("no node sends a client to another broker, for any advertised API", async () => {
  const { topics } = cluster.node(1).controller.image;
  const requests = aclRequests(new Map(TOPICS.map((name) => [name, topics.get(name)!.topicId])));
  const { apiKeys } = await clients[0]!.call(ApiVersions, SOFTWARE);
  const untested = apiKeys.map(({ apiKey }) => APIS.find(({ key }) => key === apiKey)!).filter((api) =>
    !requests.some((one) => one.api === api)
  );
  expect(untested.filter(({ name }) => !OPEN_APIS.test(name))).toEqual([]);
  const others = untested.filter((api) => api !== ApiVersions).map((api) => ({
    api,
    version: api.maxVersion,
    body: completed(api, api.maxVersion, {}),
  }));
  const refused = new Set<string>();
  for (const { api, version, body } of [...others, ...requests]) {
    for (const client of clients) {
      const errors = await errorsOf(client, api, version, body);
      if (errors.some((error) => ELSEWHERE.includes(error))) refused.add(`${api.name} v${version}: ${errors}`);
    }
  }
  expect([...refused]).toEqual([]);
});

test("every node describes the settings of the broker that the client sees", async () => {
  const resources = ["1", ""].map((resourceName) => ({ resourceType: 4, resourceName, configurationKeys: ["node.id"] }));
  for (const client of clients) {
    const { results } = await client.call(DescribeConfigs, { resources, includeSynonyms: false, includeDocumentation: false });
    expect(results).toMatchObject([{ errorCode: 0, configs: [{ value: "1" }] }, { errorCode: 0, configs: [] }]);
  }
});

test("every node compares the cluster id in ApiVersions, and accepts a node id that was once shared", async () => {
  for (const client of clients) {
    const errorFor = async (clusterId: string | null, nodeId: number) =>
      errorName((await client.call(ApiVersions, { ...SOFTWARE, clusterId, nodeId })).errorCode);
    const { clusterId } = cluster.node(1).controller.image;
    const errors = [await errorFor(clusterId, 1), await errorFor(clusterId, 0), await errorFor("another", 1)];
    expect(errors).toEqual(["NONE", "NONE", "REBOOTSTRAP_REQUIRED"]);
  }
});

test("a node that is cut off from a partition's leader closes the connection of a share consumer", async () => {
  const topic = { name: "jobs", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };
  await clients[0]!.call(CreateTopics, { topics: [topic], timeoutMs: 10_000 });
  await cluster.until(({ topics }) => topics.has("jobs"));
  const { topicId, partitions } = cluster.node(1).controller.image.topics.get("jobs")!;
  const { leader } = partitions[0]!;
  const node = cluster.ids.find((id) => id !== leader && id !== cluster.controllerId)!;
  using client = await TestClient.connect({ address: cluster.address(node) });
  const request = { groupId: "queue", memberId: "one", maxWaitMs: 0, minBytes: 0, maxRecords: 0, batchSize: 0, forgottenTopicsData: [] };
  const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }];
  expect((await client.call(ShareFetch, { ...request, shareSessionEpoch: 0, topics })).errorCode).toBe(0);
  using _cut = spyOn(PeerNetwork.prototype, "isCutOff").mockImplementation((other) => other === leader);
  await expect(client.call(ShareFetch, { ...request, shareSessionEpoch: 1, topics: [] })).rejects.toThrow("the connection is closed");
});

test("another node describes its settings while the broker that the client sees is down", async () => {
  const { nodeId } = cluster.node(1).services;
  await cluster.stop(1);
  const { nodeRequests, io } = cluster.node(2).services;
  for (let turn = 0; turn < 100_000 && nodeRequests!.canReach(nodeId); turn++) await nextTurn(io);
  const resources = [{ resourceType: 4, resourceName: "1", configurationKeys: ["node.id"] }];
  const { results } = await clients[1]!.call(DescribeConfigs, { resources, includeSynonyms: false, includeDocumentation: false });
  expect(results).toMatchObject([{ errorCode: 0, resourceName: "1", configs: [{ value: "2" }] }]);
});
