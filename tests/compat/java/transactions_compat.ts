/** Transactions of the Java client, and Kafka's tool that finds and aborts them. The scenarios are in `Transactions.java`. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import { linesUntil } from "../../support/lines.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { type BrokerUnderTest, fresh, startBroker, testsCluster } from "../../support/processes/broker.ts";
import { compileJava, jar, javaTools } from "../../support/processes/install.ts";
import { mustRun, run } from "../../support/processes/process.ts";
import { JAVA } from "../../support/processes/java.ts";

const SCENARIOS = ["isolation", "offsets", "fencing", "timeout", "consecutive"];
const MINUTE = 60_000;
const folder = ownFolder("barnabas-java-transactions-");
let broker: BrokerUnderTest;
let classPath: string;
beforeAll(async () => {
  classPath = await compileJava(join(import.meta.dir, "Transactions.java"), folder, await javaTools());
  broker = await startBroker();
}, 10 * MINUTE);
afterAll(async () => {
  await broker?.stop();
  removeFolder(folder);
});

const java = (path: string, ...flags: readonly string[]) => [...JAVA, "-cp", path, ...flags];
const runScenarios = (path: string) =>
  mustRun(java(path, "Transactions", ...SCENARIOS), { env: { BOOTSTRAP: broker.bootstrap }, timeoutMs: 2 * MINUTE });

test("Java 4.4.0 commits, aborts, fences and times out", async () => {
  await runScenarios(classPath);
}, 3 * MINUTE);

// The remaining tests take long, and work the same in a cluster.
test.skipIf(testsCluster)("Java 3.9.1 does the same with version 1 of transactions", async () => {
  // The first of two files with the same classes is used.
  await runScenarios(`${await jar("org.apache.kafka:kafka-clients:3.9.1")}:${classPath}`);
}, 10 * MINUTE);

test.skipIf(testsCluster)("TransactionsCommand lists, describes and aborts an open transaction", async () => {
  const tool = (...flags: readonly string[]) =>
    run(java(classPath, "org.apache.kafka.tools.TransactionsCommand", "--bootstrap-server", broker.bootstrap, ...flags));
  const topic = fresh("java-open");
  const id = fresh("id");
  const producer = Bun.spawn(java(classPath, "Transactions", "open", topic, id), {
    cwd: folder,
    env: { ...process.env, BOOTSTRAP: broker.bootstrap },
    stdin: "pipe",
    stdout: "pipe",
    stderr: "inherit",
  });
  expect((await linesUntil(producer.stdout, /^open$/)).found).toBe(true);

  const partition = ["--topic", topic, "--partition", "0"];
  const ofId = ["--transactional-id", id];
  const [listed, described, producers, hanging, missing] = await Promise.all([
    tool("list"),
    tool("describe", ...ofId),
    tool("describe-producers", ...partition),
    tool("find-hanging", "--topic", topic, "--max-transaction-timeout", "0"),
    tool("describe", "--transactional-id", fresh("none")),
  ]);
  expect(listed.stdout).toMatch(new RegExp(`^${id}\\s+\\d+\\s+\\d+\\s+Ongoing`, "m"));
  expect(described.stdout).toMatch(new RegExp(`\\s${id}\\s.*Ongoing\\s+60000\\s.*${topic}-0`));
  // The columns are producer id and epoch, coordinator epoch, sequence number, time, and start of the transaction.
  expect(producers.stdout).toMatch(/^\d+\s+\d+\s+-1\s+0\s+\d+\s+0\s*$/m);
  expect(hanging).toMatchObject({ exitCode: 0, stdout: expect.not.stringContaining(topic) });
  expect(missing.stdout + missing.stderr).toMatch(/the ID could not be found/);

  expect(await tool("abort", ...partition, "--start-offset", "0")).toMatchObject({ exitCode: 0 });
  expect((await tool("describe-producers", ...partition)).stdout).toMatch(/\sNone\s*$/m);
  // The coordinator does not know that the transaction was aborted in the partition.
  expect(await tool("forceTerminateTransaction", "--transactionalId", id)).toMatchObject({ exitCode: 0 });
  expect((await tool("describe", ...ofId)).stdout).toMatch(/\sEmpty\s/);
  producer.kill("SIGKILL");
  await producer.exited;
}, 3 * MINUTE);
