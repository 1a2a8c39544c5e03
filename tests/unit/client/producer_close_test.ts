/** Tests what a producer delivers when it closes. */
import { expect, test } from "bun:test";
import { openProducer } from "../../../lib/client/mod.ts";
import { Broker } from "../../../mod.ts";
import { io } from "../../support/client/setup.ts";

test("with acks 0, close() waits until the broker has read all records", async () => {
  await using broker = await Broker.start({ storage: "memory", topics: [{ name: "t", partitions: 1 }] });
  const producer = openProducer(io, { bootstrapServers: broker.bootstrapServers, acks: 0 });
  // More than the buffers of the socket hold.
  await producer.sendAll(Array.from({ length: 200 }, () => ({ topic: "t", value: new Uint8Array(100_000) })));
  await producer.close();
  const [last] = await broker.produce("t", ["last"]);
  expect(last!.offset).toBe(200);
});
