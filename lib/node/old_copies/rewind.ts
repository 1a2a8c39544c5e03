/**
 * Takes a data directory back to a fork of the Raft log, so that its node can follow the rest of the cluster (decision 95). After a crash
 * in between, the next start finds the fork again.
 */
import type { Io } from "../../io/mod.ts";
import { nodeId } from "../../protocol/mod.ts";
import type { PartitionImage } from "../../state/mod.ts";
import type { NodeStorage, PartitionLog } from "../../storage/mod.ts";
import { logOf } from "../../telemetry/mod.ts";
import { latestState } from "../rescue.ts";

const STEP_MS = 60_000;
const FORKED =
  "The cluster has continued with an old copy of a disk. This node gives up its later metadata, and sets its later records aside";

/**
 * Sets aside the records that were written under the metadata from `forkIndex` on, and removes these entries.
 * @returns false if the Raft log no longer has the entry before the fork. All logs are then empty, and the caller must discard Raft's files.
 */
export async function rewind(io: Io, storage: NodeStorage, forkIndex: number): Promise<boolean> {
  const { recovered } = storage.raft;
  const entries = recovered.entries.filter(({ index }) => index < forkIndex);
  const common = entries.length === 0 ? null : latestState({ ...recovered, entries });
  const latest = latestState(recovered);
  logOf("node")("error", FORKED, { forkIndex });
  await storage.setAside.setSuspicion(true);
  for (const log of [...storage.logs()]) {
    const { topicId, partition } = log;
    const state = common?.topicById(topicId)?.partitions[partition];
    const offset = state?.replicas.includes(nodeId(storage.identity.nodeId)) ? commonEnd(log, state) : 0;
    if (offset >= log.logEndOffset) continue;
    await storage.setAside.keep({ topic: latest.topicById(topicId)?.name ?? topicId, topicId, partition, offset, isLoss: true });
    await log.truncateTo(offset, io.deadlines.in("rewind", STEP_MS));
  }
  for (const log of storage.logs()) {
    log.uncleanEpoch = Math.min(log.uncleanEpoch, common?.topicById(log.topicId)?.partitions[log.partition]?.uncleanEpoch ?? 0);
  }
  await storage.checkpoint();
  if (common !== null) await storage.raft.truncateAfter(entries.at(-1)!, io.deadlines.in("rewind", STEP_MS));
  return common !== null;
}

/**
 * Returns the end of the records that leader epochs can still compare. The cluster may have used each later epoch a second time.
 * @param state the partition at the fork.
 */
function commonEnd(log: PartitionLog, { leaderEpoch }: PartitionImage): number {
  if (log.latestEpoch <= leaderEpoch) return log.logEndOffset;
  const { endOffset } = log.epochEnd(leaderEpoch);
  // Compaction and retention may have removed earlier records because of the later ones.
  return log.isCompacted || endOffset <= log.logStartOffset ? 0 : endOffset;
}
