/** Decides whether two nodes may connect to each other. Both sides check the same rules. The message is `Hello` in `messages.ts`. */
import { APIS, type NodeId, PEER_VERSIONS, type Uuid, ZERO_UUID } from "../protocol/mod.ts";
import type { PeerSecurity } from "./authentication.ts";
import type { JoinProblem, JoinRequest, JoinResponse } from "./join.ts";
import { type Announcement, NO_ANNOUNCEMENT, type NodeList } from "./node_list.ts";
import type { RoundTrips } from "./round_trips.ts";

/** Name that identifies Raft connections in the handshake between nodes. */
export const RAFT_PURPOSE = "raft";

/** The executable of a node, and its part in an upgrade (decision 59). */
export interface Release {
  /** Version of the executable. */
  readonly release: string;
  /** The node's `version.level.delay.ms`. */
  readonly levelDelayMs: number;
  /** Versions of the protocol between nodes. The lowest one rises with the version level of the cluster. */
  readonly minVersion: number;
  readonly maxVersion: number;
}

/** Data with which a node introduces itself in the handshake. */
export interface Introduction extends Announcement, Partial<Release> {
  /** Null if the node does not belong to a cluster yet. */
  readonly clusterId: string | null;
  readonly nodeId: number;
  /** Identifies the process. A restarted node has a new one. */
  readonly incarnationId: Uuid;
  /** Ids of the nodes that have founded the cluster. See `VoterRule`. */
  readonly voters: readonly number[];
  readonly minVersion: number;
  readonly maxVersion: number;
  readonly roundTripMaxMs: number;
  /** The Kafka APIs that the node serves. */
  readonly apis: readonly { readonly key: number; readonly maxVersion: number }[];
}

/** The voters that this node names in the handshake, and the rule for those of other nodes. The controller supplies both. */
export interface VoterRule {
  readonly ids: readonly NodeId[];
  /** Returns why the voters of the two nodes do not fit together, and what to do about it. Returns null if they fit. */
  problemBetween(own: Introduction, other: Introduction): string | null;
}

/** The properties of this node that it sends in the handshake. */
export interface LocalNode {
  readonly nodeId: NodeId;
  readonly incarnationId: Uuid;
  readonly voters: VoterRule;
  /** Returns null until the node belongs to a cluster. */
  clusterId(): Uuid | null;
  /** Default: all versions of the protocol. */
  readonly release?: () => Release;
  /** Calls `done` when the disk has completed a sync. Absent if the node has no disk. */
  readonly probeDisk?: (done: () => void) => void;
  /** Absent if the node has no usable data directory. */
  readonly disk?: LocalDisk;
  /** Default: no encryption and no authentication. */
  readonly security?: PeerSecurity;
  /** Absent if only `PeerNetwork.setNodes` changes the list of nodes. */
  readonly cluster?: LocalCluster;
}

/** The means with which nodes join, move and leave (decision 55). */
export interface LocalCluster {
  readonly nodes: NodeList;
  /** Called when another node reports that the cluster has removed this one. */
  removed(): void;
  /** Whether the cluster has a list of nodes, and this node knows its controller. */
  readonly hasController?: boolean;
  /** Called when a node of another cluster, which has a controller, expects this node's id at this node's address. */
  claimedBy?(other: Introduction): void;
  /** Answers a node that has authenticated. Absent if this node does not listen. */
  answer?(request: JoinRequest, remoteHost: string): Promise<JoinResponse | JoinProblem>;
}

/** One process of a node, with its data directory. */
interface ProcessOnDisk {
  readonly nodeId: number;
  readonly directoryId: Uuid;
  readonly incarnationId: Uuid;
}

/** A summary of a Raft log: its commit index, and the first entry of each of its latest terms (decision 95). */
export interface RaftHistory {
  readonly commit: number;
  readonly terms: readonly Readonly<Record<"index" | "term" | "id" | "wallMs", number>>[];
}

/** The means with which nodes find out that one of them has forgotten what it had confirmed (decision 35). */
export interface LocalDisk {
  readonly directoryId: Uuid;
  /** WAL progress at the start of this process. */
  readonly recoveredSequence: number;
  /** Whether this node has not caught up with a leader yet. It must then not follow a node that is an old copy. */
  readonly isStarting: boolean;
  /** Knows the WAL progress of the other nodes. */
  readonly witness: {
    record(report: ProcessOnDisk & { readonly sequence: number }): void;
    /** Returns the WAL progress that earlier processes have reported for the data directory. */
    sequenceBefore(process: ProcessOnDisk): number;
  };
  /** Returns the WAL progress to report to other nodes, or null while this node is a learner. */
  sequence(): number | null;
  /**
   * Compares this node's WAL with the progress that it has reported to another node before its start.
   * Returns why this node must not talk to other nodes, or null.
   */
  check(node: NodeId, reportedSequence: number): string | null;
  /** Returns null until the Raft log is open. */
  history(): RaftHistory | null;
  /** Returns why the two nodes must not talk to each other because their Raft logs have forked, or null. */
  compare(node: number, history: RaftHistory): string | null;
}

/** Creates the introduction of this node for the handshake, and checks those of other nodes. */
export class Identity {
  readonly nodeId: NodeId;
  readonly disk: LocalDisk | null;
  readonly voters: VoterRule;
  readonly cluster: LocalCluster | null;
  readonly #local: LocalNode;
  readonly #nodes: () => readonly NodeId[];
  readonly #roundTrips: RoundTrips;
  /**
   * The first cluster id received from a peer. A node that has no cluster id yet presents this id in later handshakes. That keeps the node
   * from connecting to two different clusters.
   */
  #firstClusterId: string | null = null;
  /** The introduction of each node at its latest handshake. */
  readonly #introductions = new Map<number, Introduction>();

  /** @param nodes returns the current list of nodes. */
  constructor(local: LocalNode, nodes: () => readonly NodeId[], roundTrips: RoundTrips) {
    this.nodeId = local.nodeId;
    this.disk = local.disk ?? null;
    this.voters = local.voters;
    this.cluster = local.cluster ?? null;
    this.#local = local;
    this.#nodes = nodes;
    this.#roundTrips = roundTrips;
  }

  introduce(): Introduction {
    const { nodeId, incarnationId } = this.#local;
    const clusterId = this.#local.clusterId() ?? this.#firstClusterId;
    return {
      ...this.cluster?.nodes.announcement ?? NO_ANNOUNCEMENT,
      nodeId,
      incarnationId,
      clusterId,
      voters: this.voters.ids,
      ...PEER_VERSIONS,
      ...this.#local.release?.(),
      roundTripMaxMs: this.#roundTrips.ownLimitMs,
      apis: APIS,
    };
  }

  /** See `problemBetween`. */
  problemWith(other: Introduction): string | null {
    return problemBetween(this.introduce(), other, this.voters, this.#nodes());
  }

  /** Remembers the cluster, the version and the round-trip limit of the other node. Call this after each successful handshake. */
  accepted(other: Introduction): void {
    const { nodeId, clusterId, roundTripMaxMs } = other;
    this.cluster?.nodes.adoptOrigin(nodeId, other);
    this.#introductions.set(nodeId, other);
    this.#firstClusterId ??= clusterId;
    this.#roundTrips.announced(nodeId, roundTripMaxMs);
  }

  /** Returns the introduction of a node at its latest handshake with this process, or null if there was none. */
  introductionOf(node: NodeId): Introduction | null {
    return this.#introductions.get(node) ?? null;
  }
}

/** Returns the highest version that both nodes support. Call it only if `problemBetween` returns null. */
export const commonVersion = (one: Introduction, other: Introduction): number => Math.min(one.maxVersion, other.maxVersion);

/** Returns why the two nodes must not talk to each other, and what to do about it. Returns null if there is no such reason. */
export function problemBetween(own: Introduction, other: Introduction, voters: VoterRule, nodes: readonly number[]): string | null {
  if (own.clusterId !== null && other.clusterId !== null && own.clusterId !== other.clusterId) {
    return `node ${other.nodeId} belongs to cluster "${other.clusterId}", and node ${own.nodeId} to cluster "${own.clusterId}". ` +
      "Check the addresses in the list of voters, and the data directories of both nodes";
  }
  if (own.nodeId === other.nodeId) {
    return own.incarnationId === other.incarnationId
      ? `node ${own.nodeId} has connected to itself. Correct the addresses in its list of voters`
      : duplicate(own.nodeId);
  }
  const voterProblem = voters.problemBetween(own, other);
  if (voterProblem !== null) return voterProblem;
  const originProblem = problemOfOrigins(own, other);
  if (originProblem !== null) return originProblem;
  // A node with a newer list may have joined while this one was down.
  if (!nodes.includes(other.nodeId) && other.listIndex <= own.listIndex) {
    if (own.listIndex > 0) return removed(other.nodeId);
    return `node ${other.nodeId} is not one of the nodes ${nodes.toSorted((a, b) => a - b).join(", ")}. Correct its id`;
  }
  if (own.maxVersion < other.minVersion || other.maxVersion < own.minVersion) {
    const older = own.maxVersion < other.minVersion ? own : other;
    return `node ${own.nodeId} supports versions ${own.minVersion} to ${own.maxVersion} of the protocol between nodes, ` +
      `and node ${other.nodeId} versions ${other.minVersion} to ${other.maxVersion}. Upgrade node ${older.nodeId}`;
  }
  return null;
}

/** Tells clusters apart that have the same cluster id and the same founders, for example because a founder has lost its data. */
function problemOfOrigins(own: Introduction, other: Introduction): string | null {
  if (own.originId === other.originId) return null;
  const without = [own, other].find(({ originId }) => originId === ZERO_UUID);
  // Several founders start a cluster only together, and not after they have seen an origin. A single one has started it already.
  if (without !== undefined && without.voters.length > 1) return null;
  return `node ${own.nodeId} and node ${other.nodeId} belong to two clusters that were started separately. ` +
    'If one of them has lost its data, start it with an empty directory, "--join" and its "--node-id"';
}

export const removed = (id: number): string => `node ${id} was removed from the cluster`;

/** Returns the error message for an address that leads to another node than expected. */
export const wrongNode = (expected: number, found: number): string =>
  `the address of node ${expected} leads to node ${found}. Correct the address in the list of voters`;

/** Returns the error message for a node that has forgotten what it had reported to the local one. */
export const oldCopy = (other: number, own: number): string =>
  `node ${other} has an old copy of its data directory, so node ${own} does not follow it. If node ${own} keeps waiting, only it may have ` +
  `the later records: stop all nodes and run "barnabas cluster rescue" there`;

export const duplicate = (id: number): string => `two running nodes have the id ${id}. Give each node its own id`;
