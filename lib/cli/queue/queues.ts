/** `barnabas queue create`, `list` and `describe`. A queue is a share group. */
import type { Responses } from "../../admin/mod.ts";
import { command } from "../framework/declare.ts";
import type { Cell, Column, Output } from "../framework/output.ts";
import { durationText } from "../../base/mod.ts";
import { openApi, URL_FLAG } from "../http/api.ts";

export const QUEUE_ARGUMENT = { group: { label: "GROUP", help: "id of the share group", completes: "group" } } as const;
export const pathOf = (group: string): string => `/v1/queues/${encodeURIComponent(group)}`;

const QUEUE_JSON = "groupId, topics, memberCount, waiting, inProgress, delayed, pendingDeadLetters, oldestMs, dead, deadLetterTopic";
const DETAIL_JSON = `${QUEUE_JSON}, settings, partitions, members`;

const numbers = (...titles: string[]): Column[] => titles.map((title) => ({ title, align: "right" }));
const FIGURES = numbers("WAITING", "IN PROGRESS", "DELAYED", "OLDEST");
const figuresOf = ({ waiting, inProgress, delayed, oldestMs }: Responses.Queue | Responses.QueueDetail["partitions"][number]): Cell[] => [
  waiting ?? "?",
  inProgress ?? "?",
  delayed ?? "?",
  oldestMs === null ? "?" : oldestMs === 0 ? null : durationText(oldestMs),
];

export const create = command({
  name: "create",
  summary: "create a job queue, or change one",
  details: `Creates the missing topics, a dead-letter topic, and a share group that starts at the first record.
The command can be repeated. Settings without a flag keep their values. To delete a queue, delete its group.`,
  connects: true,
  json: DETAIL_JSON,
  flags: {
    "topic": { type: "list", short: "t", value: "TOPIC", help: "topic with the jobs; needed for a new queue", completes: "topic" },
    "partitions": { type: "integer", short: "p", value: "N", min: 1, help: "partitions of a new topic; default from the broker" },
    "dead-letters": { type: "string", value: "TOPIC", help: "topic for jobs that have failed for good; default dlq.GROUP" },
    "deliveries": { type: "integer", value: "N", min: 1, help: "attempts after which a job is dead; default 5" },
    "backoff": { type: "duration", help: "delay before the second attempt, which then doubles; default 1s" },
    "lock": { type: "duration", help: "time that a worker has for a job; default 30s" },
    "delayed": { type: "boolean", help: "deliver no job before its timestamp, which may be a year ahead" },
    "url": URL_FLAG,
  },
  arguments: QUEUE_ARGUMENT,
  examples: [
    { command: "barnabas queue create mailer --topic emails", does: "five attempts, then the topic dlq.mailer" },
    { command: "barnabas queue create mailer --deliveries 10 --backoff 30s --lock 5m", does: "more patience" },
  ],
  async run(context, { flags, args }) {
    const body = {
      topics: flags.topic,
      partitions: flags.partitions ?? undefined,
      deadLetterTopic: flags["dead-letters"] ?? undefined,
      deliveriesMax: flags.deliveries ?? undefined,
      backoffMs: flags.backoff ?? undefined,
      lockMs: flags.lock ?? undefined,
      isDelayed: flags.delayed || undefined,
    };
    const api = await openApi(context, flags);
    const queue = await api.json<Responses.QueueDetail>(pathOf(args.group), "settings", { method: "PUT", body });
    await context.out.result(queue, () => summaryOf(context.out, queue));
  },
});

export const list = command({
  name: "list",
  summary: "list queues with what is waiting, in progress, delayed and dead",
  connects: true,
  json: `an array of ${QUEUE_JSON}`,
  flags: { url: URL_FLAG },
  arguments: {},
  examples: [{ command: "barnabas queue list", does: "all share groups" }],
  async run(context, { flags }) {
    const { out } = context;
    const api = await openApi(context, flags);
    const pages: Responses.QueuePage[] = [];
    do {
      const cursor = pages.at(-1)?.nextCursor;
      pages.push(await api.json<Responses.QueuePage>(`/v1/queues${cursor ? `?cursor=${cursor}` : ""}`, "queues"));
    } while (pages.at(-1)!.nextCursor !== null);
    const queues = pages.flatMap(({ queues }) => queues);
    if (pages.some(({ complete }) => !complete)) {
      out.note('Some queues may be missing, because a node is not available: run "barnabas doctor"');
    } else if (queues.length === 0) out.note('There are no queues. Create one with "barnabas queue create GROUP --topic TOPIC"');
    await out.result(queues, () =>
      out.table(
        [{ title: "QUEUE" }, ...FIGURES, ...numbers("DEAD", "MEMBERS"), { title: "TOPICS" }],
        queues.map((queue) => [queue.groupId, ...figuresOf(queue), queue.dead ?? "?", queue.memberCount, queue.topics.join(",")]),
      ));
  },
});

export const describe = command({
  name: "describe",
  summary: "show the settings, partitions and members of a queue",
  connects: true,
  json: DETAIL_JSON,
  flags: { url: URL_FLAG },
  arguments: QUEUE_ARGUMENT,
  examples: [{ command: "barnabas queue describe mailer", does: "one queue" }],
  async run(context, { flags, args }) {
    const { out } = context;
    const queue = await (await openApi(context, flags)).json<Responses.QueueDetail>(pathOf(args.group), "settings");
    await out.result(queue, () =>
      [
        summaryOf(out, queue),
        out.table(
          [{ title: "TOPIC" }, ...numbers("PARTITION"), ...FIGURES],
          queue.partitions.map((row) => [row.topic, row.partition, ...figuresOf(row)]),
        ),
        out.table(
          [{ title: "MEMBER" }, { title: "CLIENT" }, { title: "HOST" }],
          queue.members.map(({ memberId, clientId, clientHost }) => [memberId, clientId, clientHost]),
        ),
      ].filter((part) => part !== "").join("\n"));
  },
});

function summaryOf(out: Output, queue: Responses.QueueDetail): string {
  const { lockMs, deliveriesMax, backoffMs, backoffMaxMs, isDelayed } = queue.settings;
  const shared = queue.deadLetterTopicIsShared ? ", which may include those of other groups" : "";
  const dead = queue.deadLetterTopic === null ? "none: dead jobs are dropped" : `${queue.dead ?? "?"} in ${queue.deadLetterTopic}${shared}`;
  return out.fields([
    ["Queue", queue.groupId],
    ["Topics", queue.topics.join(", ")],
    ["Deliveries", deliveriesMax],
    ["Lock", durationText(lockMs)],
    ["Back-off", backoffMs === 0 ? "none" : `${durationText(backoffMs)}, doubling up to ${durationText(backoffMaxMs)}`],
    ["Delayed jobs", isDelayed ? "on" : "off"],
    ["Dead letters", dead],
    ...queue.pendingDeadLetters ? [["Not written yet", queue.pendingDeadLetters] as const] : [],
    ...queue.deadLetterProblem === null ? [] : [["Problem", queue.deadLetterProblem] as const],
  ]);
}
