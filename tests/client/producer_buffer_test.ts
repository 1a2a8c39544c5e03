/** Records that wait for space in the producer's buffer while other records fail. */
import { expect, test } from "bun:test";
import { openProducer } from "../../lib/client/mod.ts";
import { Broker } from "../../mod.ts";
import { io } from "./setup.ts";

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
