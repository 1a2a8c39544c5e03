/** Scenarios for `ShareConsumer`, `Worker` and the calls of `Admin` for share groups, for any cluster. */
import { expect } from "bun:test";
import { Admin, type Job, Producer, ShareConsumer, type ShareRecord, Worker } from "../../../../client.ts";
import { eventually, expectFailure, fresh, io, type Scenarios, soon, topicFor, valueOf } from "./support.ts";

const textOf = ({ value }: ShareRecord): string => new TextDecoder().decode(value!);

/** Creates a topic, and a share group that starts at its first record. */
async function queueFor(bootstrapServers: string, partitions = 1, settings: Readonly<Record<string, string>> = {}) {
  const admin = await Admin.connect({ bootstrapServers });
  const producer = await Producer.connect({ bootstrapServers });
  const { name: topic } = await topicFor(admin, "jobs", partitions);
  const groupId = fresh("workers");
  const resource = { type: "group", name: groupId } as const;
  const changes = Object.entries({ ...settings, "share.auto.offset.reset": "earliest" })
    .map(([name, value]) => ({ name, value, operation: "set" as const }));
  valueOf((await admin.alterConfigs([{ resource, changes }]))[0]);
  await eventually(() => admin.describeConfigs([resource]), ([found]) => JSON.stringify(valueOf(found)).includes('"value":"earliest"'));
  const options = { bootstrapServers, groupId, fetchMaxWaitMs: 50 };
  return {
    ...{ admin, topic, groupId, options },
    send: (values: readonly string[]) => producer.sendAll(values.map((value, i) => ({ topic, value, partition: i % partitions }))),
    async join() {
      const consumer = await ShareConsumer.connect(options);
      consumer.subscribe([topic]);
      return consumer;
    },
    /** Waits until the group has finished all records. */
    drained: () =>
      eventually(() => admin.listShareGroupOffsets(groupId), (rows) => rows.length === partitions && rows.every(({ lag }) => lag === 0)),
    [Symbol.asyncDispose]: async () => void await Promise.all([admin.close(), producer.close()]),
  };
}

async function take(consumer: ShareConsumer, count: number): Promise<readonly ShareRecord[]> {
  const records: ShareRecord[] = [];
  for (const deadline = soon(); records.length < count;) {
    expect(io.clock.mono()).toBeLessThan(deadline.at);
    records.push(...await consumer.poll(1_000, { maxRecords: count - records.length }));
  }
  return records;
}

const summary = (records: readonly ShareRecord[]) => records.map((record) => `${textOf(record)}:${record.deliveryCount}`);

export const scenarios: Scenarios = {
  async "only a released record returns, and a poll acquires no more than maxRecords"(bootstrap) {
    await using queue = await queueFor(bootstrap);
    await queue.send(["a", "b", "c", "d", "e"]);
    await using consumer = await queue.join();
    const [a, b, c] = await take(consumer, 3);
    await using other = await queue.join();
    const rest = await take(other, 2);
    expect(summary([a!, b!, c!, ...rest])).toEqual(["a:1", "b:1", "c:1", "d:1", "e:1"]);
    await consumer.acknowledge(a!, "renew");
    await Promise.all([consumer.acknowledge(c!, "reject"), consumer.acknowledge(b!, "release"), consumer.acknowledge(a!)]);
    await expect(consumer.acknowledge(a!, "release")).rejects.toThrow('already acknowledged with "accept"');
    await expect(consumer.acknowledge(rest[0]!)).rejects.toThrow("poll() of this consumer");
    const again = await take(other, 1);
    expect(summary(again)).toEqual(["b:2"]);
    await Promise.all([...rest, ...again].map((record) => other.acknowledge(record)));
    await queue.drained();
  },

  async "close() sends the waiting acknowledgements, releases the other records and leaves"(bootstrap) {
    await using queue = await queueFor(bootstrap);
    await queue.send(["a", "b"]);
    await using first = await queue.join();
    const [a] = await take(first, 2);
    await Promise.all([first.acknowledge(a!), first.close()]);
    expect(valueOf((await queue.admin.describeGroups([queue.groupId])).get(queue.groupId)).members).toEqual([]);
    await using second = await queue.join();
    expect((await take(second, 1)).map(textOf)).toEqual(["b"]);
  },

  async "transaction markers and aborted records do not hold up the group"(bootstrap) {
    await using queue = await queueFor(bootstrap, 1, { "share.isolation.level": "read_committed" });
    await using producer = await Producer.connect({ bootstrapServers: bootstrap, transactionalId: fresh("jobs"), compression: "gzip" });
    for (const value of ["a", "aborted", "b"]) {
      const done = producer.transaction(async (transaction) => {
        await transaction.send({ topic: queue.topic, value });
        if (value === "aborted") throw new Error("Abort");
      });
      await (value === "aborted" ? expect(done).rejects.toThrow("Abort") : done);
    }
    const seen: string[] = [];
    await using _worker = await Worker.start({ ...queue.options, topics: [queue.topic] }, (job) => seen.push(textOf(job)));
    await queue.drained();
    expect(seen).toEqual(["a", "b"]);
  },

  async "a worker accepts, retries and rejects jobs, within its concurrency"(bootstrap) {
    await using queue = await queueFor(bootstrap, 3, { "share.delivery.count.limit": "3" });
    const plain = Array.from({ length: 50 }, (_, i) => `job ${i}`);
    await queue.send(["flaky", "broken", "invalid", ...plain]);
    const [jobs, failed]: [Job[], Job[]] = [[], []];
    let [running, runningMax] = [0, 0];
    const options = { ...queue.options, topics: [queue.topic], concurrency: 4, onError: (_: unknown, job?: Job) => failed.push(job!) };
    await using _worker = await Worker.start(options, async (job) => {
      jobs.push(job);
      runningMax = Math.max(runningMax, ++running);
      await queue.admin.describeCluster();
      running--;
      if (textOf(job) === "invalid") job.reject();
      if (textOf(job) === "broken" || (textOf(job) === "flaky" && job.deliveryCount === 1)) throw new Error("Failed");
    });
    await queue.drained();
    const failures = ["broken:1", "broken:2", "broken:3", "flaky:1"];
    expect(summary(jobs).sort()).toEqual([...failures, "flaky:2", "invalid:1", ...plain.map((value) => `${value}:1`)].sort());
    expect(summary(failed).sort()).toEqual(failures);
    expect(runningMax).toBeLessThanOrEqual(4);
  },

  async "Admin lists, describes, resets and deletes a share group"(bootstrap) {
    await using queue = await queueFor(bootstrap);
    const { admin, topic, groupId } = queue;
    await queue.send(["a", "b", "c"]);
    await using consumer = await queue.join();
    await consumer.acknowledge((await take(consumer, 1))[0]!);
    expect(await admin.listGroups({ types: ["share"] })).toContainEqual({ groupId, type: "share", protocolType: "share", state: "Stable" });
    expect(valueOf((await admin.describeGroups([groupId])).get(groupId)))
      .toMatchObject({ protocolType: "share", members: [{ clientId: "barnabas", assignment: [{ topic, partition: 0 }] }] });
    // The start offset that Apache Kafka reports can be behind the acknowledgements.
    expect(await eventually(() => admin.listShareGroupOffsets(groupId), ([row]) => row?.lag === 2)).toMatchObject([{
      topic,
      partition: 0,
    }]);
    const reset = () => admin.alterShareGroupOffsets(groupId, [{ topic, partition: 0, offset: 2 }]);
    expectFailure((await reset())[0], "NON_EMPTY_GROUP");
    expectFailure((await admin.deleteShareGroupOffsets(groupId, [topic])).get(topic), "NON_EMPTY_GROUP");
    await consumer.close();
    valueOf((await reset())[0]);
    expect(await admin.listShareGroupOffsets(groupId)).toMatchObject([{ offset: 2 }]);
    valueOf((await admin.deleteShareGroupOffsets(groupId, [topic])).get(topic));
    expect(await admin.listShareGroupOffsets(groupId)).toEqual([]);
    valueOf((await admin.deleteGroups([groupId])).get(groupId));
    expectFailure((await admin.describeGroups([groupId])).get(groupId), "GROUP_ID_NOT_FOUND");
  },
};
