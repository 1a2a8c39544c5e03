/** Checks that a Produce request with acks=0 never gets a response. The client would mistake it for the response to another request. */
import { expect, test } from "bun:test";
import { produce } from "../../../lib/broker/handlers/produce.ts";
import { Overloaded } from "../../../lib/io/mod.ts";
import { encodeRequest, Produce, Writer, ZERO_UUID } from "../../../lib/protocol/mod.ts";
import { batch } from "../../support/replication/partition_setup.ts";
import { openPort } from "../../support/broker/harness.ts";

test.each([
  ["transactional records have no transactional id", produce],
  ["the handler fails", { ...produce, handle: () => Promise.reject(new Overloaded("test", 1)) }],
])("acks=0 closes the connection without a response if %s", async (_name, handler) => {
  await using port = await openPort([handler]);
  const client = await port.connect();
  const records = batch(1, { transactional: true, producerId: 1, producerEpoch: 0, baseSequence: 0 });
  const topicData = [{ name: "orders", topicId: ZERO_UUID, partitionData: [{ index: 0, records }] }];
  const header = { apiVersion: 9, correlationId: 1, clientId: null };
  client.send(...encodeRequest(Produce, header, { acks: 0, timeoutMs: 1_000, topicData }, new Writer()));
  expect(await client.receive(1)).toEqual([]);
});
