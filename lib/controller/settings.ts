/** Settings of the controller. Some of them apply only when a new cluster is created. */
import type { NodeId, Uuid } from "../protocol/ids.ts";
import { defaultRaftSettings, type RaftSettings } from "../raft/mod.ts";
import { type MetadataRules, VERSION_LEVEL_MAX } from "../state/mod.ts";
import { defaultRaftDriverSettings, type RaftDriverSettings } from "./quorum/raft_driver.ts";
import { BASE_ROUND_TRIP_MAX_MS, type MeasuredRoundTrips, RoundTrips } from "../peers/mod.ts";

export interface ControllerSettings {
  readonly nodeId: NodeId;
  /** Voters of a new cluster. An existing cluster has its voters in the Raft log. */
  readonly voters: readonly NodeId[];
  /** `controller.quorum.size` without dynamic overrides, and the current `controller.quorum.replace.after.ms`. */
  readonly quorum: { readonly size: string; readonly replaceAfterMs: number };
  /** See `RaftOptions.mayFound`. */
  readonly mayFound?: () => boolean;
  /** Id of a new cluster. If null, a random id is generated. */
  readonly clusterId: Uuid | null;
  readonly rules: MetadataRules;
  readonly raft: RaftSettings;
  readonly driver: RaftDriverSettings;
  readonly roundTrips: MeasuredRoundTrips;
  /** Version of the executable. */
  readonly release: string;
  /** Highest version level that this node supports. Only the simulator and tests lower it. */
  readonly levelMax: number;
  /** Time after which the version level rises, once all nodes support a higher one. -1 means never. */
  readonly levelDelayMs: number;
  /** Number of producer ids that a node reserves at a time (KIP-730). The unused ones are lost when the node stops. */
  readonly producerIdBlock: number;
  /**
   * Timeout for startup, which includes electing a leader and the first commit. Set it to Infinity to wait indefinitely for other nodes.
   */
  readonly startMs: number;
  /** Time without a response after which a broker is fenced, in addition to the measured round trip. */
  readonly sessionMs: number;
  /** Returns the time that replaces a shorter `sessionMs` while most nodes have pauses (`Delays.toleratedMs`). */
  readonly toleratedPauseMs: () => number;
  /** Delay before leadership moves back to a partition's preferred replica, once that replica is in sync again. */
  readonly preferredLeaderDelayMs: number;
}

/** Returns the settings of a single-node cluster. */
export function loneController(nodeId: NodeId, rules: MetadataRules, clusterId: Uuid | null = null): ControllerSettings {
  return {
    nodeId,
    voters: [nodeId],
    quorum: { size: "auto", replaceAfterMs: 300_000 },
    clusterId,
    rules,
    raft: defaultRaftSettings,
    driver: defaultRaftDriverSettings,
    roundTrips: new RoundTrips(),
    release: "",
    levelMax: VERSION_LEVEL_MAX,
    levelDelayMs: 0,
    producerIdBlock: 1_000,
    startMs: 30_000,
    sessionMs: 1_000,
    toleratedPauseMs: () => 0,
    preferredLeaderDelayMs: 5_000,
  };
}

/**
 * Returns Raft settings that follow the limits of all nodes. A lease is as short as the lowest limit demands, and each wait for the end of
 * another node's lease is as long as the highest limit demands. Nodes with different limits are therefore safe.
 * Elections begin only after the pause that the cluster tolerates.
 */
export function raftSettingsFor(roundTrips: RoundTrips, toleratedPauseMs: () => number): RaftSettings {
  // A lease is already one round trip old when it arrives.
  const { leaseMs, voteRefusalMs, electionMinMs } = defaultRaftSettings;
  return {
    ...defaultRaftSettings,
    get leaseMs() {
      return leaseMs + roundTrips.lowestLimitMs - BASE_ROUND_TRIP_MAX_MS;
    },
    get voteRefusalMs() {
      return voteRefusalMs + roundTrips.highestLimitMs - BASE_ROUND_TRIP_MAX_MS;
    },
    get electionMinMs() {
      return Math.max(electionMinMs, this.voteRefusalMs, toleratedPauseMs());
    },
    get electionMaxMs() {
      return this.electionMinMs + Math.max(electionMinMs, this.voteRefusalMs);
    },
  };
}
