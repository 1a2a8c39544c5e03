/** The view "Nodes": the plan, running moves, and the removal of a node. */
import { expect, test } from "bun:test";
import { Producer } from "../../../lib/connect.ts";
import { createTopic } from "../../support/node/orders.ts";
import { TestCluster } from "../../support/cluster.ts";
import { checkView, click, consoleUrl, openConsole, submit, submitLoss } from "../../support/console/support.ts";

test("an administrator sees the plan, removes a node with progress, and cancels that", async () => {
  const settings = { "admin.listener": "127.0.0.1:0", "balance.enable": "false", "move.bytes.per.second": "1024" };
  await using cluster = await TestCluster.start({ settings });
  await createTopic(cluster, "orders", [[3], [3], [3]]);
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  for (let count = 0; count < 12; count++) await producer.send({ topic: "orders", partition: count % 3, value: "x".repeat(900_000) });
  await using page = await openConsole(`${consoleUrl(cluster)}#/nodes`);
  await page.getByText("The cluster is balanced").waitFor();
  await click(page, "Unpin orders");
  await submit(page, "Unpin");
  await page.getByRole("cell", { name: "Even out replicas" }).first().waitFor();
  await checkView(page, "nodes");

  await click(page, "Remove node 3");
  await submitLoss(page, "Remove node", "Removes node 3 for good");
  await page.getByRole("table", { name: "Running moves" }).getByRole("progressbar").first().waitFor();
  await checkView(page, "nodes-leaving");
  await click(page, "Keep node 3");
  await submit(page, "Keep node");
  expect(cluster.node(1).controller.image.leaving.size).toBe(0);
  await click(page, "Balance now");
  await cluster.until(({ topics }) => topics.get("orders")!.partitions.filter(({ replicas }) => replicas[0] === 3).length === 1);

  await click(page, "Change voters");
  await page.getByLabel("Voters", { exact: true }).selectOption({ label: "Remove voter 3" });
  await checkView(page, "nodes-voters");
  await submit(page, "Change");
  expect(cluster.node(1).controller.core.voters).toHaveLength(2);
  await click(page, "Change voters");
  await submit(page, "Change");
  await cluster.until((image) => !image.configs("broker", "").has("controller.quorum.size"));
});

test("an administrator checks whether a node may stop, and raises the version level", async () => {
  let levelMax = 5;
  await using cluster = await TestCluster.start({
    settings: { "admin.listener": "127.0.0.1:0" },
    tuningOf: (id) => id === 3 ? { levelMax } : {},
  });
  await cluster.stop(3);
  await using page = await openConsole(`${consoleUrl(cluster)}#/nodes`);
  await page.getByText("2 of 3 nodes run a newer version").waitFor();
  await click(page, "Stop check for node 2");
  await page.getByText("The metadata would lose its majority").waitFor();
  levelMax = 6;
  await cluster.start(3);
  await page.getByText("The other nodes can take over").waitFor();
  await click(page, "Close");
  await page.getByText("It rises to 6 in").waitFor();
  await checkView(page, "nodes-upgrade");
  await click(page, "Raise now");
  await submit(page, "Raise level");
  expect(cluster.node(1).controller.versions.status().level).toBe(6);
});
