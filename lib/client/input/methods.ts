/**
 * Checks the arguments that applications pass to the methods of `Consumer` and `Admin`. The type `Methods` keeps the tables complete. The
 * command line and the simulator call the clients with checked types, and do not use this file.
 */
import type { Acl, AclFilter } from "../../protocol/mod.ts";
import type { AdminApi, ConfigChange, ConfigResource, NewAcl, NewTopic, PartitionTransaction, QuotaEntity } from "../admin_types.ts";
import type { ShareConsumerApi, ShareRecord } from "../share/types.ts";
import type { ConsumerApi, Position, TopicPartition } from "../types.ts";
import * as input from "./checks.ts";
import { TOPIC_ADVICE } from "./foreign_names.ts";
import { argument, OFFSET, OFFSETS, PARTITION_FIELDS, TOPIC_NAMES } from "./arguments.ts";
import { timestampMs } from "./records.ts";

const { boolean, dictionary, integer, list, nonEmptyText, nullable, object, objectWith, oneOf, optional, text } = input;

type Parameter<T> = readonly [name: string, check: input.Check<T>];
type Checks<Arguments> = { readonly [Index in keyof Arguments]-?: Parameter<Arguments[Index] | undefined> };

/** For each method with parameters: whether it throws or rejects, and the check of each parameter. */
type Methods<Api> = {
  readonly [Name in keyof Api as Api[Name] extends (...all: infer All) => unknown ? All extends [] ? never : Name : never]:
    Api[Name] extends (...all: infer All) => infer Result
      ? readonly [Result extends Promise<unknown> ? "rejects" : "throws", ...Checks<All>]
      : never;
};

export const checkedConsumer = (consumer: ConsumerApi): ConsumerApi => withChecks(consumer, "consumer", CONSUMER);
export const checkedShareConsumer = (consumer: ShareConsumerApi): ShareConsumerApi => withChecks(consumer, "consumer", SHARE_CONSUMER);
export const checkedAdmin = (admin: AdminApi): AdminApi => withChecks(admin, "admin", ADMIN);

/** Replaces the methods of `client` by methods that check their arguments first. */
function withChecks<Api>(client: Api, owner: string, methods: Methods<Api>): Api {
  for (const [name, [failure, ...parameters]] of Object.entries(methods as Record<string, readonly [string, ...Parameter<unknown>[]]>)) {
    const method = client[name as keyof Api] as (...all: unknown[]) => unknown;
    const call = (...given: unknown[]) =>
      method.apply(client, parameters.map(([parameter, check], at) => argument(`${owner}.${name}`, parameter, check, given[at])));
    const value = failure === "throws" ? call : async (...given: unknown[]) => await call(...given);
    Object.defineProperty(client, name, { value, writable: true, configurable: true });
  }
  return client;
}

const INT64_MAX = Number.MAX_SAFE_INTEGER;
const PARTITION = objectWith<TopicPartition>(PARTITION_FIELDS);
const PARTITIONS = ["partitions", list(PARTITION)] as const;
const NAMES = ["names", list(text)] as const;
const IDS = ["ids", list(text)] as const;
const GROUP = ["group", text] as const;
const TEXTS = optional(list(text));
const FLAG = optional(boolean);
const AGE = optional(integer(-1, INT64_MAX));

const options = <T>(fields: input.Fields<T>) => ["options", optional(object<T>(fields))] as const;
const VALIDATE_ONLY = options<{ validateOnly?: boolean }>({ validateOnly: FLAG });

const POSITION: input.Check<Position> = (value, name) => {
  if (value === "earliest" || value === "latest") return value;
  if (typeof value === "number" || typeof value === "bigint") return OFFSET(value, name);
  if (input.tagOf(value) !== "Object") input.rejectValue(name, value, 'an offset as a number, "earliest", "latest" or { timestamp }');
  const position = object({ timestamp: timestampMs })(value, name);
  // In a request, negative timestamps have special meanings, such as the end of the log.
  return position.timestamp < 0 ? input.reject(`${name}.timestamp`, "is before 1970") : position;
};

const TOPICS: input.Check<readonly string[] | RegExp> = (value, name) => {
  if (input.tagOf(value) === "RegExp") return new RegExp(value as RegExp);
  return input.isList(value) ? list(nonEmptyText)(value, name) : input.rejectType(name, value, "a list of topics or a regular expression");
};

/** Other clients start to read at the `offset` of an assigned partition. */
const ASSIGNED: input.Check<TopicPartition> = (value, name) => {
  const partition = PARTITION(value, name);
  return "offset" in (value as object) ? input.reject(`${name}.offset`, "is unknown: call seek() after assign()") : partition;
};

const CONSUMER: Methods<ConsumerApi> = {
  subscribe: ["throws", ["topics", TOPICS]],
  assign: ["throws", ["partitions", list(ASSIGNED)]],
  poll: ["rejects", ["waitMs", input.milliseconds]],
  seek: ["rejects", ["partition", PARTITION], ["position", POSITION]],
  pause: ["throws", PARTITIONS],
  resume: ["throws", PARTITIONS],
  position: ["throws", ["partition", PARTITION]],
  lag: ["throws", ["partition", PARTITION]],
  commit: ["rejects", ["offsets", optional(OFFSETS)]],
  committed: ["rejects", PARTITIONS],
};

const SHARE_CONSUMER: Methods<ShareConsumerApi> = {
  subscribe: ["throws", ["topics", TOPIC_NAMES]],
  poll: ["rejects", ["waitMs", input.milliseconds], options<{ maxRecords?: number }>({ maxRecords: optional(integer(1)) })],
  // The consumer recognizes its records by their identity.
  acknowledge: ["rejects", ["record", (value) => value as ShareRecord], ["type", optional(oneOf("accept", "release", "reject", "renew"))]],
};

const ASSIGNMENTS: input.Check<Map<number, number[]>> = (value, name) =>
  new Map(
    Object.entries(dictionary(list(integer(0)))(value, name)).map(([partition, replicas]) =>
      /^\d{1,9}$/.test(partition) ? [Number(partition), replicas] : input.reject(name, "has a key that is not a partition number")
    ),
  );

const NEW_TOPIC = object<NewTopic>({
  name: text,
  partitions: optional(integer(-1)),
  replicationFactor: optional(integer(-1, 2 ** 15 - 1)),
  assignments: optional(ASSIGNMENTS),
  configs: optional(dictionary(input.settingValue)),
}, { ...TOPIC_ADVICE, assignments: "replicaAssignment" });

const RESOURCE: input.Check<ConfigResource> = (value, name) => {
  const resource = object({ type: oneOf("topic", "group", "broker"), name: optional(input.settingValue) })(value, name);
  if (resource.type !== "broker") text(resource.name, `${name}.name`);
  return resource as ConfigResource;
};

const CHANGE = object<ConfigChange>({
  name: text,
  operation: oneOf("set", "delete", "append", "subtract"),
  value: optional(input.settingValue),
});

/** The code that uses an ACL checks the words in its fields. A misspelled field would make a filter match more, or an ACL allow more. */
const aclFields = (required: input.Check<string | undefined>) =>
  ({
    resourceType: required,
    resourceName: required,
    principal: required,
    operation: required,
    patternType: optional(text),
    host: optional(text),
    permission: optional(text),
  }) as input.Fields<Acl>;
const ACL_ADVICE = { permission: "permissionType", patternType: "resourcePatternType", principal: "user" };
export const NEW_ACL: input.Check<NewAcl> = object<Acl>(aclFields(text), ACL_ADVICE);
const ACL_FILTER: input.Check<AclFilter> = object<Acl>(aclFields(optional(text)), ACL_ADVICE);

const TRANSACTION = objectWith<PartitionTransaction>({
  ...PARTITION_FIELDS,
  producerId: OFFSET,
  producerEpoch: integer(0, 2 ** 15 - 1),
  coordinatorEpoch: integer(-1),
  startOffset: integer(-1, INT64_MAX),
  lastTimestamp: timestampMs,
});

const ENTITY_NAME = optional(nullable(text));
const LIMIT: input.Check<number> = (value, name) =>
  Number.isFinite(value) ? value as number : input.rejectValue(name, value, "a number or null");

const ADMIN: Methods<AdminApi> = {
  createTopics: ["rejects", ["topics", list(NEW_TOPIC)], VALIDATE_ONLY],
  deleteTopics: ["rejects", NAMES],
  listTopics: ["rejects", options<{ internal?: boolean }>({ internal: FLAG })],
  describeTopics: ["rejects", NAMES],
  createPartitions: ["rejects", ["totals", dictionary(integer(0))], VALIDATE_ONLY],
  deleteRecords: ["rejects", ["before", list(objectWith({ ...PARTITION_FIELDS, offset: integer(-1, INT64_MAX) }))]],
  listOffsets: ["rejects", ["at", list(objectWith({ ...PARTITION_FIELDS, position: POSITION }))]],
  describeConfigs: ["rejects", ["resources", list(RESOURCE)]],
  alterConfigs: ["rejects", ["changes", list(object({ resource: RESOURCE, changes: list(CHANGE) }))], VALIDATE_ONLY],
  listGroups: ["rejects", options<{ states?: string[]; types?: string[] }>({ states: TEXTS, types: TEXTS })],
  describeGroups: ["rejects", IDS],
  deleteGroups: ["rejects", IDS],
  listGroupOffsets: ["rejects", GROUP, ["partitions", optional(list(PARTITION))]],
  alterGroupOffsets: ["rejects", GROUP, ["offsets", OFFSETS]],
  deleteGroupOffsets: ["rejects", GROUP, PARTITIONS],
  listShareGroupOffsets: ["rejects", GROUP],
  alterShareGroupOffsets: ["rejects", GROUP, ["offsets", list(objectWith({ ...PARTITION_FIELDS, offset: OFFSET }))]],
  deleteShareGroupOffsets: ["rejects", GROUP, ["topics", list(text)]],
  removeGroupMembers: ["rejects", GROUP, ["members", list(member)]],
  describeCluster: ["rejects", options<{ fenced?: boolean }>({ fenced: FLAG })],
  electLeaders: ["rejects", ["partitions", nullable(list(PARTITION))], options<{ isUnclean?: boolean }>({ isUnclean: FLAG })],
  describeProducers: ["rejects", PARTITIONS],
  changeVoter: ["rejects", ["id", integer(0)], ["isVoter", boolean]],
  listTransactions: [
    "rejects",
    options<{ states?: string[]; producerIds?: number[]; olderThanMs?: number }>({
      states: TEXTS,
      producerIds: optional(list(OFFSET)),
      olderThanMs: AGE,
    }),
  ],
  describeTransactions: ["rejects", IDS],
  fenceProducers: ["rejects", IDS],
  findHangingTransactions: ["rejects", PARTITIONS, options<{ olderThanMs?: number }>({ olderThanMs: AGE })],
  abortTransaction: ["rejects", ["transaction", TRANSACTION]],
  setPassword: ["rejects", ["user", text], ["password", text]],
  deleteUsers: ["rejects", NAMES],
  listAcls: ["rejects", ["filter", optional(ACL_FILTER)]],
  createAcls: ["rejects", ["acls", list(NEW_ACL)]],
  deleteAcls: ["rejects", ["filters", list(ACL_FILTER)]],
  alterQuotas: [
    "rejects",
    ["entity", object<QuotaEntity>({ user: ENTITY_NAME, clientId: ENTITY_NAME, ip: ENTITY_NAME })],
    ["values", dictionary(nullable(LIMIT))],
  ],
};

/** Also accepts a member from `describeGroups`. */
function member(value: unknown, name: string): { memberId?: string; groupInstanceId?: string } {
  const { memberId, groupInstanceId } = objectWith({ memberId: optional(text), groupInstanceId: optional(nullable(text)) })(value, name);
  if (memberId === undefined && groupInstanceId == null) input.reject(name, 'needs a "memberId" or a "groupInstanceId"');
  return { ...(memberId !== undefined && { memberId }), ...(groupInstanceId != null && { groupInstanceId }) };
}
