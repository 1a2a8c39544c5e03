/** Random settings (knobs) that several workloads share: timeouts, pauses and sizes of their clients. */
import type { ClientOptions } from "../../client/mod.ts";
import type { Draws } from "../random.ts";
import type { Restarts } from "./client.ts";
import type { WorkloadContext } from "./types.ts";

export type Knobs = Readonly<Record<string, number>>;

export const atLeastOne = (value: number): number => Math.max(1, Math.floor(value));

export const clientKnobs = (draws: Draws): Knobs => ({
  requestTimeoutMs: atLeastOne(draws.skewed(300, 30_000)),
  connectTimeoutMs: atLeastOne(draws.skewed(300, 10_000)),
  retryBackoffMs: atLeastOne(draws.skewed(5, 300)),
  metadataMaxAgeMs: atLeastOne(draws.skewed(500, 300_000)),
  connectionsMaxIdleMs: atLeastOne(draws.skewed(1_000, 500_000)),
});

/** Shortest and longest time over which a client spreads its operations. */
const SPAN_MS_MIN = 300;
const SPAN_MS_MAX = 7_000;
/** Share of runs in which the clients spread their operations evenly over a period. In the other runs, the pauses are random. */
const SPREAD_CHANCE = 0.7;

/**
 * Picks the length of the pause between a client's operations. In most runs, the pause is chosen to spread the operations over a long
 * period, so that they overlap with the faults. In the other runs, it is a random value up to `longestMs`.
 * @param rounds number of operations.
 */
export function paceMs(draws: Draws, rounds: number, longestMs: number): number {
  const span = draws.between(SPAN_MS_MIN, SPAN_MS_MAX);
  const quick = draws.skewed(1, longestMs);
  return draws.chance(SPREAD_CHANCE) ? span / Math.max(1, rounds) : quick;
}

export const restartKnobs = (draws: Draws, killChance: number): Knobs => ({
  lives: draws.chance(killChance) ? 2 + draws.below(3) : 1,
  lifeMs: atLeastOne(draws.skewed(1_000, 15_000)),
  betweenLivesMs: atLeastOne(draws.skewed(1, 5_000)),
});

/** Returns the value that a setting of the workload (knob) has in this run. */
export function knob({ plan }: WorkloadContext, name: string): number {
  const value = plan.knobs[name];
  if (value === undefined) throw new RangeError(`The workload "${plan.kind}" has no knob "${name}"`);
  return value;
}

export const restartsOf = (context: WorkloadContext): Restarts => ({
  ...{ count: knob(context, "lives"), lifeMs: knob(context, "lifeMs"), pauseMs: knob(context, "betweenLivesMs") },
});

export const clientOptions = (context: WorkloadContext): ClientOptions => ({
  bootstrapServers: context.bootstrap,
  requestTimeoutMs: knob(context, "requestTimeoutMs"),
  connectTimeoutMs: knob(context, "connectTimeoutMs"),
  retryBackoffMs: knob(context, "retryBackoffMs"),
  metadataMaxAgeMs: knob(context, "metadataMaxAgeMs"),
  connectionsMaxIdleMs: knob(context, "connectionsMaxIdleMs"),
});

/** Options for clients that create topics or read all data. They must succeed, so they have no random short timeouts. */
export const patientOptions = ({ bootstrap }: WorkloadContext): ClientOptions => ({
  bootstrapServers: bootstrap,
  requestTimeoutMs: 10_000,
});
