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
  /** Share groups: their records in `__consumer_offsets`, and their requests between nodes. */
  queues: 3,
  /** The bucket: its records in the metadata, and its requests between nodes. */
  bucket: 4,
  /** Tiered storage: the start offsets in the metadata, and chunks with an index. */
  tiering: 5,
  /** The groups of a token, in forwarded requests and in sessions. */
  userGroups: 5,
  /** The fault model: doubtful replicas in the metadata, and elections that compare logs. */
  faultModel: 6,
  /** The lineage of the bucket: the metadata announces each manifest. */
  lineage: 7,
} as const;

/** What each level permits, starting with level 1. Never change the row of a released level: add a level instead. */
const LEVELS = [
  { lastRecordId: 16, peerVersion: 5 },
  { lastRecordId: 24, peerVersion: 6 },
  { lastRecordId: 24, peerVersion: 7 },
  { lastRecordId: 26, peerVersion: 8 },
  { lastRecordId: 27, peerVersion: 9 },
  { lastRecordId: 29, peerVersion: 10 },
  { lastRecordId: 29, peerVersion: 11 },
] as const;

/** The highest level that this version supports. */
export const VERSION_LEVEL_MAX: number = LEVELS.length;

/** Returns the version of the protocol between nodes that all nodes of a cluster with this level must support. */
export const peerVersionOf = (level: number): number => LEVELS[level - 1]!.peerVersion;

/** Returns the highest level that a node supports, given its highest version of the protocol between nodes. */
export const levelOfPeerVersion = (version: number): number => LEVELS.findLastIndex(({ peerVersion }) => peerVersion <= version) + 1;

/** Returns the first level that has the record type with this number on disk. Infinity if no level has it. */
export const levelOfRecordId = (id: number): number => LEVELS.findIndex(({ lastRecordId }) => id <= lastRecordId) + 1 || Infinity;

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
