/** Tests the Java client with the command line tools of Apache Kafka 4.4.0. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { VERSION_LEVEL_MAX } from "../../../lib/state/metadata/version_level.ts";
import { linesUntil } from "../../support/lines.ts";
import { type BrokerUnderTest, fresh, startBroker, testsCluster } from "../../support/processes/broker.ts";
import { compileJava, javaTools } from "../../support/processes/install.ts";
import { mustRun, run, type RunOptions } from "../../support/processes/process.ts";
import { JAVA } from "../../support/processes/java.ts";

const classes = {
  topics: "org.apache.kafka.tools.TopicCommand",
  configs: "org.apache.kafka.tools.ConfigCommand",
  groups: "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
  shareGroups: "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
  shareConsumer: "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
  offsets: "org.apache.kafka.tools.GetOffsetShell",
  producer: "org.apache.kafka.tools.ConsoleProducer",
  consumer: "org.apache.kafka.tools.consumer.ConsoleConsumer",
  perf: "org.apache.kafka.tools.ProducerPerformance",
  verifiableProducer: "org.apache.kafka.tools.VerifiableProducer",
  verifiableConsumer: "org.apache.kafka.tools.VerifiableConsumer",
  apiVersions: "org.apache.kafka.tools.BrokerApiVersionsCommand",
  deleteRecords: "org.apache.kafka.tools.DeleteRecordsCommand",
  logDirs: "org.apache.kafka.tools.LogDirsCommand",
  features: "org.apache.kafka.tools.FeatureCommand",
  quorum: "org.apache.kafka.tools.MetadataQuorumCommand",
} as const;

let broker: BrokerUnderTest;
let classPath: string;
let scratch: string;
/** Archive of the classes that the tools have in common. It halves the time that a tool needs to start. */
let sharedClasses: string;
beforeAll(async () => {
  classPath = await javaTools();
  broker = await startBroker();
  scratch = await mkdtemp(join(tmpdir(), "barnabas-java-"));
  sharedClasses = join(scratch, "classes.jsa");
  const describe = ["--describe", "--entity-type", "brokers", "--entity-name", "1"];
  await mustRun([
    ...java(`-XX:ArchiveClassesAtExit=${sharedClasses}`),
    classes.configs,
    "--bootstrap-server",
    broker.bootstrap,
    ...describe,
  ]);
}, 600_000);
afterAll(async () => {
  await broker?.stop();
  await rm(scratch, { recursive: true, force: true });
});

const java = (option: string) => [...JAVA, option, "-cp", classPath];
const command = (name: keyof typeof classes, flags: readonly string[]) => [
  ...java(`-XX:SharedArchiveFile=${sharedClasses}`),
  classes[name],
  "--bootstrap-server",
  broker.bootstrap,
  ...flags,
];
const tool = (name: keyof typeof classes, flags: readonly string[], options: RunOptions = {}) =>
  mustRun(command(name, flags), { timeoutMs: 90_000, ...options });
const failing = (name: keyof typeof classes, flags: readonly string[]) => run(command(name, flags), { timeoutMs: 90_000 });
const scenario = (name: string, body: () => Promise<void>) => test.concurrent(name, body, 180_000);

scenario("TopicCommand creates, lists, describes, grows and deletes a topic", async () => {
  const topic = fresh("java-topic");
  await tool("topics", ["--create", "--topic", topic, "--partitions", "3", "--config", "retention.ms=60000"]);
  expect((await tool("topics", ["--list"])).stdout).toContain(topic);
  const described = await tool("topics", ["--describe", "--topic", topic]);
  expect(described.stdout).toMatch(
    testsCluster
      ? /PartitionCount: 3\s+ReplicationFactor: 3\s+Configs: .*retention.ms=60000/
      : /PartitionCount: 3\s+ReplicationFactor: 1\s+Configs: .*retention.ms=60000/,
  );
  await tool("topics", ["--alter", "--topic", topic, "--partitions", "5"]);
  expect((await tool("topics", ["--describe", "--topic", topic])).stdout).toMatch(/PartitionCount: 5/);
  const again = await failing("topics", ["--create", "--topic", topic]);
  expect(again.stdout + again.stderr).toMatch(/already exists/);
  await tool("topics", ["--delete", "--topic", topic]);
  expect((await tool("topics", ["--list"])).stdout).not.toContain(topic);
});

scenario("ConfigCommand alters, describes and refuses topic and broker configs", async () => {
  const topic = fresh("java-config");
  await tool("topics", ["--create", "--topic", topic]);
  const entity = ["--entity-type", "topics", "--entity-name", topic];
  await tool("configs", ["--alter", ...entity, "--add-config", "retention.ms=123456,cleanup.policy=[compact,delete]"]);
  expect((await tool("configs", ["--describe", ...entity])).stdout).toMatch(/retention.ms=123456/);
  await tool("configs", ["--alter", ...entity, "--delete-config", "retention.ms"]);
  expect((await tool("configs", ["--describe", ...entity])).stdout).not.toMatch(/retention.ms=123456/);
  expect((await tool("configs", ["--describe", "--all", ...entity])).stdout).toMatch(/segment.bytes=1073741824/);
  const bad = await failing("configs", ["--alter", ...entity, "--add-config", "retention.ms=soon"]);
  expect(bad.stdout + bad.stderr).toMatch(/InvalidConfiguration|Invalid value/);
  const brokers = await tool("configs", ["--describe", "--all", "--entity-type", "brokers", "--entity-name", "1"]);
  expect(brokers.stdout).toMatch(/num.partitions=/);
});

for (const codec of ["none", "gzip", "snappy", "lz4", "zstd"]) {
  scenario(`ConsoleProducer and ConsoleConsumer exchange keys and headers with ${codec}`, async () => {
    const topic = fresh(`java-${codec}`);
    const lines = Array.from({ length: 200 }, (_, i) => `h:${i}\tk${i}\tvalue ${i}`);
    const flags = [
      "--topic",
      topic,
      "--reader-property",
      "parse.key=true",
      "--reader-property",
      "parse.headers=true",
      "--compression-codec",
      codec,
    ];
    await tool("producer", flags, { stdin: lines.join("\n") + "\n" });
    const consumed = await tool("consumer", [
      ...["--topic", topic, "--from-beginning", "--max-messages", "200", "--timeout-ms", "20000"],
      ...["--formatter-property", "print.key=true", "--formatter-property", "print.headers=true"],
    ]);
    expect(consumed.stdout.trim().split("\n")).toEqual(lines);
  });
}

scenario("GetOffsetShell and DeleteRecordsCommand see log start, log end, times and the largest timestamp", async () => {
  const topic = fresh("java-offsets");
  await tool("producer", ["--topic", topic], { stdin: "a\nb\nc\nd\n" });
  const at = async (time: string) => (await tool("offsets", ["--topic", topic, "--time", time])).stdout.trim();
  expect(await at("-1")).toBe(`${topic}:0:4`);
  expect(await at("-2")).toBe(`${topic}:0:0`);
  expect(await at("-3")).toMatch(new RegExp(`^${topic}:0:[0-3]$`));
  expect(await at("1")).toBe(`${topic}:0:0`);
  const file = join(scratch, "delete.json");
  await writeFile(file, JSON.stringify({ version: 1, partitions: [{ topic, partition: 0, offset: 3 }] }));
  expect((await tool("deleteRecords", ["--offset-json-file", file])).stdout).toMatch(/low_watermark: 3/);
  expect(await at("-2")).toBe(`${topic}:0:3`);
});

scenario("ConsumerGroupCommand lists, describes, resets and deletes a group", async () => {
  const topic = fresh("java-group");
  const group = fresh("g");
  await tool("producer", ["--topic", topic], { stdin: "a\nb\nc\n" });
  const consume = ["--topic", topic, "--group", group, "--from-beginning", "--timeout-ms", "15000", "--max-messages"];
  await tool("consumer", [...consume, "3"]);
  expect((await tool("groups", ["--list"])).stdout).toContain(group);
  const described = await tool("groups", ["--describe", "--group", group]);
  expect(described.stdout).toMatch(new RegExp(`${group}\\s+${topic}\\s+0\\s+3\\s+3\\s+0`));
  expect((await tool("groups", ["--describe", "--group", group, "--state"])).stdout).toMatch(/Empty/);
  await tool("groups", ["--group", group, "--topic", topic, "--reset-offsets", "--to-offset", "1", "--execute"]);
  expect((await tool("consumer", [...consume, "2"])).stdout.trim().split("\n")).toEqual(["b", "c"]);
  await tool("groups", ["--delete-offsets", "--group", group, "--topic", topic]);
  await tool("groups", ["--delete", "--group", group]);
  expect((await tool("groups", ["--list"])).stdout).not.toContain(group);
});

scenario("KafkaShareConsumer acknowledges implicitly and explicitly, keeps to a record limit and renews locks", async () => {
  const compiled = await compileJava(join(import.meta.dir, "ShareGroups.java"), scratch, classPath);
  await mustRun([...JAVA, "-cp", compiled, "ShareGroups"], {
    env: { BOOTSTRAP: broker.bootstrap },
    timeoutMs: 120_000,
  });
});

scenario("ShareGroupCommand lists, describes, resets and deletes a group", async () => {
  const topic = fresh("java-queue");
  const group = fresh("g");
  const groups = async (...flags: readonly string[]) => (await tool("shareGroups", ["--group", group, ...flags])).stdout;
  await tool("producer", ["--topic", topic], { stdin: "a\nb\nc\n" });
  await groups("--reset-offsets", "--topic", topic, "--to-offset", "1", "--execute");
  // The columns end with the leader epoch, the start offset and the lag.
  expect(await groups("--describe", "--verbose")).toMatch(new RegExp(`${group}\\s+${topic}\\s+0\\s+\\d+\\s+1\\s+2`));
  {
    await using worker = Bun.spawn(command("shareConsumer", ["--topic", topic, "--group", group]), { stdin: "ignore", stderr: "ignore" });
    expect((await linesUntil(worker.stdout, /^c$/)).text).toBe("b\nc\n");
    expect(await groups("--describe", "--members")).toContain(`${topic}:0`);
  }
  expect(await groups("--describe", "--state")).toMatch(/Empty/);
  expect((await tool("shareGroups", ["--list"])).stdout).toContain(group);
  expect(await groups("--delete-offsets", "--topic", topic)).toMatch(new RegExp(`${topic}\\s+Successful`));
  expect(await groups("--delete")).toMatch(/was successful/);
});

scenario("ProducerPerformance sends 50,000 records with acks=all, idempotently", async () => {
  const topic = fresh("java-perf");
  const { stdout } = await tool("perf", [
    ...["--topic", topic, "--num-records", "50000", "--record-size", "200", "--throughput", "-1"],
    ...["--command-property", "acks=all", "--command-property", "enable.idempotence=true"],
  ]);
  expect(stdout).toMatch(/50000 records sent/);
  expect((await tool("offsets", ["--topic", topic])).stdout.trim()).toBe(`${topic}:0:50000`);
});

scenario("VerifiableProducer and VerifiableConsumer agree on what was acknowledged", async () => {
  const topic = fresh("java-verifiable");
  const produced = await tool("verifiableProducer", ["--topic", topic, "--max-messages", "2000", "--acks", "-1"]);
  expect(produced.stdout.split("\n").filter((line) => line.includes("producer_send_success")).length).toBe(2000);
  const consumed = await tool("verifiableConsumer", [
    ...["--topic", topic, "--group-id", fresh("g"), "--max-messages", "2000", "--reset-policy", "earliest"],
  ]);
  const counts = consumed.stdout.split("\n").filter((line) => line.includes('"records_consumed"')).map((line) =>
    (JSON.parse(line) as { count: number }).count
  );
  expect(counts.reduce((sum, count) => sum + count, 0)).toBe(2000);
});

/** A VerifiableConsumer process. It prints its assignment and its records as JSON lines. */
function member(topic: string, group: string, flags: readonly string[]) {
  const own = ["--topic", topic, "--group-id", group, "--reset-policy", "earliest", ...flags];
  const child = Bun.spawn(command("verifiableConsumer", own), { stdin: "ignore", stdout: "pipe", stderr: "ignore" });
  const lines = child.stdout.pipeThrough(new TextDecoderStream()).getReader();
  const held = new Set<number>();
  let said = "";
  return {
    /** Waits until exactly `count` partitions are assigned and returns them. */
    async holds(count: number): Promise<number[]> {
      for (;;) {
        for (let end = said.indexOf("\n"); end >= 0; end = said.indexOf("\n")) {
          const line = JSON.parse(said.slice(0, end)) as { name: string; partitions?: { partition: number }[] };
          said = said.slice(end + 1);
          for (const { partition } of line.partitions ?? []) {
            if (line.name === "partitions_assigned") held.add(partition);
            if (line.name === "partitions_revoked") held.delete(partition);
          }
          if (/^partitions_/.test(line.name) && held.size === count) return [...held];
        }
        const { done, value } = await lines.read();
        if (done) throw new Error(`The consumer ended while it held ${held.size} partitions`);
        said += value;
      }
    },
    async leave(): Promise<void> {
      child.kill("SIGTERM");
      await child.exited;
    },
  };
}

const strategy = (name: string) => ["--session-timeout", "10000", "--assignment-strategy", `org.apache.kafka.clients.consumer.${name}`];
const sharing: Readonly<Record<string, readonly string[]>> = {
  RangeAssignor: strategy("RangeAssignor"),
  CooperativeStickyAssignor: strategy("CooperativeStickyAssignor"),
  "the consumer protocol": ["--group-protocol", "consumer"],
};
for (const [name, flags] of Object.entries(sharing)) {
  scenario(`VerifiableConsumers share a group's partitions by ${name}, and the one that stays takes them all`, async () => {
    const topic = fresh("java-rebalance");
    const group = fresh("g");
    await tool("topics", ["--create", "--topic", topic, "--partitions", "4"]);
    const first = member(topic, group, flags);
    expect((await first.holds(4)).sort()).toEqual([0, 1, 2, 3]);
    const second = member(topic, group, flags);
    const halves = await Promise.all([first.holds(2), second.holds(2)]);
    expect(halves.flat().sort()).toEqual([0, 1, 2, 3]);
    const described = await tool("groups", ["--describe", "--group", group, "--members"]);
    expect(described.stdout.split("\n").filter((line) => line.startsWith(`${group} `))).toHaveLength(2);
    await first.leave();
    expect((await second.holds(4)).sort()).toEqual([0, 1, 2, 3]);
    await second.leave();
  });
}

scenario("ConfigCommand describes a group and client metrics, and is told what cannot be changed", async () => {
  const described = await tool("configs", ["--describe", "--all", "--entity-type", "groups", "--entity-name", "g"]);
  expect(described.stdout).toMatch(/consumer\.session\.timeout\.ms=45000/);
  const refusals: readonly (readonly [type: string, name: string, change: string, says: RegExp])[] = [
    ["groups", "g", "consumer.session.timeout.ms=1", /InvalidConfiguration.*"consumer\.session\.timeout\.ms"/],
    ["groups", "g", "session.timeout.ms=50000", /InvalidConfiguration.*"session\.timeout\.ms"/],
    ["client-metrics", "m", "interval.ms=1", /Invalid(Request|Configuration).*"interval\.ms"/],
    ["brokers", "1", "node.id=2", /InvalidRequest.*"node\.id"/],
  ];
  for (const [type, name, change, says] of refusals) {
    const refused = await failing("configs", ["--alter", "--entity-type", type, "--entity-name", name, "--add-config", change]);
    expect(refused.exitCode).not.toBe(0);
    expect(refused.stdout + refused.stderr).toMatch(says);
  }
});

scenario("ConsoleProducer is told of a record that is too large, and of a name that no topic can have", async () => {
  const topic = fresh("java-errors");
  await tool("topics", ["--create", "--topic", topic, "--config", "max.message.bytes=1000"]);
  const large = await run(command("producer", ["--topic", topic]), { stdin: "x".repeat(5_000) + "\n", timeoutMs: 90_000 });
  expect(large.stdout + large.stderr).toMatch(/RecordTooLargeException/);
  const named = await run(command("producer", ["--topic", "bad name!"]), { stdin: "x\n", timeoutMs: 90_000 });
  expect(named.stdout + named.stderr).toMatch(/InvalidTopicException/);
});

scenario("FeatureCommand finds the features of groups and transactions", async () => {
  const { stdout } = await tool("features", ["describe"]);
  expect(stdout).toMatch(/group\.version.*FinalizedVersionLevel: 1/);
  expect(stdout).toMatch(/transaction\.version.*FinalizedVersionLevel: 2/);
  expect(stdout).toMatch(new RegExp(`barnabas\\.version.*SupportedMinVersion: 5.*FinalizedVersionLevel: ${VERSION_LEVEL_MAX}\\b`));
  expect(stdout).toMatch(/share\.version.*FinalizedVersionLevel: 2/);
});

scenario("BrokerApiVersionsCommand, LogDirsCommand and MetadataQuorumCommand understand the broker", async () => {
  const versions = await tool("apiVersions", []);
  expect(versions.stdout).toMatch(/Produce\(0\): 0 to 13/);
  const topic = fresh("java-dirs");
  await tool("producer", ["--topic", topic], { stdin: "a\n" });
  expect((await tool("logDirs", ["--describe", "--topic-list", topic])).stdout).toContain(`"partition":"${topic}-0"`);
  expect((await tool("quorum", ["describe", "--status"])).stdout).toMatch(testsCluster ? /LeaderId:\s+[123]/ : /LeaderId:\s+1/);
});
