import { describe, expect, test } from "bun:test";
import type { RequestContext } from "../../../../lib/broker/handler.ts";
import { fetch } from "../../../../lib/broker/handlers/fetch.ts";
import { unpooled } from "../../../../lib/io/mod.ts";
import {
  encodeBatch,
  errorCode,
  errorName,
  type FetchRequest,
  type FetchResponse,
  type Uuid,
  ZERO_UUID,
} from "../../../../lib/protocol/mod.ts";
import type { TopicImage } from "../../../../lib/state/metadata/image.ts";
import { CorruptLog } from "../../../../lib/storage/errors.ts";
import { metadataDelta, metadataImage, topicId, topicImage } from "../../replication/metadata.ts";
import { batch, partitionState, SETTINGS } from "../../../support/replication/partition_setup.ts";
import { settle, type Setup, TestBroker } from "./broker_setup.ts";

const ORDERS = topicImage("orders", 1, 4);
const AWAY = topicImage("away", 3, 1, { partitions: [partitionState({ leader: 1, leaderEpoch: 7, replicas: [], isr: [] })] });

function broker(more: Partial<Setup> = {}) {
  return new TestBroker({ topics: [ORDERS], elsewhere: [AWAY], ...more });
}

interface RequestRow {
  readonly topic?: string;
  readonly topicId?: Uuid;
  readonly partition?: number;
  readonly fetchOffset?: number;
  readonly maxBytes?: number;
  readonly currentLeaderEpoch?: number;
  readonly lastFetchedEpoch?: number;
}

function request(asked: readonly RequestRow[], more: Partial<FetchRequest> = {}): FetchRequest {
  return {
    clusterId: null,
    replicaId: -1,
    replicaState: { replicaId: -1, replicaEpoch: -1 },
    maxWaitMs: 500,
    minBytes: 1,
    maxBytes: 1_000_000,
    isolationLevel: 0,
    sessionId: 0,
    sessionEpoch: -1,
    topics: asked.map(({ topic = "orders", topicId = ZERO_UUID, ...at }) => ({
      topic,
      topicId,
      partitions: [{
        partition: at.partition ?? 0,
        currentLeaderEpoch: at.currentLeaderEpoch ?? -1,
        fetchOffset: at.fetchOffset ?? 0,
        lastFetchedEpoch: at.lastFetchedEpoch ?? -1,
        logStartOffset: -1,
        partitionMaxBytes: at.maxBytes ?? 100_000,
        replicaDirectoryId: ZERO_UUID,
        highWatermark: -1,
      }],
    })),
    forgottenTopicsData: [],
    rackId: "",
    ...more,
  };
}

/** A fetch in progress. `answer` is null while it waits. */
function ask(setup: TestBroker, asked: FetchRequest, version = 12, more: Partial<RequestContext> = {}) {
  const state: { answer: FetchResponse | null; readonly reply: Promise<FetchResponse> } = {
    answer: null,
    reply: fetch.handle(asked, setup.context(version, more)) as Promise<FetchResponse>,
  };
  void state.reply.then((answer) => state.answer = answer);
  return state;
}

function rows(response: FetchResponse) {
  return response.responses.flatMap((topic) =>
    topic.partitions.map((row) => ({ partition: row.partitionIndex, error: errorName(row.errorCode), bytes: bytesOf(row.records), row }))
  );
}

function bytesOf(records: Uint8Array | readonly Uint8Array[] | null): number {
  if (records === null) return 0;
  return records instanceof Uint8Array ? records.byteLength : records.reduce((sum, chunk) => sum + chunk.byteLength, 0);
}

function fill(setup: TestBroker, partition: number, counts: readonly number[], topic: TopicImage = ORDERS): number[] {
  const sizes = counts.map((count) => {
    const records = batch(count);
    const result = setup.partition(topic, partition).append(records, unpooled, { internal: false });
    expect(result.ok).toBe(true);
    return records.byteLength;
  });
  setup.storage.sync();
  return sizes;
}

describe("Fetch returns without waiting", () => {
  test.each<[string, RequestRow, number, string]>([
    ["an unknown topic", { topic: "nobody" }, 12, "UNKNOWN_TOPIC_OR_PARTITION"],
    ["an unknown partition", { partition: 9 }, 12, "UNKNOWN_TOPIC_OR_PARTITION"],
    ["an unknown topic id", { topicId: topicId(8) }, 13, "UNKNOWN_TOPIC_ID"],
    ["a partition of another node", { topic: "away" }, 12, "NOT_LEADER_OR_FOLLOWER"],
    ["an offset beyond the log's end", { fetchOffset: 1 }, 12, "OFFSET_OUT_OF_RANGE"],
    ["a negative offset", { fetchOffset: -1 }, 12, "OFFSET_OUT_OF_RANGE"],
    ["an old leader epoch", { currentLeaderEpoch: 3 }, 12, "FENCED_LEADER_EPOCH"],
    ["a leader epoch of the future", { currentLeaderEpoch: 5 }, 12, "UNKNOWN_LEADER_EPOCH"],
  ])("%s", async (_name, asked, version, expected) => {
    const setup = broker();
    const [row] = rows(await ask(setup, request([asked], { maxWaitMs: 1e9 }), version).reply);
    expect(row).toMatchObject({ error: expected, bytes: 0, row: { highWatermark: -1, logStartOffset: -1 } });
  });

  test("existing records, and the whole batch for an offset inside it", async () => {
    const setup = broker();
    const [first, second] = fill(setup, 0, [5, 5]);
    expect(rows(await ask(setup, request([{ fetchOffset: 7 }])).reply)).toMatchObject([{ error: "NONE", bytes: second! }]);
    expect(rows(await ask(setup, request([{ fetchOffset: 3 }])).reply)).toMatchObject([{ bytes: first! + second! }]);
  });

  test("the error for a partition of another node, even if the other partitions have no records", async () => {
    const fetching = ask(broker(), request([{}, { topic: "away" }]));
    await settle();
    expect(fetching.answer).not.toBeNull();
    expect(rows(fetching.answer!)).toMatchObject([{ error: "NONE" }, { error: "NOT_LEADER_OR_FOLLOWER" }]);
  });

  test("an empty response if max_wait_ms is 0", async () => {
    const setup = broker();
    expect(rows(await ask(setup, request([{}], { maxWaitMs: 0 })).reply)).toMatchObject([{
      error: "NONE",
      bytes: 0,
      row: { highWatermark: 0 },
    }]);
  });

  test("an empty response to a request without partitions", async () => {
    expect((await ask(broker(), request([], { maxWaitMs: 1e9 })).reply).responses).toEqual([]);
  });

  test("an error for a partition with a damaged log, and the records of the others", async () => {
    const setup = broker();
    fill(setup, 0, [1]);
    fill(setup, 1, [1]);
    setup.log(ORDERS, 0).read = () => Promise.reject(new CorruptLog("Cannot read"));
    const answer = await ask(setup, request([{ partition: 0 }, { partition: 1 }])).reply;
    expect(rows(answer)).toMatchObject([{ error: "CORRUPT_MESSAGE" }, { error: "NONE" }]);
    expect(rows(answer)[1]!.bytes).toBeGreaterThan(0);
  });
});

describe("Fetch sizes", () => {
  test("partition_max_bytes and max_bytes limit the records", async () => {
    const setup = broker();
    const sizes = fill(setup, 0, [1, 1, 1]);
    fill(setup, 1, [1, 1, 1]);
    const size = sizes[0]!;
    const bytes = async (maxBytes: number, partitionMax: number) =>
      rows(await ask(setup, request([{ maxBytes: partitionMax }, { partition: 1, maxBytes: partitionMax }], { maxBytes })).reply).map((
        row,
      ) => row.bytes);
    expect(await bytes(1e6, 1e6)).toEqual([3 * size, 3 * size]);
    expect(await bytes(1e6, 2 * size)).toEqual([2 * size, 2 * size]);
    expect(await bytes(3 * size, 2 * size)).toEqual([2 * size, size]);
    expect(await bytes(2 * size, 2 * size)).toEqual([2 * size, 0]);
  });

  test("the first batch is returned whole even if it exceeds the limits, later ones are not", async () => {
    const setup = broker();
    const [size] = fill(setup, 1, [50]);
    fill(setup, 2, [50]);
    const answer = await ask(
      setup,
      request([{ partition: 0 }, { partition: 1, maxBytes: 10 }, { partition: 2, maxBytes: 10 }], { maxBytes: 10 }),
    ).reply;
    expect(rows(answer).map((row) => row.bytes)).toEqual([0, size!, 0]);
  });

  test("the first batch is returned whole even if the read of an earlier partition fails", async () => {
    const setup = broker();
    fill(setup, 0, [1]);
    const [size] = fill(setup, 1, [50]);
    setup.log(ORDERS, 0).read = () => Promise.reject(new CorruptLog("Cannot read"));
    const answer = await ask(setup, request([{ partition: 0, maxBytes: 10 }, { partition: 1, maxBytes: 10 }])).reply;
    expect(rows(answer)).toMatchObject([{ error: "CORRUPT_MESSAGE" }, { error: "NONE", bytes: size! }]);
  });

  test("the broker's fetch.max.bytes limits the response, too", async () => {
    const setup = broker({ fetchMaxBytes: 100 });
    const [size] = fill(setup, 0, [1, 1, 1]);
    expect(rows(await ask(setup, request([{}])).reply)).toMatchObject([{ bytes: size! }]);
  });
});

test("Fetch with a negative partition_max_bytes does not exceed the broker's fetch.max.bytes", async () => {
  const setup = broker({ fetchMaxBytes: 100 });
  const [size] = fill(setup, 0, [1]);
  fill(setup, 1, [1, 1, 1]);
  const answer = await ask(setup, request([{ partition: 0, maxBytes: -1e9 }, { partition: 1 }])).reply;
  expect(rows(answer).map((row) => row.bytes)).toEqual([size!, 0]);
});

describe("Fetch waits", () => {
  test("until a record is below the high watermark, without reading the log", async () => {
    const setup = broker();
    const fetching = ask(setup, request([{}, { partition: 1 }]));
    await settle();
    setup.partition(ORDERS, 1).append(batch(), unpooled, { internal: false });
    await settle();
    expect(fetching.answer).toBeNull();
    expect(setup.log(ORDERS, 1).reads).toBe(0);
    setup.storage.sync();
    expect(rows(await fetching.reply)).toMatchObject([{ partition: 0, bytes: 0 }, { partition: 1, row: { highWatermark: 1 } }]);
    expect([setup.log(ORDERS, 0).reads, setup.log(ORDERS, 1).reads]).toEqual([0, 1]);
  });

  test("until max_wait_ms has passed", async () => {
    const setup = broker();
    const fetching = ask(setup, request([{}], { maxWaitMs: 300 }));
    setup.time.advance(290);
    await settle();
    expect(fetching.answer).toBeNull();
    setup.time.advance(30);
    expect(rows(await fetching.reply)).toMatchObject([{ error: "NONE", bytes: 0 }]);
  });

  test("until its client disconnects, and then reads nothing", async () => {
    const setup = broker();
    const context = setup.context(12);
    const asked = request([{}, { partition: 1 }], { maxWaitMs: 500_000 });
    const reply = fetch.handle(asked, {
      ...context,
      get isGone() {
        return setup.whenInterrupted.size === 0;
      },
    }) as Promise<FetchResponse>;
    await settle();
    expect([setup.services.delayedFetches.size, setup.whenInterrupted.size]).toEqual([1, 1]);
    setup.partition(ORDERS, 1).append(batch(), unpooled, { internal: false });
    for (const fire of [...setup.whenInterrupted]) fire();
    setup.storage.sync();
    expect(bytesOf(rows(await reply)[0]?.row.records ?? null)).toBe(0);
    expect([setup.services.delayedFetches.size, setup.whenInterrupted.size, setup.log(ORDERS, 1).reads]).toEqual([0, 0, 0]);
  });

  test("not at all if its client has already disconnected", async () => {
    const setup = broker();
    const gone = { isGone: true, whenInterrupted: (fire: () => void) => (fire(), { cancel: () => {} }) };
    await fetch.handle(request([{}], { maxWaitMs: 500_000 }), { ...setup.context(12), ...gone });
    expect(setup.services.delayedFetches.size).toBe(0);
  });

  test("until all partitions together have min_bytes", async () => {
    const setup = broker();
    const [size] = fill(setup, 0, [1]);
    const fetching = ask(setup, request([{}, { partition: 1 }], { minBytes: 3 * size! }));
    await settle();
    fill(setup, 1, [1]);
    await settle();
    expect(fetching.answer).toBeNull();
    fill(setup, 0, [1]);
    expect(rows(await fetching.reply).map((row) => row.bytes)).toEqual([2 * size!, size!]);
    // The records of the first read were released.
    expect(setup.log(ORDERS, 0).releasedReads).toBe(1);
    setup.sent();
    expect(setup.services.fetchBudget.usedBytes).toBe(0);
  });

  test("with read_committed until the transaction ends, whose records then count for min_bytes", async () => {
    const setup = broker();
    const partition = setup.partition(ORDERS);
    const producer = { producerId: 7, producerEpoch: 0 };
    const append = (baseSequence: number) => {
      const records = batch(1, { ...producer, baseSequence, transactional: true });
      expect(partition.append(records, unpooled, { internal: true }).ok).toBe(true);
      setup.storage.sync();
      return records.byteLength;
    };
    const first = append(0);
    const fetching = ask(setup, request([{}], { isolationLevel: 1, minBytes: first * 2 }));
    const uncommitted = ask(setup, request([{ fetchOffset: 1 }]));
    await settle();
    append(1);
    append(2);
    await settle();
    expect([fetching.answer, uncommitted.answer === null]).toEqual([null, false]);
    partition.endTransaction({ ...producer, coordinatorEpoch: 0, isCommit: true, isNewEpoch: false });
    setup.storage.sync();
    await settle();
    expect(rows(await fetching.reply)[0]!.bytes).toBeGreaterThan(first * 3);
  });

  test("until the partition is deleted", async () => {
    const setup = broker();
    const fetching = ask(setup, request([{}], { maxWaitMs: 1e6 }));
    await settle();
    setup.replicaSet.apply(metadataDelta({ topicsDeleted: [ORDERS] }), metadataImage([]));
    expect(rows(await fetching.reply)).toMatchObject([{ error: "NOT_LEADER_OR_FOLLOWER" }]);
  });

  test("until the leader or the epoch changes", async () => {
    const setup = broker();
    const lost = ask(setup, request([{ partition: 0 }]));
    const fenced = ask(setup, request([{ partition: 1, currentLeaderEpoch: 4 }]));
    const unfenced = ask(setup, request([{ partition: 1 }]));
    await settle();
    const partitions = [partitionState({ leader: 2, leaderEpoch: 5 }), partitionState({ partition: 1, leaderEpoch: 5 })];
    setup.replicaSet.apply(metadataDelta({ topicsChanged: [{ ...ORDERS, partitions }] }), metadataImage([]));
    expect(rows(await lost.reply)).toMatchObject([{ error: "NOT_LEADER_OR_FOLLOWER" }]);
    expect(rows(await fenced.reply)).toMatchObject([{ error: "FENCED_LEADER_EPOCH" }]);
    await settle();
    expect(unfenced.answer).toBeNull();
  });

  test("even if it contains unknown partitions, and returns their errors with the others", async () => {
    const setup = broker();
    const fetching = ask(setup, request([{ topic: "nobody" }, {}]));
    await settle();
    expect(fetching.answer).toBeNull();
    fill(setup, 0, [1]);
    expect(rows(await fetching.reply)).toMatchObject([{ error: "NONE" }, { error: "UNKNOWN_TOPIC_OR_PARTITION" }]);
  });

  test("ten thousand times at once, and reads each partition only once afterwards", async () => {
    const setup = broker();
    const fetching = Array.from({ length: 10_000 }, () => ask(setup, request([{}])));
    await settle();
    expect(setup.log(ORDERS).reads).toBe(0);
    fill(setup, 0, [1]);
    await Promise.all(fetching.map(({ reply }) => reply));
    expect([...setup.replicaSet.all()].map(({ watcherCount }) => watcherCount)).toEqual([0, 0, 0, 0]);
    setup.sent();
    expect(setup.services.fetchBudget.usedBytes).toBe(0);
  });
});

describe("Fetch sessions", () => {
  test("return only changes, and read their partitions in turns, with names and ids", async () => {
    for (const [version, topic] of [[12, {}], [13, { topic: "", topicId: topicId(1) }]] as const) {
      const setup = broker();
      fill(setup, 0, [1]);
      const asked = [0, 1, 2].map((partition) => ({ ...topic, partition }));
      const first = await ask(setup, request(asked, { sessionEpoch: 0 }), version).reply;
      expect(rows(first).map((row) => row.partition)).toEqual([0, 1, 2]);
      const { sessionId = 0 } = first;
      expect(sessionId).toBeGreaterThan(0);

      const next = ask(setup, request([{ ...topic, partition: 0, fetchOffset: 1 }], { sessionId, sessionEpoch: 1 }), version);
      await settle();
      fill(setup, 2, [1]);
      expect(rows(await next.reply).map((row) => row.partition)).toEqual([2]);

      const quiet = ask(
        setup,
        request([{ ...topic, partition: 2, fetchOffset: 1 }], { sessionId, sessionEpoch: 2, maxWaitMs: 50 }),
        version,
      );
      await settle();
      setup.time.advance(80);
      expect(await quiet.reply).toMatchObject({ responses: [], sessionId, errorCode: 0 });
    }
  });

  test("end with errors after which clients create a new session", async () => {
    const setup = broker();
    const code = async (more: Partial<FetchRequest>, version = 12) =>
      errorName((await ask(setup, request([], more), version).reply).errorCode);
    expect(await code({ sessionId: 5, sessionEpoch: 1 })).toBe("FETCH_SESSION_ID_NOT_FOUND");
    const { sessionId = 0 } = await ask(setup, request([{}], { sessionEpoch: 0, maxWaitMs: 0 })).reply;
    expect(await code({ sessionId, sessionEpoch: 5 })).toBe("INVALID_FETCH_SESSION_EPOCH");
    expect(await code({ sessionId, sessionEpoch: 1 }, 13)).toBe("FETCH_SESSION_TOPIC_ID_ERROR");
  });
});

describe("Fetch and epochs", () => {
  test("tells a deposed leader where its log differs, even if this log has no records of its epoch or a later one", async () => {
    const setup = broker();
    fill(setup, 0, [2]);
    setup.replicaSet.apply(
      metadataDelta({ topicsChanged: [{ ...ORDERS, partitions: [partitionState({ leaderEpoch: 6 })] }] }),
      metadataImage([]),
    );
    const [row] = rows(await ask(setup, request([{ fetchOffset: 3, lastFetchedEpoch: 5 }])).reply);
    expect(row).toMatchObject({ error: "NONE", bytes: 0, row: { divergingEpoch: { epoch: 4, endOffset: 2 } } });
  });

  test("detects a reader whose log has diverged", async () => {
    const setup = broker();
    fill(setup, 0, [2]);
    setup.replicaSet.apply(
      metadataDelta({ topicsChanged: [{ ...ORDERS, partitions: [partitionState({ leaderEpoch: 6 })] }] }),
      metadataImage([]),
    );
    fill(setup, 0, [2]);
    const [row] = rows(await ask(setup, request([{ fetchOffset: 3, lastFetchedEpoch: 4 }])).reply);
    expect(row).toMatchObject({ error: "NONE", bytes: 0, row: { divergingEpoch: { epoch: 4, endOffset: 2 } } });
    const [fine] = rows(await ask(setup, request([{ fetchOffset: 2, lastFetchedEpoch: 4 }])).reply);
    expect(fine!.bytes).toBeGreaterThan(0);
  });

  test("returns the leader of partitions that other nodes lead, since version 16", async () => {
    const setup = broker();
    const answer = await ask(setup, request([{ topicId: topicId(3), topic: "" }]), 16).reply;
    expect(rows(answer)).toMatchObject([{ error: "NOT_LEADER_OR_FOLLOWER", row: { currentLeader: { leaderId: 1, leaderEpoch: 7 } } }]);
    expect(answer.nodeEndpoints).toEqual([{ nodeId: 1, host: "broker.test", port: 9092, rack: null }]);
    expect((await ask(setup, request([{ topicId: topicId(3), topic: "" }]), 15).reply).nodeEndpoints).toEqual([]);
  });

  test("refuses clients that read as a replica", async () => {
    const setup = broker();
    for (const follower of [{ replicaState: { replicaId: 2, replicaEpoch: 1 } }, { replicaId: 2 }]) {
      expect(rows(await ask(setup, request([{}], follower)).reply)).toMatchObject([{ error: "CLUSTER_AUTHORIZATION_FAILED" }]);
    }
  });
});

test("Fetch lists aborted transactions only with read_committed", async () => {
  const setup = broker();
  fill(setup, 0, [1]);
  expect(rows(await ask(setup, request([{}])).reply)[0]!.row.abortedTransactions).toBeNull();
  expect(rows(await ask(setup, request([{}], { isolationLevel: 1 })).reply)[0]!.row.abortedTransactions).toEqual([]);
});

test("Fetch returns an empty list of aborted transactions for unknown partitions, and null after a read error, as Kafka does", async () => {
  const setup = broker();
  const aborted = async (asked: RequestRow, version = 12) =>
    rows(await ask(setup, request([asked], { maxWaitMs: 0 }), version).reply)[0]!.row.abortedTransactions;
  expect(await aborted({ topic: "nobody" })).toEqual([]);
  expect(await aborted({ partition: 9 })).toEqual([]);
  expect(await aborted({ topicId: topicId(8) }, 13)).toEqual([]);
  expect(await aborted({ fetchOffset: 7 })).toBeNull();
});

test("Fetch keeps the records and their part of the budget until the response was sent", async () => {
  const setup = broker();
  const [size] = fill(setup, 0, [1]);
  await ask(setup, request([{}])).reply;
  expect([setup.services.fetchBudget.usedBytes, setup.log(ORDERS).releasedReads]).toEqual([size!, 0]);
  setup.sent();
  expect([setup.services.fetchBudget.usedBytes, setup.log(ORDERS).releasedReads]).toEqual([0, 1]);
});

test("Fetch waits if the budget is used up, and returns no records after max_wait_ms", async () => {
  const setup = broker({ fetchBudgetBytes: 100 });
  fill(setup, 0, [1]);
  const { connection } = setup.context(12);
  const askHere = (asked: FetchRequest) => ask(setup, asked, 12, { connection });
  await askHere(request([{}])).reply;
  const waiting = askHere(request([{}], { maxWaitMs: 400 }));
  const late = askHere(request([{}], { maxWaitMs: 100 }));
  await settle();
  expect([waiting.answer, late.answer]).toEqual([null, null]);
  setup.time.advance(150);
  expect(rows(await late.reply)).toMatchObject([{ error: "NONE", bytes: 0 }]);
  setup.sent();
  expect(rows(await waiting.reply)[0]!.bytes).toBeGreaterThan(0);
});

test("fetch.refuse() returns the error in the top-level field, and in each partition of requests with names", () => {
  const byName = fetch.refuse(request([{ partition: 2 }]), "UNKNOWN_SERVER_ERROR", "");
  expect(byName.errorCode).toBe(errorCode("UNKNOWN_SERVER_ERROR"));
  expect(rows(byName)).toMatchObject([{ partition: 2, error: "UNKNOWN_SERVER_ERROR" }]);
  expect(fetch.refuse(request([{ topic: "", topicId: topicId(1) }]), "UNKNOWN_SERVER_ERROR", "").responses).toEqual([]);
});

test("Fetch reads a partition only once if a long request repeats it", async () => {
  const setup = broker();
  fill(setup, 0, [1]);
  const partitionsOf = async (repeats: number) => {
    const asked = request([...Array(repeats).fill({ maxBytes: 100 }), { partition: 1 }]);
    return rows(await ask(setup, asked).reply).map(({ partition }) => partition);
  };
  expect([await partitionsOf(2), await partitionsOf(1_000)]).toEqual([[0, 0, 1], [0, 1]]);
});

test("Fetch lets only a few clients at once read a topic with very large batches", async () => {
  const settings = () => ({ ...SETTINGS, batch: { ...SETTINGS.batch, maxMessageBytes: 30_000_000 } });
  const setup = broker({ settings, fetchBudgetBytes: 32 << 20 });
  const records = encodeBatch({ records: [{ key: null, value: new Uint8Array(10_000_000), timestamp: 1 }] });
  expect(setup.partition(ORDERS).append(records, unpooled, { internal: false }).ok).toBe(true);
  setup.storage.sync();
  for (let count = 0; count < 30; count++) ask(setup, request([{}]));
  await settle();
  expect(Math.floor(setup.services.fetchBudget.usedBytes / records.length)).toBe(6);
});
