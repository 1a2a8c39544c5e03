/** Operations that list the dead letters of a queue, send them back, and discard them. They run on the coordinator of the group. */
import { z } from "@hono/zod-openapi";
import { type Call, LATEST, leaderOffsets } from "../../broker/mod.ts";
import { resolveTopicConfig } from "../../config/mod.ts";
import { SchemaDecoder } from "../../registry/records/mod.ts";
import { figuresOf, type QueuePartition, type QueueState, unfinishedIn } from "../lag.ts";
import { JSON_COPIES } from "../../http/mod.ts";
import { counted } from "../../base/mod.ts";
import {
  type Api,
  count,
  decodeCursor,
  encodeCursor,
  field,
  groupId,
  integerParam,
  nextCursor,
  offset,
  onGroup,
  pageQuery,
  partitionIndex,
  Refused,
  text,
  topicsText,
  unreadable,
} from "../../http/api/mod.ts";
import {
  decodedBytesOf,
  type PeekedRecord,
  READ_PARAMS,
  RECORD_FIELDS,
  recordJson,
  sizeOf,
  withReadMemory,
} from "../../search/records/mod.ts";
import type { QueueServices } from "../services.ts";
import { deadLetterTopicFor, factsOf, Originals, ownHeaders, readPage } from "./dead_letters.ts";
import { queueNamed } from "./queue.ts";
import { Redrive } from "./redrive.ts";

const tag = "queues";
const LIMIT = 20;
const PAGE_BYTES = 1024 * 1024;
const VALUE_BYTES = 64 * 1024;
/** Number of reads after which a page ends, even if it is empty. */
const READS_MAX = 64;
const NEEDS_TOPIC = "Also needs `read` on the dead-letter topic.";

export const DeadLetterPage = z.object({
  letters: field(
    z.array(z.object({
      partition: partitionIndex,
      ...RECORD_FIELDS,
      origin: field(
        z.object({ topic: text("Topic", "orders"), partition: count("Partition", 0), offset: offset("Offset") }).nullable(),
        "Place of the original record; null if the letter names none",
        { topic: "orders", partition: 0, offset: 1042 },
      ),
      deliveryCount: field(z.int().nullable(), "Number of deliveries before the record died", 5),
      reason: field(z.string().nullable(), "Why the record died", "Offset rejected by client."),
      problem: field(z.string().nullable(), "Why the letter cannot be sent back, or null", null),
    })),
    "Partition, offset and timestamp are those of the letter. Key, value and headers are those of the original, cut at 64 KiB",
    [],
  ),
  nextCursor,
}).openapi("DeadLetterPage");

const Continue = z.strictObject({
  cursor: field(z.string().max(65_536).optional(), "`nextCursor` of the previous response", "MTA0Mg"),
}).openapi("ContinueDeadLetters");

export const HandledDeadLetters = z.object({
  finished: count("Letters that this request has sent back or discarded"),
  skipped: count("Letters of other groups that this request has passed. They stay dead for these groups", 0),
  failures: field(
    z.array(
      z.object({ partition: partitionIndex, offset: offset("Offset of the letter"), problem: text("The reason", "Topic was deleted") }),
    ),
    "Letters that stay dead. Each request tries them again, and ends after about 1,000 failures",
    [],
  ),
  remaining: field(z.int().min(0).nullable(), "Dead letters that the queue has now, including new ones; null if unknown", 0),
  nextCursor: field(z.string().nullable(), "Unless this is null, repeat the request with it as `cursor`", null),
}).openapi("HandledDeadLetters");

export function deadLetterRoutes(api: Api, services: QueueServices): void {
  listRoute(api, services);
  const shared = {
    method: "post" as const,
    tag,
    params: { group: groupId },
    body: Continue,
    answer: HandledDeadLetters,
    answers: { 200: "What this request has done" },
    problems: [404, 429, 507],
  };
  api.add({
    ...shared,
    path: "/v1/queues/{group}/dead-letters/redrive",
    id: "redriveDeadLetters",
    summary: "Send dead letters back",
    description: "Writes a copy of each dead record to its partition, with the current time. All other groups that read the topic get " +
      `the copies too. Ends with the letters that existed at the first request. ${NEEDS_TOPIC} Each copy needs \`write\` on its topic.`,
    access: [onGroup("read")],
    loses: async ({ params: { group }, body: _, ...call }) => {
      const { partitions, deadLetters } = await queueNamed(services, group, call);
      deadLetterTopicFor(services, group, call);
      const compacted = [...new Set(partitions.map(({ topic }) => topic))].filter((name) =>
        resolveTopicConfig(services.controller.image.topics.get(name)?.configs ?? new Map(), services.settings).batch.compacted
      );
      if (compacted.length === 0 || unfinishedIn(deadLetters) === 0) return null;
      const topics = topicsText(services, call.caller, compacted);
      return `In ${topics}, compaction keeps only the last record of each key. The copy of a dead record replaces newer records with its key.`;
    },
  }, async ({ params, body, ...call }) => ({ status: 200, body: await handle(services, params.group, "redrive", body.cursor, call) }));

  api.add({
    ...shared,
    path: "/v1/queues/{group}/dead-letters/discard",
    id: "discardDeadLetters",
    summary: "Discard dead letters",
    description: `Gives up all dead letters of a queue. They stay in their topic until its retention ends. ${NEEDS_TOPIC}`,
    access: [onGroup("read")],
    loses: async ({ params: { group }, body, ...call }) => {
      const queue = await queueNamed(services, group, call);
      deadLetterTopicFor(services, group, call);
      const dead = unfinishedIn(queue.deadLetters);
      if (dead === 0) return null;
      const letters = dead === null ? "all its dead letters" : counted(dead, "dead letter");
      return `Queue "${group}" gives up ${letters}${body.cursor === undefined ? "" : " at most"}. They can no longer be sent back.`;
    },
  }, async ({ params, body, ...call }) => ({ status: 200, body: await handle(services, params.group, "discard", body.cursor, call) }));
}

function numbersIn(cursor: string): number[] {
  const numbers = decodeCursor(cursor).split(",");
  if (!numbers.every((number) => /^\d{1,15}$/.test(number))) throw unreadable(cursor);
  return numbers.map(Number);
}

async function handle(services: QueueServices, group: string, action: "redrive" | "discard", cursor: string | undefined, call: Call) {
  const queue = await queueNamed(services, group, call);
  const topic = deadLetterTopicFor(services, group, call);
  const ends = cursor !== undefined ? numbersIn(cursor) : (await leaderOffsets(services, queue.deadLetters, LATEST, call)).map((row) => {
    if (!row.ok) throw new Refused(row.error, row.message);
    return row.value;
  });
  const redrive = new Redrive(services, queue, call, action);
  const isDone = await redrive.run(topic, ends);
  const { deadLetters } = await queueNamed(services, group, call);
  const remaining = unfinishedIn(deadLetters);
  const { finished, skipped, failures } = redrive;
  if (cursor === undefined && finished + skipped + failures.size === 0 && figuresOf(deadLetters).inProgress) {
    throw new Refused("INVALID_RECORD_STATE", "Another redrive holds the dead letters, or was interrupted: retry in 30 seconds");
  }
  return { finished, skipped, failures: [...failures.values()], remaining, nextCursor: isDone ? null : encodeCursor(ends.join(",")) };
}

function listRoute(api: Api, services: QueueServices): void {
  api.add({
    method: "get",
    path: "/v1/queues/{group}/dead-letters",
    id: "listDeadLetters",
    tag,
    summary: "List dead letters",
    description: "The letters of a queue that were neither sent back nor discarded, oldest first in each partition. If a letter has no " +
      `copy of its record, the record is read from its topic. ${NEEDS_TOPIC}`,
    params: { group: groupId },
    query: {
      cursor: pageQuery.cursor,
      limit: integerParam({ min: 1, max: 1_000, default: LIMIT, example: 10 }, "Maximum number of letters").optional(),
      keyFormat: READ_PARAMS.keyFormat,
      valueFormat: READ_PARAMS.valueFormat,
    },
    access: [onGroup("describe")],
    answer: DeadLetterPage,
    answers: { 200: "A page of dead letters" },
    problems: [404, 413, 429, 507],
  }, async ({ params, query: { cursor, limit = LIMIT, ...formats }, ...call }) => {
    const queue = await queueNamed(services, params.group, call);
    deadLetterTopicFor(services, params.group, call);
    const [firstPartition = 0, firstOffset = 0] = cursor === undefined ? [] : numbersIn(cursor);
    const body = await withReadMemory(services, call, JSON_COPIES * PAGE_BYTES, async (unpackedBytesMax) => {
      const originals = new Originals(services, queue, call, unpackedBytesMax);
      const letters = [];
      let bytes = 0;
      for await (const { partition, offset, letter } of lettersOf(services, queue, firstPartition, firstOffset, call, unpackedBytesMax)) {
        if (letter === null || letters.length === limit || bytes >= PAGE_BYTES) {
          return { letters, nextCursor: encodeCursor(`${partition},${offset}`) };
        }
        const { origin, deliveryCount, reason } = factsOf(letter);
        const original = await originals.of(letter);
        const problem = typeof original === "string" ? original : null;
        const { key, value } = typeof original === "string" ? letter : original;
        const record = { ...letter, key, value, headers: ownHeaders(letter) };
        const decoder = problem === null ? SchemaDecoder.of(services, origin!.topic, call) : null;
        const json = recordJson(record, formats, VALUE_BYTES, await decoder?.decode(record));
        bytes += sizeOf({ ...letter, key, value }) + decodedBytesOf(json);
        letters.push({ partition, ...json, origin, deliveryCount, reason, problem });
      }
      return { letters, nextCursor: null };
    });
    return { status: 200, body };
  });
}

/** Yields the queue's letters from a place on. After too many reads, yields the place to continue from, without a letter. */
async function* lettersOf(
  services: QueueServices,
  { groupId, deadLetters }: QueueState,
  firstPartition: number,
  firstOffset: number,
  call: Call,
  unpackedBytesMax: number,
): AsyncGenerator<{ readonly partition: number; readonly offset: number; readonly letter: PeekedRecord | null }> {
  let reads = 0;
  for (const row of deadLetters.filter((row) => row.partition >= firstPartition && unfinishedIn([row]) !== 0)) {
    const { topic, partition, backlog } = row;
    if (backlog === null) throw new Refused("LEADER_NOT_AVAILABLE", `The leader of partition ${partition} of "${topic}" does not respond`);
    let from = Math.max(backlog.startOffset, partition === firstPartition ? firstOffset : 0);
    for (;;) {
      from = nextUnfinished(row, from);
      if (reads++ === READS_MAX) return yield { partition, offset: from, letter: null };
      const { records, nextOffset } = await readPage(services, { topic, partition }, from, call, unpackedBytesMax);
      for (const letter of records.filter(({ offset }) => nextUnfinished(row, offset) === offset)) {
        if ((factsOf(letter).groupId ?? groupId) === groupId) yield { partition, offset: letter.offset, letter };
      }
      if (nextOffset === from) break;
      from = nextOffset;
    }
  }
}

const nextUnfinished = ({ window: { ranges, endOffset } }: QueuePartition, from: number): number =>
  Math.max(from, ranges.find(({ last }) => last >= from)?.first ?? endOffset);
