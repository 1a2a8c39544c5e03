/** Tests the retries of requests with several items. */
import { expect, test } from "bun:test";
import { eachOutcome, failedWith } from "../../../lib/client/admin/outcomes.ts";
import { failureOf, inTime, KafkaError } from "../../../lib/client/errors.ts";
import { type AdminApi, type Cluster, openAdmin } from "../../../lib/client/mod.ts";
import { createMemoryIo } from "../../../lib/io/memory/mod.ts";
import { errorCode } from "../../../lib/protocol/mod.ts";
import { FakeCluster } from "./consumer/fake_cluster.ts";
import { io } from "../../support/client/setup.ts";

test("eachOutcome() keeps the error of an item if the deadline interrupts the lookup for its retry", async () => {
  const { deadlines } = createMemoryIo({ onFatal: () => {} });
  const deadline = deadlines.in("test", 1);
  const twice: Cluster["retry"] = (_, attempt) => attempt().catch(attempt);
  let tries = 0;
  const outcomes = await eachOutcome({ retry: twice } as Cluster, deadline, ["a"], async () => {
    if (++tries > 1) await inTime(deadlines, deadline, "get metadata", new Promise(() => {}));
    return [failedWith(failureOf("LEADER_NOT_AVAILABLE", "find an offset"))];
  });
  expect(outcomes).toMatchObject([{ error: { error: "LEADER_NOT_AVAILABLE" } }]);
});

const T0 = { topic: "t", partition: 0 };
const errorOf = (outcome: unknown) => (outcome as { readonly error: unknown }).error;

const CHANGES: Record<string, (admin: AdminApi) => Promise<unknown>> = {
  CreateTopics: async (admin) => errorOf((await admin.createTopics([{ name: "t" }])).get("t")),
  DeleteTopics: async (admin) => errorOf((await admin.deleteTopics(["t"])).get("t")),
  CreatePartitions: async (admin) => errorOf((await admin.createPartitions({ t: 2 })).get("t")),
  DeleteRecords: async (admin) => errorOf((await admin.deleteRecords([{ ...T0, offset: 1 }]))[0]),
  OffsetDelete: async (admin) => errorOf((await admin.deleteGroupOffsets("g", [T0]))[0]),
  ElectLeaders: (admin) => admin.electLeaders([T0]).catch((error) => error),
  LeaveGroup: (admin) => admin.removeGroupMembers("g", [{ memberId: "m" }]).catch((error) => error),
};

for (const [api, change] of Object.entries(CHANGES)) {
  test(`the outcome of ${api} is unknown only if an attempt got no response`, async () => {
    for (const isOutcomeUnknown of [true, false]) {
      const cluster = new FakeCluster(1);
      cluster.retry = (_, attempt) => attempt().catch((error) => error.retriable ? attempt() : Promise.reject(error));
      const errors = [new KafkaError("NETWORK_EXCEPTION", "The first attempt failed", { isOutcomeUnknown })];
      cluster.on[api] = () => Promise.reject(errors.shift() ?? new KafkaError("NETWORK_EXCEPTION", "Cannot connect"));
      await using admin = openAdmin(io, { bootstrapServers: "fake:1" }, cluster);
      expect(await change(admin)).toMatchObject({ message: "Cannot connect", isOutcomeUnknown });
    }
  });
}

test("the outcome of an item is unknown if the broker reports REQUEST_TIMED_OUT", async () => {
  const cluster = new FakeCluster(1);
  cluster.on["CreatePartitions"] = () => ({ results: [{ name: "t", errorCode: errorCode("REQUEST_TIMED_OUT"), errorMessage: null }] });
  await using admin = openAdmin(io, { bootstrapServers: "fake:1" }, cluster);
  expect(await CHANGES["CreatePartitions"]!(admin)).toMatchObject({ error: "REQUEST_TIMED_OUT", isOutcomeUnknown: true });
});

test("an unclean election of all partitions is repeated only if the first attempt had no effect", async () => {
  for (const isOutcomeUnknown of [true, false]) {
    const cluster = new FakeCluster(1);
    cluster.retry = (_, attempt) => attempt().catch((error) => error.retriable ? attempt() : Promise.reject(error));
    const errors = [new KafkaError("NETWORK_EXCEPTION", "The first attempt failed", { isOutcomeUnknown })];
    cluster.on["ElectLeaders"] = () => errors.length > 0 ? Promise.reject(errors.shift()) : { errorCode: 0, replicaElectionResults: [] };
    await using admin = openAdmin(io, { bootstrapServers: "fake:1" }, cluster);
    const result = await admin.electLeaders(null, { isUnclean: true }).catch((error) => error);
    expect(result).toMatchObject(isOutcomeUnknown ? { error: "NETWORK_EXCEPTION", isOutcomeUnknown } : []);
  }
});
