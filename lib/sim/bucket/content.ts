/** Reads everything that a restore must bring back, with ordinary clients. Shares no code with `lib/bucket`. */
import { type AdminApi, type IncomingRecord, KafkaError, openAdmin, openConsumer } from "../../client/mod.ts";
import type { MetadataImage, TopicImage } from "../../state/mod.ts";
import { nodeName } from "../broker/names.ts";
import { valueOf } from "../transfer/content.ts";
import type { Client } from "../workloads/client.ts";
import { patientOptions } from "../workloads/knobs.ts";
import { send } from "../workloads/registry.ts";
import { partitionsOf } from "../workloads/set_up.ts";
import { CONVERTED, EVENTS } from "./topics.ts";

export const GROUPS = ["group0", "group1", "group2"] as const;
export const SHARE_GROUP = "workers";
/** Time after which a read gives up. An open transaction keeps it from reaching the end. */
const READ_MS_MAX = 10_000;

export interface StoredRecord {
  readonly offset: number;
  /** The record id, from the first header. */
  readonly id: string;
  readonly key: string;
  readonly isTombstone: boolean;
  /** Key, value, timestamp and headers. */
  readonly text: string;
}

export interface PartitionContent {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly isCompacted: boolean;
  readonly start: number;
  readonly end: number;
  /** Only those that `read_committed` returns. */
  readonly records: StoredRecord[];
}

/** Everything but records, as texts by subject: for example `"2"` for `"partitions of ID"`. */
export type Facts = ReadonlyMap<string, string>;

export interface Content {
  readonly partitions: readonly PartitionContent[];
  readonly facts: Facts;
}

export const keyOf = ({ topicId, partition }: { readonly topicId: string; readonly partition: number }): string =>
  `${topicId}-${partition}`;
export const settingOf = (topicId: string, name: string): string => `setting ${name} of ${topicId}`;
export const offsetOf = (group: string, topic: string, partition: number): string => `offset of ${group} in ${topic}-${partition}`;
export const isInternal = (topic: string): boolean => topic.startsWith("_");

export function factsOfTopic({ name, topicId, partitions, configs }: TopicImage): readonly (readonly [string, string])[] {
  // A restore adds this setting to a topic that was tiered by the default of the cluster.
  const settings = [...configs].filter(([setting]) => name !== EVENTS || setting !== "remote.storage.enable");
  return [
    [`id of ${name}`, topicId],
    [`partitions of ${topicId}`, String(partitions.length)],
    ...settings.map(([setting, value]) => [settingOf(topicId, setting), value] as const),
  ];
}

/** Returns the facts in the metadata. */
export function factsOf(image: MetadataImage): Map<string, string> {
  // A topic that is being filled has only records from the bucket, and is not copied.
  const topics = [...image.topics.values()].filter(({ name, restore }) => !isInternal(name) && !restore?.source);
  const facts = new Map(topics.flatMap(factsOfTopic));
  for (const group of image.configured("group")) {
    for (const [setting, value] of image.configs("group", group)) facts.set(settingOf(group, setting), value);
  }
  for (const [setting, value] of image.configs("broker", "")) facts.set(settingOf("all brokers", setting), value);
  for (const [user, credentials] of image.access.users) facts.set(`user ${user}`, sortedJson(credentials));
  for (const acl of image.access.acls()) facts.set(`ACL ${sortedJson(acl)}`, "exists");
  for (const [entity, { values }] of image.access.quotas) facts.set(`quota ${entity}`, sortedJson(values));
  return facts;
}

function sortedJson(value: unknown): string {
  if (value instanceof Uint8Array) return Buffer.from(value).toString("hex");
  if (typeof value !== "object" || value === null) return String(value);
  return `{${Object.entries(value).map(([name, field]) => `${name}:${sortedJson(field)}`).sort()}}`;
}

/** @throws {KafkaError} if the cluster does not answer in time. */
export async function readContent(client: Client, image: MetadataImage): Promise<Content> {
  const facts = factsOf(image);
  const names = [...image.topics.keys()].filter((name) => !isInternal(name)).sort();
  const hasSchemas = image.topics.has("_schemas");
  await using admin = openAdmin(client.io, patientOptions(client.context));
  // A transaction without records does not hold up the read, but its marker would still move the end of a partition.
  const [open] = await admin.listTransactions({ states: ["Ongoing", "PrepareCommit", "PrepareAbort"] });
  if (open !== undefined) throw new KafkaError("REQUEST_TIMED_OUT", `The transaction of ${open.transactionalId} is open`);
  for (const group of GROUPS) {
    for (const { topic, partition, offset, metadata } of await admin.listGroupOffsets(group)) {
      facts.set(offsetOf(group, topic, partition), `${offset} ${metadata}`);
    }
  }
  for (const { topic, partition, offset } of await shareOffsets(admin)) facts.set(offsetOf(SHARE_GROUP, topic, partition), `${offset} `);
  const schemas = hasSchemas ? await send(client, nodeName(1), "GET", "/schemas") : { status: 200, body: [] };
  if (schemas?.status !== 200) throw new KafkaError("REQUEST_TIMED_OUT", "Cannot list the schemas");
  for (const { subject, schema } of schemas.body) facts.set(`schema ${subject}`, schema);
  for (const { subject, id } of schemas.body) facts.set(`id of schema ${subject}`, String(id));
  return { facts, partitions: await readTopics(client, admin, names) };
}

const shareOffsets = (admin: AdminApi) =>
  admin.listShareGroupOffsets(SHARE_GROUP).catch((error: unknown) => {
    if (error instanceof KafkaError && error.error === "GROUP_ID_NOT_FOUND") return [];
    throw error;
  });

/** @throws {KafkaError} if the cluster does not answer in time. */
export async function readTopics(client: Client, admin: AdminApi, names: readonly string[]): Promise<readonly PartitionContent[]> {
  const found: PartitionContent[] = [];
  for (const topic of names) {
    const { topicId, partitions } = valueOf((await admin.describeTopics([topic])).get(topic));
    const settings = valueOf((await admin.describeConfigs([{ type: "topic", name: topic }]))[0]);
    const isCompacted = topic === CONVERTED || settings.some(({ name, value }) => name === "cleanup.policy" && value === "compact");
    const all = partitionsOf(topic, partitions.length);
    const offsets = async (position: "earliest" | "latest") =>
      (await admin.listOffsets(all.map((one) => ({ ...one, position })))).map((row) => valueOf<number | null>(row)!);
    const [starts, ends] = [await offsets("earliest"), await offsets("latest")];
    found.push(...all.map((one, at) => ({ ...one, topicId, isCompacted, start: starts[at]!, end: ends[at]!, records: [] })));
  }
  const options = { autoOffsetReset: "earliest", isolation: "read_committed", fetchMaxWaitMs: 50 } as const;
  await using consumer = openConsumer(client.io, { ...patientOptions(client.context), ...options });
  const wanted = found.filter(({ start, end }) => start < end);
  consumer.assign(wanted.map(({ topic, partition }) => ({ topic, partition })));
  for (const until = client.world.now + READ_MS_MAX;;) {
    const behind = wanted.find((one) => (consumer.position(one) ?? -1) < one.end);
    if (behind === undefined) break;
    if (client.world.now > until) {
      const place = `${behind.topic}-${behind.partition} from ${consumer.position(behind)} to ${behind.end}`;
      throw new KafkaError("REQUEST_TIMED_OUT", `Cannot read ${place}`);
    }
    for (const record of await consumer.poll(50)) {
      found.find(({ topic, partition }) => topic === record.topic && partition === record.partition)!.records.push(storedOf(record));
    }
  }
  // Retention may have removed records during the read.
  const starts = await admin.listOffsets(found.map(({ topic, partition }) => ({ topic, partition, position: "earliest" })));
  return found.map((one, at) => ({ ...one, start: Math.max(one.start, valueOf<number | null>(starts[at])!) }));
}

export function storedOf({ offset, key, value, timestamp, headers }: IncomingRecord): StoredRecord {
  const text = (bytes: Uint8Array | null) => bytes && new TextDecoder().decode(bytes);
  const id = headers.map(({ value }) => text(value)).join();
  return { offset, id, key: text(key)!, isTombstone: value === null, text: recordText(text(key), text(value), timestamp, id) };
}

export const recordText = (key: string | null, value: string | null, timestamp: unknown, id: string): string =>
  `${id} ${key}=${value} of ${timestamp}`;

export const timeOf = ({ text }: Pick<StoredRecord, "text">): number => Number(text.slice(text.lastIndexOf(" ")));

export const latestByKey = (records: readonly StoredRecord[]): ReadonlyMap<string, StoredRecord> =>
  new Map(records.map((record) => [record.key, record]));

/** Returns how a complete copy differs from its source, or null. Retention and compaction may have progressed differently. */
export function differenceOf(source: Content, copy: Content): string | null {
  const isLeftOut = ({ topicId }: PartitionContent) => source.facts.get(settingOf(topicId, "bucket.enable")) === "false";
  for (const subject of new Set([...source.facts.keys(), ...copy.facts.keys()])) {
    const [wanted, found] = [source.facts.get(subject), copy.facts.get(subject)];
    if (found !== wanted) return `the ${subject} is ${found}, not ${wanted}`;
  }
  for (const original of source.partitions.filter((one) => !isLeftOut(one))) {
    const restored = copy.partitions.find((one) => keyOf(one) === keyOf(original))!;
    const name = `${original.topic}-${original.partition}`;
    if (restored.end !== original.end) return `${name} ends at ${restored.end}, not at ${original.end}`;
    const [wanted, found] = [original, restored].map((one) => visible(one, Math.max(original.start, restored.start)));
    const [extra, missing] = [found!.difference(wanted!), wanted!.difference(found!)].map((set) => [...set][0]);
    if (extra !== undefined) return `${name} has the additional record ${extra}`;
    if (missing !== undefined) return `${name} lacks the record ${missing}`;
  }
  return null;
}

/** Describes the records. Of a compacted topic, only those that compaction never removes. */
function visible({ records, isCompacted }: PartitionContent, from: number): ReadonlySet<string> {
  const kept = isCompacted ? [...latestByKey(records).values()].filter(({ isTombstone }) => !isTombstone) : records;
  return new Set(kept.filter(({ offset }) => offset >= from).map(({ offset, text }) => `"${text}" at offset ${offset}`));
}
