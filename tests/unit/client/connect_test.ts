/** `Producer`, `Consumer` and `Admin` as exported by the package, against an embedded broker. */
import { expect, test } from "bun:test";
import { Admin, Broker, Consumer, KafkaError, Producer } from "../../../mod.ts";

test("Producer, Consumer and Admin connect to a broker and work together", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders"] });
  const options = { bootstrapServers: broker.bootstrapServers };
  await using producer: Producer = await Producer.connect(options);
  await using consumer: Consumer = await Consumer.connect({ ...options, groupId: "g", autoOffsetReset: "earliest" });
  await using admin: Admin = await Admin.connect(options);
  const sent = await producer.sendAll(["one", "two"].map((value) => ({ topic: "orders", value })));
  expect(sent.map(({ offset }) => offset)).toEqual([0, 1]);
  consumer.subscribe(["orders"]);
  const seen: string[] = [];
  for await (const { value } of consumer) {
    seen.push(new TextDecoder().decode(value!));
    if (seen.length === 2) break;
  }
  expect(seen).toEqual(["one", "two"]);
  await consumer.commit();
  expect(await admin.listGroupOffsets("g")).toMatchObject([{ topic: "orders", partition: 0, offset: 2 }]);
});

test("connect() rejects invalid options and names them", async () => {
  const bootstrapServers = "127.0.0.1:1";
  const errorFor = async (options: Parameters<typeof Producer.connect>[0]) => {
    const error = await Producer.connect(options).catch((error: unknown) => error);
    return error instanceof KafkaError && error.error === "INVALID_CONFIG" ? error.message : error;
  };
  expect(await errorFor({ bootstrapServers, acks: 2 as never })).toBe('Cannot use the options: "acks" is 2, expected one of all, 1, 0');
  expect(await errorFor({ bootstrapServers, acks: 1, idempotent: true })).toContain('"idempotent" needs "acks" to be "all"');
  expect(await errorFor({ bootstrapServers, compression: "brotli" as never })).toContain("expected one of none, gzip, snappy, lz4, zstd");
  expect(await errorFor({ bootstrapServers, inFlightMax: 6 })).toContain('"inFlightMax" is 6');
  expect(await errorFor({ bootstrapServers, lingerMs: -1 })).toContain('"lingerMs" is -1');
  expect(await errorFor({ brokers: [bootstrapServers] } as never)).toContain('did you mean "bootstrapServers"?');
});

test("a consumer rejects arguments that JavaScript programs may pass by mistake", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: ["orders"] });
  await using consumer = await Consumer.connect({ bootstrapServers: broker.bootstrapServers, groupId: "g" });
  for (const topics of ["orders", { topics: ["orders"] }]) {
    expect(() => consumer.subscribe(topics as never)).toThrow("expected a list of topics or a regular expression");
  }
  const partition = { topic: "orders", partition: 0 };
  consumer.assign([partition]);
  await expect(consumer.poll(undefined as never)).rejects.toThrow(
    'Cannot call consumer.poll(): "waitMs" is missing, expected a number of milliseconds',
  );
  expect(await consumer.poll(0)).toEqual([]);
  await expect(consumer.seek(partition, "3" as never)).rejects.toThrow('"position" is "3", expected an offset as a number');
});
