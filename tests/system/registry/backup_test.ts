import { afterAll, expect, test } from "bun:test";
import { createBackup, restoreBackup } from "../../../lib/transfer/mod.ts";
import { openCluster } from "../../../lib/client/mod.ts";
import { Fetch } from "../../../lib/protocol/mod.ts";
import { io } from "../../support/client/setup.ts";
import { TestClient } from "../../support/node/client.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { cli } from "../../support/transfer/support.ts";
import { batchOf, CHECKS_VALUES, createOn, numbered, restOf, send, startNodes, withId } from "../../support/registry/nodes.ts";
import { startRegistry } from "../../support/registry/support.ts";

const directory = ownFolder("registry-backup");
afterAll(() => removeFolder(directory));

test("a backup has the registry as it was after the copy of the records, and a restore checks no schema ids", async () => {
  const task = { io, directory: `${directory}/of-one`, signal: new AbortController().signal, onProgress() {} };
  await using old = await startRegistry({ topics: [{ name: "orders", partitions: 1, configs: CHECKS_VALUES }] });
  using writer = await TestClient.connect(old.broker);
  await old.rest("POST /subjects/orders-value/versions", numbered(1));
  await send(writer, batchOf([{ value: withId(1) }]));
  await old.rest("DELETE /subjects/orders-value");
  await using source = openCluster(io, { bootstrapServers: old.broker.bootstrapServers });
  const call = source.call.bind(source);
  let registration: Promise<unknown> | undefined;
  source.call = async (target, api, draft, options) => {
    if (api.name === Fetch.name) await (registration ??= old.rest("POST /subjects/orders-value/versions", numbered(2)));
    return await call(target, api, draft, options);
  };
  await createBackup(task, source, { topics: [], isFull: false, keep: 1 });

  await using restored = await startRegistry();
  expect(await restored.rest("GET /subjects")).toEqual([]);
  await using target = openCluster(io, { bootstrapServers: restored.broker.bootstrapServers });
  await restoreBackup(task, target, { topics: [], number: null, replicationFactor: null, onExpired: () => Promise.resolve("keep") });
  expect(await restored.rest("GET /schemas?deleted=true")).toMatchObject([{ id: 1, ...numbered(1) }, { id: 2, ...numbered(2) }]);
  using client = await TestClient.connect(restored.broker);
  expect(await send(client, batchOf([{ value: withId(1) }]))).toMatchObject({ error: "INVALID_RECORD" });
  expect(await send(client, batchOf([{ value: withId(2) }]))).toMatchObject({ error: "NONE", baseOffset: 1 });
  expect(await restored.rest("POST /subjects/other/versions", numbered(3))).toMatchObject({ id: 3 });
}, 60_000);

test("a backup with schemas can be restored into a smaller cluster", async () => {
  await using cluster = await startNodes();
  await createOn(cluster, "_schemas", [1, 2, 3]);
  await createOn(cluster, "orders", [1, 2, 3]);
  await restOf(cluster, 1)("POST /subjects/orders-value/versions", numbered(1));
  const path = `${directory}/of-three`;
  await cli(cluster, "backup", path);
  await using single = await startRegistry();
  expect((await cli(single.broker, "restore", path)).out).toContain("Lowered the replication factor from 3 to 1");
  expect(await single.rest("GET /schemas/ids/1")).toMatchObject(numbered(1));
}, 60_000);
