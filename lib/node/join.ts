/** Finds out which node of which cluster a data directory belongs to. An empty directory first joins the cluster (decision 55). */
import { type ClusterAddresses, formatAddress } from "../config/mod.ts";
import { type Address, type Io, sleep } from "../io/mod.ts";
import { type ClusterList, type JoinRequest, type JoinResponse, type PeerSecurity, requestJoin } from "../peers/mod.ts";
import { type NodeId, nodeId, type Uuid, ZERO_UUID } from "../protocol/mod.ts";
import { claimForJoin, DataDirectoryRefused, readIdentity, readNodeListFile, writeNodeListFile } from "../storage/mod.ts";
import { logOf } from "../telemetry/mod.ts";
import { SettingsRefused, type StartAttempt } from "./start_attempt.ts";

/** Timeout for one request. It includes an election of the controller. */
export const JOIN_MS = 10_000;
const RETRY_MS_MIN = 50;
const RETRY_MS_MAX = 1_000;
/** Time until the first log line about a cluster that cannot be joined, and between later ones. */
const FIRST_REPORT_MS = 3_000;
const REPORT_MS = 60_000;

const log = logOf("node");

export interface JoinOptions {
  readonly io: Io;
  readonly directory: string;
  readonly cluster: ClusterAddresses;
  readonly security: PeerSecurity;
  readonly attempt: StartAttempt;
  /** Called after each failed attempt that is repeated. */
  readonly onProblem: (problem: string) => void;
  /** The highest version level that this node supports. */
  readonly levelMax: number;
  /** Null if the settings have none. */
  readonly nodeId: NodeId | null;
  /** Null if the settings have none. */
  readonly clusterId: Uuid | null;
}

/** The place of a node in its cluster, as known before the metadata is opened. */
export interface Place {
  /** Null for the first node of a new cluster that has no id in its settings. */
  readonly nodeId: NodeId | null;
  /** The first voters of the cluster. Null if this node is the only one. */
  readonly founders: readonly NodeId[] | null;
  readonly list: ClusterList | null;
}

/** Reads the place from the data directory, or joins the cluster. @throws {SettingsRefused} @throws {DataDirectoryRefused} */
export async function findPlace(options: JoinOptions): Promise<Place> {
  const { io, directory, cluster, attempt } = options;
  const identity = await readIdentity(io, directory, attempt.deadline);
  const configured = cluster.voters.length > 1 ? cluster.voters.map(({ id }) => nodeId(id)) : null;
  if (identity === null || identity.clusterId === null) {
    return cluster.isFounder ? { nodeId: options.nodeId, founders: configured, list: null } : await join(options);
  }
  const list = await readNodeListFile(io, directory, attempt.deadline) as ClusterList | null;
  const founders = (identity.voters ?? [identity.nodeId]).map(nodeId);
  const isAlone = founders.length === 1 && founders[0] === identity.nodeId && (list?.nodes.length ?? 1) === 1;
  if (isAlone && !cluster.isFounder) {
    throw new DataDirectoryRefused(
      `Cannot use data directory "${directory}" to join a cluster: it has the data of a single node. Use an empty directory. ` +
        'Or start this node with "--peer-listen" instead, and let the other nodes join it',
    );
  }
  // Without a list, the settings name the nodes. The storage then checks that they are still the founders.
  const usesSettings = cluster.isFounder && (list === null || isAlone) && configured !== null;
  return { nodeId: options.nodeId ?? nodeId(identity.nodeId), founders: usesSettings ? configured : founders, list };
}

async function join(options: JoinOptions): Promise<Place> {
  const { io, directory, cluster, attempt } = options;
  await checkPort(io, cluster.listen, attempt);
  const claim = await claimForJoin(io, directory, attempt.deadline);
  try {
    const request = {
      ...joinRequest(cluster, claim.directoryId),
      nodeId: options.nodeId ?? -1,
      clusterId: options.clusterId,
      versionLevelMax: options.levelMax,
    };
    const response = await untilJoined(options, request);
    attempt.renewDeadline();
    const place = { nodeId: nodeId(response.nodeId), founders: response.founders.map(nodeId), list: listIn(response) };
    await writeNodeListFile(io, directory, place.list, attempt.deadline);
    await claim.joined({ nodeId: place.nodeId, clusterId: response.clusterId as Uuid, voters: place.founders }, attempt.deadline);
    log("info", "Joined the cluster", { node: place.nodeId, cluster: response.clusterId });
    return place;
  } finally {
    claim.release();
  }
}

/** Fails if this node cannot listen for the others. After the join, the cluster would keep a node that never runs. */
async function checkPort(io: Io, address: Address, attempt: StartAttempt): Promise<void> {
  const listener = await io.net.listen(address, (socket) => {
    socket.destroy();
    return { onData() {}, onDrain() {}, onClose() {} };
  }, attempt.deadline);
  listener.close();
}

export const joinRequest = ({ advertised, isBroker, mayVote }: ClusterAddresses, directoryId: Uuid) => ({
  ...advertised,
  isBroker,
  mayVote,
  directoryId,
  originId: ZERO_UUID,
  isLookup: false,
});

export const listIn = ({ originId, listIndex, nodes }: JoinResponse): ClusterList => ({
  originId,
  index: listIndex,
  nodes: nodes.map(({ id, host, port, hasMoved, hasReported }) => ({
    id: nodeId(id),
    address: { host, port },
    hasMoved: hasReported ? hasMoved : null,
  })),
});

/** Asks each contact in turn. Has no time limit, because the other nodes may start at any time. */
async function untilJoined(
  { io, cluster: { contacts }, security, attempt, onProblem }: JoinOptions,
  request: JoinRequest,
): Promise<JoinResponse> {
  const problems = new Map<Address, string>();
  const wasUnused = attempt.isUnused;
  let reportAt = io.clock.mono() + FIRST_REPORT_MS;
  for (let round = 0;; round++) {
    for (const contact of contacts) {
      // The cluster may know this directory from now on. A later start must ask with the same one, or it would get a second id.
      attempt.isUnused = () => false;
      const response = await attempt.unlessInterrupted(requestJoin(io, security, contact, request, io.deadlines.in("join", JOIN_MS)));
      if (response.problem === null) return response;
      const problem = `"${formatAddress(contact.host, contact.port)}": ${response.problem}`;
      if (response.isFinal && problems.size === 0) attempt.isUnused = wasUnused;
      if (response.isFinal) throw new SettingsRefused(`Cannot join the cluster at ${problem}`);
      problems.set(contact, problem);
      onProblem(`Waiting to join the cluster at ${[...problems.values()].join("; ")}`);
    }
    if (io.clock.mono() >= reportAt) {
      log("warn", "Waiting to join the cluster", { problems: [...problems.values()] });
      reportAt = io.clock.mono() + REPORT_MS;
    }
    const waitMs = Math.min(RETRY_MS_MAX, RETRY_MS_MIN * 2 ** round);
    await attempt.unlessInterrupted(sleep(io.timers, waitMs));
  }
}
