/**
 * The version level of the cluster. It decides which records, commands and messages the nodes may write, so that nodes of different
 * versions can work together during an upgrade (decision 59). It is stored as a feature (KIP-584).
 */
import type { MetadataImage } from "./image.ts";

export const VERSION_FEATURE = "barnabas.version";

/** The version levels, each named after what it adds. Only unreleased executables had lower ones (decision 100). */
export const VERSION_LEVELS = {
  first: 5,
  /** The fault model: doubtful replicas in the metadata, and elections that compare logs. */
  faultModel: 6,
  /** The lineage of the bucket: the metadata announces each manifest. */
  lineage: 7,
} as const;

/** The last record type and the peer version of each level. Never change the row of a released level: add a level instead. */
const LEVELS = [
  { level: 5, lastRecordId: 27, peerVersion: 9 },
  { level: 6, lastRecordId: 29, peerVersion: 10 },
  { level: 7, lastRecordId: 29, peerVersion: 11 },
] as const;

/** The highest level that this version supports. */
export const VERSION_LEVEL_MAX: number = LEVELS.at(-1)!.level;

/** Returns the version of the protocol between nodes that all nodes of a cluster with this level must support. */
export const peerVersionOf = (level: number): number => LEVELS.find((row) => row.level === level)!.peerVersion;

/** Returns the highest level that a node supports, given its highest version of the protocol between nodes. */
export const levelOfPeerVersion = (version: number): number => LEVELS.findLast(({ peerVersion }) => peerVersion <= version)!.level;

/** Returns the first level that has the record type with this number on disk. Infinity if no level has it. */
export const levelOfRecordId = (id: number): number => LEVELS.find(({ lastRecordId }) => id <= lastRecordId)?.level ?? Infinity;

type Features = Pick<MetadataImage, "features">;

/** Returns the level in the metadata. It can be below the first one while a node replays the start of an old log. */
export const storedVersionLevel = ({ features }: Features): number => features.get(VERSION_FEATURE) ?? 1;

export const versionLevel = (image: Features): number => Math.max(storedVersionLevel(image), VERSION_LEVELS.first);
