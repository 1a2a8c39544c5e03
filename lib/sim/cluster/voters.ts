/** Changes the voters of a simulated cluster by hand and by the setting, and checks the voters that the nodes have applied. */
import { NotController } from "../../controller/mod.ts";
import { Closed, DeadlineExceeded, Overloaded } from "../../io/mod.ts";
import type { RunningNode } from "../../node/mod.ts";
import { type NodeId, nodeId } from "../../protocol/mod.ts";
import { QUORUM_SIZE_CONFIG } from "../../state/mod.ts";
import { StorageFailed } from "../../storage/mod.ts";
import type { Fault, VoterFault } from "../plan.ts";
import type { Draws } from "../random.ts";
import type { World } from "../world.ts";

const FAULTS_MAX = 12;
const REQUEST_MS = 5_000;

export function drawVoterFaults(draws: Draws, nodes: number, horizonMs: number): readonly Fault[] {
  return Array.from({ length: 1 + draws.below(FAULTS_MAX) }, () => ({
    kind: draws.pick(["toggleVoter", "toggleVoter", "quorumSize"] as const),
    at: Math.round(draws.between(0, horizonMs)),
    node: 1 + draws.below(nodes),
  }));
}

/** Sends the request to any running node. It may be refused or time out. */
export function applyVoterFault(world: World, running: readonly RunningNode[], { kind, node }: VoterFault): void {
  if (running.length === 0) return;
  const draws = world.draws("voters");
  const { controller, services: { io } } = draws.pick(running);
  const deadline = io.deadlines.in("change the voters", REQUEST_MS);
  const operations = [{ name: QUORUM_SIZE_CONFIG, operation: "set", value: draws.pick(["auto", "auto", "1", "3", "7"]) }] as const;
  const request = kind === "quorumSize"
    ? controller.changeConfigs([{ type: "broker", name: "", operations, replaceAll: false }], false, deadline).then(([row]) => row!)
    : controller.changeVoter(nodeId(node), !controller.core.voters.includes(nodeId(node)), deadline);
  request.then(({ ok }) => world.coveragePoint(`sim.${kind}_${ok ? "done" : "refused"}`), (error: unknown) => {
    const isExpected = [NotController, DeadlineExceeded, Overloaded, Closed, StorageFailed].some((type) => error instanceof type);
    // A node whose disk has failed exits, and its requests end with that error.
    if (!isExpected) world.fail(`voters: a request failed with ${error}`);
  });
}

export class VoterChecks {
  readonly #world: World;
  /** The voters after each Raft entry. */
  readonly #voters = new Map<number, readonly NodeId[]>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Checks the voters after each entry that this node applies. */
  watch({ controller }: RunningNode): void {
    controller.onApplied((_, { index, nodes }) => {
      const voters = controller.core.snapshotMeta(index)?.voters;
      if (voters === undefined) return;
      const fail = (problem: string) => this.#world.fail(`voters: after entry ${index} they are ${voters}, but ${problem}`);
      const known = this.#voters.get(index) ?? voters;
      if (`${known}` !== `${voters}`) fail(`${known} on another node`);
      this.#voters.set(index, voters);
      const before = this.#voters.get(index - 1) ?? voters;
      const changed = [...before, ...voters].filter((id) => before.includes(id) !== voters.includes(id));
      if (changed.length > 1) fail(`they were ${before} before`);
      const stranger = voters.find((id) => nodes.size > 0 && nodes.get(id)?.mayVote !== true);
      if (stranger !== undefined) fail(`node ${stranger} may not vote`);
    });
  }
}

/** Returns why the voters of a healthy cluster are not final yet, or null. */
export function differenceInVoters({ controller: { image, core: { voters } } }: RunningNode): string | null {
  const size = image.configs("broker", "").get(QUORUM_SIZE_CONFIG) ?? "auto";
  const possible = [...image.nodes.values()].filter(({ id, mayVote }) => mayVote && !image.leaving.has(id)).length;
  if (size === "manual" || possible === 0) return null;
  const wanted = Math.min(size === "auto" ? 5 : Number(size), possible % 2 === 0 ? possible - 1 : possible);
  return voters.length === wanted ? null : `the voters are ${voters}, but there should be ${wanted}`;
}
