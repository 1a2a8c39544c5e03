/** Operations that read all partitions of a topic: search and tail. */
import { z } from "@hono/zod-openapi";
import type { RegistryServices } from "../../registry/mod.ts";
import { checkPermission } from "../../http/callers/mod.ts";
import { type Api, integerParam, onTopic, topicName, topicNamed } from "../../http/api/mod.ts";
import { decodeCursor } from "./cursor.ts";
import { Scanner } from "./scanner.ts";
import { search } from "./search.ts";
import { FoundRecords, SEARCH_PARAMS, SearchPage, TAIL_PARAMS } from "./search_schemas.ts";
import { Tail } from "./tail.ts";

export { BUCKET_WAIT_MS } from "./partition_scan.ts";
export type { FoundRecords, SearchPage } from "./search_schemas.ts";

const READS_TOPIC = { method: "get", tag: "records", params: { topic: topicName }, access: [onTopic("read")] } as const;

export function searchRoutes(api: Api, services: RegistryServices): void {
  if (api.isForwarded) return scanRoute(api, services);
  const scanner = new Scanner(services);
  api.add({
    ...READS_TOPIC,
    path: "/v1/topics/{topic}/records",
    id: "searchRecords",
    summary: "List or search the records of a topic",
    description:
      "Returns the records of all partitions that match all given filters. A request searches for a fraction of a second, so a page may " +
      "be short or empty: repeat the request with `cursor` until that is null. To cancel, stop asking. A search does not see records " +
      "that arrive after its first request. Keys, values and headers are truncated at 16 KiB. The filters see the decoded " +
      "JSON of keys and values that have a schema or a decoder.",
    query: SEARCH_PARAMS,
    answer: SearchPage,
    answers: { 200: "The next matches, and the progress" },
    problems: [404, 429],
  }, async ({ params, query, caller, deadline }) => (
    { status: 200, body: await search(services.memory, scanner, topicNamed(params.topic, services), query, { caller, deadline }) }
  ));

  api.add({
    ...READS_TOPIC,
    path: "/v1/topics/{topic}/tail",
    id: "tailRecords",
    summary: "Follow the new records of a topic",
    description:
      "Sends new records that match all given filters as server-sent events. The first event shows that the tail has begun, and an idle " +
      "tail sends an event without records every few seconds. To resume on any node without a gap, send the id of the last event as " +
      "the header `Last-Event-ID` or as `cursor`. The stream ends when the node stops. If the topic is deleted, or the login or the " +
      "permission ends, the last event has the type `problem` and a problem body.",
    query: TAIL_PARAMS,
    isEventStream: true,
    answer: FoundRecords,
    answers: { 200: "Events with this data" },
    problems: [404],
  }, async ({ params, query, caller, deadline, headers }) => {
    await scanner.checkFilter(query, { caller, deadline });
    const cursor = headers.get("last-event-id") ?? query.cursor;
    const tail = new Tail(services, scanner, topicNamed(params.topic, services), { ...query, cursor }, caller);
    return {
      async next() {
        const event = await tail.next();
        checkPermission(services.authorizer, caller, "read", "topic", params.topic);
        return event;
      },
    };
  });
}

/** Adds the operation with which another node asks this one for a step of a search or tail. It is not part of the public API. */
function scanRoute(api: Api, services: RegistryServices): void {
  const scanner = new Scanner(services);
  api.add({
    ...READS_TOPIC,
    path: "/v1/topics/{topic}/scan",
    id: "scanRecords",
    summary: "Search the partitions that this node leads",
    description: "Returns the matches and the remaining range of each partition in the cursor.",
    query: { ...SEARCH_PARAMS, cursor: z.string(), waitMs: integerParam({ min: 0, max: 60_000, example: 0 }, "Time to wait for records") },
    answer: z.unknown(),
    answers: { 200: "One row for each partition" },
  }, async ({ params, query: { waitMs, ...query }, caller, deadline }) => {
    const topic = topicNamed(params.topic, services);
    return {
      status: 200,
      body: await scanner.scan({ topic, query, ranges: decodeCursor(topic, query.cursor), waitMs }, { caller, deadline }),
    };
  });
}
