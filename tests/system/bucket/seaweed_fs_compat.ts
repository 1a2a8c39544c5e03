/** All tests with a real S3 server, because its start takes seconds. They need `dist/barnabas`. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { openObjectStore } from "../../../lib/io/real/objects/open.ts";
import { executable } from "../../support/processes/broker.ts";
import { seaweedFs } from "../../support/processes/install.ts";
import { run } from "../../support/processes/process.ts";
import { bytesOf, machineWith, objectStoreContract, soon } from "../../support/io/store_contract.ts";
import { ownFolder, removeFolder } from "../../support/own_folder.ts";
import { type SeaweedFs, startSeaweedFs } from "../../support/seaweed_fs.ts";
import { at, contentOf, large, produce, startBroker } from "../../support/transfer/support.ts";
import { loseAndRestoreCluster } from "./lost_cluster.ts";
import { outgrowSmallDisks, prepareSmallDisks, SMALL_DISKS_MS } from "./small_disks/scenario.ts";

setDefaultTimeout(180_000);

const skip = (what: string) => (error: Error) => void console.log(`${what}: skipped: ${error.message}`);
const folder = ownFolder("barnabas-s3-");
afterAll(() => removeFolder(folder));
const program = await seaweedFs().catch(skip("SeaweedFS"));
const clients = await prepareSmallDisks(folder).catch(skip("Small disks"));

describe.skipIf(program === undefined)("SeaweedFS", () => {
  let server: SeaweedFs;
  beforeAll(async () => {
    server = await startSeaweedFs(program!);
  });
  afterAll(() => server?.stop());
  const open = (path: string, env = server.envOf("owner")) => openObjectStore({ url: `s3://${path}` }, machineWith(env));

  objectStoreContract("the S3 client", (name) => open(`bucket/a=b+c&d/${name}`), async (name, keys) => {
    const [store, queue] = [await open(`bucket/a=b+c&d/${name}`), keys.values()];
    await Promise.all(Array.from({ length: 8 }, async () => {
      for (const key of queue) await store.put(key, new Uint8Array(), soon());
    }));
  });

  test("the S3 client explains what the server refuses", async () => {
    const reader = await open("bucket", server.envOf("reader"));
    await expect(reader.put("a", bytesOf("x"), soon())).rejects.toThrow("Allow s3:PutObject");
    await expect(reader.delete(["ready"], soon())).rejects.toThrow("Allow s3:DeleteObject");
    await expect((await open("missing", server.envOf("reader"))).list("", "", soon())).rejects.toMatchObject({ code: "ENOENT" });
    await expect((await open("missing", server.envOf("reader"))).get("a", soon())).rejects.toMatchObject({ code: "ENOENT" });
    for (const name of ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]) {
      await expect((await open("bucket", { ...server.envOf("owner"), [name]: "wrong" })).get("a", soon())).rejects.toThrow(`Check ${name}`);
    }
  });

  test("the executable backs up with keys, and restores with a profile that may only read", async () => {
    await using source = await startBroker({ topics: ["orders"] });
    await using target = await startBroker();
    await produce(source, "orders", large(12));
    const barnabas = (env: Readonly<Record<string, string>>, ...words: string[]) => run([executable, ...words], { env });
    for (const _ of [1, 2]) {
      const words = ["backup", "s3://bucket/backups/shop", "--keep", "1", "-b", source.bootstrapServers];
      expect(await barnabas(server.envOf("owner"), ...words)).toMatchObject({ exitCode: 0 });
    }
    const reader = server.envOf("reader");
    const keys = `aws_access_key_id=${reader["AWS_ACCESS_KEY_ID"]}\naws_secret_access_key=${reader["AWS_SECRET_ACCESS_KEY"]}`;
    await Bun.write(`${folder}/credentials`, `[shop]\n${keys}\n`);
    const profile = { AWS_PROFILE: "shop", AWS_SHARED_CREDENTIALS_FILE: `${folder}/credentials` };
    const env = { ...reader, ...profile, AWS_ACCESS_KEY_ID: "", AWS_SECRET_ACCESS_KEY: "" };
    const list = await barnabas(env, "backup", "list", "s3://bucket/backups", "--json");
    expect(JSON.parse(list.stdout)).toMatchObject([{ directory: "s3://bucket/backups/shop", number: 2, recordCount: 12 }]);
    expect(await barnabas(env, "restore", "s3://bucket/backups/shop", "-b", target.bootstrapServers)).toMatchObject({ exitCode: 0 });
    expect(await contentOf(at(target), "orders", 11)).toEqual(await contentOf(at(source), "orders", 11));
  });

  test("a secured cluster loses all disks, is restored on one node and grows to three, and its applications continue", async () => {
    await loseAndRestoreCluster(folder, await open("bucket/cluster"), server.envOf("owner"));
  });

  test.skipIf(clients === undefined)("a tiered topic grows to ten times the small disks, and outlasts the loss of all nodes", async () => {
    await outgrowSmallDisks(folder, server, clients!);
  }, SMALL_DISKS_MS);
});
