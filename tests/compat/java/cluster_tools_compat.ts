/** Tests the tools of Apache Kafka 4.4.0 that move partitions, change voters and remove brokers, as docs/operate/scaling.md describes them. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { ElasticCluster } from "../../support/real_cluster/elastic.ts";
import { eventually } from "../../support/wait.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { testsCluster } from "../../support/processes/broker.ts";
import { javaTools } from "../../support/processes/install.ts";
import { mustRun } from "../../support/processes/process.ts";
import { JAVA } from "../../support/processes/java.ts";

const MINUTE = 60_000;

let directory: string;
let cluster: ElasticCluster;

/** Runs a tool, and returns its output. @param line has no spaces inside arguments. `$SERVER` stands for the flag that names the cluster. */
async function tool(name: string, line: string): Promise<string> {
  const java = [...JAVA, "-cp", await javaTools()];
  const flags = line.replace("$SERVER", `--bootstrap-server ${cluster.address(1)}`).split(" ");
  return (await mustRun([...java, `org.apache.kafka.tools.${name}`, ...flags], { cwd: directory, timeoutMs: 90_000 })).stdout;
}

async function untilVoters(count: number): Promise<void> {
  await cluster.until(
    `${count} voters`,
    "/v1/balance",
    ({ nodes }: { nodes: readonly { isVoter: boolean }[] }) => nodes.filter(({ isVoter }) => isVoter).length === count ? true : null,
  );
}

describe.skipIf(testsCluster || "COMPAT_BOOTSTRAP" in process.env)("a cluster of three nodes", () => {
  beforeAll(async () => {
    await javaTools();
    directory = ownFolder("barnabas-cluster-tools-");
    cluster = new ElasticCluster(directory, 3);
    await cluster.start(1);
    await cluster.run("topic create orders --partitions 1");
    await cluster.run("produce orders espresso");
    for (const node of [2, 3]) await cluster.start(node);
    await untilVoters(3);
  }, 10 * MINUTE);
  afterAll(async () => {
    await cluster?.stop();
    removeFolder(directory);
  }, MINUTE);

  test("kafka-reassign-partitions moves a partition to other nodes", async () => {
    const plan = { version: 1, partitions: [{ topic: "orders", partition: 0, replicas: [2, 3] }] };
    await Bun.write(join(directory, "plan.json"), JSON.stringify(plan));
    const reassign = (action: string) => tool("reassign.ReassignPartitionsCommand", `$SERVER --reassignment-json-file plan.json ${action}`);
    expect(await reassign("--execute --throttle 1000000")).toContain("Successfully started");
    await eventually("the end of the move", async () => expect(await reassign("--verify")).toContain("orders-0 is completed"));
    expect(await cluster.run("consume orders --from earliest")).toBe("espresso\n");
  }, 3 * MINUTE);

  test("kafka-metadata-quorum removes a voter and adds it again", async () => {
    const quorum = (action: string) => tool("MetadataQuorumCommand", `$SERVER ${action}`);
    const status = await quorum("describe --status");
    const [, clusterId] = /ClusterId:\s+(\S+)/.exec(status)!;
    const [, directoryId, listener] = /"id": 3, "directoryId": "(.+?)", "endpoints": \["(.+?)"/.exec(status)!;
    await quorum(`remove-controller --controller-id 3 --controller-directory-id=${directoryId}`);
    await untilVoters(2);

    await Bun.write(join(directory, "meta.properties"), `version=1\nnode.id=3\ncluster.id=${clusterId}\ndirectory.id=${directoryId}\n`);
    await Bun.write(
      join(directory, "node.properties"),
      `node.id=3\nprocess.roles=controller\nmetadata.log.dir=.\nlisteners=${listener}\ncontroller.listener.names=CONTROLLER\n`,
    );
    await quorum("--command-config node.properties add-controller");
    await untilVoters(3);
  }, 3 * MINUTE);

  test("kafka-cluster unregister removes a broker and keeps its records", async () => {
    expect(await tool("ClusterTool", "unregister $SERVER --id 3")).toContain("no longer registered");
    expect(await cluster.ended(3)).toBe(0);
    expect(await cluster.run("consume orders --from earliest")).toBe("espresso\n");
  }, 3 * MINUTE);
});
