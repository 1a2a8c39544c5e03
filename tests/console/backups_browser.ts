/** Creates, verifies and restores a backup. */
import { expect, test } from "bun:test";
import { Admin, Broker, Producer } from "../../mod.ts";
import { checkView, openConsole } from "./support.ts";

test("an administrator gets a deleted topic back from a backup", async () => {
  await using broker = await Broker.start({
    storage: "memory",
    admin: "127.0.0.1:0",
    topics: ["orders"],
    settings: { "backup.dir": "backups" },
  });
  const { bootstrapServers } = broker;
  await using producer = await Producer.connect({ bootstrapServers });
  await producer.send({ topic: "orders", value: "tea" });
  await using page = await openConsole(`http://127.0.0.1:${broker.adminAddress!.port}/#/backups`);
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  await press("Back up now");
  await press("Back up");
  await page.getByText('Backup of "daily" is done: 1 topic, 1 record').waitFor();

  await using admin = await Admin.connect({ bootstrapServers });
  await admin.deleteTopics(["orders"]);
  await press("Restore daily");
  await checkView(page, "restore");
  await press("Restore");
  await page.getByText('Restore of "daily" is done').waitFor();
  await page.getByRole("button", { name: "Verify daily" }).waitFor();
  await checkView(page, "backups");
  expect(await admin.listOffsets([{ topic: "orders", partition: 0, position: "latest" }])).toMatchObject([{ value: 1 }]);
});
