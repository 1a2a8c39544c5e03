/** Signs of trouble, the head of a topic's page, long names, and the name of the cluster. */
import { expect, test } from "bun:test";
import { passwordChanges } from "../../../lib/broker/mod.ts";
import { TestCluster } from "../../support/cluster.ts";
import { startLaggingNode } from "../../support/console/lagging_node.ts";
import {
  checkView,
  choose,
  click,
  consoleUrl,
  cutOffElements,
  lossDialog,
  open,
  openConsole,
  openEager,
  PHONE,
} from "../../support/console/support.ts";

test("a user sees a stuck group on the overview, follows it to its record, and reaches the actions of the topic with keys", async () => {
  await using node = await startLaggingNode();
  await node.call("PATCH", "/cluster/configs", { set: { "cluster.name": "production" } });
  for (const [group, offset] of [["brewing", 1], ["archive", 0], ["tasting", 2]] as const) await node.commit(group, offset);
  for (const group of ["brewing", "new"]) await node.join(group);
  await node.passMinutes(3);
  await using page = await openConsole(consoleUrl(node.cluster));
  await page.getByText("1 group (archive) is far behind").waitFor();
  const record = "#/topics/tea/records?record=0%3A1&partitions=0&order=oldest&offset=1";
  expect(await page.getByRole("link", { name: "on a record" }).getAttribute("href")).toBe(record);
  expect(await page.getByText("Healthy").count()).toBe(0);
  await checkView(page, "trouble");
  await open(page, "Groups");
  await page.getByRole("row", { name: /new tea Stable \w+ 1 Unknown/ }).waitFor();
  expect(await page.locator("td .badge").allTextContents()).toEqual(["Stuck", "Far behind", "Stable", "No members"]);
  expect(await page.locator(".badge.good").count()).toBe(0);
  await open(page, "new");
  await page.getByText("The lag in tea:0 is unknown").waitFor();
  await page.goBack();
  await open(page, "brewing");
  await page.getByText("Stuck on a record.").waitFor();
  await open(page, "offset 1 of tea:0");
  expect(page.url()).toEndWith(record);
  await page.locator("pre", { hasText: "poison" }).waitFor();

  await node.call("POST", "/topics/tea/records", { records: [{ value: "black" }] });
  await page.goto(`${consoleUrl(node.cluster)}#/topics/tea/partitions`);
  await page.getByText(/^Throughput[\d.]*[1-9] records.s.*Retention7 dReaders4 groups1 stuck1 far behind/).waitFor();
  await page.getByRole("button", { name: "Actions" }).press("Enter");
  await page.locator(":focus", { hasText: "Add partitions" }).press("ArrowUp");
  await checkView(page, "topic-menu");
  await page.locator(":focus", { hasText: "Delete topic" }).press("Escape");
  await page.locator("[aria-expanded=false]:focus", { hasText: "Actions" }).waitFor();
  await choose(page, "Delete records");
  await click(page, "Delete 3 records");
  await lossDialog(page).getByText("production").waitFor();
  expect(await page.title()).toBe("tea · production");
});

test("long names keep their ends, and a phone shows all of a long list", async () => {
  await using node = await startLaggingNode();
  const names = Array.from({ length: 101 }, (_, at) => `a-long-application-id-KSTREAM-AGGREGATE-STATE-STORE-0000000${100 + at}-changelog`);
  await node.call("POST", "/topics", { topics: names.map((name) => ({ name, partitions: 1 })) });
  await using page = await openConsole(`${consoleUrl(node.cluster)}#/topics`);
  const link = (at: number) => page.getByRole("link", { name: names[at]!, exact: true });
  expect((await link(0).screenshot()).equals(await link(1).screenshot())).toBe(false);
  expect((await cutOffElements(page)).join()).toContain("KSTREAM");
  await page.setViewportSize(PHONE);
  await click(page, "Show more");
  await link(100).waitFor();
  expect(await cutOffElements(page)).toEqual([]);
});

test("the name of the cluster and its lost majority show before the login, and to a user without permissions", async () => {
  const security = {
    "listener.security.protocol.map": "ADMIN:SASL_PLAINTEXT",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  };
  await using cluster = await TestCluster.start({
    settings: { "admin.listener": "127.0.0.1:0", "cluster.name": "production", "cluster.color": "red", ...security },
  });
  await cluster.until(({ brokers }) => brokers.size === 3);
  const { controller, services: { io } } = cluster.node(1);
  await controller.changeAccess(passwordChanges(io, "ada", "secret"), io.deadlines.in("test", 30_000));
  for (const id of [2, 3]) cluster.kill(id);
  await using page = await openEager(consoleUrl(cluster));
  await page.getByText("production").waitFor();
  await checkView(page, "login-named");
  expect(await page.title()).toBe("Log in · production");
  expect(await page.locator("link[rel=icon]").getAttribute("href")).toContain("c62a2f");
  const banner = page.getByRole("alert").getByText("reaches no majority");
  await banner.waitFor();
  await page.getByLabel("User").fill("ada");
  await page.getByLabel("Password").fill("secret");
  await click(page, "Log in");
  await open(page, "Groups");
  await page.setViewportSize(PHONE);
  await page.reload();
  await page.getByRole("banner").getByText("production").waitFor();
  await page.getByText("Tell an administrator").waitFor();
  await cluster.start(2);
  await banner.waitFor({ state: "detached" });
});
