/**
 * Workload that deletes a topic's oldest records while clients produce and consume. It uses both DeleteRecords and retention limits. Once
 * the broker has reported a log start offset, all earlier records must be gone and all later records must remain.
 * With the knob `compactedKeys`, the topic is also compacted, and only the latest record of each key must remain. With
 * `tombstoneShare`, some records delete their key.
 */
import { KafkaError, openAdmin, openCluster } from "../../client/mod.ts";
import { namedOracles, RECORD_ORACLES } from "../oracles/mod.ts";
import { ADMIN_RECORDERS } from "./admin_recorders.ts";
import { type Client, runAlongside, runClient } from "./client.ts";
import { atLeastOne, clientKnobs, clientOptions, knob, paceMs, restartKnobs, restartsOf } from "./knobs.ts";
import { fetchOnce } from "./plain_requests.ts";
import { produceAll, producerKnobs } from "./producing.ts";
import { type Budget, runClients } from "./run_clients.ts";
import { readOwnTopic } from "./reading.ts";
import { recordedCluster } from "./recorded_cluster.ts";
import { createTopic } from "./set_up.ts";
import type { Workload, WorkloadContext } from "./types.ts";

const KIND = "retention";
const TOPIC = "retention";
/** Probability that the client verifies a deletion by fetching at, or just before, the new log start offset. */
const CHECK_CHANCE = 0.5;

export const retention: Workload = {
  kind: KIND,

  plan(draws) {
    const deletions = atLeastOne(draws.skewed(3, 60));
    const operations = atLeastOne(draws.skewed(10, 120));
    return {
      kind: KIND,
      clients: 1 + draws.below(3),
      operations,
      knobs: {
        ...clientKnobs(draws),
        ...restartKnobs(draws, 0.2),
        ...producerKnobs(draws, operations),
        partitions: 1 + draws.below(3),
        cutters: draws.below(3),
        cuts: deletions,
        cutPauseMs: paceMs(draws, deletions, 2_000),
        readers: draws.below(3),
        // 0: the setting keeps its default.
        retentionBytes: draws.chance(0.4) ? atLeastOne(draws.skewed(200, 100_000)) : 0,
        retentionMs: draws.chance(0.4) ? atLeastOne(draws.skewed(10, 20_000)) : 0,
        segmentMs: draws.chance(0.5) ? atLeastOne(draws.skewed(10, 10_000)) : 0,
        fileDeleteDelayMs: atLeastOne(draws.skewed(1, 60_000)),
      },
    };
  },

  async run(context) {
    const count = knob(context, "partitions");
    await runClient(context, "retention-maker", (client) => createTopic(client, TOPIC, count, configsFor(context)));
    const readers = (isOver: () => boolean) =>
      Array.from(
        { length: knob(context, "readers") },
        (_, at) => runClient(context, `retention-reader${at}`, (client) => readRandomly(client, isOver), restartsOf(context)),
      );
    const deleters = () =>
      runClients(context, "retention-cutter", deleteRecords, { clients: knob(context, "cutters"), operations: knob(context, "cuts") });
    await runAlongside(
      readers,
      () => Promise.all([produceAll(context, { topic: TOPIC, partitions: count, isKept: false }), deleters()]),
    );
  },

  finish: readOwnTopic,

  oracles: namedOracles([...RECORD_ORACLES, "read-of-deleted"]),
};

/** Returns the topic settings for retention and compaction. */
export function configsFor(context: WorkloadContext): Readonly<Record<string, string>> {
  const given = [["retention.bytes", "retentionBytes"], ["retention.ms", "retentionMs"], ["segment.ms", "segmentMs"]] as const;
  const limits = given.filter(([, name]) => knob(context, name) > 0).map(([setting, name]) => [setting, String(knob(context, name))]);
  const { compactedKeys = 0, deleteRetentionMs, usesAppendTime = 0 } = context.plan.knobs;
  return {
    ...Object.fromEntries(limits),
    "file.delete.delay.ms": String(knob(context, "fileDeleteDelayMs")),
    ...(compactedKeys > 0 && { "cleanup.policy": "compact,delete", "min.cleanable.dirty.ratio": "0.1" }),
    ...(usesAppendTime > 0 && { "message.timestamp.type": "LogAppendTime" }),
    ...(deleteRetentionMs !== undefined && { "delete.retention.ms": String(deleteRetentionMs) }),
  };
}

/** Repeatedly deletes records up to a random offset. */
async function deleteRecords(client: Client, budget: Budget): Promise<void> {
  const { context, draws, io } = client;
  const cluster = recordedCluster(client, openCluster(io, clientOptions(context)), ADMIN_RECORDERS);
  const admin = openAdmin(io, clientOptions(context), cluster);
  const mayFail = (error: unknown) => {
    if (!(error instanceof KafkaError)) throw error;
    return [];
  };
  while (budget.left > 0) {
    budget.left--;
    const place = { topic: TOPIC, partition: draws.below(knob(context, "partitions")) };
    const [end] = await admin.listOffsets([{ ...place, position: "latest" }]).catch(mayFail);
    if (end?.ok) {
      const offset = draws.chance(0.1) ? -1 : draws.below((end.value ?? 0) + 1);
      const [start] = await admin.deleteRecords([{ ...place, offset }]).catch(mayFail);
      // An offset of -1 deletes all records, so the log start must reach the end offset that was read before.
      if (offset === -1 && start?.ok && start.value < (end.value ?? 0)) {
        client.world.fail(
          `log-start: ${TOPIC}-${place.partition} starts at ${start.value} after all records up to ${end.value} were deleted`,
        );
      }
      // Reads from the new log start or the offset before it. Deleted records must be gone, and later ones readable.
      if (draws.chance(CHECK_CHANCE)) await fetchOnce(client, cluster, TOPIC, place.partition, Math.max(0, offset - draws.below(2)));
    }
    await client.sleep(draws.float() * 2 * knob(context, "cutPauseMs"));
  }
  await admin.close();
}

/** Reads from random offsets until `isOver` returns true. */
async function readRandomly(client: Client, isOver: () => boolean): Promise<void> {
  const { context, draws, io } = client;
  const cluster = openCluster(io, clientOptions(context));
  const next = new Map<number, number>();
  while (!isOver()) {
    const partition = draws.below(knob(context, "partitions"));
    const known = next.get(partition) ?? 0;
    const offset = draws.chance(0.5) ? known : draws.below(known + 3);
    const nextOffset = await fetchOnce(client, cluster, TOPIC, partition, offset);
    if (nextOffset !== null) next.set(partition, Math.max(known, nextOffset));
    await client.sleep(draws.skewed(1, 1_000));
  }
  await cluster.close();
}
