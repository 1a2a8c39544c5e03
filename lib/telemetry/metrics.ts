/**
 * Collects the metrics of one scrape and writes them in the Prometheus text format. Between scrapes, modules keep their metrics as plain
 * numbers. Only the metrics and labels declared in contract.ts are accepted.
 */
import { type Metric as PromMetric, Registry } from "prom-client";
import type { Metric } from "./contract.ts";
import type { HistogramCounts } from "./histogram.ts";

interface Value {
  readonly value: number;
  readonly labels: Readonly<Record<string, string>>;
  /** Name of the sample if it differs from the metric's name, for example `x_sum`. */
  readonly metricName?: string;
}

export type LabelsOf<Label extends string> = Readonly<Record<Label, string>>;

export class Scrape {
  readonly #families = new Map<Metric, Value[]>();

  /** Adds a sample. Ignores NaN and infinite values, because some parsers would reject the whole response. */
  set<Label extends string>(metric: Metric<Label>, value: number, labels: NoInfer<LabelsOf<Label>>): void {
    if (Number.isFinite(value)) this.#rows(metric).push({ value, labels });
  }

  histogram<Label extends string>(
    metric: Metric<Label>,
    { bounds, cumulative, sum }: HistogramCounts,
    labels: NoInfer<LabelsOf<Label>>,
  ): void {
    const rows = this.#rows(metric);
    const { name } = metric;
    for (const [at, value] of cumulative.entries()) {
      rows.push({ metricName: `${name}_bucket`, value, labels: { le: at < bounds.length ? String(bounds[at]) : "+Inf", ...labels } });
    }
    rows.push({ metricName: `${name}_sum`, value: sum, labels });
    rows.push({ metricName: `${name}_count`, value: cumulative.at(-1)!, labels });
  }

  async render(): Promise<{ readonly contentType: string; readonly body: string }> {
    const registry = new Registry();
    for (const [{ name, help, type }, values] of this.#families) {
      // Register a plain object, because the classes of prom-client are slow: they hash the labels of every sample.
      registry.registerMetric({ name, get: () => ({ name, help, type, values, aggregator: "omit" }) } as unknown as PromMetric);
    }
    return { contentType: registry.contentType, body: await registry.metrics() };
  }

  #rows(metric: Metric): Value[] {
    let rows = this.#families.get(metric);
    if (rows === undefined) this.#families.set(metric, rows = []);
    return rows;
  }
}
