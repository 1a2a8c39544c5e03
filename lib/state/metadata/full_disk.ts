/** Decides whether the other brokers should take over from a broker whose disk is full. */
import type { NodeId } from "../../protocol/ids.ts";
import type { MetadataImage } from "./image.ts";

/**
 * Returns whether all partitions on the broker would still have enough in-sync replicas to accept writes without it. If not, a broker with
 * a full disk stays unfenced: fencing would not restore writes, and the broker can still serve reads and deletions.
 * @param minInSync returns `min.insync.replicas` for the settings of a topic.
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
