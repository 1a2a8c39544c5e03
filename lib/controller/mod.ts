/** The cluster metadata, replicated with Raft. */
import type { Io } from "../io/io.ts";
import type { RaftStore } from "../storage/types.ts";
import { NodeController } from "./node_controller.ts";
import type { Peers } from "./quorum/raft_driver.ts";
import type { RemoteCommands } from "./commands/remote_commands.ts";
import type { ControllerSettings } from "./settings.ts";

export type * from "./types.ts";
export { CommandTooLarge, NotController } from "./errors.ts";
export { CommittedEntryLost } from "../raft/mod.ts";
export { NodeController } from "./node_controller.ts";
export { defaultRaftDriverSettings, type Peers, RaftDriver, type RaftDriverSettings, type RaftHost } from "./quorum/raft_driver.ts";
export type { FactExchange } from "./commands/fact_exchange.ts";
export { Balancer, type Planned } from "./balance/balancer.ts";
export { Isolation } from "./brokers/isolation.ts";
export { Membership, untilRegistered } from "./brokers/membership.ts";
export { DiskStalls, type StallState } from "./quorum/disk_stalls.ts";
export { RaftPeers, sameVoters } from "./quorum/raft_peers.ts";
export { RemoteCommands } from "./commands/remote_commands.ts";
export { hasLostData, logCopying } from "./brokers/replacement.ts";
export { followBrokerConfigs, followClusterSize, metadataRules } from "./configs.ts";
export { type ControllerSettings, loneController, raftSettingsFor } from "./settings.ts";
export { type LevelSettings, releaseOf, type VersionStatus } from "./version_levels.ts";
export { randomUuid } from "./uuid.ts";

/** Connections of the controller with the other nodes. */
export interface ControllerLinks {
  readonly raft: Peers;
  /** Null if this node cannot send commands to the others. */
  readonly commands: RemoteCommands | null;
  setController(controller: NodeController): void;
}

/**
 * Starts the controller and waits until the metadata is usable.
 * @param links Null if this node is the only voter.
 * @throws {UnreadableMetadata}
 * @throws {DeadlineExceeded}
 */
export async function openController(
  io: Io,
  settings: ControllerSettings,
  store: RaftStore,
  links: ControllerLinks | null,
): Promise<NodeController> {
  const controller = new NodeController(io, settings, store, links?.raft ?? null, links?.commands ?? null);
  links?.setController(controller);
  await controller.start();
  return controller;
}
