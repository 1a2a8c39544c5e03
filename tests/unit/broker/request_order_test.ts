/** Requests that a client sends on one connection without waiting for replies: each sees the effects of all earlier ones, as with Apache Kafka. */
import { mkdtemp, rm } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  AlterConfigs,
  type AnyApi,
  CreatePartitions,
  CreateTopics,
  cutFrames,
  decodeResponse,
  DeleteGroups,
  DeleteRecords,
  DeleteTopics,
  DescribeConfigs,
  encodeBatch,
  encodeRequest,
  errorCode,
  Fetch,
  FindCoordinator,
  IncrementalAlterConfigs,
  ListGroups,
  ListOffsets,
  Metadata,
  OffsetCommit,
  OffsetDelete,
  OffsetFetch,
  Produce,
  RESPONSE_BYTES_MIN,
  Writer,
  ZERO_UUID,
} from "../../../lib/protocol/mod.ts";
import { Broker } from "../../../mod.ts";

let folder: string;
let broker: Broker;
beforeAll(async () => {
  // On a real disk, where a write takes effect some time after its request has arrived.
  folder = await mkdtemp(join(tmpdir(), "request-order-"));
  broker = await Broker.start({ storage: folder });
  await pipeline([createTopic("warm-up"), { api: FindCoordinator, version: 3, body: { key: "warm-up", keyType: 0 } }]);
  // The coordinator refuses commits until it has loaded its partition.
  let error = -1;
  while (error !== 0) error = (await pipeline([commit("warm-up", "warm-up", 1)]))[0].topics[0].partitions[0].errorCode;
});
afterAll(async () => {
  await broker.close();
  await rm(folder, { recursive: true, force: true });
});

interface Request {
  readonly api: AnyApi;
  readonly version: number;
  readonly body: unknown;
  /** False for Produce with acks=0. */
  readonly isAnswered?: boolean;
}

const frameOf = ({ api, version, body }: Request, correlationId: number): Uint8Array =>
  Buffer.concat(encodeRequest(api as never, { apiVersion: version, correlationId, clientId: "order" }, body as never, new Writer()));

/** Sends all requests in one write. Returns the replies in order. */
// deno-lint-ignore no-explicit-any
async function pipeline(requests: readonly Request[]): Promise<any[]> {
  const socket = connect(broker.address);
  socket.write(Buffer.concat(requests.map(frameOf)));
  const replies = await repliesOn(socket, requests);
  socket.destroy();
  return replies;
}

// deno-lint-ignore no-explicit-any
async function repliesOn(socket: Socket, requests: readonly Request[]): Promise<any[]> {
  const expected = requests.map((request, correlationId) => ({ ...request, correlationId })).filter(({ isAnswered }) =>
    isAnswered !== false
  );
  let received = new Uint8Array(0);
  for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
    received = Buffer.concat([received, chunk as Uint8Array]);
    const { frames } = cutFrames(received, 1 << 24, RESPONSE_BYTES_MIN);
    if (frames.length < expected.length) continue;
    return expected.map(({ api, version, correlationId }, at) =>
      decodeResponse(api as never, version, correlationId, new Uint8Array(frames[at]!))
    );
  }
  throw new Error("The broker closed the connection before it had answered everything");
}

const createTopic = (name: string, numPartitions = 1): Request => ({
  api: CreateTopics,
  version: 7,
  body: {
    topics: [{ name, numPartitions, replicationFactor: 1, assignments: [], configs: [] }],
    timeoutMs: 10_000,
    validateOnly: false,
  },
});
const metadata = (name: string): Request => ({
  api: Metadata,
  version: 9,
  body: { topics: [{ topicId: ZERO_UUID, name }], allowAutoTopicCreation: false },
});
const produce = (name: string, acks = -1, values: readonly string[] = ["value"]): Request => ({
  api: Produce,
  version: 9,
  body: {
    transactionalId: null,
    acks,
    timeoutMs: 10_000,
    topicData: [{
      name,
      topicId: ZERO_UUID,
      partitionData: [{
        index: 0,
        records: encodeBatch({ records: values.map((value) => ({ timestamp: 1, key: null, value: new TextEncoder().encode(value) })) }),
      }],
    }],
  },
  isAnswered: acks !== 0,
});
const listOffsets = (name: string, timestamp: number): Request => ({
  api: ListOffsets,
  version: 7,
  body: {
    replicaId: -1,
    isolationLevel: 0,
    topics: [{ name, partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp }] }],
  },
});
const [LATEST, EARLIEST] = [-1, -2];
const fetch = (name: string, fetchOffset: number, maxWaitMs = 0): Request => ({
  api: Fetch,
  version: 11,
  body: {
    maxWaitMs,
    minBytes: 1,
    maxBytes: 1 << 20,
    isolationLevel: 0,
    topics: [{
      topic: name,
      topicId: ZERO_UUID,
      partitions: [{ partition: 0, currentLeaderEpoch: -1, fetchOffset, lastFetchedEpoch: -1, partitionMaxBytes: 1 << 20 }],
    }],
    forgottenTopicsData: [],
    rackId: "",
  },
});
const deleteRecords = (name: string, offset: number): Request => ({
  api: DeleteRecords,
  version: 2,
  body: { topics: [{ name, partitions: [{ partitionIndex: 0, offset }] }], timeoutMs: 10_000 },
});
const commit = (groupId: string, name: string, committedOffset: number): Request => ({
  api: OffsetCommit,
  version: 8,
  body: {
    groupId,
    generationIdOrMemberEpoch: -1,
    memberId: "",
    groupInstanceId: null,
    topics: [{
      name,
      topicId: ZERO_UUID,
      partitions: [{ partitionIndex: 0, committedOffset, committedLeaderEpoch: -1, committedMetadata: "" }],
    }],
  },
});
const committed = (groupId: string, name: string): Request => ({
  api: OffsetFetch,
  version: 7,
  body: { groupId, topics: [{ name, partitionIndexes: [0] }], requireStable: false },
});
const deleteGroup = (groupId: string): Request => ({ api: DeleteGroups, version: 2, body: { groupsNames: [groupId] } });
const alterConfigs = (name: string, value: string): Request => ({
  api: IncrementalAlterConfigs,
  version: 1,
  body: {
    resources: [{ resourceType: 2, resourceName: name, configs: [{ name: "retention.ms", configOperation: 0, value }] }],
    validateOnly: false,
  },
});
const describeConfigs = (name: string): Request => ({
  api: DescribeConfigs,
  version: 4,
  body: {
    resources: [{ resourceType: 2, resourceName: name, configurationKeys: ["retention.ms"] }],
    includeSynonyms: false,
    includeDocumentation: false,
  },
});

// deno-lint-ignore no-explicit-any
type Reply = any;
const offsetOf = (reply: Reply): number => reply.topics[0].partitions[0].offset;
const committedOf = (reply: Reply): number => reply.topics[0].partitions[0].committedOffset;

/**
 * Pairs of requests that are sent without waiting: the name of the pair, requests that prepare it, the pair itself, the value to compare in the
 * second reply, and its expected result. Topic and group have the same name.
 */
const PAIRS: readonly (readonly [
  string,
  (name: string) => readonly Request[],
  (name: string) => readonly Request[],
  (reply: Reply) => unknown,
  unknown,
])[] = [
  ["Produce, ListOffsets", (name) => [createTopic(name)], (name) => [produce(name), listOffsets(name, LATEST)], offsetOf, 1],
  [
    "Produce with acks=1, ListOffsets",
    (name) => [createTopic(name)],
    (name) => [produce(name, 1), listOffsets(name, LATEST)],
    offsetOf,
    1,
  ],
  [
    "Produce with acks=0, ListOffsets",
    (name) => [createTopic(name)],
    (name) => [produce(name, 0), listOffsets(name, LATEST)],
    offsetOf,
    1,
  ],
  [
    "Produce, Fetch",
    (name) => [createTopic(name)],
    (name) => [produce(name), fetch(name, 0)],
    (reply) => reply.responses[0].partitions[0].highWatermark,
    1,
  ],
  [
    "DeleteRecords, ListOffsets",
    (name) => [createTopic(name), produce(name, -1, ["a", "b", "c"])],
    (name) => [deleteRecords(name, 2), listOffsets(name, EARLIEST)],
    offsetOf,
    2,
  ],
  ["OffsetCommit, OffsetFetch", (name) => [createTopic(name)], (name) => [commit(name, name, 7), committed(name, name)], committedOf, 7],
  [
    "DeleteGroups, OffsetFetch",
    (name) => [createTopic(name), commit(name, name, 7)],
    (name) => [deleteGroup(name), committed(name, name)],
    committedOf,
    -1,
  ],
  [
    "OffsetDelete, OffsetFetch",
    (name) => [createTopic(name), commit(name, name, 7)],
    (name) => [
      { api: OffsetDelete, version: 0, body: { groupId: name, topics: [{ name, partitions: [{ partitionIndex: 0 }] }] } },
      committed(name, name),
    ],
    committedOf,
    -1,
  ],
  [
    "OffsetCommit, ListGroups",
    (name) => [createTopic(name)],
    (name) => [commit(name, name, 7), { api: ListGroups, version: 4, body: { statesFilter: [] } }],
    (reply) => reply.groups.length > 0,
    true,
  ],
  [
    "OffsetCommit, DeleteGroups",
    (name) => [createTopic(name)],
    (name) => [commit(name, name, 7), deleteGroup(name)],
    (reply) => reply.results[0].errorCode,
    0,
  ],
  [
    "IncrementalAlterConfigs, DescribeConfigs",
    (name) => [createTopic(name)],
    (name) => [alterConfigs(name, "12345"), describeConfigs(name)],
    (reply) => reply.results[0].configs[0].value,
    "12345",
  ],
  [
    "AlterConfigs, DescribeConfigs",
    (name) => [createTopic(name)],
    (name) => [
      {
        api: AlterConfigs,
        version: 2,
        body: {
          resources: [{ resourceType: 2, resourceName: name, configs: [{ name: "retention.ms", value: "54321" }] }],
          validateOnly: false,
        },
      },
      describeConfigs(name),
    ],
    (reply) => reply.results[0].configs[0].value,
    "54321",
  ],
  [
    "CreateTopics, Metadata",
    () => [],
    (name) => [createTopic(name), metadata(name)],
    (reply) => reply.topics[0].errorCode,
    0,
  ],
  [
    "CreateTopics, Produce",
    () => [],
    (name) => [createTopic(name), produce(name)],
    (reply) => reply.responses[0].partitionResponses[0].errorCode,
    0,
  ],
  [
    "CreatePartitions, Metadata",
    (name) => [createTopic(name)],
    (name) => [
      {
        api: CreatePartitions,
        version: 3,
        body: { topics: [{ name, count: 3, assignments: null }], timeoutMs: 10_000, validateOnly: false },
      },
      metadata(name),
    ],
    (reply) => reply.topics[0].partitions.length,
    3,
  ],
  [
    "DeleteTopics, Metadata",
    (name) => [createTopic(name)],
    (name) => [{ api: DeleteTopics, version: 5, body: { topicNames: [name], timeoutMs: 10_000 } }, metadata(name)],
    (reply) => reply.topics[0].errorCode,
    errorCode("UNKNOWN_TOPIC_OR_PARTITION"),
  ],
];

describe("A request sees the effect of the one sent before", () => {
  test.each(PAIRS.map((pair) => [...pair]))("%s", async (name, before, pair, seen, expected) => {
    const results: unknown[] = [];
    for (let round = 0; round < 5; round++) {
      const unique = `${name.replaceAll(/[^A-Za-z0-9]+/g, "-")}-${round}`;
      for (const request of before(unique)) await pipeline([request]);
      results.push(seen((await pipeline(pair(unique))).at(-1)));
    }
    expect(results).toEqual(Array(5).fill(expected));
  });
});

test("A request does not see the effects of later requests", async () => {
  await pipeline([createTopic("later"), commit("later", "later", 1)]);
  const [fetched, , committedBefore] = await pipeline([
    fetch("later", 0, 200),
    produce("later"),
    committed("later", "later"),
    commit("later", "later", 2),
  ]);
  expect(fetched.responses[0].partitions[0]).toMatchObject({ errorCode: 0, highWatermark: 0 });
  expect(committedOf(committedBefore)).toBe(1);
});

test("Requests without a response take effect although the client closes the connection while they wait", async () => {
  for (let round = 0; round < 5; round++) {
    const name = `closed-${round}`;
    await pipeline([createTopic(name)]);
    const socket = connect(broker.address);
    socket.write(frameOf(alterConfigs(name, "12345"), 0));
    socket.write(Buffer.concat([frameOf(produce(name, 0), 1), frameOf(alterConfigs(name, "23456"), 2), frameOf(produce(name, 0), 3)]));
    socket.end();
    let end = 0;
    while (end < 2) end = offsetOf((await pipeline([listOffsets(name, LATEST)]))[0]);
  }
});
