/** Parses the list of voters, which defines the nodes of a cluster: `ID@HOST:PORT` as in Kafka. */
import { isWildcard, parseAddress } from "./listeners.ts";
import type { Parsed } from "./setting.ts";

export interface VoterAddress {
  readonly id: number;
  /** Address at which the other nodes reach this voter. */
  readonly host: string;
  readonly port: number;
}

/** The settings that define the cluster; part of `BrokerSettings`. */
export interface VoterSettings {
  readonly nodeId: number;
  readonly controllerQuorumVoters: readonly string[];
  readonly peerListener: string;
}

export interface ClusterAddresses {
  readonly voters: readonly VoterAddress[];
  /** Address on which this node listens for connections of the other nodes. */
  readonly listen: { readonly host: string; readonly port: number };
}

const ID_MAX = 2 ** 31 - 1;

/** Parses the addresses of the cluster's nodes from the settings. The parsed value is null for a single node. Fails on the first error. */
export function parseCluster({ nodeId, controllerQuorumVoters: texts, peerListener }: VoterSettings): Parsed<ClusterAddresses | null> {
  const problem = (message: string) => ({ ok: false as const, message });
  const voters: VoterAddress[] = [];
  for (const text of texts) {
    const [, id, address] = /^(\d{1,10})@(.+)$/.exec(text) ?? [];
    const parsed = parseAddress(address ?? "");
    if (id === undefined || !parsed.ok || parsed.value.port === 0 || isWildcard(parsed.value.host)) {
      return problem(
        `Invalid voter "${text}" in "controller.quorum.voters": write ID@HOST:PORT, with the address at which the other nodes reach it`,
      );
    }
    if (Number(id) > ID_MAX) return problem(`Invalid voter "${text}" in "controller.quorum.voters": use an id from 0 to ${ID_MAX}`);
    const { host, port } = parsed.value;
    const same = voters.find((voter) => voter.id === Number(id) || (voter.host === host && voter.port === port));
    if (same !== undefined) {
      return problem(`Cannot use "controller.quorum.voters": "${text}" has the id or the address of another voter. Give each node its own`);
    }
    voters.push({ id: Number(id), host, port });
  }
  const own = voters.find(({ id }) => id === nodeId);
  if (voters.length === 0 || (voters.length === 1 && own !== undefined)) return { ok: true, value: null };
  if (own === undefined) {
    const ids = voters.map(({ id }) => id).join(", ");
    return problem(
      `This node has the id ${nodeId}, which is not in "controller.quorum.voters" (${ids}). Set "node.id" (--node-id) to one of them`,
    );
  }
  if (peerListener === "") return { ok: true, value: { voters, listen: own } };
  const listen = parseAddress(peerListener);
  if (!listen.ok) return problem(`${listen.message} (in "peer.listener")`);
  return { ok: true, value: { voters, listen: { host: listen.value.host || "0.0.0.0", port: listen.value.port } } };
}

/**
 * Returns the default replication settings for a cluster of `voters` nodes. Returns an empty map for a single node, so
 * that Kafka's defaults apply.
 *
 * The defaults let a three-node cluster survive one failure, and a five-node cluster two.
 */
export function clusterDefaults(voters: number): ReadonlyMap<string, string> {
  if (voters < 2) return new Map();
  const replicas = String(voters >= 5 ? 5 : Math.min(3, voters));
  return new Map([
    ["default.replication.factor", replicas],
    ["offsets.topic.replication.factor", replicas],
    ["transaction.state.log.replication.factor", replicas],
    ...(voters > 2 ? [["transaction.state.log.min.isr", "2"] as const] : []),
  ]);
}
