/** The area for queues. */
import { expect, test } from "bun:test";
import { ask } from "../../support/admin/ask_node.ts";
import {
  checkView,
  choose,
  click,
  consoleUrl,
  open,
  openConsole,
  sharedCluster,
  submit,
  submitLoss,
} from "../../support/console/support.ts";

test("a user finds the dead letters of a queue, sends them back, and deletes the queue", async () => {
  const cluster = await sharedCluster();
  const call = async (method: string, path: string, body?: unknown) => {
    for (;;) {
      const answer = await ask(cluster, 1, method, path, body);
      if (answer.status === 503) continue;
      expect(answer.status, JSON.stringify(answer.body)).toBeLessThan(300);
      return answer.body;
    }
  };
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === 3);
  await call("PUT", "/queues/mailer", { topics: ["emails"], partitions: 1 });
  await call("POST", "/topics/emails/records", { records: ["ann", "<b>bob</b>", "cy"].map((to) => ({ value: JSON.stringify({ to }) })) });
  const { records } = await call("POST", "/queues/mailer/receive", { topics: ["emails"], maxRecords: 2 });
  await call("POST", "/queues/mailer/acknowledge", {
    action: "reject",
    receipts: records.map(({ receipt }: { receipt: string }) => receipt),
  });
  while ((await call("GET", "/queues/mailer")).dead < 2);

  await using page = await openConsole(`${consoleUrl(cluster)}#/groups/mailer`);
  await page.getByText('{"to":"<b>bob</b>"}').waitFor();
  await checkView(page, "queue");
  await page.getByRole("button", { name: "Details" }).first().click();
  await checkView(page, "queue-letter");
  await click(page, "Close");
  await page.getByRole("link", { name: "Queues", exact: true }).first().click();
  await page.getByRole("row", { name: /mailer emails 1 0 0 .* 2/ }).waitFor();
  await checkView(page, "queues");
  await open(page, "mailer");
  await click(page, "Send back");
  await submit(page, "Send back");
  await page.getByText("No dead letters").waitFor();
  expect(await call("GET", "/queues/mailer")).toMatchObject({ waiting: 3, dead: 0 });
  await choose(page, "Delete queue");
  await submitLoss(page, "Delete queue", "forgets which records");
  await page.getByText("No queues yet").waitFor();
});
