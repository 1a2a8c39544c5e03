/** A node of a cluster whose disk does not respond. */
import { expect, spyOn, test } from "bun:test";
import { Admin, Producer } from "../../../lib/connect.ts";
import { type Controller, NodeController } from "../../../lib/controller/mod.ts";
import { DeadlineExceeded } from "../../../lib/io/mod.ts";
import type { Input } from "../../../lib/raft/mod.ts";
import { TestCluster } from "../../support/cluster.ts";

/**
 * An earlier system stopped completely for hours in this situation: the consensus group waited for the disk of its leader, and all other nodes waited for
 * the consensus group.
 */
test("one stalled disk does not stop the cluster", async () => {
  await using cluster = await TestCluster.start();
  const { controllerId } = cluster;
  const bootstrapServers = cluster.bootstrapServers;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", partitions: 3, replicationFactor: 3 }]);
  await using producer = await Producer.connect({ bootstrapServers });
  const send = (value: string) => Promise.all([0, 1, 2].map((partition) => producer.send({ topic: "orders", partition, value })));
  await send("before");

  const resume = cluster.stallDisk(controllerId);
  await send("without the disk of the controller");
  await admin.createTopics([{ name: "created-meanwhile", partitions: 3, replicationFactor: 3 }]);
  expect(cluster.controllerId).not.toBe(controllerId);

  resume();
  await cluster.until(({ topics }) => topics.get("orders")!.partitions.every(({ isr }) => isr.length === 3));
  await send("after");
});

test("a node whose disk stalls while it is being unfenced is fenced again", async () => {
  await using cluster = await TestCluster.start({ settings: { "wal.sync.exit.ms": "600000" } });
  const { controller, services: { io } } = cluster.node(cluster.controllerId);
  const { id, brokerEpoch } = [...controller.image.brokers.values()].find((broker) => broker.id !== cluster.controllerId)!;
  const untilFenced = ({ controller }: { controller: Controller }, fenced: boolean) =>
    new Promise<void>((resolve) => controller.onApplied((_, { brokers }) => brokers.get(id)!.fenced === fenced && resolve()));
  const unfenced = untilFenced({ controller }, true).then(() => untilFenced({ controller }, false));
  // The node learns that it is fenced and asks to return. It cannot store the controller's answer, but still replies to heartbeats.
  const stalled = untilFenced(cluster.node(id), true).then(() => cluster.stallDisk(id));
  await controller.fenceBrokers([{ id, brokerEpoch }], io.deadlines.in("test", 10_000));
  await Promise.all([stalled, unfenced]);
  await untilFenced({ controller }, true);
});

test("a node that wins an election after its disk has stalled resigns", async () => {
  await using cluster = await TestCluster.start({ settings: { "wal.sync.stall.ms": "200", "wal.sync.exit.ms": "600000" } });
  const { bootstrapServers, controllerId } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", partitions: 3, replicationFactor: 3 }]);
  await using producer = await Producer.connect({ bootstrapServers });
  const send = (value: string) => Promise.all([0, 1, 2].map((partition) => producer.send({ topic: "orders", partition, value })));
  await send("before");

  // The votes are late, because the voters' disks are slow. Meanwhile the disk of the candidate stalls.
  const { controller, services: { io } } = cluster.node(controllerId);
  const resumes = new Map([[controllerId, cluster.stallDisk(controllerId)]]);
  const candidate = Promise.withResolvers<number>();
  for (const id of cluster.ids) {
    beforeRaftStep(cluster, id, (input) => {
      if (input.kind !== "message" || input.message.kind !== "vote") return;
      for (const node of [id, input.message.from]) if (!resumes.has(node)) resumes.set(node, cluster.stallDisk(node));
      candidate.resolve(input.message.from);
    });
  }
  controller.resign();
  const stalledId = await candidate.promise;
  const sent = send("meanwhile");
  const { storage } = cluster.node(stalledId).services;
  await new Promise<void>((resolve) => storage.onHealth(({ state }) => state === "stalled" && resolve()));
  for (const [id, resume] of resumes) if (id !== stalledId) resume();

  await sent;
  await controller.changeConfigs([], false, io.deadlines.in("test", 5_000));
  expect(controller.core.leader).not.toBe(stalledId);
});

test("a node whose disk stalls while it registers is fenced", async () => {
  await using cluster = await TestCluster.start({ settings: { "wal.sync.stall.ms": "200", "wal.sync.exit.ms": "600000" } });
  const { controllerId } = cluster;
  const { id, brokerEpoch } = [...cluster.node(controllerId).controller.image.brokers.values()].find(({ id }) => id !== controllerId)!;
  await cluster.stop(id);
  // The next proposal is the registration. The node cannot store it, but still replies to heartbeats.
  let resume: (() => void) | undefined;
  beforeRaftStep(cluster, controllerId, ({ kind }) => {
    if (kind === "propose") resume ??= cluster.stallDisk(id);
  });
  const started = cluster.start(id);
  await cluster.until(({ brokers }) => brokers.get(id)!.brokerEpoch > brokerEpoch && brokers.get(id)!.fenced);

  resume!();
  await started;
  await cluster.until(({ brokers }) => !brokers.get(id)!.fenced);
});

test("a node whose disk stalls when it wins an election during its start resigns", async () => {
  await using cluster = await TestCluster.start({ settings: { "wal.sync.stall.ms": "200", "wal.sync.exit.ms": "600000" } });
  for (const id of cluster.ids) cluster.kill(id);
  // The first leader cannot store its first entry, so it applies nothing and never completes the start of its controller.
  const stalled = Promise.withResolvers<number>();
  let resume: (() => void) | undefined;
  const { roleChanged } = NodeController.prototype;
  using _spy = spyOn(NodeController.prototype, "roleChanged").mockImplementation(function (this: NodeController) {
    if (this.core.role === "leader") {
      resume ??= cluster.stallDisk(this.core.id);
      stalled.resolve(this.core.id);
    }
    roleChanged.call(this);
  });
  const starts = new Map(cluster.ids.map((id) => [id, cluster.start(id)]));
  const stalledId = await stalled.promise;
  await Promise.all(cluster.ids.filter((id) => id !== stalledId).map((id) => starts.get(id)));
  expect(cluster.controllerId).not.toBe(stalledId);

  resume!();
  await starts.get(stalledId);
});

test("when all disks stall together, the nodes keep their roles and serve consumers, and continue when the disks return", async () => {
  await using cluster = await TestCluster.start({ settings: { "wal.sync.stall.ms": "200", "wal.sync.exit.ms": "400" } });
  const { bootstrapServers } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", partitions: 3, replicationFactor: 3 }]);
  await using producer = await Producer.connect({ bootstrapServers });
  const send = (value: string) => Promise.all([0, 1, 2].map((partition) => producer.send({ topic: "orders", partition, value })));
  await send("before");
  const { controller, services: { io, storage } } = cluster.node(1);
  const roles = () => [controller.quorum().leader, controller.quorum().term, controller.image.topics.get("orders")!.partitions];
  const before = roles();

  const resumes = cluster.ids.map((id) => cluster.stallDisk(id));
  const sent = send("meanwhile");
  // An operation with a much later deadline than that of the WAL shows that the latter has passed.
  await expect(io.deadlines.guard(io.deadlines.in("test", 1_500), "the producer", sent)).rejects.toThrow(DeadlineExceeded);
  expect([storage.health.state, cluster.failures]).toEqual(["stalled", []]);
  const ends = await admin.listOffsets([0, 1, 2].map((partition) => ({ topic: "orders", partition, position: "latest" })));
  expect(ends).toMatchObject([{ value: 1 }, { value: 1 }, { value: 1 }]);

  for (const resume of resumes) resume();
  await sent;
  expect(roles()).toEqual(before);
});

test("a node whose disk stays stalled after the others have returned is replaced, and exits", async () => {
  const cluster = await TestCluster.start({ settings: { "wal.sync.stall.ms": "200", "wal.sync.exit.ms": "1000" } });
  const { bootstrapServers } = cluster;
  await using admin = await Admin.connect({ bootstrapServers });
  await admin.createTopics([{ name: "orders", assignments: new Map([[0, [1, 2, 3]]]) }]);
  await using producer = await Producer.connect({ bootstrapServers });
  await producer.send({ topic: "orders", value: "before" });
  const failure = cluster.nextFailure();
  const [, ...resumes] = cluster.ids.map((id) => cluster.stallDisk(id));
  const sent = producer.send({ topic: "orders", value: "meanwhile" });
  await new Promise<void>((resolve) => cluster.node(1).services.storage.onHealth(({ state }) => state === "stalled" && resolve()));
  for (const resume of resumes) resume();
  await sent;
  expect(await failure).toStartWith("Node 1: Cannot commit");
  await producer.close();
  await expect(cluster[Symbol.asyncDispose]()).rejects.toThrow("Node 1: ");
});

/** Calls `watch` with each input of a node's Raft core, before the core handles it. */
function beforeRaftStep(cluster: TestCluster, id: number, watch: (input: Input) => void): void {
  const { core } = cluster.node(id).controller;
  const step = core.step.bind(core);
  spyOn(core, "step").mockImplementation((input) => {
    watch(input);
    return step(input);
  });
}
