/**
 * Supported versions of the protocol between nodes. All of its messages share one version number: add a version whenever any message
 * changes. Nodes without a common version refuse to connect, and report which node needs an upgrade.
 * Each version belongs to a version level (`state/metadata/version_level.ts`).
 */
export const PEER_VERSIONS = { minVersion: 9, maxVersion: 11 } as const;

/** `PEER_VERSIONS` as a [min, max] pair, for message declarations. */
export const PEER_MESSAGE_VERSIONS = [PEER_VERSIONS.minVersion, PEER_VERSIONS.maxVersion] as const;
