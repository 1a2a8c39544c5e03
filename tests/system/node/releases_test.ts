/** Opens the data directory of each release. `scripts/release_fixture.ts` writes them. */
import { expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { VERSION_LEVEL_MAX } from "../../../lib/state/mod.ts";
import { Admin, type ClientOptions, Consumer, Producer, ShareConsumer } from "../../../mod.ts";
import { ALICE, ALICE_READS, filesIn, RELEASES, serve, temporaryDirectory, unpack } from "../../support/node/release_fixture.ts";
import { PROGRAM } from "../../support/cli/program.ts";

const TOO_OLD = ["level_1.json.br", "level_2.json.br"];
const SUPPORTED = readdirSync(RELEASES).filter((file) => !TOO_OLD.includes(file));

/** Returns the committed values of partition 0 up to the value `last`. */
async function valuesOf(options: ClientOptions, topic: string, last: string): Promise<readonly string[]> {
  await using consumer = await Consumer.connect({ ...options, autoOffsetReset: "earliest", isolation: "read_committed" });
  consumer.assign([{ topic, partition: 0 }]);
  const values: string[] = [];
  for await (const { value } of consumer) {
    values.push(new TextDecoder().decode(value!));
    if (values.at(-1) === last) break;
  }
  return values;
}

/** Returns the first value that a new share group gets from "orders". */
async function firstJob(bootstrapServers: string): Promise<string> {
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.alterShareGroupOffsets("workers", [{ topic: "orders", partition: 0, offset: 0 }]);
  await using consumer = await ShareConsumer.connect({ bootstrapServers, groupId: "workers" });
  consumer.subscribe(["orders"]);
  const [record] = await consumer.poll(30_000, { maxRecords: 1 });
  return new TextDecoder().decode(record!.value!);
}

test.each(TOO_OLD)("a node refuses the directory %s, and changes no file", async (file) => {
  await using directory = await temporaryDirectory();
  await unpack(join(RELEASES, file), directory.path);
  const before = await filesIn(directory.path);
  await expect(serve(PROGRAM, directory.path)).rejects.toThrow(/has version level [12], and this version needs 5\. Start .* 2d417b88/);
  expect(await filesIn(directory.path)).toEqual(before);
}, 60_000);

test.each(SUPPORTED)("a node has all data of %s, accepts more, and reaches the highest version level", async (file) => {
  await using directory = await temporaryDirectory();
  await unpack(join(RELEASES, file), directory.path);
  await using node = await serve(PROGRAM, directory.path);
  const { bootstrapServers, loginServers, http } = node;

  expect(await http("GET", "version-level"))["toMatchObject"]({ level: Number(/level_(\d+)/.exec(file)![1]) });
  expect((await http("GET", "topics"))["topics"]).toMatchObject([{ name: "orders" }, { name: "prices" }]);
  expect((await http("GET", "topics/prices/configs"))["configs"]).toContainEqual(
    expect.objectContaining({ name: "cleanup.policy", value: "compact" }),
  );
  expect(await valuesOf({ bootstrapServers }, "prices", "4")).toEqual(["2", "3", "4"]);
  expect((await http("GET", "acls"))["acls"]).toMatchObject([ALICE_READS]);
  expect((await http("GET", "quotas"))["quotas"]).toMatchObject([{ user: "alice", producer_byte_rate: 1000 }]);
  expect((await http("GET", "groups/billing/offsets"))["offsets"]).toMatchObject([{ partition: 0, committedOffset: 5 }, {
    partition: 1,
    committedOffset: 0,
  }]);

  expect(await http("PUT", "version-level", { level: VERSION_LEVEL_MAX })).toMatchObject({ level: VERSION_LEVEL_MAX });
  await using producer = await Producer.connect({ bootstrapServers, transactionalId: "shop" });
  await producer.transaction((transaction) => transaction.send({ topic: "orders", partition: 0, value: "new" }));
  expect(await valuesOf({ bootstrapServers: loginServers, sasl: ALICE }, "orders", "new"))
    .toEqual(["plain a", "committed a", "plain b", "committed b", "new"]);
  expect(await firstJob(bootstrapServers)).toBe("plain a");
}, 60_000);
