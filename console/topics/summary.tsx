/** The line of figures above the tabs of a topic. */
import { loadGroups } from "../groups/list.tsx";
import { TroubleBadge, TROUBLES } from "../groups/state.tsx";
import { describeRetention } from "../settings/units.ts";
import { api, apiList, Facts, formatBytes, formatCompact, formatCount, href, may, plural, type Responses, useData } from "../ui/mod.ts";
import { isTiered, type Topic } from "./model.ts";

/** The defaults of the cluster rarely change. */
const DEFAULTS_REFRESH_MS = 60_000;

export function Summary({ topic }: { readonly topic: Topic }) {
  const { name } = topic;
  const sizes = isTiered(topic)
    ? { "Local size": formatBytes(topic.sizeBytes), "Total size": formatBytes(topic.totalSizeBytes) }
    : { Size: formatBytes(topic.sizeBytes) };
  return (
    <Facts
      facts={{
        // Only the writes of clients are counted.
        ...!topic.internal && { Throughput: <Throughput name={name} /> },
        ...may("describe-configs", "topic", name) && { Retention: <Retention topic={topic} /> },
        Readers: <Readers name={name} />,
        Records: formatCount(topic.recordCount),
        ...sizes,
        Partitions: formatCount(topic.partitionCount),
        Replicas: formatCount(topic.replicationFactor),
      }}
    />
  );
}

const Missing = ({ error }: { readonly error: Error | undefined }) => (
  <span class="muted" title={error?.message}>{error ? "Unknown" : "…"}</span>
);

function Throughput({ name }: { readonly name: string }) {
  const { data, error } = useData((signal) => api<Responses.TopicThroughput>("GET", ["topics", name, "throughput"], { signal }), [name]);
  if (error || !data) return <Missing error={error} />;
  const records = formatCompact(Number(data.recordsInPerSecond.toFixed(2)));
  return (
    <span title="Written in the last minute">
      {data.missingNodes.length > 0 && "At least "}
      {records} records/s · {formatBytes(Math.round(data.bytesInPerSecond))}/s
    </span>
  );
}

function Retention({ topic: { name, configs } }: { readonly topic: Topic }) {
  const load = (signal: AbortSignal) => apiList(["topics", name, "configs"], (page: Responses.ConfigPage) => page.configs, { signal });
  const { data, error } = useData(load, [name, JSON.stringify(configs)], DEFAULTS_REFRESH_MS);
  if (error || !data) return <Missing error={error} />;
  return <>{describeRetention((setting) => data.find(({ name }) => name === setting)!.value!)}</>;
}

function Readers({ name }: { readonly name: string }) {
  const { data, error } = useData((signal) => loadGroups({ topic: name }, signal), [name]);
  if (error || !data) return <Missing error={error} />;
  const { groups, isComplete } = data;
  if (groups.length === 0) return <>{isComplete ? "No group" : "Unknown"}</>;
  return (
    <span class="row">
      <a href={href(["topics", name, "groups"])}>{!isComplete && "At least "}{plural(groups.length, "group")}</a>
      {TROUBLES.map((kind) => {
        const count = groups.filter(({ trouble }) => trouble?.kind === kind).length;
        return count > 0 && <TroubleBadge key={kind} trouble={kind} count={count} />;
      })}
    </span>
  );
}
