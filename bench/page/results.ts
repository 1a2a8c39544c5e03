/** The stored results of a run, and the rule that decides which broker wins. */
import { median } from "../support/table.ts";

export const RESULTS_PATH = "performance/results.json";
/** Share groups are measured in a run of their own. */
export const QUEUES_PATH = "performance/queues.json";
export const BROKERS = ["Barnabas", "Apache Kafka"] as const;
export type Broker = typeof BROKERS[number];
export type Metric = "throughput" | "cpu" | "latency" | "memory" | "start" | "failover" | `queue-${"throughput" | "cpu" | "join"}`;

export interface Row {
  readonly metric: Metric;
  readonly what: string;
  /** One value for each round. */
  readonly values: Readonly<Record<Broker, number[]>>;
}

export interface Results {
  /** Machine, versions and conditions of the run. */
  readonly facts: Readonly<Record<string, string>>;
  readonly rows: readonly Row[];
}

/** Returns the better broker and the ratio of the medians, or null if they are within 10 % or the ranges of the rounds overlap. */
export function winnerOf({ metric, values }: Row): { readonly broker: Broker; readonly factor: number } | null {
  const [low, high] = BROKERS.toSorted((a, b) => median(values[a]) - median(values[b])) as [Broker, Broker];
  const factor = median(values[high]) / median(values[low]);
  if (factor < 1.1 || Math.max(...values[low]) >= Math.min(...values[high])) return null;
  return { broker: metric.endsWith("throughput") ? high : low, factor };
}
