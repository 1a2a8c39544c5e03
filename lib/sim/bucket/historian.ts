/** A client that reads old records of tiered topics during the faults, and compares each answer with the ledger. */
import { type AdminApi, type IncomingRecord, KafkaError, openAdmin, openConsumer, type TopicPartition } from "../../client/mod.ts";
import { OffsetForLeaderEpoch } from "../../protocol/mod.ts";
import { nodeName, PORT } from "../broker/names.ts";
import type { Client } from "../workloads/client.ts";
import { WireConnection } from "../workloads/wire.ts";
import { optionsOf, repeat } from "./applications.ts";
import { keyOf, storedOf, timeOf } from "./content.ts";
import type { PlacedRecord } from "./ledger.ts";
import type { Site } from "./site.ts";
import { CONVERTED, FRAGILE } from "./topics.ts";

const READ_MS = 2_000;
const POLL_MS = 200;
const EPOCH_VERSION = 4;

/** A tiered partition, with the records that it must have unless they are deleted. */
interface Target extends TopicPartition {
  readonly key: string;
  readonly leader: number;
  readonly records: readonly PlacedRecord[];
}

function targetsOf(site: Site): readonly Target[] {
  const { ledger, topics, isRescued } = site;
  // The operator gives the names of deleted topics to new ones.
  const lasting = topics.filter(({ name, tiers }) => tiers !== undefined && name !== CONVERTED && !/\d/.test(name));
  return lasting.flatMap(({ name: topic, topicId, partitions }) =>
    partitions.map(({ partition, leader }) => {
      const key = keyOf({ topicId, partition });
      const start = site.highestStart(key);
      const isSafe = (record: PlacedRecord) => topic !== FRAGILE && !isRescued || ledger.tiered.has(record);
      const records = ledger.recordsOf(key).filter((record) => record.place.offset >= start && isSafe(record));
      return { topic, partition, key, leader, records: records.sort((a, b) => a.place.offset - b.place.offset) };
    })
  ).filter(({ records }) => records.length > 0);
}

const fail = ({ world }: Client, { topic, partition }: Target, problem: string) => world.fail(`history: ${topic}-${partition} ${problem}`);

export function readHistory(client: Client, site: Site): Promise<never> {
  const { draws } = client;
  const admin = openAdmin(client.io, optionsOf(client));
  return repeat(client, 2, async () => {
    const targets = targetsOf(site);
    if (targets.length === 0) return;
    const target = draws.pick(targets);
    const records = await read(client, site, { ...target, records: target.records.slice(draws.below(target.records.length)) }, READ_MS);
    if (records.length > 0) await checkEpoch(client, site, target, draws.pick(records));
    await search(client, site, admin, target);
  });
}

/** Ends when it has read all records that the tiered topics must have. */
export async function readAllHistory(client: Client, site: Site): Promise<void> {
  await Promise.all(targetsOf(site).map((target) => read(client, site, target, Infinity)));
}

/** Reads from the first record of the target until the last one, until they are deleted, or until the time is over. */
async function read(client: Client, site: Site, target: Target, forMs: number): Promise<readonly IncomingRecord[]> {
  const { io, draws, world, context } = client;
  const { topic, partition, key, records: wanted } = target;
  const options = { autoOffsetReset: "none", isolation: "read_committed", partitionBytes: Math.round(draws.skewed(300, 20_000)) } as const;
  await using consumer = openConsumer(io, { ...optionsOf(client), ...options });
  let [position, last] = [wanted[0]!.place.offset, wanted.at(-1)!.place.offset];
  consumer.assign([{ topic, partition }]);
  await consumer.seek({ topic, partition }, position);
  const found: IncomingRecord[] = [];
  try {
    for (const until = world.now + forMs; position <= last && world.now < until; position = consumer.position(target) ?? position) {
      found.push(...(await consumer.poll(POLL_MS)).filter(({ offset }) => offset <= last));
    }
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    position = consumer.position(target) ?? position;
    const isDeleted = error.error === "OFFSET_OUT_OF_RANGE" && position < site.highestStart(key);
    if (!isDeleted && position <= last) fail(client, target, `gives ${error.error} at offset ${position}: ${error.message}`);
  }
  const records = found.map(storedOf);
  const ids = new Map(records.map(({ offset, id }) => [offset, id]));
  const missing = wanted.find(({ id, place: { offset } }) => offset < position && ids.get(offset) !== id);
  const problem = missing === undefined ? site.ledger.strayRecord({ records }) : `lacks ${missing.id} at offset ${missing.place.offset}`;
  if (problem !== null) fail(client, target, problem);
  context.count("history.records", records.length);
  return found;
}

async function search(client: Client, site: Site, admin: AdminApi, target: Target): Promise<void> {
  const { topic, partition, key, records } = target;
  const timestamp = timeOf(client.draws.pick(records)) + client.draws.pick([-1, 0, 1]);
  const [outcome] = await admin.listOffsets([{ topic, partition, position: { timestamp } }]);
  if (!outcome?.ok) return;
  const [found, start] = [outcome.value ?? Infinity, site.highestStart(key)];
  const wrong = records.find((record) => {
    const { offset } = record.place;
    return timeOf(record) >= timestamp ? start <= offset && offset < found : offset === found;
  });
  if (wrong !== undefined) fail(client, target, `finds ${timestamp} at ${found}, but offset ${wrong.place.offset} has ${timeOf(wrong)}`);
  client.context.count("history.searches");
}

/** Checks that the leader epoch of a record ends after it, or that the previous epoch does not. */
async function checkEpoch(client: Client, site: Site, target: Target, record: IncomingRecord): Promise<void> {
  const { topic, partition, key, leader } = target;
  const connection = leader < 0 ? null : await WireConnection.open(client, { host: nodeName(leader), port: PORT }, client.name, READ_MS);
  if (connection === null) return;
  client.io.timers.after(READ_MS, () => connection.close());
  const leaderEpoch = Math.max(0, record.leaderEpoch - client.draws.below(2));
  const topics = [{ topic, partitions: [{ partition, leaderEpoch, currentLeaderEpoch: -1 }] }];
  const row = (await connection.call(OffsetForLeaderEpoch, EPOCH_VERSION, { replicaId: -1, topics }))?.topics[0]?.partitions[0];
  if (row?.errorCode !== 0 || record.offset < site.highestStart(key)) return;
  const endsAfterRecord = row.endOffset > record.offset;
  if (endsAfterRecord !== (leaderEpoch === record.leaderEpoch)) {
    fail(client, target, `ends epoch ${leaderEpoch} at ${row.endOffset}, but offset ${record.offset} has epoch ${record.leaderEpoch}`);
  }
  client.context.count("history.epochs");
}
