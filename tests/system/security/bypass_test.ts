/** Ways around logins and ACLs: other listeners, other names and addresses, the cluster's own topics, and printed settings. */
import { expect, test } from "bun:test";
import { settingsReport } from "../../../lib/cli/serve/serve_settings.ts";
import { openCluster } from "../../../lib/client/mod.ts";
import { describeConfigs, loadSettings, NodeSettings } from "../../../lib/config/mod.ts";
import { STANDARD_AUTHORIZER } from "../../../lib/config/security/acl_settings.ts";
import { unpooled } from "../../../lib/io/mod.ts";
import {
  AlterUserScramCredentials,
  encodeBatch,
  errorName,
  ExportUsers,
  FindCoordinator,
  ImportUsers,
  OFFSETS_TOPIC,
  TRANSACTIONS_TOPIC,
} from "../../../lib/protocol/mod.ts";
import { Admin, Broker, type BrokerOptions, Producer } from "../../../mod.ts";
import { io } from "../../support/client/setup.ts";
import { KafkaClient } from "../../support/node/kafka_client.ts";
import { TestCluster } from "../../support/cluster.ts";
import { at, cli, SMALL } from "../../support/transfer/support.ts";
import { basic, send } from "../../support/security/http_client.ts";

/** A spelling of 127.0.0.1 that the node takes for an address on the network. */
const NETWORK = "127.1";
const ACLS_ON = { "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:admin" };
const users = { admin: "admin-secret", alice: "alice-secret" };

async function start(host: string, { settings, ...options }: Partial<BrokerOptions> = {}) {
  const all = { "schema.registry.listener": `${host}:0`, ...settings };
  const broker = await Broker.start({ storage: "memory", admin: `${host}:0`, schemaRegistry: true, ...options, settings: all });
  const ports = { admin: broker.adminAddress!.port, registry: Number(broker.schemaRegistryUrl!.split(":").at(-1)) };
  /** Returns the responses of both HTTP listeners. */
  const both = (headers: Record<string, string> = {}) =>
    Promise.all([send(ports.admin, headers, "GET /v1/topics/t"), send(ports.registry, headers, "GET /config/t?defaultToGlobal=true")]);
  const statuses = async (headers?: Record<string, string>) => (await both(headers)).map(({ status }) => status);
  await broker.createTopic("t");
  return { broker, ports, both, statuses, [Symbol.asyncDispose]: () => broker.close() };
}

test("HTTP on the network needs a login if only a listener on localhost is open, but the command line works there", async () => {
  await using node = await start(NETWORK, { settings: { "listeners": `PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://${NETWORK}:0` } });
  expect(await node.statuses()).toEqual([401, 401]);
  expect(await cli(node.broker, "schema", "list")).toMatchObject({ code: 0 });
  await using admin = await Admin.connect({ bootstrapServers: node.broker.bootstrapServers });
  await admin.setPassword("alice", users.alice);
  expect(await node.statuses(basic("alice"))).toEqual([200, 200]);
});

test("an open node on the network refuses a foreign Host on both listeners, except for probes", async () => {
  await using node = await start(NETWORK, { settings: { "listeners": `${NETWORK}:0`, "advertised.host.name": "kafka.example" } });
  for (const { status, text } of await node.both({ host: "other.example" })) {
    expect([status, text]).toEqual([403, expect.stringMatching(/add http:..other.example to the setting .*admin.origins/)]);
  }
  for (const host of ["kafka.example", "kafka:9644", "barnabas.shop.svc"]) expect(await node.statuses({ host })).toEqual([200, 200]);
  expect((await send(node.ports.admin, { host: "other.example" }, "GET /readyz")).status).toBe(200);
});

test.each([[{}], [{ users }]])("an invalid Host gets status 400 with %j", async (options) => {
  await using node = await start("127.0.0.1", options);
  for (const host of ["1.2.3.4.5", "256.1.1.1", "a:99999", "a b"]) {
    expect([host, await node.statuses({ host })]).toEqual([host, [400, 400]]);
  }
});

test.each(["127.0.0.1", "127.0.0.0/8"])("a denial of %s applies on an IPv6 socket, over HTTP and Kafka's protocol", async (host) => {
  await using node = await start("[::ffff:127.0.0.1]", { users, settings: ACLS_ON });
  const acl = { principal: "User:alice", operation: "all", resourceType: "topic", resourceName: "t" };
  const add = (more: object) => send(node.ports.admin, basic("admin"), "POST /v1/acls", { acls: [{ ...acl, ...more }] });
  await add({ host: "127.0.0.0/24" });
  await add({ host: "10.0.0.0/8", permission: "deny" });
  expect(await node.statuses(basic("alice"))).toEqual([200, 200]);
  expect(await add({ host: "localhost", permission: "deny" })).toMatchObject({ status: 400, text: expect.stringContaining("a subnet") });
  await add({ host, permission: "deny" });
  expect(await node.statuses(basic("alice"))).toEqual([403, 403]);
  const sasl = { mechanism: "PLAIN", username: "alice", password: users.alice } as const;
  await using producer = await Producer.connect({ bootstrapServers: node.broker.bootstrapServers, sasl });
  expect(await producer.send({ topic: "t", value: "x" }).catch(String)).toContain("AUTHORIZATION_FAILED");
});

test("only an ACL that names _schemas, or allows all operations, lets a client write to it", async () => {
  await using node = await start("127.0.0.1", { users, settings: ACLS_ON });
  const ask = (request: string, body?: object) => send(node.ports.admin, basic("admin"), request, body);
  const mayWrite = async (user: string, acl: object) => {
    await ask("POST /v1/acls", { acls: [{ principal: `User:${user}`, operation: "write", resourceType: "topic", ...acl }] });
    return (await ask(`GET /v1/acls/check?principal=User:${user}&operation=write&resourceType=topic&resourceName=_schemas`)).body.isAllowed;
  };
  expect(await mayWrite("a", { resourceName: "*" })).toBe(false);
  expect(await mayWrite("b", { resourceName: "_", patternType: "prefixed" })).toBe(false);
  expect(await mayWrite("c", { resourceName: "_schemas" })).toBe(true);
  expect(await mayWrite("c", { resourceName: "*", permission: "deny" })).toBe(false);
  expect(await mayWrite("d", { resourceName: "*", operation: "all" })).toBe(true);
});

test("the coordinators load partitions in which a client of an older version has left junk", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, settings: SMALL });
  using client = await KafkaClient.connect(cluster.address(1));
  for (const keyType of [0, 1]) await client.ask(FindCoordinator, 4, { keyType, coordinatorKeys: ["g"] } as never);
  await cluster.until(({ topics }) => topics.has(OFFSETS_TOPIC) && topics.has(TRANSACTIONS_TOPIC));
  const options = () => ({ bootstrapServers: cluster.bootstrapServers, retryBackoffMs: 5 });
  await using admin = await Admin.connect(options());
  await admin.createTopics([{ name: "t" }]);
  const junk = [[], [0], [0, 0, 9], [0, 0, 0, 1, 103], [0, 1, 0, 1, 103, 0, 1, 116, 0, 0, 0, 0], [0, 2, 0, 1, 103]]
    .map((key) => ({ key: Uint8Array.from(key), value: Uint8Array.of(0, 0, 1), timestamp: Date.now() }));
  await admin.alterGroupOffsets("g", [{ topic: "t", partition: 0, offset: 7 }]);
  for (const topic of [OFFSETS_TOPIC, TRANSACTIONS_TOPIC]) {
    const partition = cluster.node(1).services.partitions.byName(topic, 0)!;
    expect(partition.append(encodeBatch({ records: junk }), unpooled, { internal: false }).ok).toBe(true);
  }
  await cluster.stop(1);
  await cluster.start(1);
  await using again = await Admin.connect(options());
  expect(await again.listGroupOffsets("g")).toMatchObject([{ offset: 7 }]);
  expect(await again.listTransactions()).toEqual([]);
});

test.each<[string, Record<string, string>]>([
  ["no authorizer", {}],
  ["ACLs that are only logged", { ...ACLS_ON, "authorizer.log.only": "true" }],
  ["no ACL for the cluster", { ...ACLS_ON, "allow.everyone.if.no.acl.found": "true" }],
])("with %s, only a super user can export the keys of users", async (_name, settings) => {
  await using broker = await Broker.start({ storage: "memory", users, settings: { "super.users": "User:admin", ...settings } });
  const exported = async (username: keyof typeof users) => {
    await using cluster = openCluster(io, { ...at(broker), sasl: { mechanism: "PLAIN", username, password: users[username] } });
    const { errorMessage, credentials } = await cluster.call("any", ExportUsers, {}, { deadline: io.deadlines.in("test", 30_000) });
    return errorMessage ?? credentials.length;
  };
  expect([await exported("alice"), await exported("admin")]).toEqual([expect.stringContaining('add User:alice to "super.users"'), 4]);
});

test("without an authorizer, a user cannot become a super user by setting its password", async () => {
  await using node = await start("127.0.0.1", { users, settings: { "super.users": "User:admin;User:absent" } });
  const sasl = { mechanism: "PLAIN", username: "alice", password: users.alice } as const;
  await using cluster = openCluster(io, { ...at(node.broker), sasl });
  const options = { deadline: io.deadlines.in("test", 30_000) };
  const key = new Uint8Array(32);
  const setPassword = async (user: string): Promise<unknown[]> => {
    const common = { mechanism: 1, iterations: 4096 };
    const upsertions = [{ ...common, name: user, salt: key, saltedPassword: key }];
    const altered = await cluster.call("any", AlterUserScramCredentials, { deletions: [], upsertions }, options);
    const credentials = [{ ...common, user, salt: key.toBase64(), storedKey: key.toBase64(), serverKey: key.toBase64() }];
    const imported = await cluster.call("any", ImportUsers, { credentials }, options);
    return [errorName(altered.results[0]!.errorCode), errorName(imported.errorCode), await putPassword("alice", user)];
  };
  const putPassword = async (caller: keyof typeof users, user: string) => {
    const headers = { ...basic(caller), "content-type": "application/json" };
    const url = `http://127.0.0.1:${node.ports.admin}/v1/users/${user}`;
    return (await fetch(url, { method: "PUT", headers, body: JSON.stringify({ password: "new-secret" }) })).status;
  };
  const refused = ["CLUSTER_AUTHORIZATION_FAILED", "CLUSTER_AUTHORIZATION_FAILED", 403];
  expect([await setPassword("admin"), await setPassword("absent")]).toEqual([refused, refused]);
  // A login with this name would pass for a caller on a listener without logins.
  expect(await setPassword("ANONYMOUS")).toEqual(refused);
  expect([await setPassword("bob"), await putPassword("admin", "absent")]).toEqual([["NONE", "NONE", 200], 200]);
});

test("no message or description of a setting shows the secrets in a URL", () => {
  const names = ["sasl.oauthbearer.jwks.endpoint.url", "admin.origins", "listeners", "num.partitions", "metric.reporters"];
  const urls = ["https://bob:hunter2@id.example/keys", "https://bob:a@/hunter2@id.example", "https://id.example/keys?key=hunter2"];
  for (const url of [...urls, "bob:hunter2@id.example/keys"]) {
    for (const name of names) {
      const loaded = loadSettings({ flags: new Map([[name, url]]) });
      const config = new NodeSettings(loaded.given);
      const report = settingsReport({ loaded, problems: loaded.errors, notes: [] } as never);
      expect(report + JSON.stringify(describeConfigs("broker", new Map(), config))).not.toContain("hunter2");
    }
  }
});

test.each([["super.users", "User:a@EXAMPLE.COM;User:b@EXAMPLE.COM"], ["controller.quorum.voters", "1@a:9093,2@b:9093"]])(
  "%s is shown in full, although it looks like a URL with a password",
  (name, value) => {
    const config = new NodeSettings(loadSettings({ flags: new Map([[name, value]]) }).given);
    expect(JSON.stringify(describeConfigs("broker", new Map(), config))).toContain(value);
  },
);
