/** Decides whether the other brokers should take over from a broker whose disk is full. */
import { effectiveMinInSync, type NodeId } from "../../protocol/mod.ts";
import type { MetadataImage } from "./image.ts";
import { type MetadataRules, minInSyncOf } from "./rules.ts";

/**
 * Returns whether every partition on broker `id` would still meet `min.insync.replicas` without that broker.
 *
 * A broker with a full disk is fenced only in this case. In any other case, writes would fail even after fencing, so it is better that the
 * broker keeps serving reads and deletions.
 */
export function canBeSpared(image: MetadataImage, id: NodeId, rules: MetadataRules): boolean {
  for (const { configs, partitions } of image.topics.values()) {
    const needed = minInSyncOf(image, configs, rules);
    for (const { replicas, isr } of partitions) {
      if (!replicas.includes(id)) continue;
      const others = isr.length - (isr.includes(id) ? 1 : 0);
      if (others < effectiveMinInSync(needed, { replicas })) return false;
    }
  }
  return true;
}
