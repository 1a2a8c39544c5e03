/** Code that connects common clients to a listener. */

export interface Target {
  /** Addresses of all nodes, as `host:port`. */
  readonly addresses: readonly string[];
  /** `PLAINTEXT`, `SSL`, `SASL_PLAINTEXT` or `SASL_SSL`. */
  readonly securityProtocol: string;
}

const MECHANISM = "SCRAM-SHA-512";

export const CLIENTS = ["Command line", "kcat", "kafkajs", "Java", "Python"] as const;
export type Client = typeof CLIENTS[number];

type Lines = readonly (string | false)[];
type Pairs = readonly (readonly [string, string])[];

export function snippet(client: Client, target: Target): string {
  return linesOf(client, target).filter((line) => line !== false).join("\n");
}

function linesOf(client: Client, { addresses, securityProtocol }: Target): Lines {
  const [hasTls, hasLogin] = [securityProtocol.endsWith("SSL"), securityProtocol.startsWith("SASL")];
  const quoted = (text: string) => JSON.stringify(text);
  const inShell = (text: string) => /^[\w.,:=-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
  const security = (tls: Pairs, login: Pairs): Pairs => [
    ...hasTls || hasLogin ? [["security.protocol", securityProtocol] as const] : [],
    ...hasTls ? tls : [],
    ...hasLogin ? [["sasl.mechanism", MECHANISM] as const, ...login] : [],
  ];
  const librdkafka = security([["ssl.ca.location", "ca.pem"]], [["sasl.username", "USER"], ["sasl.password", "PASSWORD"]]);
  const java = security(
    [["ssl.truststore.type", "PEM"], ["ssl.truststore.location", "ca.pem"]],
    [["sasl.jaas.config", 'org.apache.kafka.common.security.scram.ScramLoginModule required username="USER" password="PASSWORD";']],
  );
  const servers = addresses.join(",");
  switch (client) {
    case "Command line":
      return [
        ...java.length === 0 ? [] : [
          "cat > client.properties <<'END'",
          ...java.map((pair) => pair.join("=")),
          "END",
          "export BARNABAS_COMMAND_CONFIG=client.properties",
        ],
        `export BARNABAS_BOOTSTRAP=${inShell(servers)}`,
        "barnabas produce greetings hello",
        "barnabas consume greetings --from earliest",
      ];
    case "kcat":
      return [
        [`echo hello | kcat -b ${inShell(servers)} -P -t greetings`, ...librdkafka.map((pair) => `-X ${pair.join("=")}`)].join(" \\\n  "),
      ];
    case "kafkajs":
      return [
        hasTls && 'import { readFileSync } from "node:fs";',
        'import { Kafka } from "kafkajs";\n',
        "const producer = new Kafka({",
        `  brokers: [${addresses.map(quoted).join(", ")}],`,
        hasTls && '  ssl: { ca: readFileSync("ca.pem") },',
        hasLogin && `  sasl: { mechanism: "${MECHANISM.toLowerCase()}", username: "USER", password: "PASSWORD" },`,
        "}).producer();",
        "await producer.connect();",
        'await producer.send({ topic: "greetings", messages: [{ value: "hello" }] });',
        "await producer.disconnect();",
      ];
    case "Java":
      return [
        "var settings = new Properties();",
        ...[["bootstrap.servers", servers], ...java].map((pair) => `settings.put(${pair.map(quoted).join(", ")});`),
        "try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {",
        '  producer.send(new ProducerRecord<>("greetings", "hello")).get();',
        "}",
      ];
    case "Python":
      return [
        "from confluent_kafka import Producer\n",
        "producer = Producer({",
        ...[["bootstrap.servers", servers], ...librdkafka].map((pair) => `    ${pair.map(quoted).join(": ")},`),
        "})",
        'producer.produce("greetings", "hello")',
        "producer.flush()",
      ];
  }
}
