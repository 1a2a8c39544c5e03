import { describe, expect, test } from "bun:test";
import { Broker, Producer, RequestRefused, WaitTimeoutError } from "../../../mod.ts";
import { useStoppedClock } from "../../support/steady_clock.ts";

/** For calls that compute for a second, and much longer on a busy machine. */
const PATIENT = { timeoutMs: 60_000 };

const start = (settings: Readonly<Record<string, string>> = {}) => Broker.start({ storage: "memory", settings });

describe("Broker.produce()", () => {
  test("returns the position of each record, and records() returns the same records", async () => {
    await using broker = await start();
    await broker.createTopic("orders", { partitions: 3 });
    const timestamp = Date.UTC(2026, 0, 2);
    const [first, second] = await broker.produce("orders", [
      { key: "k", value: "one", headers: { trace: "7", none: null }, partition: 2, timestamp },
      { key: null, value: null, partition: 2 },
    ]);
    expect([first, second]).toEqual([{ topic: "orders", partition: 2, offset: 0 }, { topic: "orders", partition: 2, offset: 1 }]);
    const [one, two] = await broker.records("orders");
    expect(one).toEqual({
      topic: "orders",
      partition: 2,
      offset: 0,
      timestamp,
      key: "k",
      value: "one",
      headers: { trace: "7", none: null },
    });
    expect(two).toMatchObject({ key: null, value: null, headers: {} });
  });

  test("keeps a key in one partition, and creates a missing topic", async () => {
    await using broker = await start({ "num.partitions": "5" });
    const places = await broker.produce("orders", Array.from({ length: 50 }, (_, i) => ({ key: `k${i % 10}`, value: `${i}` })));
    const of = (key: number) => new Set(places.filter((_, i) => i % 10 === key).map(({ partition }) => partition)).size;
    expect(Array.from({ length: 10 }, (_, key) => of(key))).toEqual(Array(10).fill(1));
    expect(new Set(places.map(({ partition }) => partition)).size).toBeGreaterThan(1);
    expect(broker.topics).toEqual(["orders"]);
  });

  test("chooses the same partitions for keys as the Java producer", async () => {
    await using broker = await start({ "num.partitions": "1000" });
    // Hashes from Apache Kafka's own test of murmur2. Clients clear the sign bit before they divide.
    const hashes = new Map([
      ["21", -973932308],
      ["foobar", -790332482],
      ["a-little-bit-long-string", -985981536],
      ["a-little-bit-longer-string", -1486304829],
      ["lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58897971],
      ["abc", 479470107],
    ]);
    const places = await broker.produce("orders", [...hashes.keys()].map((key) => ({ key, value: "" })));
    expect(places.map(({ partition }) => partition)).toEqual([...hashes.values()].map((hash) => (hash & 0x7fffffff) % 1000));
  });

  test("splits records into batches that the broker accepts", async () => {
    await using broker = await start();
    const value = "x".repeat(300_000);
    await broker.produce("orders", Array(10).fill(value));
    expect((await broker.records("orders", { count: 10 })).map(({ offset }) => offset)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  });

  test.each([
    ["many short records", {}, Array(120_000).fill("x")],
    ["records with large headers", {}, Array(10).fill({ value: "x", headers: { trace: "x".repeat(300_000) } })],
    ["a topic with a small max.message.bytes", { "max.message.bytes": "1000" }, Array(10).fill("x".repeat(400))],
  ])("stays below the size limit of a batch with %s", async (_, configs, records) => {
    await using broker = await start();
    await broker.createTopic("orders", { configs });
    expect((await broker.produce("orders", records, PATIENT)).at(-1)!.offset).toBe(records.length - 1);
  });

  test("rejects the same requests as for a client", async () => {
    await using broker = await start({ "auto.create.topics.enable": "false" });
    await expect(broker.produce("orders", ["a"])).rejects.toThrow('Cannot find the topic "orders": there are none');
    await broker.createTopic("orders");
    await expect(broker.createTopic("orders")).rejects.toMatchObject({ error: "TOPIC_ALREADY_EXISTS" });
    await expect(broker.createTopic("a/b")).rejects.toBeInstanceOf(RequestRefused);
    await expect(broker.deleteTopic("none")).rejects.toMatchObject({ error: "UNKNOWN_TOPIC_OR_PARTITION" });
    await expect(broker.produce("orders", [{ value: "a", partition: 1 }])).rejects.toMatchObject({ error: "UNKNOWN_TOPIC_OR_PARTITION" });
    await expect(broker.produce("orders", ["x".repeat(2_000_000)])).rejects.toMatchObject({ error: "MESSAGE_TOO_LARGE" });
    await broker.createTopic("compacted", { configs: { "cleanup.policy": "compact" } });
    await expect(broker.produce("compacted", ["no key"])).rejects.toBeInstanceOf(RequestRefused);
  });
});

describe("Broker.records()", () => {
  test("decodes text, JSON and bytes", async () => {
    await using broker = await start();
    await broker.produce("orders", [{ key: "k", value: '{"id":7}', headers: { h: "1" } }]);
    const [json] = await broker.records("orders", { decode: "json" });
    expect(json).toMatchObject({ key: "k", value: { id: 7 }, headers: { h: "1" } });
    const [bytes] = await broker.records("orders", { decode: "bytes" });
    expect(bytes!.value).toEqual(new TextEncoder().encode('{"id":7}'));
    expect(bytes!.headers["h"]).toEqual(new TextEncoder().encode("1"));
    await broker.produce("orders", ["no json"]);
    await expect(broker.records("orders", { decode: "json" })).rejects.toBeInstanceOf(SyntaxError);
  });

  test("starts at the given position", async () => {
    await using broker = await start();
    const at = (minute: number) => Date.UTC(2026, 0, 1, 0, minute);
    await broker.produce("orders", [0, 1, 2, 3].map((minute) => ({ value: `${minute}`, timestamp: at(minute) })));
    const values = async (from: number | "start" | "end" | Date) => (await broker.records("orders", { from })).map(({ value }) => value);
    expect(await values("start")).toEqual(["0", "1", "2", "3"]);
    expect(await values(2)).toEqual(["2", "3"]);
    expect(await values(new Date(at(1)))).toEqual(["1", "2", "3"]);
    expect(await values(new Date(at(9)))).toEqual([]);
    expect(await values("end")).toEqual([]);
  });

  test("waits for the given number of records in all partitions", async () => {
    await using broker = await start();
    await broker.createTopic("orders", { partitions: 3 });
    const three = broker.records("orders", { from: "end", count: 3 });
    for (const partition of [2, 0, 1]) await broker.produce("orders", [{ value: `${partition}`, partition }]);
    expect((await three).map(({ partition, value }) => [partition, value])).toEqual([[0, "0"], [1, "1"], [2, "2"]]);
    expect(await broker.records("orders", { count: 2 })).toHaveLength(2);
    expect(await broker.records("orders", { partition: 1 })).toHaveLength(1);
    using stopped = useStoppedClock();
    const late = broker.records("orders", { count: 4, timeoutMs: 20 });
    await broker.records("orders", { count: 3 });
    stopped[Symbol.dispose]();
    await expect(late).rejects.toBeInstanceOf(WaitTimeoutError);
    await expect(late).rejects.toThrow("3 of 4 records arrived within 20 ms");
  });

  test("ends when the topic is deleted", async () => {
    await using broker = await start();
    await broker.createTopic("orders");
    const waiting = broker.records("orders", { count: 1 });
    await Promise.allSettled([waiting, broker.deleteTopic("orders")]);
    await expect(waiting).rejects.toMatchObject({ error: "UNKNOWN_TOPIC_OR_PARTITION" });
    await expect(broker.records("orders")).rejects.toMatchObject({ error: "UNKNOWN_TOPIC_OR_PARTITION" });
  });
});

test("Broker.lag() is empty for an unknown group", async () => {
  await using broker = await start();
  expect(await broker.lag("nobody")).toEqual([]);
});

test("Broker.records() returns neither aborted records nor transaction markers", async () => {
  await using broker = await start();
  await broker.createTopic("orders");
  await using producer = await Producer.connect({ bootstrapServers: broker.bootstrapServers, transactionalId: "billing" });
  await producer.transaction((transaction) => transaction.send({ topic: "orders", value: "first" }));
  await expect(producer.transaction(async (transaction) => {
    await transaction.send({ topic: "orders", value: "aborted" });
    throw new Error("out of stock");
  })).rejects.toThrow("out of stock");
  await producer.transaction((transaction) => transaction.send({ topic: "orders", value: "second" }));
  expect((await broker.records("orders", { count: 2 })).map(({ value }) => value)).toEqual(["first", "second"]);
});

test("Broker.records() returns more than 100,000 records of a partition if count is set", async () => {
  await using broker = await start();
  const records = Array(5_000).fill({ value: "x".repeat(100) });
  for (let round = 0; round < 24; round++) await broker.produce("orders", records, PATIENT);
  await expect(broker.records("orders", PATIENT)).rejects.toThrow('Set "count"');
  expect((await broker.records("orders", { count: 120_000, ...PATIENT })).length).toBe(120_000);
});
