/** Undoes a deletion, confirms the restore, and verifies the bucket. Shows the sizes of a tiered topic. */
import { afterAll, expect, test } from "bun:test";
import { Admin, Broker, Producer } from "../../../mod.ts";
import { useBuckets, write } from "../bucket/clusters.ts";
import { startTiered } from "../bucket/tiered_topic.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { checkView, click, open, openConsole, openEager, submit } from "../../support/console/support.ts";

const newBucket = useBuckets();
const folder = ownFolder("barnabas-bucket-");
afterAll(() => removeFolder(folder));

test("an administrator gets a deleted topic back from the bucket", async () => {
  const settings = { "bucket.url": `file://${folder}`, "bucket.lag.ms": "200" };
  await using broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", topics: ["orders"], settings });
  const { bootstrapServers } = broker;
  await using producer = await Producer.connect({ bootstrapServers });
  await producer.send({ topic: "orders", value: "tea" });
  const url = `http://127.0.0.1:${broker.adminAddress!.port}/`;
  await using page = await openEager(url);
  await page.getByText("Copy in the bucket").waitFor();
  await checkView(page, "bucket-overview");
  while (!(await (await fetch(`${url}v1/bucket?topic=orders`)).text()).includes('"offsetCount":1'));

  await using admin = await Admin.connect({ bootstrapServers });
  await admin.deleteTopics(["orders"]);
  await open(page, "Bucket");
  await click(page, "Restore orders");
  await checkView(page, "bucket-restore");
  await submit(page, "Restore");
  await page.getByText("Retention waits until you confirm").waitFor();
  expect(await admin.listOffsets([{ topic: "orders", partition: 0, position: "latest" }])).toMatchObject([{ value: 1 }]);

  await click(page, "Verify");
  await submit(page, "Verify");
  await page.getByText("has found no damage").waitFor();
  await checkView(page, "bucket");

  await click(page, "Confirm");
  await page.getByRole("dialog").getByRole("button", { name: "Confirm" }).click();
  await page.getByRole("dialog", { name: "This deletes data" }).getByText("records older than 7 days").waitFor();
  await click(page, "Accept the loss");
  await page.getByRole("heading", { name: "Restored topics" }).waitFor({ state: "detached" });
});

test("the views of a tiered topic show its local and its total size", async () => {
  await using cluster = await startTiered(newBucket(), ["a".repeat(300), "b"], 3);
  await write(cluster, "orders", "c");
  await using page = await openConsole(`http://127.0.0.1:${cluster.node(1).adminAddress!.port}/`);
  await open(page, "Topics");
  await page.getByRole("row", { name: /orders.* 3 69\sB 508\sB$/ }).waitFor();
  await checkView(page, "topics-tiered");
  await page.getByRole("link", { name: "orders" }).click();
  await page.getByRole("link", { name: "Partitions" }).click();
  await page.getByRole("row", { name: / 0 3 2 69\sB 508\sB$/ }).waitFor();
  await checkView(page, "topic-tiered");
});
