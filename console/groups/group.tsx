/** One group: why it is behind, its last hour, its partitions and its members. */
import {
  api,
  apiList,
  Await,
  Badge,
  type Column,
  Empty,
  formatCompact,
  formatCount,
  formatDuration,
  formatTime,
  href,
  hrefWith,
  Name,
  Page,
  param,
  Plot,
  type Responses,
  Stat,
  Stats,
  Table,
  Tabs,
  useData,
} from "../ui/mod.ts";
import { GroupActions } from "./actions.tsx";
import { ownersOf, partitionName, recentRates } from "./lag_cause.ts";
import { formatAge, formatLag, LAG_COLUMNS } from "./list.tsx";
import { RecordLink, StateBadge, TroubleBadge, TROUBLES } from "./state.tsx";
import type { Group, LagPoint, Member, Offset } from "./types.ts";
import { Verdict } from "./verdict.tsx";

async function loadGroup(groupId: string, signal: AbortSignal): Promise<Group> {
  const group = await api<Responses.GroupDetail>("GET", ["groups", groupId], { signal });
  if (group.protocolType === "share") location.replace(href(["queues", groupId]));
  const [offsets, { points }] = await Promise.all([
    group.protocolType === "share"
      ? []
      : apiList(["groups", groupId, "offsets"], (page: Responses.GroupOffsets) => page.offsets, { signal }),
    api<Responses.GroupHistory>("GET", ["groups", groupId, "history"], { signal }),
  ]);
  return { ...group, offsets, points };
}

export function GroupPage({ groupId }: { readonly groupId: string }) {
  const loaded = useData((signal) => loadGroup(groupId, signal), [groupId]);
  const showsMembers = param("tab") === "members";
  return (
    <Page
      title={groupId}
      parent={{ label: "Groups", href: href(["groups"]) }}
      status={loaded.data && <State group={loaded.data} />}
      actions={loaded.data && <GroupActions group={loaded.data} />}
    >
      <Await loaded={loaded}>
        {(group) => (
          <>
            <Verdict group={group} />
            <Figures group={group} />
            {group.points.length > 1 && <LagPlots points={group.points} />}
            <Tabs
              label="Parts of the group"
              tabs={[
                { label: "Partitions", href: hrefWith({ tab: null, sort: null }), isCurrent: !showsMembers },
                { label: "Members", href: hrefWith({ tab: "members", sort: null }), isCurrent: showsMembers },
              ]}
            />
            {showsMembers ? <Members group={group} /> : <Partitions group={group} />}
          </>
        )}
      </Await>
    </Page>
  );
}

/** Returns the lag of several partitions together. A value is null without partitions, or if it is unknown in any of them. */
const lagOf = (rows: readonly Offset[]) => ({
  lag: rows.length === 0 || rows.some(({ lag }) => lag === null) ? null : rows.reduce((sum, { lag }) => sum + lag!, 0),
  lagMs: rows.length === 0 || rows.some(({ lagMs }) => lagMs === null) ? null : rows.reduce((most, { lagMs }) => Math.max(most, lagMs!), 0),
});

function State({ group: { state, offsets } }: { readonly group: Group }) {
  const trouble = TROUBLES.find((kind) => offsets.some((row) => row.trouble === kind));
  return <StateBadge state={state} trouble={trouble} lagMs={lagOf(offsets).lagMs} />;
}

const perSecond = (rate: number | undefined) => rate === undefined ? "–" : `${formatCompact(rate)}/s`;

function Figures({ group: { offsets, members, points, coordinator } }: { readonly group: Group }) {
  const { lag, lagMs } = lagOf(offsets);
  const rates = recentRates(points);
  return (
    <Stats>
      <Stat label="Lag" hint="unread records">{formatLag(lag)}</Stat>
      <Stat label="Time behind" hint="age of the oldest unread record">{formatAge(lagMs)}</Stat>
      <Stat label="Consumed" hint={rates ? `producers write ${perSecond(rates.produced)}` : "not measured yet"}>
        {perSecond(rates?.consumed)}
      </Stat>
      <Stat label="Members" hint={`coordinated by node ${coordinator}`}>
        {members.length}
      </Stat>
    </Stats>
  );
}

function LagPlots({ points }: { readonly points: readonly LagPoint[] }) {
  const steps = points.flatMap((point, at): (Partial<LagPoint> & { atMs: number })[] => {
    const isBeforeGap = (points[at + 1]?.atMs ?? 0) > point.atMs + 2.5 * point.stepMs;
    return isBeforeGap ? [point, { atMs: point.atMs + point.stepMs }] : [point];
  });
  const timesMs = steps.map(({ atMs }) => atMs);
  const series = (label: string, name: keyof LagPoint) => ({ label, values: steps.map((step) => step[name] ?? null) });
  const rates = [series("Produced", "producedPerSecond"), series("Consumed", "consumedPerSecond")];
  return (
    <div class="grid">
      <Plot title="Lag" height={120} timesMs={timesMs} series={[series("Records", "lag")]} format={formatCompact} />
      <Plot
        title="Time behind"
        height={120}
        timesMs={timesMs}
        series={[series("Oldest unread", "lagMs")]}
        unit="ms"
        format={formatDuration}
      />
      <Plot title="Records per second" height={120} timesMs={timesMs} series={rates} format={formatCompact} />
    </div>
  );
}

function Partitions({ group: { offsets, members } }: { readonly group: Group }) {
  const owners = ownersOf(members);
  const ownerOf = (row: Offset) => owners.get(partitionName(row))?.clientId;
  const columns: Column<Offset>[] = [
    {
      label: "Topic",
      cell: ({ topic }) => (
        <a href={href(["topics", topic])}>
          <Name>{topic}</Name>
        </a>
      ),
      sortBy: ({ topic }) => topic,
    },
    { label: "Partition", cell: ({ partition }) => partition, sortBy: ({ partition }) => partition, isNumeric: true, width: 90 },
    { label: "Member", cell: (row) => <Name>{ownerOf(row) ?? "–"}</Name>, sortBy: ownerOf, width: 150, isSecondary: true },
    { label: "Committed", cell: (row) => <Committed row={row} />, isNumeric: true, width: 190, isSecondary: true },
    {
      label: "End",
      cell: ({ endOffset }) => formatCount(endOffset),
      sortBy: ({ endOffset }) => endOffset,
      isNumeric: true,
      width: 120,
      isSecondary: true,
    },
    ...LAG_COLUMNS,
  ];
  const empty = <Empty title="No committed offsets">Partitions appear here when a consumer commits an offset.</Empty>;
  return <Table label="Partitions" rows={offsets} columns={columns} keyOf={partitionName} empty={empty} />;
}

function Committed({ row }: { readonly row: Offset }) {
  const { committedOffset, committedAtMs, startOffset, unreadOffset, trouble } = row;
  const text = formatCount(committedOffset);
  const isDeleted = startOffset !== null && Number(committedOffset) < startOffset;
  const deleted = isDeleted ? `. The records before offset ${startOffset} were deleted before the group read them` : "";
  return (
    <span title={`Committed at ${formatTime(committedAtMs)}${deleted}`}>
      {isDeleted ? <Badge tone="warning">Deleted</Badge> : trouble && <TroubleBadge trouble={trouble} />}{" "}
      {unreadOffset === null ? text : <RecordLink {...row} offset={unreadOffset}>{text}</RecordLink>}
    </span>
  );
}

const assignmentText = ({ assignment }: Member): string =>
  assignment === null
    ? "Unknown format"
    : assignment.map(({ topic, partitions }) => `${topic}: ${partitions.join(", ")}`).join("; ") || "None";

function Members({ group: { members, offsets, protocol } }: { readonly group: Group }) {
  const owners = ownersOf(members);
  const byMember = Map.groupBy(offsets, (row) => owners.get(partitionName(row)));
  const rows = members.map((member) => ({ ...member, ...lagOf(byMember.get(member) ?? []) }));
  const columns: Column<typeof rows[number]>[] = [
    { label: "Client", cell: ({ clientId }) => <Name>{clientId}</Name>, sortBy: ({ clientId }) => clientId },
    {
      label: "Host",
      cell: ({ clientHost }) => clientHost.replace(/^\//, ""),
      sortBy: ({ clientHost }) => clientHost,
      width: 130,
      isSecondary: true,
    },
    {
      label: "Member id",
      cell: ({ memberId, instanceId }) => <Name>{instanceId === null ? memberId : `${instanceId} (static)`}</Name>,
      isSecondary: true,
    },
    {
      label: `Partitions${protocol && ` (${protocol.slice(0, 20)})`}`,
      cell: (member) => <Name>{assignmentText(member)}</Name>,
      width: 280,
      isSecondary: true,
    },
    ...LAG_COLUMNS,
  ];
  const empty = <Empty title="No members">Start a consumer with this group id.</Empty>;
  return <Table label="Members" rows={rows} columns={columns} keyOf={({ memberId }) => memberId} empty={empty} />;
}
