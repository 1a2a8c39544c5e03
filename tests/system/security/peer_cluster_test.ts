/** Changes of the security between the nodes of a running cluster. */
import { expect, test } from "bun:test";
import { Producer } from "../../../lib/connect.ts";
import { runWith } from "../../support/cli/fake.ts";
import { allInSync, readAll, startWithOrders, useLog } from "../../support/node/orders.ts";
import type { TestCluster } from "../../support/cluster.ts";
import { freePort } from "../../support/free_ports.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { TestAuthority } from "../../support/security/certificates.ts";

type Settings = Readonly<Record<string, string>>;
const [OLD, NEW] = ["the old secret of the cluster", "the new secret of the cluster"];
const collectLog = useLog();

const ca = new TestAuthority();
const { key, certificate } = ca.issue("node", { altNames: ["node-1", "node-2", "node-3"] });
const TLS = {
  "listener.security.protocol.map": "CONTROLLER:SSL",
  "listener.name.controller.ssl.keystore.key": key,
  "listener.name.controller.ssl.keystore.certificate.chain": certificate,
  "listener.name.controller.ssl.truststore.certificates": ca.certificate,
};

/** Restarts all nodes once for each step, one at a time. A producer writes all the time, and each record must be stored once. */
async function roll(cluster: TestCluster, steps: readonly Settings[]): Promise<void> {
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers, retryBackoffMs: 5 });
  const sent: string[] = [];
  const send = () => producer.send({ topic: "orders", partition: 0, value: sent[sent.push(String(sent.length)) - 1]! });
  const sendDuring = async (work: Promise<unknown>): Promise<void> => {
    let isDone = false;
    await Promise.all([
      work.finally(() => isDone = true),
      (async () => {
        while (!isDone) await send();
      })(),
    ]);
  };
  for (const settings of steps) {
    for (const node of cluster.ids) {
      await sendDuring(cluster.stop(node));
      // This write needs the connection between the other two nodes, which may be in different steps.
      await send();
      await sendDuring(cluster.start(node, settings).then(() => allInSync(cluster)));
    }
  }
  expect((await readAll(cluster))[0]).toEqual(sent);
}

test("a cluster moves from plaintext to TLS with a secret while it accepts records", async () => {
  await using cluster = await startWithOrders({ settings: { "offsets.topic.num.partitions": "1" } });
  const stages = ["accept", "use", "require"];
  await roll(cluster, stages.map((stage) => ({ ...TLS, "cluster.secret": NEW, "peer.secret.stage": stage, "peer.tls.stage": stage })));
}, 60_000);

test("a cluster changes its secret while it accepts records, and the log and the doctor then explain a node with the old one", async () => {
  using _clock = useSteadyClock();
  await using cluster = await startWithOrders({ settings: { ...TLS, "cluster.secret": OLD, "admin.listener": "127.0.0.1:0" } });
  await roll(cluster, [{ "cluster.secret": NEW, "cluster.secret.previous": OLD }, { "cluster.secret": NEW }]);
  await cluster.stop(3);
  const log = collectLog();
  const [outdated, running] = [freePort(), cluster.node(1).adminAddress!.port].map((port) => `127.0.0.1:${port}`) as [string, string];
  void cluster.start(3, { "admin.listener": outdated });
  await log.until("no secret in common");
  const explained = [[outdated, /Waiting for other nodes[^"]*no secret in common/], [
    running,
    /node 3 at [^"]*no secret in common/,
  ]] as const;
  for (const [url, explanation] of explained) {
    // Each connection reports the problem after its next attempt.
    while (!explanation.test((await runWith({ isReal: true }, "doctor", "--url", url, "--json")).out));
  }
  expect(log.lines.join()).not.toContain("secret of the cluster");
}, 60_000);
