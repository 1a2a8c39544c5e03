/** Finds the topics, partitions and groups in requests, and lets a request fail for some of them only. */
import {
  errorCode,
  type FetchRequest,
  type FetchResponse,
  isOneBatch,
  kafkaError,
  type KafkaErrorName,
  type MetadataRequest,
  type MetadataResponse,
  type ProduceRequest,
  readBatchHeader,
  ZERO_UUID,
} from "../../protocol/mod.ts";
import { andThen } from "../security/access/rules.ts";
import { type AnyMessage, keyOf, mergeTopics } from "../forwarding/split.ts";
import { type AnyHandler, NO_REPLY, type RequestContext } from "../handler.ts";
import { errorTopics } from "../handlers/fetch.ts";
import type { FaultOptions } from "./types.ts";

/** One item of a request. */
export interface Subject {
  readonly topic?: string;
  readonly partition?: number;
  readonly groupId?: string;
}

/** A decoded request with its handler. */
export interface Incoming {
  readonly handler: AnyHandler;
  readonly request: AnyMessage;
  readonly context: RequestContext;
}

type IsSelected = (subject: Subject) => boolean;

interface Shape {
  readonly selectors: readonly (keyof Subject)[];
  subjects(incoming: Incoming): readonly Subject[];
  /** Returns a response that has `error` for the selected subjects, and the usual results for the others. */
  fail(incoming: Incoming, isSelected: IsSelected, error: KafkaErrorName): unknown;
}

/** Errors that concern a whole Fetch or Metadata request. Clients expect all others in the topics or partitions. */
const WHOLE_ERRORS = /FETCH_SESSION|REBOOTSTRAP_REQUIRED/;
const MESSAGE = "A test has injected this error";

export const selects = ({ topic, partition, groupId }: FaultOptions, subject: Subject): boolean =>
  (topic === undefined || topic === subject.topic) && (partition === undefined || partition === subject.partition) &&
  (groupId === undefined || groupId === subject.groupId);

export const apisWith = (selector: keyof Subject): readonly string[] =>
  Object.keys(SHAPES).filter((api) => SHAPES[api]!.selectors.includes(selector));

/** Returns the items of a request. A request of an API without selectors is one item. */
export const subjectsOf = (incoming: Incoming): readonly Subject[] => SHAPES[incoming.handler.api.name]?.subjects(incoming) ?? [{}];

/** Executes a request, except for the part that the fault selects. */
export function failSelected(incoming: Incoming, options: FaultOptions, error: KafkaErrorName): unknown {
  const { handler, request, context } = incoming;
  const shape = SHAPES[handler.api.name];
  const isSelected = (subject: Subject) => selects(options, subject);
  if (handler.api.name === "Produce" && kafkaError(error).retriable) requireRetries(request, context, isSelected);
  return shape === undefined || WHOLE_ERRORS.test(error) ? refuse(incoming, error) : shape.fail(incoming, isSelected, error);
}

const refuse = ({ handler, request }: Incoming, error: KafkaErrorName, part: object = {}): AnyMessage =>
  handler.refuse({ ...request, ...part }, error, MESSAGE);

/** Does what the Produce handler does after its own errors. Otherwise a producer's second batch would overtake the refused first one. */
function requireRetries({ topicData }: ProduceRequest, context: RequestContext, isSelected: IsSelected): void {
  for (const entry of topicData) {
    const topic = nameOf(entry, context);
    for (const { index, records } of entry.partitionData) {
      if (records === null || !isOneBatch(records) || !isSelected({ topic, partition: index })) continue;
      const header = readBatchHeader(records);
      if (header.producerId < 0 || header.baseSequence !== 0) continue;
      context.services.partitions.byName(topic, index)?.firstBatches.requireRetry(header);
    }
  }
}

function nameOf(entry: AnyMessage, { services }: RequestContext): string {
  if (typeof entry === "string") return entry;
  const { name, topicId } = keyOf(entry);
  return topicId === ZERO_UUID ? name : services.controller.image.topicById(topicId)?.name ?? topicId;
}

/**
 * Returns the shape of an API that lists topics with partitions.
 * @param fields names of the topics, of their partitions and of a partition's index in the request. Without the last, partitions are numbers.
 * @param results names of the topics and of their partitions in the response.
 */
function partitions(fields: readonly [string, string, string?], results: readonly [string, string], hasGroup = false): Shape {
  const [topics, list, index] = fields;
  const subjectOf = ({ request, context }: Incoming, topic: AnyMessage, at: AnyMessage): Subject => ({
    topic: nameOf(topic, context),
    partition: index === undefined ? at : at[index],
    ...hasGroup && { groupId: request.groupId },
  });
  return {
    selectors: hasGroup ? ["topic", "partition", "groupId"] : ["topic", "partition"],
    subjects: (incoming) =>
      incoming.request[topics].flatMap((topic: AnyMessage) => topic[list].map((at: AnyMessage) => subjectOf(incoming, topic, at))),
    fail(incoming, isSelected, error) {
      const { handler, request, context } = incoming;
      const part = (selected: boolean): AnyMessage[] =>
        request[topics].flatMap((topic: AnyMessage) => {
          const kept = topic[list].filter((at: AnyMessage) => isSelected(subjectOf(incoming, topic, at)) === selected);
          return kept.length === 0 ? [] : [{ ...topic, [list]: kept }];
        });
      const refusal = refuse(incoming, error, { [topics]: part(true) });
      const rest = part(false);
      if (rest.length === 0) return refusal;
      return andThen(
        handler.handle({ ...request, [topics]: rest }, context),
        (response) => response === NO_REPLY ? refusal : mergeTopics([response, refusal], ...results),
      );
    },
  };
}

/**
 * Returns the shape of an API that lists topics or groups.
 * @param fields names of the list in the request. Each version uses one of them, or names a single group instead.
 */
function items(selector: "topic" | "groupId", fields: readonly string[], results: string): Shape {
  const subjectOf = ({ request, context }: Incoming, item: AnyMessage): Subject =>
    selector === "topic" ? { topic: nameOf(item, context) } : request.keyType > 0 ? {} : { groupId: item.groupId ?? item.key ?? item };
  const fieldOf = ({ request }: Incoming) => fields.find((field) => request[field].length > 0);
  return {
    selectors: [selector],
    subjects(incoming) {
      const field = fieldOf(incoming);
      if (field !== undefined) return incoming.request[field].map((item: AnyMessage) => subjectOf(incoming, item));
      return (incoming.request.groupId ?? incoming.request.key) === undefined ? [] : [subjectOf(incoming, incoming.request)];
    },
    fail(incoming, isSelected, error) {
      const { handler, request, context } = incoming;
      const field = fieldOf(incoming);
      if (field === undefined) return refuse(incoming, error);
      const parts = Map.groupBy(request[field], (item) => isSelected(subjectOf(incoming, item)));
      const refusal = refuse(incoming, error, { [field]: parts.get(true) ?? [] });
      if (!parts.has(false)) return refusal;
      return andThen(
        handler.handle({ ...request, [field]: parts.get(false) }, context),
        (response: AnyMessage) =>
          response === NO_REPLY ? response : { ...response, [results]: [...response[results], ...refusal[results]] },
      );
    },
  };
}

const ONE_GROUP: Shape = {
  selectors: ["groupId"],
  subjects: ({ request }) => [{ groupId: request.groupId }],
  fail: (incoming, _isSelected, error) => refuse(incoming, error),
};

/** Returns the partitions of a fetch, including those that only its session names. */
function fetched({ request, context }: Incoming) {
  const { topics, forgottenTopicsData, sessionId, sessionEpoch } = request as FetchRequest;
  const entry = (topic: { readonly topic: string; readonly topicId: FetchRequest["topics"][number]["topicId"] }, partition: number) => {
    const subject = { topic: nameOf(topic, context), partition };
    return [`${subject.topic}/${partition}`, { subject, topic: topic.topic, topicId: topic.topicId }] as const;
  };
  const all = new Map([
    ...(sessionEpoch > 0 ? context.services.fetchSessions.targetsOf(sessionId) : []).map((target) => entry(target, target.partition)),
    ...topics.flatMap((topic) => topic.partitions.map(({ partition }) => entry(topic, partition))),
  ]);
  for (const topic of forgottenTopicsData) for (const partition of topic.partitions) all.delete(entry(topic, partition)[0]);
  return [...all.values()];
}

/** The whole request is executed, so that the fetch session stays valid. The errors then replace the results. */
const FETCH: Shape = {
  selectors: ["topic", "partition"],
  subjects: (incoming) => fetched(incoming).map(({ subject }) => subject),
  fail(incoming, isSelected, error) {
    const { handler, request, context } = incoming;
    const failed = fetched(incoming).filter(({ subject }) => isSelected(subject)).map(({ topic, topicId, subject }) => ({
      topic,
      topicId,
      partitions: [{ partition: subject.partition, fetchOffset: 0 }],
    }));
    const refusal = { responses: errorTopics(failed as unknown as FetchRequest["topics"], error) };
    return andThen(handler.handle({ ...request, maxWaitMs: 0 }, context), (response: FetchResponse | typeof NO_REPLY) => {
      if (response === NO_REPLY || response.errorCode) return response;
      const responses = response.responses.map((topic) => ({
        ...topic,
        partitions: topic.partitions.filter((row) => !isSelected({ topic: nameOf(topic, context), partition: row.partitionIndex })),
      }));
      return mergeTopics([{ ...response, responses }, refusal], "responses", "partitions");
    });
  },
};

/** The whole request is executed, because clients need the list of brokers. The errors then replace the results. */
const METADATA: Shape = {
  selectors: ["topic"],
  subjects({ request, context }) {
    const { topics } = request as MetadataRequest;
    const isForAll = topics === null || (context.apiVersion === 0 && topics.length === 0);
    return (isForAll ? [...context.services.controller.image.topics.keys()] : topics).map((topic) => ({ topic: nameOf(topic, context) }));
  },
  fail: ({ handler, request, context }, isSelected, error) =>
    andThen(handler.handle(request, context), (response: MetadataResponse) => ({
      ...response,
      topics: response.topics.map((row) =>
        isSelected({ topic: nameOf(row, context) }) ? { ...row, errorCode: errorCode(error), partitions: [] } : row
      ),
    })),
};

const USUAL = ["topics", "partitions"] as const;

const SHAPES: Readonly<Record<string, Shape>> = {
  Produce: partitions(["topicData", "partitionData", "index"], ["responses", "partitionResponses"]),
  Fetch: FETCH,
  Metadata: METADATA,
  ListOffsets: partitions([...USUAL, "partitionIndex"], USUAL),
  OffsetForLeaderEpoch: partitions([...USUAL, "partition"], USUAL),
  DeleteRecords: partitions([...USUAL, "partitionIndex"], USUAL),
  DescribeProducers: partitions(["topics", "partitionIndexes"], USUAL),
  OffsetCommit: partitions([...USUAL, "partitionIndex"], USUAL, true),
  TxnOffsetCommit: partitions([...USUAL, "partitionIndex"], USUAL, true),
  AddPartitionsToTxn: partitions(["v3AndBelowTopics", "partitions"], ["resultsByTopicV3AndBelow", "resultsByPartition"]),
  CreateTopics: items("topic", ["topics"], "topics"),
  CreatePartitions: items("topic", ["topics"], "results"),
  DeleteTopics: items("topic", ["topics", "topicNames"], "responses"),
  FindCoordinator: items("groupId", ["coordinatorKeys"], "coordinators"),
  OffsetFetch: items("groupId", ["groups"], "groups"),
  DescribeGroups: items("groupId", ["groups"], "groups"),
  ConsumerGroupDescribe: items("groupId", ["groupIds"], "groups"),
  DeleteGroups: items("groupId", ["groupsNames"], "results"),
  JoinGroup: ONE_GROUP,
  SyncGroup: ONE_GROUP,
  Heartbeat: ONE_GROUP,
  LeaveGroup: ONE_GROUP,
  ConsumerGroupHeartbeat: ONE_GROUP,
  OffsetDelete: ONE_GROUP,
  AddOffsetsToTxn: ONE_GROUP,
};
