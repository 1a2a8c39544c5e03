/**
 * Writes `docs/reference/compatibility.md`: `bun run scripts/compatibility_page.ts`. The table of APIs comes from the broker's handlers and from
 * `tests/compat/seen.json`, which `bun tests/compat/run.ts --record` updates. A test checks that the page is up to date.
 */
import { HANDLERS } from "../lib/broker/mod.ts";
import { QUEUE_HANDLERS } from "../lib/queues/mod.ts";

/** Versions that each client requested, by client and API, in ascending order. */
export type Seen = Readonly<Record<string, Readonly<Record<string, readonly number[]>>>>;

/** Columns of the table. The differential is left out: it requests every version. */
const CLIENTS: Readonly<Record<string, string>> = {
  java: "Java client and tools 4.4.0, client 3.9.1",
  librdkafka: "librdkafka (confluent-kafka 2.16.1)",
  kcat: "kcat",
  franz_go: "franz-go 1.22.2",
  kafkajs: "kafkajs 2.2.4",
  platformatic: "@platformatic/kafka 2.12.1",
  kafka_python: "kafka-python 3.0.12",
  barnabas_client: "Barnabas' own client",
  logins: "the six clients with logins",
};

export const MECHANISMS = ["mutual TLS", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"] as const;
export type Mechanism = typeof MECHANISMS[number];

/** The mechanisms of each client. `tests/compat/logins` tests exactly these. */
export const LOGINS = {
  java: MECHANISMS,
  librdkafka: MECHANISMS,
  kcat: MECHANISMS.filter((mechanism) => mechanism !== "OAUTHBEARER"),
  franz_go: MECHANISMS,
  kafkajs: MECHANISMS,
  kafka_python: MECHANISMS,
} as const;

const loginRows = Object.entries(LOGINS).map(([client, tested]) => {
  const cells = MECHANISMS.map((mechanism) => (tested as readonly Mechanism[]).includes(mechanism) ? "yes" : "");
  return `| ${CLIENTS[client]!.replace(/, client .*/, "")} | ${cells.join(" | ")} |`;
});

/** Measured by producing 100 records and reading them in a consumer group. Older versions fail in the same way with Apache Kafka 4.4.0. */
const OLDEST: readonly (readonly [client: string, version: string, note: string])[] = [
  ["Java client", "0.11.0 (2017)", ""],
  ["librdkafka, confluent-kafka for Python, Go and .NET", "1.8.2 (2021)", "Producers work from 1.0.0 on."],
  ["franz-go", "1.0.0 (2021)", "Older versions were not tested."],
  ["sarama", "1.19.0 (2018)", "The first version with consumer groups. Set `Config.Version` to `V1_0_0_0` or newer."],
  ["kafkajs", "1.5.0 (2019)", "Older versions do not run on Node.js 20."],
  ["kafka-python", "1.4.0 (2018)", ""],
];

/** The versions and settings of `tests/compat/applications`. */
const APPLICATIONS: readonly (readonly [application: string, test: string, settings: string])[] = [
  [
    "Kafka Connect 4.4.0 with Debezium 3.7.1",
    "Two workers copy a PostgreSQL table: first a snapshot, then its changes. The worker with the task is killed too.",
    "Workers: `exactly.once.source.support=enabled`. Connector: `exactly.once.support=required`. PostgreSQL: `wal_level=logical`.",
  ],
  [
    "Flink 2.2.1 with its Kafka connector 5.0.0",
    "A job copies a topic. Flink is killed too, and restores its last checkpoint with a lower parallelism.",
    "Checkpoints, and a sink with `DeliveryGuarantee.EXACTLY_ONCE`, a transactional id prefix and `transaction.timeout.ms=900000`. " +
    "Flink's default of one hour works only if you raise the broker's `transaction.max.timeout.ms`.",
  ],
  [
    "Spring Boot 4.2.0",
    "A listener with `group.protocol=consumer` copies a topic in transactions. It retries failed records, and then moves them to a dead-letter topic.",
    "`spring.kafka.producer.transaction-id-prefix` and `spring.kafka.consumer.isolation-level=read_committed`. " +
    "For dead letters, a `DefaultAfterRollbackProcessor` with `commitRecovered`.",
  ],
];

const HEAD = `# Compatibility

Barnabas implements the Kafka protocol of Apache Kafka 4.4.0.

## Oldest client versions that work

| client | oldest version | notes |
|---|---|---|
${OLDEST.map((row) => `| ${row.join(" | ")} |`).join("\n")}

## Applications

Each application runs on three nodes (\`tests/compat/applications\`). While records flow, the test kills a node that leads a partition and coordinates an open
transaction. A consumer with \`isolation.level=read_committed\` must see each record exactly once, and in order.

| application | what the test does | settings for exactly once |
|---|---|---|
${APPLICATIONS.map((row) => `| ${row.join(" | ")} |`).join("\n")}

These applications need the same settings with Apache Kafka. The nodes run with their defaults. After a restore, Flink logs that a producer "is
already fenced" and warns of data loss. It does so with Apache Kafka too, and the test finds no record missing.

## Logins

With each of these mechanisms, the client produces and consumes over TLS with ACLs on, and fails with wrong credentials
(\`bun tests/compat/run.ts logins\`). The tokens come from the OpenID Connect provider \`oidc-provider\`.

| client | ${MECHANISMS.join(" | ")} |
|---|${MECHANISMS.map(() => "---|").join("")}
${loginRows.join("\n")}

Debian's kcat can send only unsigned tokens, which Barnabas refuses. \`kafka-configs\` and \`kafka-acls\` manage the users, quotas and ACLs of these
tests. The Java client also logs in again on open connections (KIP-368), and is throttled by a quota.

## Schema registry

confluent-kafka for Python, \`@confluentinc/schemaregistry\`, \`@kafkajs/confluent-schema-registry\` and franz-go read each other's records
(\`bun tests/compat/run.ts registry\`). The tests also run the integration tests that come in the packages of these clients:

| client | result |
|---|---|
| \`@confluentinc/schemaregistry\` 1.10.1 | 21 of 23 pass. The other two expect replies with fewer fields, and also fail with Confluent Schema Registry 8.3.1 |
| confluent-kafka-go 2.15.0 | \`TestClient\` passes (only in \`.ci/run --long\`) |

[The registry's page](../develop/schemas.md#differences-from-confluents-registry) lists the differences from Confluent's registry.

## APIs and versions

The broker supports the same versions of the APIs below as Apache Kafka 4.4.0. Its ApiVersions response lists exactly these APIs. A number in the
column of a client is a version that the client requested in its compatibility tests (\`bun tests/compat/run.ts\`). They cover producing and
consuming with all compression types, transactions, consumer groups, share groups, administration and errors. An empty cell means that the client
did not use the API.

The tests also run franz-go's own test suite, and compare the replies of Apache Kafka 4.4.0 and Barnabas field by field.
[Decision 14](../decisions/14_answers_unlike_kafkas.md) lists the deliberate differences, and [limits](limits.md) the missing features.
`;

/** Formats `[3, 4, 5, 8]` as "3-5, 8". */
function ranges(versions: readonly number[]): string {
  const parts: string[] = [];
  for (let i = 0; i < versions.length; i++) {
    const first = versions[i]!;
    while (versions[i + 1] === versions[i]! + 1) i++;
    parts.push(versions[i] === first ? `${first}` : `${first}-${versions[i]}`);
  }
  return parts.join(", ");
}

export function compatibilityPage(seen: Seen): string {
  const clients = Object.keys(CLIENTS).filter((client) => client in seen);
  const served = [...HANDLERS, ...QUEUE_HANDLERS].map(({ api }) => api).toSorted((a, b) => a.key - b.key);
  const rows = served.map(({ key, name, minVersion, maxVersion }) =>
    `| ${key} | ${name} | ${minVersion}-${maxVersion} | ${clients.map((client) => ranges(seen[client]![name] ?? [])).join(" | ")} |`
  );
  return `${HEAD}
| key | API | served | ${clients.map((client) => CLIENTS[client]).join(" | ")} |
|---|---|---|${clients.map(() => "---|").join("")}
${rows.join("\n")}
`;
}

if (import.meta.main) {
  await Bun.write("docs/reference/compatibility.md", compatibilityPage(await Bun.file("tests/compat/seen.json").json() as Seen));
}
