/** A workload that moves random partitions to random brokers and cancels moves, while other workloads use these partitions. */
import { KafkaError, openCluster } from "../../client/mod.ts";
import { AlterPartitionReassignments, Metadata } from "../../protocol/mod.ts";
import type { Draws } from "../random.ts";
import type { Client } from "./client.ts";
import { atLeastOne, clientKnobs, clientOptions, knob, paceMs, restartKnobs } from "./knobs.ts";
import { type Budget, runClients } from "./run_clients.ts";
import type { Workload } from "./types.ts";

const KIND = "moves";
/** With this many replicas, each acknowledged record is on two disks. */
const SAFE_REPLICAS = 3;

export const moves: Workload = {
  kind: KIND,

  plan(draws) {
    const operations = atLeastOne(draws.skewed(5, 80));
    return {
      kind: KIND,
      clients: 1,
      operations,
      knobs: {
        ...clientKnobs(draws),
        ...restartKnobs(draws, 0),
        pauseMs: paceMs(draws, operations, 1_000),
        cancelShare: draws.pick([0, 0.1, 0.4]),
        lowestMinInSync: 1 + draws.below(2),
      },
    };
  },

  run: (context) => runClients(context, "moves-admin", movePartitions),

  finish: () => Promise.resolve(),

  oracles: [],
};

async function movePartitions(client: Client, budget: Budget): Promise<void> {
  const { context, draws, io } = client;
  const cluster = openCluster(io, clientOptions(context));
  const soon = () => ({ deadline: io.deadlines.in("move partitions", knob(context, "requestTimeoutMs")) });
  const fewest = knob(context, "lowestMinInSync") === 1 ? 1 : SAFE_REPLICAS;
  const moveSome = async (): Promise<void> => {
    const { brokers, topics } = await cluster.call("any", Metadata, { topics: null, allowAutoTopicCreation: false }, soon());
    if (topics.length === 0 || brokers.length < fewest) return;
    const { name, partitions } = draws.pick(topics);
    const isCancelled = draws.chance(knob(context, "cancelShare"));
    const changes = partitions.filter(() => draws.chance(0.7)).map(({ partitionIndex }) => ({
      partitionIndex,
      replicas: isCancelled ? null : sample(draws, brokers.map(({ nodeId }) => nodeId), fewest + draws.below(3)),
    }));
    const { responses } = await cluster.call(
      "any",
      AlterPartitionReassignments,
      { topics: [{ name: name!, partitions: changes }] },
      soon(),
    );
    const accepted = responses.flatMap(({ partitions }) => partitions).filter(({ errorCode }) => errorCode === 0);
    context.count(isCancelled ? "moves.cancelled" : "moves.started", accepted.length);
  };
  while (budget.left > 0) {
    budget.left--;
    await moveSome().catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
    });
    await client.sleep(draws.float() * 2 * knob(context, "pauseMs"));
  }
  await cluster.close();
}

/** Returns up to `count` of the ids, in random order. */
function sample(draws: Draws, ids: number[], count: number): readonly number[] {
  return Array.from({ length: Math.min(count, ids.length) }, () => ids.splice(draws.below(ids.length), 1)[0]!);
}
