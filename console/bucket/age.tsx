/** The age of the copy in the bucket, as a figure. */
import { formatDuration, type Responses, Stat } from "../ui/mod.ts";

const WITHOUT_AGE = {
  "restoring": ["Restoring", "the whole cluster"],
  "read-only": ["Read-only", "changes reach no bucket"],
  "fenced": ["Fenced", "this cluster does not write there"],
} as const;

export function AgeStat({ health: { state, ageMs, lagMs } }: { readonly health: Responses.BucketStatus["health"] }) {
  if (state !== "copying") return <Stat label="Copy in the bucket" hint={WITHOUT_AGE[state][1]}>{WITHOUT_AGE[state][0]}</Stat>;
  return <Stat label="Copy in the bucket" hint={`aim: at most ${formatDuration(lagMs)}`}>{formatDuration(Math.round(ageMs))} old</Stat>;
}
