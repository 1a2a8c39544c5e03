/**
 * Transactions of Kafka's own clients, while nodes and clients are killed in turn. TRANSFERS_ROUNDS (4) and WORD_COUNT_ROUNDS (1) are the numbers of faults.
 * With more than one round, words are also counted with a single node. With TRANSACTIONS_CLUSTER=kafka, checks the tests themselves with Apache Kafka.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { KafkaCluster } from "../../support/processes/kafka_cluster.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { allInSync, createTopic } from "../../support/real_cluster/metadata.ts";
import { BarnabasCluster, type Cluster, NODES } from "../../support/real_cluster/nodes.ts";
import { SingleNode } from "../../support/real_cluster/single_node.ts";
import { PARTITIONS, TOPIC, TransferScene } from "./transactions/transfers.ts";
import { WordCountScene } from "./transactions/word_count.ts";

const MINUTE = 60_000;
const transferRounds = Number(process.env["TRANSFERS_ROUNDS"] ?? 4);
const wordCountRounds = Number(process.env["WORD_COUNT_ROUNDS"] ?? 1);
const directory = ownFolder("barnabas-transactions-");
let cluster: Cluster;

function folder(name: string): string {
  const path = join(directory, name);
  mkdirSync(path);
  return path;
}

beforeAll(async () => {
  const nodes = folder("nodes");
  const isKafka = process.env["TRANSACTIONS_CLUSTER"] === "kafka";
  cluster = isKafka ? await KafkaCluster.prepare(nodes) : await BarnabasCluster.prepare({ directory: nodes });
  await Promise.all(NODES.map((node) => cluster.start(node)));
}, 5 * MINUTE);
afterAll(async () => {
  await cluster?.stop();
  removeFolder(directory);
}, MINUTE);

test(`a reader always sees the same total of all accounts in ${transferRounds} rounds`, async () => {
  await createTopic(cluster, TOPIC, PARTITIONS);
  const scene = await TransferScene.start(cluster, folder("transfers"));
  const faults: readonly ((round: number) => Promise<void>)[] = [
    async (round) => await scene.killNode(await scene.coordinator(round % 3)),
    () => scene.killProducers(),
    () => scene.killAllNodes(),
    async (round) => await scene.killNode(await scene.leader(round % PARTITIONS)),
    () => scene.replaceFrozenProducers(),
  ];
  try {
    for (let round = 0; round < transferRounds; round++) {
      await allInSync(cluster, [TOPIC]);
      await faults[round % faults.length]!(round);
      await scene.continues();
    }
  } finally {
    await scene.stop();
  }
  const { committed, aborted } = scene.ledger;
  console.log(`transfers: ${transferRounds} rounds, ${committed} committed and ${aborted} aborted, none torn or lost`);
}, (3 + transferRounds) * MINUTE);

/** Counts words while brokers are killed in turn, and the application in every second round. */
async function countWords(brokers: Cluster, nodes: readonly number[], path: string): Promise<void> {
  const scene = await WordCountScene.start(brokers, path, nodes.length);
  try {
    for (let round = 0; round < wordCountRounds; round++) {
      const node = nodes[round % nodes.length]!;
      if (nodes.length > 1) await allInSync(brokers, ["lines", "counts"]);
      brokers.signal(node, "SIGKILL");
      await brokers.ended(node);
      if (round % 2 === 0) await scene.killApplication();
      if (nodes.length > 1) await scene.continues();
      await brokers.start(node);
      await scene.continues();
    }
    const { expected, counted } = await scene.finish();
    expect(Object.fromEntries(counted)).toEqual(Object.fromEntries(expected));
  } finally {
    await scene.stop();
  }
}

test(`Kafka Streams counts all words exactly once in ${wordCountRounds} rounds`, async () => {
  await countWords(cluster, NODES, folder("word-count"));
}, (3 + wordCountRounds) * MINUTE);

test.skipIf(wordCountRounds === 1)("Kafka Streams does the same with a single node", async () => {
  await cluster.stop();
  const node = new SingleNode(folder("single-node"));
  await node.start();
  try {
    await countWords(node, [1], folder("single-word-count"));
  } finally {
    await node.stop();
  }
}, (3 + wordCountRounds) * MINUTE);
