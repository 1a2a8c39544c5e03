/**
 * Workload in which an administrator requests an unclean election whenever a partition has no leader. Meanwhile, clients write with and
 * without transactions, read, and delete records. The topic is compacted or has a retention limit in some runs.
 * `cluster/unclean_elections.ts` determines which records may be lost. Sources: KIP-460, KIP-664.
 */
import type { Finding } from "../../diagnosis/mod.ts";
import { KafkaError, openAdmin, openCluster, openConsumer, type TopicPartition } from "../../client/mod.ts";
import { ElectLeaders, errorName, type Infer } from "../../protocol/mod.ts";
import type { RequestOutcome } from "../history.ts";
import { namedOracles, RECORD_ORACLES } from "../oracles/mod.ts";
import { ADMIN_RECORDERS } from "./admin_recorders.ts";
import { type Client, runAlongside, runClient } from "./client.ts";
import { runClientTransactions } from "./client_transactions.ts";
import { HttpClient } from "./http_client.ts";
import { atLeastOne, clientKnobs, clientOptions, knob, patientOptions, restartKnobs } from "./knobs.ts";
import { produceAll, producerKnobs } from "./producing.ts";
import { readAllRecords, recordRead } from "./reading.ts";
import { recordedCluster } from "./recorded_cluster.ts";
import { configsFor } from "./retention.ts";
import { runClients } from "./run_clients.ts";
import { createTopic, partitionsOf } from "./set_up.ts";
import type { Workload, WorkloadContext } from "./types.ts";

const KIND = "unclean";
export const UNCLEAN_TOPIC = KIND;
/** Duration of the faults. The producers write for about as long. */
export const UNCLEAN_MS = 12_000;
const ELECTION_TYPE = 1;
/** Long timeout for elections. After an election with an unknown outcome, the checks allow the loss of any record. */
const ELECTION_MS = 5_000;
const POLL_MS = 200;
const READ_PAUSE_MS = 1_500;

export const unclean: Workload = {
  kind: KIND,

  plan(draws) {
    const operations = atLeastOne(draws.skewed(15, 80));
    const replicas = draws.pick([2, 2, 3]);
    const isCompacted = draws.chance(0.6);
    return {
      kind: KIND,
      clients: 1 + draws.below(2),
      operations,
      knobs: {
        ...clientKnobs(draws),
        ...restartKnobs(draws, 0.2),
        ...producerKnobs(draws, operations),
        ...{ acks0Share: 0, acks1Share: 0, plainShare: 0.5, together: 1, pauseMs: draws.between(0.4, 1) * UNCLEAN_MS / operations },
        // Clients must find each new leader before it crashes again.
        ...{ requestTimeoutMs: 1_000, connectTimeoutMs: 500, deliveryTimeoutMs: 3_000, patienceMs: 2_000 },
        partitions: 1 + draws.below(3),
        replicas,
        minInSync: 1 + draws.below(replicas - 1),
        transactionalProducers: draws.below(3),
        ...{ transactionTimeoutMs: atLeastOne(draws.skewed(1_000, 5_000)), abortShare: 0.3, slowShare: 0.05, offsetShare: 0 },
        compactedKeys: isCompacted ? atLeastOne(draws.skewed(3, 50)) : 0,
        tombstoneShare: draws.pick([0, 0.3]),
        deleteRetentionMs: atLeastOne(draws.skewed(1, 2_000)),
        // 0: no deletions, or no limit.
        deletionPauseMs: draws.chance(isCompacted ? 0.2 : 0.7) ? atLeastOne(draws.skewed(300, 3_000)) : 0,
        retentionBytes: draws.chance(isCompacted ? 0.1 : 0.3) ? atLeastOne(draws.skewed(200, 10_000)) : 0,
        ...{ retentionMs: 0, segmentMs: 0, fileDeleteDelayMs: atLeastOne(draws.skewed(1, 60_000)) },
      },
    };
  },

  async run(context) {
    const [partitions, replicas] = [knob(context, "partitions"), knob(context, "replicas")];
    const configs = { ...configsFor(context), "min.insync.replicas": String(knob(context, "minInSync")) };
    const assignments = Array.from(
      { length: partitions },
      (_, first) => Array.from({ length: replicas }, (_, at) => 1 + (first + at) % replicas),
    );
    await runClient(context, "unclean-maker", (client) => createTopic(client, UNCLEAN_TOPIC, partitions, configs, assignments));
    const others = [electLeaders, readCommitted, ...knob(context, "deletionPauseMs") > 0 ? [deleteRecords] : []];
    const write = () => Promise.all([produceAll(context, { topic: UNCLEAN_TOPIC, partitions, isKept: false }), runTransactions(context)]);
    await runAlongside(
      (isOver) => others.map((body, at) => runClient(context, `unclean-client${at}`, (client) => body(client, isOver))),
      // A partition may be found to be lost only after the faults, when all nodes have returned.
      () => "httpShare" in context.plan.knobs ? write().then(() => awaitLeaders(context)) : write(),
    );
  },

  finish: (context, reader) =>
    runClient(context, `unclean-${reader}`, async (client) => {
      const partitions = partitionsOf(UNCLEAN_TOPIC, knob(context, "partitions"));
      await abortHanging(client, partitions);
      await readAllRecords(client, partitions, reader, "read_committed");
    }),

  oracles: namedOracles([...RECORD_ORACLES, "hanging-transaction"]),
};

/** Waits until the faults have ended, and all replicas of the topic are in sync. */
const awaitLeaders = (context: WorkloadContext): Promise<void> =>
  runClient(context, "unclean-watcher", async (client) => {
    await client.sleep(Math.max(0, UNCLEAN_MS - client.world.now));
    const cluster = openCluster(client.io, patientOptions(context));
    const isInSync = async (): Promise<boolean> => {
      const topics = await cluster.allTopics(client.io.deadlines.in("list topics", ELECTION_MS));
      return topics.every(({ partitions }) => partitions.every(({ isr, replicas }) => isr.length === replicas.length));
    };
    while (!await client.retryUntilOk(isInSync)) await client.sleep(POLL_MS);
    await cluster.close();
  });

const runTransactions = (context: WorkloadContext): Promise<void> =>
  runClients(context, "unclean-transactions", (client, budget, index) => {
    const id = `unclean${index}`;
    const options = { transactionalId: id, group: id, topic: UNCLEAN_TOPIC, partitions: knob(context, "partitions"), nextOffset: () => 0 };
    return runClientTransactions(client, options, budget);
  }, { clients: knob(context, "transactionalProducers"), operations: Math.ceil(context.plan.operations / 2) });

/** Calls `step` after random pauses, until `isOver` returns true. Ignores failed requests. */
async function repeat(client: Client, isOver: () => boolean, pauseMs: number, step: () => Promise<void>): Promise<void> {
  while (!isOver()) {
    await step().catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
    });
    await client.sleep(client.draws.float() * 2 * pauseMs);
  }
}

/** Requests an unclean election for each partition without a leader. If the nodes have an HTTP API, only for those that `doctor` names. */
async function electLeaders(client: Client, isOver: () => boolean): Promise<void> {
  const { context, io } = client;
  const cluster = openCluster(io, { ...clientOptions(context), requestTimeoutMs: ELECTION_MS });
  const deadline = (operation: string) => io.deadlines.in(operation, ELECTION_MS);
  const withoutLeader = async (): Promise<readonly number[]> => {
    const topic = (await cluster.allTopics(deadline("list topics"))).find(({ name }) => name === UNCLEAN_TOPIC);
    return topic?.partitions.filter(({ leader }) => leader < 0).map(({ partition }) => partition) ?? [];
  };
  await repeat(client, isOver, POLL_MS, async () => {
    for (const partition of await ("httpShare" in context.plan.knobs ? advisedElections(client) : withoutLeader())) {
      const invokedAt = client.world.now;
      const request = { electionType: ELECTION_TYPE, topicPartitions: [{ topic: UNCLEAN_TOPIC, partitions: [partition] }] };
      const outcome = await cluster.call("any", ElectLeaders, request, { deadline: deadline("elect") }).then(outcomeOf, outcomeOfError);
      recordChange(client, "electUnclean", partition, outcome, invokedAt);
    }
  });
  await cluster.close();
}

/** Returns the partitions in the commands `barnabas cluster elect-leaders … --lose-records` that `doctor` prints now. */
async function advisedElections(client: Client): Promise<readonly number[]> {
  const response = await new HttpClient(client, { usesAllNodes: true }).get("/v1/diagnosis");
  const findings: readonly Finding[] = response?.body.findings ?? [];
  const commands = findings.flatMap(({ fixes }) => fixes.flatMap(({ command }) => command?.endsWith("--lose-records") ? command : []));
  const names = commands.flatMap((command) => command.split(" ")).filter((word) => word.startsWith(`${UNCLEAN_TOPIC}:`));
  return names.map((name) => Number(name.split(":")[1]));
}

function outcomeOf({ errorCode, replicaElectionResults }: Infer<typeof ElectLeaders.response>): RequestOutcome {
  const error = errorName(errorCode || replicaElectionResults[0]!.partitionResult[0]!.errorCode);
  if (error === "NONE") return "ok";
  return error === "ELECTION_NOT_NEEDED" || error === "ELIGIBLE_LEADERS_NOT_AVAILABLE" ? "failed" : "unknown";
}

function outcomeOfError(error: unknown): RequestOutcome {
  if (!(error instanceof KafkaError)) throw error;
  return error.isOutcomeUnknown ? "unknown" : "failed";
}

/** Reads the topic from its start several times, each time with a new consumer. */
function readCommitted(client: Client, isOver: () => boolean): Promise<void> {
  const { context, io, world } = client;
  return repeat(client, isOver, READ_PAUSE_MS, async () => {
    const invokedAt = world.now;
    const consumer = openConsumer(io, { ...clientOptions(context), autoOffsetReset: "earliest", isolation: "read_committed" });
    consumer.assign(partitionsOf(UNCLEAN_TOPIC, knob(context, "partitions")));
    for (const record of await consumer.poll(READ_PAUSE_MS).finally(() => consumer.close())) recordRead(client, record, "", invokedAt);
  });
}

/** Deletes records up to random offsets, mostly near the end of a partition. */
async function deleteRecords(client: Client, isOver: () => boolean): Promise<void> {
  const { context, draws, io } = client;
  const admin = openAdmin(io, clientOptions(context), recordedCluster(client, openCluster(io, clientOptions(context)), ADMIN_RECORDERS));
  await repeat(client, isOver, knob(context, "deletionPauseMs"), async () => {
    const place = { topic: UNCLEAN_TOPIC, partition: draws.below(knob(context, "partitions")) };
    const [end] = await admin.listOffsets([{ ...place, position: "latest" }]);
    if (end?.ok) await admin.deleteRecords([{ ...place, offset: Math.max(0, (end.value ?? 0) - Math.floor(draws.skewed(1, 50)) + 1) }]);
  });
  await admin.close();
}

/**
 * Waits until the coordinators have ended their transactions. Then aborts the transactions that are still open in a partition, as an
 * administrator must after an unclean election.
 */
async function abortHanging(client: Client, partitions: readonly TopicPartition[]): Promise<void> {
  const admin = openAdmin(client.io, patientOptions(client.context));
  const isOpen = ({ state }: { readonly state: string }) => state === "Ongoing" || state.startsWith("Prepare");
  while ((await client.retryUntilOk(() => admin.listTransactions())).some(isOpen)) await client.sleep(POLL_MS);
  await client.retryUntilOk(async () => {
    // The clock of a producer may be ahead, so that its records have a negative age.
    for (const found of await admin.findHangingTransactions(partitions, { olderThanMs: -Infinity })) {
      if (!found.ok) throw found.error;
      for (const transaction of found.value) {
        recordChange(client, "abortHanging", found.partition, "unknown");
        const aborted = await admin.abortTransaction(transaction);
        if (!aborted.ok) throw aborted.error;
      }
    }
  });
  await admin.close();
}

function recordChange(
  client: Client,
  change: "electUnclean" | "abortHanging",
  partition: number,
  outcome: RequestOutcome,
  invokedAt?: number,
): void {
  client.observe(
    (invocation) => ({ ...invocation, kind: "changed", change, topic: UNCLEAN_TOPIC, partition, detail: "", outcome }),
    invokedAt,
  );
  client.context.count(`${change}.${outcome}`);
}
