/** A single node with many partitions opens most of them after its start. This test crashes it before and after it has done so. */
import { expect, test } from "bun:test";
import { NodeSettings } from "../../../lib/config/mod.ts";
import { unpooled } from "../../../lib/io/mod.ts";
import { type RunningNode, startNode } from "../../../lib/node/mod.ts";
import type { ReplicaSet } from "../../../lib/replication/replica_set.ts";
import { Machine, Network, PageCacheDisk, World } from "../../../lib/sim/mod.ts";
import { batch } from "../../support/storage/setup.ts";

/** The start opens only the first topic. */
const TOPICS = [1_000, 1, 1].map((partitions, at) => ({ name: `topic${at}`, partitions, configs: new Map() }));
const SETTINGS = new Map([["listeners", "node1:9092"], ["admin.listener", "none"]]);

function start(world: World, machine: Machine): RunningNode {
  let node: RunningNode | null = null;
  const options = { io: machine.start(), config: new NodeSettings(SETTINGS), directory: "data", inMemory: false, topics: TOPICS };
  startNode({ ...options, tuning: { storage: { walFileBytes: 256 << 10 } } }).then((started) => node = started);
  world.run(world.now + 60_000, () => node !== null);
  expect([world.violation, node === null]).toEqual([null, false]);
  return node!;
}

test.each(["power", "process"] as const)("partitions that are opened late keep their acknowledged records in a crash (%s)", (kind) => {
  const world = new World(1);
  const machine = new Machine(world, "node1", new PageCacheDisk(world, "node1"), new Network(world));
  const acknowledged = new Map([["topic1", 0], ["topic2", 0]]);
  // In some rounds, `topic2` is never opened.
  const rounds = [["both", 0], ["one", 0], ["both", 0], ["one", 1_000], ["one", 0], ["both", 0]] as const;
  for (const [round, [used, waitMs]] of rounds.entries()) {
    const { partitions } = start(world, machine).services;
    if (round > 0) expect((partitions as ReplicaSet).size).toBe(1_000);
    world.run(world.now + waitMs);
    for (const topic of used === "both" ? ["topic1", "topic2"] : ["topic1"]) {
      const partition = partitions.byName(topic, 0)!;
      const offset = acknowledged.get(topic)!;
      expect([round, topic, partition.highWatermark]).toEqual([round, topic, offset]);
      expect(partition.append(batch(`round ${round}`), unpooled, { internal: false })).toMatchObject({ ok: true, baseOffset: offset });
      world.run(world.now + 1_000, () => partition.isAcknowledged(offset, -1));
      expect(partition.isAcknowledged(offset, -1)).toBe(true);
      acknowledged.set(topic, offset + 1);
    }
    machine.end(kind);
  }
  expect(world.violation).toBeNull();
});
