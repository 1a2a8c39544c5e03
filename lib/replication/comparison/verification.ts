/**
 * Compares the replicas of a partition, a limited part at a time. Each replica reads the records from its own disk, and repairs the damage
 * that it finds. Only checksums cross the network.
 */
import { type Deadline, sleep, type Timers } from "../../io/mod.ts";
import type { NodeId, TopicIdPartition } from "../../protocol/mod.ts";
import type { PartitionImage } from "../../state/mod.ts";
import type { LogDigest, Storage } from "../../storage/types.ts";
import { orProblem, type RemoteReplicas } from "./remote_replicas.ts";

export interface ReplicaFinding {
  /**
   * - `repaired`: the replica was damaged, and is intact now.
   * - `damaged`: the replica cannot read some records.
   * - `different`: the replica has intact records, but not the same ones as the others, or another log start.
   * - `unchecked`: the replica did not answer, or does not have the records yet.
   */
  readonly kind: "repaired" | "damaged" | "different" | "unchecked";
  readonly node: NodeId;
  readonly detail: string;
}

export interface VerifiedPart {
  /** Number of offsets that were checked. */
  readonly offsetCount: number;
  /** Offset at which the next part begins, or null if all committed records have been checked. */
  readonly nextOffset: number | null;
  /** End of the committed records that all in-sync replicas know. Pass it to the next call, so that new records do not prolong the work. */
  readonly endOffset: number;
  readonly findings: readonly ReplicaFinding[];
}

/** Checks the next committed records between the offsets `from` and `end`. */
export type VerifyPart = (id: Replicated, from: number, end: number, deadline: Deadline) => Promise<VerifiedPart>;

type Replicated = TopicIdPartition & Pick<PartitionImage, "leader" | "replicas" | "isr"> & { readonly isTiered: boolean };

/** Time in which all in-sync replicas apply a new log start. */
const FOLLOW_MS = 1_000;

/** @param remote null on a single node. */
export async function verifyPart(
  timers: Timers,
  nodeId: NodeId,
  storage: Pick<Storage, "log">,
  remote: RemoteReplicas | null,
  ...[id, from, end, deadline]: Parameters<VerifyPart>
): Promise<VerifiedPart> {
  const findings: ReplicaFinding[] = [];
  const digestsOf = async (nodes: readonly NodeId[], from: number, end: number) => {
    const answers = await Promise.all(
      nodes.map((node) =>
        node === nodeId || remote === null
          ? orProblem(storage.log(id.topicId, id.partition), (log) => log.digest(from, end, deadline))
          : remote.digest(node, id, from, end, deadline)
      ),
    );
    return answers.flatMap((answer, at) => {
      if (typeof answer !== "string") return [{ ...answer, node: nodes[at]! }];
      findings.push({ kind: "unchecked", node: nodes[at]!, detail: answer });
      return [];
    });
  };
  const logs = await digestsOf(id.replicas, 0, 0);
  const inSync = logs.filter(({ node }) => id.isr.includes(node));
  const highestStart = Math.max(...inSync.map(({ logStartOffset }) => logStartOffset));
  const isBehind = ({ logStartOffset }: LogDigest) => logStartOffset < highestStart;
  // Each replica of a tiered partition frees its own disk.
  if (from === 0 && !id.isTiered && inSync.some(isBehind)) {
    await sleep(timers, FOLLOW_MS);
    const later = await digestsOf(inSync.map(({ node }) => node), 0, 0);
    if (later.some(isBehind)) findings.push(...otherStarts(later, id.leader));
  }
  const endOffset = Math.min(end, ...(inSync.length > 0 ? inSync : logs).map(({ highWatermark }) => highWatermark));
  const start = Math.max(from, ...logs.map(({ logStartOffset }) => logStartOffset));
  if (logs.length === 0 || start >= endOffset) return { offsetCount: 0, nextOffset: null, endOffset: start, findings };
  for (const { node, highWatermark } of logs) {
    if (highWatermark < endOffset) findings.push({ kind: "unchecked", node, detail: "it has not caught up with the leader" });
  }
  const digests = await digestsOf(logs.filter(({ highWatermark }) => highWatermark >= endOffset).map(({ node }) => node), start, endOffset);
  findings.push(...findingsOf(digests, start));
  const next = Math.min(endOffset, ...digests.map(({ nextOffset }) => nextOffset));
  return { offsetCount: next - start, nextOffset: next < endOffset ? next : null, endOffset, findings };
}

/** Names the replicas whose log start differs from that of the leader. */
function otherStarts(logs: readonly (LogDigest & { readonly node: NodeId })[], leader: number): readonly ReplicaFinding[] {
  const first = logs.find(({ node }) => node === leader) ?? logs[0]!;
  return logs.filter(({ logStartOffset }) => logStartOffset !== first.logStartOffset).map(({ node, logStartOffset }) => {
    const detail = `its log starts at offset ${logStartOffset}, and that of node ${first.node} at ${first.logStartOffset}`;
    return { kind: "different", node, detail };
  });
}

/** Compares the digests of the records from the offset `from` on. */
function findingsOf(digests: readonly (LogDigest & { readonly node: NodeId })[], from: number): readonly ReplicaFinding[] {
  const findings: ReplicaFinding[] = [];
  for (const { node, damage, repaired } of digests) {
    if (repaired > 0) findings.push({ kind: "repaired", node, detail: `it has repaired damage at or after offset ${from}` });
    if (damage !== null) findings.push({ kind: "damaged", node, detail: damage });
  }
  // Each replica compacts at its own time, and retention may have deleted records meanwhile.
  const comparable = digests.filter(({ damage, isCompacted, logStartOffset }) => damage === null && !isCompacted && logStartOffset <= from);
  for (const { node, checksum, nextOffset } of comparable) {
    const others = comparable.filter((other) => other.checksum !== checksum || other.nextOffset !== nextOffset).map(({ node }) => node);
    if (2 * others.length < comparable.length) continue;
    const detail = `its records between the offsets ${from} and ${nextOffset - 1} differ from those of node ${others.join(" and ")}`;
    findings.push({ kind: "different", node, detail });
  }
  return findings;
}
