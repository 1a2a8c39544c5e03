/** Single sign-on at a real provider, behind a load balancer with a path prefix and without sticky sessions. */
import { expect, test } from "bun:test";
import { STANDARD_AUTHORIZER } from "../../../lib/config/mod.ts";
import { added } from "../../support/security/acls.ts";
import { TestCluster } from "../../support/cluster.ts";
import { freePort } from "../../support/free_ports.ts";
import { linesUntil } from "../../support/lines.ts";
import { checkView, click, consoleUrl, open, openConsole } from "../../support/console/support.ts";

const PREFIX = "/tools/kafka/";
const SIGN_ON = "Log in with single sign-on";

async function start(stack: AsyncDisposableStack) {
  let requests = 0;
  const balancer = stack.use(Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch(request): Promise<Response> {
      const { pathname, search } = new URL(request.url);
      const node = pathname.endsWith("/sso/start") ? 1 : 2 + requests++ % 2;
      return fetch(new Request(consoleUrl(cluster, node) + pathname.slice(PREFIX.length) + search, request), { decompress: false })
        .catch(() => new Response("Bad gateway", { status: 502 }));
    },
  }));
  const [origin, port] = [`http://console.localhost:${balancer.port}`, freePort()];
  const command = [process.execPath, `${import.meta.dir}/provider.mjs`, String(port), origin + PREFIX];
  const provider = stack.use(Bun.spawn(command, { stdout: "pipe", stderr: "ignore" }));
  const settings = {
    "admin.listener": "127.0.0.1:0",
    "admin.origins": origin,
    "listener.security.protocol.map": "ADMIN:SASL_PLAINTEXT",
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "sasl.oauthbearer.expected.issuer": `http://127.0.0.1:${port}`,
    "sasl.oauthbearer.groups.claim.name": "groups",
    "admin.sso.client.id": "console",
    "admin.sso.client.secret": "secret",
    "admin.sso.user.claim.name": "email",
  };
  const cluster = stack.use(await TestCluster.start({ settings }));
  await cluster.until(({ brokers }) => brokers.size === 3);
  expect((await linesUntil(provider.stdout, /^ready$/)).found).toBe(true);
  return { url: origin + PREFIX, node: cluster.node(1) };
}

test("a user signs on, returns to the opened link, and gets access through a group", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, node } = await start(stack);
  await using page = await openConsole(`${url}?code=planted&state=planted`);
  await page.getByText("This login was not started in this tab").waitFor();

  const link = `${url}#/security/check?user=bob&type=cluster`;
  await page.goto(link);
  await click(page, SIGN_ON);
  await open(page, "[ Cancel ]");
  await page.getByText("has denied the login, or you have cancelled it").waitFor();
  await checkView(page, "sign-on");

  await click(page, SIGN_ON);
  await page.getByPlaceholder("Enter any login").fill("kim");
  await page.getByPlaceholder("and password").fill("any");
  await click(page, "Sign-in");
  await click(page, "Continue");
  await page.getByRole("heading", { name: "You have no access yet" }).waitFor();
  expect(await page.getByRole("definition").allInnerTexts()).toEqual(["User:kim@example.com", "berlin, sales"]);
  expect([page.url(), await page.evaluate("sessionStorage.length")]).toEqual([link, 0]);
  expect(await page.context().cookies(`${url}v1/me`)).toMatchObject([{ path: `${PREFIX}v1`, httpOnly: true, sameSite: "Strict" }]);
  await checkView(page, "no-access");

  const acl = added({ principal: "Group:sales", operation: "describe", resourceType: "cluster", resourceName: "kafka-cluster" });
  await node.controller.changeAccess([acl], node.services.io.deadlines.in("test", 30_000));
  await page.reload();
  await page.getByText('Denied: "describe" on the cluster').waitFor();
  await page.getByLabel("Member of").fill("support; sales");
  await page.getByText("This ACL decides: Allow Group:sales").waitFor();
  await click(page, "Log out");
  await page.getByRole("button", { name: SIGN_ON }).waitFor();
});
