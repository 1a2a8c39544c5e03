/**
 * `bun scripts/release_fixture.ts EXECUTABLE NAME`: writes a small data directory with an executable, and adds it to the directories that
 * `tests/system/node/releases_test.ts` opens. The node is killed at the end, so that some data is only in the write-ahead log.
 */
import { join } from "node:path";
import { Producer } from "../mod.ts";
import { ALICE, ALICE_READS, pack, RELEASES, serve, temporaryDirectory } from "../tests/support/node/release_fixture.ts";

const [executable, name] = process.argv.slice(2);
if (executable === undefined || name === undefined) throw new Error("Usage: bun scripts/release_fixture.ts EXECUTABLE NAME");

await using directory = await temporaryDirectory();
{
  await using node = await serve([executable], directory.path);
  const compacted = { "cleanup.policy": "compact", "segment.ms": 1, "min.cleanable.dirty.ratio": 0 };
  await node.http("POST", "topics", {
    topics: [{ name: "orders", partitions: 2 }, { name: "prices", configs: compacted }, { name: "old" }],
  });
  await node.http("DELETE", "topics/old");
  await node.http("PUT", "users/alice", { password: ALICE.password });
  await node.http("POST", "acls", { acls: [ALICE_READS] });
  await node.http("PATCH", "quotas", { user: "alice", producer_byte_rate: 1000 });
  await writeOrders(node.bootstrapServers, "a");
  await node.http("POST", "groups/billing/offsets/reset", { to: { kind: "latest" }, topics: [{ topic: "orders" }] });

  await using producer = await Producer.connect({ bootstrapServers: node.bootstrapServers });
  for (const [key, value] of [["tea", "1"], ["milk", "2"], ["tea", "3"], ["rice", "4"]] as const) {
    await producer.send({ topic: "prices", key, value });
    await Bun.sleep(500); // Each record gets a segment, and compaction has time.
  }
  await producer.close();
  await node.stop("SIGTERM");
}
{
  await using node = await serve([executable], directory.path);
  await writeOrders(node.bootstrapServers, "b");
}
await pack(directory.path, join(RELEASES, `${name}.json.br`));

/** Writes a compressed record, an aborted transaction and a committed one. */
async function writeOrders(bootstrapServers: string, suffix: string): Promise<void> {
  const order = (value: string) => ({ topic: "orders", partition: 0, value: `${value} ${suffix}` });
  await using plain = await Producer.connect({ bootstrapServers, compression: "gzip" });
  await plain.send(order("plain"));
  await using producer = await Producer.connect({ bootstrapServers, transactionalId: "shop" });
  const abort = new Error("abort");
  await producer.transaction(async (transaction) => {
    await transaction.send(order("aborted"));
    throw abort;
  }).catch((error) => error === abort || Promise.reject(error));
  await producer.transaction((transaction) => transaction.send(order("committed")));
}
