/** The list of all groups, or of the groups that read one topic. */
import { useMemo } from "preact/hooks";
import {
  apiPages,
  Await,
  type Column,
  Empty,
  formatCount,
  formatDuration,
  href,
  Name,
  navigate,
  Notice,
  param,
  plural,
  type Query,
  type Responses,
  SearchBox,
  Section,
  Table,
  useData,
} from "../ui/mod.ts";
import { RecordLink, StateBadge, TROUBLES } from "./state.tsx";
import type { GroupLag } from "./types.ts";

const PAGE_ROWS = 5_000;

export const formatLag = (lag: number | null): string => lag === null ? "Unknown" : formatCount(lag);

/** The columns for the lag in records and in time. */
export const LAG_COLUMNS: readonly Column<Pick<GroupLag, "lag" | "lagMs">>[] = [
  { label: "Lag", cell: ({ lag }) => formatLag(lag), sortBy: ({ lag }) => lag, isNumeric: true, width: 110 },
  { label: "Time behind", cell: ({ lagMs }) => formatAge(lagMs), sortBy: ({ lagMs }) => lagMs, isNumeric: true, width: 120 },
];

export const formatAge = (ms: number | null): string => ms === 0 ? "0 s" : formatDuration(ms);

const linkTo = ({ groupId, type }: GroupLag) => href([type === "share" ? "queues" : "groups", groupId]);

const rankOf = ({ trouble }: GroupLag): number => trouble ? TROUBLES.indexOf(trouble.kind) : TROUBLES.length;

const TopicNames = ({ topics }: Pick<GroupLag, "topics">) => (
  <span class="with-suffix">
    <Name>{topics[0] ?? "–"}</Name>
    {topics.length > 1 && <span class="muted" title={topics.slice(1).join("\n")}>+{topics.length - 1}</span>}
  </span>
);

const COLUMNS: readonly Column<GroupLag>[] = [
  {
    label: "Group",
    cell: (group) => (
      <a href={linkTo(group)}>
        <Name>{group.groupId}</Name>
      </a>
    ),
    sortBy: ({ groupId }) => groupId,
  },
  { label: "Topics", cell: ({ topics }) => <TopicNames topics={topics} />, sortBy: ({ topics }) => topics[0], isSecondary: true },
  {
    label: "State",
    cell: ({ state, trouble, lagMs }) => (
      <>
        <StateBadge state={state} trouble={trouble?.kind} lagMs={lagMs} />{" "}
        {trouble?.kind === "stuck" && <RecordLink {...trouble}>on a record</RecordLink>}
      </>
    ),
    sortBy: (group) => `${rankOf(group)} ${group.state}`,
    width: 160,
  },
  { label: "Protocol", cell: ({ type }) => <span class="muted">{type}</span>, sortBy: ({ type }) => type, width: 90, isSecondary: true },
  {
    label: "Members",
    cell: (group) => formatCount(group.memberCount),
    sortBy: (group) => group.memberCount,
    isNumeric: true,
    width: 95,
    isSecondary: true,
  },
  ...LAG_COLUMNS,
];

const TABLE = { columns: COLUMNS, keyOf: ({ groupId }: GroupLag) => groupId, onRowClick: (group: GroupLag) => navigate(linkTo(group)) };

/** Returns the groups with those in trouble first. */
export async function loadGroups(query: Query, signal: AbortSignal) {
  const pages = await apiPages<Responses.GroupLagPage>(["group-lags"], { query: { ...query, limit: PAGE_ROWS }, signal });
  const groups = pages.flatMap(({ groups }) => groups).sort((a, b) => rankOf(a) - rankOf(b));
  return { groups, isComplete: pages.every(({ complete }) => complete) };
}

export function TroubledGroups() {
  const loaded = useData((signal) => loadGroups({ troubled: true }, signal), []);
  return (
    <Section title="Groups in trouble">
      <Await loaded={loaded}>
        {({ groups }) => <Table label="Groups in trouble" rows={groups} {...TABLE} empty={<p>All groups have recovered.</p>} />}
      </Await>
    </Section>
  );
}

/** @param topic shows only the groups of this topic, with their lag in it. */
export function GroupList({ topic }: { readonly topic?: string }) {
  const loaded = useData((signal) => loadGroups({ topic }, signal), [topic]);
  const search = param("q").toLowerCase();
  const rows = useMemo(
    () =>
      loaded.data?.groups.filter(({ groupId, topics }) => [groupId, ...topics].some((name) => name.toLowerCase().includes(search))) ?? [],
    [loaded.data, search],
  );
  const none = (
    <Empty title={topic === undefined ? "No groups yet" : "No group reads this topic"}>
      A group appears when a consumer joins it. Try <code>barnabas consume {topic ?? "TOPIC"} --group my-group</code>
    </Empty>
  );
  return (
    <Await loaded={loaded}>
      {({ groups, isComplete }) => (
        <>
          {!isComplete && (
            <Notice tone="warning">
              Some groups may be missing, because their coordinator is not available. See the <a href={href([])}>overview</a>.
            </Notice>
          )}
          {groups.length > 0 && (
            <div class="row">
              <SearchBox label="Search groups or their topics" />
              <span class="actions muted" role="status">{plural(rows.length, "group")}</span>
            </div>
          )}
          <Table
            label="Groups"
            rows={rows}
            {...TABLE}
            empty={groups.length > 0 ? <Empty title="No group matches">Change or clear the search.</Empty> : isComplete && none}
          />
        </>
      )}
    </Await>
  );
}
