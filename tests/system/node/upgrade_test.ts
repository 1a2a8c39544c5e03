/** Clusters in which nodes support different version levels. */
import { expect, spyOn, test } from "bun:test";
import { nextTurn } from "../../../lib/io/mod.ts";
import { Identity } from "../../../lib/peers/handshake.ts";
import { APIS, ApiVersions, DeleteGroups, nodeId, TxnOffsetCommit, UpdateFeatures } from "../../../lib/protocol/mod.ts";
import { VERSION_FEATURE, VERSION_LEVELS, versionLevel } from "../../../lib/state/mod.ts";
import { runWith } from "../../support/cli/fake.ts";
import { TestCluster } from "../../support/cluster.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { TestClient } from "../../support/node/client.ts";
import { createTopic, startWithOrders, useLog } from "../../support/node/orders.ts";

const collectLog = useLog();
const DELAY = "version.level.delay.ms";
const WITH_ADMIN = { "admin.listener": "127.0.0.1:0" };

const urlOf = (cluster: TestCluster, id = 1) => `http://127.0.0.1:${cluster.node(id).adminAddress!.port}`;
const run = (cluster: TestCluster, ...args: string[]) =>
  runWith({ isReal: true, env: { BARNABAS_ADMIN_URL: urlOf(cluster) } }, "cluster", ...args);

/** Starts a cluster in which node 3 supports only level 5. */
async function startMixed(delayMs: string, settings: Readonly<Record<string, string>> = {}) {
  const levels = new Map([[3, 5]]);
  const cluster = await TestCluster.start({
    settings: { ...WITH_ADMIN, [DELAY]: delayMs, ...settings },
    tuningOf: (id) => ({ levelMax: levels.get(id) ?? 6 }),
  });
  return { cluster, levels, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

async function setLevel(cluster: TestCluster, id: number, maxVersionLevel: number, validateOnly = false) {
  using client = await TestClient.connect({ address: cluster.address(id) });
  const featureUpdates = [{ feature: VERSION_FEATURE, maxVersionLevel, allowDowngrade: true, upgradeType: 3 }];
  return (await client.call(UpdateFeatures, { timeoutMs: 10_000, featureUpdates, validateOnly })).errorMessage;
}

test("the version level rises by itself when the last node is upgraded, and an old node is refused from then on", async () => {
  await using setup = await startMixed("0");
  const { cluster, levels } = setup;
  expect(cluster.node(1).controller.versions.status()).toMatchObject({ level: 5, possibleLevel: 5, risesInMs: null });
  expect(await setLevel(cluster, 1, 6)).toEndWith("node 3 supports only level 5, so upgrade it");
  await cluster.stop(3);
  levels.clear();
  await cluster.start(3);
  await cluster.until((image) => versionLevel(image) === 6);
  expect(await setLevel(cluster, 1, 5)).toEndWith("it only rises");

  await cluster.stop(3);
  cluster.replaceDisk(3);
  levels.set(3, 5);
  const log = collectLog();
  void cluster.start(3);
  await log.until("Upgrade node 3");
});

test("one node can hold the version level back, until an administrator raises it while all nodes run", async () => {
  using _clock = useSteadyClock();
  await using setup = await startMixed("3600000");
  const { cluster, levels } = setup;
  expect(await run(cluster, "upgrade", "--yes")).toMatchObject({ code: 1, error: expect.stringContaining("node 3 supports only level 5") });
  await cluster.stop(3);
  expect(await setLevel(cluster, 1, 6)).toEndWith("node 3 is not reachable, so start it");
  levels.clear();
  await cluster.start(3, { [DELAY]: "-1" });
  expect(await setLevel(cluster, 1, 6, true)).toBeNull();
  expect(cluster.node(1).controller.versions.status()).toMatchObject({ level: 5, possibleLevel: 6, risesInMs: null });
  expect(await setLevel(cluster, 1, 7)).toContain("node 1 supports only level 6");
  expect((await run(cluster, "upgrade", "--dry-run")).out).toContain("has version level 5. It can rise to 6");
  expect(await run(cluster, "upgrade", "--yes")).toMatchObject({ code: 0, out: expect.stringMatching(/has version level 6\n$/) });
  expect(await setLevel(cluster, 1, 6)).toBeNull();

  using client = await TestClient.connect({ address: cluster.address(1) });
  const { finalizedFeatures } = await client.call(ApiVersions, { clientSoftwareName: "test", clientSoftwareVersion: "1" });
  expect(finalizedFeatures).toContainEqual({ name: VERSION_FEATURE, minVersionLevel: 6, maxVersionLevel: 6 });
});

test("cluster may-stop waits until the other nodes are back and in sync, and /readyz?in-sync reports a replica that is behind", async () => {
  using _clock = useSteadyClock();
  await using cluster = await startWithOrders({ settings: WITH_ADMIN });
  const readiness = async (id: number, query: string) => (await fetch(`${urlOf(cluster, id)}/readyz${query}`)).status;
  expect(await run(cluster, "may-stop")).toMatchObject({ code: 0, out: "Node 1 may stop\n" });
  expect(await run(cluster, "may-stop", "7")).toMatchObject({ code: 1, error: expect.stringContaining("There is no node 7") });
  await cluster.stop(3);
  expect(await run(cluster, "may-stop", "3", "--wait", "30s")).toMatchObject({ code: 0 });
  expect(await run(cluster, "may-stop", "2", "--allow-downtime")).toMatchObject({
    code: 1,
    out: "Node 2 must not stop now\n  The metadata would lose its majority. Voters that are down or behind: 3\n" +
      "  Other replicas are not in sync: orders-0, orders-1, orders-2\n",
  });
  const waiting = run(cluster, "may-stop", "2", "--wait", "30s");
  await cluster.start(3);
  expect(await waiting).toMatchObject({ code: 0 });

  await createTopic(cluster, "single", [[2]]);
  expect(await run(cluster, "may-stop", "2", "--wait", "1h")).toMatchObject({
    code: 1,
    out: expect.stringContaining("replicas: single-0"),
  });
  expect(await run(cluster, "may-stop", "2", "--allow-downtime")).toMatchObject({ code: 0 });

  expect(await readiness(1, "?in-sync")).toBe(200);
  const orders = cluster.node(1).controller.image.topics.get("orders")!;
  Object.assign(orders.partitions[1]!, { isr: [2, 3] });
  expect([await readiness(1, ""), await readiness(1, "?in-sync")]).toEqual([200, 503]);
});

test.each([
  ["is as new", APIS, [6, 3]],
  ["has an older version of an API", APIS.map(({ key, maxVersion }) => ({ key, maxVersion: key === DeleteGroups.key ? 2 : maxVersion })), [
    6,
    2,
  ]],
  ["lacks an API", APIS.filter((api) => api !== DeleteGroups), [6, undefined]],
])("only a forwarding listener advertises the versions that all nodes serve, if one node %s", async (_what, apis, expected) => {
  const { introduce } = Identity.prototype;
  using _older = spyOn(Identity.prototype, "introduce").mockImplementation(function (this: Identity) {
    return { ...introduce.call(this), ...this.nodeId === 3 && { apis } };
  });
  await using cluster = await TestCluster.start({ settingsOf: (id) => ({ "forwarding.listeners": id === 1 ? "PLAINTEXT" : "" }) });
  const versionsOf = async (id: number) => {
    using client = await TestClient.connect({ address: cluster.address(id) });
    const { io, nodeRequests } = cluster.node(id).services;
    while (!nodeRequests!.canReach(nodeId(3))) await nextTurn(io);
    const { apiKeys } = await client.call(ApiVersions, { clientSoftwareName: "test", clientSoftwareVersion: "1" });
    return [TxnOffsetCommit, DeleteGroups].map(({ key }) => apiKeys.find(({ apiKey }) => apiKey === key)?.maxVersion);
  };
  expect([await versionsOf(1), await versionsOf(2)]).toEqual([[...expected], [6, 3]]);
});

test("a node that supports only an older protocol between nodes is refused, and is asked to upgrade", async () => {
  await using cluster = await TestCluster.start({ tuningOf: () => ({ levelMax: VERSION_LEVELS.first }) });
  await cluster.stop(3);
  const { introduce } = Identity.prototype;
  using _older = spyOn(Identity.prototype, "introduce").mockImplementation(function (this: Identity) {
    return { ...introduce.call(this), ...this.nodeId === 3 && { minVersion: 5, maxVersion: 8 } };
  });
  const log = collectLog();
  void cluster.start(3);
  await log.until("Upgrade node 3");
});
