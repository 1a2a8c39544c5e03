/** The state of the replicas of a topic. */
import { Badge, formatCount, hasMajority } from "../ui/mod.ts";
import type { TopicSummary } from "./model.ts";

export function Health({ topic: { leaderlessCount, underReplicatedCount, movingCount } }: { readonly topic: TopicSummary }) {
  // Without a majority, the metadata cannot record a failure.
  if (!hasMajority.value) return <Badge>Unknown</Badge>;
  if (leaderlessCount > 0) return <Badge tone="bad">{formatCount(leaderlessCount)} without leader</Badge>;
  if (underReplicatedCount > 0) return <Badge tone="warning">{formatCount(underReplicatedCount)} under-replicated</Badge>;
  if (movingCount > 0) return <Badge tone="accent">{formatCount(movingCount)} moving</Badge>;
  return <Badge tone="good">Healthy</Badge>;
}
