/**
 * Transactional producers write to several partitions and commit offsets of a group, while consumers read committed records. Two producers
 * may have the same transactional id, so that each fences the other. All records and offsets of a transaction must take effect, or none.
 * Source: KIP-98, KIP-890.
 */
import { KafkaError, openCluster } from "../../client/mod.ts";
import { errorName, OffsetFetch, ZERO_UUID } from "../../protocol/mod.ts";
import { namedOracles, RECORD_ORACLES } from "../oracles/mod.ts";
import { type Client, runAlongside, runClient } from "./client.ts";
import { atLeastOne, clientKnobs, knob, paceMs, patientOptions, restartKnobs, restartsOf } from "./knobs.ts";
import { runClientTransactions } from "./client_transactions.ts";
import { readAllRecords, readerKnobs, readUntilOver } from "./reading.ts";
import { recordedCluster } from "./recorded_cluster.ts";
import { runClients } from "./run_clients.ts";
import { createTopic, partitionsOf } from "./set_up.ts";
import { TransactionalProducer } from "./transactional_producer.ts";
import type { Workload, WorkloadContext } from "./types.ts";

const KIND = "transactions";
const TOPIC = "transactions";
/** Last version of OffsetFetch that identifies topics by name. */
const BY_NAME_MAX = 9;
const READ_PAUSE_MS = 500;

export const transactions: Workload = {
  kind: KIND,

  plan(draws) {
    const operations = atLeastOne(draws.skewed(4, 30));
    return {
      kind: KIND,
      clients: 1 + draws.below(4),
      operations,
      knobs: {
        ...clientKnobs(draws),
        ...restartKnobs(draws, 0.4),
        ...readerKnobs(draws),
        // No compression. The readers use this setting to decide whether they can check that a record is on disk.
        compression: 0,
        partitions: 1 + draws.below(4),
        readers: 1 + draws.below(2),
        valueBytes: atLeastOne(draws.skewed(10, 1_000)),
        pauseMs: paceMs(draws, operations, 400),
        transactionTimeoutMs: atLeastOne(draws.skewed(300, 8_000)),
        patienceMs: atLeastOne(draws.skewed(300, 20_000)),
        // Number of producers with the same transactional id.
        instances: draws.pick([1, 1, 2]),
        newEpochShare: draws.pick([0, 0.5, 1, 1]),
        lateShare: draws.pick([0, 0.1, 0.3]),
        impatientShare: draws.pick([0, 0, 0.1]),
        libraryShare: draws.pick([0, 0, 0.5, 1]),
        slowShare: draws.pick([0, 0.05, 0.2]),
        abortShare: draws.pick([0.1, 0.3]),
        abandonShare: draws.pick([0, 0.1]),
        offsetShare: draws.pick([0, 0.5, 1]),
      },
    };
  },

  async run(context) {
    const partitions = partitionsOf(TOPIC, knob(context, "partitions"));
    await runClient(context, "transactions-maker", (client) => createTopic(client, TOPIC, partitions.length));
    const restarts = restartsOf(context);
    const startOthers = (isOver: () => boolean) => [
      ...Array.from({ length: knob(context, "readers") }, (_, at) => {
        const body = (client: Client) => readUntilOver(client, partitions, isOver, "read_committed");
        return runClient(context, `transactions-reader${at}`, body, restarts);
      }),
      runClient(context, "transactions-observer", async (client) => {
        while (!isOver()) {
          await readOffsets(client);
          await client.sleep(READ_PAUSE_MS);
        }
      }),
    ];
    let offsets = 0;
    await runAlongside(startOthers, () =>
      runClients(context, "transactions-producer", (client, budget, index) => {
        const id = idOf(context, index);
        // All producers with the same transactional id use the same protocol version.
        const isNewEpoch = context.world.draws(`${id}/version`).chance(knob(context, "newEpochShare"));
        const hasLibrary = context.world.draws(`${id}/library`).chance(knob(context, "libraryShare"));
        const options = {
          transactionalId: id,
          group: id,
          topic: TOPIC,
          partitions: partitions.length,
          isNewEpoch,
          nextOffset: () => ++offsets,
        };
        return hasLibrary ? runClientTransactions(client, options, budget) : new TransactionalProducer(client, options).run(budget);
      }));
  },

  async finish(context, reader) {
    const partitions = partitionsOf(TOPIC, knob(context, "partitions"));
    await runClient(context, `transactions-${reader}`, async (client) => {
      await readAllRecords(client, partitions, reader, "read_committed");
      await readOffsets(client);
    });
  },

  oracles: namedOracles([
    ...RECORD_ORACLES,
    "poll-order",
    "committed-offsets",
    "torn-transaction",
    "committed-reads",
    "transaction-offsets",
  ]),
};

/** Returns the transactional id of a producer, which is also the name of its group. */
const idOf = (context: WorkloadContext, index: number): string => `transfers${Math.floor(index / knob(context, "instances"))}`;

/**
 * Reads the committed offsets of all groups. If an open transaction has pending offsets for a group, retries until the transaction ends.
 */
async function readOffsets(client: Client): Promise<void> {
  const { context, io } = client;
  const cluster = recordedCluster(client, openCluster(io, patientOptions(context)));
  const groups = new Set(Array.from({ length: context.plan.clients }, (_, index) => idOf(context, index)));
  for (const groupId of groups) {
    await client.retryUntilOk(async () => {
      const deadline = io.deadlines.in("read offsets", 10_000);
      const node = await cluster.coordinator("group", groupId, deadline);
      const request = { requireStable: true, groups: [{ groupId, topics: [{ name: TOPIC, topicId: ZERO_UUID, partitionIndexes: [0] }] }] };
      try {
        const [group] = (await cluster.call(node, OffsetFetch, request, { deadline, minVersion: 8, maxVersion: BY_NAME_MAX })).groups;
        const error = errorName(group!.errorCode || group!.topics[0]!.partitions[0]!.errorCode);
        if (error !== "NONE") throw new KafkaError(error, "Cannot read committed offsets");
      } catch (error) {
        // The coordinator may have moved, or left the cluster.
        cluster.forgetCoordinator("group", groupId);
        throw error;
      }
    });
  }
  await cluster.close();
}
