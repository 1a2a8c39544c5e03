/** The start page: the health of the cluster, its nodes, and its last hour. */
import "./style.css";
import {
  api,
  Await,
  Empty,
  formatBytes,
  formatCompact,
  formatCount,
  formatDuration,
  hrefWith,
  Page,
  param,
  Plot,
  plural,
  type Responses,
  Section,
  Stat,
  Stats,
  Tabs,
  useData,
} from "../ui/mod.ts";
import { AgeStat } from "../bucket/age.tsx";
import { Welcome } from "../topics/welcome.tsx";
import { Health } from "./health.tsx";
import { Nodes } from "./nodes.tsx";
import type { Cluster, History, SeriesName } from "./types.ts";

/** Smallest number of steps in a plot. A new cluster does not show an empty hour. */
const STEPS_MIN = 12;

export function Overview() {
  return (
    <Page title="Overview">
      <ClusterState />
    </Page>
  );
}

function ClusterState() {
  const loaded = useData(async (signal) => {
    const [cluster, history, { topics }] = await Promise.all([
      api<Cluster>("GET", ["cluster"], { signal }),
      api<History>("GET", ["history"], { signal }),
      api<Responses.TopicPage>("GET", ["topics"], { query: { limit: 1 }, signal }),
    ]);
    return { cluster, history, isEmpty: topics.length === 0 };
  }, []);
  return (
    <>
      <Health />
      <Await loaded={loaded}>
        {({ cluster, history, isEmpty }) => (
          <>
            {isEmpty ? <Welcome /> : <Figures cluster={cluster} history={history} />}
            <Section title="Nodes">
              <Nodes cluster={cluster} history={history} />
            </Section>
            <Section title="Last hour">
              <Plots history={history} />
            </Section>
          </>
        )}
      </Await>
    </>
  );
}

const bytesPerSecond = (bytes: number) => `${formatBytes(bytes)}/s`;

function Figures({ cluster, history }: { readonly cluster: Cluster; readonly history: History }) {
  const { brokers, topicCount, partitionCount } = cluster;
  const running = brokers.filter(({ id, fenced }) => !fenced && !history.missingNodes.includes(id)).length;
  const traffic = (label: string, direction: "In" | "Out") => {
    const latest = (unit: "bytes" | "records") => history.cluster[`${unit}${direction}PerSecond`].at(-1) ?? null;
    return latest("bytes") === null
      ? <Stat label={label} hint="not measured yet">–</Stat>
      : <Stat label={label} hint={`${formatCompact(latest("records"))} records/s`}>{bytesPerSecond(latest("bytes")!)}</Stat>;
  };
  const stored = history.nodes.reduce((sum, { disk }) => sum + (disk?.logBytes ?? 0), 0);
  return (
    <Stats>
      <Stat label="Nodes running" hint={`connected to node ${cluster.nodeId}`}>{running} of {brokers.length}</Stat>
      <Stat label="Partitions" hint={`in ${plural(topicCount, "topic")}, with internal`}>{formatCount(partitionCount)}</Stat>
      {traffic("Produced", "In")}
      {traffic("Consumed", "Out")}
      <Stat label="Stored" hint={history.missingNodes.length > 0 ? "on the nodes that respond" : "with all replicas"}>
        {formatBytes(stored)}
      </Stat>
      {cluster.bucket && <AgeStat health={cluster.bucket} />}
    </Stats>
  );
}

function Plots({ history: { timesMs, cluster, nodes } }: { readonly history: History }) {
  const chosen = nodes.find(({ id }) => String(id) === param("node"));
  const firstSample = cluster.logBytes.findIndex((value) => value !== null);
  if (firstSample === -1) return <Empty title="No samples yet">Each node takes a sample every 10 seconds.</Empty>;
  const from = Math.min(firstSample, timesMs.length - STEPS_MIN);
  const lines = (names: Readonly<Record<string, SeriesName>>) =>
    Object.entries(names).map(([label, name]) => ({ label, values: (chosen?.series ?? cluster)[name].slice(from) }));
  const byNode = (name: SeriesName) =>
    (chosen ? [chosen] : nodes).map(({ id, series }) => ({ label: `Node ${id}`, values: series[name].slice(from) }));
  const plots = [
    ["Throughput", "bytes", bytesPerSecond, lines({ Produced: "bytesInPerSecond", Consumed: "bytesOutPerSecond" })],
    ["Produce latency", "ms", formatDuration, lines({ Median: "produceP50Ms", p99: "produceP99Ms" })],
    ["Stored", "bytes", formatBytes, byNode("logBytes")],
    ["Records per second", "count", formatCompact, lines({ Produced: "recordsInPerSecond", Consumed: "recordsOutPerSecond" })],
    ["Fetch latency, with waiting", "ms", formatDuration, lines({ Median: "fetchP50Ms", p99: "fetchP99Ms" })],
    ["Free disk", "bytes", formatBytes, byNode("freeBytes")],
  ] as const;
  const tabs = [undefined, ...nodes].map((node) => (
    { label: node ? `Node ${node.id}` : "Cluster", href: hrefWith({ node: node?.id }), isCurrent: node === chosen }
  ));
  return (
    <>
      {nodes.length > 1 && <Tabs label="Source of the plots" tabs={tabs} />}
      <div class="grid">
        {plots.map(([title, unit, format, series]) => (
          <Plot key={title} title={title} timesMs={timesMs.slice(from)} series={series} unit={unit} format={format} height={130} />
        ))}
      </div>
    </>
  );
}
