/** Tests search and tail over HTTP, on one node and on three. */
import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { forwardHttp } from "../../../lib/http/forwarding.ts";
import { STREAMS_MAX } from "../../../lib/http/api/event_streams.ts";
import type { SearchPage } from "../../../lib/search/http/search_schemas.ts";
import { NODE_CALLER, writeBatch } from "../../../lib/broker/mod.ts";
import type { RunningNode } from "../../../lib/node/mod.ts";
import { encodeBatch, expandedLength } from "../../../lib/protocol/mod.ts";
import { Broker, Producer } from "../../../mod.ts";
import { TestCluster } from "../../support/cluster.ts";
import { eventsOf, type ServerEvent } from "../../support/events.ts";
import { ask } from "../../support/admin/ask_node.ts";

setDefaultTimeout(60_000);

const topics = [{ name: "mixed", partitions: 3 }, "hostile", "aborted", "live", "gone"];
const broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", topics });
const base = `http://127.0.0.1:${broker.adminAddress!.port}/v1/topics`;
afterAll(() => broker.close());

async function pagesOf(url: string): Promise<SearchPage[]> {
  const pages: SearchPage[] = [];
  do {
    const response = await fetch(url + (pages.length === 0 ? "" : `&cursor=${pages.at(-1)!.cursor}`));
    pages.push(await response.json() as SearchPage);
    expect(response.status, JSON.stringify(pages.at(-1))).toBe(200);
  } while (pages.at(-1)!.cursor !== null);
  return pages;
}
const keysIn = (pages: readonly Pick<SearchPage, "records">[]) =>
  pages.flatMap(({ records }) => records.map(({ key }) => Number(key!.data)));
const found = async (path: string) => keysIn(await pagesOf(`${base}/${path}`));

/** Returns the keys of the next `count` records, and the id of the last event. */
async function take(events: AsyncGenerator<ServerEvent, void>, count: number): Promise<{ keys: number[]; id: string }> {
  const taken = { keys: [] as number[], id: "" };
  do {
    const { data, id } = (await events.next()).value!;
    Object.assign(taken, { keys: [...taken.keys, ...keysIn([data])], id });
  } while (taken.keys.length < count);
  return taken;
}

test("a search marks the mistake in a filter, and lists the records that are not JSON", async () => {
  await broker.createTopic("cut");
  await broker.produce("cut", ['{"status":"paid"']);
  for (const path of ["records", "tail"]) {
    expect(await (await fetch(`${base}/cut/${path}?filter=true and false`)).json())
      .toMatchObject({ status: 400, detail: 'Write && instead of "and"', errors: [{ path: "filter", span: { start: 5, end: 8 } }] });
  }
  expect(await pagesOf(`${base}/cut/records?filter=value.status=="paid"`))
    .toMatchObject([{ records: [], skipped: [{ partition: 0, detail: "The value at offset 0 is not JSON" }] }]);
});

test("a search and a tail warn only once about a misspelled field", async () => {
  await broker.createTopic("typo", { partitions: 2 });
  const filter = "filter=value.totl>1||true";
  const events = eventsOf(await fetch(`${base}/typo/tail?${filter}`));
  await events.next();
  const warnings = [];
  for (const partition of [0, 1]) {
    await broker.produce("typo", [{ partition, value: '{"total":2}' }]);
    for (let hasRecord = false; !hasRecord;) {
      const { data } = (await events.next()).value!;
      warnings.push(...data.warnings);
      hasRecord = data.records.length > 0;
    }
  }
  await events.return();
  expect(warnings).toEqual(['Records without value.totl do not match: did you mean "total"?']);
  expect((await pagesOf(`${base}/typo/records?${filter}`))[0]).toMatchObject({ warnings, skipped: [] });
});

test("a search finds an exact binary key, and filters the output of decoders", async () => {
  await broker.createTopic("binary");
  const rows = [["fbff", "81a16101"], ["fbff00", "c1"], ["0007", "81a161cdfbff"], ["fbff", "81a16102"], ["", "80"]] as const;
  await broker.produce("binary", [
    ...rows.map(([key, value]) => ({ key: Uint8Array.fromHex(key), value: Uint8Array.fromHex(value) })),
    "1",
  ]);
  const decoders = "keyDecoder=int16&valueDecoder=msgpack";
  const search = async (query: string) => {
    const pages = await pagesOf(`${base}/binary/records?${decoders}&${query}`);
    return [
      ...pages.flatMap(({ records }) => records.map(({ offset }) => offset)),
      ...pages.flatMap(({ skipped, warnings }) => [...skipped, ...warnings]),
    ];
  };
  expect(await search("key=%2B/8=&filter=key==-1025")).toEqual([3, 0]);
  expect(await search("key=")).toEqual([4]);
  expect(await search("contains=64511&in=value")).toMatchObject([2, { detail: expect.stringContaining("offset 1: the bytes are not") }]);
  expect((await fetch(`${base}/binary/records?key=+/8=`)).status).toBe(400);
  expect(await (await fetch(`${base}/binary/partitions/0/records?offset=0&limit=2&${decoders}`)).json()).toMatchObject({
    records: [{ value: { decoded: { json: '{"a":1}', schemaId: null } } }, { key: { decoded: { json: null } } }],
  });
});

test("records have the state of their transaction, also behind an open one", async () => {
  await broker.createTopic("states");
  await using slow = await Producer.connect({ bootstrapServers: broker.bootstrapServers, transactionalId: "slow" });
  await using quick = await Producer.connect({ bootstrapServers: broker.bootstrapServers, transactionalId: "quick" });
  const write = (producer: Producer, beforeEnd: () => unknown) =>
    producer.transaction(async (transaction) => {
      await transaction.send({ topic: "states", value: "" });
      await beforeEnd();
    });
  const abort = () => expect(write(quick, () => Promise.reject(new Error("abort")))).rejects.toThrow("abort");
  const check = async () => {
    const expected = ["aborted", "committed", "open", "aborted", "committed", null, "aborted", "open"];
    for (const path of ["records?order=oldest", "partitions/0/records?offset=0"]) {
      const { records } = await (await fetch(`${base}/states/${path}`)).json() as SearchPage;
      expect<unknown>(records.map(({ transaction }) => transaction)).toEqual(expected);
    }
    const pages = await pagesOf(`${base}/states/records?limit=1`);
    expect<unknown>(pages.flatMap(({ records }) => records.map(({ transaction }) => transaction))).toEqual(expected.toReversed());
  };
  await abort();
  await write(slow, () => {});
  await write(slow, async () => {
    await abort();
    await write(quick, () => broker.produce("states", ["plain"]));
    await abort();
    await write(quick, check);
  });
});

test("pages return each match once and in the order of time, whatever the sizes of records and batches", async () => {
  const all = Array.from({ length: 4_000 }, (_, at) => at);
  const now = Date.now();
  const recordOf = (at: number) => ({
    key: String(at),
    value: JSON.stringify({ rest: at % 97, text: "x".repeat(at > 1_000 && at < 1_060 ? 100_000 : at % 50) }),
    partition: at % 10 === 0 ? 0 : at % 10 < 3 ? 1 : 2,
    timestamp: now + at,
  });
  for (let at = 0, size; at < all.length; at += size) {
    size = at < 2_000 ? 1 + at % 7 : 2_000;
    await broker.produce("mixed", all.slice(at, at + size).map(recordOf));
  }
  expect(await found("mixed/records?limit=700")).toEqual(all.toReversed());
  expect(await found("mixed/records?limit=333&order=oldest")).toEqual(all);
  const matches = all.filter((at) => at % 97 === 5);
  expect(await found('mixed/records?limit=7&contains="rest":5,')).toEqual(matches.toReversed());
  expect(await found("mixed/records?limit=20&filter=value.rest==5&order=oldest")).toEqual(matches);
  expect(await found(`mixed/records?since=${now + 2_500}&until=${now + 2_503}`)).toEqual([2_502, 2_501, 2_500]);
  expect(await found("mixed/records?partitions=0&offset=2")).toEqual([20, 10, 0]);
  expect(await found("mixed/records?partitions=0&offset=398&order=oldest")).toEqual([3_980, 3_990]);
  const pages = await pagesOf(`${base}/mixed/records?limit=1&regex=^1.01$&in=key`);
  expect(pages.reduce((sum, page) => sum + page.searchedOffsets, 0)).toBe(4_000);
  expect(pages.flatMap(({ records }) => records).at(-1)).toMatchObject({ key: { data: "1001" }, truncated: true });
  expect((await fetch(`${base}/live/records?cursor=${pages[0]!.cursor}`)).status).toBe(400);
  expect((await fetch(`${base}/mixed/records?partitions=1-3`)).status).toBe(404);
});

test("expandedLength() finds large expressions before they are compiled", () => {
  const lengths = {
    "[0-9a-f]{8}-\\d{2,4}": 13,
    "^\\pL{1000}\\p{Greek}{1000}": 2_001,
    "((ab){10}c){100}": 2_100,
    "(ab[)(]\\)){1000,}": 4_000,
    "(abc)(?i)\\Q\\E{1000}": 3_000,
    "\\x{1000}[{1000}]": 2,
  };
  for (const [source, length] of Object.entries(lengths)) expect(expandedLength(source), source).toBe(length);
});

test("a search refuses to ignore case in many wide ranges", async () => {
  const statusOf = async (regex: string) => (await fetch(`${base}/live/records?regex=${encodeURIComponent(regex)}`)).status;
  const wide = `[${"B-\uffff".repeat(9)}]`;
  expect([await statusOf(wide), await statusOf(`(?i)${wide}`), await statusOf("(?i)[a-zа-я一-龥]")]).toEqual([200, 400, 200]);
});

test("HEAD requests for a tail leave no stream open", async () => {
  for (let count = 0; count <= STREAMS_MAX; count++) expect((await fetch(`${base}/live/tail`, { method: "HEAD" })).status).toBe(200);
});

test("forwardHttp() explains that an older node lacks a route", async () => {
  const send = () => ({ status: 404, headers: [{ name: "content-type", value: "text/plain" }], body: Buffer.from("404 Not Found") });
  const response = await forwardHttp({ send } as never, 2 as never, { method: "GET", url: `${base}/live/scan`, body: "" }, {} as never);
  expect(await response.json()).toMatchObject({ detail: "Node 2 runs a version that does not support this request: upgrade it" });
});

test("a search reports the records that are too large for it, and continues", async () => {
  await broker.produce("hostile", [{ key: "1", value: "ab" }, { key: "2", value: "a".repeat(500_000) }]);
  const { services } = broker.node as RunningNode;
  const topic = services.controller.image.topics.get("hostile")!;
  const call = { caller: NODE_CALLER, deadline: services.io.deadlines.in("test", 30_000) };
  const headers = Array.from({ length: 10_001 }, () => ({ key: "", value: null }));
  for (const record of [{ value: Buffer.from("ab"), headers }, { value: new Uint8Array(17 << 20) }]) {
    const bytes = encodeBatch({ records: [{ ...record, key: null, timestamp: Date.now() }], compression: "gzip" });
    expect(await writeBatch(services, { topic, partition: 0, bytes, acks: -1 }, call)).toMatchObject({ ok: true });
  }
  const pages = await pagesOf(`${base}/hostile/records?regex=(a|aa)*b`);
  expect(keysIn(pages)).toEqual([1]);
  expect(pages.flatMap(({ skipped }) => skipped.map(({ detail }) => detail))).toEqual(
    ["when decompressed", "10000 headers", "too large for this filter"].map((text) => expect.stringContaining(text)),
  );
});

test("read_committed hides aborted records", async () => {
  await using producer = await Producer.connect({ bootstrapServers: broker.bootstrapServers, transactionalId: "writer" });
  const aborted = producer.transaction(async (transaction) => {
    await transaction.send({ topic: "aborted", key: "1", value: "" });
    throw new Error("abort");
  });
  await expect(aborted).rejects.toThrow("abort");
  await producer.transaction(async (transaction) => void await transaction.send({ topic: "aborted", key: "2", value: "" }));
  expect(await found("aborted/records?limit=1")).toEqual([2, 1]);
  expect(await found("aborted/records?limit=1&isolation=read_committed")).toEqual([2]);
});

test("a tail sends only new matches, includes new partitions, and ends with its topic", async () => {
  await broker.produce("gone", [{ key: "1", value: "tea" }]);
  const events = eventsOf(await fetch(`${base}/gone/tail?contains=tea`));
  expect((await take(events, 0)).keys).toEqual([]);
  await fetch(`${base}/gone/partitions`, { method: "PUT", headers: { "content-type": "application/json" }, body: '{"count":2}' });
  await broker.produce("gone", [{ key: "2", value: "coffee", partition: 0 }, { key: "3", value: "tea", partition: 1 }]);
  expect((await take(events, 1)).keys).toEqual([3]);
  await fetch(`${base}/gone?confirm=true`, { method: "DELETE" });
  expect((await Array.fromAsync(events)).at(-1)).toMatchObject({ type: "problem", data: { status: 404 } });
});

test("search and tail cover three nodes, and continue when one dies", async () => {
  await using cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0" } });
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === 3);
  const post = async (path: string, body: object) => {
    while ((await ask(cluster, 1, "POST", path, body)).status === 503);
  };
  const produce = (key: number, partition: number) => post("/topics/tea/records", { records: [{ key: String(key), partition }] });
  const url = (node: number) => `http://127.0.0.1:${cluster.node(node).adminAddress!.port}/v1/topics/tea`;
  await post("/topics", { topics: [{ name: "tea", replicas: [[1, 2, 3], [2, 1, 3], [3, 2, 1]] }, { name: "lone", replicas: [[1], [3]] }] });
  for (const key of [0, 1, 2]) await produce(key, key);
  await post("/topics/lone/records", { records: [{ key: "7", partition: 0 }] });
  expect(keysIn(await pagesOf(`${url(2)}/records?limit=1`)).sort()).toEqual([0, 1, 2]);

  const events = eventsOf(await fetch(`${url(1)}/tail`));
  await events.next();
  await produce(3, 2);
  const { keys, id } = await take(events, 1);
  expect(keys).toEqual([3]);
  cluster.kill(3);
  await cluster.until(({ topics }) => topics.get("tea")!.partitions[2]!.leader !== 3 && topics.get("lone")!.partitions[1]!.leader === -1);
  await produce(4, 2);
  expect((await take(events, 1)).keys).toEqual([4]);
  expect((await ask(cluster, 2, "GET", "/topics/lone/records")).body).toMatchObject({
    records: [{ key: { data: "7" } }],
    unavailable: [{ partition: 1, detail: expect.stringContaining("no leader") }],
    cursor: null,
  });
  const resumed = eventsOf(await fetch(`${url(2)}/tail`, { headers: { "last-event-id": id } }));
  expect((await take(resumed, 1)).keys).toEqual([4]);
  await resumed.return();
  await Promise.all([cluster.stop(1), Array.fromAsync(events)]);
});
