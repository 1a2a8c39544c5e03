/**
 * A workload that triggers preferred leader elections and reads the end offsets of all partitions, while other workloads use those
 * partitions. An end offset must never go backwards.
 */
import { KafkaError, openAdmin, openCluster } from "../../client/mod.ts";
import { ElectLeaders } from "../../protocol/mod.ts";
import { namedOracles } from "../oracles/mod.ts";
import type { Client } from "./client.ts";
import { atLeastOne, clientKnobs, clientOptions, knob, paceMs, restartKnobs } from "./knobs.ts";
import { type Budget, runClients } from "./run_clients.ts";
import type { Workload } from "./types.ts";

const KIND = "elections";
const PREFERRED = 0;

export const elections: Workload = {
  kind: KIND,

  plan(draws) {
    const operations = atLeastOne(draws.skewed(5, 60));
    return {
      kind: KIND,
      clients: 1 + draws.below(2),
      operations,
      knobs: {
        ...clientKnobs(draws),
        ...restartKnobs(draws, 0),
        pauseMs: paceMs(draws, operations, 500),
        electShare: draws.pick([0, 0.1, 0.5]),
      },
    };
  },

  run: (context) => runClients(context, "elections-client", runObserver),

  finish: () => Promise.resolve(),

  oracles: namedOracles(["monotonic-end"]),
};

/** The same workload beside producers with `acks=1`. Their records are acknowledged before the end offset includes them. */
export const electionsWithAcksOne: Workload = { ...elections, kind: "electionsWithAcksOne", oracles: [] };

async function runObserver(client: Client, budget: Budget): Promise<void> {
  const { context, draws, io } = client;
  const cluster = openCluster(io, clientOptions(context));
  const admin = openAdmin(io, clientOptions(context), cluster);
  const deadline = (operation: string) => io.deadlines.in(operation, knob(context, "requestTimeoutMs"));
  const elect = () =>
    cluster.call("any", ElectLeaders, { electionType: PREFERRED, topicPartitions: null }, { deadline: deadline("elect") });
  const readEnds = async (): Promise<void> => {
    const topics = await cluster.allTopics(deadline("list topics"));
    const partitions = topics.flatMap(({ name, partitions }) => partitions.map(({ partition }) => ({ topic: name, partition })));
    const invokedAt = client.world.now;
    const ends = await admin.listOffsets(partitions.map((partition) => ({ ...partition, position: "latest" })));
    for (const [at, end] of ends.entries()) {
      if (!end.ok || end.value === null) continue;
      const offset = end.value;
      client.observe((invocation) => ({ ...invocation, kind: "endOffsetSeen", ...partitions[at]!, offset }), invokedAt);
    }
  };
  while (budget.left > 0) {
    budget.left--;
    await (draws.chance(knob(context, "electShare")) ? elect() : readEnds()).catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
    });
    await client.sleep(draws.float() * 2 * knob(context, "pauseMs"));
  }
  await admin.close();
  await cluster.close();
}
