/** Topics, settings and the first view of an empty cluster. */
import { expect, test } from "bun:test";
import { ask } from "../../support/admin/ask_node.ts";
import { TestCluster } from "../../support/cluster.ts";
import {
  checkView,
  choose,
  click,
  consoleUrl,
  lossDialog,
  open,
  openConsole,
  sharedCluster,
  submit,
  submitLoss,
} from "../../support/console/support.ts";

test("an empty cluster shows its addresses and creates sample data, which stays visible when a node dies", async () => {
  await using cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0", "offsets.topic.num.partitions": "1" } });
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === 3);
  await using page = await openConsole(`${consoleUrl(cluster)}#/topics`);
  await open(page, "kcat");
  await page.getByText(`kcat -b ${cluster.bootstrapServers.join()}`).waitFor();
  await checkView(page, "welcome");
  await click(page, "Create sample data");
  await page.getByText("Created the sample data").waitFor();
  await page.getByRole("row", { name: /page-views Healthy 3 3 2,000/ }).waitFor();
  const { offsets } = (await ask(cluster, 1, "GET", "/groups/billing/offsets")).body as { offsets: { lag: number }[] };
  expect(offsets.reduce((sum, { lag }) => sum + lag, 0)).toBe(124);
  await checkView(page, "topics");

  cluster.kill(3);
  await cluster.until(({ brokers }) => [...brokers.values()].some(({ fenced }) => fenced));
  await page.getByLabel("Search topics").fill("PAY");
  await page.getByText("1 topic", { exact: true }).waitFor();
  await open(page, "payments");
  await open(page, "Partitions");
  await page.getByText("3 under-replicated").waitFor();
  expect(await page.getByText("3 offline").count()).toBe(3);
  await checkView(page, "partitions");
  await open(page, "Replicas of partition 0");
  await page.getByRole("row", { name: "Node 3 offline – – –" }).waitFor();
});

test("a user creates a topic, changes it, deletes records, and deletes it", async () => {
  const cluster = await sharedCluster();
  const get = async (path: string) => (await ask(cluster, 2, "GET", `/topics/lifecycle${path}`)).body;
  await using page = await openConsole(`${consoleUrl(cluster)}#/topics`);
  await click(page, "Create topic");
  await page.getByLabel("Name").fill("lifecycle");
  await page.getByLabel("Keep records for").fill("2 d");
  await page.getByLabel("Replicas").fill("9");
  await click(page, "Create");
  await page.getByRole("dialog").getByRole("alert").waitFor();
  await checkView(page, "create-topic");
  await page.getByLabel("Replicas").fill("3");
  await submit(page, "Create");

  await page.getByRole("navigation", { name: "Topic" }).getByRole("link", { name: "Settings" }).click();
  await click(page, "Edit retention.bytes");
  await page.getByLabel("Value").fill("9007199254740993");
  await submit(page, "Save");
  await page.getByText("9007199254740993").waitFor();
  expect((await get("")).configs).toEqual({ "retention.ms": "172800000", "retention.bytes": "9007199254740993" });
  await checkView(page, "topic-settings");
  await click(page, "Reset retention.ms");
  await page.getByText("The value will be 7 d").waitFor();
  await submit(page, "Reset");
  expect((await get("")).configs).toEqual({ "retention.bytes": "9007199254740993" });

  const records = ["a", "b", "c"].map((value) => ({ partition: 0, value }));
  expect((await ask(cluster, 1, "POST", "/topics/lifecycle/records", { records })).status).toBe(200);
  await choose(page, "Add partitions");
  await submit(page, "Add");
  await choose(page, "Delete records");
  await page.getByRole("dialog").getByLabel("Partition").selectOption("0");
  await page.getByLabel("Before offset").fill("2");
  await submitLoss(page, "Delete 2 records", 'Deletes 2 records of "lifecycle-0"');
  expect((await get("")).partitions).toMatchObject([{ startOffset: 2, highWatermark: 3 }, { partition: 1 }]);

  await choose(page, "Delete topic");
  await page.getByRole("dialog").getByText("1 record (").waitFor();
  await page.getByLabel('Type "lifecycle" to confirm').fill("lifecycle");
  await submitLoss(page, "Delete", 'Deletes topic "lifecycle" with 1 record');
  expect((await get("")).status).toBe(404);
});

test("a shorter retention and fewer replicas need a confirmation that names the loss and the cluster", async () => {
  const cluster = await sharedCluster();
  const get = async () => (await ask(cluster, 2, "GET", "/topics/careful")).body;
  await ask(cluster, 1, "PUT", "/topics/careful", { partitions: 2, replicationFactor: 3 });
  const records = [0, 1].map((partition) => ({ partition, value: "a" }));
  expect((await ask(cluster, 1, "POST", "/topics/careful/records", { records })).status).toBe(200);
  await using page = await openConsole(`${consoleUrl(cluster)}#/topics/careful/settings`);
  await click(page, "Edit retention.ms");
  await page.getByLabel("Value").fill("1 h");
  await click(page, "Save");
  await lossDialog(page).getByText('In topic "careful", this deletes from now on: records older than 1 hour.').waitFor();
  await lossDialog(page).getByText(cluster.node(1).controller.image.clusterId).waitFor();
  await checkView(page, "loss");
  // Neither the second click of a double click nor a second Enter accepts the loss.
  await page.getByRole("button", { name: "Accept the loss" }).dispatchEvent("click", { detail: 2 });
  expect(await lossDialog(page).isVisible()).toBe(true);
  await page.keyboard.press("Enter");
  await lossDialog(page).waitFor({ state: "detached" });
  expect((await get()).configs).toEqual({});
  await submitLoss(page, "Save", "records older than 1 hour");
  expect((await get()).configs).toEqual({ "retention.ms": "3600000" });

  await choose(page, "Delete records");
  await submitLoss(page, "Delete 2 records", '"careful-1"');
  expect((await get()).recordCount).toBe(0);
  await choose(page, "Change replicas");
  await page.getByLabel("Replicas of each partition").fill("1");
  await submitLoss(page, "Change", "keeps 1 of 3 replicas");
});

test("a user changes a setting of all nodes, and sees its source on one node", async () => {
  const cluster = await sharedCluster();
  await using page = await openConsole(`${consoleUrl(cluster)}#/settings?q=metrics.topics.max`);
  await click(page, "Edit metrics.topics.max");
  await page.getByLabel("Value").fill("777");
  await submit(page, "Save");
  await open(page, "Node 2");
  await page.getByText("Needs a restart").first().waitFor();
  await page.getByLabel("Search settings").fill("metrics.");
  await page.getByRole("listitem").filter({ hasText: /metrics\.topics\.max.*777Set for the cluster/ }).waitFor();
  await checkView(page, "node-settings");
  expect((await ask(cluster, 1, "PATCH", "/cluster/configs", { remove: ["metrics.topics.max"] })).status).toBe(200);
});

test("a user adds replicas, sees the progress, cancels, and moves a partition", async () => {
  await using cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0", "move.bytes.per.second": "1" } });
  await ask(cluster, 1, "PUT", "/topics/growing", { replicas: [[1], [2]] });
  for (let at = 0; at < 9; at++) {
    await ask(cluster, 1, "POST", "/topics/growing/records", { records: [{ partition: 0, value: "x".repeat(9_000) }] });
  }
  await using page = await openConsole(`${consoleUrl(cluster)}#/topics/growing/partitions`);
  await choose(page, "Change replicas");
  await page.getByLabel("Replicas of each partition").fill("3");
  await submit(page, "Change");
  await page.getByText("1 partition moving").waitFor();
  await checkView(page, "moves");
  await click(page, "Cancel moves");
  await submit(page, "Return to the former replicas");
  await open(page, "Replicas of partition 1");
  await click(page, "Move to other nodes");
  await page.getByRole("checkbox", { name: "Node 2" }).uncheck();
  await page.getByLabel("Preferred leader").selectOption("Node 3");
  await checkView(page, "move");
  await submitLoss(page, "Move", "keeps 2 of 3 replicas");
  await cluster.until(({ topics }) => topics.get("growing")!.partitions.map(({ replicas }) => replicas.join()).join(" ") === "1 3,1");
});
