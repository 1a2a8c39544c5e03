/** Installs, scales, upgrades and rolls back the Helm chart and the plain files on a real Kubernetes, under a producer. Runs only by name. */
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EXECUTABLE, PROJECT } from "../support/docker.ts";
import * as install from "../../support/processes/install.ts";
import { mustRun } from "../../support/processes/process.ts";
import { eventually } from "../../support/wait.ts";
import { CHART, orSkip } from "./helm/release.ts";
import { hasKubernetes, IMAGE, Namespace } from "./kubernetes.ts";

setDefaultTimeout(900_000);

const isSkipped = !await hasKubernetes();
const helm = isSkipped ? null : await orSkip(install.helm());

/** Writes numbers until the file /tmp/stop exists, and then prints their count. Fails if the cluster does not acknowledge all of them. */
const PRODUCER = `for ((count = 0; ; count++)); do
  [[ -e /tmp/stop ]] && echo $count >/tmp/count && sleep 1 && break
  echo $count=$count && sleep 0.05
done | barnabas produce orders --key-separator = --timeout 10m >&2
echo "acknowledged $(</tmp/count)"`;

/** Creates a topic, and starts a producer in its own pod. */
async function startProducer(namespace: Namespace) {
  await namespace.exec("barnabas topic create orders --partitions 10");
  await namespace.startPod("producer", PRODUCER);
  await namespace.kubectl("wait", "--for=condition=Ready", "pod/producer", "--timeout=2m");
  const records = async () => (await namespace.exec("barnabas consume orders | sort -n")).split("\n").slice(0, -1).map(Number);
  return {
    /** Waits until the cluster has this many nodes, and new records arrive. */
    async continuesWith(nodeCount: number) {
      const nodes = async () => JSON.parse(await namespace.exec("barnabas cluster brokers --json")) as readonly unknown[];
      await eventually(`${nodeCount} nodes`, async () => (await nodes()).length === nodeCount || null);
      const before = (await records()).length;
      await eventually("new records", async () => (await records()).length > before || null);
    },
    /** Stops the producer, and expects each of its records once. */
    async finish() {
      await namespace.exec("touch /tmp/stop", "producer");
      const count = Number(/^acknowledged (\d+)$/m.exec(await namespace.kubectl("logs", "--follow", "producer"))?.[1]);
      expect(count).toBeGreaterThan(0);
      expect(await records()).toEqual([...Array(count).keys()]);
    },
  };
}

/** Installs the chart, and returns a function that runs a command of Helm for the release. */
async function installChart(namespace: Namespace, values: string) {
  const [, repository, tag] = /^(.+):([^:]+)$/.exec(IMAGE)!;
  const run = (command: string, ...words: readonly string[]) => namespace.run(helm!, [command, "barnabas", ...words]);
  const common = "image.pullPolicy=Never,resources.requests.cpu=10m,settings.shutdown\\.delay\\.ms=0";
  await run("install", CHART, `--set-string=image.repository=${repository},image.tag=${tag}`, `--set=${common},${values}`, "--wait");
  const upgrade = (values: string, ...flags: readonly string[]) => run("upgrade", CHART, "--reuse-values", `--set=${values}`, ...flags);
  return { run, upgrade, revision: async () => `${JSON.parse(await run("status", "--output=json")).version}` };
}

const rolledOut = (namespace: Namespace) => namespace.kubectl("rollout", "status", "statefulset/barnabas", "--timeout=6m");
const deleted = (namespace: Namespace, ...ids: readonly number[]) =>
  namespace.kubectl("wait", "--for=delete", "--timeout=3m", ...ids.map((id) => `pod/barnabas-${id}`));

describe.skipIf(helm === null)("the Helm chart keeps all records", () => {
  test("of a secure cluster that grows, upgrades, rolls back, shrinks and grows with old volumes", async () => {
    await using namespace = await Namespace.create();
    const release = await installChart(namespace, "replicas=3");
    const producer = await startProducer(namespace);
    await release.upgrade("replicas=4", "--wait");
    await namespace.exec("barnabas topic move orders:0 --to 3,2,1 --wait");
    await producer.continuesWith(4);

    await release.upgrade("schemaRegistry.enabled=true", "--wait");
    await namespace.exec(`echo '"string"' >/tmp/a.avsc && barnabas schema register names /tmp/a.avsc`);
    await expect(release.upgrade("replicas=1")).rejects.toThrow("barnabas-scale-down");
    expect(await namespace.kubectl("logs", "job/barnabas-scale-down")).toContain("orders");
    await producer.continuesWith(4);

    await release.run("rollback", "1", "--wait");
    await deleted(namespace, 3);
    await producer.continuesWith(3);
    await release.upgrade("replicas=4", "--wait");
    await producer.continuesWith(4);

    // An empty pod 0 must join the others, and not start a second cluster.
    await namespace.exec("kill -STOP $(pidof barnabas) && rm -r data");
    await namespace.kubectl("delete", "pod/barnabas-0", "--grace-period=1");
    await namespace.kubectl("wait", "--for=create", "pod/barnabas-0");
    await namespace.kubectl("wait", "--for=condition=Ready", "pod/barnabas-0", "--timeout=3m");
    await producer.continuesWith(4);
    await producer.finish();
  });

  test("of three nodes that shrink to one, whose upgrade fails, and that roll back", async () => {
    await using namespace = await Namespace.create();
    const release = await installChart(namespace, "security.enabled=false");
    const producer = await startProducer(namespace);
    await namespace.exec("barnabas topic set-replicas orders --to 1 --wait --yes");
    await release.upgrade("replicas=1", "--wait");
    await producer.continuesWith(1);
    const working = await release.revision();

    await expect(release.upgrade("settings.num\\.partitons=3")).rejects.toThrow("num.partitons");
    await producer.continuesWith(1);

    // Only the node can see that this setting is wrong.
    await release.upgrade("settings.cluster\\.id=another");
    await eventually("the failure", async () => (await namespace.kubectl("logs", "barnabas-0")).includes("cluster.id") || null);
    await release.run("rollback", working, "--wait");
    await producer.continuesWith(1);

    await release.run("rollback", "1", "--wait");
    await producer.continuesWith(3);
    await release.upgrade("settings.num\\.partitions=3", "--wait");
    await producer.finish();

    await namespace.kubectl("scale", "statefulset/barnabas", "--replicas=0");
    await deleted(namespace, 0, 1, 2);
    await expect(release.upgrade("replicas=1")).rejects.toThrow("barnabas-scale-down");
    expect(await namespace.kubectl("logs", "job/barnabas-scale-down")).toContain("Cannot scale down to 1");
  });
});

describe.skipIf(isSkipped)("a restart keeps all records", () => {
  test.each([["kubernetes.yaml", 1], ["kubernetes.cluster.yaml", 3]])("of deploy/%s", async (name, nodeCount) => {
    await using namespace = await Namespace.create();
    if (nodeCount > 1) await createSecret(namespace);
    const text = await Bun.file(join(PROJECT, "deploy", name)).text();
    await namespace.run("kubectl", ["apply", "--filename=-"], text.replace(/image: \S+/, `image: ${IMAGE}`));
    await rolledOut(namespace);
    const producer = await startProducer(namespace);
    await producer.continuesWith(nodeCount);
    await namespace.kubectl("rollout", "restart", "statefulset/barnabas");
    await rolledOut(namespace);
    await producer.continuesWith(nodeCount);
    await producer.finish();
  });
});

async function createSecret(namespace: Namespace): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), "barnabas-secrets-"));
  try {
    await mustRun([EXECUTABLE, "secrets", "init", folder]);
    await namespace.kubectl("create", "secret", "generic", "barnabas", `--from-file=${folder}`);
  } finally {
    await rm(folder, { recursive: true });
  }
}
