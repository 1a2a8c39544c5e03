/** The records of a topic. */
import { expect, test } from "bun:test";
import type { Page } from "playwright-core";
import { Producer } from "../../mod.ts";
import { ask } from "../admin/ask_node.ts";
import { checkView, consoleUrl, openConsole, sharedCluster } from "./support.ts";

const click = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();
const field = (page: Page, name: string) => page.getByLabel(name, { exact: true });

async function createTopic(name: string) {
  const cluster = await sharedCluster();
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === 3);
  expect((await ask(cluster, 1, "PUT", `/topics/${name}`, { replicas: [[1], [2], [3]] })).status).toBe(201);
  return cluster;
}

test("a record that is sent again stays in its partition, whatever its key is", async () => {
  const cluster = await createTopic("again");
  // The node would choose the same partition for both.
  const records = [0, 1].map((partition) => ({ partition, key: "same", value: `in ${partition}` }));
  expect((await ask(cluster, 1, "POST", "/topics/again/records", { records })).status).toBe(200);
  for (const { partition } of records) {
    await using page = await openConsole(`${consoleUrl(cluster)}#/topics/again/records?record=${partition}:0`);
    await click(page, "Send again");
    await click(page, "Send");
    await page.getByText(`Wrote offset 1 to partition ${partition}`).waitFor();
  }
});

test("a user finds one order, reads it exactly, exports it and sends it again", async () => {
  const cluster = await createTopic("shop");
  await createTopic("shop-retry");
  const key = Buffer.from([0xff, 0, 1]);
  const value = `{"order":"A-77","id":9007199254740993,"note":"<img src=x onerror=alert(1)>","text":"${"long ".repeat(4_000)}"}`;
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  await producer.send({ topic: "shop", key, value, headers: { trace: "5f2a", none: null } });
  const order = (at: number) =>
    JSON.stringify({ order: `B-${at}`, customer: { id: at % 97, country: "DE" }, total: at / 4, status: "paid" });
  await Promise.all(Array.from({ length: 3_000 }, (_, at) => producer.send({ topic: "shop", key: `B-${at}`, value: order(at) })));

  await using page = await openConsole(`${consoleUrl(cluster)}#/topics/shop/records`);
  await page.getByText("100 records", { exact: true }).waitFor();
  await click(page, "Load more");
  await page.getByText("200 records", { exact: true }).waitFor();
  await field(page, "Search").fill("B-299");
  await page.getByText("11 records found in all 3,001 offsets").waitFor();
  await click(page, "Time, offset, partition…");
  await checkView(page, "records");
  await field(page, "Before (UTC)").fill("2020-01-01T00:00");
  await page.getByText("No record matches").waitFor();
  await click(page, "Fewer filters");
  await field(page, "Search").fill("A-77");
  await page.getByText("1 record found in all 3,001 offsets").waitFor();

  await click(page, "Export");
  const [download] = await Promise.all([page.waitForEvent("download"), click(page, "Download")]);
  expect(await Bun.file(await download.path()).json()).toMatchObject({ keyBase64: "/wAB", value });

  await page.locator("mark").click();
  await page.reload();
  await page.getByText('"id": 9007199254740993').waitFor();
  await page.getByText("000000  ff 00 01").waitFor();
  await checkView(page, "record");
  await click(page, "Send again");
  await page.getByRole("dialog").getByLabel("Topic").fill("shop-retry");
  await checkView(page, "send-again");
  await click(page, "Send");
  await page.getByText("Wrote offset 0").waitFor();
  const [copy] = (await ask(cluster, 2, "GET", "/topics/shop-retry/records")).body.records;
  const { records } = (await ask(cluster, 2, "GET", `/topics/shop-retry/partitions/${copy.partition}/records?valueFormat=text`)).body;
  expect(records).toMatchObject([{
    key: { data: "/wAB" },
    value: { data: value },
    headers: [{ value: { data: "5f2a" } }, { value: null }],
  }]);

  await field(page, "Match").selectOption("Filter");
  await field(page, "Search").fill("status=paid and total>100");
  await page.getByRole("alert").getByText("Compare with ==").waitFor();
});

test("a field search does not claim that no record matches if it has left out some", async () => {
  const cluster = await createTopic("notes");
  await ask(cluster, 1, "POST", "/topics/notes/records", { records: [{ value: '{"id":7' }] });
  await using page = await openConsole(`${consoleUrl(cluster)}#/topics/notes/records?mode=filter&q=value.id%3D%3D7`);
  await page.getByText("No match in the records that were searched").waitFor();
  await page.getByText("is not JSON").waitFor();
});

test("the live tail keeps its records during a pause, and misses none", async () => {
  const cluster = await createTopic("ticks");
  await using page = await openConsole(`${consoleUrl(cluster)}#/topics/ticks/records`);
  await page.getByText("This topic has no records").waitFor();
  await click(page, "Live tail");
  await page.getByText("Live", { exact: true }).waitFor();
  await click(page, "Produce");
  await field(page, "Key").fill("first");
  await field(page, "Value format").selectOption("Null");
  await click(page, "Send");
  await page.getByRole("row", { name: /first Tombstone/ }).waitFor();
  await click(page, "Pause");
  await page.getByText("Paused").waitFor();
  await ask(cluster, 2, "POST", "/topics/ticks/records", { records: [{ key: "second", value: "2", partition: 2 }] });
  await checkView(page, "tail");
  expect(await page.locator("tbody tr").count()).toBe(1);
  await click(page, "Resume");
  await page.getByText("2 records", { exact: true }).waitFor();
});
