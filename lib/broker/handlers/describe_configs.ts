/**
 * DescribeConfigs, versions 1-4: configs of topics, brokers and groups with source, synonyms, type and documentation.
 * - The broker name "" means the configs that were set for all brokers. For the id of another broker, the error is INVALID_REQUEST.
 * - If the request names configs, only those are returned (KIP-133). Synonyms and documentation are included only on request.
 * - For groups and client metrics subscriptions without configs of their own, returns the defaults.
 * Not supported: broker loggers, because log levels are fixed at startup. The error is INVALID_REQUEST.
 */
import { nextTurn } from "../../io/mod.ts";
import { CONFIG_SOURCE_CODES, CONFIG_TYPE_CODES, type ConfigRow, kafkaRows } from "../../config/mod.ts";
import {
  DescribeConfigs,
  type DescribeConfigsRequest,
  type DescribeConfigsResponse,
  errorCode,
  type KafkaErrorName,
} from "../../protocol/mod.ts";
import { refused, type Result } from "../../state/mod.ts";
import { resourceCode, resourceType } from "../config_resources.ts";
import { configDenial, perItem } from "../security/access/rules.ts";
import { visibleNodeId } from "../metadata/endpoints.ts";
import { handler, type RequestContext } from "../handler.ts";
import { settingsOf } from "../operations/settings_of.ts";

type Resource = DescribeConfigsRequest["resources"][number];
type ResourceResult = DescribeConfigsResponse["results"][number];

/** Admin tools describe thousands of topics in one request. Doing so in one turn of the event loop would delay Raft's heartbeats. */
const RESOURCES_PER_TURN = 250;
/**
 * Once the response has this many configs, the remaining resources get an error. The response is encoded in one turn.
 * The first description of each topic does not count: tools describe all topics in one request, and `max.partitions` limits their number.
 */
const CONFIGS_MAX = 500_000;
const TOO_MANY = refused("INVALID_REQUEST", `Cannot describe more than ${CONFIGS_MAX} configs in one request`);

export const describeConfigs = handler<DescribeConfigsRequest, DescribeConfigsResponse>({
  api: DescribeConfigs,
  access: perItem("resources", "results", configDenial("describe-configs")),

  async handle(request, context) {
    const { services, deadline } = context;
    await services.controller.current(deadline);
    const results: ResourceResult[] = [];
    const topics = new Set<string>();
    let configs = 0;
    for (const resource of request.resources) {
      const rows = configs < CONFIGS_MAX ? describe(resource, context) : TOO_MANY;
      results.push(rows.ok ? result(resource, rows.value, request) : errorResult(resource, rows.error, rows.message));
      if (resource.resourceType === resourceCode("topic") && !topics.has(resource.resourceName)) topics.add(resource.resourceName);
      else configs += results.at(-1)!.configs.length;
      if (results.length % RESOURCES_PER_TURN !== 0) continue;
      await nextTurn(services.io);
      if (services.io.clock.mono() >= deadline.at) return this.refuse(request, "REQUEST_TIMED_OUT", "Cannot describe all configs in time");
    }
    return { results };
  },

  refuse: (request, error, message) => ({ results: request.resources.map((resource) => errorResult(resource, error, message)) }),
});

function describe(
  { resourceType: code, resourceName: name }: Resource,
  { services, connection }: RequestContext,
): Result<readonly ConfigRow[]> {
  const type = resourceType(code);
  if (type === null) return refused("INVALID_REQUEST", `Cannot describe "${name}": resource type ${code} is not supported`);
  // Behind a load balancer, this node stands in for the only broker that the client sees, while that one cannot be reached.
  const standsIn = type === "broker" && connection.onlyBroker !== null &&
    name === String(visibleNodeId(services.controller.image, services.nodeId, connection));
  const rows = settingsOf(type, standsIn ? String(services.nodeId) : name, services);
  // The rows for all brokers have only the values that were set for them.
  return rows.ok && name !== "" ? { ok: true, value: kafkaRows(type, rows.value, services.nodeSettings) } : rows;
}

function result(
  { resourceType, resourceName, configurationKeys }: Resource,
  rows: readonly ConfigRow[],
  request: DescribeConfigsRequest,
): ResourceResult {
  const names = configurationKeys === null || configurationKeys.length === 0 ? null : new Set(configurationKeys);
  return {
    errorCode: 0,
    // As in Kafka, an empty text means no error. Other responses use null.
    errorMessage: "",
    resourceType,
    resourceName,
    configs: rows.filter(({ name }) => names === null || names.has(name)).map((row) => ({
      name: row.name,
      value: row.value,
      readOnly: row.readOnly,
      configSource: CONFIG_SOURCE_CODES[row.source],
      isSensitive: row.sensitive,
      synonyms: !request.includeSynonyms ? [] : row.synonyms.map(({ name, value, source }) => ({
        name,
        value: row.sensitive ? null : value,
        source: CONFIG_SOURCE_CODES[source],
      })),
      configType: CONFIG_TYPE_CODES[row.type],
      documentation: request.includeDocumentation ? row.documentation : null,
    })),
  };
}

function errorResult({ resourceType, resourceName }: Resource, error: KafkaErrorName, errorMessage: string): ResourceResult {
  return { errorCode: errorCode(error), errorMessage, resourceType, resourceName, configs: [] };
}
