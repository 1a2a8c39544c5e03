/** `Admin` against fake clusters: stale metadata, and a slow lookup of the controller. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { openAdmin } from "../../../lib/client/mod.ts";
import { CreateTopics, errorCode, Metadata } from "../../../lib/protocol/mod.ts";
import { useSteadyClock } from "../../support/steady_clock.ts";
import { FakeCluster } from "./consumer/fake_cluster.ts";
import { ScriptedBroker } from "../../support/client/scripted_broker.ts";
import { io } from "../../support/client/setup.ts";

// A stall of the machine must not end a request's deadline.
let steadyClock: Disposable;
beforeAll(() => void (steadyClock = useSteadyClock()));
afterAll(() => steadyClock[Symbol.dispose]());

const [OLD_ID, NEW_ID] = ["ZWFybGllci10b3BpYy1pZA", "dGhpcy1vbmUtdG9waWNpZA"] as const;

/** The first metadata responses still contain a deleted topic with the same name. */
class StaleCluster extends FakeCluster {
  override async topics(names: readonly string[]) {
    const found = await super.topics(names);
    const topicId = this.topicRequests > 3 ? NEW_ID : OLD_ID;
    return new Map([...found].map(([name, view]) => [name, view instanceof Error ? view : { ...view, topicId }]));
  }
}

test("createTopics() waits until the metadata shows the new topic, not a deleted one with the same name", async () => {
  const cluster = new StaleCluster(1);
  cluster.on["CreateTopics"] = () => ({
    topics: [{ name: "t", topicId: NEW_ID, errorCode: 0, errorMessage: null, numPartitions: 1, replicationFactor: 1, configs: [] }],
  });
  await using admin = openAdmin(io, { bootstrapServers: "fake:1" }, cluster);
  const outcome = (await admin.createTopics([{ name: "t", partitions: 1, replicationFactor: 1 }])).get("t");
  expect(outcome).toMatchObject({ ok: true, value: { topicId: NEW_ID, partitions: [{ leader: 1 }] } });
  expect(cluster.topicRequests).toBe(4);
});

test("an error does not name the failed action twice", async () => {
  const cluster = new FakeCluster(1);
  const failure = { errorCode: errorCode("TOPIC_ALREADY_EXISTS"), errorMessage: 'Cannot create "t": it already exists' };
  cluster.on["CreateTopics"] = () => ({
    topics: [{ name: "t", topicId: OLD_ID, ...failure, numPartitions: -1, replicationFactor: -1, configs: [] }],
  });
  await using admin = openAdmin(io, { bootstrapServers: "fake:1" }, cluster);
  const outcome = (await admin.createTopics([{ name: "t", partitions: 1, replicationFactor: 1 }])).get("t");
  expect(outcome).toMatchObject({ ok: false, error: { message: 'Cannot create "t": it already exists (TOPIC_ALREADY_EXISTS)' } });
});

test("createTopics() gives the broker less time than remains after the lookup of the controller", async () => {
  let lookupMs = 0;
  const clock = { wall: () => io.clock.wall(), mono: () => io.clock.mono() + lookupMs };
  using broker = await ScriptedBroker.start((asked, broker) => {
    if (asked.api === Metadata) lookupMs = 4_000;
    if (asked.api !== CreateTopics) return undefined;
    const failure = { errorCode: errorCode("TOPIC_ALREADY_EXISTS"), errorMessage: null };
    return broker.reply(asked, {
      topics: [{ name: "t", topicId: OLD_ID, ...failure, numPartitions: -1, replicationFactor: -1, configs: [] }],
    });
  });
  await using admin = openAdmin({ ...io, clock }, { bootstrapServers: broker.address, requestTimeoutMs: 10_000 });
  await admin.createTopics([{ name: "t", partitions: 1, replicationFactor: 1 }]);
  expect(broker.of(CreateTopics)[0]!.request.timeoutMs).toBeLessThan(6_000);
});

test("describeGroups() finds groups of the consumer protocol, too", async () => {
  const cluster = new FakeCluster(1);
  cluster.featureLevel = () => Promise.resolve(1);
  const missing = {
    errorCode: errorCode("GROUP_ID_NOT_FOUND"),
    errorMessage: null,
    groupState: "Dead",
    protocolType: "",
    protocolData: "",
    members: [],
  };
  cluster.on["DescribeGroups"] = () => ({ groups: ["new", "missing"].map((groupId) => ({ ...missing, groupId })) });
  const assignment = { topicPartitions: [{ topicId: NEW_ID, topicName: "t", partitions: [0, 2] }] };
  const member = {
    ...{ memberId: "m", memberEpoch: 1, clientId: "c", clientHost: "/127.0.0.1", subscribedTopicNames: ["t"] },
    assignment,
    targetAssignment: assignment,
  };
  const epochs = { groupEpoch: 1, assignmentEpoch: 1 };
  cluster.on["ShareGroupDescribe"] = () => ({ groups: [] });
  cluster.on["ConsumerGroupDescribe"] = () => ({
    groups: [
      { errorCode: 0, ...epochs, groupId: "new", groupState: "Stable", assignorName: "uniform", members: [member] },
      { errorCode: missing.errorCode, ...epochs, groupId: "missing", groupState: "", assignorName: "", members: [] },
    ],
  });
  await using admin = openAdmin(io, { bootstrapServers: "fake:1" }, cluster);
  const found = await admin.describeGroups(["new", "missing"]);
  expect(found.get("new")).toMatchObject({
    ok: true,
    value: {
      state: "Stable",
      protocol: "uniform",
      members: [{ memberId: "m", assignment: [{ topic: "t", partition: 0 }, { topic: "t", partition: 2 }] }],
    },
  });
  expect(found.get("missing")).toMatchObject({ ok: false, error: { error: "GROUP_ID_NOT_FOUND" } });
});

test("describeGroups() does not report a group as missing if its coordinator moves between the two requests", async () => {
  const cluster = new FakeCluster(1);
  cluster.featureLevel = () => Promise.resolve(1);
  const common = { groupId: "g", errorMessage: null, members: [] };
  cluster.on["DescribeGroups"] = () => ({ groups: [{ ...common, errorCode: 0, groupState: "Dead", protocolType: "", protocolData: "" }] });
  const codes = [errorCode("NOT_COORDINATOR"), 0];
  cluster.on["ShareGroupDescribe"] = () => ({ groups: [] });
  cluster.on["ConsumerGroupDescribe"] = () => ({
    groups: [{ ...common, errorCode: codes.shift(), groupEpoch: 1, assignmentEpoch: 1, groupState: "Empty", assignorName: "uniform" }],
  });
  await using admin = openAdmin(io, { bootstrapServers: "fake:1" }, cluster);
  expect((await admin.describeGroups(["g"])).get("g")).toMatchObject({ ok: true, value: { state: "Empty" } });
});

test("deleteTopics() looks up the controller again after NOT_CONTROLLER for a topic", async () => {
  const cluster = new FakeCluster(1);
  const codes = [errorCode("NOT_CONTROLLER"), errorCode("INVALID_REQUEST")];
  cluster.forgetNodes = () => void codes.fill(0);
  cluster.on["DeleteTopics"] = () => ({ responses: [{ name: "t", topicId: OLD_ID, errorCode: codes.shift(), errorMessage: null }] });
  await using admin = openAdmin(io, { bootstrapServers: "fake:1" }, cluster);
  expect((await admin.deleteTopics(["t"])).get("t")).toMatchObject({ ok: true });
});

test("describeGroups() reports a missing group if the broker has the consumer protocol disabled", async () => {
  const cluster = new FakeCluster(1);
  cluster.featureLevel = () => Promise.resolve(1);
  const common = { groupId: "g", errorMessage: null, members: [] };
  cluster.on["DescribeGroups"] = () => ({ groups: [{ ...common, errorCode: 0, groupState: "Dead", protocolType: "", protocolData: "" }] });
  cluster.on["ShareGroupDescribe"] = () => ({ groups: [] });
  cluster.on["ConsumerGroupDescribe"] = () => ({
    groups: [{
      ...common,
      errorCode: errorCode("UNSUPPORTED_VERSION"),
      groupEpoch: 0,
      assignmentEpoch: 0,
      groupState: "",
      assignorName: "",
    }],
  });
  await using admin = openAdmin(io, { bootstrapServers: "fake:1" }, cluster);
  expect((await admin.describeGroups(["g"])).get("g")).toMatchObject({ ok: false, error: { error: "GROUP_ID_NOT_FOUND" } });
});
