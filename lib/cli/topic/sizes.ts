/** Asks the HTTP API which part of a topic is on the disks, and which only in the bucket. Kafka's protocol does not tell the sizes. */
import type { Responses } from "../../admin/mod.ts";
import type { Position } from "../../client/mod.ts";
import type { Context } from "../framework/context.ts";
import { CommandFailed } from "../framework/exit.ts";
import { valueOf } from "../framework/outcomes.ts";
import { sizeText } from "../../base/mod.ts";
import { sendOverKafka } from "../http/over_kafka.ts";

const EARLIEST_LOCAL: Position = { timestamp: -4 };

export type Sizes = Pick<Responses.TopicSummary, "sizeBytes" | "totalSizeBytes">;

export const SIZE_COLUMNS = [{ title: "LOCAL SIZE", align: "right" }, { title: "TOTAL SIZE", align: "right" }] as const;

export const sizesOf = ({ sizeBytes = null, totalSizeBytes = null }: Partial<Sizes> = {}): Sizes => ({ sizeBytes, totalSizeBytes });

export const sizeCells = ({ sizeBytes, totalSizeBytes }: Sizes) =>
  [sizeBytes, totalSizeBytes].map((bytes) => bytes === null ? null : sizeText(bytes));

export async function topicSizes(context: Context, prefix: string, internal: boolean): Promise<ReadonlyMap<string, Sizes>> {
  const pages = await pagesOf<Responses.TopicPage>(context, "/v1/topics", { prefix, internal: String(internal) });
  return new Map(pages.flatMap(({ topics }) => topics.map((topic) => [topic.name, topic] as const)));
}

/** Returns the sizes of a topic, and its partitions by their number. */
export async function partitionSizes(context: Context, topic: string) {
  const pages = await pagesOf<Responses.Topic>(context, `/v1/topics/${topic}`, {});
  return { ofTopic: sizesOf(pages[0]), partitions: pages.flatMap(({ partitions }) => partitions) };
}

/** Returns whether a share group has waiting records that may be only in the bucket. A fetch cannot tell them from the end of the log. */
export async function waitsForBucket(context: Context, groupId: string, topic: string): Promise<boolean> {
  const { partitions: logs } = await partitionSizes(context, topic);
  if (logs.length === 0) return await hasOldBacklog(context, groupId, topic);
  if (logs.every(({ startOffset, localStartOffset = startOffset }) => startOffset === localStartOffset)) return false;
  const queue = await ask<Responses.QueueDetail>(context, `/v1/queues/${encodeURIComponent(groupId)}`);
  const waiting = queue?.partitions.filter((row) => row.topic === topic && row.waiting !== 0) ?? [];
  return waiting.some(({ partition, oldestOffset }) => (oldestOffset ?? 0) < (logs[partition]?.localStartOffset ?? 0));
}

/** Needs no HTTP API, but also counts records that are delayed, or that other workers hold. */
async function hasOldBacklog({ clients }: Context, groupId: string, topic: string): Promise<boolean> {
  const admin = await clients.admin();
  const behind = (await admin.listShareGroupOffsets(groupId)).filter((row) => row.topic === topic && row.lag !== 0);
  const offsetsAt = async (position: Position) =>
    (await admin.listOffsets(behind.map(({ partition }) => ({ topic, partition, position })))).map((row) => valueOf(row) ?? 0);
  const localStarts = await offsetsAt(EARLIEST_LOCAL);
  const starts = await offsetsAt("earliest");
  return behind.some(({ offset }, at) => Math.max(offset, starts[at]!) < localStarts[at]!);
}

/** Returns null after a failure. The commands must also work with Apache Kafka, and with `--admin none`. */
async function ask<Body>(context: Context, path: string): Promise<Body | null> {
  const reply = await sendOverKafka(context, "admin", path).catch((error: unknown) => {
    if (error instanceof CommandFailed) return null;
    throw error;
  });
  return reply?.status === 200 ? JSON.parse(reply.text) as Body : null;
}

/** Ends at the first failure, so that the sizes show as unknown. */
async function pagesOf<Page extends { readonly nextCursor: string | null }>(
  context: Context,
  path: string,
  query: Record<string, string>,
): Promise<readonly Page[]> {
  const pages: Page[] = [];
  const params = new URLSearchParams({ ...query, limit: "1000" });
  for (;;) {
    const page = await ask<Page>(context, `${path}?${params}`);
    if (page === null) return pages;
    pages.push(page);
    if (page.nextCursor === null) return pages;
    params.set("cursor", page.nextCursor);
  }
}
