/** The samples of a node's traffic, latency and disk use, and the series that they form. Only computes with values. */
import { LATENCY_BOUNDS } from "../../telemetry/mod.ts";

export const STEP_MS = 10_000;
export const KEPT_MS = 3_600_000;

/** Counts since the previous sample. */
export interface Counts {
  readonly durationMs: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
  readonly recordsIn: number;
  readonly recordsOut: number;
  /** Cumulative numbers of requests for `LATENCY_BOUNDS`. Unlike percentiles, these can be added across nodes. */
  readonly produce: readonly number[];
  readonly fetch: readonly number[];
}

export interface Sample extends Counts {
  readonly atMs: number;
  readonly logBytes: number;
  /** Null if the disk has not responded. */
  readonly freeBytes: number | null;
}

/** Returns `a + sign * b`. */
export function combined(a: Counts, b: Counts, sign: 1 | -1): Counts {
  const of = (name: Exclude<keyof Counts, "produce" | "fetch">) => a[name] + sign * b[name];
  const buckets = (name: "produce" | "fetch") => a[name].map((count, at) => count + sign * b[name][at]!);
  return {
    durationMs: of("durationMs"),
    bytesIn: of("bytesIn"),
    bytesOut: of("bytesOut"),
    recordsIn: of("recordsIn"),
    recordsOut: of("recordsOut"),
    produce: buckets("produce"),
    fetch: buckets("fetch"),
  };
}

/** Returns the sample for each of `times`, or null where the node has none. Combines samples that are nearest to the same time. */
export function atTimes(samples: readonly Sample[], times: readonly number[]): readonly (Sample | null)[] {
  const byTime = Map.groupBy(samples, ({ atMs }) => Math.round(atMs / STEP_MS) * STEP_MS);
  return times.map((time) => byTime.get(time)?.reduce((sum, next) => ({ ...next, ...combined(sum, next, 1) })) ?? null);
}

/** Returns the series of one or more nodes together. @param nodes the result of `atTimes` for each node. */
export function seriesOf(nodes: readonly (readonly (Sample | null)[])[]) {
  const steps = (nodes[0] ?? []).map((_, at) => nodes.flatMap((samples) => samples[at] ?? []));
  const series = (value: (samples: readonly Sample[]) => number | null) =>
    steps.map((samples) => {
      const exact = samples.length === 0 ? null : value(samples);
      return exact === null ? null : Math.round(exact * 100) / 100;
    });
  const sum = (value: (sample: Sample) => number | null) =>
    series((samples) => samples.some((one) => value(one) === null) ? null : samples.reduce((sum, one) => sum + value(one)!, 0));
  const rate = (name: "bytesIn" | "bytesOut" | "recordsIn" | "recordsOut") => sum((one) => one[name] * 1_000 / Math.max(1, one.durationMs));
  const latency = (api: "produce" | "fetch", share: number) =>
    series((samples) =>
      percentileMs(samples.reduce<Counts>((sum, next, at) => at === 0 ? next : combined(sum, next, 1), samples[0]!)[api], share)
    );
  return {
    bytesInPerSecond: rate("bytesIn"),
    bytesOutPerSecond: rate("bytesOut"),
    recordsInPerSecond: rate("recordsIn"),
    recordsOutPerSecond: rate("recordsOut"),
    produceP50Ms: latency("produce", 0.5),
    produceP99Ms: latency("produce", 0.99),
    fetchP50Ms: latency("fetch", 0.5),
    fetchP99Ms: latency("fetch", 0.99),
    logBytes: sum(({ logBytes }) => logBytes),
    freeBytes: sum(({ freeBytes }) => freeBytes),
  };
}

/** Interpolates within a bucket, as Prometheus does. Returns null if there were no requests. */
function percentileMs(cumulative: readonly number[], share: number): number | null {
  const rank = share * cumulative.at(-1)!;
  if (rank === 0) return null;
  const at = cumulative.findIndex((count) => count >= rank);
  const [low, below] = [LATENCY_BOUNDS[at - 1] ?? 0, cumulative[at - 1] ?? 0];
  return 1_000 * (low + ((LATENCY_BOUNDS[at] ?? low) - low) * (rank - below) / (cumulative[at]! - below));
}
