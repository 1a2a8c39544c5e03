/** Groups, transactions, and the overview while a node fails. */
import { expect, test } from "bun:test";
import { Admin, Consumer, Producer } from "../../../mod.ts";
import { ask } from "../../support/admin/ask_node.ts";
import { TestCluster } from "../../support/cluster.ts";
import { loseTransactions } from "../../support/lose_transactions.ts";
import {
  checkView,
  choose,
  click,
  consoleUrl,
  open,
  openConsole,
  openEager,
  PHONE,
  sharedCluster,
  submit,
  submitLoss,
} from "../../support/console/support.ts";

const HOUR_MS = 3_600_000;

/** Repeats the request while a leader or coordinator is not ready. */
async function call(cluster: TestCluster, method: string, path: string, body?: unknown) {
  for (;;) {
    const answer = await ask(cluster, 1, method, path, body);
    if (answer.status === 503) continue;
    expect(answer.status, JSON.stringify(answer.body)).toBeLessThan(300);
    return answer.body;
  }
}

/** Creates a topic with records that are 50, 30, 20 and 2 hours old, and a group that has read three of them. */
async function fill(cluster: TestCluster, topic: string, groupId: string): Promise<void> {
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === 3);
  await call(cluster, "PUT", `/topics/${topic}`, { partitions: 1 });
  const records = [50, 30, 20, 2].map((hours) => ({ value: "a", timestamp: Date.now() - hours * HOUR_MS }));
  await call(cluster, "POST", `/topics/${topic}/records`, { records });
  await call(cluster, "POST", `/groups/${encodeURIComponent(groupId)}/offsets/reset`, {
    to: { kind: "offset", offset: 3 },
    topics: [{ topic }],
  });
}

test("a user finds out why a group is behind, replays a day, and deletes the group", async () => {
  const cluster = await sharedCluster();
  const groupId = "<b>a/../%41 ?#</b>";
  const path = `/groups/${encodeURIComponent(groupId)}`;
  await fill(cluster, "invoices", groupId);
  for (const _ of [1, 2]) for (const id of cluster.ids) await cluster.node(id).history.sample();
  await using page = await openEager(`${consoleUrl(cluster)}#/groups?q=invoices`);
  await page.getByRole("row", { name: "invoices Far behind classic 0 1 2 h" }).waitFor();
  await checkView(page, "groups");
  const size = page.viewportSize()!;
  await page.setViewportSize(PHONE);
  await page.getByRole("row", { name: "Group State Lag Time behind Topics" }).waitFor();
  await page.setViewportSize(size);
  await open(page, groupId);
  await page.getByText("Behind, because no consumer runs").waitFor();
  await checkView(page, "group");

  const { bootstrapServers } = cluster;
  await using consumer = await Consumer.connect({ bootstrapServers, groupId, clientId: "printer", autoCommitIntervalMs: null });
  consumer.subscribe(["invoices"]);
  while ((await consumer.poll(1_000)).length === 0);
  await open(page, "Members");
  await page.getByRole("row", { name: /printer 127.0.0.1 .* invoices: 0 1 2 h/ }).waitFor();
  await click(page, "Replay or skip");
  await page.getByText("Stop 1 consumer first").waitFor();
  expect(await page.getByRole("button", { name: "Reset offsets" }).isDisabled()).toBe(true);
  await consumer.close();
  await page.getByText("The group will read 1 record again").waitFor();
  await checkView(page, "reset");
  await page.getByLabel("New position").selectOption("latest");
  await page.getByText("The group will never read 1 record").waitFor();
  await page.getByLabel("New position").selectOption("day");
  await page.getByText("The group will read 1 record again").waitFor();
  expect((await call(cluster, "GET", `${path}/offsets`)).offsets).toMatchObject([{ committedOffset: 3 }]);
  await submitLoss(page, "Reset offsets", /read \d+ records? again/);
  expect((await call(cluster, "GET", `${path}/offsets`)).offsets).toMatchObject([{ committedOffset: 2 }]);

  await choose(page, "Delete offsets");
  await submitLoss(page, "Delete offsets", "loses its position");
  await page.getByText("The lag appears when").waitFor();
  await choose(page, "Delete group");
  await submit(page, "Delete group");
  expect((await ask(cluster, 1, "GET", path)).status).toBe(404);
});

test("open and hanging transactions are listed and aborted", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, settings: { "admin.listener": "127.0.0.1:0" } });
  const { bootstrapServers } = cluster;
  await call(cluster, "PUT", "/topics/ledger", { partitions: 1 });
  await using cleanup = new AsyncDisposableStack();
  const begin = async (transactionalId: string) => {
    const producer = await Producer.connect({ bootstrapServers, transactionalId });
    const [sent, finish] = [Promise.withResolvers<unknown>(), Promise.withResolvers<void>()];
    const ended = producer.transaction((open) => {
      sent.resolve(open.send({ topic: "ledger", value: "a", timestamp: Date.now() - HOUR_MS }));
      return finish.promise;
    });
    cleanup.defer(async () => {
      finish.resolve();
      await expect(ended).rejects.toThrow();
      await producer.close();
    });
    await sent.promise;
  };
  await begin("forgotten");
  await using admin = await Admin.connect({ bootstrapServers });
  await loseTransactions(admin);
  await begin("slow");
  await using page = await openConsole(`${consoleUrl(cluster)}#/transactions`);
  const abortHanging = page.getByRole("button", { name: /Abort the transaction of producer \d+ in ledger:0/ });
  await abortHanging.waitFor();
  await checkView(page, "transactions");
  await click(page, "Abort slow");
  await page.getByText("has written to ledger:0").waitFor();
  await submitLoss(page, "Abort transaction", 'open transaction of "slow"');
  await page.getByText("No open transactions").waitFor();
  await abortHanging.click();
  await submitLoss(page, "Abort transaction", 'has written to "ledger-0"');
  await page.getByText("No hanging transactions").waitFor();
  expect(await call(cluster, "GET", "/topics/ledger/partitions/0/records")).toMatchObject({ highWatermark: 4, lastStableOffset: 4 });
});

test("the console shows that a node is killed, stays usable, and shows its recovery", async () => {
  await using cluster = await TestCluster.start({
    settings: { "admin.listener": "127.0.0.1:0", "offsets.topic.num.partitions": "3", "lag.ignored.groups": "printing" },
  });
  await fill(cluster, "invoices", "printing");
  const { coordinator } = await call(cluster, "GET", "/groups/printing");
  const survivor = coordinator % 3 + 1;
  for (const id of cluster.ids) await cluster.node(id).history.sample();
  for (const id of cluster.ids) cluster.setClockAhead(id, 20_000);
  await using page = await openEager(consoleUrl(cluster, survivor));
  await page.getByText("Checked 3 nodes and found no problem").waitFor();
  await page.getByText("Produce latency").waitFor();
  await page.locator(".plot .u-over").first().hover();
  await page.locator("figure", { hasText: "Free disk" }).getByText(/\d\d:\d\d:\d0 UTC/).waitFor();
  await checkView(page, "overview");

  cluster.kill(coordinator);
  await page.getByRole("row", { name: new RegExp(`^${coordinator} .*Unreachable`) }).waitFor();
  await page.getByRole("region", { name: "Problems" }).getByText(new RegExp(`node ${coordinator}`, "i")).first().waitFor();
  await checkView(page, "overview-failure");
  await open(page, "Groups");
  await open(page, "printing");
  await page.getByText("Behind, because no consumer runs").waitFor();

  await open(page, "Overview");
  await page.getByText("2 of 3", { exact: true }).first().waitFor();
  cluster.setClockAhead(coordinator, 20_000);
  await cluster.start(coordinator);
  await page.getByText("Checked 3 nodes and found no problem").waitFor();
  await page.getByRole("row", { name: new RegExp(`^${coordinator} .*Running`) }).waitFor();
});
