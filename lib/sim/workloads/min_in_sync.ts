/** A workload that changes `min.insync.replicas` of random topics, while other workloads use them. No committed record may be lost. */
import { KafkaError, openAdmin, openCluster } from "../../client/mod.ts";
import type { Plan } from "../plan.ts";
import { ADMIN_RECORDERS } from "./admin_recorders.ts";
import type { Client } from "./client.ts";
import { atLeastOne, clientKnobs, clientOptions, knob, paceMs, restartKnobs } from "./knobs.ts";
import { recordedCluster } from "./recorded_cluster.ts";
import { type Budget, runClients } from "./run_clients.ts";
import type { Workload } from "./types.ts";

const KIND = "minInSync";
/** The default replication factor of a cluster. Higher values have the same effect. */
const HIGHEST = 3;

export const minInSync: Workload = {
  kind: KIND,

  plan(draws) {
    const operations = atLeastOne(draws.skewed(3, 40));
    return {
      kind: KIND,
      clients: 1,
      operations,
      knobs: {
        ...clientKnobs(draws),
        ...restartKnobs(draws, 0),
        pauseMs: paceMs(draws, operations, 1_000),
        lowestMinInSync: 1 + draws.below(2),
      },
    };
  },

  run: (context) => runClients(context, "min-in-sync-admin", changeSettings),

  finish: () => Promise.resolve(),

  oracles: [],
};

/** Returns whether these workloads may set `min.insync.replicas` to 1. An acknowledged record may then be on only one disk. */
export const allowsSingleCopy = (workloads: Plan["workloads"]): boolean => workloads.some(({ knobs }) => knobs["lowestMinInSync"] === 1);

async function changeSettings(client: Client, budget: Budget): Promise<void> {
  const { context, draws, io } = client;
  const cluster = openCluster(io, clientOptions(context));
  const admin = openAdmin(io, clientOptions(context), recordedCluster(client, cluster, ADMIN_RECORDERS));
  const lowest = knob(context, "lowestMinInSync");
  const changeOne = async (): Promise<void> => {
    const topics = await cluster.allTopics(io.deadlines.in("list topics", knob(context, "requestTimeoutMs")));
    if (topics.length === 0) return;
    const change = { name: "min.insync.replicas", operation: "set", value: String(lowest + draws.below(HIGHEST - lowest + 1)) } as const;
    await admin.alterConfigs([{ resource: { type: "topic", name: draws.pick(topics).name }, changes: [change] }]);
  };
  while (budget.left > 0) {
    budget.left--;
    await changeOne().catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
    });
    await client.sleep(draws.float() * 2 * knob(context, "pauseMs"));
  }
  await admin.close();
  await cluster.close();
}
