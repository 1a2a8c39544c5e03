/**
 * Notices that records have expired by a clock in the future. A single node cannot tell such a clock from a long downtime, but the mistake
 * shows when the clock is corrected. The records then count as lost, so they stay in the bucket, and `doctor` reports them. Pure.
 */
import { isProtectedTopic } from "../../state/mod.ts";
import type { Draft } from "../catalog/catalog.ts";
import type { Snapshot } from "../catalog/types.ts";

/** A smaller error of the clock is ignored. */
export const CLOCK_ERROR_MS = 3_600_000;

/**
 * Call this before the draft notes any deletion, because that replaces the previous one of its topic. Returns the names of the topics.
 * @param nowRunMs see `ManifestHeader.runMs`.
 */
export function noteEarlyExpiry(draft: Draft, nowRunMs: number): readonly string[] {
  const { catalog: { deletions, snapshots, topics }, nowMs } = draft;
  // A right clock has advanced at least as far as the run time. If no snapshot shows that, the present clock is the wrong one.
  const agreesWithClock = ({ atMs, runMs = -Infinity }: Snapshot) => nowMs - atMs >= nowRunMs - runMs - CLOCK_ERROR_MS;
  if (!snapshots.some(agreesWithClock)) return [];
  const names: string[] = [];
  for (const { expiryMs = 0, ...deletion } of deletions) {
    const { topicId, name } = deletion.metadata;
    if (expiryMs <= nowMs + CLOCK_ERROR_MS || !topics.has(topicId) || isProtectedTopic(name)) continue;
    // Without its time of expiry, the deletion is not reported again after a confirmation.
    draft.add({ type: "deletion", deletion });
    draft.noteDeletion(deletion.metadata, "lost");
    names.push(name);
  }
  return names;
}
