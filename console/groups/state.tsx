/** The state of a group, in which trouble comes before the state of the protocol, and the link to its oldest unread record. */
import { Badge, type Children, href, may } from "../ui/mod.ts";
import { isRebalancing, LATE_MS } from "./lag_cause.ts";
import type { Trouble } from "./types.ts";

/** The more urgent kind comes first. */
export const TROUBLES: readonly Trouble[] = ["stuck", "far-behind"];

export function TroubleBadge({ trouble, count }: { readonly trouble: Trouble; readonly count?: number }) {
  const [tone, text] = trouble === "stuck" ? ["bad", "Stuck"] as const : ["warning", "Far behind"] as const;
  return <Badge tone={tone}>{count === undefined ? text : `${count} ${text.toLowerCase()}`}</Badge>;
}

interface StateProps {
  readonly state: string;
  readonly trouble: Trouble | undefined;
  readonly lagMs: number | null;
}

/** Only a group that is known to keep up is green. */
export function StateBadge({ state, trouble, lagMs }: StateProps) {
  if (trouble) return <TroubleBadge trouble={trouble} />;
  if (isRebalancing(state)) return <Badge tone="warning">Rebalancing</Badge>;
  const keepsUp = state === "Stable" && lagMs !== null && lagMs < LATE_MS;
  return <Badge tone={keepsUp ? "good" : "neutral"}>{state === "Empty" ? "No members" : state}</Badge>;
}

interface RecordProps extends Children {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

export function RecordLink({ topic, partition, offset, children }: RecordProps) {
  if (!may("read", "topic", topic)) return <>{children}</>;
  // The list starts at the record, because a consumer that commits whole batches may fail on a later one.
  const query = { record: `${partition}:${offset}`, partitions: partition, order: "oldest", offset };
  return <a href={href(["topics", topic, "records"], query)}>{children}</a>;
}
