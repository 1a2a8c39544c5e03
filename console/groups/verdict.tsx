/** Says in plain words whether a group is behind, why, and what to do. */
import type { ComponentChildren } from "preact";
import { formatCompact, formatDuration, href, Notice, plural, type Tone } from "../ui/mod.ts";
import { lagCause, ownersOf, partitionName, type Rates } from "./lag_cause.ts";
import { RecordLink } from "./state.tsx";
import type { Group, Offset } from "./types.ts";

const NAMES_MAX = 5;

export function Verdict({ group }: { readonly group: Group }) {
  const [tone, headline, advice] = explain(group);
  return (
    <Notice tone={tone}>
      <strong>{headline}.</strong> {advice}
      <Uncommitted group={group} />
    </Notice>
  );
}

/** The broker does not know where a member reads before its first commit. */
function Uncommitted({ group: { members, offsets } }: { readonly group: Group }) {
  const committed = new Set(offsets.map(partitionName));
  const names = [...ownersOf(members).keys()].filter((name) => !committed.has(name));
  if (names.length === 0) return null;
  return (
    <p>The lag in {firstOf(names)} is unknown: a member has got no record there, never commits, or is stuck before its first commit.</p>
  );
}

/** Returns `a, b and 3 more`. */
export const firstOf = (names: readonly string[]): string =>
  names.slice(0, NAMES_MAX).join(", ") + (names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : "");

const namesOf = (partitions: readonly Offset[]) => firstOf(partitions.map(partitionName));
const bothRates = ({ consumed, produced }: Rates) =>
  `The group reads ${formatCompact(consumed)} records/s, and producers write ${formatCompact(produced)} records/s.`;

/** Adds links to the oldest unread records, and the names of the consumers that should read them. */
function withSuspects(advice: string, { members }: Group, partitions: readonly Offset[]) {
  const owners = ownersOf(members);
  const oldest = partitions.filter(({ lagMs }) => lagMs).sort((a, b) => b.lagMs! - a.lagMs!).slice(0, NAMES_MAX);
  return (
    <>
      {advice}
      {oldest.map((row) => {
        const client = owners.get(partitionName(row))?.clientId.slice(0, 100);
        return (
          <p key={partitionName(row)}>
            See <RecordLink {...row} offset={row.unreadOffset!}>offset {row.unreadOffset} of {partitionName(row)}</RecordLink>
            {client && ", and the log of "}
            <bdi>{client}</bdi>.
          </p>
        );
      })}
    </>
  );
}

function explain(group: Group): readonly [Tone, string, ComponentChildren] {
  const cause = lagCause(group);
  const lag = group.offsets.reduce((sum, { lag }) => sum + (lag ?? 0), 0);
  switch (cause.kind) {
    case "no-offsets":
      return ["neutral", "No committed offsets", "The lag appears when a consumer commits an offset."];
    case "caught-up":
      return ["good", "Up to date", "No records follow the committed offsets."];
    case "keeping-up":
      return ["good", "Keeping up", "All unread records are only seconds old. Consumers commit at intervals, so a small lag is normal."];
    case "no-leader": {
      const advice = (
        <>
          The leader of {namesOf(cause.partitions)} does not respond. See the <a href={href([])}>overview</a>.
        </>
      );
      return ["bad", "Partitions are not available", advice];
    }
    case "no-members":
      return ["warning", "Behind, because no consumer runs", `${plural(lag, "record")} unread. Start the application of this group.`];
    case "rebalancing":
      return ["warning", "Behind, because the group is rebalancing", REBALANCING];
    case "open-transaction": {
      const link = <a href={href(["transactions"])}>transactions</a>;
      const advice = <>Consumers with read_committed cannot pass it in {namesOf(cause.partitions)}. Find it under {link}.</>;
      return ["warning", "Behind, because a transaction is open", advice];
    }
    case "unassigned":
      return ["warning", `Behind, because no member reads ${namesOf(cause.partitions)}`, UNASSIGNED];
    case "stuck":
      return ["bad", "Stuck on a record", withSuspects(STUCK, group, cause.partitions)];
    case "few-partitions":
      return ["warning", `Behind only in ${namesOf(cause.partitions)}`, withSuspects(FEW_PARTITIONS, group, cause.partitions)];
    case "no-progress":
      return ["warning", "Behind, because its consumers commit nothing", withSuspects(NO_PROGRESS, group, group.offsets)];
    case "not-measured":
      return ["warning", "Behind", withSuspects("The rates appear after the next two samples.", group, group.offsets)];
    case "too-slow": {
      const canGrow = group.members.length < group.offsets.length;
      const advice = `${bothRates(cause.rates)} Add ${canGrow ? "consumers" : "partitions and consumers"}, or make the consumers faster.`;
      return ["warning", "Behind, because its consumers are too slow", advice];
    }
    case "catching-up": {
      const remaining = formatDuration(Math.ceil(lag / (cause.rates.consumed - cause.rates.produced)) * 1_000);
      return ["accent", "Behind, but catching up", `${bothRates(cause.rates)} At these rates it needs about ${remaining}.`];
    }
  }
}

const REBALANCING = "Partitions pause while they move between members. If this lasts, look for consumers that restart or exceed " +
  "max.poll.interval.ms.";
const STUCK = "A consumer hangs or keeps restarting. The cause is usually its oldest unread record, or one soon after it.";
const NO_PROGRESS = "They are connected, but stuck or paused.";
const UNASSIGNED = "Subscribe to the topic again, or delete its offsets if the group no longer needs it.";
const FEW_PARTITIONS = "The other partitions have no backlog. A consumer is stuck on a record, or frequent keys overload it.";
