/**
 * Workload that tests a consumer group, with either the classic or the KIP-848 protocol. While producers write, static and dynamic members
 * join, leave, crash and pause. It checks that:
 * - Each partition has one owner.
 * - Members that were removed from the group cannot commit.
 * - By the end, the group has read and committed all records.
 */
import {
  type Assignor,
  type ConsumerApi,
  type ConsumerOptions,
  KafkaError,
  openAdmin,
  openCluster,
  openConsumer,
  type TopicPartition,
} from "../../client/mod.ts";
import { OffsetCommit, ZERO_UUID } from "../../protocol/mod.ts";
import type { Assigned } from "../history.ts";
import { namedOracles, type OracleName, RECORD_ORACLES } from "../oracles/mod.ts";
import type { Draws } from "../random.ts";
import { type Client, runAlongside, runClient } from "./client.ts";
import { atLeastOne, clientKnobs, clientOptions, knob, patientOptions, restartKnobs, restartsOf } from "./knobs.ts";
import { produceAll, producerKnobs } from "./producing.ts";
import { offsetsAt, readAllRecords, readerKnobs, readerOptions, recordRead } from "./reading.ts";
import { recordedCluster } from "./recorded_cluster.ts";
import type { Budget } from "./run_clients.ts";
import { createTopic, partitionsOf } from "./set_up.ts";
import type { Workload, WorkloadContext } from "./types.ts";

const CONSUMER_PROTOCOL = "consumer-groups";
const TOPIC = "groups";
const GROUP = "group";
/** Last version of OffsetCommit that identifies topics by name. */
const BY_NAME_MAX = 9;
/** Lists of assignors that a member may support. All members of a run use the same list. */
const ASSIGNORS: readonly (readonly Assignor[])[] = [
  ["range"],
  ["roundrobin"],
  ["sticky"],
  ["cooperative-sticky"],
  ["range", "cooperative-sticky"],
];

function planGroups(kind: string, draws: Draws): ReturnType<Workload["plan"]> {
  const sessionMs = atLeastOne(draws.skewed(6_000, 15_000));
  const operations = atLeastOne(draws.skewed(10, 100));
  return {
    kind,
    clients: 1 + draws.below(4),
    operations,
    knobs: {
      ...clientKnobs(draws),
      ...restartKnobs(draws, 0.4),
      ...producerKnobs(draws, operations),
      ...readerKnobs(draws),
      partitions: 1 + draws.below(4),
      producers: 1 + draws.below(2),
      assignors: draws.below(ASSIGNORS.length),
      staticShare: draws.pick([0, 0, 0.5, 1]),
      stints: 1 + draws.below(4),
      stintMs: atLeastOne(draws.skewed(500, 12_000)),
      dawdleShare: draws.pick([0, 0, 0.01]),
      churnMs: draws.below(20_000),
      sessionMs,
      heartbeatMs: atLeastOne(draws.between(sessionMs / 20, sessionMs / 2)),
      maxPollMs: atLeastOne(draws.skewed(3_000, 20_000)),
      // 0 disables automatic commits. The members then call `commit()` themselves.
      autoCommitMs: draws.chance(0.5) ? atLeastOne(draws.skewed(50, 5_000)) : 0,
      commitShare: draws.between(0.05, 0.5),
    },
  };
}

const groupWorkload = (kind: string, oracles: readonly OracleName[]): Workload => ({
  kind,

  plan: (draws) => planGroups(kind, draws),

  async run(context) {
    const partitions = partitionsOf(TOPIC, knob(context, "partitions"));
    await runClient(context, "groups-maker", async (client) => {
      await createTopic(client, TOPIC, partitions.length);
      await commitStartOffsets(client, partitions);
    });
    const assigned: Assigned[] = [];
    const recordingContext: WorkloadContext = {
      ...context,
      record(event) {
        if (event.kind === "assigned") assigned.push(event);
        context.record(event);
      },
    };
    const startOthers = (isOver: () => boolean) => [
      // With the classic protocol, the broker must reject commits from old generations. With the consumer protocol, it may accept them
      // (KIP-1251).
      ...kind === CONSUMER_PROTOCOL
        ? []
        : [runClient(context, "groups-forger", (client) => commitFromOldGenerations(client, assigned, isOver))],
      ...Array.from({ length: context.plan.clients }, (_, at) => {
        const memberships = { left: knob(context, "stints") };
        const isStatic = context.world.draws(`groups-static${at}`).chance(knob(context, "staticShare"));
        const body = (client: Client) => runMember(client, isStatic ? `instance${at}` : null, memberships, isOver);
        return runClient(recordingContext, `groups-member${at}`, body, restartsOf(context));
      }),
    ];
    await runAlongside(startOthers, async () => {
      await produceAll(context, { topic: TOPIC, partitions: partitions.length }, { clients: knob(context, "producers") });
      await runClient(context, "groups-watcher", async (client) => {
        await client.sleep(Math.max(0, knob(context, "churnMs") - context.world.now));
        await waitUntilAllCommitted(client, partitions);
      });
    });
  },

  async finish(context, reader) {
    const partitions = partitionsOf(TOPIC, knob(context, "partitions"));
    await runClient(context, `groups-${reader}`, async (client) => {
      await readAllRecords(client, partitions, reader);
      await committedNow(client, partitions);
    });
  },

  oracles: namedOracles([...RECORD_ORACLES, "poll-order", "committed-offsets", "group-skip", ...oracles]),
});

export const groups = groupWorkload("groups", ["one-owner", "generations"]);
export const consumerGroups = groupWorkload(CONSUMER_PROTOCOL, ["exclusive-owner"]);

export const GROUP_KINDS: ReadonlySet<string> = new Set([groups.kind, consumerGroups.kind]);
/** Probability that a group workload uses the consumer protocol (KIP-848) instead of the classic protocol. */
const CONSUMER_PROTOCOL_CHANCE = 0.4;

/** If `kind` names the classic group workload, randomly returns either it or its KIP-848 variant. Returns any other `kind` unchanged. */
export const withGroupProtocol = (kind: string, draws: Draws): string =>
  kind === groups.kind && draws.chance(CONSUMER_PROTOCOL_CHANCE) ? CONSUMER_PROTOCOL : kind;

/** Returns random broker settings for groups with the consumer protocol. */
export function consumerGroupSettings(draws: Draws): Readonly<Record<string, number>> {
  const sessionMs = atLeastOne(draws.skewed(6_000, 15_000));
  return {
    "group.consumer.min.session.timeout.ms": 1,
    "group.consumer.min.heartbeat.interval.ms": 1,
    "group.consumer.session.timeout.ms": sessionMs,
    "group.consumer.heartbeat.interval.ms": atLeastOne(draws.between(sessionMs / 20, sessionMs / 2)),
    "group.consumer.assignment.interval.ms": draws.below(2_000),
  };
}

const adminOf = (client: Client) =>
  openAdmin(client.io, patientOptions(client.context), recordedCluster(client, openCluster(client.io, patientOptions(client.context))));

/**
 * Commits offset 0 for all partitions. Without committed offsets, the broker would delete the group whenever it has no members, and the
 * generation numbers would start again.
 */
async function commitStartOffsets(client: Client, partitions: readonly TopicPartition[]): Promise<void> {
  const admin = adminOf(client);
  await client.retryUntilOk(async () => {
    for (const row of await admin.alterGroupOffsets(GROUP, partitions.map((partition) => ({ ...partition, offset: 0 })))) {
      if (!row.ok) throw row.error;
    }
  });
  await admin.close();
}

async function committedNow(client: Client, partitions: readonly TopicPartition[]): Promise<readonly number[]> {
  const admin = adminOf(client);
  const rows = await client.retryUntilOk(() => admin.listGroupOffsets(GROUP, partitions));
  await admin.close();
  return partitions.map(({ partition }) => rows.find((row) => row.partition === partition)?.offset ?? -1);
}

async function waitUntilAllCommitted(client: Client, partitions: readonly TopicPartition[]): Promise<void> {
  const ends = await offsetsAt(client, partitions, "latest");
  for (;;) {
    const committed = await committedNow(client, partitions);
    if (committed.every((offset, at) => offset >= ends[at]!)) return;
    await client.sleep(500);
  }
}

/** Sends commits in the name of earlier members, with their old generations. The broker must reject all of them. */
async function commitFromOldGenerations(client: Client, assigned: readonly Assigned[], isOver: () => boolean): Promise<void> {
  const { context, draws, io } = client;
  const pool = openCluster(io, clientOptions(context));
  const cluster = recordedCluster(client, pool);
  while (!isOver()) {
    const latest = Math.max(...assigned.map(({ generation }) => generation));
    const old = assigned.filter(({ generation }) => generation < latest);
    if (old.length > 0) {
      const { member, generation } = draws.pick(old);
      const partition = draws.below(knob(context, "partitions"));
      const row = { partitionIndex: partition, committedOffset: 0, committedLeaderEpoch: -1, committedMetadata: "" };
      await cluster.call("any", OffsetCommit, {
        ...{ groupId: GROUP, generationIdOrMemberEpoch: generation, memberId: member, groupInstanceId: null },
        topics: [{ name: TOPIC, topicId: ZERO_UUID, partitions: [row] }],
      }, { deadline: io.deadlines.in("commit", knob(context, "requestTimeoutMs")), maxVersion: BY_NAME_MAX }).catch(mayFail);
    }
    await client.sleep(draws.skewed(100, 3_000));
  }
  await pool.close();
}

/** Runs a member that joins and leaves the group repeatedly. After its last join, it stays in the group until `isOver` returns true. */
async function runMember(client: Client, groupInstanceId: string | null, memberships: Budget, isOver: () => boolean): Promise<void> {
  const { context, draws, world } = client;
  while (!isOver()) {
    const isLast = --memberships.left <= 0;
    const until = isLast ? Infinity : world.now + draws.between(0, knob(context, "stintMs"));
    const consumer = openMember(client, groupInstanceId);
    consumer.subscribe([TOPIC]);
    while (!isOver() && world.now < until) await readOnce(client, consumer, isLast);
    await consumer.close();
  }
}

function openMember(client: Client, groupInstanceId: string | null): ConsumerApi {
  const { context, io } = client;
  const autoCommitMs = knob(context, "autoCommitMs");
  return openConsumer(io, {
    ...readerOptions(context),
    groupId: GROUP,
    ...(groupInstanceId !== null && { groupInstanceId }),
    ...(context.plan.kind === CONSUMER_PROTOCOL ? consumerProtocol(client) : {
      assignors: ASSIGNORS[knob(context, "assignors")]!,
      sessionTimeoutMs: knob(context, "sessionMs"),
      heartbeatIntervalMs: knob(context, "heartbeatMs"),
    }),
    maxPollIntervalMs: knob(context, "maxPollMs"),
    autoCommitIntervalMs: autoCommitMs === 0 ? null : autoCommitMs,
  }, recordedCluster(client, openCluster(io, clientOptions(context))));
}

function consumerProtocol(client: Client): Partial<ConsumerOptions> {
  return {
    groupProtocol: "consumer",
    onAssigned(added) {
      const partitions = added.map(({ topic, partition }) => `${topic}-${partition}`);
      client.observe((invocation) => ({ ...invocation, kind: "assigned", group: GROUP, member: client.name, generation: -1, partitions }));
    },
  };
}

async function readOnce(client: Client, consumer: ConsumerApi, isLast: boolean): Promise<void> {
  const { context, draws } = client;
  const invokedAt = client.world.now;
  const records = await consumer.poll(draws.between(1, 1_000)).catch((error: unknown) => {
    // If an old join request of this member reaches the broker late, the broker assumes that another member has taken over the static id.
    // No other member uses this id, so subscribe again.
    if (!(error instanceof KafkaError) || !["FENCED_INSTANCE_ID", "UNRELEASED_INSTANCE_ID"].includes(error.error)) throw error;
    context.world.coveragePoint("sim.groups.fenced_by_itself");
    consumer.subscribe([TOPIC]);
    return [];
  });
  for (const record of records) recordRead(client, record, GROUP, invokedAt);
  if (knob(context, "autoCommitMs") === 0 && draws.chance(knob(context, "commitShare"))) {
    const commit = consumer.commit().catch(mayFail);
    if (draws.chance(0.5)) await commit;
  }
  if (!isLast && draws.chance(knob(context, "dawdleShare"))) await client.sleep(1.5 * knob(context, "maxPollMs"));
}

/** Ignores errors from the broker, which are normal during faults. Throws all others. */
function mayFail(error: unknown): void {
  if (!(error instanceof KafkaError)) throw error;
}
