/**
 * Chooses the faults of a cluster run at random. Each run uses only some kinds of faults, as in the simulation of a single broker.
 * A fault affects one node, all nodes, or the connection between two machines.
 */
import { nodeName } from "../broker/names.ts";
import type { DiskFault, Fault, ProcessFault, ReplacementFault } from "../plan.ts";
import type { Draws } from "../random.ts";

interface Situation {
  readonly horizonMs: number;
  readonly nodes: number;
  /** Names of the client machines. */
  readonly clients: readonly string[];
}

type Make = (draws: Draws, at: number, situation: Situation) => Fault | readonly Fault[];
type Crash = ProcessFault & { readonly kind: "kill" | "powerLoss" };

/** Faults start only after this time, so that the nodes can start and do some work first. */
const FIRST_AT_MS = 500;
/** Maximum time between the restarts of two nodes in a rolling restart. */
const ROLLING_MS_MAX = 3_000;
/** If all nodes crash together, the crashes are at most this far apart. */
const TOGETHER_MS_MAX = 50;

const duration = (draws: Draws, longest: number): number => Math.round(draws.skewed(10, longest));
const anyNode = (draws: Draws, { nodes }: Situation): number => 1 + draws.below(nodes);

const crash = (kind: Crash["kind"]): Make => (draws, at, all) => ({ kind, at, node: anyNode(draws, all), forMs: duration(draws, 5_000) });
const lasting = (kind: "stop" | "pause" | "syncStalls" | "diskFull", longestMs: number): Make => (draws, at, all) => ({
  ...{ kind, at, node: anyNode(draws, all), forMs: duration(draws, longestMs) },
});
const once = (kind: "reset" | (DiskFault & { readonly kind: "syncFails" | "writeFails" })["kind"]): Make => (draws, at, all) => ({
  ...{ kind, at, node: anyNode(draws, all) },
});

/** Two different machines: usually two nodes, sometimes a node and a client. */
function machines(draws: Draws, { nodes, clients }: Situation): readonly [from: string, to: string] {
  const first = 1 + draws.below(nodes);
  const second = 1 + (first + draws.below(nodes - 1)) % nodes;
  const other = draws.chance(0.3) ? draws.pick(clients) : `node${second}`;
  return draws.chance(0.5) ? [`node${first}`, other] : [other, `node${first}`];
}

function cut(draws: Draws, at: number, situation: Situation): readonly Fault[] {
  const [from, to] = machines(draws, situation);
  const forMs = duration(draws, 8_000);
  const oneWay: Fault = { kind: "cut", at, from, to, forMs };
  return draws.chance(0.5) ? [oneWay] : [oneWay, { kind: "cut", at, from: to, to: from, forMs }];
}

/** Cuts all connections between one node and the other nodes, in one or both directions. Clients still reach it. */
function isolate(draws: Draws, at: number, { nodes }: Situation): readonly Fault[] {
  const node = `node${1 + draws.below(nodes)}`;
  const forMs = duration(draws, 8_000);
  const directions = draws.pick(["in", "out", "both", "both"]);
  return Array.from({ length: nodes }, (_, at) => `node${at + 1}`).filter((other) => other !== node).flatMap((other): readonly Fault[] => [
    ...(directions === "in" ? [] : [{ kind: "cut", at, from: node, to: other, forMs } as const]),
    ...(directions === "out" ? [] : [{ kind: "cut", at, from: other, to: node, forMs } as const]),
  ]);
}

/** Returns faults that drop the large packets from one node to the other nodes, and sometimes those in the opposite direction. */
export function dropLarge(draws: Draws, nodes: number, at: number, forMs: number): readonly Fault[] {
  const node = nodeName(1 + draws.below(nodes));
  const isBoth = draws.chance(0.3);
  return Array.from({ length: nodes }, (_, other) => nodeName(other + 1)).filter((other) => other !== node).flatMap((other) =>
    [{ from: node, to: other }, ...isBoth ? [{ from: other, to: node }] : []].map((link): Fault => ({
      kind: "dropLarge",
      at,
      ...link,
      forMs,
    }))
  );
}

/** Returns faults that add `roundTripMs` to the round trips between all nodes. */
export function slowLinks(nodes: number, at: number, forMs: number, roundTripMs: number): readonly Fault[] {
  const names = Array.from({ length: nodes }, (_, node) => nodeName(node + 1));
  const delayMs = roundTripMs / 2;
  return names.flatMap((from) => names.filter((to) => to !== from).map((to) => ({ kind: "slowLink", at, from, to, forMs, delayMs })));
}

/** Returns faults that stall the disks of all nodes at once. */
export const allDisksStall = (nodes: number, at: number, forMs: number): readonly Fault[] =>
  Array.from({ length: nodes }, (_, node) => ({ kind: "syncStalls", at, node: node + 1, forMs }));

const allAtOnce: Make = (draws, at, { nodes }) => {
  const kind = draws.pick(["kill", "powerLoss", "powerLoss", "stop"] as const);
  const withinMs = draws.chance(0.5) ? 0 : TOGETHER_MS_MAX;
  return Array.from({ length: nodes }, (_, node) => ({
    ...{ kind, at: at + Math.round(draws.float() * withinMs), node: node + 1, forMs: duration(draws, 2_000) },
  }));
};

const rollingRestart: Make = (draws, at, { nodes }) => {
  const kind = draws.pick(["stop", "stop", "kill"] as const);
  const gapMs = duration(draws, ROLLING_MS_MAX);
  return Array.from({ length: nodes }, (_, node) => ({ kind, at: at + node * gapMs, node: node + 1, forMs: duration(draws, 500) }));
};

/** Kinds of faults, each with the maximum number per run and a function that creates one fault. */
const CLASSES: Readonly<Record<string, readonly [countMax: number, make: Make]>> = {
  kill: [8, crash("kill")],
  powerLoss: [8, crash("powerLoss")],
  stop: [5, lasting("stop", 2_000)],
  pause: [6, lasting("pause", 5_000)],
  allAtOnce: [3, allAtOnce],
  rollingRestart: [2, rollingRestart],
  wallJump: [3, (draws, at, all) => ({
    ...{ kind: "wallJump", at, node: anyNode(draws, all), deltaMs: Math.round(draws.skewed(10, 7_200_000)) * (draws.chance(0.5) ? 1 : -1) },
  })],
  drift: [4, (draws, at, all) => ({
    ...{ kind: "drift", at, node: anyNode(draws, all), forMs: duration(draws, 10_000), rate: draws.between(0.8, 1.25) },
  })],
  reset: [10, once("reset")],
  cut: [8, cut],
  isolate: [4, isolate],
  halfOpen: [6, (draws, at, all) => {
    const [from, to] = machines(draws, all);
    return { kind: "halfOpen", at, from, to };
  }],
  throttle: [4, (draws, at, all) => {
    const [from, to] = machines(draws, all);
    return { kind: "throttle", at, from, to, forMs: duration(draws, 8_000), bytesPerMs: draws.skewed(0.5, 500) };
  }],
  clientPause: [3, (draws, at, { clients }) => ({
    ...{ kind: "clientPause", at, machine: draws.pick(clients), forMs: duration(draws, 15_000) },
  })],
  syncStalls: [4, lasting("syncStalls", 12_000)],
  diskSlow: [3, (draws, at, all) => ({
    ...{ kind: "diskSlow", at, node: anyNode(draws, all), forMs: duration(draws, 6_000), factor: draws.skewed(2, 100) },
  })],
  diskFull: [2, lasting("diskFull", 4_000)],
  syncFails: [3, once("syncFails")],
  writeFails: [2, once("writeFails")],
  slowLinks: [2, (draws, at, { nodes }) => slowLinks(nodes, at, duration(draws, 10_000), Math.round(draws.between(100, 1_500)))],
  allDisksStall: [2, (draws, at, { nodes }) => allDisksStall(nodes, at, duration(draws, 12_000))],
  dropLarge: [2, (draws, at, { nodes }) => dropLarge(draws, nodes, at, Math.round(draws.between(2_000, 10_000)))],
};

/**
 * Multipliers for the chance that a kind of fault occurs in a run (default 1). Crashes and network cuts are made more frequent, because
 * they cause leader changes, which expose most bugs.
 */
const CHANCE_FACTORS: Readonly<Record<string, number>> = { kill: 2, powerLoss: 2, isolate: 2, cut: 1.5 };

export function drawClusterFaults(draws: Draws, situation: Situation): readonly Fault[] {
  const share = draws.pick([0.05, 0.1, 0.2, 0.4]);
  const faults: Fault[] = [];
  for (const [kind, [countMax, make]] of Object.entries(CLASSES)) {
    const isOn = draws.chance(share * (CHANCE_FACTORS[kind] ?? 1));
    const count = 1 + draws.below(countMax);
    for (let left = isOn ? count : 0; left > 0; left--) {
      const at = Math.round(draws.between(FIRST_AT_MS, situation.horizonMs));
      faults.push(...[make(draws, at, situation)].flat());
    }
  }
  return faults.sort((a, b) => a.at - b.at);
}

/** Returns the faults for the loss of one disk. In half of the cases, the other nodes crash at about the same time. */
export function drawLostDisk(draws: Draws, situation: Situation): readonly Fault[] {
  const at = Math.round(draws.between(FIRST_AT_MS, situation.horizonMs));
  const lost: Fault = { kind: "newDisk", at, node: anyNode(draws, situation), forMs: duration(draws, 3_000) };
  return draws.chance(0.5) ? [lost] : [lost, ...[allAtOnce(draws, at, situation)].flat()];
}

/** Returns faults that damage files of the nodes. */
export function drawDamage(draws: Draws, situation: Situation): readonly Fault[] {
  return Array.from({ length: Math.ceil(draws.skewed(2, 60)) }, () => ({
    ...{ kind: "damage", at: Math.round(draws.between(FIRST_AT_MS, situation.horizonMs)), node: anyNode(draws, situation) },
  }));
}

/** Returns a fault after which a node has old or damaged files. Young copies are frequent, because they are the hardest to notice. */
export function drawForgetfulDisk(draws: Draws, situation: Situation): ReplacementFault {
  const at = Math.round(draws.between(FIRST_AT_MS, situation.horizonMs / 2));
  const fault = { at, node: anyNode(draws, situation), forMs: duration(draws, 3_000) };
  if (draws.chance(0.6)) return { ...fault, kind: draws.pick(["startFileRot", "lastFrameRot", "lastFrameRot", "lostCheckpoint"] as const) };
  return { ...fault, kind: "oldCopy", ageMs: duration(draws, 5_000), othersDownMs: draws.chance(0.6) ? duration(draws, 2_000) : 0 };
}

/**
 * Returns faults that let a disk fail during maintenance. One node has been stopped for a while, and returns with the bad disk's node. A
 * third node has crashed at the same moment, and returns later. So only that node has all records, and it is the last to be asked.
 */
export function drawMaintenance(draws: Draws, bad: ReplacementFault, { nodes }: Situation): readonly Fault[] {
  const others = Array.from({ length: nodes }, (_, at) => at + 1).filter((node) => node !== bad.node);
  const stopped = draws.pick(others);
  const stopAt = Math.max(FIRST_AT_MS, bad.at - Math.round(draws.between(10, 2_000)));
  const failsAt = bad.at + (bad.kind === "oldCopy" ? bad.ageMs + 1 : 0);
  // The two others need about two seconds to elect a controller, and to fence the crashed node.
  const lateMs = draws.chance(0.7) ? Math.round(draws.between(2_000, 5_000)) : duration(draws, 2_000);
  const crashed = draws.pick(others.filter((node) => node !== stopped));
  return [
    { kind: draws.pick(["stop", "kill"] as const), at: stopAt, node: stopped, forMs: failsAt - stopAt + duration(draws, 500) },
    { kind: draws.pick(["kill", "powerLoss"] as const), at: failsAt, node: crashed, forMs: bad.forMs + lateMs },
  ];
}

/** Returns a fault that keeps one node away for seconds while the clients work, so that its replicas fall far behind. */
export function drawLongAbsence(draws: Draws, situation: Situation): Fault {
  const kind = draws.pick(["kill", "powerLoss", "stop", "pause"] as const);
  const at = Math.round(draws.between(FIRST_AT_MS, situation.horizonMs / 2));
  return { kind, at, node: anyNode(draws, situation), forMs: Math.round(draws.between(1_500, 6_000)) };
}
