/**
 * Transactions of the producer against scripted responses: the requests of both protocol versions, lost responses, fencing and timeouts. The
 * scenarios in tests/compat/barnabas_client use real brokers.
 */
import { expect, test } from "bun:test";
import { KafkaError, openConsumer, openProducer } from "../../../lib/client/mod.ts";
import type { ConsumerApi, ProducerApi, ProducerOptions } from "../../../lib/client/mod.ts";
import { IoFailed, type Net, type Socket } from "../../../lib/io/mod.ts";
import {
  AddOffsetsToTxn,
  AddPartitionsToTxn,
  ApiVersions,
  EndTxn,
  errorCode,
  FindCoordinator,
  InitProducerId,
  type KafkaErrorName,
  Produce,
  readBatchHeader,
  TxnOffsetCommit,
} from "../../../lib/protocol/mod.ts";
import { FakeCluster } from "./consumer/fake_cluster.ts";
import { type Answer, type ReceivedRequest, type Script, ScriptedBroker, served, stored } from "../../support/client/scripted_broker.ts";
import { io } from "../../support/client/setup.ts";

/** Returns a response, an error name, "close" to close the connection, or undefined for a healthy coordinator's response. */
type Override = (asked: ReceivedRequest) => object | KafkaErrorName | "close" | undefined;

const PRODUCER_ID = 7;

/** A broker that is also the coordinator. In version 2 of the protocol, each EndTxn returns the next producer epoch. */
function coordinator(version: 1 | 2, override: Override = () => undefined): Script {
  let epoch = -1;
  return (asked, broker): Answer | undefined => {
    const own = override(asked);
    if (own === "close") return "close";
    if (typeof own === "object") return broker.reply(asked, own);
    const { api, request } = asked;
    const error = own === undefined ? 0 : errorCode(own);
    switch (api) {
      case ApiVersions:
        return broker.reply(asked, {
          errorCode: 0,
          apiKeys: served(),
          finalizedFeatures: [{ name: "transaction.version", maxVersionLevel: version, minVersionLevel: 1 }],
        });
      case FindCoordinator:
        return broker.reply(asked, {
          coordinators: [{
            key: request.coordinatorKeys[0],
            nodeId: 1,
            host: "127.0.0.1",
            port: broker.port,
            errorCode: 0,
            errorMessage: null,
          }],
        });
      case InitProducerId:
        return broker.reply(asked, { errorCode: error, producerId: PRODUCER_ID, producerEpoch: ++epoch });
      case AddPartitionsToTxn: {
        const topics = request.v3AndBelowTopics as { name: string; partitions: number[] }[];
        const resultsByTopicV3AndBelow = topics.map(({ name, partitions }) => ({
          name,
          resultsByPartition: partitions.map((partitionIndex) => ({ partitionIndex, partitionErrorCode: error })),
        }));
        return broker.reply(asked, { resultsByTopicV3AndBelow });
      }
      case EndTxn:
        if (error !== 0 || version === 1) return broker.reply(asked, { errorCode: error });
        return broker.reply(asked, { errorCode: 0, producerId: PRODUCER_ID, producerEpoch: ++epoch });
      case AddOffsetsToTxn:
        return broker.reply(asked, { errorCode: error });
      case TxnOffsetCommit:
        return broker.reply(asked, {
          // deno-lint-ignore no-explicit-any -- a decoded request
          topics: request.topics.map(({ name, partitions }: any) => ({
            name,
            partitions: partitions.map(({ partitionIndex }: { partitionIndex: number }) => ({ partitionIndex, errorCode: error })),
          })),
        });
      case Produce: {
        const reply = stored(request, 0);
        for (const { partitionResponses } of reply.responses) for (const row of partitionResponses) row.errorCode = error;
        return broker.reply(asked, reply);
      }
    }
    return undefined;
  };
}

const open = (broker: ScriptedBroker, options: Partial<ProducerOptions> = {}): ProducerApi =>
  openProducer(io, { bootstrapServers: broker.address, transactionalId: "tx", retryBackoffMs: 1, retryBackoffMaxMs: 5, ...options });

const failure = async (work: Promise<unknown>): Promise<KafkaError> => {
  const error = await work.then(() => null, (error: unknown) => error);
  if (!(error instanceof KafkaError)) throw new Error(`Expected a KafkaError, got ${String(error)}`);
  return error;
};

/** Names and versions of the transactional requests, with the important fields. */
const requests = (broker: ScriptedBroker): readonly string[] =>
  broker.asked.flatMap(({ api, version, request }) => {
    if (api === Produce) {
      const { producerEpoch, baseSequence, attributes } = readBatchHeader(request.topicData[0].partitionData[0].records);
      const isTransactional = (attributes & 0x10) !== 0 && request.transactionalId === "tx";
      return [`Produce v${version} epoch ${producerEpoch} sequence ${baseSequence}${isTransactional ? "" : " outside"}`];
    }
    if (api === InitProducerId) return [`InitProducerId ${request.producerId} ${request.producerEpoch}`];
    if (api === EndTxn) return [`EndTxn v${version} epoch ${request.producerEpoch} ${request.committed ? "commit" : "abort"}`];
    return [AddPartitionsToTxn, AddOffsetsToTxn, TxnOffsetCommit].some((one) => one === api) ? [`${api.name} v${version}`] : [];
  });

const record = { topic: "orders", value: "tea" };

test("version 2: partitions join with their records, and every transaction has its own epoch", async () => {
  using broker = await ScriptedBroker.start(coordinator(2));
  await using producer = open(broker);
  const offset = await producer.transaction(async (transaction) => {
    await transaction.send(record);
    return (await transaction.send(record)).offset;
  });
  expect(offset).toBe(0);
  await expect(producer.transaction(async (transaction) => {
    await transaction.send(record);
    throw new RangeError("no tea");
  })).rejects.toThrow(new RangeError("no tea"));
  // Not awaited: the transaction waits for the record.
  await producer.transaction((transaction) => void transaction.send(record));
  expect(requests(broker)).toEqual([
    "InitProducerId -1 -1",
    "Produce v12 epoch 0 sequence 0",
    "Produce v12 epoch 0 sequence 1",
    "EndTxn v5 epoch 0 commit",
    "Produce v12 epoch 1 sequence 0",
    "EndTxn v5 epoch 1 abort",
    "Produce v12 epoch 2 sequence 0",
    "EndTxn v5 epoch 2 commit",
  ]);
});

test("version 1: partitions and groups are added first, and an abort raises the epoch", async () => {
  using broker = await ScriptedBroker.start(coordinator(1));
  await using producer = open(broker);
  await producer.transaction(async (transaction) => {
    await transaction.send(record);
    await transaction.send(record);
  });
  await failure(producer.transaction(async (transaction) => {
    await transaction.send(record);
    throw new KafkaError("INVALID_RECORD", "no tea");
  }));
  await producer.transaction((transaction) =>
    transaction.commitOffsets({ groupId: "billing", memberId: "m", generation: 3 }, [{ topic: "orders", partition: 0, offset: 5 }])
  );
  expect(requests(broker)).toEqual([
    "InitProducerId -1 -1",
    "AddPartitionsToTxn v3",
    "Produce v11 epoch 0 sequence 0",
    "Produce v11 epoch 0 sequence 1",
    "EndTxn v4 epoch 0 commit",
    "AddPartitionsToTxn v3",
    "Produce v11 epoch 0 sequence 2",
    "EndTxn v4 epoch 0 abort",
    "InitProducerId 7 0",
    "AddOffsetsToTxn v4",
    "TxnOffsetCommit v4",
    "EndTxn v4 epoch 1 commit",
  ]);
  expect(broker.of(TxnOffsetCommit)[0]!.request).toMatchObject({
    groupId: "billing",
    memberId: "m",
    generationIdOrMemberEpoch: 3,
    producerEpoch: 1,
  });
});

test("an empty transaction sends nothing", async () => {
  using broker = await ScriptedBroker.start(coordinator(2));
  await using producer = open(broker);
  expect(await producer.transaction(() => 1)).toBe(1);
  expect(requests(broker)).toEqual(["InitProducerId -1 -1"]);
});

test("a commit whose response is lost is repeated, and the transaction succeeds", async () => {
  const answers: (KafkaErrorName | "close")[] = ["close", "CONCURRENT_TRANSACTIONS", "NOT_COORDINATOR"];
  using broker = await ScriptedBroker.start(coordinator(2, ({ api }) => api === EndTxn ? answers.shift() : undefined));
  await using producer = open(broker);
  await producer.transaction((transaction) => transaction.send(record));
  expect(broker.of(EndTxn).map(({ request }) => request.committed)).toEqual([true, true, true, true]);
});

test("a commit without any answer has an unknown outcome, and the next transaction resolves it first", async () => {
  let isAnswering = false;
  let lateMs = 0;
  const clock = { wall: () => io.clock.wall(), mono: () => io.clock.mono() + lateMs };
  using broker = await ScriptedBroker.start(coordinator(2, ({ api }) => {
    if (api !== EndTxn || isAnswering) return undefined;
    // The delivery timeout passes meanwhile.
    lateMs = 200_000;
    return "close";
  }));
  await using producer = openProducer({ ...io, clock }, { bootstrapServers: broker.address, transactionalId: "tx", retryBackoffMs: 1 });
  const error = await failure(producer.transaction((transaction) => transaction.send(record)));
  expect(error).toMatchObject({ isOutcomeUnknown: true, retriable: false });
  isAnswering = true;
  const before = requests(broker).length;
  await producer.transaction((transaction) => transaction.send(record));
  expect(requests(broker).slice(before)).toEqual([
    "EndTxn v5 epoch 0 commit",
    "Produce v12 epoch 1 sequence 0",
    "EndTxn v5 epoch 1 commit",
  ]);
});

test("a commit that could not be sent has failed, and the next transaction first aborts the failed one", async () => {
  let isReachable = true;
  let lateMs = 0;
  const clock = { wall: () => io.clock.wall(), mono: () => io.clock.mono() + lateMs };
  const connections: { readonly socket: Socket; readonly closed: Promise<void> }[] = [];
  const dial: Net["dial"] = (address, open, deadline) => {
    if (!isReachable) {
      // The delivery timeout passes meanwhile.
      lateMs = 200_000;
      return Promise.reject(new IoFailed("connect to", address.host, "ECONNREFUSED"));
    }
    return io.net.dial(address, (socket) => {
      const handler = open(socket);
      const { promise: closed, resolve } = Promise.withResolvers<void>();
      connections.push({ socket, closed });
      return {
        onData: (chunk) => handler.onData(chunk),
        onDrain: () => handler.onDrain(),
        onClose: (error) => {
          handler.onClose(error);
          resolve();
        },
      };
    }, deadline);
  };
  using broker = await ScriptedBroker.start(coordinator(2));
  const options = { bootstrapServers: broker.address, transactionalId: "tx", retryBackoffMs: 1 };
  await using producer = openProducer({ ...io, clock, net: { ...io.net, dial } }, options);
  const error = await failure(producer.transaction(async (transaction) => {
    await transaction.send(record);
    isReachable = false;
    for (const { socket } of connections) socket.destroy();
    await Promise.all(connections.map(({ closed }) => closed));
  }));
  expect(error).toMatchObject({ isOutcomeUnknown: false, retriable: true });
  isReachable = true;
  await producer.transaction((transaction) => transaction.send(record));
  expect(requests(broker)).toEqual([
    "InitProducerId -1 -1",
    "Produce v12 epoch 0 sequence 0",
    "EndTxn v5 epoch 0 abort",
    "Produce v12 epoch 1 sequence 0",
    "EndTxn v5 epoch 1 commit",
  ]);
});

test("a fenced producer says so, and sends no more requests", async () => {
  using broker = await ScriptedBroker.start(coordinator(2, ({ api }) => {
    if (api === Produce) return "INVALID_PRODUCER_EPOCH";
    return api === EndTxn ? "PRODUCER_FENCED" : undefined;
  }));
  await using producer = open(broker);
  const sending = () => producer.transaction((transaction) => transaction.send(record));
  expect(await failure(sending())).toMatchObject({ error: "PRODUCER_FENCED", isFenced: true, retriable: false, isOutcomeUnknown: false });
  const before = broker.asked.length;
  expect(await failure(sending())).toMatchObject({ isFenced: true });
  expect(broker.asked.length).toBe(before);
});

test("a commit that is fenced after a lost response has an unknown outcome", async () => {
  const answers: (KafkaErrorName | "close")[] = ["close", "PRODUCER_FENCED"];
  using broker = await ScriptedBroker.start(coordinator(2, ({ api }) => api === EndTxn ? answers.shift() : undefined));
  await using producer = open(broker);
  const error = await failure(producer.transaction((transaction) => transaction.send(record)));
  expect(error).toMatchObject({ isFenced: true, isOutcomeUnknown: true, retriable: false });
});

test("a transaction that the coordinator has aborted can be repeated", async () => {
  const answers: KafkaErrorName[] = ["INVALID_TXN_STATE"];
  using broker = await ScriptedBroker.start(coordinator(2, ({ api }) => api === EndTxn ? answers.shift() : undefined));
  await using producer = open(broker);
  const sending = () => producer.transaction((transaction) => transaction.send(record));
  expect(await failure(sending())).toMatchObject({ error: "INVALID_TXN_STATE", retriable: true, isOutcomeUnknown: false });
  await sending();
  expect(requests(broker).slice(-3)).toEqual(["InitProducerId 7 0", "Produce v12 epoch 1 sequence 0", "EndTxn v5 epoch 1 commit"]);
});

test("a record that cannot be written aborts the transaction, also if the application ignores the error", async () => {
  const answers: KafkaErrorName[] = ["TRANSACTION_ABORTABLE"];
  using broker = await ScriptedBroker.start(coordinator(2, ({ api }) => api === Produce ? answers.shift() : undefined));
  await using producer = open(broker);
  const error = await failure(producer.transaction(async (transaction) => {
    await transaction.send(record).catch(() => {});
    expect(await failure(transaction.send(record))).toMatchObject({ error: "TRANSACTION_ABORTABLE" });
  }));
  expect(error).toMatchObject({ error: "TRANSACTION_ABORTABLE", retriable: true, isFenced: false });
  expect(requests(broker).slice(1)).toEqual(["Produce v12 epoch 0 sequence 0", "EndTxn v5 epoch 0 abort"]);
});

test("an abort drops the records that were not sent", async () => {
  using broker = await ScriptedBroker.start(coordinator(2));
  await using producer = open(broker, { lingerMs: 60_000 });
  let sending: Promise<unknown> | null = null;
  const error = new Error("changed my mind");
  expect(
    await producer.transaction((transaction) => {
      sending = transaction.send(record);
      throw error;
    }).catch((error: unknown) => error),
  ).toBe(error);
  expect(await failure(sending!)).toMatchObject({ error: "INVALID_TXN_STATE" });
  expect(requests(broker)).toEqual(["InitProducerId -1 -1"]);
});

test("transactions run one after another, and records need one", async () => {
  using broker = await ScriptedBroker.start(coordinator(2));
  await using producer = open(broker);
  const events: string[] = [];
  await Promise.all(["a", "b"].map((name) =>
    producer.transaction(async (transaction) => {
      events.push(`${name} begins`);
      await transaction.send(record);
      events.push(`${name} ends`);
    })
  ));
  expect(events).toEqual(["a begins", "a ends", "b begins", "b ends"]);
  expect(await failure(producer.send(record))).toMatchObject({ error: "INVALID_TXN_STATE" });
  const late = await producer.transaction((transaction) => transaction);
  expect(await failure(late.send(record))).toMatchObject({ message: "Cannot use the transaction: it has ended" });
  await using plain = open(broker, { transactionalId: undefined } as never);
  expect(await failure(plain.transaction(() => {}))).toMatchObject({ error: "INVALID_CONFIG" });
});

test("close() aborts the open transaction", async () => {
  using broker = await ScriptedBroker.start(coordinator(2));
  const producer = open(broker);
  const error = await failure(producer.transaction(async (transaction) => {
    await transaction.send(record);
    await producer.close();
    await transaction.send(record);
  }));
  expect(error).toMatchObject({ message: "Cannot send: the producer is closed" });
  expect(requests(broker).at(-1)).toBe("EndTxn v5 epoch 0 abort");
});

test("close() waits for a commit in progress", async () => {
  let commit: ReceivedRequest | null = null;
  const healthy = coordinator(2);
  using broker = await ScriptedBroker.start((asked, broker) => {
    if (asked.api !== EndTxn) return healthy(asked, broker);
    commit = asked;
    return null;
  });
  const producer = open(broker);
  const sending = producer.transaction((transaction) => transaction.send(record));
  await broker.until(() => commit !== null);
  const closing = producer.close();
  broker.later(commit!, { errorCode: 0, producerId: PRODUCER_ID, producerEpoch: 1 });
  expect(await sending).toMatchObject({ offset: 0 });
  await closing;
});

test("records wait for the end of the previous transaction without the usual backoff", async () => {
  const answers: KafkaErrorName[] = ["CONCURRENT_TRANSACTIONS", "CONCURRENT_TRANSACTIONS"];
  using broker = await ScriptedBroker.start(coordinator(2, ({ api }) => api === Produce ? answers.shift() : undefined));
  await using producer = open(broker, { retryBackoffMs: 60_000, retryBackoffMaxMs: 60_000 });
  await producer.transaction((transaction) => transaction.send(record));
  expect(requests(broker).filter((one) => one === "Produce v12 epoch 0 sequence 0")).toHaveLength(3);
});

test("offsets are committed with the new generation after a rebalance, unless a partition was lost", async () => {
  const answers: KafkaErrorName[] = ["REBALANCE_IN_PROGRESS", "ILLEGAL_GENERATION"];
  using broker = await ScriptedBroker.start(coordinator(2, ({ api }) => api === TxnOffsetCommit ? answers.shift() : undefined));
  await using producer = open(broker);
  let generation = 1;
  const assignment = [{ topic: "orders", partition: 0 }];
  const consumer = {
    offsetsForTransaction: () => ({
      isStillAssigned: () => assignment.length > 0,
      group: { groupId: "billing", memberId: "m", generation: generation++ },
      offsets: [{ topic: "orders", partition: 0, offset: 5 }],
    }),
  } as unknown as ConsumerApi;
  const commit = () => producer.transaction((transaction) => transaction.commitOffsets(consumer));
  await commit();
  expect(broker.of(TxnOffsetCommit).map(({ request }) => request.generationIdOrMemberEpoch)).toEqual([1, 2, 3]);
  answers.push("REBALANCE_IN_PROGRESS");
  assignment.pop();
  expect(await failure(commit())).toMatchObject({ error: "REBALANCE_IN_PROGRESS", retriable: false });
});

test("offsets are not committed again if the partition was revoked and assigned again meanwhile", async () => {
  const partition = { topic: "t", partition: 0 };
  const cluster = new FakeCluster(1);
  cluster.on["OffsetFetch"] = () => ({ errorCode: 0, topics: [], groups: [] });
  const options = { bootstrapServers: "fake:1", groupId: "billing", autoCommitIntervalMs: null, autoOffsetReset: "earliest" } as const;
  await using consumer = openConsumer(io, options, cluster);
  let comesBack = false;
  const answers: KafkaErrorName[] = [];
  using broker = await ScriptedBroker.start(coordinator(2, ({ api }) => {
    if (api !== TxnOffsetCommit) return undefined;
    // The consumer starts again at the committed offset, and so returns the records of the transaction again.
    if (comesBack) { for (const assigned of [[], [partition]]) consumer.assign(assigned); }
    return answers.shift();
  }));
  await using producer = open(broker);
  const commit = () => {
    answers.push("ILLEGAL_GENERATION");
    return producer.transaction((transaction) => transaction.commitOffsets(consumer, [{ ...partition, offset: 5 }]));
  };
  consumer.assign([partition]);
  await commit();
  expect(broker.of(TxnOffsetCommit)).toHaveLength(2);
  comesBack = true;
  expect(await failure(commit())).toMatchObject({ error: "REBALANCE_IN_PROGRESS", retriable: false });
  expect(broker.of(TxnOffsetCommit)).toHaveLength(3);
});
