/**
 * Workload that tests the broker's duplicate detection. Several idempotent producers write to the same partitions, and deliberately resend
 * batches and skip sequence numbers. See `SequenceProducer`.
 */
import { namedOracles, RECORD_ORACLES } from "../oracles/mod.ts";
import { runClient } from "./client.ts";
import { atLeastOne, clientKnobs, knob, paceMs, restartKnobs } from "./knobs.ts";
import { readOwnTopic } from "./reading.ts";
import { runClients } from "./run_clients.ts";
import { SequenceProducer } from "./sequence_producer.ts";
import { createTopic } from "./set_up.ts";
import type { Workload } from "./types.ts";

const KIND = "sequences";
const TOPIC = "sequences";

export const sequences: Workload = {
  kind: KIND,

  plan(draws) {
    const operations = atLeastOne(draws.skewed(10, 120));
    return {
      kind: KIND,
      clients: 1 + draws.below(3),
      operations,
      knobs: {
        ...clientKnobs(draws),
        ...restartKnobs(draws, 0.2),
        partitions: 1 + draws.below(2),
        valueBytes: atLeastOne(draws.skewed(10, 1_000)),
        pauseMs: paceMs(draws, operations, 400),
        newLinkShare: draws.pick([0, 0.02, 0.2]),
        newIdentityShare: draws.pick([0, 0, 0.02]),
        newEpochShare: draws.pick([0, 0.02, 0.1]),
        earlierShare: draws.pick([0, 0.05, 0.2, 0.2]),
        againShare: draws.pick([0, 0.05, 0.3]),
        repeatShare: draws.pick([0, 0.05, 0.2]),
        gapShare: draws.pick([0, 0.1, 0.3]),
      },
    };
  },

  async run(context) {
    const partitions = knob(context, "partitions");
    await runClient(context, "sequences-maker", (client) => createTopic(client, TOPIC, partitions));
    await runClients(
      context,
      "sequences-producer",
      (client, budget, index) => new SequenceProducer(client, TOPIC, index % partitions).run(budget),
    );
  },

  finish: readOwnTopic,

  oracles: namedOracles(RECORD_ORACLES),
};
