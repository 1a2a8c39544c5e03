/** Reads of transactional records through the HTTP API. */
import { expect, test } from "bun:test";
import { Broker, Producer } from "../../../mod.ts";

test("isolation=read_committed hides the records of aborted and open transactions", async () => {
  await using broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", topics: ["tx"] });
  await using producer = await Producer.connect({ bootstrapServers: broker.bootstrapServers, transactionalId: "billing" });
  const read = async (query: string) => {
    const reply = await fetch(`http://127.0.0.1:${broker.adminAddress!.port}/v1/topics/tx/partitions/0/records?${query}`);
    const page = await reply.json() as { records: { value: { data: string } }[] };
    return { ...page, values: page.records.map(({ value }) => value.data) };
  };
  const write = (value: string, beforeCommit = async () => {}) =>
    producer.transaction(async (transaction) => {
      await transaction.sendAll([{ topic: "tx", value }]);
      await beforeCommit();
    });

  await write("first");
  await write("aborted", () => Promise.reject(new Error("abort"))).catch(() => {});
  await write("second");
  await write("open", async () => {
    expect((await read("offset=0")).values).toEqual(["first", "aborted", "second", "open"]);
    const committed = (query: string) => read(`isolation=read_committed&${query}`);
    expect(await committed("offset=0")).toMatchObject({
      values: ["first", "second"],
      nextOffset: 6,
      lastStableOffset: 6,
      highWatermark: 7,
    });
    expect(await committed("offset=0&limit=1")).toMatchObject({ values: ["first"], nextOffset: 4 });
    expect((await committed("offset=2")).values).toEqual(["second"]);
    expect((await committed("last=2")).values).toEqual(["second"]);
    expect(await committed("offset=7")).toMatchObject({ values: [], nextOffset: 7 });
  });
});
