/** The requests and the timing of `Worker` and `ShareConsumer`, with a fake cluster and a manual clock. */
import { expect, test } from "bun:test";
import { ShareConsumer, Worker } from "../../../../client.ts";
import { type Job, KafkaError } from "../../../../lib/client/mod.ts";
import { readAcquired } from "../../../../lib/client/share/acquired.ts";
import { encodeBatch, errorCode, type ShareGroupHeartbeatRequest } from "../../../../lib/protocol/mod.ts";
import { io, soon } from "../../../support/client/setup.ts";
import { FakeQueue, LOCK_MS } from "./fake_queue.ts";

/** Returns a handler whose jobs run until the test finishes them. */
function slowJobs() {
  const jobs: (Pick<Job, "offset" | "signal"> & { finish(): void })[] = [];
  return { jobs, handler: ({ offset, signal }: Job) => new Promise<void>((finish) => jobs.push({ offset, signal, finish })) };
}

async function polled(queue: FakeQueue, consumer: ShareConsumer, maxRecords = 10) {
  return (await Promise.all([consumer.poll(1_000, { maxRecords }), queue.pass(20)]))[0];
}

test("a worker with one slot finds a job at any of three leaders, and acquires no second one", async () => {
  const queue = new FakeQueue(3);
  const { jobs, handler } = slowJobs();
  await queue.worker(handler);
  await queue.pass(2_000);
  expect(queue.fetches.length).toBeLessThanOrEqual(24);
  for (const partition of [2, 0, 1]) {
    queue.add(partition);
    await queue.pass(220);
    jobs.pop()!.finish();
  }
  await queue.pass(500);
  for (const partition of [0, 1, 2]) queue.add(partition);
  await queue.pass(600);
  expect([jobs.length, queue.available.flat().length]).toEqual([1, 2]);
});

test("an idle worker with enough slots waits at all leaders at once", async () => {
  const queue = new FakeQueue(3);
  const { jobs, handler } = slowJobs();
  await queue.worker(handler, { concurrency: 9 });
  await queue.pass(2_000);
  expect(queue.fetches.length).toBeLessThanOrEqual(20);
  queue.add(1, 20);
  await queue.pass(0);
  expect(jobs.length).toBeGreaterThanOrEqual(7);
  await queue.pass(600);
  expect([jobs.length, queue.available[1]!.length]).toEqual([9, 11]);
});

test("a backlog neither waits for the empty leaders nor starves them", async () => {
  const queue = new FakeQueue(3);
  const { jobs, handler } = slowJobs();
  queue.add(0, 100);
  await queue.worker(handler);
  queue.add(2);
  for (let i = 0; i < 30; i++) {
    jobs.at(-1)!.finish();
    await queue.pass(10);
  }
  expect([jobs.length, queue.available[2]]).toEqual([31, []]);
});

test("a leader that does not answer does not stop the others", async () => {
  const queue = new FakeQueue(2);
  const answer = queue.cluster.on["ShareFetch"]!;
  queue.cluster.on["ShareFetch"] = (request, node) => node === 1 ? new Promise(() => {}) : answer(request, node);
  await queue.worker(() => {});
  queue.add(1);
  await queue.pass(2_300);
  expect(queue.acknowledged).toEqual(["accept 1:0-0"]);
});

test("a worker finds the successor of a silent leader, and closes without waiting for the old one", async () => {
  const queue = new FakeQueue();
  const answer = queue.cluster.on["ShareFetch"]!;
  queue.cluster.on["ShareFetch"] = (request, node) => node === 1 ? new Promise(() => {}) : answer(request, node);
  const worker = await queue.worker(() => {});
  await queue.pass(3_000);
  queue.cluster.partitions[0]!.leader = 2;
  queue.add(0);
  await queue.pass(3_000);
  expect(queue.acknowledged).toEqual(["accept 0:0-0"]);
  expect(await Promise.race([worker.close().then(() => "closed"), queue.pass(600)])).toBe("closed");
});

test("acknowledgements are merged, and travel with the next fetch", async () => {
  const queue = new FakeQueue();
  queue.add(0, 100);
  await queue.worker((job) => Promise.resolve().then(() => job.offset === 70 && job.reject()), { concurrency: 50 });
  expect(queue.acknowledged).toEqual(["accept 0:0-49", "accept 0:50-69", "reject 0:70-70", "accept 0:71-99"]);
  expect(queue.cluster.requestsOf("ShareAcknowledge")).toEqual([]);
});

test("a worker renews the lock of a long job while it waits for more jobs", async () => {
  const queue = new FakeQueue();
  const { jobs, handler } = slowJobs();
  queue.add(0);
  await queue.worker(handler, { concurrency: 2, fetchMaxWaitMs: 60_000 });
  await queue.pass(3 * LOCK_MS);
  jobs[0]!.finish();
  await queue.pass(LOCK_MS / 8 + 10);
  expect([...new Set(queue.acknowledged)]).toEqual(["renew 0:0-0", "accept 0:0-0"]);
  expect([jobs[0]!.signal.aborted, queue.errors]).toEqual([false, []]);
});

for (const [name, version, error] of [["has no renewals", 1, "NONE"], ["refuses renewals", 2, "INVALID_RECORD_STATE"]] as const) {
  test(`if the broker ${name}, the signal is aborted when the lock expires`, async () => {
    const queue = new FakeQueue(1, version);
    const { jobs, handler } = slowJobs();
    queue.add(0);
    queue.acknowledgeError = error;
    await queue.worker(handler);
    await queue.pass(LOCK_MS - 200);
    expect([jobs[0]!.signal.aborted, queue.errors.length, queue.fetches[0]!.shareAcquireMode]).toEqual([
      false,
      2 * (version - 1),
      version - 1,
    ]);
    await queue.pass(400);
    expect(jobs[0]!.signal.reason.message).toContain("expired after 3000 ms");
    jobs[0]!.finish();
    await queue.pass(0);
    expect(queue.acknowledged).not.toContain("accept 0:0-0");
    expect(queue.errors.at(-1)).toMatchObject({ error: { error: "INVALID_RECORD_STATE" }, job: { offset: 0 } });
  });
}

const LOSSES: Record<string, (queue: FakeQueue) => unknown> = {
  "a lost session": (queue) => queue.sessions.clear(),
  "a new leader": (queue) => queue.cluster.partitions[0]!.leader = 2,
};
for (const [name, cause] of Object.entries(LOSSES)) {
  test(`after ${name}, the running job is aborted and the worker continues`, async () => {
    const queue = new FakeQueue();
    const { jobs, handler } = slowJobs();
    queue.add(0);
    await queue.worker(handler, { concurrency: 2 });
    cause(queue);
    await queue.pass(200);
    queue.add(0);
    await queue.pass(200);
    expect(jobs.map(({ signal }) => signal.aborted)).toEqual([true, false]);
  });
}

test("close() waits for the handlers, also for one whose job arrives meanwhile, and then closes the session", async () => {
  const queue = new FakeQueue();
  const { jobs, handler } = slowJobs();
  const worker = await queue.worker(handler);
  const closed = worker.close();
  queue.add(0, 2);
  await queue.pass(100);
  jobs[0]!.finish();
  await Promise.all([closed, queue.pass(10)]);
  expect([queue.acknowledged, queue.available, queue.sessions.size]).toEqual([["accept 0:0-0"], [[1]], 0]);
  expect(queue.cluster.requestsOf("ShareGroupHeartbeat").at(-1)!.draft).toMatchObject({ memberEpoch: -1 });
});

test("close() aborts a handler after closeTimeoutMs", async () => {
  const queue = new FakeQueue();
  const { jobs, handler } = slowJobs();
  queue.add(0);
  const worker = await queue.worker(handler, { closeTimeoutMs: 300 });
  await Promise.all([worker.close(), queue.pass(350)]);
  expect([jobs[0]!.signal.aborted, queue.acknowledged, queue.sessions.size]).toEqual([true, [], 0]);
});

test("a member joins again after the group has removed it, and reports a refusal", async () => {
  const queue = new FakeQueue();
  await queue.worker(() => {});
  const answer = queue.cluster.on["ShareGroupHeartbeat"]!;
  const errors = ["NOT_COORDINATOR", "UNKNOWN_MEMBER_ID", "GROUP_MAX_SIZE_REACHED"] as const;
  let sent = 0;
  queue.cluster.on["ShareGroupHeartbeat"] = (request, node) => sent < 3 ? { errorCode: errorCode(errors[sent++]!) } : answer(request, node);
  await queue.pass(5_200);
  const epochs = queue.cluster.requestsOf<ShareGroupHeartbeatRequest>("ShareGroupHeartbeat").map(({ draft }) => draft.memberEpoch);
  expect([epochs, queue.cluster.coordinatorsForgotten]).toEqual([[0, 1, 1, 0, 0], ["g"]]);
  expect(queue.errors).toMatchObject([{ error: { error: "GROUP_MAX_SIZE_REACHED" } }]);
});

test("start() throws if the group refuses the worker", async () => {
  const queue = new FakeQueue();
  queue.cluster.on["ShareGroupHeartbeat"] = () => ({ errorCode: errorCode("GROUP_AUTHORIZATION_FAILED") });
  expect(await queue.worker(() => {}).catch((error) => error)).toMatchObject({ error: "GROUP_AUTHORIZATION_FAILED" });
});

test("acknowledge() says whether the broker may have stored the outcome", async () => {
  const queue = new FakeQueue();
  const consumer = queue.consumer();
  queue.add(0, 3);
  const [refused, unanswered, unsent] = await polled(queue, consumer);
  const errorOf = async (record: typeof refused) =>
    (await Promise.all([consumer.acknowledge(record!).catch((error) => error), queue.pass(0)]))[0];
  queue.acknowledgeError = "INVALID_RECORD_STATE";
  expect(await errorOf(refused)).toMatchObject({ error: "INVALID_RECORD_STATE", isOutcomeUnknown: false });
  queue.cluster.on["ShareAcknowledge"] = () => Promise.reject(new KafkaError("NETWORK_EXCEPTION", "Closed", { isOutcomeUnknown: true }));
  expect(await errorOf(unanswered)).toMatchObject({ error: "NETWORK_EXCEPTION", isOutcomeUnknown: true, retriable: false });
  expect(await errorOf(unsent)).toMatchObject({ error: "INVALID_RECORD_STATE", isOutcomeUnknown: false });
});

test("a consumer does not fetch ahead, and releases a record that arrives after its last poll", async () => {
  const queue = new FakeQueue();
  const consumer = queue.consumer();
  queue.add(0);
  const records = await polled(queue, consumer);
  expect([records.length, queue.fetches.length]).toEqual([1, 1]);
  await Promise.all([consumer.acknowledge(records[0]!), queue.pass(0)]);
  await Promise.all([consumer.poll(10), queue.pass(50)]);
  queue.add(0);
  await queue.pass(LOCK_MS / 2 + 200);
  expect(queue.acknowledged).toEqual(["accept 0:0-0", "release 0:1-1"]);
});

test("readAcquired() returns only acquired records, reports the other offsets as gaps, and releases unreadable ones", async () => {
  const batch = (baseOffset: number) => encodeBatch({ baseOffset, records: Array(3).fill({ key: null, value: null, timestamp: 0 }) });
  const acquiredRecords = [{ firstOffset: 1, lastOffset: 1, deliveryCount: 2 }, { firstOffset: 4, lastOffset: 1e9, deliveryCount: 1 }];
  const read = async (...batches: Uint8Array[]) => {
    const { records, others, errors } = await readAcquired(io, soon(), { topic: "t", partition: 0 }, {
      records: Buffer.concat(batches),
      acquiredRecords,
    });
    return [
      records.map(({ offset, deliveryCount }) => `${offset}:${deliveryCount}`).join(),
      others.map((range) => Object.values(range).join(" ")),
      errors.length,
    ];
  };
  expect(await read(batch(0), batch(10))).toEqual(["1:2,10:1,11:1,12:1", ["4 9 gap", "13 1000000000 gap"], 0]);
  expect(await read(batch(0), batch(10).subarray(0, 65))).toEqual(["1:2", ["4 1000000000 release"], 0]);
  expect(await read(batch(0), batch(10).fill(9, 65))).toEqual(["1:2", ["4 1000000000 release"], 1]);
});

test("options that would have no effect are refused with advice", async () => {
  const options = { bootstrapServers: "127.0.0.1:1", groupId: "g" };
  await expect(ShareConsumer.connect({ ...options, autoOffsetReset: "earliest" } as never)).rejects.toThrow('"share.auto.offset.reset"');
  await expect(Worker.start({ ...options, topic: "t" } as never, () => {})).rejects.toThrow('did you mean "topics"');
  await expect(Worker.start({ ...options, topics: [] }, () => {})).rejects.toThrow("at least one topic");
  await expect(Worker.start({ ...options, topics: ["t"], concurrency: 0 }, () => {})).rejects.toThrow('"concurrency" is 0');
  await expect(Worker.start({ ...options, topics: ["t"] }, undefined as never)).rejects.toThrow('"handler" is missing');
});
