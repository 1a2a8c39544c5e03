/** Users in the metadata of a cluster: Kafka's APIs, the first user, and logins of kafkajs. */
import { expect, test } from "bun:test";
import { Kafka, logLevel, type SASLOptions } from "kafkajs";
import { EMBEDDING_CALLER, NO_ADDRESS } from "../../../lib/broker/mod.ts";
import type { RunningNode } from "../../../lib/node/mod.ts";
import {
  AlterUserScramCredentials,
  CreateDelegationToken,
  DescribeUserScramCredentials,
  errorName,
  saltPassword,
  SCRAM_MECHANISMS,
} from "../../../lib/protocol/mod.ts";
import { TestCluster } from "../../support/cluster.ts";

const SETTINGS = {
  "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT",
  "bootstrap.user.password": "first",
  "connection.failed.authentication.delay.ms": "0",
};
const callOf = ({ services }: RunningNode) => ({ caller: EMBEDDING_CALLER, deadline: services.io.deadlines.in("test", 30_000) });

function upsertion(name: string, password: string, mechanism = 1, iterations = 4096) {
  const salt = Uint8Array.of(1, 2, 3);
  return { name, mechanism, iterations, salt, saltedPassword: saltPassword(SCRAM_MECHANISMS[mechanism - 1]!, password, salt, iterations) };
}

function alter(node: RunningNode, upsertions: ReturnType<typeof upsertion>[], deletions: { name: string; mechanism: number }[] = []) {
  const read = ({ results }: { results: readonly { user: string; errorCode: number }[] }) =>
    Object.fromEntries(results.map(({ user, errorCode }) => [user, errorName(errorCode)]));
  return node.services.execute(AlterUserScramCredentials, 0, { upsertions, deletions }, callOf(node), read);
}

async function logsIn(node: RunningNode, mechanism: string, username: string, password: string): Promise<boolean> {
  const brokers = [`127.0.0.1:${node.listeners[0]!.bound.port}`];
  const sasl = { mechanism, username, password } as SASLOptions;
  const admin = new Kafka({ brokers, sasl, logLevel: logLevel.NOTHING, retry: { retries: 0 }, connectionTimeout: 30_000 }).admin();
  try {
    await admin.connect();
    return (await admin.describeCluster()).brokers.length > 0;
  } catch (error) {
    expect(String(error)).toContain("Invalid username or password");
    return false;
  } finally {
    await admin.disconnect();
  }
}

test("a user that was created on one node logs in on the others at once, with every mechanism", async () => {
  await using cluster = await TestCluster.start({ settings: SETTINGS });
  expect(await alter(cluster.node(1), [upsertion("kim", "secret"), upsertion("kim", "secret", 2, 8192)])).toEqual({ kim: "NONE" });
  for (const [id, mechanism] of [[3, "scram-sha-256"], [2, "scram-sha-512"], [3, "plain"]] as const) {
    expect(await logsIn(cluster.node(id), mechanism, "kim", "secret")).toBe(true);
    expect(await logsIn(cluster.node(id), mechanism, "kim", "wrong")).toBe(false);
  }
  const salts = cluster.ids.map((id) => cluster.node(id).services.logins.users.credentialOf("nobody", "SCRAM-SHA-256").salt);
  expect(new Set(salts).size).toBe(1);
});

test("the changes of each user succeed or fail together, and DescribeUserScramCredentials shows the result", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, settings: SETTINGS });
  const node = cluster.node(1);
  const good = upsertion("good", "secret", 2, 5000);
  const upsertions = [
    good,
    upsertion("half", "secret"),
    { ...good, name: "half", iterations: 4095 },
    { ...good, name: "slow", iterations: 16_385 },
    { ...good, name: "unsalted", salt: new Uint8Array(0) },
    { ...good, name: "md5", mechanism: 3 },
    ...Array(2).fill({ ...good, name: "twice" }),
  ];
  expect(await alter(node, upsertions, [{ name: "admin", mechanism: 1 }, { name: "nobody", mechanism: 1 }])).toEqual({
    admin: "NONE",
    nobody: "RESOURCE_NOT_FOUND",
    good: "NONE",
    half: "UNACCEPTABLE_CREDENTIAL",
    slow: "UNACCEPTABLE_CREDENTIAL",
    unsalted: "UNACCEPTABLE_CREDENTIAL",
    md5: "UNSUPPORTED_SASL_MECHANISM",
    twice: "DUPLICATE_RESOURCE",
  });
  const { results } = await node.services.execute(DescribeUserScramCredentials, 0, { users: null }, callOf(node), (response) => response);
  expect(results.map(({ user, credentialInfos }) => [user, credentialInfos])).toEqual([
    ["admin", [{ mechanism: 2, iterations: 4096 }]],
    ["good", [{ mechanism: 2, iterations: 5000 }]],
  ]);
  const call = { ...callOf(node), caller: { principal: "User:admin", groups: "", remote: NO_ADDRESS } };
  const error = await node.services.execute(CreateDelegationToken, 1, {} as never, call, ({ errorCode }) => errorName(errorCode));
  expect(error).toBe("DELEGATION_TOKEN_AUTH_DISABLED");
});

test("the metrics count logins", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, settings: { ...SETTINGS, "admin.listener": "127.0.0.1:0" } });
  await logsIn(cluster.node(1), "scram-sha-256", "admin", "wrong");
  const headers = { authorization: `Basic ${btoa("admin:first")}` };
  const metrics = await (await fetch(`http://127.0.0.1:${cluster.node(1).adminAddress!.port}/metrics`, { headers })).text();
  expect(metrics).toMatch(/^barnabas_logins_total\{listener="PLAINTEXT",mechanism="SCRAM-SHA-256",outcome="failed".*\} 1$/m);
});

test("a restart neither changes nor restores the first user, unless bootstrap.user.reset is set", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, settings: SETTINGS });
  const restart = async (settings: Record<string, string>) => (await cluster.stop(1), await cluster.start(1, settings));
  let node = await restart({ "bootstrap.user.password": "second" });
  expect([await logsIn(node, "scram-sha-512", "admin", "first"), await logsIn(node, "plain", "admin", "second")]).toEqual([true, false]);
  await alter(node, [], [1, 2].map((mechanism) => ({ name: "admin", mechanism })));
  expect(await logsIn(await restart({}), "plain", "admin", "first")).toBe(false);
  node = await restart({ "bootstrap.user.password": "third", "bootstrap.user.reset": "true" });
  expect(await logsIn(node, "scram-sha-256", "admin", "third")).toBe(true);
});
