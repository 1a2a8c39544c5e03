/** The frame of the console. */
import { test } from "bun:test";
import { checkView, consoleUrl, openConsole, sharedCluster } from "./support.ts";

test("an unknown URL says what to do", async () => {
  await using page = await openConsole(`${consoleUrl(await sharedCluster())}#/nothing/%`);
  await page.getByText("There is no such page").waitFor();
  await checkView(page, "not-found");
});
