/** Removals of nodes and automatic balancing in the suite `elastic`: their part of the plan, their injection, and the check that they end. */
import { stopIfBroken } from "../../io/mod.ts";
import type { RunningNode } from "../../node/mod.ts";
import { planMoves, targetReplicas } from "../../state/mod.ts";
import type { Nodes } from "../broker/nodes.ts";
import type { Plan, RemovalFault } from "../plan.ts";
import type { Draws } from "../random.ts";
import type { World } from "../world.ts";

/** With this many brokers, each acknowledged record is on two disks. */
const BROKERS_MIN = 3;
const RETRY_MS = 100;
const COMMAND_MS = 2_000;

/** Makes the waits of the balancer so short that it works during the faults. */
export function drawBalanceKnobs(draws: Draws): Plan["knobs"] {
  if (draws.chance(0.3)) return {};
  return {
    "balance.delay.ms": draws.pick([0, 300, 2_000]),
    "balance.copies.per.broker": draws.pick([1, 4]),
    ...draws.chance(0.5) && { "balance.rebuild.after.ms": draws.pick([0, 500, 3_000]) },
  };
}

/** Removes random nodes, also founders. Some removals are cancelled. @param brokers number of nodes that are brokers. */
export function drawRemovals(draws: Draws, nodes: number, brokers: number, horizonMs: number): readonly RemovalFault[] {
  const count = draws.chance(0.3) ? 0 : Math.min(brokers - BROKERS_MIN, 1 + draws.below(4));
  return Array.from({ length: Math.max(0, count) }).flatMap((): RemovalFault[] => {
    const [node, at] = [1 + draws.below(nodes), Math.round(draws.between(0.3, 0.9) * horizonMs)];
    const removal = { kind: "remove", at, node } as const;
    return draws.chance(0.3) ? [removal, { kind: "keep", at: at + Math.round(draws.skewed(10, 1_000)), node }] : [removal];
  });
}

/** Sends the command through a random node. Waits until all nodes have joined, because a new node knows only the addresses of founders. */
export function injectRemoval(world: World, plan: Plan, cluster: Pick<Nodes, "running" | "haveJoined">, fault: RemovalFault): void {
  if (world.now > plan.horizonMs) return;
  const again = () => void world.after(RETRY_MS, `fault.${fault.kind}`, null, () => injectRemoval(world, plan, cluster, fault));
  const { running, haveJoined } = cluster;
  if (running.length === 0 || !haveJoined) return again();
  const { controller, services: { io } } = world.draws("removals").pick(running);
  const { image } = controller;
  const members = [...image.nodes.values()];
  if (members.some(({ id, isBroker }) => isBroker && !image.brokers.has(id))) return again();
  const id = members.find(({ id }) => id === fault.node)?.id;
  if (id === undefined) return;
  controller.setLeaving([id], fault.kind === "remove", io.deadlines.in(fault.kind, COMMAND_MS)).then(
    ({ ok }) => ok && world.coveragePoint(`sim.${fault.kind}`),
    (error) => (stopIfBroken(io, error), again()),
  );
}

/** Returns the work that the balancer has not finished, or null. */
export function unfinishedBalancing({ controller: { image }, services: { settings } }: RunningNode): string | null {
  const { brokers, topics, leaving, pinned } = image;
  const staying = [...brokers.keys()].filter((id) => !leaving.has(id)).length;
  // Other workloads may raise a replication factor after a removal has started.
  const isBlocked = topics.values().some(({ internal, partitions }) =>
    !internal && partitions.some((partition) => targetReplicas(partition).length > staying)
  );
  if (leaving.size > 0 && !isBlocked) return `node ${[...leaving].join(" and node ")} is still leaving`;
  const steps = planMoves({
    brokers: [...brokers.values()],
    topics: [...topics.values()],
    leaving,
    pinned,
    down: new Set(),
    gone: new Set(),
    disks: new Map([...brokers.keys()].map((id) => [id, { totalBytes: Infinity, freeBytes: Infinity }])),
    sizes: new Map(),
    evensOut: Number(settings.balanceDelayMs) < 10_000,
    copiesMax: 1,
    movesMax: 1,
    slackBytes: Infinity,
    freeBytesMin: 0,
  });
  let step = steps.next();
  while (!step.done) step = steps.next();
  const [move] = step.value.moves;
  return move === undefined ? null : `balancing does not end: ${JSON.stringify(move)} is planned`;
}
