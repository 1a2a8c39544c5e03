/**
 * Uses the HTTP API of all nodes of a cluster: produces, reads and deletes records, resets and reads the offsets of a group, and holds
 * elections. Each operation starts at a random node, which may be cut off from the others or no longer responsible.
 *
 * Plans with this workload must have no clock drift. A former leader could then report an old end offset, and change the target of a reset.
 */
import { namedOracles, RECORD_ORACLES } from "../oracles/mod.ts";
import { type Client, NO_RESTARTS, runClient } from "./client.ts";
import { HttpAdmin } from "./http_admin.ts";
import { atLeastOne, knob } from "./knobs.ts";
import { readOwnTopic } from "./reading.ts";
import { type Budget, runClients } from "./run_clients.ts";
import { createTopic } from "./set_up.ts";
import type { Workload } from "./types.ts";

const KIND = "http";
const TOPIC = KIND;
const GROUP = "http-group";
/** Sum of the pauses of a client, on average. Clients work during most of the faults. */
const SPAN_MS = 8_000;
/** Paths whose content is not checked. Like all requests, they must get a response, and not status 500. */
const VIEWS = [
  "/v1/cluster",
  "/v1/quorum",
  "/v1/under-replicated-partitions",
  "/v1/groups",
  "/v1/transactions",
  "/v1/brokers/1/configs",
  `/v1/groups/${GROUP}`,
];

export const httpCluster: Workload = {
  kind: KIND,

  plan(draws) {
    const clients = 2 + draws.below(3);
    const operations = 30 + draws.below(50);
    const requestTimeoutMs = atLeastOne(draws.skewed(100, 3_000));
    // `httpShare` turns on the HTTP listeners of the nodes.
    const knobs = { httpShare: 1, partitions: clients, requestTimeoutMs, pauseMs: SPAN_MS / operations };
    return { kind: KIND, clients, operations, knobs };
  },

  async run(context) {
    await runClient(context, "http-maker", (client) => createTopic(client, TOPIC, knob(context, "partitions")));
    await runClients(context, "http-client", runOperations, { restarts: NO_RESTARTS });
  },

  async finish(context, reader) {
    await readOwnTopic(context, reader);
    await runClient(
      context,
      `http-offsets-${reader}`,
      (client) => new HttpAdmin(client, { usesAllNodes: true }).showOffsets(GROUP, TOPIC, knob(context, "partitions")),
    );
  },

  oracles: namedOracles([...RECORD_ORACLES, "read-of-deleted", "committed-offsets"]),
};

/** Runs one client. It reads all partitions, but changes only partition `own`, so it knows which offsets exist there. */
async function runOperations(client: Client, budget: Budget, own: number): Promise<void> {
  const { context, draws } = client;
  const partitions = knob(context, "partitions");
  const http = new HttpAdmin(client, { usesAllNodes: true });
  // The log starts at or before `start`, and ends at or after `end`.
  let start = 0;
  let end = 0;
  const produce = async (): Promise<void> => {
    const { outcome, response } = (await http.produce(TOPIC, own)).result;
    if (outcome === "ok") end = response!.body.results[0].offset + 1;
  };
  const deleteRecords = (): Promise<void> => {
    start = Math.min(end, start + draws.below(4));
    return http.deleteRecords(TOPIC, own, start);
  };
  const operations: readonly (readonly [weight: number, run: () => Promise<unknown>])[] = [
    [8, produce],
    [5, () => http.readRecords(TOPIC, draws.below(partitions), 1 + draws.below(20))],
    [2, deleteRecords],
    [4, () => http.resetOffset(GROUP, TOPIC, own, start + draws.below(end - start + 1))],
    [4, () => http.showOffsets(GROUP, TOPIC, partitions)],
    [1, () => http.deleteGroup(GROUP)],
    [1, () => http.client.change({ method: "POST", path: "/v1/elections", body: {} })],
    [2, () => http.client.get(draws.pick(VIEWS))],
  ];
  const choices = operations.flatMap(([weight, run]) => Array.from({ length: weight }, () => run));
  while (budget.left > 0) {
    budget.left--;
    await draws.pick(choices)();
    await client.sleep(draws.float() * 2 * knob(context, "pauseMs"));
  }
}
