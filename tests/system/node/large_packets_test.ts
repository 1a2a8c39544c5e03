/** A network that loses large packets, while heartbeats pass (decision 93). The clusters run on simulated time. */
import { expect, test } from "bun:test";
import { unpooled } from "../../../lib/io/mod.ts";
import { encodeBatch } from "../../../lib/protocol/records/mod.ts";
import { ALWAYS, networkOptionsOf } from "../../../lib/sim/broker/knobs.ts";
import { nodeName } from "../../../lib/sim/broker/names.ts";
import { Nodes } from "../../../lib/sim/broker/nodes.ts";
import { Network } from "../../../lib/sim/net/network.ts";
import type { Plan } from "../../../lib/sim/plan.ts";
import { World } from "../../../lib/sim/world.ts";
import { createMissing } from "../../../lib/node/start.ts";

const IDS = [1, 2, 3];
const LATER = { op: "test", at: Infinity };

/** Starts a cluster in which each node leads a third of the partitions. */
function start(partitions: number) {
  const knobs = { ...ALWAYS, "net.lossShare": 0 };
  const plan: Plan = { suite: "cluster", seed: 1, horizonMs: Infinity, nodes: 3, knobs, workloads: [], faults: [] };
  const world = new World(plan.seed);
  const network = new Network(world, networkOptionsOf(knobs));
  const nodes = new Nodes(world, network, plan, { hasAdminApi: false, onStarted() {} });
  nodes.start();
  world.run(60_000, () => nodes.areServing);
  void createMissing(nodes.running[0]!.controller, [{ name: "orders", partitions, configs: new Map() }], LATER);
  world.run(world.now + 2_000);
  const led = () => nodes.running.flatMap(({ services }) => [...services.partitions.all()].filter(({ isLeader }) => isLeader));
  const states = () =>
    nodes.running.map(({ controller }) => controller.image).reduce((a, b) => b.index > a.index ? b : a).topics.get("orders")!.partitions;
  const committed = () => new Map(led().map(({ partition, highWatermark }) => [partition, highWatermark]));
  /** Appends a large record to each partition once a second. */
  const write = (seconds: number, acks: 1 | -1 = -1): void => {
    for (let left = seconds; left > 0; left--) {
      const records = [{ timestamp: nodes.running[0]!.services.io.clock.wall(), key: null, value: new Uint8Array(2_000) }];
      for (const partition of led()) partition.append(encodeBatch({ records }), unpooled, { internal: false, acks });
      world.run(world.now + 1_000);
    }
    expect(world.violation).toBeNull();
  };
  return {
    controllerId: nodes.running[0]!.controller.core.leader as number,
    states,
    write,
    heal: () => network.heal(),
    drop(senders: readonly number[], receivers: readonly number[]): void {
      for (const from of senders.map(nodeName)) {
        for (const to of receivers.map(nodeName)) if (to !== from) network.apply({ kind: "dropLarge", at: 0, from, to, forMs: 1e9 });
      }
    },
    /** Returns the number of partitions that commit new records. */
    countWritable(): number {
      const before = committed();
      write(1);
      return [...committed()].filter(([partition, end]) => end > (before.get(partition) ?? Infinity)).length;
    },
  };
}

test.each([true, false])("a leader that loses large packets hands over until its network works (controller: %p)", (isController) => {
  const { controllerId, states, write, drop, heal, countWritable } = start(60);
  const id = IDS.find((id) => (id === controllerId) === isController)!;
  write(1);
  drop([id], IDS);
  write(10);
  expect(countWritable()).toBe(60);
  const leaders = () => states().map(({ leader, leaderEpoch }) => [leader, leaderEpoch]);
  const before = leaders();
  write(15);
  expect(leaders()).toEqual(before);
  expect(states().filter(({ leader, isr }) => leader === id || isr.length < 3)).toEqual([]);
  heal();
  write(20);
  expect(states().filter(({ leader }) => leader === id)).toHaveLength(20);
}, 60_000);

test("a leader keeps its partition if only one follower gets no large packets", () => {
  const { states, write, drop, countWritable } = start(1);
  const { leader, leaderEpoch } = states()[0]!;
  drop(IDS, [leader % 3 + 1]);
  write(20);
  expect([states()[0]!.leaderEpoch, countWritable()]).toEqual([leaderEpoch, 1]);
});

test("the leader changes less and less often if no link passes large packets", () => {
  const { states, write, drop, heal, countWritable } = start(1);
  drop(IDS, IDS);
  write(120);
  const { leaderEpoch } = states()[0]!;
  write(60);
  expect(states()[0]!.leaderEpoch - leaderEpoch).toBeLessThanOrEqual(2);
  heal();
  write(10);
  expect(countWritable()).toBe(1);
}, 60_000);

test("a leader keeps its partition if only it has records that it has acknowledged with acks=1", () => {
  const { states, write, drop } = start(1);
  const { leader, leaderEpoch } = states()[0]!;
  drop([leader], IDS);
  write(20, 1);
  expect(states()[0]).toMatchObject({ leaderEpoch, isr: [leader] });
});

test("a partition gets a lasting leader if both followers get no large packets", () => {
  const { states, write, drop, countWritable } = start(1);
  drop(IDS, IDS.filter((id) => id !== states()[0]!.leader));
  write(15);
  const { leaderEpoch } = states()[0]!;
  write(30);
  expect([states()[0]!.leaderEpoch, countWritable()]).toEqual([leaderEpoch, 1]);
});
