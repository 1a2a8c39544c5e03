/** The records of share groups: sessions, acquisition, acknowledgements, delivery counts and dead letters (KIP-932, 1191, 1206, 1222). */
import {
  BATCH_HEADER_BYTES,
  DeleteRecords,
  encodeBatch,
  EndTxn,
  Fetch,
  forEachBatch,
  forEachRecord,
  readBatchHeader,
  readHeaders,
  SHARE_ACQUIRE_MODES,
} from "../../../../lib/protocol/mod.ts";
import { type Peer, type Reply, until } from "../peer.ts";
import { BASE_TIME_MS, batch } from "./batches.ts";
import { offsetsAtLag, queueOf, range, Worker, write } from "./queue.ts";
import { FOREIGN_ID, made } from "./topics.ts";
import { ended, started, transactionsReady } from "./transactions.ts";

const CLOSE = { shareSessionEpoch: -1 };
const exactly = (maxRecords: number) => ({ maxRecords, shareAcquireMode: SHARE_ACQUIRE_MODES.recordLimit });

async function sessions(peer: Peer): Promise<void> {
  for (const version of [1, 2]) {
    const queue = await queueOf(peer, `sessions-${version}`, [3], {}, 2);
    using a = await Worker.connect(queue, "a", version);
    await a.poll("without a session", { shareSessionEpoch: 1 });
    await a.poll("close without a session", CLOSE);
    await a.acknowledge("without a session", [], { shareSessionEpoch: 1 });
    await a.acknowledge("close without a session", [], CLOSE);
    await a.acknowledge("open", [], { shareSessionEpoch: 0 });
    await a.poll("open with acknowledgements", { shareSessionEpoch: 0, topics: a.topics([range(0, 0, "accept")]) });
    await a.fetch("open");
    for (const shareSessionEpoch of [5, -2]) {
      await a.poll(`epoch ${shareSessionEpoch}`, { shareSessionEpoch });
      await a.acknowledge(`epoch ${shareSessionEpoch}`, [], { shareSessionEpoch });
    }
    await a.poll("nothing new");
    await a.poll("nothing new, no topics", { topics: [] });
    // Without a record, Kafka sends the first row of the partition in any later response, when it has loaded its state.
    await write(queue, batch(), 1);
    await a.fetch("add a partition", { topics: a.topics([], 1) });
    await a.poll("accept", { topics: a.topics([range(0, 0, "accept")]) });
    await a.acknowledge("accept", [range(1, 1, "accept")]);
    await a.acknowledge("no topics", [], { topics: [] });
    await write(queue, batch(), 1);
    await a.fetch("from a partition of the session", { topics: [] });
    await a.poll("forget a partition", { topics: [], forgottenTopicsData: [{ topicId: queue.topicId, partitions: [1] }] });
    await write(queue, batch(), 1);
    await a.poll("from a forgotten partition", { topics: [] });
    await a.poll("close and accept", { ...CLOSE, topics: a.topics([range(2, 2, "accept")]) });
    await a.poll("after the close", { shareSessionEpoch: a.epoch });
    await offsetsAtLag(queue, "after the close", 0);
  }
}

async function invalidRequests(peer: Peer): Promise<void> {
  const queue = await queueOf(peer, "invalid-fetches", [10]);
  using a = await Worker.connect(queue, "a");
  const identities = {
    "null group": { groupId: null },
    "empty group": { groupId: "" },
    "null member": { memberId: null },
    "empty member": { memberId: "" },
    "long member": { memberId: "m".repeat(37) },
  };
  for (const [what, identity] of Object.entries(identities)) {
    await a.poll(what, { shareSessionEpoch: 0, topics: [], ...identity });
    await a.acknowledge(what, [], { shareSessionEpoch: 1, ...identity });
  }
  await a.fetch("all");
  const batches = {
    "reversed": [range(3, 2, "accept")],
    "overlapping": [range(0, 2, "accept"), range(1, 3, "accept")],
    "descending": [range(4, 4, "accept"), range(1, 1, "accept")],
    "no type": [range(0, 0)],
    "too few types": [range(0, 2, "accept", "accept")],
    "type 5": [range(0, 0, 5)],
    "type -1": [range(0, 0, -1)],
    "renew without its flag": [range(0, 0, "renew")],
    "beyond the end": [range(20, 21, "accept")],
    "partly beyond the end": [range(9, 10, "accept")],
  };
  for (const [what, ranges] of Object.entries(batches)) {
    await a.acknowledge(what, ranges);
    await a.poll(what, { topics: a.topics(ranges) });
  }
  await offsetsAtLag(queue, "after invalid acknowledgements", 10);
  const accept = [range(0, 0, "accept")];
  await a.acknowledge("unknown topic", [], { topics: a.topics(accept, 0, FOREIGN_ID) });
  await a.acknowledge("unknown partition", [], { topics: a.topics(accept, 9) });
  await a.acknowledge("no ranges", []);
  using b = await Worker.connect(queue, "b");
  await b.poll("unknown topic", { shareSessionEpoch: 0, topics: b.topics([], 0, FOREIGN_ID) });
  await b.poll("unknown partition", { shareSessionEpoch: 0, topics: b.topics([], 9) });
  await b.poll("no topics", { shareSessionEpoch: 0, topics: [] });
  await b.poll("unknown group", { shareSessionEpoch: 0, groupId: "never-joined" });
  await b.poll("acquire mode 9", { shareSessionEpoch: 0, shareAcquireMode: 9 });
}

async function acquireModes(peer: Peer): Promise<void> {
  const queue = await queueOf(peer, "modes", [5, 5, 5, 5, 5, 5, 5, 5]);
  using a = await Worker.connect(queue, "a");
  using b = await Worker.connect(queue, "b");
  await a.fetch("a whole batch for 2 records", { maxRecords: 2 });
  await a.fetch("two batches for 6 records", { maxRecords: 6 });
  await b.fetch("exactly 2", exactly(2));
  await a.fetch("exactly 4, across batches", exactly(4));
  await b.fetch("the rest of a batch", { maxRecords: 1 });
  await b.fetch("1 byte", { maxBytes: 1 });
  await b.poll("0 records", { maxRecords: 0 });
  await b.fetch("ranges of 5", { batchSize: 5 });
  await a.poll("all are acquired");
}

async function acknowledgements(peer: Peer): Promise<void> {
  const queue = await queueOf(peer, "outcomes", [10]);
  using a = await Worker.connect(queue, "a");
  using b = await Worker.connect(queue, "b");
  await a.fetch("all");
  await b.poll("all are acquired");
  await b.acknowledge("of another member", [range(0, 0, "accept")]);
  await a.acknowledge("each type", [range(2, 5, "accept", "release", "reject", "gap")]);
  await offsetsAtLag(queue, "with finished records in the middle", 7);
  await a.acknowledge("an accepted record", [range(2, 2, "accept")]);
  await a.acknowledge("a released record", [range(3, 3, "accept")]);
  await a.acknowledge("an acquired and a finished record", [range(1, 2, "accept")]);
  await a.acknowledge("a good and a bad range", [range(0, 0, "accept"), range(4, 4, "release")]);
  await b.fetch("the released record");
  await a.acknowledge("the first records", [range(0, 1, "accept")]);
  await offsetsAtLag(queue, "after the first records", 5);
  await a.acknowledge("below the start offset", [range(0, 1, "release")]);
  await b.acknowledge("partly below the start offset", [range(2, 3, "accept")]);
  await offsetsAtLag(queue, "after the released record", 4);
  await a.fetch("release and fetch again", { topics: a.topics([range(6, 9, "release")]) });
}

async function renewals(peer: Peer): Promise<void> {
  const queue = await queueOf(peer, "renewals", [4], { "share.record.lock.duration.ms": "45000" });
  const renewing = { isRenewAck: true, maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0, batchSize: 0 };
  using a = await Worker.connect(queue, "a");
  using b = await Worker.connect(queue, "b");
  using old = await Worker.connect(queue, "old", 1);
  await a.fetch("all");
  await a.acknowledge("renew", [range(0, 3, "renew")], renewing);
  await a.acknowledge("renew and accept", [range(0, 1, "renew", "accept")], renewing);
  await a.acknowledge("renew an accepted record", [range(1, 1, "renew")], renewing);
  await a.acknowledge("only the flag", [range(2, 2, "accept")], renewing);
  await b.poll("open");
  await b.acknowledge("renew for another member", [range(0, 0, "renew")], renewing);
  await write(queue, batch());
  await a.poll("renew acquires nothing", { ...renewing, topics: a.topics([range(0, 0, "renew")]) });
  await old.fetch("the new record");
  await old.acknowledge("renew", [range(4, 4, "renew")]);
  for (const limit of ["maxWaitMs", "minBytes", "maxBytes", "maxRecords"]) {
    const topics = a.topics([range(0, 0, "renew")]);
    await a.poll(`renew with ${limit}`, { ...renewing, shareSessionEpoch: a.epoch, [limit]: 1, topics });
  }
  using c = await Worker.connect(await queueOf(peer, "no-renewals", [1], { "share.renew.acknowledge.enable": "false" }), "c");
  await c.fetch("all");
  await c.acknowledge("renew", [range(0, 0, "renew")], renewing);
}

async function deliveryCounts(peer: Peer): Promise<void> {
  const queue = await queueOf(peer, "counts", [1]);
  using a = await Worker.connect(queue, "a");
  using b = await Worker.connect(queue, "b");
  using c = await Worker.connect(queue, "c");
  await a.fetch("first");
  await a.acknowledge("release", [range(0, 0, "release")]);
  await a.fetch("after a release");
  await a.acknowledge("close", [], { ...CLOSE, topics: [] });
  await b.fetch("after a close");
  b[Symbol.dispose]();
  await c.fetch("after a disconnect");
  await c.poll("open again", { shareSessionEpoch: 0 });
  c.epoch = 1;
  await c.acknowledge("release in the new session", [range(0, 0, "release")]);
  await c.fetch("last");
  await c.acknowledge("release at the limit", [range(0, 0, "release")]);
  await c.poll("beyond the limit");
  await offsetsAtLag(queue, "beyond the limit", 0);

  using d = await Worker.connect(await queueOf(peer, "shrinking", [16]), "d");
  for (let delivery = 1; delivery <= 5; delivery++) {
    const ranges = (await d.fetch(`delivery ${delivery}`)).responses[0].partitions[0].acquiredRecords;
    await d.acknowledge(`delivery ${delivery}`, [range(0, ranges.at(-1).lastOffset, "release")]);
  }
}

async function lockLimit(peer: Peer): Promise<void> {
  const queue = await queueOf(peer, "locks", [50, 50, 50, 50], { "share.partition.max.record.locks": "100" });
  using a = await Worker.connect(queue, "a");
  await a.fetch("up to the limit");
  await a.poll("at the limit");
  await a.fetch("after the first batch", { topics: a.topics([range(0, 49, "accept")]) });
  await a.poll("behind one slow record", { topics: a.topics([range(51, 149, "accept")]), maxWaitMs: 500 });
}

async function deletedRecords(peer: Peer): Promise<void> {
  const queue = await queueOf(peer, "deleted-jobs", [3, 3, 3]);
  using a = await Worker.connect(queue, "a");
  await a.fetch("the first batch", { maxRecords: 1 });
  await a.acknowledge("release", [range(0, 2, "release")]);
  const topics = [{ name: queue.groupId, partitions: [{ partitionIndex: 0, offset: 6 }] }];
  await peer.ask("of a queue", DeleteRecords, 2, { topics, timeoutMs: 10_000 });
  await a.fetch("after the deletion");
  await a.acknowledge("the rest", [range(6, 8, "accept")]);
  await offsetsAtLag(queue, "after the deletion", 0);
}

async function isolation(peer: Peer): Promise<void> {
  await transactionsReady(peer);
  for (const level of ["read_committed", "read_uncommitted"]) {
    const queue = await queueOf(peer, level.replace("_", "-"), [1], { "share.isolation.level": level });
    for (const committed of [false, true, null]) {
      const { transactionalId, ...identity } = await started(peer, `${level}-${committed}`, 5);
      await write(queue, batch({ ...identity, count: 2, baseSequence: 0, transactional: true }), 0, transactionalId);
      if (committed === null) continue;
      await peer.ask("in a queue", EndTxn, 5, { transactionalId, ...identity, committed });
      await ended(peer, { transactionalId, ...identity });
    }
    using a = await Worker.connect(queue, "a");
    const { responses } = await a.fetch("aborted, committed and open");
    const acquired: readonly Reply[] = responses[0].partitions[0].acquiredRecords;
    // The ranges differ from Kafka's only in the markers.
    const isAcquired = (offset: number) => acquired.some(({ firstOffset, lastOffset }) => firstOffset <= offset && offset <= lastOffset);
    peer.record(`Acquired records: ${level}`, [0, 1, 2, 4, 5, 7, 8].filter(isAcquired).join());
    await a.acknowledge("all", acquired.map(({ firstOffset, lastOffset }) => range(firstOffset, lastOffset, "accept")));
    await offsetsAtLag(queue, "after all", level === "read_committed" ? 2 : 0);
  }
}

async function deadLetters(peer: Peer): Promise<void> {
  for (const copies of [true, false]) {
    const groupId = `dead-${copies ? "copies" : "references"}`;
    await made(peer, `dlq.${groupId}`, 2, [["errors.deadletterqueue.group.enable", "true"]]);
    const queue = await queueOf(peer, groupId, [], {
      "errors.deadletterqueue.topic.name": `dlq.${groupId}`,
      "errors.deadletterqueue.copy.record.enable": String(copies),
      "share.delivery.count.limit": "2",
    }, 4);
    const headers = [{ key: "trace", value: Buffer.from("7") }];
    const job = (name: string) => ({ key: Buffer.from(name), value: Buffer.from(`${name} job`), headers, timestamp: BASE_TIME_MS });
    await write(queue, encodeBatch({ records: ["good", "rejected", "failing"].map(job) }), 3);
    using a = await Worker.connect(queue, "a");
    await a.fetch("all", { topics: a.topics([], 3) });
    await a.fetch("again", { topics: a.topics([range(0, 2, "accept", "reject", "release")], 3) });
    await lettersOf(peer, `dlq.${groupId}`, 1);
    await a.acknowledge("release at the limit", [], { topics: a.topics([range(2, 2, "release")], 3) });
    peer.record(`Dead letters: ${groupId}`, await lettersOf(peer, `dlq.${groupId}`, 2));
  }
}

/** Waits until the two partitions of a topic have `count` records, and returns them. */
async function lettersOf(peer: Peer, topic: string, count: number): Promise<readonly object[]> {
  const partitions = [0, 1].map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 << 20 }));
  const request = { replicaId: -1, maxWaitMs: 0, minBytes: 0, maxBytes: 1 << 20, topics: [{ topic, partitions }] };
  let letters: object[] = [];
  await until(peer.bootstrap, `"${topic}" has ${count} records`, async (other) => {
    const rows: readonly Reply[] = (await other.ask("", Fetch, 4, { ...request, isolationLevel: 0 })).responses[0].partitions;
    letters = rows.flatMap(({ partitionIndex, records }) =>
      recordsOf(records).map((record) => ({ inPartition: partitionIndex, ...record }))
    );
    return letters.length >= count;
  });
  return letters;
}

function recordsOf(bytes: Uint8Array): readonly object[] {
  const text = (field: Uint8Array | null) => field && Buffer.from(field).toString();
  const records: object[] = [];
  forEachBatch(bytes, (at, size) => {
    const { recordCount, maxTimestamp } = readBatchHeader(bytes, at);
    forEachRecord(bytes, at + BATCH_HEADER_BYTES, at + size, recordCount, (record) => {
      const headers = readHeaders(bytes, record).map(({ key, value }) => ({ key, value: text(value) }));
      records.push({ recordKey: text(record.key), value: text(record.value), hasOldTime: maxTimestamp === BASE_TIME_MS, headers });
    });
  });
  return records;
}

export const scenarios = {
  "share sessions": sessions,
  "invalid share fetches and acknowledgements": invalidRequests,
  "acquire modes of share groups": acquireModes,
  "acknowledgements in share groups": acknowledgements,
  "renewed locks in share groups": renewals,
  "delivery counts in share groups": deliveryCounts,
  "the limit of locks in share groups": lockLimit,
  "deleted records in share groups": deletedRecords,
  "transactions in share groups": isolation,
  "dead letters of share groups": deadLetters,
};
