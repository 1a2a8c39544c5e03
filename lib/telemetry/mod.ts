/** Public API of `telemetry`: logging. To keep startup fast, import metrics from `metrics.ts` only when they are needed. */
export {
  type ConfiguredLog,
  configureLog,
  type Log,
  type LogFormat,
  type LogLevel,
  logOf,
  type LogOptions,
  type Properties,
} from "./log.ts";
export { LogRing } from "./log_ring.ts";
export { Histogram, type HistogramCounts, LATENCY_BOUNDS } from "./histogram.ts";
