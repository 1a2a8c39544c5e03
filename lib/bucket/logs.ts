/** Asks all brokers for the state of the logs that they lead. */
import type { NodeId, Uuid } from "../protocol/mod.ts";
import { keyOf } from "./catalog/types.ts";
import { activeBrokers, type Context, STEP_MS } from "./context.ts";
import type { LogState } from "./messages.ts";

export type LedLog = LogState & { readonly leader: NodeId };

export interface Logs {
  /** By `keyOf`. Lacks the partitions without a working leader. */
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
        if (state?.leader === leader && state.leaderEpoch === log.leaderEpoch) byKey.set(keyOf(log), { ...log, leader });
      }
    }),
  );
  return { byKey, problem };
}
