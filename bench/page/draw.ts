/** Turns results into the performance page and its plots. */
import { median } from "../support/table.ts";
import { type Broker, BROKERS, type Metric, QUEUES_PATH, type Results, RESULTS_PATH, type Row, winnerOf } from "./results.ts";

const SECTIONS: Readonly<Record<Metric, { readonly title: string; readonly unit: string; readonly text: string }>> = {
  throughput: {
    title: "Throughput",
    unit: "thousand records per second",
    text:
      "One client writes or reads as fast as it can, and can itself be the limit. Unless a row says otherwise, it uses one node and batches of 1 KiB records. Reads follow the writes, so the data can be in memory.",
  },
  cpu: {
    title: "CPU",
    unit: "µs per record",
    text:
      "Processor time of all broker processes during the same measurements. Work after the last response, such as writing cached data to the disk, is not counted.",
  },
  latency: {
    title: "Latency",
    unit: "ms",
    text:
      "Time until a record of 1 KiB is acknowledged, at 1,000 records per second. For Barnabas, this includes a sync, so it depends on the disk.",
  },
  memory: {
    title: "Memory",
    unit: "MiB",
    text: "Resident memory, without the page cache. Each Kafka node has its default heap of 1 GiB. It can run with less.",
  },
  start: {
    title: "Start",
    unit: "seconds",
    text: "Time until new nodes without data report that they are ready. Formatting Kafka's data directory is not counted.",
  },
  failover: {
    title: "Failover",
    unit: "seconds",
    text:
      "The longest wait of a producer after one of three nodes is killed. Both brokers have their default timeouts. Kafka waits for `broker.session.timeout.ms` (9 s), and a lower value shortens its failover. Barnabas reacts to the closed connections, so this is its best case: [a frozen node takes longer](../operate/failover.md).",
  },
  "queue-throughput": {
    title: "Queue throughput",
    unit: "thousand records per second",
    text:
      "Consumers receive and accept 500,000 records of 100 B from one partition. They have joined their group before the time starts. They share one core, and can be the limit. Barnabas syncs acknowledgements to the disk.",
  },
  "queue-cpu": { title: "Queue CPU", unit: "µs per record", text: "Processor time of the broker during the same measurements." },
  "queue-join": {
    title: "Start of a worker",
    unit: "ms",
    text:
      "Time from the creation of a consumer in a warm JVM to its first record, while records are waiting. Kafka can need a second heartbeat for the assignment, so a lower `group.share.heartbeat.interval.ms` (5 s) shortens its time.",
  },
};

const COLORS: Readonly<Record<Broker, string>> = { "Barnabas": "#2f81f7", "Apache Kafka": "#e8a23d" };
const [WIDTH, BARS_LEFT, BARS_WIDTH, HEAD_HEIGHT, ROW_HEIGHT] = [800, 270, 460, 70, 46];

const shown = (value: number, digits = 3): string => value.toLocaleString("en-US", { maximumSignificantDigits: digits });
const label = (x: number, y: number, text: string, attributes = ""): string =>
  `<text x="${x}" y="${y}"${attributes}>${Bun.escapeHTML(text)}</text>`;
const bar = (x: number, y: number, width: number, broker: Broker): string =>
  `<rect x="${x}" y="${y}" width="${width}" height="15" fill="${COLORS[broker]}"/>`;

/** Draws bars from zero on one linear scale. The plot has its own background, because the theme of a page can differ from the browser's. */
function plot(caption: string, rows: readonly Row[]): string {
  const largest = Math.max(...rows.flatMap(({ values }) => Object.values(values).flat())) || 1;
  const widthOf = (value: number) => Math.max(1, Math.round(value / largest * BARS_WIDTH));
  const bars = rows.flatMap(({ what, values }, index) => {
    const top = HEAD_HEIGHT + index * ROW_HEIGHT;
    const pair = BROKERS.flatMap((broker, at) => {
      const [y, middle] = [top + at * 17, median(values[broker])];
      const [from, to] = [BARS_LEFT + widthOf(Math.min(...values[broker])), BARS_LEFT + widthOf(Math.max(...values[broker]))];
      return [bar(BARS_LEFT, y, widthOf(middle), broker), `<path d="M${from} ${y + 7.5}H${to}"/>`, label(to + 6, y + 12, shown(middle))];
    });
    return [label(BARS_LEFT - 10, top + 20, what, ' text-anchor="end"'), ...pair];
  });
  const height = HEAD_HEIGHT + rows.length * ROW_HEIGHT;
  const theme = (ink: string, paper: string) => `text{fill:${ink}}path{stroke:${ink}}.paper{fill:${paper}}`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" font-family="Helvetica, Arial, sans-serif" font-size="13">`,
    `<style>${theme("#1f2328", "#fff")}@media(prefers-color-scheme:dark){${theme("#e6edf3", "#0d1117")}}</style>`,
    '<rect class="paper" width="100%" height="100%" rx="6"/>',
    label(16, 26, caption, ' font-size="15" font-weight="bold"'),
    ...BROKERS.flatMap((broker, at) => [bar(BARS_LEFT + at * 110, 41, 15, broker), label(BARS_LEFT + at * 110 + 21, 53, broker)]),
    ...bars,
    "</svg>\n",
  ].join("\n");
}

function tableRow(row: Row): string {
  const cells = BROKERS.map((broker) => row.values[broker]).map((values) =>
    shown(median(values)) + (values.length > 1 ? ` (${shown(Math.min(...values))}–${shown(Math.max(...values))})` : "")
  );
  const winner = winnerOf(row);
  const verdict = winner === null ? "unclear" : `${winner.broker}, ${shown(winner.factor, 2)} ×`;
  return `| ${[row.what, ...cells, row.values.Barnabas.length, verdict].join(" | ")} |`;
}

const onlyMedians = (row: Row): Row => ({
  ...row,
  values: { "Barnabas": [median(row.values.Barnabas)], "Apache Kafka": [median(row.values["Apache Kafka"])] },
});

function summary(rows: readonly Row[]): string {
  const wonBy = (broker?: Broker) => rows.filter((row) => winnerOf(row)?.broker === broker);
  const listed = (lost: readonly Row[]) =>
    lost.map((row) => `\n- ${SECTIONS[row.metric].title}: ${row.what} (${shown(winnerOf(row)!.factor, 2)} ×)`).join("");
  const lost = wonBy("Apache Kafka");
  const behind = wonBy().map(onlyMedians).filter((row) => winnerOf(row)?.broker === "Apache Kafka");
  const counts = `Barnabas wins ${wonBy("Barnabas").length}. The winner is unclear in ${wonBy().length}. Apache Kafka wins ${lost.length}`;
  return `Of ${rows.length} comparisons in one run, ${counts}${lost.length > 0 ? `:\n${listed(lost)}` : "."}` +
    (behind.length > 0 ? `\n\nKafka also has the better median in these unclear ones:\n${listed(behind)}` : "");
}

/** Returns the sections for the metrics in `rows`, and adds their plots to `files`. */
function sectionsOf(rows: readonly Row[], heading: string, files: Map<string, string>): string {
  return Object.entries(SECTIONS).flatMap(([metric, { title, unit, text }]) => {
    const own = rows.filter((row) => row.metric === metric);
    if (own.length === 0) return [];
    const [path, caption] = [
      `performance/${metric}.svg`,
      `${title} in ${unit} (${metric.endsWith("throughput") ? "more" : "less"} is better)`,
    ];
    files.set(path, plot(caption, own));
    const table = [`| ${unit} | ${BROKERS.join(" | ")} | rounds | winner |`, "|---|--:|--:|--:|---|", ...own.map(tableRow)];
    return `${heading} ${title}\n\n${text}\n\n![${caption}](${path})\n\n${table.join("\n")}`;
  }).join("\n\n");
}

const factList = (facts: Results["facts"]): string => Object.entries(facts).map(([name, text]) => `- **${name}:** ${text}`).join("\n");

const queuesPart = ({ facts, rows }: Results, files: Map<string, string>): string => `

## Queues

Share groups on one node, with the default settings of the brokers and the client. They have [a run of their own](${QUEUES_PATH}), and are not counted above.

${factList(facts)}

${sectionsOf(rows, "###", files)}`;

/** Returns the text of each file by its path below docs/reference. */
export function filesOf({ facts, rows }: Results, queues?: Results): ReadonlyMap<string, string> {
  const files = new Map<string, string>();
  const page = `# Performance beside Apache Kafka

<!-- Generated from ${RESULTS_PATH}. Edit the text in bench/page/draw.ts. -->

${summary(rows)}

Both brokers run with their default settings, and producers use \`acks=all\`. **Barnabas syncs records to the disk before it acknowledges them. Kafka does not**: it relies on its replicas.

These are short measurements on one machine, without a network. Kafka can use many cores in one node, and the JVM can get faster after a longer warm-up. Expect other ratios on large servers.

${factList(facts)}

Bars show the median of the rounds. Lines and brackets show their range. The winner is unclear if the ranges overlap, or if the medians are within 10 %.

${sectionsOf(rows, "##", files)}${queues === undefined ? "" : queuesPart(queues, files)}

## Method

- A single node and its client have one core each. Three nodes share all cores and one disk with their client, and keep three replicas.
- Both brokers warm up with each workload: with three times the records of a round for throughput, and for 5 s (one node) or 30 s (three nodes) for latency.
- The brokers take turns, and their order changes in each round. Each workload gets two to five rounds, as many as fit into its time.
- Before throughput or latency is measured, all cached data is written, and the disk gets up to 3 s to become quiet.

To repeat the run, use an idle Linux machine with 30 GB of free disk space:

\`\`\`sh
npm run build
npm run bench:page              # measures for about 8 minutes, and writes this page
npm run bench:page -- --queues  # measures only the queues, for about 3 minutes
npm run bench:page -- --redraw  # only draws the stored results
\`\`\`

[The stored results](${RESULTS_PATH}) have the value of every round.
`;
  return files.set("performance.md", page);
}
