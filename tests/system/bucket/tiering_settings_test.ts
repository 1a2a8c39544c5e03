/** The rules for the settings of tiered storage, and the confirmations and warnings before it deletes records. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { rmSync } from "node:fs";
import { NodeSettings } from "../../../lib/config/mod.ts";
import { tieringProblem } from "../../../lib/controller/tiering_rules.ts";
import { MetadataState } from "../../../lib/state/metadata/state.ts";
import { ask } from "../../support/admin/ask_node.ts";
import { useLog } from "../../support/node/orders.ts";
import type { TestCluster } from "../../support/cluster.ts";
import { adminOf, bucketOf, copyAll, deadlineOf, read, round, useBuckets } from "./clusters.ts";
import { cli, output, replicaOn, startTiered, writeToBucket } from "./tiered_topic.ts";

setDefaultTimeout(60_000);

const newBucket = useBuckets();
const collectLog = useLog();
const ON = "remote.storage.enable=true";
const OFF = "remote.storage.enable=false remote.log.delete.on.disable=true";

async function expectRefused(cluster: TestCluster, command: string, text: string): Promise<void> {
  expect(await cli(cluster, `${command} --yes`)).toMatchObject({ code: 1, error: expect.stringContaining(text) });
}

/** Returns the error message, or null. */
async function create(cluster: TestCluster, name: string, settings: string): Promise<string | null> {
  await using admin = await adminOf(cluster);
  const configs = Object.fromEntries(settings.split(" ").map((setting) => setting.split("=")));
  const outcome = (await admin.createTopics([{ name, configs }])).get(name)!;
  return outcome.ok ? null : outcome.error.message;
}

test("conflicts with tiered storage are refused, in either order", async () => {
  await using cluster = await startTiered(newBucket(), ["a"]);
  const conflicts = [
    ["cleanup.policy=compact,delete", '"cleanup.policy=compact" and tiered storage'],
    ["bucket.enable=false", '"bucket.enable=false" and tiered storage'],
    ["local.retention.ms=604800001", 'more than "retention.ms=604800000"'],
    ["local.retention.ms=-1", 'more than "retention.ms=604800000"'],
    ["retention.bytes=5 local.retention.bytes=6", 'more than "retention.bytes=5"'],
    ["remote.log.copy.disable=true local.retention.bytes=6", "Set it to -2"],
  ] as const;
  for (const [at, [settings, text]] of conflicts.entries()) {
    expect(await create(cluster, `t${at}`, `${ON} ${settings}`)).toContain(text);
    expect(await create(cluster, `t${at}`, settings)).toBeNull();
    await expectRefused(cluster, `config set topic/t${at} ${ON}`, text);
    await expectRefused(cluster, `config set topic/orders ${settings}`, text);
  }
  expect(await create(cluster, "_schemas", ON)).toContain("must stay on the disks");
  expect(await create(cluster, "equal", `${ON} remote.log.copy.disable=true retention.ms=5 local.retention.ms=5`)).toBeNull();
  await expectRefused(cluster, "config set broker log.cleanup.policy=compact", '"orders" uses tiered storage');
  await expectRefused(cluster, "config set broker log.remote.storage.enable=true log.local.retention.ms=-1", '"log.retention.ms=');
});

test("tieringProblem() asks for a bucket", () => {
  const image = new MetadataState();
  expect(tieringProblem(new NodeSettings(), image, "broker", "", new Map([["log.remote.storage.enable", "true"]]))).toContain("--bucket");
});

test("turning tiered storage off needs both settings, and a confirmation", async () => {
  await using cluster = await startTiered(newBucket(), ["a"]);
  const [advice, loss] = ["remote.log.delete.on.disable=true", "all records that have left the disks"];
  await expectRefused(cluster, "config set topic/orders remote.storage.enable=false", advice);
  await expectRefused(cluster, "config unset topic/orders remote.storage.enable", advice);
  await expectRefused(cluster, `config set topic/orders ${OFF} cleanup.policy=compact`, "Then wait");
  const replacement = { type: "topic", name: "orders", operations: [], replaceAll: true } as const;
  expect(await cluster.node(1).controller.changeConfigs([replacement], false, deadlineOf(cluster))).toMatchObject([{
    error: "INVALID_CONFIG",
  }]);

  expect(await cli(cluster, `config set topic/orders ${OFF}`)).toMatchObject({ code: 64, error: expect.stringContaining(loss) });
  await output(cluster, `config set topic/orders ${advice}`);
  const asked = await ask(cluster, 1, "PATCH", "/topics/orders/configs", { set: { "remote.storage.enable": false } });
  expect(asked).toMatchObject({ status: 409, body: { detail: expect.stringContaining(loss) } });
  await output(cluster, `config set topic/orders ${OFF} --yes`);
  await copyAll(cluster, () => replicaOn(cluster, 1).logStartOffset === 1);
  await output(cluster, "config set topic/orders cleanup.policy=compact");
});

test("a topic stays tiered when the default is gone, also in new partitions", async () => {
  await using cluster = await newBucket().start();
  await output(cluster, "config set broker log.remote.storage.enable=true log.local.retention.bytes=0 log.local.retention.ms=1d");
  expect(await create(cluster, "orders", "remote.log.delete.on.disable=true retention.ms=3600000")).toBeNull();
  expect(await create(cluster, "users", "cleanup.policy=compact")).toBeNull();
  expect(await output(cluster, "topic describe users")).not.toContain(ON);
  await writeToBucket(cluster, "a");
  await output(cluster, "config unset broker log.remote.storage.enable");
  await using admin = await adminOf(cluster);
  await admin.createPartitions({ orders: 2 });
  await copyAll(cluster, () => cluster.node(1).controller.image.topics.get("orders")!.tiers?.size === 2);
  expect(await output(cluster, "topic describe orders")).toContain(ON);
  expect(await read(cluster, "orders")).toEqual(["0:a"]);
});

test("a copy with conflicting defaults is restored, and tiers no further topics", async () => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["a"]);
  await output(cluster, "config set broker log.remote.storage.enable=true");
  await copyAll(cluster);
  await using copy = await bucket.copy({ "log.local.retention.ms": "-1" });
  await output(copy, "config set topic/orders max.message.bytes=5000");
  expect(await create(copy, "other", ON)).toContain("--restore-copy");
  expect(await read(copy, "orders")).toEqual(["0:a"]);
});

test("a start with a shorter retention warns once, and postpones the deletion", async () => {
  await using cluster = await startTiered(newBucket(), ["a", "b"]);
  await cluster.stop(1);
  cluster.checksCleanup = true;
  const { lines } = collectLog();
  await cluster.start(1, { "log.retention.bytes": "0" });
  for (let count = 0; count < 3; count++) await copyAll(cluster);
  expect(lines.filter((line) => line.includes("will delete records"))).toEqual([expect.stringMatching(/recordsMax\W+2\b.*orders/)]);
  expect(replicaOn(cluster, 1).logStartOffset).toBe(0);
  bucketOf(cluster).postponeRetention(0);
  await copyAll(cluster, () => replicaOn(cluster, 1).logStartOffset === 2);
});

test("the status and the confirmation name a topic before its missing records are given up", async () => {
  const bucket = newBucket();
  await using cluster = await startTiered(bucket, ["gone"]);
  await cluster.stop(1);
  for (const path of [...bucket.files("manifests"), ...bucket.files("packs")]) rmSync(path);
  await cluster.start(1);
  expect(await round(cluster)).toBe(false);
  expect(await output(cluster, "bucket status")).toMatch(/Records missing:? +in orders/);
  expect((await cli(cluster, "doctor")).out).toContain("[tiered-records-missing]");
  const { code, error } = await cli(cluster, "bucket confirm");
  expect([code, error]).toEqual([64, expect.stringContaining('Gives up the records of topic "orders"')]);
  expect(error).not.toContain("their only copy");
  expect(await output(cluster, "bucket confirm --yes")).toBe("Confirmed 1 topic\n");
});
