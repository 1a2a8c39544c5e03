/** Operations that list and change the settings of topics, brokers and groups. The `config` module defines the settings. */
import { z } from "@hono/zod-openapi";
import { type Call, type Services, settingsOf } from "../../broker/mod.ts";
import { undoableIn } from "../../bucket/http/mod.ts";
import { CONFIG_SOURCE_CODES, CONFIG_TYPE_CODES, type ConfigRow, hasEffect, isDefault } from "../../config/mod.ts";
import type { Deadline } from "../../io/mod.ts";
import type { ConfigOperation } from "../../state/mod.ts";
import type { AdminContext } from "../context.ts";
import {
  type Api,
  booleanParam,
  brokerParam,
  brokerWithId,
  field,
  flag,
  givenConfigs,
  groupId,
  lossOfSettingsChange,
  nextCursor,
  onCluster,
  onGroup,
  OnOtherNode,
  onTopic,
  pageByText,
  pageQuery,
  Refused,
  text,
  topicName,
  topicNamed,
  validateOnly,
} from "../../http/api/mod.ts";

const tag = "configs";

const sources = Object.keys(CONFIG_SOURCE_CODES) as [string, ...string[]];
const types = Object.keys(CONFIG_TYPE_CODES) as [string, ...string[]];
const value = field(z.string().nullable(), "The value as text; null if it is secret", "604800000");
const source = field(z.enum(sources), "Where the value comes from", "default");

export const Config = z.object({
  name: text("Name of the setting", "retention.ms"),
  value,
  source,
  type: field(z.enum(types), "Kafka's type of the setting", "long"),
  readOnly: flag("Whether a change needs a restart", false),
  sensitive: flag("Whether the value is secret", false),
  synonyms: field(
    z.array(z.object({ name: text("Name of the setting at this level", "log.retention.ms"), value, source })),
    "All levels that define a value. The first one is in effect",
    [],
  ),
  documentation: text("Description and accepted values", "How long records are kept. Accepted: a whole number from -1 on"),
  noEffect: field(z.string().nullable(), "Why the setting has no effect in Barnabas; null if it has one", null),
}).openapi("Config");

export const ConfigPage = z.object({
  configs: field(z.array(Config), "Ordered by name", []),
  nextCursor,
}).openapi("ConfigPage");

const ConfigChange = z.strictObject({
  set: givenConfigs.optional(),
  remove: field(
    z.array(z.string().min(1).max(249)).max(1_000).optional(),
    "Settings to reset to their defaults. Settings that are not set are ignored",
    ["retention.bytes"],
  ),
  validateOnly,
}).superRefine(({ set = {}, remove = [] }, context) => {
  if (Object.keys(set).length + remove.length === 0) {
    context.addIssue({ code: "custom", path: [], message: "an object with at least one setting in `set` or `remove`", input: {} });
  }
  for (const [at, name] of remove.entries()) {
    const isTwice = Object.hasOwn(set, name) || remove.indexOf(name) < at;
    if (isTwice) {
      context.addIssue({ code: "custom", path: ["remove", at], message: "a name that occurs only once in the request", input: name });
    }
  }
}).openapi("ConfigChange");

const query = {
  prefix: z.string().max(249).optional().openapi({ description: "Only settings with this prefix", example: "retention" }),
  changed: booleanParam(false, "Only settings that differ from their default"),
  ...pageQuery,
};

type Parts = Pick<AdminContext, "services" | "bucket">;

interface Resource {
  readonly type: "topic" | "broker" | "group";
  readonly name: string;
}

const ALL_BROKERS: Resource = { type: "broker", name: "" };

const changes =
  "Checks all changes before it applies any. They are in effect when the response arrives, which contains the changed settings.";
const topicParams = { topic: topicName };
const ofTopic = (services: Services, { topic }: { readonly topic: string }): Resource => ({
  type: "topic",
  name: topicNamed(topic, services).name,
});
const brokerParams = { broker: brokerParam };
const ofBroker = (services: Services, { broker }: { readonly broker: number }): Resource => {
  const { id } = brokerWithId(broker, services);
  if (id !== services.nodeId) throw new OnOtherNode(id, "BROKER_NOT_AVAILABLE", "has these settings");
  return { type: "broker", name: String(id) };
};

/** Omits the values, which may be secret. */
const audited = ({ body }: { readonly body: z.output<typeof ConfigChange> }) =>
  body.validateOnly ? null : { set: Object.keys(body.set ?? {}), remove: body.remove ?? [] };

export function configRoutes(api: Api, context: Parts): void {
  topicConfigRoutes(api, context);
  brokerConfigRoutes(api, context);
  clusterConfigRoutes(api, context);
  groupConfigRoutes(api, context);
}

function groupConfigRoutes(api: Api, context: Parts): void {
  const { services } = context;
  const ofGroup = ({ group }: { readonly group: string }): Resource => ({ type: "group", name: group });
  api.add({
    method: "get",
    path: "/v1/groups/{group}/configs",
    id: "listGroupConfigs",
    tag,
    summary: "List settings of a group",
    description: "All settings with their value, its source, lower-priority values, and a description. The group need not exist.",
    params: { group: groupId },
    query,
    access: [onGroup("describe-configs")],
    answer: ConfigPage,
    answers: { 200: "A page of settings" },
  }, ({ params, query }) => ({ status: 200, body: listed(services, ofGroup(params), query) }));

  api.add({
    method: "patch",
    path: "/v1/groups/{group}/configs",
    id: "changeGroupConfigs",
    tag,
    summary: "Set and remove settings of a group",
    description: `The group need not exist. ${changes}`,
    params: { group: groupId },
    body: ConfigChange,
    access: [onGroup("alter-configs")],
    audited,
    answer: ConfigPage,
    answers: { 200: "The changed settings" },
    problems: [507],
  }, async ({ params, body, deadline }) => ({ status: 200, body: await changed(services, ofGroup(params), body, deadline) }));
}

function topicConfigRoutes(api: Api, context: Parts): void {
  const { services } = context;
  api.add({
    method: "get",
    path: "/v1/topics/{topic}/configs",
    id: "listTopicConfigs",
    tag,
    summary: "List settings of a topic",
    description: "All settings with their value, its source, lower-priority values, and a description.",
    params: topicParams,
    query,
    access: [onTopic("describe-configs")],
    answer: ConfigPage,
    answers: { 200: "A page of settings" },
    problems: [404],
  }, ({ params, query }) => ({ status: 200, body: listed(services, ofTopic(services, params), query) }));

  api.add({
    method: "patch",
    path: "/v1/topics/{topic}/configs",
    id: "changeTopicConfigs",
    tag,
    summary: "Set and remove settings of a topic",
    description: changes,
    params: topicParams,
    body: ConfigChange,
    access: [onTopic("alter-configs")],
    audited,
    loses: ({ params, body, ...call }) => lossOf(context, ofTopic(services, params), body, call),
    answer: ConfigPage,
    answers: { 200: "The changed settings" },
    problems: [404, 507],
  }, async ({ params, body, deadline }) => ({ status: 200, body: await changed(services, ofTopic(services, params), body, deadline) }));
}

function brokerConfigRoutes(api: Api, context: Parts): void {
  const { services } = context;
  api.add({
    method: "get",
    path: "/v1/brokers/{broker}/configs",
    id: "listBrokerConfigs",
    tag,
    summary: "List settings of a broker",
    description: "All settings with their value, its source, lower-priority values, and a description. The broker must be running.",
    params: brokerParams,
    query,
    access: [onCluster("describe-configs")],
    answer: ConfigPage,
    answers: { 200: "A page of settings" },
    problems: [404],
  }, ({ params, query }) => ({ status: 200, body: listed(services, ofBroker(services, params), query) }));

  api.add({
    method: "patch",
    path: "/v1/brokers/{broker}/configs",
    id: "changeBrokerConfigs",
    tag,
    summary: "Set and remove settings of a broker",
    description: `Only settings that are not \`readOnly\`; the others need a restart. The broker must be running. ${changes}`,
    params: brokerParams,
    body: ConfigChange,
    access: [onCluster("alter-configs")],
    audited,
    loses: ({ params, body, ...call }) => lossOf(context, ofBroker(services, params), body, call),
    answer: ConfigPage,
    answers: { 200: "The changed settings" },
    problems: [404, 507],
  }, async ({ params, body, deadline }) => ({ status: 200, body: await changed(services, ofBroker(services, params), body, deadline) }));
}

function clusterConfigRoutes(api: Api, context: Parts): void {
  const { services } = context;
  api.add({
    method: "get",
    path: "/v1/cluster/configs",
    id: "listClusterConfigs",
    tag,
    summary: "List settings of all brokers",
    description: "Settings for all brokers of the cluster. A broker's own settings take precedence.",
    query,
    access: [onCluster("describe-configs")],
    answer: ConfigPage,
    answers: { 200: "A page of settings" },
  }, ({ query }) => ({ status: 200, body: listed(services, ALL_BROKERS, query) }));

  api.add({
    method: "patch",
    path: "/v1/cluster/configs",
    id: "changeClusterConfigs",
    tag,
    summary: "Set and remove settings of all brokers",
    description: `Applies to all brokers without a value of their own. ${changes}`,
    body: ConfigChange,
    access: [onCluster("alter-configs")],
    audited,
    loses: ({ body, ...call }) => lossOf(context, ALL_BROKERS, body, call),
    answer: ConfigPage,
    answers: { 200: "The changed settings" },
    problems: [507],
  }, async ({ body, deadline }) => ({ status: 200, body: await changed(services, ALL_BROKERS, body, deadline) }));
}

function rowsOf(services: Services, { type, name }: Resource, planned: readonly ConfigOperation[] = []): readonly ConfigRow[] {
  const rows = settingsOf(type, name, services, planned);
  if (!rows.ok) throw new Refused(rows.error, rows.message);
  return rows.value;
}

function listed(
  services: Services,
  resource: Resource,
  { prefix = "", changed, ...page }: z.output<z.ZodObject<typeof query>>,
): z.output<typeof ConfigPage> {
  const wanted = rowsOf(services, resource).filter((row) => row.name.startsWith(prefix) && (!changed || !isDefault(row)));
  const { rows, nextCursor } = pageByText(wanted, ({ name }) => name, page);
  return { configs: rows.map(view), nextCursor };
}

/** Makes the change, or only checks it with `validateOnly`. Returns its operations. @throws {Refused} */
async function execute({ controller }: Services, resource: Resource, body: z.output<typeof ConfigChange>, deadline: Deadline) {
  const operations = [
    ...Object.entries(body.set ?? {}).map(([name, value]) => ({ name, operation: "set" as const, value })),
    ...(body.remove ?? []).map((name) => ({ name, operation: "delete" as const, value: null })),
  ];
  const rows = await controller.changeConfigs([{ ...resource, operations, replaceAll: false }], body.validateOnly, deadline);
  for (const row of rows) if (!row.ok) throw new Refused(row.error, row.message);
  return operations;
}

async function lossOf(
  { services, bucket }: Parts,
  resource: Resource,
  body: z.output<typeof ConfigChange>,
  call: Call,
): Promise<string | null> {
  if (resource.type === "group") return null;
  const all = await execute(services, resource, { ...body, validateOnly: true }, call.deadline);
  const operations = all.filter(({ name }) => hasEffect(resource.type, name));
  const undoable = bucket && (() => undoableIn(services, bucket, call));
  return await lossOfSettingsChange(services, { type: resource.type, name: resource.name, operations }, call, undoable);
}

async function changed(
  services: Services,
  resource: Resource,
  body: z.output<typeof ConfigChange>,
  deadline: Deadline,
): Promise<z.output<typeof ConfigPage>> {
  const operations = await execute(services, resource, body, deadline);
  const named = new Set(operations.map(({ name }) => name));
  const after = rowsOf(services, resource, body.validateOnly ? operations : []);
  return { configs: after.filter(({ name }) => named.has(name)).map(view), nextCursor: null };
}

const view = (
  { name, value, source, type, readOnly, sensitive, synonyms, documentation, noEffect }: ConfigRow,
): z.output<typeof Config> => ({
  name,
  value,
  source,
  type,
  readOnly,
  sensitive,
  synonyms: synonyms.map((one) => ({ ...one, value: sensitive ? null : one.value })),
  documentation,
  noEffect,
});
