/** Derives from the settings how a node finds its cluster, and how the other nodes reach it. */
import { formatAddress, isWildcard, type ListenerSettings, parseAddress, parseListeners } from "./listeners.ts";
import { suggestion } from "../../base/mod.ts";
import type { Parsed } from "../declarations/setting.ts";

interface HostAndPort {
  readonly host: string;
  readonly port: number;
}

export interface VoterAddress extends HostAndPort {
  readonly id: number;
}

/** The settings that define the cluster; part of `BrokerSettings`. */
export interface ClusterSettings extends ListenerSettings {
  readonly nodeId: number;
  readonly processRoles: readonly string[];
  readonly controllerQuorumVoters: readonly string[];
  readonly controllerQuorumBootstrapServers: readonly string[];
  readonly peerListener: string;
  readonly peerAdvertisedListener: string;
  readonly interBrokerListenerName: string;
}

export interface ClusterAddresses {
  readonly voters: readonly VoterAddress[];
  /** Whether the node starts a new cluster if its data directory is empty. Otherwise it joins one. */
  readonly isFounder: boolean;
  /** The addresses of other nodes in the settings. */
  readonly contacts: readonly HostAndPort[];
  /** Address on which this node listens for connections of the other nodes. */
  readonly listen: HostAndPort;
  /** Address at which the other nodes reach this one. */
  readonly advertised: HostAndPort;
  readonly isBroker: boolean;
  readonly mayVote: boolean;
}

const ID_MAX = 2 ** 31 - 1;
const PORT_MAX = 65_535;
const ROLES = ["broker", "controller"];

class InvalidSetting extends Error {}

/** Parses the settings of a node of a cluster. The parsed value is null for a single node. Fails on the first error. */
export function parseCluster(settings: ClusterSettings): Parsed<ClusterAddresses | null> {
  try {
    return { ok: true, value: clusterOf(settings) };
  } catch (error) {
    if (error instanceof InvalidSetting) return { ok: false, message: error.message };
    throw error;
  }
}

function clusterOf(settings: ClusterSettings): ClusterAddresses | null {
  const { nodeId, peerListener, peerAdvertisedListener } = settings;
  const { isBroker, mayVote } = rolesOf(settings.processRoles);
  const voters = votersOf(settings.controllerQuorumVoters);
  const own = voters.find(({ id }) => id === nodeId);
  const joined = settings.controllerQuorumBootstrapServers.map((text) => reachable(text, '"controller.quorum.bootstrap.servers" (--join)'));
  const isFounder = mayVote && (own !== undefined || voters.length + joined.length === 0);
  if (own === undefined && mayVote && voters.length > 0 && joined.length === 0) {
    throw new InvalidSetting(
      `This node has the id ${nodeId}, which is not in "controller.quorum.voters" (${voters.map(({ id }) => id).join(", ")}). ` +
        'Set "node.id" (--node-id) to one of them, or add this node to the running cluster with "--join"',
    );
  }
  if (!mayVote && (own !== undefined || voters.length + joined.length === 0)) {
    throw new InvalidSetting(
      'Cannot start with "process.roles=broker": such a node needs controllers. Name other nodes in "controller.quorum.voters" or with ' +
        '"--join", and give this node an id that no voter has',
    );
  }
  if (isFounder && isBroker && voters.length <= 1 && peerListener === "" && peerAdvertisedListener === "") return null;
  const given = peerAdvertisedListener === "" ? own : reachable(peerAdvertisedListener, '"peer.advertised.listener" (--peer-advertise)');
  const { host, port } = peerListener === "" ? own ?? defaultListener(settings, given?.port) : listenerOf(peerListener);
  const advertised = given ?? { host: isWildcard(host) ? advertisedHost(settings) : host, port };
  if (advertised.port === 0) throw new InvalidSetting('Cannot listen for other nodes at port 0: set "peer.listener" (--peer-listen)');
  const all = [...joined, ...voters.filter((voter) => voter !== own)].map(({ host, port }) =>
    [formatAddress(host, port), { host, port }] as const
  );
  const contacts = [...new Map(all).values()];
  const addresses = { listen: { host: host || "0.0.0.0", port }, advertised: { host: advertised.host, port: advertised.port } };
  return { voters, isFounder, contacts, ...addresses, isBroker, mayVote };
}

function rolesOf(roles: readonly string[]): Pick<ClusterAddresses, "isBroker" | "mayVote"> {
  const unknown = roles.length === 0 ? "" : roles.find((role) => !ROLES.includes(role));
  if (unknown === undefined) return { isBroker: roles.includes("broker"), mayVote: roles.includes("controller") };
  throw new InvalidSetting(
    `Cannot start with "process.roles=${roles.join()}": accepted are broker and controller${suggestion(unknown, ROLES)}`,
  );
}

function votersOf(texts: readonly string[]): readonly VoterAddress[] {
  const voters: VoterAddress[] = [];
  for (const text of texts) {
    const [, id, address] = /^(\d{1,10})@(.+)$/.exec(text) ?? [];
    const parsed = parseAddress(address ?? "");
    const invalid = (advice: string) => new InvalidSetting(`Invalid voter "${text}" in "controller.quorum.voters": ${advice}`);
    if (id === undefined || !parsed.ok || parsed.value.port === 0 || isWildcard(parsed.value.host)) {
      throw invalid("write ID@HOST:PORT, with the address at which the other nodes reach it");
    }
    if (Number(id) > ID_MAX) throw invalid(`use an id from 0 to ${ID_MAX}`);
    const { host, port } = parsed.value;
    if (voters.some((voter) => voter.id === Number(id) || (voter.host === host && voter.port === port))) {
      throw new InvalidSetting(
        `Cannot use "controller.quorum.voters": "${text}" has the id or the address of another voter. Give each node its own`,
      );
    }
    voters.push({ id: Number(id), host, port });
  }
  return voters;
}

function reachable(text: string, setting: string): HostAndPort {
  const parsed = parseAddress(text);
  if (parsed.ok && parsed.value.port !== 0 && !isWildcard(parsed.value.host)) return parsed.value;
  throw new InvalidSetting(
    `Invalid address "${text}" in ${setting}: write HOST:PORT, with the address at which other nodes reach the node`,
  );
}

function listenerOf(text: string): HostAndPort {
  const parsed = parseAddress(text);
  if (!parsed.ok) throw new InvalidSetting(`${parsed.message} (in "peer.listener")`);
  return parsed.value;
}

/** Returns the listeners for clients, beginning with the one that Apache Kafka would use between brokers. */
function listenersOf(settings: ClusterSettings) {
  // A controller does not open these listeners, and may have none. They still show on which interface it should listen.
  const parsed = parseListeners({ ...settings, processRoles: ROLES });
  if (!parsed.ok && !settings.processRoles.includes("broker")) return [];
  if (!parsed.ok) throw new InvalidSetting(parsed.problems[0]);
  const isFirst = ({ name }: { readonly name: string }) => Number(name === settings.interBrokerListenerName.toUpperCase());
  return parsed.value.toSorted((a, b) => isFirst(b) - isFirst(a));
}

/** Returns the interface of the first listener, and by default the next port that no listener has. */
function defaultListener(settings: ClusterSettings, wanted: number | undefined): HostAndPort {
  const listeners = listenersOf(settings);
  let { host, port } = listeners[0] ?? { host: "127.0.0.1", port: 9093 };
  while (port !== 0 && listeners.some((listener) => listener.port === port)) port++;
  return { host, port: wanted ?? (port > PORT_MAX ? 0 : port) };
}

function advertisedHost(settings: ClusterSettings): string {
  const [first] = listenersOf(settings);
  const host = first?.advertised?.host ?? first?.host ?? settings.advertisedHostName;
  if (!isWildcard(host)) return host;
  throw new InvalidSetting(
    'Cannot listen for other nodes on all interfaces without an advertised address: add "--peer-advertise HOST:PORT"',
  );
}
