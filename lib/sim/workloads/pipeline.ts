/**
 * A workload whose clients pipeline requests of many types and sometimes close their connections. It checks that:
 * - Each request gets exactly one response.
 * - Responses arrive, and records are appended, in request order.
 * - Once all faults have ended, delayed requests complete promptly. For example, a waiting fetch returns as soon as records arrive.
 */
import { namedOracles, RECORD_ORACLES } from "../oracles/mod.ts";
import { runClient } from "./client.ts";
import { atLeastOne, knob, paceMs, restartKnobs } from "./knobs.ts";
import { PipelineClient } from "./pipeline_client.ts";
import { checkWakeups } from "./wakeups.ts";
import { readAllRecords } from "./reading.ts";
import { runClients } from "./run_clients.ts";
import { createTopic, partitionsOf } from "./set_up.ts";
import type { Workload } from "./types.ts";

const KIND = "pipeline";
const TOPIC = "pipeline";

export const pipeline: Workload = {
  kind: KIND,

  plan(draws) {
    const operations = atLeastOne(draws.skewed(20, 200));
    const together = 1 + draws.below(10);
    return {
      kind: KIND,
      clients: 1 + draws.below(3),
      operations,
      knobs: {
        ...restartKnobs(draws, 0.2),
        partitions: 1 + draws.below(3),
        connectTimeoutMs: atLeastOne(draws.skewed(300, 10_000)),
        inFlightMax: 1 + draws.below(16),
        together,
        pauseMs: paceMs(draws, 2 * operations / (together + 1), 400),
        valueBytes: atLeastOne(draws.skewed(10, 1_000)),
        timeoutMs: atLeastOne(draws.skewed(200, 20_000)),
        waitMs: atLeastOne(draws.skewed(1, 5_000)),
        // 0 disables this timeout.
        patienceMs: draws.chance(0.7) ? atLeastOne(draws.skewed(1_000, 20_000)) : 0,
        throwAwayShare: draws.pick([0, 0.01, 0.1]),
        produceShare: 0.2 + draws.float(),
        fetchShare: draws.float(),
        listShare: draws.float() / 2,
        smallShare: draws.float() / 2,
        joinShare: draws.chance(0.3) ? 0.1 : 0,
      },
    };
  },

  async run(context) {
    const partitions = knob(context, "partitions");
    await runClient(context, "pipeline-maker", (client) => createTopic(client, TOPIC, partitions));
    await runClients(context, "pipeline-client", (client, budget) => new PipelineClient(client, TOPIC).run(budget));
  },

  finish: (context, reader) =>
    runClient(context, `pipeline-${reader}`, async (client) => {
      await checkWakeups(client, TOPIC, `pipeline-${reader}`);
      await readAllRecords(client, partitionsOf(TOPIC, knob(context, "partitions")), reader);
    }),

  oracles: namedOracles([...RECORD_ORACLES, "request-order"]),
};
