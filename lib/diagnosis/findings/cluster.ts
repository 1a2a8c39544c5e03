/** The facts in the form that rules need, and the type of a list of rules. */
import type { EffectiveSettings } from "../../config/mod.ts";
import type { Answered, BrokerFacts, ClusterFacts, MetadataFacts } from "../facts/facts.ts";
import type { Finding } from "./finding.ts";

/** The rules of an area or of a feature. `Facts` are the fields that the feature adds to the facts of each broker. */
export interface Rules<Facts = unknown> {
  readonly ofCluster?: readonly ((cluster: Cluster<Facts>) => Iterable<Finding>)[];
  /** Each of these runs once for each broker. */
  readonly ofBroker?: readonly ((broker: Broker & Facts, cluster: Cluster) => Iterable<Finding>)[];
  /** Returns facts that may be intended. */
  readonly notes?: (brokers: readonly (Broker & Facts)[]) => readonly string[];
}

// deno-lint-ignore no-explicit-any -- no other type is compatible with the facts of all features
export type AnyRules = Rules<any>;

export interface Cluster<Facts = unknown> extends ClusterFacts {
  readonly answered: readonly Answered[];
  /** The nodes that have started. */
  readonly brokers: readonly (Broker & Facts)[];
  /** The newest metadata of any node. Null if no node has started. */
  readonly metadata: MetadataFacts | null;
}

export type Broker = BrokerFacts & { readonly id: number };

export function clusterOf(facts: ClusterFacts): Cluster {
  const brokers = brokersOf(facts);
  const metadata = brokers.map(({ metadata }) => metadata).sort((a, b) => b.index - a.index)[0] ?? null;
  return { ...facts, answered: facts.nodes.filter((node) => node.kind === "answered"), brokers, metadata };
}

/** Returns the facts of the nodes that have answered and have started. */
export function brokersOf({ nodes }: ClusterFacts): readonly Broker[] {
  return nodes.flatMap((node) => node.kind === "answered" && node.facts.broker !== null ? [{ ...node.facts.broker, id: node.id }] : []);
}

/** Returns the defaults that decide which records each broker keeps. */
export function cleanupDefaultsOf(facts: ClusterFacts): readonly { readonly id: number; readonly defaults: EffectiveSettings }[] {
  return brokersOf(facts).flatMap(({ id, cleanupDefaults }) =>
    cleanupDefaults ? [{ id, defaults: new Map(Object.entries(cleanupDefaults)) }] : []
  );
}

export const isInCluster = ({ nodes }: Cluster): boolean => nodes.length > 1;
/** Returns the severity of a problem that stops one node. In a cluster, the other nodes take over. */
export const severityOfOutage = (cluster: Cluster): Finding["severity"] => isInCluster(cluster) ? "warning" : "error";
export const reasonOf = ({ unready }: Broker, code: Broker["unready"][number]["code"]): string | undefined =>
  unready.find((reason) => reason.code === code)?.message;

export function lacksMajority({ nodes, metadata }: Cluster): boolean {
  const voters = nodes.filter(({ id }) => metadata?.voters.includes(id) ?? true);
  return 2 * voters.filter(({ kind }) => kind !== "silent").length <= voters.length;
}
