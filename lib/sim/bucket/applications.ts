/** The applications and the administrator of a site. They run until the site stops them, and note their writes in its ledger. */
import { type AdminApi, type ClientOptions, openAdmin, openProducer, openShareConsumer } from "../../client/mod.ts";
import type { ProducerApi, RecordMetadata, TopicPartition } from "../../client/mod.ts";
import { FIRST_WALL_MS } from "../machine.ts";
import { valueOf } from "../transfer/content.ts";
import { unlessFailed } from "../transfer/source_changes.ts";
import type { Client } from "../workloads/client.ts";
import { knob } from "../workloads/knobs.ts";
import { nodesOf } from "../workloads/node_visits.ts";
import { schemaWith, send } from "../workloads/registry.ts";
import { createTopic } from "../workloads/set_up.ts";
import { valueOf as valueWith } from "../workloads/values.ts";
import { GROUPS, keyOf, offsetOf, recordText, SHARE_GROUP } from "./content.ts";
import type { SentRecord, Write } from "./ledger.ts";
import type { Site } from "./site.ts";
import { hasTiers, tierSettings } from "./tiered_topics.ts";
import { AGE_MS, AGING, CONVERTED, EVENTS, FRAGILE, OPTIONAL, SWITCHED, TABLE, TRIMMED } from "./topics.ts";

const REQUEST_TIMEOUT_MS = 3_000;
/** A request that took longer may have been repeated, and its first attempt may still arrive. */
const PROMPT_MS = 500;
const PARTITIONS_MAX = 4;

class Aborted extends Error {}

export const optionsOf = ({ context }: Client): ClientOptions => ({
  bootstrapServers: context.bootstrap,
  requestTimeoutMs: REQUEST_TIMEOUT_MS,
  metadataMaxAgeMs: 1_000,
});

export const topicsOf = (client: Client): readonly string[] => [
  ...[EVENTS, TABLE, TRIMMED],
  ...hasTiers(client) ? [AGING, CONVERTED, SWITCHED] : [OPTIONAL],
  ...knob(client.context, "fragileReplicas") > 0 ? [FRAGILE] : [],
];

export async function createTopics(client: Client, site: Site): Promise<void> {
  const setting = (name: string) => String(knob(client.context, name));
  const compacted = { "cleanup.policy": "compact", "delete.retention.ms": setting("tombstoneMs") };
  const configs: Record<string, Record<string, string>> = {
    [TABLE]: compacted,
    [CONVERTED]: compacted,
    [TRIMMED]: { "retention.bytes": setting("retentionBytes") },
    [FRAGILE]: { "min.insync.replicas": "1" },
  };
  const replicas = [1, 2].slice(0, Math.min(site.plan.nodes, knob(client.context, "fragileReplicas")));
  await Promise.all(
    topicsOf(client).map((topic) => {
      // Fewer partitions get longer histories.
      const partitionCount = hasTiers(client) ? 1 : 2;
      const settings = { ...configs[topic], ...tierSettings(client, topic) };
      return createTopic(client, topic, partitionCount, settings, topic === FRAGILE ? [replicas] : undefined);
    }),
  );
}

/** Runs `step` again and again, with pauses. */
export async function repeat(client: Client, pauses: number, step: () => Promise<unknown>): Promise<never> {
  for (;;) {
    await unlessFailed(step());
    await client.sleep(client.draws.between(0, 2 * pauses * knob(client.context, "pauseMs")));
  }
}

/** Some records for one partition, which are in the ledger from the start. */
export class Batch {
  readonly sent: readonly SentRecord[];
  readonly #client: Client;
  readonly #site: Site;
  readonly #target: TopicPartition;
  readonly #topicId: string | undefined;
  readonly #records;
  #results: readonly RecordMetadata[] = [];

  constructor(client: Client, site: Site, target: TopicPartition, kind: "plain" | "idempotent" | "transactional") {
    const { draws, context, world } = this.#client = client;
    this.#site = site;
    this.#target = target;
    this.#topicId = site.idOf(target.topic);
    const batch = Array.from({ length: 1 + draws.below(5) }, () => context.nextRecordId());
    const hasTombstones = [TABLE, CONVERTED].includes(target.topic);
    this.#records = batch.map((id) => ({
      ...target,
      key: `k${target.partition}.${draws.below(knob(context, "keys"))}`,
      value: hasTombstones && draws.chance(knob(context, "tombstoneShare")) ? null : valueWith(id, draws.skewed(10, 300)),
      timestamp: Math.round(FIRST_WALL_MS - AGE_MS + world.now),
      headers: { id },
    }));
    this.sent = this.#records.map(({ key, value, timestamp, headers: { id } }) => ({
      ...{ id, key, batch, isTombstone: value === null, text: recordText(key, value, timestamp, id), place: null },
      ...{ mayRepeat: kind === "plain" || target.topic === FRAGILE, mayAppear: kind !== "transactional" },
      isTransactional: kind === "transactional",
    }));
    for (const record of this.sent) site.ledger.records.set(record.id, record);
  }

  /** Returns the offset after the records. */
  async send(producer: Pick<ProducerApi, "sendAll">): Promise<number> {
    this.#results = await producer.sendAll(this.#records);
    return this.#results.at(-1)!.offset + 1;
  }

  acknowledge(): void {
    const topicId = this.#topicId;
    if (topicId === undefined || topicId !== this.#site.idOf(this.#target.topic)) return;
    const key = keyOf({ topicId, ...this.#target });
    for (const [at, { offset }] of this.#results.entries()) {
      if (offset >= 0) this.sent[at]!.place = { key, offset, ackedAt: this.#client.world.now };
    }
    this.#client.context.count("acknowledged", this.sent.length);
  }
}

function anyPartition(client: Client, site: Site, topics: readonly string[]): TopicPartition {
  const topic = client.draws.pick(topics);
  const count = site.nodes.running[0]?.controller.image.topics.get(topic)?.partitions.length ?? 1;
  return { topic, partition: client.draws.below(count) };
}

/** Notes a write whose outcome is not known yet. Returns a function for its acknowledgement. */
function begin({ world }: Client, { ledger }: Site, subject: string, value: string): () => void {
  const write: Write = ledger.write(subject, { value, sentAt: world.now, ackedAt: Infinity, settledAt: Infinity });
  return () => {
    write.ackedAt = world.now;
    if (world.now - write.sentAt < PROMPT_MS) write.settledAt = world.now;
  };
}

/** Produces, and commits the offsets after its records. */
export function produce(client: Client, site: Site, kind: "plain" | "idempotent"): Promise<never> {
  const { io, draws, context } = client;
  const producer = openProducer(io, { ...optionsOf(client), idempotent: kind === "idempotent", deliveryTimeoutMs: 5_000 });
  const admin = openAdmin(io, optionsOf(client));
  const group = GROUPS[kind === "plain" ? 0 : 1];
  return repeat(client, 1, async () => {
    const target = anyPartition(client, site, [hasTiers(client) ? CONVERTED : TABLE, ...topicsOf(client)]);
    const batch = new Batch(client, site, target, kind);
    const offset = await batch.send(producer);
    batch.acknowledge();
    if (![EVENTS, TABLE].includes(target.topic) || draws.chance(0.3)) return;
    const metadata = context.nextRecordId();
    site.ledger.commits.set(metadata, client.world.now);
    const acknowledge = begin(client, site, offsetOf(group, target.topic, target.partition), `${offset} ${metadata}`);
    valueOf<void>((await admin.alterGroupOffsets(group, [{ ...target, offset, metadata }]))[0]);
    acknowledge();
  });
}

/** Commits and aborts transactions. Only the first such client commits offsets. */
export function transact(client: Client, site: Site, index: number): Promise<never> {
  const { io, draws, context } = client;
  const options = { ...optionsOf(client), transactionalId: `writer${index}`, transactionTimeoutMs: 3_000, deliveryTimeoutMs: 5_000 };
  const topics = hasTiers(client) ? [EVENTS, TRIMMED, CONVERTED, SWITCHED] : [EVENTS, TABLE, TRIMMED, OPTIONAL];
  const transaction = (producer: ProducerApi) => {
    const batches: Batch[] = [];
    let acknowledgeOffset = (): void => {};
    return producer.transaction(async (open) => {
      const target = anyPartition(client, site, [EVENTS, TABLE]);
      batches.push(new Batch(client, site, target, "transactional"));
      const [offset, metadata] = [await batches[0]!.send(open), context.nextRecordId()];
      site.ledger.commits.set(metadata, client.world.now);
      if (index === 0) await open.commitOffsets({ groupId: GROUPS[2] }, [{ ...target, offset, metadata }]);
      for (let count = draws.below(3); count > 0; count--) {
        await client.sleep(draws.skewed(1, knob(context, "openMs")));
        batches.push(new Batch(client, site, anyPartition(client, site, topics), "transactional"));
        await batches.at(-1)!.send(open);
      }
      if (draws.chance(0.3)) throw new Aborted();
      for (const record of batches.flatMap(({ sent }) => sent)) record.mayAppear = true;
      site.ledger.results.set(metadata, batches.flatMap(({ sent }) => sent));
      if (index === 0) {
        acknowledgeOffset = begin(client, site, offsetOf(GROUPS[2], target.topic, target.partition), `${offset} ${metadata}`);
      }
    }).then(() => {
      for (const batch of batches) batch.acknowledge();
      acknowledgeOffset();
      context.count("committed");
    }, (error: unknown) => {
      if (!(error instanceof Aborted)) throw error;
      context.count("aborted");
    });
  };
  return repeat(client, 1, async () => {
    await using producer = openProducer(io, options);
    for (let count = 0; count < 4; count++) {
      await transaction(producer);
      await client.sleep(draws.between(0, 4 * knob(context, "pauseMs")));
    }
  });
}

/** Accepts the records of a topic as a member of the share group. */
export async function work(client: Client, { ledger }: Site): Promise<never> {
  const admin = openAdmin(client.io, optionsOf(client));
  const changes = [{ name: "share.auto.offset.reset", operation: "set", value: "earliest" } as const];
  await unlessFailed(admin.alterConfigs([{ resource: { type: "group", name: SHARE_GROUP }, changes }]));
  return repeat(client, 1, async () => {
    await using consumer = openShareConsumer(client.io, { ...optionsOf(client), groupId: SHARE_GROUP });
    consumer.subscribe([EVENTS]);
    for (;;) {
      const jobs = await consumer.poll(500);
      for (const { topic, partition, offset } of jobs) {
        const position = `${offsetOf(SHARE_GROUP, topic, partition)} ${offset + 1}`;
        if (!ledger.commits.has(position)) ledger.commits.set(position, client.world.now);
      }
      await Promise.all(jobs.map((job) => consumer.acknowledge(job)));
      await client.sleep(4 * knob(client.context, "pauseMs"));
    }
  });
}

/** Changes settings, users, ACLs, quotas and schemas, adds partitions and deletes records. The site notes the changes of the metadata. */
export function administer(client: Client, site: Site): Promise<never> {
  const { io, draws, context } = client;
  const admin = openAdmin(io, optionsOf(client));
  const user = () => `user${draws.below(3)}`;
  const acl = () => ({ resourceType: "topic", resourceName: EVENTS, principal: `User:${user()}`, operation: "read" } as const);
  const configure = (resource: { type: "topic"; name: string } | { type: "broker" }, name: string, value: unknown) =>
    admin.alterConfigs([{
      resource,
      changes: [draws.chance(0.3) ? { name, operation: "delete" } : { name, operation: "set", value: String(value) }],
    }]);
  const steps = [
    () => configure({ type: "topic", name: draws.pick(topicsOf(client)) }, "max.message.bytes", 100_000 + draws.below(1_000)),
    () => configure({ type: "topic", name: OPTIONAL }, "bucket.enable", draws.chance(0.3)),
    () => configure({ type: "broker" }, "message.max.bytes", 100_000 + draws.below(1_000)),
    () => admin.createPartitions({ [draws.pick([EVENTS, TABLE])]: 2 + draws.below(PARTITIONS_MAX - 1) }),
    () => draws.chance(0.3) ? admin.setPassword(user(), context.nextRecordId()) : admin.deleteUsers([user()]),
    () => draws.chance(0.6) ? admin.createAcls([acl()]) : admin.deleteAcls([acl()]),
    () => admin.alterQuotas({ user: user() }, { producer_byte_rate: draws.chance(0.3) ? null : 1_000_000 + draws.below(1_000) }),
    () => deleteRecords(client, site, admin, anyPartition(client, site, [TRIMMED, EVENTS])),
    () => registerSchema(client, site),
  ];
  return repeat(client, 2, () => draws.pick<() => Promise<unknown>>(steps)());
}

/** Deletes all records, or all but the last few. Returns the new log start. */
export async function deleteRecords(client: Client, site: Site, admin: AdminApi, target: TopicPartition): Promise<number> {
  const topicId = site.idOf(target.topic);
  const end = valueOf<number | null>((await admin.listOffsets([{ ...target, position: "latest" }]))[0])!;
  const offset = Math.max(0, end - client.draws.pick([0, 1, 3, 10, 30]));
  const current = site.topics.find(({ name }) => name === target.topic);
  if (current !== undefined) site.ledger.allowStart(keyOf({ topicId: current.topicId, ...target }), offset);
  valueOf<number>((await admin.deleteRecords([{ ...target, offset }]))[0]);
  if (topicId !== undefined) site.ledger.deletions.push({ key: keyOf({ topicId, ...target }), offset, ackedAt: client.world.now });
  return offset;
}

async function registerSchema(client: Client, site: Site): Promise<void> {
  const { context, draws } = client;
  const [subject, schema] = [context.nextRecordId().replaceAll("~", ""), schemaWith(draws.below(100))];
  const acknowledge = begin(client, site, `schema ${subject}`, schema);
  const response = await send(client, draws.pick(nodesOf(context)), "POST", `/subjects/${subject}/versions`, { schema });
  if (response?.status !== 200) return;
  acknowledge();
  begin(client, site, `id of schema ${subject}`, String(response.body.id))();
  context.count("schemas");
}

/** Holds an unclean election whenever the fragile topic has no leader. */
export function elect(client: Client, site: Site): Promise<never> {
  return repeat(client, 3, () => electIfLeaderless(client, site));
}

export async function electIfLeaderless(client: Client, site: Site): Promise<void> {
  if (site.nodes.running.length === 0 || site.image.topics.get(FRAGILE)?.partitions[0]?.leader !== -1) return;
  site.claimAtLoss ??= site.claim;
  await using admin = openAdmin(client.io, optionsOf(client));
  const [outcome] = await admin.electLeaders([{ topic: FRAGILE, partition: 0 }], { isUnclean: true });
  if (outcome?.ok) client.context.count("uncleanElections");
}

/** Holds unclean elections until all partitions have a leader. */
export async function electAll(client: Client, site: Site): Promise<void> {
  await using admin = openAdmin(client.io, optionsOf(client));
  for (;; await client.sleep(PROMPT_MS)) {
    const all = site.topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition, leader }) => ({ topic, partition, leader }))
    );
    const leaderless = all.filter(({ leader }) => leader < 0);
    if (leaderless.length === 0) return;
    await unlessFailed(admin.electLeaders(leaderless, { isUnclean: true }));
  }
}
