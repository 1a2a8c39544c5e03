import { expect, setDefaultTimeout, test } from "bun:test";
import { BATCH_HEADER_BYTES, patchCrc } from "../../../lib/protocol/records/mod.ts";
import { Producer } from "../../../mod.ts";
import { TestClient } from "../../support/node/client.ts";
import { batchOf, CHECKS_VALUES, createOn, numbered, restOf, send, startNodes, withId } from "../../support/registry/nodes.ts";
import { startRegistry } from "../../support/registry/support.ts";

setDefaultTimeout(60_000);

const PLAIN = Buffer.from("no schema");

/** Id 1 belongs to the values of `orders`, and id 2 to its keys. */
async function startWithOrders(configs: Record<string, string> = CHECKS_VALUES) {
  const started = await startRegistry({ topics: [{ name: "orders", partitions: 1, configs }] });
  const { guid } = await started.rest("POST /subjects/orders-value/versions", numbered(1));
  await started.rest("POST /subjects/orders-key/versions", numbered(2));
  return { ...started, guid: Buffer.from(`01${guid.replaceAll("-", "")}`, "hex") };
}

for (const [part, other, id, otherId] of [["value", "key", 1, 2], ["key", "value", 2, 1]] as const) {
  test(`each ${part} that is not null needs an id of its own subject, with any compression`, async () => {
    await using started = await startWithOrders({ [`confluent.${part}.schema.validation`]: "true" });
    using client = await TestClient.connect(started.broker);
    const contents = [withId(id), null, withId(otherId), withId(99), PLAIN, new Uint8Array(0), withId(id).subarray(0, 4)];
    const records = contents.map((bytes) => ({ [part]: bytes, [other]: PLAIN }));
    for (const [at, compression] of (["none", "gzip", "snappy", "lz4", "zstd"] as const).entries()) {
      expect(await send(client, batchOf(records, { compression }))).toMatchObject({
        error: "INVALID_RECORD",
        errorMessage: expect.stringContaining(`"orders-${part}"`),
        refused: [2, 3, 4, 5, 6],
      });
      expect(await send(client, batchOf(records.slice(0, 2), { compression }))).toMatchObject({ error: "NONE", baseOffset: 2 * at });
    }
  });
}

test("an id in a header takes precedence, and a deleted schema is refused", async () => {
  await using started = await startWithOrders();
  using client = await TestClient.connect(started.broker);
  const batch = batchOf([
    { value: PLAIN, headers: [{ key: "__value_schema_id", value: started.guid }] },
    { value: withId(1), headers: [{ key: "trace", value: null }] },
    { value: withId(1), headers: [{ key: "__value_schema_id", value: new Uint8Array(17).fill(1) }] },
    { value: PLAIN, headers: [{ key: "__key_schema_id", value: started.guid }] },
  ]);
  expect((await send(client, batch)).refused).toEqual([2, 3]);
  await started.rest("DELETE /subjects/orders-value");
  expect((await send(client, batch)).refused).toEqual([0, 1, 2, 3]);
});

test("a damaged batch gets CORRUPT_MESSAGE, and one with a matching checksum cannot pass the check", async () => {
  await using started = await startWithOrders();
  using client = await TestClient.connect(started.broker);
  for (const compression of ["none", "gzip", "snappy", "lz4", "zstd"] as const) {
    const whole = batchOf([{ value: PLAIN, headers: [{ key: "a", value: PLAIN }] }], { compression });
    for (let at = BATCH_HEADER_BYTES; at < whole.length; at++) {
      const batch = whole.with(at, whole[at]! ^ 0xff);
      expect((await send(client, batch)).error).toBe("CORRUPT_MESSAGE");
      patchCrc(batch, 0);
      expect((await send(client, batch)).error).toMatch(/^(INVALID_RECORD|MESSAGE_TOO_LARGE)$/);
    }
  }
  const unknownCompression = batchOf([{ value: PLAIN }]).with(22, 7);
  patchCrc(unknownCompression, 0);
  expect((await send(client, unknownCompression)).error).not.toMatch(/^(NONE|UNKNOWN_SERVER_ERROR)$/);
  expect(await started.broker.records("orders")).toEqual([]);
});

test("a refused record aborts its transaction, and the next one commits", async () => {
  await using started = await startWithOrders();
  await using producer = await Producer.connect({ bootstrapServers: started.broker.bootstrapServers, transactionalId: "shop" });
  const write = (key: string, ...ids: number[]) =>
    producer.transaction(async (open) => {
      for (const id of ids) await open.send({ topic: "orders", key, value: withId(id) });
    });
  await expect(write("aborted", 1, 3)).rejects.toThrow("schema id 3");
  await started.rest("POST /subjects/orders-value/versions", numbered(3));
  await write("committed", 3, 1);
  expect((await started.broker.records("orders")).map(({ key }) => key)).toEqual(["committed", "committed"]);
});

test("pipelined requests keep their order while one waits for a new schema, also through a forwarding listener", async () => {
  await using cluster = await startNodes({ settings: { "forwarding.listeners": "PLAINTEXT" } });
  await createOn(cluster, "_schemas", [1]);
  await createOn(cluster, "orders", [2], CHECKS_VALUES);
  await restOf(cluster, 1)("POST /subjects/orders-value/versions", numbered(1));
  let sequence = 0;
  for (const node of [2, 3]) {
    using client = await TestClient.connect({ address: cluster.address(node) });
    await restOf(cluster, 2)("GET /subjects");
    expect(await send(client, batchOf([{ value: withId(node) }]))).toMatchObject({ error: "INVALID_RECORD", refused: [0] });
    const { id } = await restOf(cluster, 1)("POST /subjects/orders-value/versions", numbered(node));
    await Promise.all([id, 1, 1, id, 1].map(async (one) => {
      const baseSequence = sequence++;
      const reply = await send(client, batchOf([{ value: withId(one) }], { producerId: 7, producerEpoch: 0, baseSequence }));
      expect(reply).toMatchObject({ error: "NONE", baseOffset: baseSequence });
    }));
  }
});
