import { expect, test } from "bun:test";
import { Kafka, type KafkaConfig, logLevel } from "kafkajs";
import { Broker, type BrokerOptions, type FixtureAcl, SettingsRefused } from "../../../mod.ts";

const WRITES: FixtureAcl = { principal: "User:alice", operation: "write", resourceType: "topic", resourceName: "orders" };

/** Returns the topics that a client sees. */
async function topicsOf(broker: Broker, config: Omit<KafkaConfig, "brokers">): Promise<string[]> {
  // The default of one second is too short for a handshake on a busy machine.
  const once = { retry: { retries: 0 }, connectionTimeout: 30_000 };
  const admin = new Kafka({ brokers: [broker.bootstrapServers], logLevel: logLevel.NOTHING, ...once, ...config }).admin();
  try {
    await admin.connect();
    return await admin.listTopics();
  } finally {
    await admin.disconnect();
  }
}

const start = (options: Partial<BrokerOptions>) => Broker.start({ storage: "memory", topics: ["orders", "salaries"], ...options });

test("with users, each mechanism logs in, and ACLs apply to clients but not to the broker's methods", async () => {
  await using broker = await start({ users: { alice: "secret" }, acls: [WRITES] });
  for (const mechanism of ["plain", "scram-sha-256", "scram-sha-512"] as const) {
    expect(await topicsOf(broker, { sasl: { mechanism: mechanism as "plain", username: "alice", password: "secret" } })).toEqual([
      "orders",
    ]);
  }
  await expect(topicsOf(broker, {})).rejects.toThrow();
  await broker.produce("created", ["a"]);
  expect(await broker.records("created")).toMatchObject([{ value: "a" }]);
  expect(() => broker.ca).toThrow('start it with the option "tls"');
});

test("with clientAuth, a client certificate names the user", async () => {
  await using broker = await start({ tls: { clientAuth: "required" }, acls: [WRITES] });
  expect(await topicsOf(broker, { ssl: await broker.clientCertificate("alice") })).toEqual(["orders"]);
  expect(await topicsOf(broker, { ssl: await broker.clientCertificate("bob") })).toEqual([]);
  await expect(topicsOf(broker, { ssl: { ca: broker.ca } })).rejects.toThrow();
});

test("with clientAuth and users, a client needs both", async () => {
  await using broker = await start({ listen: "OUTSIDE://127.0.0.1:0", tls: { clientAuth: "required" }, users: { alice: "secret" } });
  const sasl = { mechanism: "plain", username: "alice", password: "secret" } as const;
  expect(await topicsOf(broker, { ssl: await broker.clientCertificate("machine"), sasl })).toHaveLength(2);
  await expect(topicsOf(broker, { ssl: { ca: broker.ca }, sasl })).rejects.toThrow();
});

test.each<[Partial<BrokerOptions>, string]>([
  [{ users: { alice: "" } }, 'Cannot create the user "alice"'],
  [{ acls: [{ ...WRITES, principal: "alice" }] }, '"User:alice"'],
  [{ acls: [{ ...WRITES, operation: "produce" as "write" }] }, "Use one of all, read, write"],
  [{ tls: true, settings: { "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT" } }, "Cannot combine"],
])("Broker.start() refuses %j", async (options, message) => {
  const refusal = await start(options).catch((error) => error);
  expect(refusal).toBeInstanceOf(SettingsRefused);
  expect(refusal.message).toContain(message);
});
