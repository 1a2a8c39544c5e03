/** Settings of the controller. Some of them apply only when a new cluster is created. */
import type { NodeId, Uuid } from "../protocol/ids.ts";
import { defaultRaftSettings, type RaftSettings } from "../raft/mod.ts";
import type { MetadataRules } from "../state/mod.ts";
import { defaultRaftDriverSettings, type RaftDriverSettings } from "./quorum/raft_driver.ts";
import { type MeasuredRoundTrips, RoundTrips } from "./round_trips.ts";

export interface ControllerSettings {
  readonly nodeId: NodeId;
  /** Voters of a new cluster. An existing cluster has its voters in the Raft log. */
  readonly voters: readonly NodeId[];
  /** Id of a new cluster. If null, a random id is generated. */
  readonly clusterId: Uuid | null;
  readonly rules: MetadataRules;
  readonly raft: RaftSettings;
  readonly driver: RaftDriverSettings;
  readonly roundTrips: MeasuredRoundTrips;
  /** Feature levels of a new cluster. */
  readonly features: ReadonlyMap<string, number>;
  /** Number of producer ids that a node reserves at a time (KIP-730). The unused ones are lost when the node stops. */
  readonly producerIdBlock: number;
  /**
   * Timeout for startup, which includes electing a leader and the first commit. Set it to Infinity to wait indefinitely for other nodes.
   */
  readonly startMs: number;
  /** Time without a response after which a broker is fenced, in addition to the measured round trip. */
  readonly sessionMs: number;
  /** Delay before leadership moves back to a partition's preferred replica, once that replica is in sync again. */
  readonly preferredLeaderDelayMs: number;
}

/** Returns the settings of a single-node cluster. */
export function loneController(nodeId: NodeId, rules: MetadataRules, clusterId: Uuid | null = null): ControllerSettings {
  return {
    nodeId,
    voters: [nodeId],
    clusterId,
    rules,
    raft: defaultRaftSettings,
    driver: defaultRaftDriverSettings,
    roundTrips: new RoundTrips(),
    features: new Map(),
    producerIdBlock: 1_000,
    startMs: 30_000,
    sessionMs: 1_000,
    preferredLeaderDelayMs: 5_000,
  };
}
