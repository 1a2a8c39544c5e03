/** The command line against a broker with TLS, logins and ACLs, over the Kafka protocol and over HTTP. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Broker } from "../../../mod.ts";
import { runWith, type World } from "../../support/cli/fake.ts";

let broker: Broker;

beforeAll(async () => {
  const settings = { "super.users": "User:admin" };
  const users = { admin: "admin-secret", guest: "guest-secret" };
  broker = await Broker.start({ storage: "memory", admin: "127.0.0.1:0", topics: ["orders"], tls: true, users, acls: [], settings });
  await broker.produce("orders", [{ value: "first" }]);
});
afterAll(() => broker.close());

const adminAddress = () => `127.0.0.1:${broker.adminAddress!.port}`;

/** Returns a function that runs a command as this user. */
function as(user: string, password: string, world: World = {}) {
  return (...args: readonly string[]) => {
    const properties = [
      `bootstrap.servers=${broker.bootstrapServers}`,
      "security.protocol=SASL_SSL",
      `ssl.truststore.certificates=${broker.ca.replaceAll("\n", " ")}`,
      "sasl.mechanism=SCRAM-SHA-512",
      `sasl.username=${user}`,
      `sasl.password=${password}`,
    ].join("\n");
    return runWith({ ...world, isReal: true, files: { properties } }, ...args, "--command-config", "properties");
  };
}

const admin = as("admin", "admin-secret");
const failure = (text: string, code = 1) => ({ code, error: expect.stringContaining(text) });

test("user: create, set-password, list and delete", async () => {
  const first = (await admin("user", "create", "bob")).out.trim();
  for (const mechanism of ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]) {
    expect(await as("bob", first)("topic", "list", "-X", `sasl.mechanism=${mechanism}`)).toMatchObject({ code: 0 });
  }
  expect(await admin("user", "create", "bob")).toMatchObject(failure("already exists"));
  expect(await admin("user", "set-password", "bobby")).toMatchObject(failure("does not exist"));
  const withInput = (input: string) => as("admin", "admin-secret", { input })("user", "set-password", "bob", "--password-file", "-");
  expect(await withInput("\n")).toMatchObject(failure("it is empty"));
  expect(await withInput("second one\n")).toMatchObject({ code: 0, out: "" });
  expect(await as("bob", "second one")("topic", "list")).toMatchObject({ code: 0 });
  expect(await as("bob", first)("topic", "list", "-X", "sasl.mechanism=SCRAM-SHA-256")).toMatchObject(
    failure("SASL_AUTHENTICATION_FAILED"),
  );
  expect((await admin("user", "list")).out).toContain("bob    SCRAM-SHA-256, SCRAM-SHA-512\n");
  expect(await admin("user", "delete", "bob", "bobby", "--yes")).toMatchObject(failure('"bobby": the user does not exist'));
  expect((await admin("user", "list")).out).not.toContain("bob");
});

test("acl: a user may read one topic and nothing else, and check explains why", async () => {
  const guest = as("guest", "guest-secret");
  const check = (operation: string) => admin("acl", "check", "guest", operation, "topic/orders");
  expect(await guest("consume", "orders")).toMatchObject(failure("TOPIC_AUTHORIZATION_FAILED"));
  expect(await check("read")).toEqual({
    code: 1,
    out: 'Denied: the resource has no ACLs, and "allow.everyone.if.no.acl.found" is false\n',
    error: "To allow it: barnabas acl add guest topic/orders --operation read\n",
  });
  expect(await admin("acl", "add", "guest", "topic/ord*", "group/billing", "--consumer")).toMatchObject({ code: 0 });
  expect(await check("read")).toMatchObject({ code: 0, out: 'Allowed: an ACL allows "read" on topic/ord* to User:guest\n' });
  expect(await guest("consume", "orders")).toMatchObject({ code: 0, out: "first\n" });
  expect(await guest("consume", "orders", "--group", "other")).toMatchObject(failure("GROUP_AUTHORIZATION_FAILED"));
  expect(await guest("produce", "orders", "second")).toMatchObject(failure("_AUTHORIZATION_FAILED"));
  expect(await guest("acl", "add", "guest", "cluster", "-o", "all")).toMatchObject(failure("CLUSTER_AUTHORIZATION_FAILED"));
  expect(await admin("acl", "add", "guest", "topic/orders", "-o", "read", "--deny")).toMatchObject({ code: 0 });
  expect(await check("read")).toMatchObject({ code: 1, out: 'Denied: an ACL denies "read" on topic/orders to User:guest\n' });
  expect(await admin("acl", "remove", "guest", "--yes")).toMatchObject({ code: 0, error: "Removed 3 ACLs\n" });
  expect(JSON.parse((await admin("acl", "list", "--json")).out)).toMatchObject([{ permission: "deny" }]);
  expect(await admin("acl", "remove", "guest", "--yes")).toMatchObject(failure("No such ACL"));
});

test("acl: an unknown user and a group without effect get a note, and check knows groups", async () => {
  const add = async (user: string) => (await admin("acl", "add", user, "topic/notes", "-o", "read")).error;
  expect(await add("guest")).toBe("Added 1 ACL\n");
  expect(await add("geust")).toContain('There is no user "geust" with a password');
  expect(await add("Group:cn=a,ou=b")).toContain("ACLs for groups have no effect");
  expect(await add("Group:")).toContain("has no name");
  expect(await add("Group:sales-*")).toContain("is no wildcard");
  const { out } = await admin("acl", "check", "kim", "read", "topic/notes", "--member-of", "sales; cn=a,ou=b");
  expect(out).toBe('Allowed: an ACL allows "read" on topic/notes to Group:cn=a,ou=b\n');
});

test("quota: set, list and unset", async () => {
  const list = async () => JSON.parse((await admin("quota", "list", "--json")).out);
  const entity = ["--user", "carol", "--default-client-id"];
  expect(await admin("quota", "set", ...entity, "producer_byte_rate=1KiB", "request_percentage=2.5")).toMatchObject({ code: 0 });
  expect(await list()).toEqual([{
    entity: { user: "carol", clientId: null },
    values: { producer_byte_rate: 1024, request_percentage: 2.5 },
  }]);
  expect(await admin("quota", "unset", ...entity)).toMatchObject({ code: 0 });
  expect(await list()).toEqual([]);
  expect(await admin("quota", "set", "producer_byte_rate=1")).toMatchObject(failure("Choose the clients", 64));
});

test("HTTP commands use the same login, and health needs none", async () => {
  expect(await admin("cluster", "verify")).toMatchObject({ code: 0 });
  expect(await admin("doctor")).toMatchObject({ out: expect.stringContaining("Checked node 1") });
  expect(await admin("cluster", "verify", "--url", adminAddress())).toMatchObject({ code: 0, error: "" });
  expect(await as("guest", "guest-secret")("cluster", "verify")).toMatchObject(failure('User:guest lacks the permission "alter"'));
  expect(await as("admin", "wrong")("cluster", "verify")).toMatchObject(failure("password"));
  expect(await as("admin", "wrong")("cluster", "verify", "--url", adminAddress())).toMatchObject(failure("--command-config FILE"));
  expect(await admin("cluster", "verify", "--url", `http://${adminAddress()}`)).toMatchObject(failure("needs https://", 69));
  expect(await runWith({ isReal: true }, "health", "--url", adminAddress())).toMatchObject({ code: 0, out: "ok\n" });
});

test("a command without client properties says what is missing", async () => {
  const ended = await runWith({ isReal: true }, "topic", "list", "--bootstrap", broker.bootstrapServers);
  expect(ended).toMatchObject(failure("set security.protocol SSL or SASL_SSL in --command-config FILE", 69));
});
