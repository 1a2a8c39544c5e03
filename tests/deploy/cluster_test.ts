/**
 * Starts the brokers of compose files for a cluster as processes of this machine, with the entry script of the image. Host names and ports of the files
 * are replaced by free ports, because all processes share the loopback address.
 */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { chmod, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { Admin, type ClientOptions, Consumer, Producer } from "../../mod.ts";
import { eventually } from "../crash/cluster/metadata.ts";
import { freePort } from "../support/free_ports.ts";
import { linesUntil } from "../support/lines.ts";

setDefaultTimeout(120_000);

const root = resolve(import.meta.dir, "../..");
type Variables = Readonly<Record<string, string | number>>;

let folder = "";
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "barnabas-deploy-cluster-"));
  const path = join(folder, "barnabas");
  await writeFile(path, `#!/bin/sh\nexec "${process.execPath}" "${join(root, "main.ts")}" "$@"\n`);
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
      .replace(/\b(kafka-\d):(\d+)/g, (_, host, port) => this.of(host, port))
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
  login: Pick<ClientOptions, "ssl" | "sasl"> = {},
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
    const bootstrapServers = Object.keys(services).map((host) => addresses.of(host, 9092));
    await using admin = await Admin.connect({ ...login, bootstrapServers });
    // The node that answers may not have applied all registrations yet, and a slow broker is fenced for a moment.
    const { clusterId, nodes } = await eventually("all brokers", async () => {
      const described = await admin.describeCluster();
      return described.nodes.length === children.length ? described : null;
    });
    expect(nodes.map(({ id, host, port }) => [id, `${host}:${port}`])).toEqual(bootstrapServers.map((address, at) => [at + 1, address]));
    await admin.createTopics([{ name: "orders", partitions: 3, replicationFactor: 3 }]);
    await using producer = await Producer.connect({ ...login, bootstrapServers });
    await Promise.all(["a", "b", "c"].map((value, partition) => producer.send({ topic: "orders", partition, value })));
    await using consumer = await Consumer.connect({ ...login, bootstrapServers, groupId: "readers", autoOffsetReset: "earliest" });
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

test("deploy/compose.cluster.yaml starts a secure cluster", async () => {
  // Both mount points of the volume with the secrets become one folder.
  const secrets = join(folder, "secrets");
  const text = (await readFile(join(root, "deploy/compose.cluster.yaml"), "utf8")).replace(
    /\/(?:etc|var\/lib)\/barnabas\/secrets/g,
    secrets,
  );
  const file = Bun.YAML.parse(text) as { readonly services: Readonly<Record<string, Service & { readonly command: readonly string[] }>> };
  const { secrets: init, ...services } = file.services;
  expect(Object.values(services).flatMap(({ ports }) => ports).filter((port) => !port.startsWith("127.0.0.1:"))).toEqual([]);
  expect(await Bun.spawn([join(folder, "barnabas"), ...init!.command.slice(1)], { stderr: "ignore" }).exited).toBe(0);
  const password = (await readFile(join(secrets, "admin.password"), "utf8")).trim();
  const sasl = { mechanism: "SCRAM-SHA-512", username: "admin", password } as const;
  await check("own", services, { ssl: { ca: { path: join(secrets, "ca.pem") } }, sasl });
});

test("variables for three nodes of the apache/kafka image start a cluster", async () => {
  const service = (id: number): Service => ({
    ports: [`${id + 1}9092:9092`],
    environment: {
      KAFKA_NODE_ID: id,
      KAFKA_PROCESS_ROLES: "broker,controller",
      KAFKA_CONTROLLER_QUORUM_VOTERS: "1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093",
      KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
      KAFKA_INTER_BROKER_LISTENER_NAME: "PLAINTEXT",
      KAFKA_LISTENERS: "PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://:9092",
      KAFKA_ADVERTISED_LISTENERS: `PLAINTEXT://kafka-${id}:19092,PLAINTEXT_HOST://localhost:${id + 1}9092`,
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
      CLUSTER_ID: "4L6g3nShT-eMCtK--X86sw",
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0,
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1,
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1,
      KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR: 1,
    },
  });
  const { clusterId } = await check("kafka", { "kafka-1": service(1), "kafka-2": service(2), "kafka-3": service(3) });
  expect(clusterId).toBe("4L6g3nShT-eMCtK--X86sw");
});
