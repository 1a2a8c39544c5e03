/**
 * The version level of the cluster. It decides which records, commands and messages the nodes may write, so that nodes of different
 * versions can work together during an upgrade (decision 59). It is stored as a feature (KIP-584).
 */
import { type Refusal, refused } from "./commands.ts";
import type { MetadataImage } from "./image.ts";

export const VERSION_FEATURE = "barnabas.version";

/** The version levels, each named after what it adds. */
export const VERSION_LEVELS = {
  /** Also the level of a cluster that has never stored one. */
  first: 1,
  /** Nodes join and leave, voters change, and partitions move. */
  elastic: 2,
} as const;

/** The highest level that this version supports. */
export const VERSION_LEVEL_MAX: number = VERSION_LEVELS.elastic;

type Features = Pick<MetadataImage, "features">;

export const versionLevel = ({ features }: Features): number => features.get(VERSION_FEATURE) ?? VERSION_LEVELS.first;

/**
 * Returns a refusal if the cluster is below `level`, and null otherwise.
 * @param action completes the sentence "Cannot …", for example "move partitions".
 */
export function refusalBelowLevel(image: Features, level: number, action: string): Refusal | null {
  if (versionLevel(image) >= level) return null;
  return refused(
    "UNSUPPORTED_VERSION",
    `Cannot ${action}: this needs version level ${level}, and the cluster has level ${versionLevel(image)}. ` +
      `Upgrade all nodes, then run "barnabas cluster upgrade"`,
  );
}
