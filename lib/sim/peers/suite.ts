/**
 * Simulates Raft over TCP. It is like the plain Raft simulation, but runs the real node-to-node transport on a simulated TCP network.
 * Additional faults reset, slow down or silently drop connections.
 */
import { METADATA } from "../metadata/member.ts";
import type { Fault, Plan, Suite } from "../plan.ts";
import { Draws } from "../random.ts";
import { LEDGER } from "../raft/ledger_member.ts";
import { runRaft } from "../raft/run.ts";
import { planRaft } from "../raft/swarm.ts";

const METADATA_FRACTION = 0.2;
/** Settings that make the network duplicate or reorder messages. They do not apply to TCP, which delivers bytes once and in order. */
const NOT_TCP: ReadonlySet<string> = new Set(["duplicates", "reorder", "stray", "strayMs"]);

function planPeers(seed: number): Plan {
  const plan = planRaft(seed);
  const draws = new Draws(seed, "plan/peers");
  const knobs = Object.fromEntries(Object.entries(plan.knobs).filter(([name]) => !NOT_TCP.has(name)));
  if (draws.chance(METADATA_FRACTION)) knobs["metadata"] = 1;
  // Opening a connection takes three message delays. Limit the delay, so that an election timeout is longer than that.
  if (knobs["delayMs"] !== undefined) knobs["delayMs"] = Math.min(knobs["delayMs"], knobs["heartbeatMs"]! / 5);
  // Lose fewer packets than in simulations without TCP, because each lost one delays its whole connection by 200 ms or more.
  if (knobs["loss"] !== undefined) knobs["loss"] /= 20;
  knobs["snapshotChunkBytes"] = Math.ceil(draws.skewed(1, 2_000));
  if (draws.chance(0.3)) knobs["queueMessagesMax"] = 1 + draws.below(4);
  if (draws.chance(0.3)) knobs["queueBytesMax"] = Math.ceil(draws.skewed(1, 1_000));
  const isFlapping = knobs["flap"] !== undefined;
  return { ...plan, suite: "peers", knobs, faults: isFlapping ? plan.faults : [...plan.faults, ...netFaults(draws, plan)] };
}

function netFaults(draws: Draws, { nodes, horizonMs }: Plan): readonly Fault[] {
  const faults: Fault[] = [];
  const often = (share: number, add: (at: number) => Fault): void => {
    if (!draws.chance(share)) return;
    const gapMs = draws.skewed(200, 8_000);
    for (let at = draws.float() * 2 * gapMs; at < horizonMs; at += draws.float() * 2 * gapMs) faults.push(add(Math.ceil(at)));
  };
  const node = (): string => `node${1 + draws.below(nodes)}`;
  often(0.4, (at) => ({ kind: "reset", at, node: 1 + draws.below(nodes) }));
  often(0.4, (at) => ({ kind: "halfOpen", at, from: node(), to: node() }));
  often(0.3, (at) => ({
    kind: "throttle",
    at,
    from: node(),
    to: node(),
    forMs: Math.ceil(draws.skewed(50, 5_000)),
    bytesPerMs: Math.ceil(draws.skewed(1, 1_000)),
  }));
  return faults;
}

export const peersSuite: Suite = {
  name: "peers",
  plan: planPeers,
  run: (plan, trace) => runRaft(plan.knobs["metadata"] === 1 ? METADATA : LEDGER, plan, trace),
};
