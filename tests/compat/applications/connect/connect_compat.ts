/** Two workers of Kafka Connect run Debezium, which copies the rows of a PostgreSQL table exactly once. A node is killed, then the worker with the task. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { mavenDependencies, postgresql } from "../../../support/processes/install.ts";
import { eventually } from "../../../support/wait.ts";
import { freePorts } from "../../../support/free_ports.ts";
import { installOrSkip, OUTPUT, type Scene, withScene } from "../scene.ts";
import { insertNumbers, startPostgresql } from "./postgresql.ts";

setDefaultTimeout(600_000);

const START_MS = 180_000;

const WORKER = {
  "group.id": "connect",
  "exactly.once.source.support": "enabled",
  "config.storage.topic": "connect-configs",
  "offset.storage.topic": "connect-offsets",
  "status.storage.topic": "connect-status",
  "key.converter": "org.apache.kafka.connect.storage.StringConverter",
  "value.converter": "org.apache.kafka.connect.storage.StringConverter",
  "plugin.discovery": "service_load",
  // By default, the task of a lost worker moves after five minutes.
  "scheduled.rebalance.max.delay.ms": "0",
};

const CONNECTOR = {
  "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
  "exactly.once.support": "required",
  "plugin.name": "pgoutput",
  "database.hostname": "127.0.0.1",
  "database.user": "postgres",
  "database.dbname": "postgres",
  "topic.prefix": "database",
  "poll.interval.ms": "50",
  // Reduces each change to its number, and sends it to the output topic.
  "transforms": "number,route",
  "transforms.number.type": "org.apache.kafka.connect.transforms.ExtractField$Value",
  "transforms.number.field": "after.number",
  "transforms.number.field.syntax.version": "V2",
  "transforms.route.type": "org.apache.kafka.connect.transforms.RegexRouter",
  "transforms.route.regex": "database.public.numbers",
  "transforms.route.replacement": OUTPUT,
};

const installed = await installOrSkip("Kafka Connect", async () => [await postgresql(), await mavenDependencies(import.meta.dir)] as const);

test.skipIf(installed === null)("Kafka Connect with Debezium copies each row of PostgreSQL exactly once", () => withScene(copyTable));

async function copyTable(scene: Scene): Promise<void> {
  const [programs, classPath] = installed!;
  const port = await startPostgresql(scene, programs);
  // The connector finds the first rows in its snapshot, and the others in the replication stream.
  const input = await insertNumbers(scene, port);
  const addresses = freePorts(2).map((port) => `127.0.0.1:${port}`);
  const workers = new Map(addresses.map((address) => [address, startWorker(scene, classPath, address)]));
  for (const address of addresses) await eventually(`the worker ${address}`, () => request(`${address}/health`), START_MS);
  const connector = `${addresses[0]}/connectors/numbers`;
  const body = JSON.stringify({ ...CONNECTOR, "database.port": `${port}` });
  await eventually("the connector", () => request(`${connector}/config`, { method: "PUT", body }), START_MS);

  await scene.flows(input);
  const node = await scene.killCoordinator();
  await scene.flows(input);

  const { tasks } = await request(`${connector}/status`) as { tasks: { worker_id: string }[] };
  await scene.killInTransaction(workers.get(tasks[0]!.worker_id)!);
  await scene.flows(input);
  await scene.cluster.start(node);
  await scene.flows(input);

  const numbers = await input.finish();
  await scene.hasRead(scene.output, numbers.length);
  expect(scene.output.flat().sort((a, b) => a - b)).toEqual([...numbers]);
}

function startWorker({ cluster, clients, directory }: Scene, classPath: string, address: string): Bun.Subprocess {
  const name = `worker ${address}`;
  const file = join(directory, `${name}.properties`);
  const settings = { ...WORKER, "bootstrap.servers": cluster.bootstrap, "listeners": `http://${address}` };
  writeFileSync(file, Object.entries(settings).map((setting) => setting.join("=")).join("\n"));
  return clients.startJava(classPath, "org.apache.kafka.connect.cli.ConnectDistributed", [file], () => {}, name);
}

/** Sends a request to the REST API of a worker, and returns the JSON of the response. */
async function request(url: string, options: RequestInit = {}): Promise<unknown> {
  const response = await fetch(`http://${url}`, { ...options, headers: { "content-type": "application/json" } });
  if (!response.ok) throw new Error(`${url} responded with ${response.status}: ${await response.text()}`);
  return await response.json();
}
