/** Reads the sizes of topics and partitions from the HTTP API. Kafka's protocol does not tell the size of the records in a bucket. */
import type { Responses } from "../../admin/mod.ts";
import type { Context } from "../framework/context.ts";
import { CommandFailed } from "../framework/exit.ts";
import { sizeText } from "../framework/values.ts";
import { sendOverKafka } from "../http/over_kafka.ts";
import { jsonIn } from "../http/url.ts";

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

/** Ends at the first failure, so that the sizes show as unknown. The commands must also work with Apache Kafka, and with `--admin none`. */
async function pagesOf<Page extends { readonly nextCursor: string | null }>(
  context: Context,
  path: string,
  query: Record<string, string>,
): Promise<readonly Page[]> {
  const pages: Page[] = [];
  const params = new URLSearchParams({ ...query, limit: "1000" });
  for (;;) {
    const reply = await sendOverKafka(context, "admin", `${path}?${params}`).catch((error: unknown) => {
      if (error instanceof CommandFailed) return null;
      throw error;
    });
    if (reply?.status !== 200) return pages;
    const page = jsonIn<Page>(reply.text) as Page;
    pages.push(page);
    if (page.nextCursor === null) return pages;
    params.set("cursor", page.nextCursor);
  }
}
