/** Checks that common Kafka configurations work unchanged: `server.properties`, compose files and the environment that Testcontainers sets. */
import { describe, expect, test } from "bun:test";
import { checkConfig, loadSettings, NodeSettings, parseCluster, parseListeners, type SettingTexts } from "../../../lib/config/mod.ts";

/** The `server.properties` file that Apache Kafka 4.4.0 contains for a combined broker and controller. */
const SERVER_PROPERTIES = `
process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093

listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL

num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600

log.dirs=/tmp/kraft-combined-logs
num.partitions=1
num.recovery.threads.per.data.dir=1

offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1

#log.flush.interval.messages=10000
log.retention.hours=168
#log.retention.bytes=1073741824
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
`;

const TESTCONTAINERS = {
  CLUSTER_ID: "4L6g3nShT-eMCtK--X86sw",
  KAFKA_LISTENERS: "PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094",
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
  KAFKA_INTER_BROKER_LISTENER_NAME: "BROKER",
  KAFKA_PROCESS_ROLES: "broker,controller",
  KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
  KAFKA_NODE_ID: "1",
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "1",
  KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS: "1",
  KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: "1",
  KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: "1",
  KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: "9223372036854775807",
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: "0",
};

const COMPOSE = {
  KAFKA_NODE_ID: "1",
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
  KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT_HOST://localhost:9092,PLAINTEXT://broker:19092",
  KAFKA_PROCESS_ROLES: "broker,controller",
  KAFKA_CONTROLLER_QUORUM_VOTERS: "1@broker:29093",
  KAFKA_LISTENERS: "CONTROLLER://:29093,PLAINTEXT_HOST://:9092,PLAINTEXT://:19092",
  KAFKA_INTER_BROKER_LISTENER_NAME: "PLAINTEXT",
  KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
  CLUSTER_ID: "4L6g3nShT-eMCtK--X86sw",
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "1",
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: "0",
  KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: "1",
  KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: "1",
  KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR: "1",
  KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR: "1",
  KAFKA_LOG_DIRS: "/tmp/kraft-combined-logs",
};

function load(texts: SettingTexts) {
  const loaded = loadSettings(texts);
  const planned = parseListeners(new NodeSettings(loaded.given).values);
  return { ...loaded, listeners: planned.ok ? planned.value : [] };
}
const addresses = (texts: SettingTexts) =>
  load(texts).listeners.map(({ name, host, port, advertised }) => [`${name}://${host}:${port}`, `${advertised?.host}:${advertised?.port}`]);

describe("what Apache Kafka is started with", () => {
  test("its server.properties: served without the controller's listener, and every line accounted for", () => {
    const loaded = load({ properties: SERVER_PROPERTIES });
    expect(loaded).toMatchObject({ errors: [], warnings: [] });
    expect(addresses({ properties: SERVER_PROPERTIES })).toEqual([["PLAINTEXT://:9092", "localhost:9092"]]);
    const written = SERVER_PROPERTIES.split("\n").filter((line) => /^\w/.test(line)).map((line) => line.split("=")[0]!);
    expect([...loaded.understood, ...loaded.ignored].map(({ name }) => name).sort()).toEqual(written.sort());
    expect(loaded.ignored.filter(({ group }) => group === "unknown")).toEqual([]);
  });

  test("Testcontainers for Java, with its starter script and its own listeners", () => {
    const env = {
      ...TESTCONTAINERS,
      KAFKA_LISTENERS: `${TESTCONTAINERS.KAFKA_LISTENERS},TC-0://kafka:19092`,
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: `${TESTCONTAINERS.KAFKA_LISTENER_SECURITY_PROTOCOL_MAP},TC-0:PLAINTEXT`,
      KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://localhost:32768,BROKER://0c1e5f2a:9093,TC-0://kafka:19092",
    };
    const loaded = load({ env });
    expect(loaded).toMatchObject({ errors: [], warnings: [] });
    expect(loaded.ignored).toEqual([]);
    expect(addresses({ env })).toEqual([
      ["PLAINTEXT://:9092", "localhost:32768"],
      ["BROKER://:9093", "0c1e5f2a:9093"],
      ["TC-0://kafka:19092", "kafka:19092"],
    ]);
    expect(loaded.given.get("cluster.id")).toBe("4L6g3nShT-eMCtK--X86sw");
  });

  test("Testcontainers for Node.js and for Go, written for Confluent's images", () => {
    const env = {
      KAFKA_BROKER_ID: "1",
      KAFKA_NODE_ID: "1",
      KAFKA_LISTENERS: "PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094",
      KAFKA_REST_BOOTSTRAP_SERVERS: "PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094",
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
      KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
      KAFKA_CONTROLLER_QUORUM_VOTERS: "1@localhost:9094",
      KAFKA_PROCESS_ROLES: "broker,controller",
      KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE: "false",
      KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://localhost:32768,BROKER://0c1e5f2a:9092",
    };
    const loaded = load({ env });
    expect(loaded).toMatchObject({ errors: [], warnings: [] });
    expect(loaded.ignored.map(({ name, group }) => [name, group])).toEqual([
      ["rest.bootstrap.servers", "other programs"],
      ["confluent.support.metrics.enable", "other programs"],
    ]);
    expect(addresses({ env })).toHaveLength(2);
  });

  test("the compose file of one node with two listeners", () => {
    expect(load({ env: COMPOSE })).toMatchObject({ errors: [], warnings: [] });
    expect(addresses({ env: COMPOSE })).toEqual([
      ["PLAINTEXT_HOST://:9092", "localhost:9092"],
      ["PLAINTEXT://:19092", "broker:19092"],
    ]);
  });

  test("a properties file of a broker that had ZooKeeper", () => {
    const properties = "broker.id=0\nlisteners=PLAINTEXT://localhost:9092\nlog.dirs=/var/kafka\nzookeeper.connect=zk:2181\n" +
      "zookeeper.connection.timeout.ms=6000\ninter.broker.protocol.version=3.4";
    const loaded = load({ properties });
    expect(loaded.errors).toEqual([]);
    expect(loaded.given.get("node.id")).toBe("0");
    expect(loaded.ignored.map(({ name }) => name)).toEqual([
      "zookeeper.connect",
      "zookeeper.connection.timeout.ms",
      "inter.broker.protocol.version",
    ]);
  });

  test("three nodes from a compose file, with the replication that they need", () => {
    const env = {
      ...COMPOSE,
      KAFKA_NODE_ID: "2",
      KAFKA_CONTROLLER_QUORUM_VOTERS: "1@one:29093,2@two:29093,3@three:29093",
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "3",
    };
    const loaded = load({ env });
    expect(loaded).toMatchObject({ errors: [], warnings: [] });
    const { values } = new NodeSettings(loaded.given);
    expect(values).toMatchObject({ defaultReplicationFactor: 3, minInsyncReplicas: null, offsetsTopicReplicationFactor: 3 });
    const cluster = parseCluster(values);
    expect(cluster).toMatchObject({ ok: true, value: { listen: { host: "0.0.0.0", port: 29093 } } });
  });

  test("warns of clusters that survive fewer failures than expected", () => {
    const warnings = (...lines: readonly string[]) => load({ properties: lines.join("\n") }).warnings;
    expect(warnings("controller.quorum.voters=1@a:1,2@b:1")).toEqual([expect.stringContaining("use 3 nodes")]);
    expect(warnings("controller.quorum.voters=1@a:1,2@b:1,3@c:1,4@d:1")).toEqual([expect.stringContaining("use an odd number")]);
    const three = "controller.quorum.voters=1@a:1,2@b:1,3@c:1";
    expect(warnings(three)).toEqual([]);
    expect(warnings(three, "offsets.topic.replication.factor=1")).toEqual([expect.stringContaining("groups stop when a node fails")]);
  });

  const WITH_CONTROLLER = "node.id=1\nlisteners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER";
  const refused: readonly (readonly [what: string, line: string, message: string])[] = [
    ["a broker without controllers", "process.roles=broker", "such a node needs controllers"],
    ["a broker that is a voter", "process.roles=broker\nnode.id=1\ncontroller.quorum.voters=1@a:9093", "an id that no voter has"],
    ["a port for both clients and nodes", "controller.quorum.voters=1@127.0.0.1:9092,2@b:9092", "Cannot listen for other nodes"],
    ["a port for both HTTP and nodes", "controller.quorum.voters=1@127.0.0.1:9644,2@b:9093", "Cannot listen for other nodes"],
    ["an unknown role", "process.roles=broker,contoller", 'did you mean "controller"?'],
    ["other voters", "controller.quorum.voters=7@a:9093,8@b:9093", "This node has the id 1, which is not in"],
    ["a node without an id", "controller.quorum.voters=1@a:9093,2@b:9093", "without its id"],
    ["two voters with one address", "controller.quorum.voters=1@a:9093,2@a:9093", "the address of another voter"],
    ["an invalid voter", "controller.quorum.voters=a:9093", "write ID@HOST:PORT"],
    ["a voter with too large an id", "node.id=1\ncontroller.quorum.voters=1@a:9093,2147483648@b:9093", "from 0 to 2147483647"],
    ["a node to join without a port", "controller.quorum.bootstrap.servers=a", "write HOST:PORT"],
    ["a free port for other nodes", "peer.listener=127.0.0.1:0", "Cannot listen for other nodes at port 0"],
    ["an authorizer", "authorizer.class.name=org.example.Acl", 'accepted is "org.apache.kafka.metadata.authorizer.StandardAuthorizer"'],
    ["an unknown protocol between nodes", "security.inter.broker.protocol=TLS", "PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL or nothing"],
    ["a class for principals", "principal.builder.class=org.example.Builder", "Barnabas cannot load Java classes"],
    [
      "a SASL listener with Kerberos",
      "listeners=OUT://:1\nadvertised.listeners=OUT://a:1\nlistener.security.protocol.map=OUT:SASL_SSL\nsasl.enabled.mechanisms=GSSAPI",
      "Barnabas has no Kerberos",
    ],
    [
      "logins between nodes without a secret",
      `${WITH_CONTROLLER}\ncontroller.quorum.voters=1@a:9093,2@b:9093,3@c:9093\nlistener.security.protocol.map=CONTROLLER:SASL_SSL`,
      'Give all nodes the same "cluster.secret"',
    ],
    ["several directories", "log.dirs=/a,/b", "Barnabas stores all data in one directory"],
    ["tiered storage", "remote.log.storage.system.enable=true", "needs a bucket"],
    ["tiered storage by default", "log.remote.storage.enable=true", "without a bucket"],
    ["a policy", "create.topic.policy.class.name=org.example.Policy", "Barnabas cannot load Java classes"],
    ["no compaction", "log.cleaner.enable=false", "compaction cannot be turned off"],
  ];
  for (const [what, properties, message] of refused) {
    test(`${what}: refused by name`, () => {
      const { errors } = load({ properties });
      expect(errors).toHaveLength(1);
      expect(errors[0]).toContain(message);
    });
  }
  const clusterOf = (...lines: readonly string[]) => {
    const { errors, given } = load({ properties: lines.join("\n") });
    expect(errors).toEqual([]);
    const cluster = parseCluster(new NodeSettings(given).values);
    return cluster.ok ? cluster.value : cluster.message;
  };
  test("a node joins at the bootstrap servers, unless they are only itself or it is a voter", () => {
    const own = "listeners=OUT://:1,CONTROLLER://:2\nadvertised.listeners=OUT://kafka:1\ncontroller.listener.names=CONTROLLER";
    expect(clusterOf(own, "controller.quorum.bootstrap.servers=kafka:2")).toBeNull();
    expect(clusterOf(own, "controller.quorum.bootstrap.servers=other:2")).toMatchObject({
      isFounder: false,
      advertised: { host: "kafka", port: 2 },
    });
    const voters = "node.id=1\ncontroller.quorum.voters=1@a:1,2@b:1,3@c:1";
    expect(clusterOf(voters, "controller.quorum.bootstrap.servers=a:1,b:1,c:1")).toMatchObject({ isFounder: true });
  });
  test("a broker of isolated controllers listens for other nodes beside its listener between brokers", () => {
    const cluster = clusterOf(
      "node.id=4\nprocess.roles=broker\ncontroller.quorum.voters=1@controller:9093\ninter.broker.listener.name=IN",
      "listeners=OUT://:19093,IN://:19092\nadvertised.listeners=OUT://localhost:29092,IN://kafka:19092",
    );
    expect(cluster).toMatchObject({
      isFounder: false,
      contacts: [{ host: "controller", port: 9093 }],
      listen: { host: "0.0.0.0", port: 19094 },
      advertised: { host: "kafka", port: 19094 },
    });
  });
  test("accepts disabled and empty settings", () => {
    const properties =
      "authorizer.class.name=\nremote.log.storage.system.enable=false\nlog.cleaner.enable=true\nalter.config.policy.class.name=";
    expect(load({ properties }).errors).toEqual([]);
  });
  test("does not repeat secrets from a properties file", () => {
    const loaded = load({ properties: "ssl.keystore.password=hunter2\nsasl.jaas.config=hunter2" });
    expect(JSON.stringify([loaded.understood, loaded.ignored, loaded.errors, loaded.warnings])).not.toContain("hunter2");
  });
});

describe("the variables of other images", () => {
  test("Bitnami's names define a cluster", () => {
    const voters = "0@a:9093,1@b:9093,2@c:9093";
    const env = { KAFKA_CFG_NODE_ID: "0", KAFKA_BROKER_ID: "5", KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: voters, KAFKA_KRAFT_CLUSTER_ID: "x" };
    const { given, ignored } = loadSettings({ env });
    expect([Object.fromEntries(given), ignored]).toEqual([{ "node.id": "0", "controller.quorum.voters": voters, "cluster.id": "x" }, []]);
  });
  test.each([
    "KAFKA_CONTROLLER_QUORUM_VOTER",
    "KAFKA_CONF_NODE_ID",
    "KAFKA_LISTNERS",
    "KAFKA_TLS_CLIENT_AUTH",
    "KAFKA_CLIENT_PASSWORDS",
    "KAFKA_CONTROLLER_USER",
    "KAFKA_LISTENER_NAME_A_SSL_CLIENT_AUHT",
  ])("%s is refused without showing its value", (name) => {
    const { errors } = loadSettings({ env: { [name]: "hunter2" } });
    expect(errors.join()).toContain(name);
    expect(errors.join()).not.toContain("hunter2");
  });
  test("brokers that need ZooKeeper to find each other are refused", () => {
    const errors = (env: object) => loadSettings({ env: { KAFKA_ZOOKEEPER_CONNECT: "z:2181", ...env } }).errors.join();
    expect(errors({ KAFKA_BROKER_ID: "1" })).toBe("");
    expect(errors({ KAFKA_BROKER_ID: "2" })).toContain("each would run alone");
    expect(errors({ KAFKA_DEFAULT_REPLICATION_FACTOR: "3" })).toContain("each would run alone");
    expect(errors({ KAFKA_BROKER_ID: "2", KAFKA_CONTROLLER_QUORUM_VOTERS: "1@a:1,2@b:1,3@c:1" })).toBe("");
  });
});

test("checkConfig() accepts dynamic settings without effect, and explains why it refuses Kafka's other settings", () => {
  expect(checkConfig("broker", "background.threads", "12")).toBeNull();
  expect(checkConfig("broker", "background.threads", "0")).toStartWith("Invalid value");
  expect(checkConfig("broker", "sasl.kerberos.service.name", "a")).toEndWith("Barnabas has no Kerberos");
  expect(checkConfig("broker", "listener.name.a.ssl.keystore.location", "a")).toEndWith("and restart");
});
