/** A backup and a mirror copy the position of a group only with the records that were committed before it (decision 97). */
import { expect, setDefaultTimeout, test } from "bun:test";
import { openCluster } from "../../../lib/client/mod.ts";
import { createBackup, Mirror, restoreBackup } from "../../../lib/transfer/mod.ts";
import { Admin } from "../../../mod.ts";
import { runWith } from "../../support/cli/fake.ts";
import { io } from "../../support/client/setup.ts";
import { openTransaction } from "../../support/open_transaction.ts";
import { ALL, at, directories, produce, startBroker, task } from "../../support/transfer/support.ts";

setDefaultTimeout(60_000);
const { newDirectory } = directories("positions");

async function start(topics: readonly string[] = []) {
  const broker = await startBroker({ topics });
  const [admin, cluster] = [await Admin.connect(at(broker)), openCluster(io, at(broker))];
  if (topics.length > 0) await produce(broker, "jobs", [..."abcde"]);
  return {
    broker,
    admin,
    cluster,
    /** Writes the result of a job, and commits the position after it. */
    async finish(job: number) {
      await produce(broker, "results", [`result ${job}`]);
      await admin.alterGroupOffsets("workers", [{ topic: "jobs", partition: 0, offset: job }]);
    },
    position: async () => (await admin.listGroupOffsets("workers"))[0]?.offset,
    async [Symbol.asyncDispose]() {
      for (const part of [admin, cluster, broker]) await part[Symbol.asyncDispose]();
    },
  };
}

test("a backup waits for the transaction that hides a result, but not for a later one", async () => {
  await using source = await start(["jobs", "results"]);
  await using target = await start();
  await using first = await openTransaction(source.broker, "results");
  await source.finish(1);
  const [directory, waiting] = [newDirectory(), Promise.withResolvers<void>()];
  const backup = createBackup(task(directory, ({ phase }) => phase.startsWith("waiting") && waiting.resolve()), source.cluster, ALL);
  await Promise.race([waiting.promise, backup]);
  await using _ = await openTransaction(source.broker, "results");
  await first.commit();
  expect(await backup).toMatchObject({ isComplete: true, recordCount: 7 });
  await restoreBackup(task(directory), target.cluster, ALL);
  expect(await target.position()).toBe(1);
});

test("the command says that a backup waits, also without a terminal", async () => {
  await using source = await start(["jobs", "results"]);
  await using open = await openTransaction(source.broker, "results");
  await source.finish(1);
  const note = Promise.withResolvers<string>();
  const env = { BARNABAS_BOOTSTRAP: source.broker.bootstrapServers };
  const backup = runWith({ isReal: true, env, onError: note.resolve }, "backup", newDirectory());
  expect(await note.promise).toStartWith("Waiting up to 15 minutes for open transactions");
  await open.commit();
  expect(await backup).toMatchObject({ code: 0 });
});

test("if a transaction outlasts the wait, the groups of a backup start at the beginning", async () => {
  await using source = await start(["jobs", "results"]);
  await using target = await start();
  await using _ = await openTransaction(source.broker, "results");
  await source.finish(1);
  const directory = newDirectory();
  const { isComplete, notes } = await createBackup(task(directory), source.cluster, { ...ALL, transactionWaitMs: 0 });
  expect([isComplete, notes[0]]).toEqual([false, expect.stringMatching(/start at the beginning.*: results-0$/)]);
  await restoreBackup(task(directory), target.cluster, ALL);
  expect(await target.position()).toBe(0);
});

test("the positions in a mirror follow their results, although some transaction is always open", async () => {
  await using source = await start(["jobs", "results"]);
  await using target = await start();
  const mirror = new Mirror(io, source.cluster, target.cluster, { topics: [], excluded: [], replicationFactor: null });
  const round = () => mirror.round(true, Infinity);
  await using first = await openTransaction(source.broker, "results");
  await source.finish(1);
  expect((await round()).notes).toEqual([expect.stringMatching(/groups wait .*: results-0$/)]);
  expect(await target.position()).toBeUndefined();
  await using _ = await openTransaction(source.broker, "results");
  await source.finish(2);
  await first.commit();
  while (await target.position() === undefined) await round();
  await round();
  expect(await target.position()).toBe(1);
  await source.admin.deleteTopics(["results"]);
  await round();
  expect(await target.position()).toBe(2);
});
