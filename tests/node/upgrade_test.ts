/** Clusters in which nodes support different version levels. */
import { expect, test } from "bun:test";
import { ApiVersions, UpdateFeatures } from "../../lib/protocol/mod.ts";
import { VERSION_FEATURE, versionLevel } from "../../lib/state/mod.ts";
import { TestCluster } from "../support/cluster.ts";
import { TestClient } from "./client.ts";
import { useLog } from "./orders.ts";

const collectLog = useLog();
const DELAY = "version.level.delay.ms";

/** Starts a cluster in which node 3 supports only level 1. */
async function startMixed(delayMs: string) {
  const levels = new Map([[3, 1]]);
  const cluster = await TestCluster.start({ settings: { [DELAY]: delayMs }, tuningOf: (id) => ({ levelMax: levels.get(id) ?? 2 }) });
  return { cluster, levels, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

async function setLevel(cluster: TestCluster, id: number, maxVersionLevel: number, validateOnly = false): Promise<string | null> {
  using client = await TestClient.connect({ address: cluster.address(id) });
  const featureUpdates = [{ feature: VERSION_FEATURE, maxVersionLevel, allowDowngrade: true, upgradeType: 3 }];
  return (await client.call(UpdateFeatures, { timeoutMs: 10_000, featureUpdates, validateOnly })).errorMessage;
}

test("the version level rises by itself when the last node is upgraded, and an old node is refused from then on", async () => {
  await using setup = await startMixed("0");
  const { cluster, levels } = setup;
  expect(cluster.node(1).controller.versions.status()).toMatchObject({ level: 1, possibleLevel: 1, risesInMs: null });
  expect(await setLevel(cluster, 1, 2)).toEndWith("node 3 supports only level 1, so upgrade it");
  await cluster.stop(3);
  levels.clear();
  await cluster.start(3);
  await cluster.until((image) => versionLevel(image) === 2);
  expect(await setLevel(cluster, 1, 1)).toEndWith("it only rises");

  await cluster.stop(3);
  cluster.replaceDisk(3);
  levels.set(3, 1);
  const log = collectLog();
  void cluster.start(3);
  await log.until("Upgrade node 3");
});

test("one node can hold the version level back, until an administrator raises it while all nodes run", async () => {
  await using setup = await startMixed("3600000");
  const { cluster, levels } = setup;
  await cluster.stop(3);
  expect(await setLevel(cluster, 1, 2)).toEndWith("node 3 is not reachable, so start it");
  levels.clear();
  await cluster.start(3, { [DELAY]: "-1" });
  expect(await setLevel(cluster, 1, 2, true)).toBeNull();
  expect(cluster.node(1).controller.versions.status()).toMatchObject({ level: 1, possibleLevel: 2, risesInMs: null });
  expect(await setLevel(cluster, 1, 3)).toContain("node 1 supports only level 2");
  expect(await setLevel(cluster, 1, 2)).toBeNull();

  using client = await TestClient.connect({ address: cluster.address(1) });
  const { finalizedFeatures } = await client.call(ApiVersions, { clientSoftwareName: "test", clientSoftwareVersion: "1" });
  expect(finalizedFeatures).toContainEqual({ name: VERSION_FEATURE, minVersionLevel: 2, maxVersionLevel: 2 });
});
