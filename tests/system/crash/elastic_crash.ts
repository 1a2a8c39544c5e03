/**
 * One node grows to three and to six, and then the first three leave. Nodes are killed while partitions move. An idempotent librdkafka producer, a consumer
 * group and transactional Java producers run all the time. The tests are the steps of one story, and the last one reads everything back.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { checkTopic, unreadBy } from "../../support/real_cluster/check.ts";
import { type Client, groupMember, librdkafkaProducer, type Place } from "../../support/real_cluster/clients.ts";
import { ElasticCluster } from "../../support/real_cluster/elastic.ts";
import { partitionsOf } from "../../support/real_cluster/metadata.ts";
import { kill, terminate } from "../../support/real_cluster/scene.ts";
import { PARTITIONS, TOPIC as ACCOUNTS, TransferScene } from "./transactions/transfers.ts";

interface Move {
  readonly partition: number;
  readonly from: readonly number[];
  readonly to: readonly number[];
  readonly totalBytes: number;
  readonly copiedBytes: number;
}

interface Balance {
  readonly controllerId: number | null;
  readonly nodes: readonly { readonly id: number; readonly isVoter: boolean; readonly replicaCount: number }[];
}

const MINUTE = 60_000;
const TOPICS = ["archive", "events", ACCOUNTS];
/** The records in each partition of "archive". They keep the throttled moves running until the faults are over. */
const ARCHIVE = Array.from({ length: 4_000 }, (_, number) => `${String(number).padEnd(1_000, ".")}\n`);

const directory = ownFolder("barnabas-elastic-");
const cluster = new ElasticCluster(directory, 6);
const place: Place = { cluster, topic: "events", partitions: PARTITIONS, directory, requestTimeoutMs: 2_000 };
let producer: Client;
let member: Client;
let transfers: TransferScene;

beforeAll(async () => {
  await cluster.startAlone();
  for (const topic of TOPICS) await cluster.run(`topic create ${topic} --partitions ${PARTITIONS}`);
  for (let partition = 0; partition < PARTITIONS; partition++) {
    await cluster.run(`produce archive --partition ${partition}`, ARCHIVE.join(""));
  }
  producer = await librdkafkaProducer(place, 20);
  member = await groupMember(place, "member");
  transfers = await TransferScene.start(cluster, directory);
  await clientsContinue();
}, 5 * MINUTE);
afterAll(async () => {
  producer?.kill();
  member?.kill();
  await transfers?.stop();
  await cluster.stop();
  removeFolder(directory);
}, MINUTE);

async function clientsContinue(): Promise<void> {
  await Promise.all([producer.progress.continues(5), member.progress.continues(5), transfers.continues(10)]);
}

const throttle = () => cluster.run("config set broker move.bytes.per.second=16384");
const unthrottle = () => cluster.run("config unset broker move.bytes.per.second");

function nodesWhen(what: string, condition: (nodes: Balance["nodes"]) => boolean): Promise<Balance["nodes"]> {
  return cluster.until(what, "/v1/balance", ({ nodes }: Balance) => condition(nodes) ? nodes : null);
}

const voters = (count: number) => nodesWhen(`${count} voters`, (nodes) => nodes.filter(({ isVoter }) => isVoter).length === count);

/** Kills a node while a partition is being copied. Starts it again after all clients have continued without it. */
async function killDuringMove(role: "controller" | "source" | "target"): Promise<void> {
  const { partition, from, to } = await cluster.until(
    "a running copy",
    "/v1/moves?topic=archive",
    ({ moves }: { moves: readonly Move[] }) => moves.find(({ copiedBytes, totalBytes }) => copiedBytes < totalBytes) ?? null,
  );
  const victim = await {
    controller: () => cluster.until("a controller", "/v1/balance", ({ controllerId }: Balance) => controllerId),
    source: async () => (await partitionsOf(cluster, cluster.contact, "archive")).find((row) => row.partitionIndex === partition)!.leaderId,
    target: () => to.find((id) => !from.includes(id))!,
  }[role]();
  // The clients can only continue if the previous victim has caught up. "archive" may have a single replica, but has no clients.
  await cluster.run(`cluster may-stop ${victim} --wait 1m --allow-downtime`);
  await kill(cluster, victim, clientsContinue);
}

test("one node with data grows to three, and its topics gain replicas", async () => {
  await terminate(cluster, 1, async () => {});
  for (const node of [2, 3]) await cluster.start(node);
  await voters(3);
  for (const topic of ["events", ACCOUNTS]) await cluster.run(`topic set-replicas ${topic} --to 3 --wait`);
  await throttle();
  await cluster.run("topic set-replicas archive --to 3");
  await killDuringMove("target");
  await unthrottle();
  await cluster.run("cluster balance");
  await clientsContinue();
}, 3 * MINUTE);

test("three nodes grow to six, which balance themselves", async () => {
  await throttle();
  for (const node of [4, 5, 6]) await cluster.start(node);
  await voters(5);
  await cluster.run("config set broker balance.delay.ms=1000");
  await killDuringMove("source");
  await killDuringMove("controller");
  await unthrottle();
  await cluster.run("cluster balance");
  const counts = (await voters(5)).map(({ replicaCount }) => replicaCount);
  expect(counts).toHaveLength(6);
  expect(Math.min(...counts)).toBeGreaterThan(0.8 * Math.max(...counts));
  await clientsContinue();
}, 3 * MINUTE);

test("the first three nodes leave", async () => {
  cluster.contact = 4;
  await throttle();
  await cluster.run("cluster remove 1 2 3 --yes --no-wait");
  await voters(3);
  for (const role of ["source", "target", "controller"] as const) await killDuringMove(role);
  await unthrottle();
  await nodesWhen("the end of the removal", (nodes) => nodes.length === 3);
  expect(await Promise.all([1, 2, 3].map((node) => cluster.ended(node)))).toEqual([0, 0, 0]);
  expect((await voters(3)).map(({ id }) => id)).toEqual([4, 5, 6]);
  await clientsContinue();
}, 3 * MINUTE);

test("a rolling restart with the stop check", async () => {
  for (const node of [4, 5, 6]) {
    cluster.contact = node;
    await cluster.run("cluster may-stop --wait 1m");
    await terminate(cluster, node, clientsContinue);
  }
}, 3 * MINUTE);

test("nothing is lost or repeated", async () => {
  // The ledger has checked each transfer when it was read.
  await transfers.continues();
  await transfers.stop();
  await producer.stop();
  const { acknowledged, ...problems } = await checkTopic(place, producer.progress);
  expect(problems).toEqual({ lost: 0, duplicates: 0, misplaced: 0 });
  await member.progress.until(() => unreadBy([member.progress], producer.progress) === 0, "the last records");
  await member.stop();
  expect([...producer.progress.problems, ...member.progress.problems]).toEqual([]);
  expect(member.progress.repeatedCount).toBe(0);
  for (let partition = 0; partition < PARTITIONS; partition++) {
    expect(await cluster.run(`consume archive:${partition} --from earliest`) === ARCHIVE.join("")).toBe(true);
  }
  console.log(`elastic: ${acknowledged} records and ${transfers.ledger.committed} transactions, none lost or repeated`);
}, 3 * MINUTE);
