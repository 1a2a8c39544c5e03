/** Tests produce and fetch with real sockets and the real storage on an in-memory disk. */
import { expect, test } from "bun:test";
import { Traffic } from "../../../../lib/broker/traffic.ts";
import { FetchBudget } from "../../../../lib/broker/fetch/fetch_budget.ts";
import { DelayedFetches } from "../../../../lib/broker/fetch/delayed_fetches.ts";
import { FetchSessions } from "../../../../lib/broker/fetch/fetch_session.ts";
import { HANDLERS, KafkaServer, type Services } from "../../../../lib/broker/mod.ts";
import { NodeSettings, resolveTopicConfig } from "../../../../lib/config/mod.ts";
import { createMemoryIo, type MemoryIo } from "../../../../lib/io/memory/mod.ts";
import { MemoryBudget } from "../../../../lib/io/mod.ts";
import {
  decodeResponse,
  type Draft,
  encodeRequest,
  errorName,
  Fetch,
  FetchRequest,
  type FetchResponse,
  ListOffsets,
  ListOffsetsRequest,
  type ListOffsetsResponse,
  Produce,
  ProduceRequest,
  type ProduceResponse,
  Writer,
  ZERO_UUID,
} from "../../../../lib/protocol/mod.ts";
import { forEachBatch, readBatchHeader } from "../../../../lib/protocol/records/mod.ts";
import { ReplicaSet } from "../../../../lib/replication/mod.ts";
import { MEMORY_STORAGE_SETTINGS, openStorage } from "../../../../lib/storage/mod.ts";
import { metadataDelta, metadataImage, topicId, topicImage } from "../../replication/metadata.ts";
import { batch, NODE } from "../../../support/replication/partition_setup.ts";
import { RawClient } from "../../../support/broker/harness.ts";
import { BROKER } from "./broker_setup.ts";
import { NO_QUOTAS } from "../../../support/no_quotas.ts";
import { NO_ACLS } from "../../../support/no_acls.ts";

const ORDERS = topicImage("orders", 1, 4);

class DataPort implements AsyncDisposable {
  static async open(disk?: MemoryIo): Promise<DataPort> {
    const io = disk ?? createMemoryIo({
      onFatal: (_code, why) => {
        throw new Error(why);
      },
    });
    const config = new NodeSettings();
    const storage = await openStorage(io, { ...MEMORY_STORAGE_SETTINGS, nodeId: NODE }, "/data");
    const image = metadataImage([ORDERS], [BROKER]);
    const partitions = new ReplicaSet({
      io,
      nodeId: NODE,
      storage,
      settingsOf: (topic) => resolveTopicConfig(topic.configs, config.values),
    });
    partitions.start(image);
    const services = {
      io,
      nodeId: NODE,
      settings: config.values,
      config,
      controller: { image, current: async () => true },
      quotas: NO_QUOTAS,
      partitions,
      storage,
      authorizer: NO_ACLS,
      fetchSessions: new FetchSessions(io.clock, io.random("fetch.session")),
      traffic: new Traffic(),
      recordCheck: { appliesTo: () => false },
      memory: new MemoryBudget(Infinity, io.deadlines),
      fetchBudget: new FetchBudget(io.deadlines),
      delayedFetches: new DelayedFetches(io.deadlines),
    } as unknown as Services;
    const server = new KafkaServer(services, HANDLERS);
    const { port } = await server.listen("PLAINTEXT", { host: "127.0.0.1", port: 0 }, io.deadlines.in("test", 10_000));
    return new DataPort(io, services, partitions, server, port);
  }

  private constructor(
    readonly io: MemoryIo,
    readonly services: Services,
    readonly replicaSet: ReplicaSet,
    readonly server: KafkaServer,
    readonly port: number,
  ) {}

  async [Symbol.asyncDispose](): Promise<void> {
    await this.server.stop(this.io.deadlines.in("test", 0));
    await this.replicaSet.close();
    await this.services.storage.close(this.io.deadlines.in("test", 10_000));
  }

  async client(): Promise<Client> {
    return new Client(await RawClient.connect(this.io, this.port));
  }
}

class Client {
  readonly raw: RawClient;
  #correlationId = 0;

  constructor(raw: RawClient) {
    this.raw = raw;
  }

  async produce(request: Draft<typeof ProduceRequest>, version = 9): Promise<ProduceResponse> {
    const id = this.#correlationId++;
    this.raw.send(...encodeRequest(Produce, { apiVersion: version, correlationId: id, clientId: "test" }, request, new Writer()));
    return decodeResponse(Produce, version, id, (await this.raw.receive(id + 1))[id]!);
  }

  async fetch(request: Draft<typeof FetchRequest>, version = 12): Promise<FetchResponse> {
    const id = this.#correlationId++;
    this.raw.send(...encodeRequest(Fetch, { apiVersion: version, correlationId: id, clientId: "test" }, request, new Writer()));
    return decodeResponse(Fetch, version, id, (await this.raw.receive(id + 1))[id]!);
  }

  async listOffsets(request: Draft<typeof ListOffsetsRequest>): Promise<ListOffsetsResponse> {
    const id = this.#correlationId++;
    this.raw.send(...encodeRequest(ListOffsets, { apiVersion: 7, correlationId: id, clientId: "test" }, request, new Writer()));
    return decodeResponse(ListOffsets, 7, id, (await this.raw.receive(id + 1))[id]!);
  }
}

function produceOf(partition: number, records: Uint8Array, acks = -1): Draft<typeof ProduceRequest> {
  return {
    transactionalId: null,
    acks,
    timeoutMs: 10_000,
    topicData: [{ name: "orders", topicId: topicId(1), partitionData: [{ index: partition, records }] }],
  };
}

function fetchOf(partition: number, fetchOffset: number, more: Partial<Draft<typeof FetchRequest>> = {}): Draft<typeof FetchRequest> {
  return {
    maxWaitMs: 10_000,
    minBytes: 1,
    maxBytes: 50_000_000,
    topics: [{ topic: "orders", topicId: topicId(1), partitions: [{ partition, fetchOffset, partitionMaxBytes: 1_000_000 }] }],
    ...more,
  };
}

function rowOf(response: FetchResponse) {
  const row = response.responses[0]!.partitions[0]!;
  const records = row.records as Uint8Array;
  const baseOffsets: number[] = [];
  forEachBatch(records, (at) => baseOffsets.push(readBatchHeader(records, at).baseOffset));
  return { error: errorName(row.errorCode), highWatermark: row.highWatermark, records, baseOffsets };
}

test("fetches exactly the produced bytes except base offset and leader epoch, in every version", async () => {
  await using port = await DataPort.open();
  const client = await port.client();
  const sent = batch(3);
  for (let version = Produce.minVersion; version <= Produce.maxVersion; version++) {
    const row = (await client.produce(produceOf(0, sent.slice()), version)).responses[0]!.partitionResponses[0]!;
    expect([row.errorCode, row.baseOffset]).toEqual([0, (version - Produce.minVersion) * 3]);
  }
  for (let version = Fetch.minVersion; version <= Fetch.maxVersion; version++) {
    const { error, highWatermark, records } = rowOf(await client.fetch(fetchOf(0, 7), version));
    expect([error, highWatermark, readBatchHeader(records).baseOffset]).toEqual(["NONE", 33, 6]);
    const first = records.slice(16, sent.byteLength);
    expect(first).toEqual(sent.slice(16));
  }
});

test("a waiting fetch returns the next record that another connection produces", async () => {
  await using port = await DataPort.open();
  const [reader, writer] = [await port.client(), await port.client()];
  const parked = reader.fetch(fetchOf(1, 0, { maxWaitMs: 60_000 }));
  await writer.produce(produceOf(1, batch(2)));
  expect(rowOf(await parked)).toMatchObject({ error: "NONE", highWatermark: 2, baseOffsets: [0] });
});

test("pipelined produce requests are appended in order", async () => {
  await using port = await DataPort.open();
  const client = await port.client();
  const replies = await Promise.all(Array.from({ length: 50 }, () => client.produce(produceOf(2, batch(1)))));
  expect(replies.map(({ responses }) => responses[0]!.partitionResponses[0]!.baseOffset)).toEqual(
    Array.from({ length: 50 }, (_, at) => at),
  );
  const { baseOffsets } = rowOf(await client.fetch(fetchOf(2, 0)));
  expect(baseOffsets).toEqual(Array.from({ length: 50 }, (_, at) => at));
});

test("produce with acks=0 has no response, and an error closes the connection", async () => {
  await using port = await DataPort.open();
  const client = await port.client();
  client.raw.send(
    ...encodeRequest(Produce, { apiVersion: 9, correlationId: 90, clientId: "test" }, produceOf(0, batch(1), 0), new Writer()),
  );
  expect(rowOf(await client.fetch(fetchOf(0, 0))).baseOffsets).toEqual([0]);
  client.raw.send(
    ...encodeRequest(Produce, { apiVersion: 9, correlationId: 91, clientId: "test" }, produceOf(9, batch(1), 0), new Writer()),
  );
  await client.raw.closed();
});

test("a repeated batch is written only once, also after a restart", async () => {
  const numbered = (baseSequence: number) => batch(2, { producerId: 5, producerEpoch: 0, baseSequence });
  const baseOffset = async (client: Client, sequence: number) => {
    const { errorCode, baseOffset } = (await client.produce(produceOf(0, numbered(sequence)))).responses[0]!.partitionResponses[0]!;
    return [errorName(errorCode) as string, baseOffset];
  };
  let disk: MemoryIo;
  {
    await using port = await DataPort.open();
    disk = port.io;
    const client = await port.client();
    expect(await baseOffset(client, 0)).toEqual(["NONE", 0]);
    expect(await baseOffset(client, 2)).toEqual(["NONE", 2]);
    expect(await baseOffset(client, 0)).toEqual(["NONE", 0]);
    expect(await baseOffset(client, 6)).toEqual(["OUT_OF_ORDER_SEQUENCE_NUMBER", -1]);
  }
  await using port = await DataPort.open(disk);
  const client = await port.client();
  expect(await baseOffset(client, 2)).toEqual(["NONE", 2]);
  expect(await baseOffset(client, 4)).toEqual(["NONE", 4]);
  // The first two batches are in the segment file, the third is still in memory.
  expect(rowOf(await client.fetch(fetchOf(0, 0))).baseOffsets).toEqual([0, 2]);
  expect(rowOf(await client.fetch(fetchOf(0, 4))).baseOffsets).toEqual([4]);
});

test("an old batch that is repeated after a change of the leader is acknowledged, and not written again", async () => {
  await using port = await DataPort.open();
  const client = await port.client();
  const send = async (baseSequence: number) => {
    const records = batch(1, { producerId: 5, producerEpoch: 0, baseSequence });
    return errorName((await client.produce(produceOf(0, records))).responses[0]!.partitionResponses[0]!.errorCode) as string;
  };
  for (let sequence = 0; sequence < 8; sequence++) expect(await send(sequence)).toBe("NONE");
  expect(await send(1)).toBe("DUPLICATE_SEQUENCE_NUMBER");
  expect(rowOf(await client.fetch(fetchOf(0, 0))).highWatermark).toBe(8);
});

test("ListOffsets finds offsets by timestamp and by special timestamps", async () => {
  await using port = await DataPort.open();
  const client = await port.client();
  for (const timestamp of [1_000, 3_000, 2_000]) await client.produce(produceOf(3, batch(2, {}, timestamp)));
  const offsetOf = async (timestamp: number) => {
    const { topics } = await client.listOffsets({
      replicaId: -1,
      isolationLevel: 0,
      topics: [{ name: "orders", partitions: [{ partitionIndex: 3, timestamp }] }],
    });
    const { offset, timestamp: at } = topics[0]!.partitions[0]!;
    return [offset, at];
  };
  expect(await offsetOf(-1)).toEqual([6, -1]);
  expect(await offsetOf(-2)).toEqual([0, -1]);
  expect(await offsetOf(-3)).toEqual([2, 3_000]);
  expect(await offsetOf(2_000)).toEqual([2, 3_000]);
  expect(await offsetOf(5_000)).toEqual([-1, -1]);
});

test("fetches of any size return every record once, from any start offset", async () => {
  await using port = await DataPort.open();
  const client = await port.client();
  let end = 0;
  for (let at = 0; at < 40; at++) {
    const count = 1 + at % 7;
    await client.produce(produceOf(0, batch(count)));
    end += count;
  }
  for (const partitionMaxBytes of [1, 300, 2_000, 1_000_000]) {
    for (const from of [0, 5, end - 1]) {
      const offsets: number[] = [];
      let next = from;
      while (next < end) {
        const response = await client.fetch(
          fetchOf(0, next, {
            topics: [{ topic: "orders", topicId: ZERO_UUID, partitions: [{ partition: 0, fetchOffset: next, partitionMaxBytes }] }],
          }),
        );
        const { records } = rowOf(response);
        expect(records.byteLength).toBeGreaterThan(0);
        forEachBatch(records, (at) => {
          const { baseOffset, lastOffsetDelta } = readBatchHeader(records, at);
          for (let offset = Math.max(next, baseOffset); offset <= baseOffset + lastOffsetDelta; offset++) offsets.push(offset);
          next = baseOffset + lastOffsetDelta + 1;
        });
      }
      expect(offsets).toEqual(Array.from({ length: end - from }, (_, at) => from + at));
    }
  }
  expect(port.services.fetchBudget.usedBytes).toBe(0);
});

test("deleting a topic ends its waiting fetches and deletes its logs", async () => {
  await using port = await DataPort.open();
  const client = await port.client();
  await client.produce(produceOf(0, batch(1)));
  const parked = client.fetch(fetchOf(0, 1, { maxWaitMs: 60_000 }));
  const other = await port.client();
  while ([...port.replicaSet.all()].every(({ watcherCount }) => watcherCount === 0)) await other.fetch(fetchOf(1, 0, { maxWaitMs: 0 }));
  port.replicaSet.apply(metadataDelta({ topicsDeleted: [ORDERS] }), metadataImage([]));
  expect(rowOf(await parked).error).toBe("NOT_LEADER_OR_FOLLOWER");
  expect([...port.services.storage.logs()]).toEqual([]);
});
