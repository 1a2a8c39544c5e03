/** The groups of tokens: their claims, and their way through a cluster. */
import { expect, test } from "bun:test";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { userOf } from "../../../../lib/broker/security/login/claims.ts";
import { ADMIN_LISTENER, loadSettings, loginRulesOf, NodeSettings, STANDARD_AUTHORIZER } from "../../../../lib/config/mod.ts";
import { Producer } from "../../../../mod.ts";
import { TestCluster } from "../../../support/cluster.ts";
import { acl } from "../../../support/security/acls.ts";
import { send } from "../../../support/security/http_client.ts";

const manyGroups = (length: number) => Array.from({ length }, (_, at) => String(at).padStart(36, "0"));
const IN_A = { user: "kim", groups: '["Group:a"]' };

test.each<[string, object, unknown]>([
  ["realm_access.roles", { realm_access: { roles: ["a", "a"] } }, IN_A],
  ["resource_access.my.app.roles", { resource_access: { "my": {}, "my.app": { roles: ["a"] } } }, IN_A],
  ["https://example.com/groups", { "https://example.com/groups": ["a"] }, IN_A],
  ["", { groups: ["a"] }, { user: "kim", groups: "" }],
  ["groups", { groups: [{ name: "a" }] }, expect.stringContaining("list of names")],
  ["groups", { _claim_names: { groups: "src1" } }, expect.stringContaining("too many groups")],
  ["groups", { groups: manyGroups(800) }, expect.stringContaining("more than 32767 bytes")],
])("userOf() reads the claim %j", (groupsClaim, claims, expected) => {
  expect<unknown>(userOf({ sub: "kim", ...claims }, { issuer: "", userClaim: "sub", groupsClaim, clockSkewSeconds: 0 })).toEqual(expected);
});

test("a group in super.users needs the claim of the groups", () => {
  expect(loadSettings({ properties: "super.users=Group:root" }).errors).toEqual([expect.stringContaining("no user has groups")]);
});

test.each([
  ["", "listener.name.sasl_plaintext.oauthbearer.", "sub"],
  ["listener.name.sasl_plaintext.", "listener.name.admin.", "email"],
])("HTTP has groups and its own audience if the provider has the prefix %j, and the claims %j", (ofProvider, ofClaims, userClaim) => {
  const properties = `
    listeners=SASL_PLAINTEXT://127.0.0.1:9092
    authorizer.class.name=${STANDARD_AUTHORIZER}
    admin.sso.client.id=console
    sasl.enabled.mechanisms=OAUTHBEARER
    ${ofProvider}sasl.oauthbearer.jwks.endpoint.url=https://id.example/keys
    ${ofProvider}sasl.oauthbearer.expected.issuer=https://id.example
    ${ofProvider}sasl.oauthbearer.expected.audience=kafka
    listener.name.admin.sasl.oauthbearer.expected.audience=http
    ${ofClaims}sasl.oauthbearer.sub.claim.name=${userClaim}
    ${ofClaims}sasl.oauthbearer.groups.claim.name=roles`;
  const claims = { userClaim, groupsClaim: "roles" };
  const rules = loginRulesOf(new NodeSettings(loadSettings({ properties }).given));
  expect(rules.get(ADMIN_LISTENER)).toMatchObject({ tokens: { ...claims, audience: ["http"] }, signOn: claims });
});

test("groups apply to forwarded requests of Kafka, HTTP and the registry, and to sessions of another node", async () => {
  const { privateKey, publicKey } = await generateKeyPair("ES256");
  await using provider = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: async () => Response.json({ keys: [await exportJWK(publicKey)] }),
  });
  const tokenOf = (...groups: string[]) =>
    new SignJWT({ sub: "kim", iss: "id", aud: "kafka", groups: [...groups, ...manyGroups(200)] })
      .setExpirationTime("1h").setProtectedHeader({ alg: "ES256" }).sign(privateKey);
  await using cluster = await TestCluster.start({
    settings: {
      "admin.listener": "127.0.0.1:0",
      "schema.registry.enable": "true",
      "schema.registry.listener": "127.0.0.1:0",
      "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT",
      "forwarding.listeners": "PLAINTEXT",
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "super.users": "Group:root",
      "sasl.enabled.mechanisms": "OAUTHBEARER",
      "sasl.oauthbearer.jwks.endpoint.url": provider.url.href,
      "sasl.oauthbearer.expected.issuer": "id",
      "sasl.oauthbearer.expected.audience": "kafka",
      "sasl.oauthbearer.groups.claim.name": "groups",
    },
  });
  await cluster.until(({ brokers }) => [...brokers.values()].filter(({ fenced }) => !fenced).length === 3);
  const portOf = (node: number) => cluster.node(node).adminAddress!.port;
  const root = { authorization: `Bearer ${await tokenOf("root")}` };
  const acls = [
    acl({ principal: "Group:sales", operation: "all" }),
    acl({ principal: "Group:interns", operation: "all", permission: "deny" }),
  ];
  await send(portOf(1), root, "POST /v1/acls", { acls });
  await send(portOf(1), root, "POST /v1/topics", { topics: [{ name: "orders", replicas: [[2]] }] });
  expect((await send(portOf(1), root, "GET /v1/acls")).body.notes).toEqual({});

  for (const [token, status] of [[await tokenOf("sales"), 200], [await tokenOf("sales", "interns"), 403]] as const) {
    const bootstrapServers = `127.0.0.1:${cluster.node(1).listeners[0]!.bound.port}`;
    await using producer = await Producer.connect({ bootstrapServers, sasl: { mechanism: "OAUTHBEARER", token } });
    const outcome = await producer.send({ topic: "orders", value: "tea" }).then(() => "sent", ({ error }) => error);
    expect(outcome).toMatch(status === 200 ? "sent" : "AUTHORIZATION_FAILED");
    const bearer = { authorization: `Bearer ${token}` };
    const cookie = (await send(portOf(3), bearer, "POST /v1/session")).headers.get("set-cookie")!.split(";")[0]!;
    expect((await send(portOf(1), { cookie }, "GET /v1/topics/orders/partitions/0/records")).status).toBe(status);
    for (const id of cluster.ids) {
      const schema = JSON.stringify({ type: "record", name: "Order", doc: `Node ${id}`, fields: [] });
      const { port } = cluster.node(id).registryAddress!;
      expect((await send(port, bearer, "POST /subjects/orders-value/versions", { schema })).status).toBe(status);
    }
  }
});
