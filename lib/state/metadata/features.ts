/** Kafka's feature flags, such as `group.version`, and the levels that Barnabas supports. Source: KIP-584, KIP-848, KIP-890, KIP-932. */
import type { MetadataImage } from "./image.ts";

/** Highest supported level of each feature, which is also its default. Level 0 switches a feature off. */
export const FEATURE_LEVELS: ReadonlyMap<string, number> = new Map([
  // Level 1: groups can use the consumer protocol of KIP-848.
  ["group.version", 1],
  // Level 1: share groups (KIP-932). Level 2: their dead-letter topics (KIP-1191).
  ["share.version", 2],
  // Level 2: producers get a new epoch for each transaction. With lower levels, they use the older protocol.
  ["transaction.version", 2],
]);

/** Returns the cluster's level of each feature. A feature that was never set defaults to its highest supported level. */
export function featureLevels(image: Pick<MetadataImage, "features">): ReadonlyMap<string, number> {
  return new Map(Array.from(FEATURE_LEVELS.keys(), (name) => [name, featureLevel(image, name)]));
}

/** Returns the level of a feature in the cluster. 0 for an unknown feature. */
export function featureLevel(image: Pick<MetadataImage, "features">, name: string): number {
  return image.features.get(name) ?? FEATURE_LEVELS.get(name) ?? 0;
}
