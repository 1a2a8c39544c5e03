/** `bun scripts/metrics_page.ts`: generates docs/reference/metrics.md from `lib/telemetry/contract.ts`. A test checks that the page is up to date. */
import { type Metric, METRICS } from "../lib/telemetry/contract.ts";

const HEAD = `# Metrics

The broker serves metrics in Prometheus' text format at \`/metrics\` of the admin address (\`admin.listener\`, default 127.0.0.1:9644):

\`\`\`yaml
scrape_configs:
  - job_name: barnabas
    static_configs:
      - targets: ["127.0.0.1:9644"]
\`\`\`

This page is generated from the source code. Metrics and their labels keep their meaning. A Grafana dashboard is in
\`deploy/grafana/barnabas.json\`.

A scrape of a thousand topics takes about 10 ms of CPU time and returns 150 kB. \`metrics.topics.max\` and \`metrics.group.lag.max\` limit the number of rows (1,000 each, and you can
change them while the broker runs). \`barnabas_metrics_rows_omitted\` counts omitted rows. All counters except \`barnabas_topic_records_total\` start at zero when the process starts.

A histogram \`x\` has the rows \`x_bucket{le="…"}\`, \`x_sum\` and \`x_count\`. The label \`error\` has Kafka's error names, and \`op\` is an operation of the broker.
`;

export function metricsPage(): string {
  const cell = (text: string) => text.replaceAll("|", "\\|");
  const row = ({ name, type, labels, unit, help, alert }: Metric) =>
    `| \`${name}\` | ${type} | ${labels.map((label) => `\`${label}\``).join(", ")} | ${unit} | ${cell(help)} | ${cell(alert ?? "")} |`;
  return `${HEAD}
| name | type | labels | unit | meaning | alert |
|---|---|---|---|---|---|
${Object.values<Metric>(METRICS).map(row).join("\n")}
`;
}

if (import.meta.main) await Bun.write("docs/reference/metrics.md", metricsPage());
