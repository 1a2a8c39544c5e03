/**
 * Upgrades a cluster of an earlier commit node by node, with real processes, a librdkafka producer and a consumer group. The old version runs from
 * its source code in the repository's history, or from the executable in `OLD_EXECUTABLE`.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { VERSION_LEVEL_MAX } from "../../../lib/state/mod.ts";
import { executable } from "../../support/processes/broker.ts";
import { mustRun } from "../../support/processes/process.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { checkTopic, unreadBy } from "../../support/real_cluster/check.ts";
import { type Client, groupMember, librdkafkaProducer } from "../../support/real_cluster/clients.ts";
import { allInSync, allVote, createTopic } from "../../support/real_cluster/metadata.ts";
import { BarnabasCluster, NODES } from "../../support/real_cluster/nodes.ts";

/** The last commit with version level 5. */
const OLD_COMMIT = "2d417b88";
const OLD_LEVEL = 5;
const ROOT = join(import.meta.dir, "../../..");

const oldExecutable = process.env["OLD_EXECUTABLE"];
const hasOld = oldExecutable !== undefined ||
  Bun.which("git") !== null && Bun.spawnSync(["git", "cat-file", "-e", `${OLD_COMMIT}^{commit}`], { cwd: ROOT }).success;
if (!hasOld) console.log(`Skipped: the history lacks commit ${OLD_COMMIT}. Run "git fetch --unshallow", or set OLD_EXECUTABLE`);

const directory = ownFolder("barnabas-upgrade-");
const clients: Client[] = [];
let cluster: BarnabasCluster;

afterAll(async () => {
  for (const client of clients) client.kill();
  await cluster?.stop();
  removeFolder(directory);
});

async function oldProgram(): Promise<readonly string[]> {
  if (oldExecutable !== undefined) return [oldExecutable];
  const [source, archive] = [join(directory, "old"), join(directory, "old.tar")];
  mkdirSync(source);
  await mustRun(["git", "-C", ROOT, "archive", "--output", archive, OLD_COMMIT, "--", ".", ":!tests", ":!docs"], {});
  await mustRun(["tar", "-xf", archive, "-C", source], {});
  symlinkSync(join(ROOT, "node_modules"), join(source, "node_modules"));
  return [process.execPath, join(source, "main.ts")];
}

async function barnabas(...args: string[]): Promise<string> {
  return (await mustRun([executable, ...args, "--bootstrap", cluster.bootstrap], { timeoutMs: 90_000 })).stdout;
}

test.skipIf(!hasOld)("a cluster is upgraded node by node under load, and then survives a crash of all nodes", async () => {
  const old = await oldProgram();
  cluster = await BarnabasCluster.prepare({ directory, flags: ["--admin", "127.0.0.1:0", "--set", "offsets.topic.num.partitions=3"] });
  const place = {
    cluster,
    topic: "orders",
    partitions: 3,
    directory,
    requestTimeoutMs: 2_000,
    librdkafka: ["metadata.recovery.strategy=none"],
  };
  await Promise.all(NODES.map((node) => cluster.start(node, [], old)));
  await createTopic(cluster, place.topic, place.partitions);
  const [producer, member] = await Promise.all([librdkafkaProducer(place), groupMember(place, "member")]);
  clients.push(producer, member);
  const progress = () => Promise.all(clients.map((client) => client.progress.continues()));
  const healthy = async () => {
    await progress();
    await allInSync(cluster, [place.topic, "__consumer_offsets"]);
    await allVote(cluster);
  };
  await healthy();

  for (const [node, program] of [[1, [executable]], [2, [executable]], [1, old], [3, [executable]], [1, [executable]]] as const) {
    cluster.signal(node, "SIGTERM");
    expect(await cluster.ended(node)).toBe(0);
    await progress();
    await cluster.start(node, [], program);
    await healthy();
  }
  expect(JSON.parse(await barnabas("cluster", "upgrade", "--dry-run", "--json"))).toMatchObject({ level: OLD_LEVEL });
  expect(JSON.parse(await barnabas("cluster", "upgrade", "--yes", "--json"))).toMatchObject({ level: VERSION_LEVEL_MAX });
  await healthy();
  // The member has stayed in its group, so it has read no record twice.
  expect(member.progress.repeatedCount).toBe(0);

  for (const node of NODES) cluster.signal(node, "SIGKILL");
  await Promise.all(NODES.map((node) => cluster.ended(node)));
  await Promise.all(NODES.map((node) => cluster.start(node)));
  await healthy();

  await producer.stop();
  await member.progress.until(() => unreadBy([member.progress], producer.progress) === 0, "all acknowledged records");
  await member.stop();
  expect([...producer.progress.problems, ...member.progress.problems]).toEqual([]);
  expect(await checkTopic(place, producer.progress)).toMatchObject({ lost: 0, duplicates: 0, misplaced: 0 });
}, 280_000);
