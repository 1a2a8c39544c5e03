/** Sends small requests that would need much time or memory without a limit. One client must not be able to stall a node. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  ConsumerGroupDescribe,
  DescribeConfigs,
  DescribeGroups,
  DescribeProducers,
  DescribeTransactions,
  errorName,
  Fetch,
  FindCoordinator,
  OffsetCommit,
  OffsetFetch,
  ZERO_UUID,
} from "../../../lib/protocol/mod.ts";
import { Broker } from "../../../mod.ts";
import { KafkaClient } from "../../support/node/kafka_client.ts";

let broker: Broker;
beforeAll(async () => {
  broker = await Broker.start({ storage: "memory", topics: ["orders"] });
});
afterAll(() => broker.close());

const CLOSED = "The broker closed the connection";
const times = <T>(length: number, item: (at: number) => T): T[] => Array.from({ length }, (_, at) => item(at));

const ask: KafkaClient["ask"] = async (api, version, request) => {
  using client = await KafkaClient.connect(broker.address);
  return await client.ask(api, version, request);
};
const outcomeOf = (response: Promise<unknown>): Promise<string> => response.then(() => "answered", ({ message }) => message);

async function commit(groupId: string, count: number, metadataOf: (at: number) => string = () => "") {
  await ask(FindCoordinator, 3, { key: groupId, keyType: 0 });
  const partitions = times(count, (at) => ({ partitionIndex: at, committedOffset: 1, committedMetadata: metadataOf(at) }));
  return ask(OffsetCommit, 8, { groupId, memberId: "", topics: times(2, () => ({ name: "orders", topicId: ZERO_UUID, partitions })) });
}

test("a request with more than 250,000 array elements closes the connection", async () => {
  const topics = times(2, () => ({ name: "orders", partitionIndexes: times(125_000, (at) => at) }));
  expect(await outcomeOf(ask(OffsetFetch, 7, { groupId: "g", topics }))).toContain(CLOSED);
});

test("a very long name closes the connection only if it applies to many partitions", async () => {
  const name = "x".repeat(32_000);
  const fetch = (count: number) => {
    const partitions = times(count, (partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 }));
    return ask(Fetch, 12, { maxWaitMs: 0, minBytes: 0, topics: [{ topic: name, topicId: ZERO_UUID, partitions }] });
  };
  expect(await outcomeOf(fetch(100))).toBe("answered");
  expect(await outcomeOf(fetch(2_000))).toContain(CLOSED);
  expect(await outcomeOf(commit(name, 1_000))).toContain(CLOSED);
  // The metadata belongs to one partition.
  expect(await outcomeOf(commit("g", 2_000, (at) => at === 0 ? name : ""))).toBe("answered");
});

test("a response of more than 100 MiB closes the connection", async () => {
  await commit("large", 1, () => "x".repeat(4_000));
  const fetch = (count: number) =>
    ask(OffsetFetch, 7, { groupId: "large", topics: [{ name: "orders", partitionIndexes: times(count, () => 0) }] });
  expect(await outcomeOf(fetch(27_000))).toContain(CLOSED);
  expect(await outcomeOf(fetch(1))).toBe("answered");
});

test("a response describes the same group, transaction or partition at most four times", async () => {
  const ids = [...times(100, () => "a"), "b", "b"];
  const expected = ["a", "a", "a", "a", "b", "b"];
  const idsOf = ({ groups = [] }: { readonly groups?: readonly { readonly groupId: string }[] }) => groups.map(({ groupId }) => groupId);
  expect(idsOf(await ask(DescribeGroups, 5, { groups: ids }))).toEqual(expected);
  expect(idsOf(await ask(ConsumerGroupDescribe, 0, { groupIds: ids, includeAuthorizedOperations: false }))).toEqual(expected);
  expect(idsOf(await ask(OffsetFetch, 8, { groups: ids.map((groupId) => ({ groupId, topics: null })) }))).toEqual(expected);
  expect(idsOf(await ask(OffsetFetch, 8, { groups: ids.map((groupId) => ({ groupId, topics: [] })) }))).toEqual(ids);
  const { transactionStates } = await ask(DescribeTransactions, 0, { transactionalIds: ids });
  expect(transactionStates.map(({ transactionalId }) => transactionalId)).toEqual(expected);
  const { topics } = await ask(DescribeProducers, 0, { topics: times(3, () => ({ name: "orders", partitionIndexes: [0, 0, 0] })) });
  expect(topics.map(({ partitions }) => partitions.length)).toEqual([3, 1, 0]);
});

test("DescribeConfigs refuses the remaining resources when the response has 500,000 configs", async () => {
  const resources = times(20_000, () => ({ resourceType: 2, resourceName: "orders", configurationKeys: null }));
  const { results } = await ask(DescribeConfigs, 4, { resources, includeSynonyms: false, includeDocumentation: false });
  const errors = results.map(({ errorCode }) => errorName(errorCode));
  expect([errors.length, errors[10_000], errors.at(-1)]).toEqual([20_000, "NONE", "INVALID_REQUEST"]);
});
