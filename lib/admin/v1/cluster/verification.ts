/** Compares the replicas of partitions. One request does a limited amount of work, and returns a cursor for the rest. */
import { z } from "@hono/zod-openapi";
import type { TopicImage } from "../../../state/mod.ts";
import type { AdminContext } from "../../context.ts";
import {
  type Api,
  count,
  decodeCursor,
  encodeCursor,
  field,
  nextCursor,
  onCluster,
  pageQuery,
  partitionIndex,
  text,
  topicName,
  topicNamed,
  unreadable,
} from "../../../http/api/mod.ts";

/** A request begins no further part after this time. */
const PAGE_MS = 1_000;
const FINDINGS_MAX = 1_000;

export const Verification = z.object({
  partitionCount: count("Number of partitions whose check this request has completed"),
  offsetCount: count("Number of offsets that this request has checked", 1042),
  findings: field(
    z.array(z.object({
      topic: text("Name of the topic", "orders"),
      partition: partitionIndex,
      node: field(z.int().min(0), "Node of the replica", 1),
      kind: field(
        z.enum(["repaired", "damaged", "different", "unchecked"]),
        "`repaired`: was damaged, and is intact now. `damaged`: cannot read some records. `different`: has other records than the other " +
          "replicas. `unchecked`: did not answer, or does not have the records yet",
        "repaired",
      ),
      detail: text("Description of the finding", "it has repaired damage at or after offset 0"),
    })),
    "Replicas that are not intact and equal, or that were repaired",
    [],
  ),
  nextCursor,
}).openapi("Verification");

/** The next part to check: the offsets from `from` to `end` of a partition. */
interface ResumePoint {
  readonly topic: string;
  readonly partition: number;
  readonly from: number;
  readonly end: number;
}

const WHOLE = { from: 0, end: Number.MAX_SAFE_INTEGER };

export function verificationRoutes(api: Api, { services, verifyPart }: AdminContext): void {
  const { io, controller } = services;
  api.add({
    method: "get",
    path: "/v1/verification",
    id: "verifyReplicas",
    tag: "cluster",
    summary: "Compare the replicas",
    description: "Each replica reads its committed records, repairs the damage that it finds, and returns a checksum. Compacted replicas " +
      "differ by design, so they are only checked for damage. A request works for about a second: repeat it with `cursor` until " +
      "`nextCursor` is null.",
    query: { topic: topicName.optional(), cursor: pageQuery.cursor },
    access: [onCluster("alter")],
    answer: Verification,
    answers: { 200: "The result of this part, also if there are findings" },
    problems: [404],
  }, async ({ query, deadline }) => {
    const topics = query.topic === undefined ? [...controller.image.topics.values()] : [topicNamed(query.topic, services)];
    const body: z.input<typeof Verification> = { partitionCount: 0, offsetCount: 0, findings: [], nextCursor: null };
    const stopAt = io.clock.mono() + PAGE_MS;
    // A silent replica must become a finding before the request itself times out.
    const partDeadline = () => io.deadlines.in("verify", (deadline.at - io.clock.mono()) / 3);
    let isFirst = true;
    for (const { topic, position: first } of partitionsFrom(topics, query.cursor === undefined ? null : positionOf(query.cursor))) {
      const id = { topicId: topic.topicId, ...topic.partitions[first.partition]!, isTiered: topic.tiers !== undefined };
      for (let position: ResumePoint | null = first; position !== null; isFirst = false) {
        if (!isFirst && (io.clock.mono() >= stopAt || body.findings.length >= FINDINGS_MAX)) {
          return { status: 200, body: { ...body, nextCursor: cursorOf(position) } };
        }
        const part = await verifyPart(id, position.from, position.end, partDeadline());
        body.offsetCount += part.offsetCount;
        body.findings.push(...part.findings.map((finding) => ({ topic: topic.name, partition: first.partition, ...finding })));
        position = part.nextOffset === null ? null : { ...first, from: part.nextOffset, end: part.endOffset };
      }
      body.partitionCount++;
    }
    return { status: 200, body };
  });
}

/** Yields the partitions in the order of topic names and indexes, beginning at `start`. */
function* partitionsFrom(topics: readonly TopicImage[], start: ResumePoint | null): Iterable<{ topic: TopicImage; position: ResumePoint }> {
  for (const topic of topics.filter(({ name }) => start === null || name >= start.topic).sort((a, b) => a.name < b.name ? -1 : 1)) {
    const resumed = topic.name === start?.topic ? start : null;
    for (let partition = resumed?.partition ?? 0; partition < topic.partitions.length; partition++) {
      yield { topic, position: partition === resumed?.partition ? resumed : { topic: topic.name, partition, ...WHOLE } };
    }
  }
}

const cursorOf = ({ topic, partition, from, end }: ResumePoint): string => encodeCursor(`${topic} ${partition} ${from} ${end}`);

/** @throws {Refused} for an invalid cursor. */
function positionOf(cursor: string): ResumePoint {
  const [, topic, ...texts] = /^(\S+) (\d+) (\d+) (\d+)$/.exec(decodeCursor(cursor)) ?? [];
  const numbers = texts.map(Number);
  if (topic === undefined || !numbers.every(Number.isSafeInteger)) throw unreadable(cursor);
  const [partition, from, end] = numbers as [number, number, number];
  return { topic, partition, from, end };
}
