/** The list of all groups, or of the groups that read one topic. */
import { useMemo } from "preact/hooks";
import {
  apiPages,
  Await,
  Badge,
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
  Table,
  useData,
} from "../ui/mod.ts";
import { isRebalancing } from "./lag_cause.ts";
import type { GroupLag } from "./types.ts";

const PAGE_ROWS = 5_000;

export function StateBadge({ state }: { readonly state: string }) {
  if (isRebalancing(state)) return <Badge tone="warning">Rebalancing</Badge>;
  return <Badge tone={state === "Stable" ? "good" : "neutral"}>{state === "Empty" ? "No members" : state}</Badge>;
}

/** The columns for the lag in records and in time. */
export const LAG_COLUMNS: readonly Column<Pick<GroupLag, "lag" | "lagMs">>[] = [
  { label: "Lag", cell: ({ lag }) => formatCount(lag), sortBy: ({ lag }) => lag, isNumeric: true, width: 110 },
  { label: "Time behind", cell: ({ lagMs }) => formatAge(lagMs), sortBy: ({ lagMs }) => lagMs, isNumeric: true, width: 120 },
];

export const formatAge = (ms: number | null): string => ms === 0 ? "0 s" : formatDuration(ms);

const linkTo = ({ groupId, type }: GroupLag) => href([type === "share" ? "queues" : "groups", groupId]);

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
  { label: "Topics", cell: ({ topics }) => <Name>{topics.join(", ")}</Name>, sortBy: ({ topics }) => topics[0], isSecondary: true },
  { label: "State", cell: ({ state }) => <StateBadge state={state} />, sortBy: ({ state }) => state, width: 130, isSecondary: true },
  { label: "Protocol", cell: ({ type }) => <span class="muted">{type}</span>, sortBy: ({ type }) => type, width: 100, isSecondary: true },
  {
    label: "Members",
    cell: (group) => formatCount(group.memberCount),
    sortBy: (group) => group.memberCount,
    isNumeric: true,
    width: 100,
    isSecondary: true,
  },
  ...LAG_COLUMNS,
];

export async function loadGroups(query: Query, signal: AbortSignal) {
  const pages = await apiPages<Responses.GroupLagPage>(["group-lags"], { query: { ...query, limit: PAGE_ROWS }, signal });
  return { groups: pages.flatMap(({ groups }) => groups), isComplete: pages.every(({ complete }) => complete) };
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
            columns={COLUMNS}
            keyOf={({ groupId }) => groupId}
            onRowClick={(group) => navigate(linkTo(group))}
            empty={groups.length > 0 ? <Empty title="No group matches">Change or clear the search.</Empty> : isComplete && none}
          />
        </>
      )}
    </Await>
  );
}
