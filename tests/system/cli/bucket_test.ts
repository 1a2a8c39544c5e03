/** `barnabas bucket`, the findings and the metrics, against three real nodes with a directory as their bucket. The tests build on each other. */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { lossOfConfirmation } from "../../../lib/bucket/http/losses.ts";
import { NODE_CALLER } from "../../../lib/broker/mod.ts";
import type { BucketStatus } from "../../../lib/bucket/mod.ts";
import { METRICS } from "../../../lib/telemetry/contract.ts";
import { ask } from "../../support/admin/ask_node.ts";
import { TestCluster } from "../../support/cluster.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { runWith } from "../../support/cli/fake.ts";

setDefaultTimeout(60_000);

const folder = ownFolder("barnabas-bucket-");
const url = `file://${folder}/bucket`;
let cluster: TestCluster;

const run = (...args: readonly string[]) =>
  runWith({ isReal: true, env: { BARNABAS_BOOTSTRAP: cluster.bootstrapServers.join(",") } }, ...args);

/** Repeats `bucket status` until its output matches. */
async function statusWith(pattern: RegExp): Promise<RegExpExecArray> {
  for (;;) {
    const match = pattern.exec((await run("bucket", "status")).out);
    if (match !== null) return match;
  }
}

beforeAll(async () => {
  cluster = await TestCluster.start({ settings: { "admin.listener": "127.0.0.1:0", "bucket.url": url, "bucket.lag.ms": "200" } });
  await run("topic", "create", "orders", "--partitions", "1");
  await run("produce", "orders", "tea", "milk");
  await statusWith(/^orders +1 +2 /m);
});
afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  removeFolder(folder);
});

test("the command in the status restores a deleted topic, which waits for a confirmation", async () => {
  expect((await ask(cluster, 1, "DELETE", "/topics/orders")).body.detail).toContain("reached the bucket can be restored");
  await run("topic", "delete", "orders", "--yes");
  const [, command] = await statusWith(/^orders +topic deleted .* barnabas (.*)$/m);
  expect(await run(...command!.split(" "))).toMatchObject({ code: 0, out: 'Restored topic "orders" with 1 partition and 2 records\n' });
  expect((await run("consume", "orders", "--from", "earliest")).out).toBe("tea\nmilk\n");
  expect((await run("doctor")).out).toContain("[restore-unconfirmed]");

  const loss = 'In topic "orders", this deletes from now on: records older than 7 days.';
  expect(await run("bucket", "confirm")).toMatchObject({ code: 64, error: expect.stringContaining(loss) });
  expect(await run("bucket", "confirm", "orders", "--yes")).toMatchObject({ code: 0, out: "Confirmed 1 topic\n" });
  expect(await run("bucket", "confirm")).toMatchObject({ code: 0, out: "Nothing waits for a confirmation\n" });
});

test("bucket restore overwrites nothing, and refuses an unknown topic", async () => {
  expect(await run("bucket", "restore", "orders")).toMatchObject({ code: 1, error: expect.stringContaining("--as") });
  expect(await run("bucket", "restore", "unknown")).toMatchObject({ code: 1, error: expect.stringContaining('"unknown"') });
});

test("lossOfConfirmation() names lost records, also if the bucket cannot be read", async () => {
  const { services } = cluster.node(1);
  const lossOf = (contents: object | null, only: string | null) => {
    const status = {
      health: { lostTopicCount: 1, lackingTopicCount: 0 },
      restores: [],
      lackingTopics: [],
      contents,
    } as unknown as BucketStatus;
    return lossOfConfirmation(services, status, only, { caller: NODE_CALLER, deadline: services.io.deadlines.in("test", 30_000) });
  };
  const contents = { deletions: [{ topic: "a", kind: "lost" }, { topic: "b", kind: "records" }] };
  expect(await lossOf(contents, null)).toContain('lost in topic "a" expire');
  expect(await lossOf(contents, "b")).toBeNull();
  expect(await lossOf(null, null)).toContain("lost expire");
});

test("a node serves all metrics of the bucket", async () => {
  const text = await (await fetch(`http://127.0.0.1:${cluster.node(cluster.controllerId).adminAddress!.port}/metrics`)).text();
  for (const { name } of Object.values(METRICS)) if (name.includes("_bucket_")) expect(text).toContain(`\n${name}`);
  expect(text).toContain('barnabas_bucket_state{state="copying"} 1');
  expect(text).toMatch(/^barnabas_bucket_uploaded_bytes_total [1-9]/m);
});

test("status and verify work without a cluster, and verify finds missing objects", async () => {
  expect(await run("bucket", "verify")).toMatchObject({ code: 0, out: expect.stringContaining("all objects are intact") });
  await statusWith(/^orders +1 +2 /m);
  for (const id of cluster.ids) cluster.kill(id);
  const direct = (command: string, at = url) => runWith({ isReal: true }, "bucket", command, "--bucket", at, "--json");
  expect(JSON.parse((await direct("status")).out).contents.topics).toMatchObject([{ name: "orders", offsetCount: 2 }]);
  expect((await direct("verify")).code).toBe(0);

  const packs = join(folder, "bucket/packs");
  for (const name of await readdir(packs)) await rm(join(packs, name));
  const { code, out } = await direct("verify");
  expect([code, JSON.parse(out).damaged[0].key]).toEqual([1, expect.stringContaining("packs/")]);
  for (const command of ["status", "verify"]) {
    expect(await direct(command, `file://${packs}`)).toMatchObject({ code: 1, error: expect.stringContaining("no copy of a cluster") });
  }
});

test("the commands say how a node gets a bucket", async () => {
  await using plain = await TestCluster.start({ nodes: 1, settings: { "admin.listener": "127.0.0.1:0" } });
  for (const command of [["status"], ["verify"], ["restore", "a"], ["confirm"]]) {
    const ended = await runWith({ isReal: true }, "bucket", ...command, "-b", plain.bootstrapServers[0]!);
    expect(ended).toMatchObject({ code: 1, error: expect.stringContaining('Node 1 has no bucket: start all nodes with "--bucket') });
  }
});
