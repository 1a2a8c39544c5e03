/** Commands that can lose data name the cluster and the loss, and change nothing until the user agrees. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { withoutUnit } from "../../../lib/cli/framework/values.ts";
import { STANDARD_AUTHORIZER } from "../../../lib/config/mod.ts";
import { Broker } from "../../../mod.ts";
import { createTopic } from "../../support/node/orders.ts";
import { TestCluster } from "../../support/cluster.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { clusterIdAt, runWith } from "../../support/cli/fake.ts";
import { run as runProgram } from "../../support/cli/program.ts";

setDefaultTimeout(60_000);

const runAt = (address: string, line: string, answer?: string) =>
  runWith({ isReal: true, env: { BARNABAS_BOOTSTRAP: address }, ...answer !== undefined && { answer } }, ...line.split(" "));

/** Starts a broker with three records in the topic "t", and runs the commands. */
async function brokerAfter(lines: readonly string[]): Promise<Broker> {
  const broker = await Broker.start({ storage: "memory", topics: ["t", "empty"], settings: { "log.retention.hours": "100" } });
  await broker.produce("t", [{ value: "a" }, { value: "b" }, { value: "c" }]);
  for (const line of lines) expect({ line, ...await runAt(broker.bootstrapServers, line, "y") }).toMatchObject({ line, code: 0 });
  return broker;
}

const AT_START = "group reset-offsets g -t t --to earliest --execute";
const IN_T = "In 1 topic: t, with up to 3 records, this can delete";

test.each<[string, string, string[]]>([
  ["topic delete t empty", "Delete 2 topics: t, empty, with up to 3 records?", []],
  [
    "topic delete __consumer_offsets",
    "and the committed offsets of all groups?",
    [AT_START, "config set topic/__consumer_offsets allow.loss.of=offsets"],
  ],
  ["topic delete-records t --before 2", "Delete 2 records of 1 partition: t-0?", []],
  ["topic alter t empty --set retention.ms=1h", `${IN_T} records older than 1 hour.`, []],
  ["topic alter t --unset retention.ms", `${IN_T} records older than 100 hours.`, ["topic alter t --set retention.ms=-1"]],
  ["config set topic/t retention.ms=-0", `${IN_T} records older than 0 ms.`, []],
  ["config set topic/t retention.bytes=1KiB", "larger than 1 KiB", []],
  ["config set topic/t cleanup.policy=compact", "all records but the last of each key", []],
  ["config set topic/t cleanup.policy=compact --append", "all records but the last of each key", []],
  ["config set topic/t cleanup.policy=compact --append", "older than 100 hours", ["config set broker log.cleanup.policy=compact"]],
  ["config unset topic/t cleanup.policy", "older than 100 hours", ["config set topic/t cleanup.policy=compact"]],
  ["config set broker log.retention.ms=1d", `${IN_T} records older than 1 day.`, []],
  ["config set broker/1 log.retention.ms=1d", `${IN_T} records older than 1 day.`, []],
  ["config set broker log.cleanup.policy=compact", "all records but the last of each key", []],
  ["config unset broker log.retention.ms", `${IN_T} records older than 100 hours.`, ["config set broker log.retention.ms=-1"]],
  [
    "config unset broker/1 log.retention.ms",
    "older than 2 days",
    ["config set broker/1 log.retention.ms=-1", "config set broker log.retention.ms=2d"],
  ],
  ["group delete g", "Delete 1 group: g, with 1 committed offset, so that consumers skip records or read them again?", [AT_START]],
  ["group delete-offsets g -t t", "t-0, so that consumers skip records or read them again?", [AT_START]],
  ["group reset-offsets g -t t --to latest --execute", "skip up to 3 records that it has not read, in 1 partition: t-0?", [AT_START]],
  ["user delete bob", "bob, whose clients can then no longer log in?", ["user create bob"]],
])("%s asks: %s", async (line, loss, before) => {
  await using broker = await brokerAfter(before);
  const unasked = await runAt(broker.bootstrapServers, line);
  expect(unasked).toMatchObject({ code: 64, error: expect.stringContaining(loss) });
  expect(unasked.error).toStartWith(`Cluster ${await clusterIdAt(broker)} at ${broker.bootstrapServers}: `);
  // The same question shows that the earlier attempts have changed nothing.
  expect(await runAt(broker.bootstrapServers, line, "n")).toMatchObject({ code: 1, error: expect.stringContaining(loss) });
  expect(await runAt(broker.bootstrapServers, line, "y")).toMatchObject({ code: 0, error: expect.stringContaining(loss) });
});

test.each<[string, string[]]>([
  ["topic alter t --set retention.ms=5d", []],
  ["topic alter t --set retention.ms=1h --validate-only", []],
  ["config set topic/t unclean.leader.election.enable=true", []],
  ["config set broker bucket.undo.ms=1h", []],
  ["topic alter empty --set retention.ms=1h", []],
  ["config set broker log.retention.ms=5d", []],
  ["config set broker log.retention.ms=1h", ["topic alter t --set retention.ms=-1"]],
  ["config set broker log.retention.ms=1h", ["config set broker/1 log.retention.ms=-1"]],
  [AT_START, ["group reset-offsets g -t t --to latest --execute"]],
])("%s loses nothing after %j, and does not ask", async (line, before) => {
  await using broker = await brokerAfter(before);
  expect(await runAt(broker.bootstrapServers, line)).toMatchObject({ code: 0 });
});

test("config set broker asks a user from whom ACLs hide the topics", async () => {
  const settings = { "authorizer.class.name": STANDARD_AUTHORIZER, "allow.everyone.if.no.acl.found": "true" };
  await using broker = await Broker.start({ storage: "memory", topics: ["t"], settings });
  await broker.produce("t", [{ value: "a" }]);
  expect(await runAt(broker.bootstrapServers, "acl add bob topic/t --operation all")).toMatchObject({ code: 0 });
  const asked = await runAt(broker.bootstrapServers, "config set broker log.retention.ms=1h");
  expect(asked).toMatchObject({ code: 64, error: expect.stringContaining("may not see, this can delete records older than 1 hour") });
});

test("config unset does not report success for a misspelled setting", async () => {
  await using broker = await brokerAfter([]);
  const ended = await runAt(broker.bootstrapServers, "config unset topic/t retention.msec");
  expect(ended).toMatchObject({ code: 1, error: expect.stringContaining('did you mean "retention.ms"') });
});

test("config set --append does not report the added item as the whole list", async () => {
  await using broker = await brokerAfter([]);
  const { out, error } = await runAt(broker.bootstrapServers, "config set topic/empty cleanup.policy=compact --append");
  expect(out + error).toContain("compact added to cleanup.policy");
});

test.each(["topic move t:0 --to 3", "topic set-replicas t --to 1"])("%s asks before it drops two of three replicas", async (line) => {
  using _clock = useSteadyClock();
  const topics = [{ name: "t", partitions: 1, replicationFactor: 3, configs: new Map() }];
  await using cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0" }, topics });
  const address = String(cluster.bootstrapServers);
  const replicas = () => cluster.node(1).controller.image.topics.get("t")!.partitions[0]!.replicas;
  expect(await runAt(address, `${line} --wait`)).toMatchObject({ code: 64, error: expect.stringContaining("keeps 1 of 3 replicas") });
  expect(await runAt(address, `${line} --wait`, "n")).toMatchObject({ code: 1 });
  expect(replicas()).toHaveLength(3);
  expect(await runAt(address, `${line} --wait`, "y")).toMatchObject({ code: 0 });
  expect(replicas()).toHaveLength(1);
});

test("topic alter --unset asks if any broker has a shorter default, whichever broker describes the topic", async () => {
  using _clock = useSteadyClock();
  const topics = [{ name: "t", partitions: 1, configs: new Map([["retention.ms", "-1"]]) }];
  await using cluster = await TestCluster.start({ topics, settingsOf: (id) => ({ "log.retention.hours": id === 2 ? "1" : "-1" }) });
  expect(await runAt(cluster.bootstrapServers[0]!, "produce t a")).toMatchObject({ code: 0 });
  for (const address of cluster.bootstrapServers) {
    const asked = await runAt(address, "topic alter t --unset retention.ms");
    expect(asked).toMatchObject({ code: 64, error: expect.stringContaining("records older than 1 hour") });
  }
});

test("doctor accepts a topic that has one replica on purpose", async () => {
  using _clock = useSteadyClock();
  const topics = [{ name: "t", partitions: 1, replicationFactor: 1, configs: new Map() }];
  await using cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0" }, topics });
  const address = String(cluster.bootstrapServers);
  expect((await runAt(address, "doctor")).out).toContain("topic alter TOPIC --set allow.loss.of=only-replica");
  expect(await runAt(address, "topic alter t --set allow.loss.of=only-replica")).toMatchObject({ code: 0 });
  expect(await runAt(address, "doctor")).toMatchObject({ code: 0 });
});

test("topic move --wait fails if the move is cancelled", async () => {
  using _clock = useSteadyClock();
  await using cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0" } });
  await createTopic(cluster, "t", [[1]]);
  await cluster.stop(3);
  const address = cluster.bootstrapServers[0]!;
  const waiting = Promise.withResolvers<void>();
  const onError = (text: string) => void (text.includes("1 partition moving") && waiting.resolve());
  const moved = runWith({ isReal: true, env: { BARNABAS_BOOTSTRAP: address }, onError }, "topic", "move", "t:0", "--to", "3", "--wait");
  await waiting.promise;
  expect(await runAt(address, "topic cancel-move t")).toMatchObject({ code: 0 });
  expect(await moved).toMatchObject({ code: 1, error: expect.stringContaining("The move was cancelled for 1 partition: t-0") });
});

test("secrets init keeps a key and client properties of the user", async () => {
  const directory = await mkdtemp(join(tmpdir(), "barnabas-secrets-"));
  try {
    await writeFile(join(directory, "ca.key"), "own key");
    await writeFile(join(directory, "client.properties"), "own=properties");
    expect(await runProgram(["secrets", "init", directory])).toMatchObject({ code: 0, error: expect.stringContaining("Kept") });
    const texts = await Promise.all((await readdir(directory)).map((name) => readFile(join(directory, name), "utf8")));
    expect(texts).toContain("own key");
    expect(texts).toContain("own=properties");
  } finally {
    await rm(directory, { recursive: true });
  }
});

test.each([
  ["retention.ms", "7d", "604800000"],
  ["retention.ms", "1h30m", "5400000"],
  ["retention.ms", "-1", "-1"],
  ["retention.ms", "soon", "soon"],
  ["log.retention.hours", "7d", "168"],
  ["log.retention.hours", "90m", "90m"],
  ["offsets.retention.minutes", "1d", "1440"],
  ["retention.bytes", "5m", "5242880"],
  ["move.bytes.per.second", "1MiB", "1048576"],
  ["broker.rack", "1d", "1d"],
])("withoutUnit() converts %s=%s to %s", (name, value, expected) => {
  expect(withoutUnit(name, value)).toBe(expected);
});

test("topic create and serve accept settings with units", async () => {
  await using broker = await brokerAfter(["topic create u -c retention.ms=7d"]);
  expect((await runAt(broker.bootstrapServers, "config get topic/u retention.ms")).out).toContain(" 604800000 ");
  const checked = await runProgram(["serve", "--check", "--set", "log.retention.ms=2d", "--topic", "a:1:retention.ms=1h"]);
  expect(checked).toMatchObject({ code: 0, out: expect.stringContaining("172800000") });
});
