/** `barnabas cluster verify`, and the damage in `barnabas cluster info`, `barnabas doctor` and the metrics. */
import { expect, test } from "bun:test";
import { Producer } from "../../../lib/connect.ts";
import { patchCrc } from "../../../lib/protocol/records/mod.ts";
import { runWith } from "../../support/cli/fake.ts";
import type { TestCluster } from "../../support/cluster.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { changeByte, fileOf, logOn, positionOf, startWithRecords, untilTrue } from "./damaged_files.ts";

const VALUES = Array.from({ length: 10 }, (_, at) => `value ${at}`);
const settings = { "admin.listener": "127.0.0.1:0" };
const LATER = { op: "test", at: Infinity };

const urlOf = (cluster: TestCluster, id = 1) => `http://127.0.0.1:${cluster.node(id).adminAddress!.port}`;
const run = (cluster: TestCluster, ...args: string[]) =>
  runWith({ isReal: true, env: { BARNABAS_BOOTSTRAP: String(cluster.bootstrapServers) } }, ...args);
const findingsOf = async (cluster: TestCluster) => JSON.parse((await run(cluster, "cluster", "verify", "--json")).out).findings;

test("cluster verify repairs a follower, and cluster info and the metrics count the damage", async () => {
  using _clock = useSteadyClock();
  await using cluster = await startWithRecords(VALUES, { settings });
  const intact = { code: 0, out: "Checked 10 offsets in 1 partition: all replicas are intact\n" };
  expect(await run(cluster, "cluster", "verify", "orders")).toMatchObject(intact);
  expect((await run(cluster, "cluster", "info")).out).not.toContain("Damage");

  await changeByte(cluster, 3, 4, 70);
  expect(await run(cluster, "cluster", "verify")).toMatchObject({ code: 0, out: expect.stringMatching(/^orders-0 +3 +repaired /m) });
  expect(await fileOf(cluster, 3)).toEqual(await fileOf(cluster, 1));
  expect((await run(cluster, "cluster", "info")).out).toMatch(/^Damage +1 found, 1 repaired$/m);
  const metrics = await (await fetch(`${urlOf(cluster, 3)}/metrics`)).text();
  for (const line of ["found_total 1", "repaired_total 1", "unrepaired 0"]) expect(metrics).toContain(`\nbarnabas_damage_${line}\n`);
  expect(await run(cluster, "cluster", "verify", "order")).toMatchObject({ code: 1, error: expect.stringContaining('no topic "order"') });
});

test("cluster verify names a replica with valid but different records, and one that is down", async () => {
  using _clock = useSteadyClock();
  await using cluster = await startWithRecords(VALUES, { settings });
  const { path, position, bytes } = (await positionOf(cluster, 2, 4))!;
  bytes[position + 70]! ^= 1;
  patchCrc(bytes, position);
  const file = await cluster.disk(2).open(path, { mode: "write" }, LATER);
  await file.write([bytes], 0, LATER);
  await file.close(LATER);
  expect(await findingsOf(cluster)).toMatchObject([{ topic: "orders", partition: 0, node: 2, kind: "different" }]);
  await cluster.stop(2);
  expect(await findingsOf(cluster)).toMatchObject([{ node: 2, kind: "unchecked" }]);
  expect((await run(cluster, "cluster", "verify")).code).toBe(1);
});

test.each([1, 3])("with %d nodes, all commands show records without an intact copy", async (nodes) => {
  using _clock = useSteadyClock();
  await using cluster = await startWithRecords(VALUES, { settings, nodes });
  for (const id of cluster.ids) await changeByte(cluster, id, 4, 70);
  const detail = "it cannot read the offsets 4 to 4: the batch fails its checksum";
  expect(await findingsOf(cluster)).toMatchObject(cluster.ids.map((node) => ({ node, kind: "damaged", detail })));
  await untilTrue(cluster, () => cluster.node(1).services.storage.damage.current[0]?.state === "lost");
  expect((await run(cluster, "cluster", "info")).out).toMatch(/^orders-0 +1 +4 to 4 +no intact copy$/m);
  expect((await run(cluster, "doctor")).out).toMatch(/Node 1 has damaged records without an intact copy.*offsets 4 to 4/);
  expect((await run(cluster, "topic", "delete-records", "orders:0", "--before", "5", "--yes")).code).toBe(0);
  expect(cluster.node(1).services.storage.damage.current).toEqual([]);
  expect(await findingsOf(cluster)).toEqual([]);
});

test("replicas with different segments are compared in equal parts", async () => {
  using _clock = useSteadyClock();
  await using cluster = await startWithRecords([], { settings, replicas: [1, 2] });
  await using producer = await Producer.connect({ bootstrapServers: cluster.bootstrapServers });
  for (let count = 1; count <= 20; count++) {
    await producer.send({ topic: "orders", value: new Uint8Array(1_000_000) });
    if (count % 7 === 0) logOn(cluster, 2).roll();
  }
  await untilTrue(cluster, () => logOn(cluster, 2).highWatermark === 20);
  expect((await logOn(cluster, 1).digest(0, 20, LATER)).nextOffset).toBe(17);
  expect(JSON.parse((await run(cluster, "cluster", "verify", "--json")).out)).toEqual({ partitions: 1, offsets: 20, findings: [] });
  const resumed = await fetch(`${urlOf(cluster)}/v1/verification?cursor=${Buffer.from("orders 0 17 19").toString("base64url")}`);
  expect(await resumed.json()).toEqual({ partitionCount: 1, offsetCount: 2, findings: [], nextCursor: null });
  expect((await fetch(`${urlOf(cluster)}/v1/verification?cursor=abc`)).status).toBe(400);
});
