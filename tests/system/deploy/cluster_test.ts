/**
 * Starts clusters with the variables of the apache/kafka image, as processes of this machine with the entry script. Host names and ports
 * are replaced by free ports, because all processes share the loopback address.
 */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { chmod, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { Admin, Consumer, Producer } from "../../../mod.ts";
import { eventually } from "../../support/wait.ts";
import { freePort } from "../../support/free_ports.ts";
import { linesUntil } from "../../support/lines.ts";
import { PROGRAM_WORDS } from "../../support/cli/program.ts";

setDefaultTimeout(120_000);

const root = resolve(import.meta.dir, "../../..");
type Variables = Readonly<Record<string, string | number>>;

let folder = "";
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "barnabas-deploy-cluster-"));
  const path = join(folder, "barnabas");
  await writeFile(path, `#!/bin/sh\nexec ${PROGRAM_WORDS} "$@"\n`);
  await chmod(path, 0o755);
});
afterAll(() => rm(folder, { recursive: true, force: true }));

/** Assigns a free port to each port of each host. */
class Addresses {
  readonly #ports = new Map<string, number>();

  of(host: string, port: string | number): string {
    const key = `${host}:${port}`;
    if (!this.#ports.has(key)) this.#ports.set(key, freePort());
    return `127.0.0.1:${this.#ports.get(key)}`;
  }

  /** @param published ports of the containers, by port of the host. */
  translate(value: string | number, self: string, published: ReadonlyMap<string, string>): string {
    return String(value)
      .replace(/\b((?:kafka|controller)-\d):(\d+)/g, (_, host, port) => this.of(host, port))
      .replace(/localhost:(\d+)/g, (_, port) => published.get(port)!)
      .replace(/:\/\/:(\d+)/g, (_, port) => `://${this.of(self, port)}`);
  }
}

interface Service {
  readonly ports: readonly string[];
  readonly environment: Variables;
}

/** Starts all services, and writes to a replicated topic through the published ports. */
async function check(
  name: string,
  services: Readonly<Record<string, Service>>,
): Promise<{ readonly clusterId: string | null }> {
  const addresses = new Addresses();
  const published = new Map(
    Object.entries(services).flatMap(([host, { ports }]) =>
      ports.map((text) => {
        const [inside, outside] = text.split(":").reverse();
        return [outside!, addresses.of(host, inside!)] as const;
      })
    ),
  );
  const children = Object.entries(services).map(([host, { environment }]) => {
    const env = Object.fromEntries(Object.entries(environment).map(([key, value]) => [key, addresses.translate(value, host, published)]));
    return Bun.spawn([join(root, "deploy/docker/run")], {
      cwd: folder,
      env: {
        PATH: `${folder}:${process.env["PATH"]}`,
        ...env,
        // The default, the port after that for clients, may be in use on this machine.
        ...environment["KAFKA_PROCESS_ROLES"] === "broker" && { BARNABAS_PEER_LISTENER: addresses.of(host, "peers") },
        KAFKA_LOG_DIRS: join(folder, name, host),
        BARNABAS_ADMIN_LISTENER: "127.0.0.1:0",
        BARNABAS_LOGGING_LEVEL: "error",
      },
      stdin: "ignore",
      stdout: "pipe",
      stderr: "inherit",
    });
  });
  try {
    const started = await Promise.all(children.map((child) => linesUntil(child.stdout, /Kafka Server started/)));
    expect(started.map(({ found }) => found)).toEqual(children.map(() => true));
    const brokers = Object.entries(services).filter(([, { ports }]) => ports.length > 0);
    const bootstrapServers = brokers.map(([host]) => addresses.of(host, 9092));
    const ids = brokers.map(([, { environment }]) => Number(environment["KAFKA_NODE_ID"]));
    await using admin = await Admin.connect({ bootstrapServers });
    // The node that answers may not have applied all registrations yet, and a slow broker is fenced for a moment.
    const { clusterId, nodes } = await eventually("all brokers", async () => {
      const described = await admin.describeCluster();
      return described.nodes.length === brokers.length ? described : null;
    });
    expect(nodes.map(({ id, host, port }) => [id, `${host}:${port}`])).toEqual(bootstrapServers.map((address, at) => [ids[at]!, address]));
    await admin.createTopics([{ name: "orders", partitions: 3, replicationFactor: 3 }]);
    await using producer = await Producer.connect({ bootstrapServers });
    await Promise.all(["a", "b", "c"].map((value, partition) => producer.send({ topic: "orders", partition, value })));
    await using consumer = await Consumer.connect({ bootstrapServers, groupId: "readers", autoOffsetReset: "earliest" });
    consumer.subscribe(["orders"]);
    const read: string[] = [];
    for await (const { value } of consumer) {
      read.push(new TextDecoder().decode(value!));
      if (read.length === 3) break;
    }
    expect(read.sort()).toEqual(["a", "b", "c"]);
    return { clusterId };
  } finally {
    for (const child of children) child.kill("SIGTERM");
    const codes = await Promise.all(children.map(({ exited }) => exited));
    expect(codes).toEqual(children.map(() => 0));
  }
}

const CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw";
const SHARED = {
  CLUSTER_ID,
  KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
  KAFKA_INTER_BROKER_LISTENER_NAME: "PLAINTEXT",
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0,
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1,
  KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1,
  KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1,
  KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR: 1,
};
const NUMBERS = [1, 2, 3];
const listOf = (entry: (number: number) => string): string => NUMBERS.map(entry).join();
const servicesOf = (name: string, service: (number: number) => Service) =>
  Object.fromEntries(NUMBERS.map((number) => [`${name}-${number}`, service(number)]));

/** Returns three brokers. They are also controllers, unless `variables` says otherwise. */
const brokersWith = (variables: (number: number) => Variables) =>
  servicesOf("kafka", (number) => ({
    ports: [`${number + 1}9092:9092`],
    environment: {
      ...SHARED,
      KAFKA_NODE_ID: number,
      KAFKA_PROCESS_ROLES: "broker,controller",
      KAFKA_LISTENERS: "PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://:9092",
      KAFKA_ADVERTISED_LISTENERS: `PLAINTEXT://kafka-${number}:19092,PLAINTEXT_HOST://localhost:${number + 1}9092`,
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
      ...variables(number),
    },
  }));

test("variables of the apache/kafka image start a cluster of combined nodes", async () => {
  const services = brokersWith(() => ({ KAFKA_CONTROLLER_QUORUM_VOTERS: listOf((id) => `${id}@kafka-${id}:9093`) }));
  expect(await check("combined", services)).toEqual({ clusterId: CLUSTER_ID });
});

test("variables of the apache/kafka image start isolated controllers with a dynamic quorum, and their brokers", async () => {
  const quorum = { KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: listOf((id) => `controller-${id}:9093`) };
  const controllers = servicesOf("controller", (id) => ({
    ports: [],
    environment: {
      ...SHARED,
      ...quorum,
      KAFKA_NODE_ID: id,
      KAFKA_PROCESS_ROLES: "controller",
      KAFKA_LISTENERS: "CONTROLLER://:9093",
      KAFKA_ADVERTISED_LISTENERS: `CONTROLLER://controller-${id}:9093`,
      STORAGE_FORMAT_ARGS: `--initial-controllers ${listOf((id) => `${id}@controller-${id}:9093:${id}F8JcoXA2wdo2w-J8PZU_Q`)}`,
    },
  }));
  const brokers = brokersWith((number) => ({
    // One broker names the controllers as the example with a static quorum does.
    ...number === 1 ? { KAFKA_CONTROLLER_QUORUM_VOTERS: listOf((id) => `${id}@controller-${id}:9093`) } : quorum,
    KAFKA_NODE_ID: number + 3,
    KAFKA_PROCESS_ROLES: "broker",
    KAFKA_LISTENERS: "PLAINTEXT://:19092,PLAINTEXT_HOST://:9092",
  }));
  expect(await check("isolated", { ...controllers, ...brokers })).toEqual({ clusterId: CLUSTER_ID });
});

test("variables of the apache/kafka image start isolated controllers with a static quorum, and their brokers", async () => {
  const quorum = { KAFKA_CONTROLLER_QUORUM_VOTERS: listOf((id) => `${id}@controller-${id}:9093`) };
  const controllers = servicesOf("controller", (id) => ({
    ports: [],
    environment: { ...SHARED, ...quorum, KAFKA_NODE_ID: id, KAFKA_PROCESS_ROLES: "controller", KAFKA_LISTENERS: "CONTROLLER://:9093" },
  }));
  const brokers = brokersWith((number) => ({
    ...quorum,
    KAFKA_NODE_ID: number + 3,
    KAFKA_PROCESS_ROLES: "broker",
    KAFKA_LISTENERS: "PLAINTEXT://:19092,PLAINTEXT_HOST://:9092",
  }));
  expect(await check("static", { ...controllers, ...brokers })).toEqual({ clusterId: CLUSTER_ID });
});
