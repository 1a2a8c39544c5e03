/** The records of a topic. */
import { expect, test } from "bun:test";
import type { Page } from "playwright-core";
import { FILTER_EXAMPLES } from "../../../console/records/fields/condition.ts";
import { SAMPLE_TOPICS, sampleRecord } from "../../../console/topics/sample_data.ts";
import { Producer } from "../../../mod.ts";
import { ask } from "../../support/admin/ask_node.ts";
import { checkView, click, consoleUrl, openConsole, sharedCluster } from "../../support/console/support.ts";

const field = (page: Page, name: string) => page.getByLabel(name, { exact: true });
const pane = (page: Page) => page.getByRole("region", { name: "Record" });
const headings = (page: Page) => page.getByRole("columnheader").allTextContents();

async function filterBy(page: Page, filter: string): Promise<void> {
  await field(page, "Filter").fill(filter);
  await page.keyboard.press("Enter");
}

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
  await page.getByRole("group", { name: "Format of the value" }).getByText("Text").click();
  await click(page, "Show more");
  await pane(page).getByText('long "}').waitFor();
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
});

test("a user finds the large paid orders of a customer, and sees how one of them changed", async () => {
  const cluster = await createTopic("order-events");
  const records = Array.from({ length: 600 }, (_, n) => sampleRecord(SAMPLE_TOPICS[0], n, Date.now() - 600 + n));
  await ask(cluster, 1, "POST", "/topics/order-events/records", { records });
  for (const [, filter] of FILTER_EXAMPLES) {
    const { body } = await ask(cluster, 1, "GET", `/topics/order-events/records?${new URLSearchParams({ filter })}`);
    expect({ filter, ...body }).toMatchObject({ filter, skipped: [], warnings: [] });
  }
  const url = `${consoleUrl(cluster)}#/topics/order-events/records`;
  await using page = await openConsole(url);
  await page.getByText("100 records", { exact: true }).waitFor();
  expect((await headings(page)).slice(3, -1)).toEqual(["Key", "status", "total", "customer.name", "customer.city"]);

  await filterBy(page, 'value.status == "paid" and value.total > 100');
  expect(await page.getByRole("alert").locator("mark").textContent()).toBe("and");
  await filterBy(page, 'value.status == "paid" && value.total > 100');
  await page.getByText("found in all 600 offsets").waitFor();
  await page.getByRole("cell", { name: "Olga" }).first().click();
  await click(page, '"name": "Olga"');
  await checkView(page, "record-field");
  await click(page, "Only this value");
  const wanted = records.map(({ value }) => JSON.parse(value)).reverse()
    .filter(({ status, total, customer }) => status === "paid" && total > 100 && customer.name === "Olga").map(({ id }) => id);
  await page.getByText(`${wanted.length} records found in all 600 offsets`, { exact: true }).waitFor();
  expect(await page.getByRole("cell", { name: "ord-" }).allTextContents()).toEqual(wanted);

  await click(page, 'Fold "customer"');
  await click(page, "Compare");
  await page.keyboard.press("j");
  await pane(page).getByText(`"${wanted[0]}" → "${wanted[1]}"`).first().waitFor();
  expect(await page.getByText('"name": "Olga"').count()).toBe(0);
  await click(page, "History of key");
  await page.getByText("3 records found").waitFor();
  await page.getByRole("row", { name: 'status "paid" → "shipped"' }).waitFor();
  await pane(page).getByText('"created" → "paid"').waitFor();
  await page.keyboard.press("ArrowUp");
  await pane(page).getByText('"paid" → "shipped"').waitFor();
  await checkView(page, "key-history");

  await page.getByRole("button", { name: '"source":' }).click();
  await click(page, "Add column");
  await page.keyboard.press("Escape");
  await pane(page).waitFor({ state: "detached" });
  await page.locator("tbody tr:first-child a:focus").waitFor();
  await click(page, "Columns");
  await field(page, "value.customer.city").uncheck();
  await checkView(page, "columns");
  await page.goto("about:blank");
  await page.goto(url);
  await page.waitForURL(/columns=/);
  await using colleague = await openConsole(page.url());
  await colleague.getByText("100 records", { exact: true }).waitFor();
  expect((await headings(colleague)).slice(3, -1)).toEqual(["Key", "status", "total", "customer.name", "headers.source"]);
});

test("records of aborted and open transactions are marked, until the commit", async () => {
  const cluster = await createTopic("ledger");
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, transactionalId: "ledger" });
  await expect(producer.transaction(async (transaction) => {
    await transaction.send({ topic: "ledger", key: "k", value: "mistake" });
    throw new Error("undo");
  })).rejects.toThrow("undo");
  await using page = await openConsole(`${consoleUrl(cluster)}#/topics/ledger/records?live=on`);
  await producer.transaction(async (transaction) => {
    await transaction.send({ topic: "ledger", key: "k", value: "entry" });
    await page.getByRole("row", { name: "Aborted k mistake" }).waitFor();
    await page.getByRole("row", { name: "Uncommitted k entry" }).click();
    await pane(page).getByText("only if its transaction commits").waitFor();
    // The open record leaves the list, and another uncommitted one stays.
    await transaction.send({ topic: "ledger", key: "k", value: "other" });
    await filterBy(page, 'value != "entry"');
    await page.getByRole("row", { name: "k entry" }).waitFor({ state: "detached" });
    await page.getByRole("row", { name: "Uncommitted k other" }).waitFor();
  });
  await page.getByText("Uncommitted").first().waitFor({ state: "detached" });
  expect(await page.getByText("Aborted").count()).toBe(1);
});

test("a user reads Java longs and MessagePack, and filters by their fields", async () => {
  const cluster = await createTopic("packed");
  const hex = (data: string) => ({ format: "hex", data });
  const records = [1, 3].map((n) => ({ partition: 0, key: hex(`002000000000000${n}`), value: hex(`81a16e0${n}`) }));
  await ask(cluster, 1, "POST", "/topics/packed/records", { records });
  await using page = await openConsole(`${consoleUrl(cluster)}#/topics/packed/records?record=0:0`);
  await field(page, "Read keys as").selectOption("Java Long");
  await field(page, "Read values as").selectOption("MessagePack");
  await page.getByRole("row", { name: "9007199254740995 3" }).waitFor();
  await click(page, "9007199254740993");
  await click(page, "Only this value");
  await page.getByText("1 record found in all 2 offsets").waitFor();
  await page.getByRole("row", { name: "9007199254740993 1" }).waitFor();
  await click(page, "Neighbours");
  await page.getByText("2 records", { exact: true }).waitFor();
});

test("a cancelled search keeps its matches, sends no more requests, and continues without a gap", async () => {
  const cluster = await createTopic("slow");
  await ask(cluster, 1, "POST", "/topics/slow/records", { records: [1, 2, 3].map((n) => ({ partition: 0, value: `hit ${n}` })) });
  await using page = await openConsole(`${consoleUrl(cluster)}#/topics/slow/records`);
  const stalled = Promise.withResolvers<void>();
  let requests = 0;
  // Each page has one record, and the second request gets no response.
  await page.route(/contains=hit/, (route) => {
    return ++requests === 2 ? stalled.resolve() : route.continue({ url: route.request().url().replace(/limit=\d+/, "limit=1") });
  });
  await field(page, "Search").fill("hit");
  await stalled.promise;
  await Promise.all([page.waitForEvent("requestfailed", (request) => request.url().includes("contains=hit")), click(page, "Cancel")]);
  await page.getByText("1 record found in 1 of 3 offsets").waitFor();
  expect(requests).toBe(2);
  await click(page, "Continue");
  await page.getByText("3 records found in all 3 offsets").waitFor();
});

test("a filter does not claim that no record matches if it has left out some", async () => {
  const cluster = await createTopic("notes");
  await ask(cluster, 1, "POST", "/topics/notes/records", { records: [{ value: '{"id":7' }, { value: "{}" }] });
  await using page = await openConsole(`${consoleUrl(cluster)}#/topics/notes/records?filter=value.id%3D%3D7`);
  await page.getByText("No match in the records that were searched").waitFor();
  await page.getByText("is not JSON").waitFor();
  await page.getByText("Records without value.id do not match").waitFor();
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
