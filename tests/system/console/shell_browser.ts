/** The frame of the console: keyboard, preferences, a reverse proxy, and a node that dies. */
import { expect, test } from "bun:test";
import { Broker } from "../../../mod.ts";
import { ask } from "../../support/admin/ask_node.ts";
import { freePort } from "../../support/free_ports.ts";
import { checkView, consoleUrl, openConsole, sharedCluster } from "../../support/console/support.ts";

test("the keyboard reaches a topic, the search field and the content", async () => {
  const cluster = await sharedCluster();
  await ask(cluster, 1, "PUT", "/topics/jump-target", {});
  await using page = await openConsole(`${consoleUrl(cluster)}#/nothing/%`);
  await page.getByText("There is no such page").waitFor();
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await page.locator("main:focus").waitFor();
  await page.keyboard.press("Control+k");
  await page.getByRole("combobox", { name: "Topic, group or view" }).pressSequentially("jump-t");
  await page.getByRole("option", { name: "jump-target" }).waitFor();
  await checkView(page, "jump");
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "jump-target" }).waitFor();
  await page.getByRole("link", { name: "Security" }).click();
  await page.getByRole("searchbox").waitFor();
  await page.keyboard.press("/");
  await page.locator("input[type=search]:focus").waitFor();
  await page.getByLabel("Theme").selectOption("dark");
  await page.reload();
  await page.locator("html[data-theme=dark]").waitFor();
});

test("logins and changes work behind a proxy with a path prefix, and the console survives a restart of the node", async () => {
  const port = freePort();
  await using proxy = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch(request) {
      const { pathname, search } = new URL(request.url);
      if (!pathname.startsWith("/tools/kafka")) return new Response("Outside of the prefix", { status: 404 });
      return fetch(new Request(`http://127.0.0.1:${port}${pathname.slice("/tools/kafka".length)}${search}`, request), { decompress: false })
        .catch(() => new Response("Bad gateway", { status: 502 }));
    },
  });
  const origin = `http://console.localhost:${proxy.port}`;
  const start = () =>
    Broker.start({ storage: "memory", admin: `127.0.0.1:${port}`, users: { ada: "grün" }, settings: { "admin.origins": origin } });
  await using first = await start();
  await using page = await openConsole(`${origin}/tools/kafka#/security/users`);
  const logIn = async () => {
    await page.getByLabel("User").fill("ada");
    await page.getByLabel("Password").fill("grün");
    await page.keyboard.press("Enter");
    await page.getByRole("cell", { name: "ada", exact: true }).waitFor();
  };
  await logIn();
  expect(await page.context().cookies()).toMatchObject([{ path: "/tools/kafka/v1", httpOnly: true, sameSite: "Strict" }]);

  await first.close();
  await page.getByRole("link", { name: "Quotas" }).click();
  await page.getByText("The console reconnects by itself").waitFor();
  await page.goBack();
  await using _second = await start();
  await page.getByRole("heading", { name: "Log in" }).waitFor();
  await logIn();
  expect(await page.getByText("The console reconnects by itself").count()).toBe(0);
});
