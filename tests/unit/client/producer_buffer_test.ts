/** Records that wait for space in the producer's buffer while other records fail. */
import { expect, test } from "bun:test";
import { KafkaError, openProducer } from "../../../lib/client/mod.ts";
import { Broker } from "../../../mod.ts";
import { io } from "../../support/client/setup.ts";

test("a record that fails when the metadata arrives does not let blocked records overtake earlier ones", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: [{ name: "t", partitions: 1 }] });
  await using producer = openProducer(io, { bootstrapServers: broker.bootstrapServers, bufferBytes: 10 });
  const [invalid, first, second] = await Promise.allSettled([
    producer.send({ topic: "t", partition: 9, value: "invalid" }),
    producer.send({ topic: "t", value: "first" }),
    producer.send({ topic: "t", value: "second" }),
  ]);
  expect(invalid.status).toBe("rejected");
  expect([first, second]).toMatchObject([{ value: { offset: 0 } }, { value: { offset: 1 } }]);
});

test("many blocked records that fail in a row all get their error", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: [{ name: "t", partitions: 1 }] });
  const refusal = new KafkaError("INVALID_RECORD", "Cannot choose a partition");
  const partitioner = () => {
    throw refusal;
  };
  await using producer = openProducer(io, { bootstrapServers: broker.bootstrapServers, bufferBytes: 1, partitioner });
  const first = producer.send({ topic: "t", partition: 0, value: "fills the buffer" });
  const count = 30_000;
  let refused = 0;
  for (let i = 0; i < count; i++) producer.send({ topic: "t", value: "v" }).catch((error) => error === refusal && refused++);
  await first;
  await producer.flush();
  expect(refused).toBe(count);
});

test("flush() does not wait for lingerMs while records wait for space in the buffer", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: [{ name: "t", partitions: 1 }] });
  const options = { bufferBytes: 1, lingerMs: 11_000, deliveryTimeoutMs: 10_000 };
  await using producer = openProducer(io, { bootstrapServers: broker.bootstrapServers, ...options });
  const sent = Promise.allSettled(["a", "b", "c"].map((value) => producer.send({ topic: "t", value })));
  await producer.flush();
  expect(await sent).toMatchObject([0, 1, 2].map((offset) => ({ value: { offset } })));
});

test("sendAll() does not wait for lingerMs while it waits for space in the buffer", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: [{ name: "t", partitions: 1 }] });
  const options = { bufferBytes: 1, lingerMs: 11_000, deliveryTimeoutMs: 10_000 };
  await using producer = openProducer(io, { bootstrapServers: broker.bootstrapServers, ...options });
  const sent = await producer.sendAll(["a", "b", "c"].map((value) => ({ topic: "t", value })));
  expect(sent).toMatchObject([0, 1, 2].map((offset) => ({ offset })));
});
