/** Decides whether the other brokers should take over from a broker whose disk is full. */
import type { NodeId } from "../../protocol/ids.ts";
import type { MetadataImage } from "./image.ts";

/**
 * Returns whether every partition on broker `id` has enough other in-sync replicas to accept writes.
 *
 * A broker with a full disk is fenced only if this is true. Otherwise fencing would not restore writes, and would also stop the broker from
 * serving reads and deletions.
 * @param minInSync returns a topic's `min.insync.replicas`, given its configs.
 */
export function canBeSpared(
  { topics }: MetadataImage,
  id: NodeId,
  minInSync: (configs: ReadonlyMap<string, string>) => number,
): boolean {
  for (const { configs, partitions } of topics.values()) {
    const needed = minInSync(configs);
    for (const { replicas, isr } of partitions) {
      if (!replicas.includes(id)) continue;
      const others = isr.length - (isr.includes(id) ? 1 : 0);
      if (others < Math.min(needed, replicas.length)) return false;
    }
  }
  return true;
}
