/** Tests the APIs of transactions with real coordinators on a simulated clock (KIP-98, KIP-447, KIP-664, KIP-890). */
import { expect, test } from "bun:test";
import { addOffsetsToTxn } from "../../../../lib/broker/handlers/add_offsets_to_txn.ts";
import { addPartitionsToTxn } from "../../../../lib/broker/handlers/add_partitions_to_txn.ts";
import { consumerGroupHeartbeat } from "../../../../lib/broker/handlers/consumer_group_heartbeat.ts";
import { endTxn } from "../../../../lib/broker/handlers/end_txn.ts";
import { findCoordinator } from "../../../../lib/broker/handlers/find_coordinator.ts";
import { initProducerId } from "../../../../lib/broker/handlers/init_producer_id.ts";
import { offsetFetch } from "../../../../lib/broker/handlers/offset_fetch.ts";
import { produce } from "../../../../lib/broker/handlers/produce.ts";
import { transactions } from "../../../../lib/broker/handlers/transactions.ts";
import { txnOffsetCommit } from "../../../../lib/broker/handlers/txn_offset_commit.ts";
import { writeTxnMarkers } from "../../../../lib/broker/handlers/write_txn_markers.ts";
import type { NodeRequests } from "../../../../lib/broker/forwarding/node_requests.ts";
import { TransactionPartitions } from "../../../../lib/broker/produce/transaction_partitions.ts";
import { unpooled } from "../../../../lib/io/mod.ts";
import {
  encodeBatch,
  errorCode,
  errorName,
  nodeId,
  OFFSETS_TOPIC,
  type ProduceResponse,
  TRANSACTIONS_TOPIC,
  ZERO_UUID,
} from "../../../../lib/protocol/mod.ts";
import { missingFrom, type StoredTransaction } from "../../../../lib/state/transactions/mod.ts";
import { encodeEndTransactionMarker } from "../../../../lib/protocol/records/mod.ts";
import type { LocalPartition } from "../../../../lib/replication/mod.ts";
import type { TransactionJoin } from "../../../../lib/replication/types.ts";
import type { ProducerIdentity } from "../../../../lib/state/groups/mod.ts";
import { PARTITIONS, TestNode } from "../../coordinator/setup.ts";
import { topicImage } from "../../replication/metadata.ts";
import { settle } from "./broker_setup.ts";
import { GroupClient, ORDERS } from "./groups_setup.ts";

const [describeTransactions, listTransactions] = transactions;

/** A producer that sends each request of the protocol itself. */
class TransactionalProducer extends GroupClient {
  /** Version of Produce, which selects the protocol: 12 and newer get a new epoch for each transaction. */
  readonly produceVersion: number;
  producerId = -1;
  producerEpoch = -1;
  #sequence = 0;

  constructor(produceVersion = 12) {
    super(new TestNode([topicImage(OFFSETS_TOPIC, 900, PARTITIONS), topicImage(TRANSACTIONS_TOPIC, 901, 2), ORDERS]));
    this.produceVersion = produceVersion;
  }

  async init(): Promise<string> {
    const reply = await this.ask(initProducerId, 5, { transactionalId: "t", transactionTimeoutMs: 60_000 });
    Object.assign(this, { producerId: reply.producerId, producerEpoch: reply.producerEpoch });
    return errorName(reply.errorCode);
  }

  async write(partition = 0, producer: ProducerIdentity = this): Promise<string> {
    return (await this.writeAll([partition], producer))[0]!;
  }

  /** Writes a record to each partition, with one request. */
  async writeAll(partitions: readonly number[], { producerId, producerEpoch }: ProducerIdentity = this): Promise<readonly string[]> {
    const records = encodeBatch({
      records: [{ key: null, value: new Uint8Array(1), timestamp: 1 }],
      producerId,
      producerEpoch,
      baseSequence: this.#sequence++,
      transactional: true,
    });
    const topicData = [{ name: "orders", topicId: ZERO_UUID, partitionData: partitions.map((index) => ({ index, records })) }];
    const reply = await this.ask(produce, this.produceVersion, { transactionalId: "t", acks: -1, timeoutMs: 1_000, topicData });
    return (reply as ProduceResponse).responses[0]!.partitionResponses.map((row) => errorName(row.errorCode));
  }

  async commitOffset(offset: number, { producerId, producerEpoch }: ProducerIdentity = this): Promise<string> {
    const { produceVersion } = this;
    const partitions = [{ partitionIndex: 0, committedOffset: offset, committedMetadata: "" }];
    const request = { transactionalId: "t", groupId: "g", producerId, producerEpoch, topics: [{ name: "orders", partitions }] };
    const { topics } = await this.ask(txnOffsetCommit, produceVersion >= 12 ? 5 : 3, request);
    return errorName(topics[0]!.partitions[0]!.errorCode);
  }

  async end(committed: boolean, { producerId, producerEpoch }: ProducerIdentity = this): Promise<string> {
    const version = this.produceVersion >= 12 ? 5 : 4;
    const reply = await this.ask(endTxn, version, { transactionalId: "t", producerId, producerEpoch, committed });
    if (reply.errorCode === 0 && version === 5) Object.assign(this, { producerId: reply.producerId, producerEpoch: reply.producerEpoch });
    if (version === 5) this.#sequence = 0;
    return errorName(reply.errorCode);
  }

  /** Returns the committed offset, or an error. */
  async offset(): Promise<unknown> {
    const request = { requireStable: true, groups: [{ groupId: "g", topics: [{ name: "orders", partitionIndexes: [0] }] }] };
    const { groups } = await this.ask(offsetFetch, 9, request);
    const row = groups![0]!.topics[0]!.partitions[0]!;
    return row.errorCode === 0 ? row.committedOffset : errorName(row.errorCode);
  }

  get stableOffset(): number {
    return this.node.replicaSet.byId(ORDERS.topicId, 0)!.lastStableOffset;
  }
}

test("records and offsets of a transaction take effect together, and the next one begins with a new epoch", async () => {
  const producer = new TransactionalProducer();
  const found = await producer.ask(findCoordinator, 4, { keyType: 1, coordinatorKeys: ["t"] });
  expect(found.coordinators).toMatchObject([{ key: "t", errorCode: 0 }]);
  expect([await producer.init(), producer.producerEpoch]).toEqual(["NONE", 0]);
  for (const [epoch, committed] of [[0, true], [1, false], [2, true]] as const) {
    expect(producer.producerEpoch).toBe(epoch);
    const before = await producer.offset();
    expect([await producer.write(), await producer.write(), await producer.commitOffset(10 + epoch)]).toEqual(["NONE", "NONE", "NONE"]);
    expect([producer.stableOffset, await producer.offset()]).toEqual([3 * epoch, "UNSTABLE_OFFSET_COMMIT"]);
    expect(await producer.end(committed)).toBe("NONE");
    expect([producer.stableOffset, await producer.offset()]).toEqual([3 * (epoch + 1), committed ? 10 + epoch : before]);
  }
  const read = await producer.node.replicaSet.byId(ORDERS.topicId, 0)!.read(
    { fetchOffset: 0, maxBytes: 1_000_000, atLeastOne: true, reader: "committed" },
    producer.node.deadline(),
  );
  expect(read.abortedTransactions).toMatchObject([{ producerId: producer.producerId, firstOffset: 3 }]);
});

test("on a single disk, one sync stores the decision, the markers and the end of a transaction", async () => {
  const producer = new TransactionalProducer();
  await producer.init();
  expect(await producer.write()).toBe("NONE");
  const { node, producerId, producerEpoch } = producer;
  let isDone = false;
  const ending = producer.send(endTxn, 5, { transactionalId: "t", producerId, producerEpoch, committed: true }).finally(() =>
    isDone = true
  );
  await settle();
  expect([isDone, node.transactions.describe("t").stored?.state, producer.stableOffset]).toEqual([false, "CompleteCommit", 0]);
  node.storage.sync();
  expect([(await ending).errorCode, producer.stableOffset]).toEqual([0, 2]);
  node.restart();
  node.transactions.describe("t");
  await node.settle();
  expect(node.transactions.describe("t").stored).toMatchObject({ state: "CompleteCommit", producerEpoch: producerEpoch + 1 });
});

test("older producers add partitions and groups themselves, and cannot write to others", async () => {
  const producer = new TransactionalProducer(11);
  await producer.init();
  expect([await producer.write(), await producer.commitOffset(1)]).toEqual(["TRANSACTION_ABORTABLE", "INVALID_TXN_STATE"]);
  const { producerId, producerEpoch } = producer;
  const add = async (partitions: readonly number[]) => {
    const topics = [{ name: "orders", partitions }];
    const reply = await producer.ask(addPartitionsToTxn, 3, {
      v3AndBelowTransactionalId: "t",
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: topics,
    });
    return reply.resultsByTopicV3AndBelow![0]!.resultsByPartition.map(({ partitionErrorCode }) => errorName(partitionErrorCode));
  };
  expect(await add([0, 9])).toEqual(["OPERATION_NOT_ATTEMPTED", "UNKNOWN_TOPIC_OR_PARTITION"]);
  expect(await add([0])).toEqual(["NONE"]);
  const offsets = await producer.ask(addOffsetsToTxn, 3, { transactionalId: "t", producerId, producerEpoch, groupId: "g" });
  expect(offsets.errorCode).toBe(0);
  const older = new TransactionalProducer(11);
  expect([await producer.write(1), older.producerId]).toEqual(["TRANSACTION_ABORTABLE", -1]);
  expect([await producer.commitOffset(7), await producer.end(true), await producer.offset()]).toEqual(["NONE", "NONE", 7]);
});

test("a leader tries again if the coordinator does not know its new topic yet, and would therefore send it no marker", async () => {
  const producer = new TransactionalProducer();
  await producer.init();
  const { node, producerId, producerEpoch } = producer;
  const send = (_node: number, _api: unknown, version: number, request: object) => producer.ask(addPartitionsToTxn, version, request);
  const leader = new TransactionPartitions(nodeId(2), node.controller, node.transactions, { send } as unknown as NodeRequests);
  const partitions = new Map([["orders", [0]], ["invoices", [0]]]);
  const join = () => leader.join({ transactionalId: "t", producerId, producerEpoch, partitions, isNewEpoch: true }, node.deadline());
  expect([await join(), node.transactions.describe("t").stored?.state]).toEqual(["COORDINATOR_NOT_AVAILABLE", "Empty"]);
  node.create(topicImage("invoices", 2, 1));
  expect(await join()).toBe("NONE");
});

test("offsets never follow the marker of their transaction, whenever it is written", async () => {
  for (let ticks = 0; ticks < 12; ticks++) {
    const producer = new TransactionalProducer(11);
    await producer.init();
    const { node, producerId, producerEpoch } = producer;
    await producer.ask(addOffsetsToTxn, 3, { transactionalId: "t", producerId, producerEpoch, groupId: "g" });
    const partition = node.groups.partitionFor("g");
    const marker = { isCommit: false, producerId, producerEpoch, coordinatorEpoch: 0, isNewEpoch: false };
    const { transactions } = node;
    const addPartitions = transactions.addPartitions.bind(transactions);
    transactions.addPartitions = async (...request) => {
      const reply = await addPartitions(...request);
      let written = Promise.resolve();
      for (let tick = 0; tick < ticks; tick++) written = written.then(() => {});
      void written.then(() => node.markers.write({ ...marker, partitions: new Map([[OFFSETS_TOPIC, [partition]]]) }, node.deadline()));
      return reply;
    };
    await producer.commitOffset(5);
    expect([ticks, node.replicaSet.byName(OFFSETS_TOPIC, partition)!.isInTransaction(producerId, producerEpoch)]).toEqual([ticks, false]);
  }
});

test("a producer tries again if the broker begins to lead a partition while it asks the coordinator about the others", async () => {
  const producer = new TransactionalProducer();
  await producer.init();
  const { transactions, replicaSet } = producer.node;
  const partition = replicaSet.byId(ORDERS.topicId, 1)!;
  let isLeader = false;
  Object.defineProperty(partition, "isLeader", { get: () => isLeader });
  const addPartitions = transactions.addPartitions.bind(transactions);
  transactions.addPartitions = (...request) => {
    isLeader = true;
    return addPartitions(...request);
  };
  expect(await producer.writeAll([0, 1])).toEqual(["NONE", "NOT_LEADER_OR_FOLLOWER"]);
});

test.each(["orders", OFFSETS_TOPIC])("a write to %s never follows a marker that another leader has written meanwhile", async (topic) => {
  const producer = new TransactionalProducer(11);
  await producer.init();
  const { node, producerId, producerEpoch } = producer;
  const index = topic === "orders" ? 0 : node.groups.partitionFor("g");
  const partition = node.replicaSet.byName(topic, index) as LocalPartition;
  const elect = (leader: number) =>
    partition.update({ ...partition.image, leader: nodeId(leader), leaderEpoch: partition.leaderEpoch + 1 });
  // The coordinator confirms that the partition is in the transaction. Its response arrives after the end of the transaction.
  node.transactions.addPartitions = () => {
    elect(2);
    const marker = encodeEndTransactionMarker({ type: "commit", producerId, producerEpoch, coordinatorEpoch: 0, timestamp: 1 });
    node.storage.log(partition.topicId, index)!.append(marker, unpooled, partition.leaderEpoch);
    elect(1);
    node.groups.list();
    return node.settle().then(() => ({ error: "NONE", producerId, producerEpoch }));
  };
  const error = topic === "orders" ? producer.write() : producer.commitOffset(5);
  for (let round = 0; round < 3; round++) await node.settle();
  const retriable = topic === "orders" ? "NOT_ENOUGH_REPLICAS" : "NOT_COORDINATOR";
  expect([await error, partition.isInTransaction(producerId, producerEpoch)]).toEqual([retriable, false]);
});

test("a request that names a partition twice leaves no join behind", async () => {
  const producer = new TransactionalProducer();
  await producer.init();
  const { joins } = producer.node.replicaSet.byId(ORDERS.topicId, 0)!;
  const [begin, end] = [joins.begin.bind(joins), joins.end.bind(joins)];
  const open = new Set<TransactionJoin>();
  joins.begin = (...identity) => {
    const join = begin(...identity);
    open.add(join);
    return join;
  };
  joins.end = (join) => {
    open.delete(join);
    end(join);
  };
  expect(await producer.writeAll([0, 0])).toEqual(["NONE", "NONE"]);
  expect(open.size).toBe(0);
});

test("the second batch of a transaction cannot take the place of the first one, which the producer must send again", async () => {
  const producer = new TransactionalProducer(11);
  await producer.init();
  const { transactions } = producer.node;
  const addPartitions = transactions.addPartitions.bind(transactions);
  const { producerId, producerEpoch } = producer;
  const request = { transactionalId: "t", producerId, producerEpoch, partitions: new Map([["orders", [0]]]), isCheck: false, version: 1 };
  const added = addPartitions(request, producer.node.deadline());
  await producer.node.settle();
  expect((await added).error).toBe("NONE");
  transactions.addPartitions = () => Promise.resolve({ error: "COORDINATOR_NOT_AVAILABLE", producerId: -1, producerEpoch: -1 });
  expect(await producer.write()).toBe("NOT_ENOUGH_REPLICAS");
  transactions.addPartitions = addPartitions;
  expect([await producer.write(), await producer.end(false)]).toEqual(["OUT_OF_ORDER_SEQUENCE_NUMBER", "NONE"]);
});

test("a new instance of a producer aborts the transaction of the old one, whose requests are refused", async () => {
  const producer = new TransactionalProducer();
  await producer.init();
  await producer.write();
  const old = { producerId: producer.producerId, producerEpoch: producer.producerEpoch };
  expect([await producer.init(), producer.producerEpoch, producer.stableOffset]).toEqual(["NONE", 2, 2]);
  // After INVALID_PRODUCER_EPOCH, producers abort. The response to EndTxn then tells them whether they can continue.
  expect([await producer.write(0, old), await producer.commitOffset(1, old), await producer.end(true, old)]).toEqual([
    "INVALID_PRODUCER_EPOCH",
    "INVALID_PRODUCER_EPOCH",
    "PRODUCER_FENCED",
  ]);
});

test("DescribeTransactions and ListTransactions return open transactions, and WriteTxnMarkers ends one without its coordinator", async () => {
  const producer = new TransactionalProducer();
  await producer.init();
  await producer.write();
  const described = await producer.ask(describeTransactions!, 0, { transactionalIds: ["t", "u", ""] });
  expect(described).toMatchObject({
    transactionStates: [
      { transactionalId: "t", transactionState: "Ongoing", topics: [{ topic: "orders", partitions: [0] }] },
      { errorCode: errorCode("TRANSACTIONAL_ID_NOT_FOUND") },
      { errorCode: errorCode("INVALID_REQUEST") },
    ],
  });
  const list = async (filter: object) => {
    const reply = await producer.ask(listTransactions!, 2, { stateFilters: [], producerIdFilters: [], ...filter }) as {
      errorCode: number;
      transactionStates: { transactionalId: string }[];
    };
    return reply.errorCode === 0 ? reply.transactionStates.map(({ transactionalId }) => transactionalId) : errorName(reply.errorCode);
  };
  const filters = [{}, { stateFilters: ["Ongoing"] }, { stateFilters: ["Empty"] }, { transactionalIdPattern: "t|x" }, {
    transactionalIdPattern: "x",
  }];
  expect(await Promise.all(filters.map(list))).toEqual([["t"], ["t"], [], ["t"], []]);
  expect(await list({ transactionalIdPattern: "(" })).toBe("INVALID_REGULAR_EXPRESSION");

  const mark = async (producerId: number) => {
    const topics = [{ name: "orders", partitionIndexes: [0, 9] }];
    const markers = [{ producerId, producerEpoch: 0, transactionResult: false, topics, coordinatorEpoch: 0 }];
    const reply = await producer.ask(writeTxnMarkers, 1, { markers });
    return reply.markers[0]!.topics[0]!.partitions.map((row) => errorName(row.errorCode));
  };
  expect(await mark(-1)).toEqual(["INVALID_PRODUCER_ID_MAPPING", "INVALID_PRODUCER_ID_MAPPING"]);
  expect([producer.stableOffset, await mark(producer.producerId), producer.stableOffset]).toEqual([
    0,
    ["NONE", "UNKNOWN_TOPIC_OR_PARTITION"],
    2,
  ]);
});

test("AddPartitionsToTxn with verifyOnly does not search a list of partitions again for each partition", async () => {
  let reads = 0;
  const counted = (list: readonly number[]) => new Proxy(list, { get: (target, key) => (reads++, Reflect.get(target, key)) });
  const partitions = Array.from({ length: 1_000 }, (_, at) => at);
  const stored = { state: "Ongoing", partitions: new Map([["orders", counted(partitions.slice(0, 500))]]) };
  const missing = missingFrom(stored as unknown as StoredTransaction, new Map([["orders", partitions]])).get("orders")!;
  const services = {
    controller: { image: { topics: new Map([["orders", { partitions }]]) } },
    transactions: { addPartitions: async () => ({ error: "NONE", missing: new Map([["orders", counted(missing)]]) }) },
  };
  const request = { transactions: [{ verifyOnly: true, topics: [{ name: "orders", partitions }] }] };
  const response = await addPartitionsToTxn.handle(request as never, { apiVersion: 4, services } as never);
  const resultsByPartition = partitions.map((at) => ({ partitionErrorCode: errorCode(at < 500 ? "NONE" : "TRANSACTION_ABORTABLE") }));
  expect(response).toMatchObject({ resultsByTransaction: [{ topicResults: [{ resultsByPartition }] }] });
  expect(reads).toBeLessThan(5 * partitions.length);
});

test("AddPartitionsToTxn adds the partitions of all entries if a request names a topic twice", async () => {
  const added: unknown[] = [];
  const services = {
    controller: { image: { topics: new Map([["orders", { partitions: [0, 1] }]]) } },
    transactions: { addPartitions: async ({ partitions }: { partitions: unknown }) => (added.push(partitions), { error: "NONE" }) },
  };
  const request = { transactions: [{ verifyOnly: false, topics: [0, 1].map((at) => ({ name: "orders", partitions: [at] })) }] };
  await addPartitionsToTxn.handle(request as never, { apiVersion: 4, services } as never);
  expect(added).toEqual([new Map([["orders", [0, 1]]])]);
});

test("TxnOffsetCommit v6 finds topics by id, and tells a missing group and a stale member epoch from an illegal generation", async () => {
  const producer = new TransactionalProducer();
  await producer.init();
  const { producerId, producerEpoch } = producer;
  const partitions = [0, 99].map((partitionIndex) => ({ partitionIndex, committedOffset: 7, committedMetadata: "" }));
  const topics = [{ name: "orders", topicId: ORDERS.topicId, partitions }, {
    name: "gone",
    topicId: topicImage("gone", 77, 1).topicId,
    partitions,
  }];
  const commit = async (version: number, member: object = {}) => {
    const reply = await producer.ask(txnOffsetCommit, version, {
      transactionalId: "t",
      groupId: "g",
      producerId,
      producerEpoch,
      topics,
      ...member,
    });
    if (version === 6) expect(reply.topics.map(({ topicId }) => topicId)).toEqual(topics.map(({ topicId }) => topicId));
    return reply.topics.flatMap((topic) => topic.partitions.map((row) => errorName(row.errorCode)));
  };
  const stale = { memberId: "a", generationIdOrMemberEpoch: 99 };
  const errorsByVersion = async () => [(await commit(5, stale))[0], (await commit(6, stale))[0]];
  expect(await errorsByVersion()).toEqual(["ILLEGAL_GENERATION", "GROUP_ID_NOT_FOUND"]);
  const joining = { memberId: "a", memberEpoch: 0, rebalanceTimeoutMs: 60_000, subscribedTopicNames: ["orders"], topicPartitions: [] };
  await producer.ask(consumerGroupHeartbeat, 1, { groupId: "g", ...joining });
  expect(await errorsByVersion()).toEqual(["ILLEGAL_GENERATION", "STALE_MEMBER_EPOCH"]);

  expect(await commit(6)).toEqual(["NONE", "UNKNOWN_TOPIC_OR_PARTITION", "UNKNOWN_TOPIC_ID", "UNKNOWN_TOPIC_ID"]);
  expect(await producer.end(true)).toBe("NONE");
  await settle();
  expect(await producer.offset()).toBe(7);
});
