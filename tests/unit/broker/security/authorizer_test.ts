/** Tests the cache of the authorizer and its log of denials. */
import { expect, test } from "bun:test";
import { Authorizer, NODE_CALLER } from "../../../../lib/broker/mod.ts";
import { groupSetOf } from "../../../../lib/broker/security/login/groups.ts";
import { NodeSettings } from "../../../../lib/config/mod.ts";
import { STANDARD_AUTHORIZER } from "../../../../lib/config/security/acl_settings.ts";
import type { Controller } from "../../../../lib/controller/types.ts";
import { AccessState } from "../../../../lib/state/access/mod.ts";
import { useLog } from "../../../support/node/orders.ts";
import { added, removed } from "../../../support/security/acls.ts";

const collectLog = useLog();
const user = (name: string, host = "10.0.0.7") => ({ principal: `User:${name}`, groups: "", remote: { host, port: 1 } });
const ALICE = user("alice");

function setUp(authorizerLogOnly = false) {
  const time = { ms: 0, mono: () => time.ms, wall: () => 0 };
  const image = { access: new AccessState() };
  const settings = {
    ...new NodeSettings().values,
    authorizerClassName: STANDARD_AUTHORIZER,
    authorizerLogOnly,
    superUsers: "User:a; User:b; Group:root",
  };
  const authorizer = new Authorizer(time, { image } as unknown as Controller, settings as NodeSettings["values"]);
  return { time, image, authorizer, lines: collectLog().lines };
}

test("a cached decision ends with the next change of the ACLs, and with a snapshot of the same revision", () => {
  const { image, authorizer } = setUp();
  const mayRead = () => authorizer.allows(ALICE, "read", "topic", "orders");
  expect(mayRead()).toBe(false);
  image.access.replay(added({}));
  expect(mayRead()).toBe(true);
  image.access = new AccessState();
  image.access.replay(removed({}));
  expect(mayRead()).toBe(false);
});

test("a cached decision applies to no other user, host, operation or resource", () => {
  const { image, authorizer } = setUp();
  image.access.replay(added({ host: "10.0.0.7", principal: "User:xUser:y" }));
  const caller = user("xUser:y");
  expect([authorizer.allows(caller, "read", "topic", "orders"), authorizer.allowsAny(caller, "read", "topic")]).toEqual([true, true]);
  expect([
    authorizer.allows(user("y"), "read", "topic", "ordersUser:x"),
    authorizer.allows(user("xUser:y", "10.0.0.8"), "read", "topic", "orders"),
    authorizer.allows(caller, "write", "topic", "orders"),
    authorizer.allows(caller, "read", "group", "orders"),
    authorizer.allows(caller, "read", "topic", "null"),
  ]).not.toContain(true);
});

test("groups allow and deny, and tokens of one user with different groups share no cached decision", () => {
  const { image, authorizer } = setUp();
  const callers = [["sales"], [], ["sales", "interns"], ["interns"], ["root", "interns"]]
    .map((names) => ({ ...ALICE, groups: groupSetOf(names.map((name) => `Group:${name}`)) }));
  const mayRead = () => callers.map((caller) => authorizer.allows(caller, "read", "topic", "orders"));
  const hasAny = () => callers.map((caller) => authorizer.hasAnyPermission(caller));
  const onlyRoot = [false, false, false, false, true];
  expect([mayRead(), hasAny(), callers.map((caller) => authorizer.isAdministrator(caller))]).toEqual([onlyRoot, onlyRoot, onlyRoot]);
  image.access.replay(added({ principal: "Group:sales" }));
  image.access.replay(added({ principal: "Group:interns", permission: "deny" }));
  expect(mayRead()).toEqual([true, false, false, false, true]);
  expect(callers.map((caller) => authorizer.allowsAny(caller, "read", "topic"))).toEqual(mayRead());
  expect(hasAny()).toEqual([true, false, true, false, true]);
  expect(authorizer.allows(user("Group:sales"), "read", "topic", "orders")).toBe(false);
});

test("super users and nodes need no ACL", () => {
  const { authorizer } = setUp();
  const callers = [user("a"), user("b"), NODE_CALLER, user("c"), user(NODE_CALLER.principal)];
  expect(callers.map((caller) => authorizer.allows(caller, "alter", "cluster"))).toEqual([true, true, true, false, false]);
});

test("a denial names the missing ACL and a command that is safe to paste, or the denying ACL", () => {
  const { image, authorizer, lines } = setUp();
  image.access.replay(added({ resourceName: "secret", permission: "deny" }));
  for (const name of ["orders", "secret", "*", "$(reboot)\nline"]) authorizer.allows(ALICE, "read", "topic", name);
  authorizer.allows(user("CN=a b"), "alter", "cluster");
  expect(lines[0]).toContain(
    'audit: Denied principal=User:alice host=10.0.0.7 operation=read resource=topic:orders missing="allow read on topic orders" ' +
      'fix="barnabas acl add User:alice topic/orders --operation read"',
  );
  expect(lines[1]).toMatch(/deniedBy=.*"secret".*"deny"/);
  for (const line of lines.slice(1, 4)) expect(line.trimEnd()).not.toMatch(/fix=|\n/);
  expect(lines[4]).toContain(`barnabas acl add 'User:CN=a b' cluster --operation alter`);
});

test("authorizer.log.only allows a request and logs its denial", () => {
  const { authorizer, lines } = setUp(true);
  expect([authorizer.allows(ALICE, "alter", "cluster"), authorizer.allowsQuietly(ALICE, "describe", "topic", "a")]).toEqual([true, true]);
  expect(authorizer.grants(ALICE, "create", "cluster")).toBe(false);
  expect(lines).toEqual([expect.stringContaining("audit: Would deny principal=User:alice")]);
});

test("a flood of denials is limited, and does not hide those of other users", () => {
  const { time, authorizer, lines } = setUp();
  const deny = (count: number, nameOf: (at: number) => string, callerOf = (_at: number) => ALICE) => {
    for (let at = 0; at < count; at++) authorizer.allows(callerOf(at), "read", "topic", nameOf(at));
    return lines.length;
  };
  expect(deny(100, () => "orders")).toBe(5);
  expect(deny(500, (at) => `t${at}`)).toBe(200);
  expect(deny(900, () => "orders", (at) => user(`u${at}`))).toBe(1_000);
  time.ms = 10_000;
  expect(deny(1, () => "orders")).toBe(1_001);
  expect(lines.at(-1)).toContain("suppressedBefore=100");
});
