/** Transactions in every version: partitions, records, offsets, commits, aborts, markers and the requests of fenced producers. */
import {
  AddOffsetsToTxn,
  AddPartitionsToTxn,
  ConsumerGroupHeartbeat,
  DescribeTransactions,
  EndTxn,
  Fetch,
  FindCoordinator,
  InitProducerId,
  ListTransactions,
  OffsetFetch,
  Produce,
  TxnOffsetCommit,
  WriteTxnMarkers,
} from "../../../../lib/protocol/mod.ts";
import { type Peer, type Reply, until } from "../peer.ts";
import { batch } from "./batches.ts";
import { FOREIGN_ID, made } from "./topics.ts";

interface Producer {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly producerEpoch: number;
}

/** Unknown states, and errors of a coordinator that is not ready. */
const NOT_READY = [14, 15, 16];

export async function transactionsReady(peer: Peer): Promise<void> {
  await until(peer.bootstrap, "its transaction coordinator answers", async (other) => {
    await other.ask("", FindCoordinator, 4, { keyType: 1, coordinatorKeys: ["a"] });
    const found: Reply = await other.ask("", DescribeTransactions, 0, { transactionalIds: ["a"] });
    return !NOT_READY.includes(found?.transactionStates[0].errorCode);
  });
}

/** Waits until all partitions have the marker. Apache Kafka refuses the next request until then. */
export async function ended(peer: Peer, { transactionalId }: Producer): Promise<void> {
  await until(peer.bootstrap, "the transaction has ended", async (other) => {
    const found: Reply = await other.ask("", DescribeTransactions, 0, { transactionalIds: [transactionalId] });
    return !String(found?.transactionStates[0].transactionState).startsWith("Prepare");
  });
}

export async function started(peer: Peer, transactionalId: string, version: number): Promise<Producer> {
  const request = { transactionalId, transactionTimeoutMs: 60_000, producerId: -1, producerEpoch: -1 };
  const { producerId, producerEpoch }: Reply = await peer.ask("start", InitProducerId, version, request);
  return { transactionalId, producerId, producerEpoch };
}

function adding({ transactionalId, producerId, producerEpoch }: Producer, name: string, partitions: readonly number[], verifyOnly = false) {
  const topics = [{ name, partitions }];
  return {
    transactions: [{ transactionalId, producerId, producerEpoch, verifyOnly, topics }],
    v3AndBelowTransactionalId: transactionalId,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: topics,
  };
}

async function oneVersion(peer: Peer, topic: string, topicId: string, v: number): Promise<void> {
  const at = (max: number) => Math.min(v, max);
  const producer = await started(peer, `tx-${v}`, at(5));
  const { producerId, producerEpoch } = producer;
  const old = { ...producer, producerEpoch: producerEpoch - 1 };
  const other = { ...producer, producerId: 4242 };
  const unknown = { ...producer, transactionalId: "tx-unknown" };

  const add = (what: string, request: unknown) => peer.ask(`add, ${what}`, AddPartitionsToTxn, v, request);
  await add("unknown id", adding(unknown, topic, [0]));
  await add("other producer", adding(other, topic, [0]));
  await add("old epoch", adding(old, topic, [0]));
  if (v < 4) await add("unknown partition", adding(producer, topic, [0, 9]));
  await add("two", adding(producer, topic, [0, 1]));
  await add("again", adding(producer, topic, [0]));
  if (v >= 4) await add("check", adding(producer, topic, [0, 2], true));

  const write = (what: string, index: number, sequence: number, { transactionalId, ...identity }: Producer, more: object = {}) => {
    const records = batch({ ...identity, baseSequence: sequence, transactional: true });
    const topicData = [{ name: topic, topicId, partitionData: [{ index, records }] }];
    return peer.ask(`transaction, ${what}`, Produce, v < 5 ? 11 : 12, { transactionalId, acks: -1, timeoutMs: 10_000, topicData, ...more });
  };
  await write("a batch", 0, 0, producer);
  await write("the next one", 0, 1, producer);
  await write("without an id", 0, 2, producer, { transactionalId: null });
  await write("old epoch", 0, 2, old);
  if (v < 5) await write("partition that was not added", 2, 0, producer);

  const offsets = (what: string, { transactionalId, ...identity }: Producer) =>
    peer.ask(`offsets, ${what}`, AddOffsetsToTxn, at(4), { transactionalId, ...identity, groupId: `tx-group-${v}` });
  await offsets("unknown id", unknown);
  await offsets("old epoch", old);
  await offsets("good", producer);
  const commit = (what: string, name: string, identity: Producer, more: object = {}) => {
    const id = name === topic ? topicId : FOREIGN_ID;
    const partitions = [{ partitionIndex: 0, committedOffset: 7, committedLeaderEpoch: -1, committedMetadata: "m" }];
    const request = { ...identity, groupId: `tx-group-${v}`, topics: [{ name, topicId: id, partitions }], ...more };
    return peer.every(`commit offsets, ${what}`, TxnOffsetCommit, () => request, { from: v, to: v < 5 ? v : 6 });
  };
  await commit("unknown topic", "tx-missing", producer);
  await commit("old generation", topic, producer, { generationIdOrMemberEpoch: 5, memberId: "nobody" });
  await commit("good", topic, producer);
  const partitions = [0, 99].map((partitionIndex) => ({ partitionIndex, committedOffset: 7, committedMetadata: "m" }));
  await commit("unknown partition", topic, producer, { topics: [{ name: topic, topicId, partitions }] });
  if (v === 5) {
    const member = { groupId: "tx-members", memberId: "a" };
    await peer.ask("join", ConsumerGroupHeartbeat, 1, {
      ...member,
      memberEpoch: 0,
      rebalanceTimeoutMs: 60_000,
      subscribedTopicNames: [],
      topicPartitions: [],
    });
    await commit("wrong member epoch", topic, producer, { ...member, generationIdOrMemberEpoch: 99 });
    await commit("unknown member", topic, producer, { ...member, memberId: "b", generationIdOrMemberEpoch: 1 });
  }
  const fetchOffsets = (what: string, requireStable: boolean) => {
    const groups = [{ groupId: `tx-group-${v}`, topics: [{ name: topic, partitionIndexes: [0] }] }];
    return peer.ask(`${what} transaction, stable ${requireStable}`, OffsetFetch, 9, { groups, requireStable });
  };
  await fetchOffsets("open", true);
  await fetchOffsets("open", false);
  await peer.ask("open", DescribeTransactions, 0, { transactionalIds: [`tx-${v}`] });

  const end = (what: string, committed: boolean, identity: Producer) => peer.ask(`${what}`, EndTxn, v, { ...identity, committed });
  await end("unknown id", true, unknown);
  await end("other producer", true, other);
  await end("old epoch", true, old);
  await end("commit", v % 2 === 0, producer);
  await ended(peer, producer);
  await end("the same again", v % 2 === 0, producer);
  await end("the opposite", v % 2 === 1, producer);
  await ended(peer, producer);
  await fetchOffsets("ended", true);
  await peer.ask("ended", DescribeTransactions, 0, { transactionalIds: [`tx-${v}`] });
  const next = await started(peer, `tx-${v}`, at(5));
  await end("nothing, commit", true, next);
  await end("nothing, abort", false, next);
  await ended(peer, next);
  if (v >= 3) {
    const again = { transactionalId: next.transactionalId, transactionTimeoutMs: 60_000 };
    await peer.ask("continue, fenced", InitProducerId, at(5), { ...again, producerId, producerEpoch });
    await peer.ask("continue, other producer", InitProducerId, at(5), { ...again, producerId: 4242, producerEpoch: 0 });
  }
}

async function transactions(peer: Peer): Promise<void> {
  await transactionsReady(peer);
  const topic = "transactional";
  const topicId = await made(peer, topic, 3);
  for (let version = 0; version <= 5; version++) await oneVersion(peer, topic, topicId, version);
  const partitions = [{ partition: 0, currentLeaderEpoch: -1, fetchOffset: 0, lastFetchedEpoch: -1, partitionMaxBytes: 1_000_000 }];
  const fetch = { maxWaitMs: 0, minBytes: 1, maxBytes: 10_000_000, forgottenTopicsData: [], rackId: "" };
  for (const isolationLevel of [0, 1]) {
    const request = { ...fetch, isolationLevel, topics: [{ topic, topicId, partitions }] };
    await peer.every(`transactions, isolation level ${isolationLevel}`, Fetch, () => request);
  }
  await peer.every("all, after transactions", ListTransactions, () => ({
    stateFilters: [],
    producerIdFilters: [],
    durationFilter: -1,
    transactionalIdPattern: null,
  }));
}

async function markers(peer: Peer): Promise<void> {
  await transactionsReady(peer);
  const topic = "marked";
  await made(peer, topic, 1);
  for (const version of [1, 2]) {
    const producer = await started(peer, `marked-${version}`, 5);
    await peer.ask("add", AddPartitionsToTxn, 3, adding(producer, topic, [0]));
    const write = (what: string, more: object) => {
      const { producerId, producerEpoch } = producer;
      const topics = [{ name: topic, partitionIndexes: [0, 7] }, { name: "marked-missing", partitionIndexes: [0] }];
      const marker = { producerId, producerEpoch, transactionResult: false, topics, coordinatorEpoch: 0, transactionVersion: 0, ...more };
      return peer.ask(what, WriteTxnMarkers, version, { markers: [marker] });
    };
    await write("one partition", { topics: [{ name: topic, partitionIndexes: [0] }] });
    await write("abort", {});
    await write("abort again", {});
    await write("old coordinator", { coordinatorEpoch: -1 });
    await write("old epoch", { producerEpoch: -1 });
  }
}

export const scenarios = { "transactions in every version": transactions, "transaction markers": markers };
