/** Clusters with default settings and without clients, whose nodes are delayed again and again (decision 74). */
import { expect, test } from "bun:test";
import { ALWAYS, networkOptionsOf } from "../../lib/sim/broker/knobs.ts";
import { Nodes } from "../../lib/sim/broker/nodes.ts";
import { Network } from "../../lib/sim/net/network.ts";
import type { Plan } from "../../lib/sim/plan.ts";
import { World } from "../../lib/sim/world.ts";

/** Starts a cluster, and waits until all its nodes serve. */
function start(count: number, own: Plan["knobs"] = {}) {
  // Lost packets can silence a node for more than a second, whatever its disk does.
  const knobs = { ...ALWAYS, "net.lossShare": 0, ...own };
  const plan: Plan = { suite: "cluster", seed: 1, horizonMs: Infinity, nodes: count, knobs, workloads: [], faults: [] };
  const world = new World(plan.seed);
  /** The brokers that each Raft entry has fenced. */
  const fencings = new Map<number, readonly number[]>();
  const nodes = new Nodes(world, new Network(world, networkOptionsOf(plan.knobs)), plan, {
    hasAdminApi: false,
    onStarted({ controller }) {
      const fencedNow = () => [...controller.image.brokers.values()].filter(({ fenced }) => fenced).map(({ id }) => id);
      let before = fencedNow();
      controller.onApplied((_, { index }) => {
        if (!fencings.has(index)) fencings.set(index, fencedNow().filter((id) => !before.includes(id)));
        before = fencedNow();
      });
    },
  });
  nodes.start();
  for (let node = (plan.knobs["nodes.founders"] ?? count) + 1; node <= count; node++) nodes.join({ kind: "join", at: 0, node });
  world.run(300_000, () => nodes.areServing);
  expect(nodes.running).toHaveLength(count);
  return {
    nodes,

    /** Lets time pass. Returns the brokers that were fenced meanwhile. */
    run(ms: number): readonly number[] {
      const known = fencings.size;
      world.run(world.now + ms);
      expect(world.violation).toBeNull();
      return [...fencings.values()].slice(known).flat();
    },
    /** Pauses a node for up to two seconds, every few seconds, until the returned function is called. */
    delayOften(node: number): () => void {
      const draws = world.draws(`pauses/${node}`);
      let isEnded = false;
      const next = (): void => {
        if (isEnded) return;
        const forMs = draws.between(100, 2_000);
        nodes.apply({ kind: "pause", at: world.now, node, forMs }, () => false);
        world.after(forMs + draws.between(1_000, 3_000), "test.pause", null, next);
      };
      next();
      return () => isEnded = true;
    },
  };
}

test("nine nodes stop fencing each other although 6 % of their syncs take more than a second", () => {
  const { nodes, run } = start(9, { "disk.syncMsRare": 3_070, "nodes.founders": 3 });
  run(10_000);
  // This failover makes all nodes write again.
  nodes.apply({ kind: "pause", at: 0, node: 9, forMs: 4_000 }, () => false);
  expect(run(30_000)).toEqual([9]);
}, 60_000);

test("nodes that all pause often stop fencing each other, but fence a node that stays silent", () => {
  const { nodes, run, delayOften } = start(3);
  const ends = [1, 2, 3].map((node) => delayOften(node));
  run(30_000);
  const terms = () => nodes.running.map(({ controller }) => controller.core.status.term);
  const before = terms();
  expect(run(60_000)).toEqual([]);
  expect(terms()).toEqual(before);
  for (const end of ends) end();
  nodes.apply({ kind: "powerLoss", at: 0, node: 3, forMs: 60_000 }, () => false);
  expect(run(7_000)).toEqual([3]);
}, 60_000);

test("a node that alone pauses often returns less and less often, and does not delay the failover of another node", () => {
  const { nodes, run, delayOften } = start(5);
  const [slow, other] = nodes.running.filter(({ controller }) => controller.core.role !== "leader").map(({ services }) => services.nodeId);
  delayOften(slow!);
  expect(run(30_000).length).toBeGreaterThan(2);
  expect(run(60_000).length).toBeLessThan(6);
  nodes.apply({ kind: "pause", at: 0, node: other!, forMs: 60_000 }, () => false);
  expect(run(1_100)).toContain(other!);
}, 60_000);
