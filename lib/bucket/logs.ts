/** Asks all brokers for the state of the logs that they lead. */
import { type Io, nextTurn } from "../io/mod.ts";
import type { Catalog } from "./catalog/catalog.ts";
import { type NodeId, partitionIdKey, type Uuid } from "../protocol/mod.ts";
import type { PartitionCopy } from "./catalog/types.ts";
import { activeBrokers, type Context, STEP_MS } from "./context.ts";
import type { LogState } from "./messages.ts";

const CHUNKS_PER_TURN = 20_000;

export type LedLog = LogState & { readonly leader: NodeId };

export interface Logs {
  /** By `partitionIdKey`. Lacks the partitions without a working leader. */
  readonly byKey: ReadonlyMap<string, LedLog>;
  /** Why a broker has not answered, or null. */
  readonly problem: string | null;
}

/** Leaves out the answers of former leaders, because their logs may lack committed records. See `Operations.survey`. */
export async function surveyLogs(context: Context, topicIds: readonly Uuid[] | null, waitMs = 0): Promise<Logs> {
  const byKey = new Map<string, LedLog>();
  let problem: string | null = null;
  await Promise.all(
    activeBrokers(context).map(async (leader) => {
      const row = await context.call(leader, "survey", { topicIds, waitMs }, waitMs + STEP_MS);
      if (!row.ok) return void (problem ??= row.message);
      const { image } = context.services.controller;
      for (const log of row.value) {
        const state = image.topicById(log.topicId)?.partitions[log.partition];
        if (state?.leader === leader && state.leaderEpoch === log.leaderEpoch) byKey.set(partitionIdKey(log), { ...log, leader });
      }
    }),
  );
  return { byKey, problem };
}

/** Visits each log with its copy. Gives other work a turn now and then, because a long history has millions of chunks. */
export async function forEachCopy(
  io: Io,
  catalog: Catalog,
  logs: readonly LedLog[],
  visit: (log: LedLog, copy: PartitionCopy) => void,
): Promise<void> {
  let chunkCount = 0;
  for (const log of logs) {
    const copy = catalog.copyOf(log)!;
    visit(log, copy);
    chunkCount += copy.chunks.length;
    if (chunkCount < CHUNKS_PER_TURN) continue;
    chunkCount = 0;
    await nextTurn(io);
  }
}
