/** Scenarios of transactions for any cluster: the producer, offsets inside transactions, and the admin calls. */
import { expect } from "bun:test";
import { KafkaError, openAdmin, openConsumer, openProducer } from "../../../../lib/client/mod.ts";
import type { AdminApi, ConsumerApi, ConsumerOptions, ProducerApi, ProducerOptions } from "../../../../lib/client/mod.ts";
import { committedValues, eventually, fresh, io, type Scenarios, soon, topicFor, valueOf } from "./support.ts";

interface Tools {
  readonly admin: AdminApi;
  /** Opens a producer with transactions. */
  producer(transactionalId: string, options?: Partial<ProducerOptions>): ProducerApi;
  consumer(options: Partial<ConsumerOptions>): ConsumerApi;
  /** Returns the values of all records that a `read_committed` consumer gets, sorted. */
  committed(topic: string, partitions?: number): Promise<readonly string[]>;
}

const scenario = (steps: (tools: Tools) => Promise<void>) => async (bootstrap: string) => {
  const opened: (ProducerApi | ConsumerApi)[] = [];
  const keep = <Client extends ProducerApi | ConsumerApi>(client: Client): Client => {
    opened.push(client);
    return client;
  };
  await using admin = openAdmin(io, { bootstrapServers: bootstrap });
  const consumer = (options: Partial<ConsumerOptions>) =>
    keep(openConsumer(io, { bootstrapServers: bootstrap, isolation: "read_committed", autoOffsetReset: "earliest", ...options }));
  const committed = (topic: string, partitions = 1) => committedValues(bootstrap, topic, partitions);
  const producer = (transactionalId: string, options: Partial<ProducerOptions> = {}) =>
    keep(openProducer(io, { bootstrapServers: bootstrap, transactionalId, ...options }));
  await steps({ admin, producer, consumer, committed });
  await Promise.all(opened.map((client) => client.close()));
};

const failure = async (work: Promise<unknown>): Promise<KafkaError> => {
  const error = await work.then(() => null, (error: unknown) => error);
  if (!(error instanceof KafkaError)) throw new Error(`Expected a KafkaError, got ${String(error)}`);
  return error;
};

export const scenarios: Scenarios = {
  "records of a transaction appear together, those of an aborted one never": scenario(async ({ admin, producer, committed }) => {
    const { name: topic } = await topicFor(admin, "transactions", 3);
    const writer = producer(fresh("writer"));
    for (let i = 0; i < 6; i++) {
      const writing = writer.transaction(async (transaction) => {
        void transaction.sendAll([0, 1, 2].map((partition) => ({ topic, partition, value: `${i}-${partition}` })));
        if (i % 2 === 1) throw new RangeError("odd");
      });
      if (i % 2 === 1) await expect(writing).rejects.toThrow("odd");
      else await writing;
    }
    expect(await committed(topic, 3)).toEqual([0, 2, 4].flatMap((i) => [0, 1, 2].map((partition) => `${i}-${partition}`)));
  }),

  "a record that cannot be written aborts the whole transaction, and the next one succeeds": scenario(
    async ({ admin, producer, committed }) => {
      const { name: topic } = await topicFor(admin, "narrow", 1, { "max.message.bytes": "1500" });
      const writer = producer(fresh("writer"));
      const error = await failure(writer.transaction(async (transaction) => {
        await transaction.send({ topic, value: "small" });
        void transaction.send({ topic, value: "x".repeat(3_000) });
      }));
      expect(error).toMatchObject({ error: "MESSAGE_TOO_LARGE", isFenced: false });
      await writer.transaction((transaction) => transaction.send({ topic, value: "after" }));
      expect(await committed(topic)).toEqual(["after"]);
    },
  ),

  "a new producer with the same id aborts the transaction of the old one and fences it": scenario(
    async ({ admin, producer, committed }) => {
      const { name: topic } = await topicFor(admin, "fenced");
      const id = fresh("writer");
      const [old, next] = [producer(id), producer(id)];
      const error = await failure(old.transaction(async (transaction) => {
        await transaction.send({ topic, value: "old" });
        await next.transaction((transaction) => transaction.send({ topic, value: "next" }));
        await transaction.send({ topic, value: "old again" });
      }));
      expect(error).toMatchObject({ error: "PRODUCER_FENCED", isFenced: true, retriable: false, isOutcomeUnknown: false });
      expect(await failure(old.transaction(() => {}))).toMatchObject({ isFenced: true });
      expect(await committed(topic)).toEqual(["next"]);
    },
  ),

  "offsets are committed with the records, or not at all": scenario(async ({ admin, producer, consumer }) => {
    const { name: topic } = await topicFor(admin, "source");
    const groupId = fresh("group");
    const writer = producer(fresh("writer"));
    await writer.transaction((transaction) => transaction.sendAll(["a", "b", "c"].map((value) => ({ topic, value }))));
    const reader = consumer({ groupId, autoCommitIntervalMs: null });
    reader.subscribe([topic]);
    let read = 0;
    for (const deadline = soon(); read < 3; read += (await reader.poll(100)).length) expect(io.clock.mono()).toBeLessThan(deadline.at);
    const offsets = async () => (await admin.listGroupOffsets(groupId)).map(({ offset }) => offset);
    await expect(writer.transaction(async (transaction) => {
      await transaction.commitOffsets(reader);
      throw new RangeError("no");
    })).rejects.toThrow("no");
    expect(await offsets()).toEqual([]);
    await writer.transaction((transaction) => transaction.commitOffsets(reader));
    // The position is 3, or 4 if the reader has already passed the transaction's marker.
    await eventually(offsets, (found) => found.length === 1 && found[0]! >= 3);
    const stranger = { groupId, memberId: "stranger", generation: 1 };
    const error = await failure(
      writer.transaction((transaction) => transaction.commitOffsets(stranger, [{ topic, partition: 0, offset: 1 }])),
    );
    expect(error).toMatchObject({ error: "UNKNOWN_MEMBER_ID" });
    const automatic = consumer({ groupId });
    expect(await failure(writer.transaction((transaction) => transaction.commitOffsets(automatic)))).toMatchObject({
      error: "INVALID_CONFIG",
    });
  }),

  "records are processed exactly once while members join and leave": scenario(async ({ admin, producer, consumer, committed }) => {
    const [{ name: source }, { name: target }] = [await topicFor(admin, "source", 6), await topicFor(admin, "target", 2)];
    const groupId = fresh("group");
    const values = Array.from({ length: 600 }, (_, i) => String(i));
    const writer = producer(fresh("writer"));
    const deadline = soon(60_000);
    let written = 0;
    /** Copies records in transactions until `isDone`. */
    const copy = async (isDone: () => boolean) => {
      const reader = consumer({ groupId, autoCommitIntervalMs: null, assignors: ["cooperative-sticky"], heartbeatIntervalMs: 100 });
      const copier = producer(fresh("copier"));
      reader.subscribe([source]);
      while (!isDone()) {
        expect(io.clock.mono()).toBeLessThan(deadline.at);
        const records = await reader.poll(50);
        if (records.length === 0) continue;
        await copier.transaction(async (transaction) => {
          void transaction.sendAll(records.map(({ value }, i) => ({ topic: target, partition: i % 2, value })));
          await transaction.commitOffsets(reader);
        });
        written += records.length;
      }
      await reader.close();
    };
    const all = copy(() => written >= values.length);
    for (let at = 0; at < values.length; at += 100) {
      const batch = values.slice(at, at + 100).map((value, i) => ({ topic: source, partition: i % 6, value }));
      await writer.transaction((transaction) => transaction.sendAll(batch));
      // Another member joins and takes some of the partitions for a while.
      await copy(() => written >= at + 50);
    }
    await all;
    expect((await committed(target, 2)).toSorted((a, b) => Number(a) - Number(b))).toEqual(values);
  }),

  "open transactions are listed, described and aborted by Admin": scenario(async ({ admin, producer, committed }) => {
    const { name: topic } = await topicFor(admin, "open");
    const id = fresh("writer");
    const writer = producer(id);
    const error = await failure(writer.transaction(async (transaction) => {
      await transaction.send({ topic, value: "never" });
      const description = valueOf((await admin.describeTransactions([id])).get(id));
      expect(description).toMatchObject({
        transactionalId: id,
        state: "Ongoing",
        timeoutMs: 60_000,
        partitions: [{ topic, partition: 0 }],
      });
      expect(await admin.listTransactions({ states: ["Ongoing"] })).toContainEqual(
        { transactionalId: id, producerId: description.producerId, state: "Ongoing", coordinator: description.coordinator },
      );
      // The coordinator knows the transaction, so it does not hang.
      expect(await admin.findHangingTransactions([{ topic, partition: 0 }], { olderThanMs: 0 })).toMatchObject([{ value: [] }]);
      valueOf((await admin.fenceProducers([id])).get(id));
    }));
    expect(error).toMatchObject({ isFenced: true });
    expect(await committed(topic)).toEqual([]);
    expect((await admin.describeTransactions(["nobody"])).get("nobody")).toMatchObject({ error: { error: "TRANSACTIONAL_ID_NOT_FOUND" } });
  }),
};
