/**
 * Sends every API to Apache Kafka 4.4.0 and to Barnabas, as users with different ACLs. Compares the error codes, the listed resources and
 * the authorized operations. `differential_compat.ts` compares the other fields.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startKafkaWith } from "../../support/processes/brokers.ts";
import { STANDARD_AUTHORIZER } from "../../../lib/config/security/acl_settings.ts";
import * as protocol from "../../../lib/protocol/mod.ts";
import { KafkaClient } from "../../support/node/kafka_client.ts";
import { type AclRequest, aclRequests, completed, TOPICS } from "../../support/security/acl_requests.ts";
import { freePorts } from "../../support/free_ports.ts";
import { launch } from "../../support/processes/broker.ts";
import { compare, type Difference } from "./compare.ts";
import { type Reply, type Step, until } from "./peer.ts";
import { coordinatorReady } from "./scenarios/mod.ts";

const { ACL_OPERATIONS, RESOURCE_TYPES } = protocol;
const each = (type: string, operations: string) => operations.split(" ").map((operation) => `${type}:${operation}`);

/** The ACLs of each user, as `type:operation`. They apply to names that start with `ok-`. A leading `!` denies. */
const USERS: readonly string[] = [
  "",
  ...each("topic", "describe read write create alter describe-configs alter-configs delete all"),
  ...each("group", "describe read delete describe-configs alter-configs"),
  ...each("transactional-id", "describe write"),
  ...each("cluster", "describe create alter cluster-action describe-configs alter-configs idempotent-write delete"),
  "topic:create topic:describe topic:describe-configs",
  "cluster:create topic:describe",
  "group:read topic:describe",
  "group:read topic:read",
  "group:delete topic:read",
  "transactional-id:write topic:write",
  "transactional-id:write group:read",
  "transactional-id:write group:read topic:read",
  "topic:all group:all transactional-id:all !topic:write !topic:describe !group:read !transactional-id:write",
];
/** These users send all versions. The others send the oldest and the newest. */
const THOROUGH = ["", "transactional-id:write group:read topic:read"];

const accounts = USERS.map((_, at) => `user_u${at}="password"`).join(" ");
const settingsOf = ([open, users]: readonly number[]) => {
  const listeners = `PLAINTEXT://127.0.0.1:${open},USERS://127.0.0.1:${users}`;
  return [
    `listeners=${listeners}`,
    `advertised.listeners=${listeners}`,
    "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms=PLAIN",
    `listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required ${accounts};`,
    `authorizer.class.name=${STANDARD_AUTHORIZER}`,
    "super.users=User:ANONYMOUS",
    "offsets.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
    // The members that `prepare` adds send no further heartbeats.
    "group.consumer.session.timeout.ms=600000",
    "group.consumer.max.session.timeout.ms=600000",
  ];
};

const ports = freePorts(4);
const [kafkaPorts, barnabasPorts] = [ports.slice(0, 2), ports.slice(2)];
const cleanUp = new AsyncDisposableStack();

beforeAll(async () => {
  const kafka = await startKafkaWith(kafkaPorts[0]!, settingsOf(kafkaPorts));
  cleanUp.defer(() => kafka.stop());
  const directory = await mkdtemp(join(tmpdir(), "barnabas-acls-"));
  cleanUp.defer(() => rm(directory, { recursive: true, force: true }));
  const [listeners, ...others] = settingsOf(barnabasPorts);
  const file = join(directory, "server.properties");
  await Bun.write(file, others.join("\n"));
  const barnabas = await launch(directory, ["--config", file, "--node-id", "1"], listeners!.replace("listeners=", ""));
  cleanUp.defer(async () => void await barnabas.stop());
}, 120_000);
afterAll(() => cleanUp.disposeAsync(), 60_000);

test("every API answers as in Apache Kafka 4.4.0, with each ACL present and missing", async () => {
  const [theirs, ours] = await Promise.all([run(kafkaPorts), run(barnabasPorts)]);
  const differences = compare(theirs, ours).filter(({ where }) => !where.endsWith(" order"));
  // For a missing topic in a request of an unknown producer, Kafka reports the topic, and Barnabas the producer.
  const isAllowed = ({ where, kafka, barnabas }: Difference) =>
    /^TxnOffsetCommit .* ok-missing /.test(where) && kafka === "3" && barnabas === "49";
  expect(differences.filter((difference) => !isAllowed(difference)).slice(0, 50)).toEqual([]);
  expect(ours.length).toBeGreaterThan(4_000);
}, 300_000);

async function run([open, users]: readonly number[]): Promise<readonly Step[]> {
  using clients = new DisposableStack();
  const connect = async (port: number) => clients.use(await KafkaClient.connect({ host: "127.0.0.1", port }));
  const admin = await connect(open!);
  const topicIds = await prepare(admin, `127.0.0.1:${open}`);
  const connections: KafkaClient[] = [];
  for (const at of USERS.keys()) {
    const client = await connect(users!);
    await client.ask(protocol.SaslHandshake, 1, { mechanism: "PLAIN" });
    expect((await client.ask(protocol.SaslAuthenticate, 2, { authBytes: Buffer.from(`\0u${at}\0password`) })).errorCode).toBe(0);
    connections.push(client);
  }
  const steps = await aclApis(admin, `127.0.0.1:${open}`);
  const requests = aclRequests(topicIds);
  for (const [index, { api, version, what, body }] of requests.entries()) {
    const isSame = (other: AclRequest | undefined) => other?.api === api && other.what === what;
    const isBetween = isSame(requests[index - 1]) && isSame(requests[index + 1]);
    for (const [at, acls] of USERS.entries()) {
      if (isBetween && !THOROUGH.includes(acls)) continue;
      const reply = what === "creation"
        ? await deniedCreations(connections[at]!, version, `${version}-${at}`)
        : digest(await connections[at]!.ask(api as never, version, body), topicIds);
      steps.push({ label: `${api.name} v${version}: ${what} (${acls})`, reply });
    }
  }
  return steps;
}

/** Returns which new topics a Metadata request may not create. Kafka creates the others later, so their error codes differ. */
async function deniedCreations(client: KafkaClient, version: number, suffix: string): Promise<readonly string[]> {
  const { topics } = await ask(client, protocol.Metadata, { topics: [{ name: `ok-${suffix}` }, { name: `other-${suffix}` }] }, version);
  const denied = protocol.errorCode("TOPIC_AUTHORIZATION_FAILED");
  return topics.flatMap(({ name, errorCode }: Reply) => errorCode === denied ? [name] : []).sort();
}

function ask(client: KafkaClient, api: protocol.AnyApi, body: object, version = api.maxVersion): Promise<Reply> {
  return client.ask(api as never, version, completed(api, version, body));
}

/** Creates the ACLs, topics, groups and transactions. Returns the ids of the topics. */
async function prepare(admin: KafkaClient, bootstrap: string): Promise<ReadonlyMap<string, protocol.Uuid>> {
  const creations = USERS.flatMap((acls, at) => acls.split(" ").filter((acl) => acl !== "").map((acl) => creationOf(`User:u${at}`, acl)));
  await ask(admin, protocol.CreateAcls, { creations });
  const created = await ask(admin, protocol.CreateTopics, {
    topics: TOPICS.map((name) => ({ name, numPartitions: 1, replicationFactor: 1 })),
  });
  await coordinatorReady(bootstrap);
  /** Repeats a request until it has no error, because Kafka's coordinators start in the background. */
  const done = async (api: protocol.AnyApi, body: object, version?: number): Promise<Reply> => {
    let reply: Reply;
    await until(
      bootstrap,
      `${api.name} succeeds`,
      async () => !/rrorCode":[^0]/.test(JSON.stringify(reply = await ask(admin, api, body, version))),
    );
    return reply;
  };
  const both = ["ok-topic", "other-topic"];
  await done(protocol.FindCoordinator, { keyType: 1, coordinatorKeys: ["ok-open"] });
  for (const prefix of ["ok", "other"]) {
    await done(protocol.OffsetCommit, { groupId: `${prefix}-group`, topics: both.map((name) => ({ name, partitions: [{}] })) }, 9);
    const transactionalId = `${prefix}-open`;
    const producer = await done(protocol.InitProducerId, { transactionalId, transactionTimeoutMs: 600_000 });
    const topics = both.map((name) => ({ name, partitions: [0] }));
    await done(protocol.AddPartitionsToTxn, { transactions: [{ ...producer, transactionalId, topics }] }, 4);
  }
  for (const [groupId, subscribedTopicNames] of [["ok-modern", ["ok-topic"]], ["ok-greedy", both]] as const) {
    const joining = { groupId, memberId: "member", rebalanceTimeoutMs: 600_000, subscribedTopicNames, topicPartitions: [] };
    await until(bootstrap, `${groupId} has an assignment`, async () => {
      return (await done(protocol.ConsumerGroupHeartbeat, joining)).assignment?.topicPartitions.length > 0;
    });
  }
  return new Map(created.topics.map(({ name, topicId }: Reply) => [name, topicId]));
}

function creationOf(principal: string, acl: string) {
  const [type, operation] = acl.replace("!", "").split(":");
  return {
    principal,
    host: "*",
    resourceType: RESOURCE_TYPES.indexOf(type as never),
    ...type === "cluster" ? { resourceName: "kafka-cluster", resourcePatternType: 3 } : { resourceName: "ok-", resourcePatternType: 4 },
    operation: ACL_OPERATIONS.indexOf(operation as never),
    permissionType: acl.startsWith("!") ? 2 : 3,
  };
}

/** Creates valid and invalid ACLs, and lists and deletes them with each kind of filter. */
async function aclApis(admin: KafkaClient, bootstrap: string): Promise<Step[]> {
  const steps: Step[] = [];
  const acl = creationOf("User:y", "topic:read");
  const valid = [{}, {}, { resourceName: "ok-a", resourcePatternType: 3 }, { resourceName: "*", resourcePatternType: 3, host: "10.0.0.1" }];
  const invalid = [{ resourceName: "" }, { principal: "y" }, { resourceType: 4 }];
  for (const change of [...valid, ...invalid]) {
    const { results } = await ask(admin, protocol.CreateAcls, { creations: [{ ...acl, ...change }] });
    steps.push({ label: `CreateAcls ${JSON.stringify(change)}`, reply: results[0].errorCode });
  }
  const all = { resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1, principalFilter: "User:y" };
  await until(bootstrap, "all ACLs apply", async () => (await ask(admin, protocol.DescribeAcls, all)).resources.length === 3);
  const filters = [
    ...[1, 2, 3, 4].flatMap((patternTypeFilter) =>
      [null, "ok-a", "ok-", "*"].map((resourceNameFilter) => ({ patternTypeFilter, resourceNameFilter }))
    ),
    ...[{ hostFilter: "*" }, { operation: 2 }, { operation: 3 }, { permissionType: 2 }, { resourceTypeFilter: 3 }],
  ];
  const texts = (acls: readonly Reply[]) =>
    acls.map((one) =>
      [one.resourceType, one.resourceName, one.patternType, one.principal, one.host, one.operation, one.permissionType].join()
    ).sort();
  for (const filter of filters) {
    const { resources } = await ask(admin, protocol.DescribeAcls, { ...all, ...filter });
    const found = resources.flatMap((resource: Reply) => resource.acls.map((entry: Reply) => ({ ...resource, ...entry })));
    steps.push({ label: `DescribeAcls ${JSON.stringify(filter)}`, reply: texts(found) });
  }
  for (const filter of [{ resourceNameFilter: "ok-b", patternTypeFilter: 2 }, {}, {}]) {
    const { filterResults } = await ask(admin, protocol.DeleteAcls, { filters: [{ ...all, ...filter }] });
    steps.push({ label: `DeleteAcls ${JSON.stringify(filter)}`, reply: texts(filterResults[0].matchingAcls) });
  }
  return steps;
}

const COMPARED = /^(\w*[eE]rrorCode|\w*[aA]uthorizedOperations|name|topic|topicName|groupId|key|resource(Type|Name)|numPartitions)$/;
/** Lists that do not depend on ACLs. Of `configs`, only the presence does. */
const IGNORED = ["brokers", "nodes", "currentVoters", "activeProducers", "abortedTransactions"];

/** Returns the part of a response that depends on ACLs. */
function digest(value: Reply, topicIds: ReadonlyMap<string, protocol.Uuid>): unknown {
  if (Array.isArray(value)) return value.map((item) => digest(item, topicIds));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).flatMap(([field, member]): [string, unknown][] => {
      if (field === "topicId") return [[field, [...topicIds].find(([, id]) => id === member)?.[0] ?? ""]];
      if (field === "transactionalId") return [["key", member]];
      if (field === "configs") return [["hasConfigs", (member as Reply)?.length > 0]];
      if (field === "records") return [["hasRecords", (member as Reply)?.length > 0]];
      const isNested = typeof member === "object" && member !== null && !(member instanceof Uint8Array) && !IGNORED.includes(field);
      return isNested || COMPARED.test(field) ? [[field, digest(member, topicIds)]] : [];
    }),
  );
}
