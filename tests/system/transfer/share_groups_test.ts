/** Backups, restores and mirrors of share groups, between real nodes in this process. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { readFileSync } from "node:fs";
import { openCluster } from "../../../lib/client/mod.ts";
import { STANDARD_AUTHORIZER } from "../../../lib/config/mod.ts";
import { errorName, ExportSharePositions, ImportSharePositions, ShareFetch, type Uuid } from "../../../lib/protocol/mod.ts";
import { decodeWindow, encodeWindow, mergedWindow, type RecordRange, type StoredWindow, windowAt } from "../../../lib/state/share/mod.ts";
import { createBackup, Mirror, restoreBackup } from "../../../lib/transfer/mod.ts";
import { Admin, type ClientOptions, ShareConsumer } from "../../../mod.ts";
import { io } from "../../support/client/setup.ts";
import { TestCluster } from "../../support/cluster.ts";
import { openTransaction } from "../../support/open_transaction.ts";
import { ALL, at, cli, directories, produce, SMALL, startBroker, task } from "../../support/transfer/support.ts";

setDefaultTimeout(60_000);
const { newDirectory } = directories("share-copies");

const GROUP = { type: "group", name: "g" } as const;
const SETTINGS = {
  "errors.deadletterqueue.topic.name": "dlq.jobs",
  "share.retry.backoff.ms": "3600000",
  "share.isolation.level": "read_committed",
};
const range = (first: number, last: number, deliveries = 0, state: RecordRange["state"] = "available"): RecordRange => (
  { first, last, state, deliveries, owner: "", until: 0 }
);
const windowOf = (endOffset: number, ...ranges: RecordRange[]): StoredWindow => ({ ...windowAt(endOffset), ranges });

async function sideOf<Server extends ClientOptions & AsyncDisposable>(server: Server, more: Partial<ClientOptions> = {}) {
  const options = { ...at(server), ...more };
  const [admin, cluster] = [await Admin.connect(options), openCluster(io, options)];
  const deadline = io.deadlines.in("test", 60_000);
  const coordinator = () => cluster.retry(deadline, () => cluster.coordinator("group", "g", deadline));
  return {
    options,
    admin,
    cluster,
    /** Describes each position as its unfinished ranges and its end. */
    async positions() {
      await admin.listShareGroupOffsets("g");
      const { positions } = await cluster.call(await coordinator(), ExportSharePositions, { groupId: "g" }, { deadline });
      return Object.fromEntries(positions.map(({ topic, partition, window }) => {
        const { ranges, endOffset } = decodeWindow(window);
        return [
          `${topic}-${partition}`,
          [...ranges.map((one) => `${one.first}-${one.last} ${one.state} ${one.deliveries}`), endOffset].join(", "),
        ];
      }));
    },
    async put(window: StoredWindow | Uint8Array, topic = "jobs") {
      await admin.listShareGroupOffsets("g");
      const positions = [{ topic, partition: 0, window: window instanceof Uint8Array ? window : encodeWindow(window) }];
      const reply = await cluster.call(await coordinator(), ImportSharePositions, { groupId: "g", positions }, { deadline });
      return reply.errorCode === 0 ? reply.isChanged : errorName(reply.errorCode);
    },
    async settings() {
      const [row] = await admin.describeConfigs([GROUP]);
      return row!.ok && Object.fromEntries(row!.value.filter(({ source }) => source === "group").map(({ name, value }) => [name, value]));
    },
    async [Symbol.asyncDispose]() {
      for (const part of [admin, cluster, server]) await part[Symbol.asyncDispose]();
    },
  };
}
type Side = Awaited<ReturnType<typeof sideOf>>;
const start = async () => sideOf(await startBroker());

/** Starts a source with five jobs, which the group has not reached. */
async function startSource(partitions = 1): Promise<Side> {
  const source = await start();
  const configs = { "errors.deadletterqueue.group.enable": "true" };
  await source.admin.createTopics([{ name: "jobs", partitions }, { name: "dlq.jobs", partitions: 1, configs }]);
  const changes = Object.entries(SETTINGS).map(([name, value]) => ({ name, value, operation: "set" as const }));
  await source.admin.alterConfigs([{ resource: GROUP, changes }]);
  await source.admin.alterShareGroupOffsets("g", [{ topic: "jobs", partition: 0, offset: 0 }]);
  await produce(source.options, "jobs", [..."abcde"]);
  return source;
}

async function receive({ options }: Side, count: number) {
  const consumer = await ShareConsumer.connect({ ...options, groupId: "g" });
  consumer.subscribe(["jobs"]);
  const records = [];
  while (records.length < count) records.push(...await consumer.poll(10_000, { maxRecords: count - records.length }));
  return { consumer, records, [Symbol.asyncDispose]: () => consumer.close() };
}

function mirrorOf(source: Side, target: Side) {
  const mirror = new Mirror(io, source.cluster, target.cluster, { topics: [], excluded: [], replicationFactor: null });
  return () => mirror.round(true, Infinity);
}
const formatOf = (directory: string, number: number) => JSON.parse(readFileSync(`${directory}/backup-${number}.json`, "utf8")).format;

test("mergedWindow() finishes the records that either window has finished, and no others", () => {
  const stateAt = ({ ranges, endOffset }: StoredWindow, offset: number) =>
    offset >= endOffset ? -1 : ranges.find(({ first, last }) => first <= offset && offset <= last)?.deliveries ?? Infinity;
  const windows = [0, 1, 2, 3].flatMap((end) =>
    Array.from({ length: 3 ** end }, (_, code) => {
      const digits = Array.from({ length: end }, (_, offset) => range(offset, offset, Math.floor(code / 3 ** offset) % 3));
      return windowOf(end, ...digits.filter(({ deliveries }) => deliveries < 2));
    })
  ).concat(windowOf(4, range(0, 2, 1)), windowOf(4, range(1, 3)));
  const offsets = [0, 1, 2, 3, 4];
  for (const own of windows) {
    for (const other of windows) {
      const merged = mergedWindow(own, other);
      const stored = decodeWindow(encodeWindow(merged));
      expect(offsets.map((at) => stateAt(stored, at))).toEqual(offsets.map((at) => Math.max(stateAt(own, at), stateAt(other, at))));
      expect(merged === own).toBe(offsets.every((at) => stateAt(own, at) >= stateAt(other, at)));
    }
  }
});

test("a restore brings back only the unfinished jobs of a backup that was taken while a worker ran", async () => {
  await using source = await startSource(2);
  await using worker = await receive(source, 4);
  // The second job is still held.
  for (const [at, type] of [[0, "release"], [2, "accept"], [3, "accept"]] as const) {
    await worker.consumer.acknowledge(worker.records[at]!, type);
  }
  const directory = newDirectory();
  await createBackup(task(directory), source.cluster, ALL);
  expect(await cli(source.options, "backup", directory, "--verify")).toMatchObject({ code: 0, out: expect.stringContaining("1 group") });
  expect(formatOf(directory, 1)).toBe(3);

  await using cluster = await TestCluster.start({ settings: SMALL });
  await using target = await sideOf({ bootstrapServers: cluster.bootstrapServers, async [Symbol.asyncDispose]() {} });
  expect(await restoreBackup(task(directory), target.cluster, ALL)).toMatchObject({ isComplete: true });
  expect(await target.positions()).toEqual({ "jobs-0": "0-0 delayed 1, 1-1 available 0, 4", "jobs-1": "0" });
  await using successor = await receive(target, 2);
  expect(successor.records.map(({ offset }) => offset)).toEqual([1, 4]);
  await expect(restoreBackup(task(directory), target.cluster, ALL)).rejects.toThrow("groups with members");
});

test("backups and restores of single topics have the settings of their share groups, and keep later progress", async () => {
  await using source = await startSource();
  const directory = newDirectory();
  await createBackup(task(directory), source.cluster, ALL);
  await source.put(windowOf(3, range(0, 0), range(1, 1, 1, "delayed")));
  const { notes } = await createBackup(task(directory), source.cluster, { ...ALL, topics: ["jobs"] });
  expect(notes).toContainEqual(expect.stringMatching(/without their dead jobs.*: dlq.jobs$/));
  await createBackup(task(directory), source.cluster, { ...ALL, topics: ["dlq.jobs"], keep: 3 });
  expect([formatOf(directory, 2), formatOf(directory, 3)]).toEqual([3, 2]);
  await using target = await start();
  await restoreBackup(task(directory), target.cluster, { ...ALL, topics: ["jobs"] });
  expect(await target.settings()).toEqual(SETTINGS);
  await target.put(windowAt(1));
  expect((await restoreBackup(task(directory), target.cluster, ALL)).notes).toContainEqual(
    expect.stringMatching(/further in the target.*: g$/),
  );
  expect(await target.positions()).toEqual({ "jobs-0": "1-1 delayed 1, 3" });
});

test.each(["jobs", "dlq.jobs"])(
  "with an open transaction in %s, no copy finishes a job whose record or dead letter it lacks",
  async (topic) => {
    await using source = await startSource();
    await produce(source.options, "dlq.jobs", ["x"]);
    await using restored = await start();
    await using mirrored = await start();
    const round = mirrorOf(source, mirrored);
    await using open = await openTransaction(source.options, topic);
    await source.put(windowAt(5));
    await source.put(windowAt(1), "dlq.jobs");
    const directory = newDirectory();
    await createBackup(task(directory), source.cluster, { ...ALL, transactionWaitMs: 0 });
    await restoreBackup(task(directory), restored.cluster, ALL);
    await round();
    expect([await restored.positions(), await mirrored.positions()]).toEqual([{ "jobs-0": "0", "dlq.jobs-0": "0" }, {}]);
    await open.commit();
    while (!(await round()).isCaughtUp);
    expect(await mirrored.positions()).toEqual({ "jobs-0": "5", "dlq.jobs-0": "1" });
  },
);

test("mirror follows a share group, writes nothing while it rests, and leaves a group with members alone", async () => {
  await using source = await startSource();
  await using target = await start();
  const round = mirrorOf(source, target);
  // Without its dead-letter topic, the source keeps the rejected job.
  await source.admin.deleteTopics(["dlq.jobs"]);
  await source.put(windowOf(2, range(0, 0, 1, "rejected")));
  expect(await round()).toMatchObject({ problems: [], hasBlockedGroups: false });
  expect([await target.positions(), await target.settings()]).toEqual([{ "jobs-0": "0-0 available 1, 2" }, SETTINGS]);
  const written = () => target.admin.listOffsets([{ topic: "__consumer_offsets", partition: 0, position: "latest" }]);
  const before = await written();
  await round();
  expect(await written()).toEqual(before);
  {
    await using worker = await receive(target, 3);
    await worker.consumer.acknowledge(worker.records[2]!);
    expect(await round()).toMatchObject({ problems: [], hasBlockedGroups: false });
    await source.put(windowAt(3));
    expect(await round()).toMatchObject({ problems: [], hasBlockedGroups: true });
  }
  expect(await round()).toMatchObject({
    hasBlockedGroups: false,
    notes: ["dlq.jobs", "further in the target"].map((text) => expect.stringContaining(text)),
  });
  expect(await target.positions()).toEqual({ "jobs-0": "4" });
});

test("mirror copies start offsets from a source that cannot export windows", async () => {
  await using source = await startSource();
  await using target = await start();
  await source.put(windowOf(4, range(2, 2)));
  const versionOf = source.cluster.versionOf.bind(source.cluster);
  source.cluster.versionOf = (node, api, deadline) =>
    api.key === ExportSharePositions.key ? Promise.resolve(null) : versionOf(node, api, deadline);
  await mirrorOf(source, target)();
  expect(await target.positions()).toEqual({ "jobs-0": "2" });
});

test("ImportSharePositions refuses invalid windows, and changes to a group whose records are held without a membership", async () => {
  await using side = await startSource();
  const invalid = [new Uint8Array(), Uint8Array.of(2, 1, 9), windowOf(200_001, range(0, 200_000)), new Uint8Array(4_800_001)];
  for (const window of invalid) expect(await side.put(window)).toBe("INVALID_REQUEST");
  const { topicId } = (await side.admin.listTopics()).find(({ name }) => name === "jobs")!;
  expect(await side.put(windowAt(1), "missing")).toBe("UNKNOWN_TOPIC_OR_PARTITION");
  expect([await side.put(windowAt(1)), await side.put(windowAt(1))]).toEqual([true, false]);
  const topics = [{ topicId: topicId as Uuid, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }];
  const fetch = { groupId: "g", memberId: "m", shareSessionEpoch: 0, maxWaitMs: 10_000, minBytes: 1, maxRecords: 1, batchSize: 1, topics };
  const deadline = io.deadlines.in("test", 30_000);
  await side.cluster.call("any", ShareFetch, { ...fetch, forgottenTopicsData: [] }, { deadline });
  expect([await side.put(windowAt(1)), await side.put(windowAt(2))]).toEqual([false, "NON_EMPTY_GROUP"]);
});

test("ExportSharePositions leaves out the offsets that the leader's log does not have", async () => {
  await using side = await startSource();
  await side.put(windowOf(9, range(3, 7)));
  expect(await side.positions()).toEqual({ "jobs-0": "3-4 available 0, 5" });
});

test("the positions of a share group need permissions on the group, its topics and, for an import, the cluster", async () => {
  const users = { admin: "admin-secret", alice: "alice-secret" };
  const broker = await startBroker({
    users,
    topics: ["jobs"],
    settings: { "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:admin" },
  });
  const login = (username: keyof typeof users) => ({ sasl: { mechanism: "PLAIN", username, password: users[username] } } as const);
  await using root = await sideOf(broker, login("admin"));
  await using alice = openCluster(io, { ...at(broker), ...login("alice") });
  await root.put(windowAt(0));
  const options = { deadline: io.deadlines.in("test", 30_000) };
  const positions = [{ topic: "jobs", partition: 0, window: encodeWindow(windowAt(0)) }];
  const seen = [];
  for (
    const [resourceType, resourceName, operation] of [["cluster", "kafka-cluster", "alter"], ["group", "g", "read"], [
      "topic",
      "jobs",
      "read",
    ], []] as const
  ) {
    const exported = await alice.call("any", ExportSharePositions, { groupId: "g" }, options);
    const imported = await alice.call("any", ImportSharePositions, { groupId: "g", positions }, options);
    seen.push(`${errorName(exported.errorCode)} ${exported.positions.length} ${errorName(imported.errorCode)}`);
    if (resourceType !== undefined) await root.admin.createAcls([{ principal: "User:alice", resourceType, resourceName, operation }]);
  }
  expect(seen).toEqual([
    "GROUP_AUTHORIZATION_FAILED 0 CLUSTER_AUTHORIZATION_FAILED",
    "GROUP_AUTHORIZATION_FAILED 0 GROUP_AUTHORIZATION_FAILED",
    "NONE 0 TOPIC_AUTHORIZATION_FAILED",
    "NONE 1 NONE",
  ]);
});
