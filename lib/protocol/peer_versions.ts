/**
 * Supported version range of the protocol between nodes. One range covers all messages between nodes: increase it whenever one of them
 * changes. Nodes without a common version refuse to connect, and report which node needs an upgrade.
 */
export const PEER_VERSIONS = { minVersion: 1, maxVersion: 1 } as const;

/** The versions in the form that message declarations need. */
export const PEER_MESSAGE_VERSIONS = [PEER_VERSIONS.minVersion, PEER_VERSIONS.maxVersion] as const;
