/** Integers beyond 2^53 through a whole node: the Kafka protocol, the client and the HTTP API give back what was sent, or refuse it. */
import { afterAll, expect, test } from "bun:test";
import { Broker, Consumer, Producer } from "../../../mod.ts";
import { INT64_MAX } from "../../../lib/protocol/mod.ts";

const broker = await Broker.start({
  storage: "memory",
  admin: "127.0.0.1:0",
  topics: [{ name: "traces", configs: { "message.timestamp.after.max.ms": String(INT64_MAX) } }, "plain"],
});
const { bootstrapServers } = broker;
afterAll(() => broker.close());
const nanoseconds = 1_767_225_600_000_000_001n;
const place = { topic: "traces", partition: 0 };

async function http(method: string, path: string, body?: string) {
  const init = { method, headers: { "content-type": "application/json" }, ...body === undefined ? {} : { body } };
  const reply = await fetch(`http://127.0.0.1:${broker.adminAddress!.port}/v1${path}`, init);
  // deno-lint-ignore no-explicit-any -- each test looks at another shape
  return { status: reply.status, body: await reply.json() as any };
}

test("nanosecond timestamps come back exactly, and a search tells neighbours apart", async () => {
  await using producer = await Producer.connect({ bootstrapServers });
  const sent = await producer.sendAll([0n, 1n, 2n].map((more) => ({ topic: "traces", value: "v", timestamp: nanoseconds + more })));
  expect(sent.map(({ timestamp }) => timestamp)).toEqual([nanoseconds, nanoseconds + 1n, nanoseconds + 2n]);
  await using consumer = await Consumer.connect({ bootstrapServers });
  consumer.assign([place]);
  await consumer.seek(place, { timestamp: nanoseconds + 1n });
  expect((await consumer.poll(5_000)).map(({ offset, timestamp }) => [offset, timestamp])).toEqual([[1, nanoseconds + 1n], [
    2,
    nanoseconds + 2n,
  ]]);
  await expect(producer.send({ topic: "traces", value: "v", timestamp: Number(nanoseconds) })).rejects.toThrow("Use a bigint beyond 2^53");
  await expect(producer.send({ topic: "plain", value: "v", timestamp: nanoseconds })).rejects.toThrow("INVALID_TIMESTAMP");
});

test("the HTTP API has timestamps beyond 2^53 as text, and refuses numbers that JSON rounds", async () => {
  const record = (timestamp: string) => `{"records":[{"value":"h","timestamp":${timestamp}}]}`;
  const sent = await http("POST", "/topics/traces/records", record('"1767225600000000009"'));
  expect([sent.status, sent.body.results?.[0].timestamp]).toEqual([200, "1767225600000000009"]);
  const read = await http("GET", "/topics/traces/partitions/0/records?timestamp=1767225600000000009");
  expect(read.body.records.map(({ timestamp }: { readonly timestamp: unknown }) => timestamp)).toEqual(["1767225600000000009"]);
  expect((await http("POST", "/topics/traces/records", record("1767225600000000009"))).status).toBe(400);
  expect((await http("POST", "/topics/traces/records", record('"9223372036854775808"'))).status).toBe(400);
  expect((await http("GET", "/topics/traces/partitions/0/records?timestamp=9223372036854775808")).status).toBe(400);
});

test("settings of type LONG are shown as they were set", async () => {
  for (const value of ["9007199254740993", "9223372036854775806"]) {
    expect((await http("PATCH", "/topics/plain/configs", JSON.stringify({ set: { "retention.ms": value } }))).status).toBe(200);
    expect(JSON.stringify((await http("GET", "/topics/plain/configs")).body)).toContain(`"${value}"`);
  }
});
