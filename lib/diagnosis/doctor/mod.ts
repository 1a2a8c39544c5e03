/**
 * Makes a diagnosis of a cluster: collects facts, probes the advertised addresses, and turns the results into findings. The HTTP API and
 * `barnabas doctor` share this code. Source: docs/decisions/40_diagnosis.md.
 */
import { identifyBroker } from "../../client/mod.ts";
import { type Io, sleep, stopIfBroken } from "../../io/mod.ts";
import { addressReport, type Advertised, advertisedIn, type Probe, type ProbedAddress, probeOf } from "./addresses.ts";
import type { FactCollector } from "../facts/fact_collector.ts";
import { checkFailed, type Finding, ordered } from "../findings/finding.ts";
import { brokersOf } from "../findings/cluster.ts";
import { findingsOf } from "../findings/rules.ts";

export { type Finding, type Fix, fix, nodesText } from "../findings/finding.ts";

export interface Diagnosis {
  /** The node that has made the diagnosis. */
  readonly nodeId: number;
  /** The nodes that have answered. */
  readonly nodes: readonly number[];
  readonly findings: readonly Finding[];
  readonly notes: readonly string[];
  readonly addresses: readonly ProbedAddress[];
}

/** Time in which a cluster ends normal transitions, for example until a node that has just started is in sync. */
const SETTLE_MS = 1_000;
/** Time limit of a probe. Without a majority, a broker delays each of the two requests by half a second. */
const PROBE_MS = 3_000;

/** Returns a function that makes a diagnosis. Concurrent calls share one, so that many requests cannot overload the other nodes. */
export function diagnoser(collector: FactCollector): () => Promise<Diagnosis> {
  let running: Promise<Diagnosis> | null = null;
  const failed = (error: unknown): Diagnosis => {
    const { io, nodeId } = collector;
    stopIfBroken(io, error);
    return { nodeId, nodes: [nodeId], findings: [checkFailed(nodeId, "the cluster", error)], notes: [], addresses: [] };
  };
  return () => running ??= diagnose(collector).catch(failed).finally(() => running = null);
}

async function diagnose(collector: FactCollector): Promise<Diagnosis> {
  const { io, rules } = collector;
  let facts = await collector.collect();
  if (findingsOf(facts, rules).length > 0) {
    await sleep(io.timers, SETTLE_MS);
    facts = await collector.collect();
  }
  const advertised = advertisedIn(facts);
  const probes = await probeAll(io, advertised);
  const addresses = advertised.map((address, at) => ({ ...address, fromNode: probes[at]! }));
  const { findings, notes } = addressReport(facts.nodeId, addresses, null);
  const nodes = facts.nodes.filter(({ kind }) => kind === "answered").map(({ id }) => id);
  const allNotes = [...rules.flatMap((one) => one.notes?.(brokersOf(facts)) ?? []), ...notes];
  return { nodeId: facts.nodeId, nodes, findings: ordered([...findingsOf(facts, rules), ...findings]), notes: allNotes, addresses };
}

/** Findings that explain why a node cannot start. They name nodes and their addresses, but no data. */
const PUBLIC_FINDINGS: readonly Finding["id"][] = [
  "no-majority",
  "node-unreachable",
  "nodes-disconnected",
  "node-starting",
  "versions-differ",
];

/** Returns the part of a diagnosis that a caller may see without a login. */
export function publicPart({ nodeId, nodes, findings }: Diagnosis): Diagnosis {
  const notes = [`Node ${nodeId} cannot check logins while it starts, so it shows only missing nodes. Ask a node that is ready for more`];
  return { nodeId, nodes, findings: findings.filter(({ id }) => PUBLIC_FINDINGS.includes(id)), notes, addresses: [] };
}

/** Probes the addresses from this machine too, and judges them again. Also returns the addresses that work from here. */
export async function withOwnProbes(io: Io, diagnosis: Diagnosis): Promise<Diagnosis & { readonly reachable: readonly string[] }> {
  const { nodeId, addresses } = diagnosis;
  const probes = await probeAll(io, addresses);
  const { findings, notes } = addressReport(nodeId, addresses, probes);
  const others = diagnosis.findings.filter(({ id }) => !id.startsWith("address-"));
  const reachable = addresses.filter((_, at) => probes[at]!.outcome === "ok").map(({ address }) => address);
  const outdated = addressReport(nodeId, addresses, null).notes;
  const otherNotes = diagnosis.notes.filter((note) => !outdated.includes(note));
  return { ...diagnosis, findings: ordered([...others, ...findings]), notes: [...otherNotes, ...notes], reachable };
}

function probeAll(io: Io, addresses: readonly Advertised[]): Promise<readonly Probe[]> {
  const nodes = [...new Set(addresses.map(({ node }) => node))];
  return Promise.all(addresses.map(async (one) => probeOf(one, await identifyBroker(io, one.address, nodes, PROBE_MS))));
}
