/** Logins, permissions, the read-only mode, and the views of users, ACLs, quotas and the log. */
import { resetSync } from "@logtape/logtape";
import { expect, test } from "bun:test";
import type { Page } from "playwright-core";
import { configureLog, logOf, LogRing } from "../../../lib/telemetry/mod.ts";
import { Broker } from "../../../mod.ts";
import { basic, send } from "../../support/security/http_client.ts";
import { TestCluster } from "../../support/cluster.ts";
import { checkView, consoleUrl, openConsole, submitLoss } from "../../support/console/support.ts";

const HOSTILE = "<img src=x onerror=alert(1)>/%2F\u202e";

const start = (settings = {}, tls = false) =>
  Broker.start({
    storage: "memory",
    tls,
    admin: "127.0.0.1:0",
    topics: ["orders", "salaries"],
    users: { admin: "admin-secret", alice: "alice-secret" },
    acls: [{ principal: "User:alice", operation: "read", resourceType: "topic", resourceName: "orders" }],
    settings: { "super.users": "User:admin", "connection.failed.authentication.delay.ms": "0", ...settings },
  });

const open = (broker: Broker, view: string) => openConsole(`http://127.0.0.1:${broker.adminAddress!.port}/#/${view}`);
const press = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();
const fill = (page: Page, label: string, text: string) => page.getByLabel(label, { exact: true }).fill(text);

async function logIn(page: Page, user: string, password = `${user}-secret`): Promise<void> {
  await fill(page, "User", user);
  await fill(page, "Password", password);
  await press(page, "Log in");
}

test("an administrator creates a user with ACLs and a quota, and deletes them", async () => {
  await using broker = await start();
  const listed = async (what: string) => (await send(broker.adminAddress!.port, basic("admin"), `GET /v1/${what}`)).body[what];
  await using page = await open(broker, "security");
  await logIn(page, "admin", "wrong");
  await page.getByText("Invalid username or password").waitFor();
  await checkView(page, "login");
  await logIn(page, "admin");

  await press(page, "Create user");
  await fill(page, "Name", HOSTILE);
  await press(page, "Create");
  await press(page, "Close");
  await page.getByRole("cell", { name: HOSTILE, exact: true }).waitFor();
  await checkView(page, "users");
  await press(page, `Change password of ${HOSTILE}`);
  for (const label of ["Password", "Password again"]) await fill(page, label, "secret");
  await press(page, "Change");
  await page.getByText("Changed the password").waitFor();
  await press(page, `Delete ${HOSTILE}`);
  await submitLoss(page, "Delete user", "Deletes the password");
  await page.getByText("Deleted the user").waitFor();
  expect(await listed("users")).toMatchObject([{ name: "admin" }, { name: "alice" }]);

  await page.getByRole("link", { name: "ACLs", exact: true }).click();
  await press(page, "Add ACLs");
  await page.getByLabel("Role").selectOption("consumer");
  for (const [label, text] of Object.entries({ User: "billing", Topic: "ord", "Consumer group": "bill" })) await fill(page, label, text);
  await page.getByLabel("Names are prefixes").check();
  await page.getByText('There is no user "billing" with a password').waitFor();
  await checkView(page, "add-acls");
  await press(page, "Add");
  await page.getByRole("cell", { name: 'groups that start with "bill"', exact: true }).waitFor();
  expect(await page.getByText("Unknown user").count()).toBe(2);
  await checkView(page, "acls");
  await press(page, 'Delete: Allow User:billing "read" on groups that start with "bill"');
  await submitLoss(page, "Delete ACL", "Deletes 1 ACL");
  await page.getByText("Deleted the ACL").waitFor();
  expect(await listed("acls")).toMatchObject([{ resourceName: "ord", patternType: "prefixed" }, { resourceName: "orders" }]);

  await page.getByRole("link", { name: "Check access" }).click();
  await fill(page, "User", "billing");
  await fill(page, "Name", "orders");
  await page.getByText('This ACL decides: Allow User:billing "read" on topics that start with "ord"').waitFor();
  await checkView(page, "check-access");

  await page.getByRole("link", { name: "Quotas" }).click();
  await press(page, "Add quota");
  await fill(page, "User name", "billing");
  await fill(page, "Fetch", "1048576");
  await press(page, "Save");
  await page.getByRole("cell", { name: "1 MiB/s" }).waitFor();
  await checkView(page, "quotas");
  expect(await listed("quotas")).toEqual([{ user: "billing", consumer_byte_rate: 1048576 }]);
  await press(page, 'Delete quota of user "billing"');
  await press(page, "Delete quota");
  await page.getByText("No quotas").waitFor();
});

test("http:// leads to the console with TLS, where a new user gets a password and then access", async () => {
  await using broker = await start({}, true);
  const { port } = broker.adminAddress!;
  const options = { ignoreHTTPSErrors: true, permissions: ["clipboard-read", "clipboard-write"] };
  await using page = await openConsole(`http://127.0.0.1:${port}/#/security`, options);
  expect(page.url()).toBe(`https://127.0.0.1:${port}/#/security`);
  await logIn(page, "admin");
  await press(page, "Create user");
  await fill(page, "Name", "shop");
  await press(page, "Create");
  await press(page, "Copy password");
  await page.getByText("Copied").waitFor();
  const password = await page.evaluate<string>("navigator.clipboard.readText()");
  await checkView(page, "new-user");
  await press(page, "Grant access");
  await fill(page, "Topic", "orders");
  await press(page, "Add");
  await page.getByRole("cell", { name: "User:shop", exact: true }).waitFor();
  expect(await page.content()).not.toContain(password);
  expect((await send(port, basic("shop", password), "GET /v1/topics/orders", undefined, { ca: broker.ca })).status).toBe(200);
});

test("a user sees only what the ACLs allow, until the password changes", async () => {
  await using broker = await start();
  await using page = await open(broker, "");
  await logIn(page, "alice");
  // Alice may not see the overview, so she starts with her topics.
  await page.getByRole("link", { name: "orders" }).waitFor();
  expect(await page.locator("body").innerText()).not.toMatch(/salaries|Overview|Create topic|Security|\bLog\n/);
  await send(broker.adminAddress!.port, basic("admin"), "PUT /v1/users/alice", { password: "new" });
  await page.getByRole("link", { name: "orders" }).click();
  await logIn(page, "alice", "new");
  await page.getByRole("heading", { name: "orders" }).waitFor();
  await press(page, "Log out");
  await page.getByRole("heading", { name: "Log in" }).waitFor();
});

test("the read-only mode offers no changes", async () => {
  await using broker = await start({ "admin.read.only": "true" });
  await using page = await open(broker, "security/acls");
  await logIn(page, "admin");
  await page.getByRole("cell", { name: "User:alice", exact: true }).waitFor();
  await page.getByText("Read-only").waitFor();
  expect(await page.getByRole("button", { name: /Add|Delete/ }).count()).toBe(0);
});

test("the log of another node is filtered and followed, and a dead node is named", async () => {
  const ring = new LogRing();
  configureLog({ level: "info", format: "json", write() {}, ring });
  using _ = { [Symbol.dispose]: resetSync };
  await using cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0" }, logsOf: (id) => id === 2 ? ring : null });
  await using page = await openConsole(`${consoleUrl(cluster)}#/log`);
  await page.getByText("No log lines").waitFor();
  logOf("storage")("warn", "Planted warning", { topic: HOSTILE });
  await page.getByLabel("Node").selectOption("2");
  await page.getByText("Planted warning").waitFor();
  await checkView(page, "log");
  await page.getByLabel("Level").selectOption("error");
  logOf("storage")("error", "Planted error");
  await page.getByText("Planted error").waitFor();
  expect(await page.getByText("Planted warning").count()).toBe(0);
  cluster.kill(3);
  await page.getByLabel("Node").selectOption("3");
  await page.getByRole("alert").getByText(/node 3/i).waitFor();
});
