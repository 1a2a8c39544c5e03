/** Handles AlterConfigs and IncrementalAlterConfigs (KIP-339). All changes to a resource succeed or fail together. */
import { MIN_IN_SYNC_CONFIG } from "../../../protocol/mod.ts";
import type { Decision } from "../../machine.ts";
import { withoutEligible } from "../nodes/decide_brokers.ts";
import { type ConfigOperation, type ConfigsToChange, done, refused, type Result } from "../commands.ts";
import { ConfigBudget, configBytesOf } from "./config_budget.ts";
import { QUORUM_SIZE_CONFIG } from "../nodes/decide_voters.ts";
import { protectedConfigsProblem } from "../topics/protected_topics.ts";
import type { MetadataRecord } from "../encoding/records.ts";
import type { MetadataRules } from "../rules.ts";
import type { MetadataState } from "../state.ts";
import { topicNameProblem } from "../topics/topic_name.ts";

/** Maximum length of a string in the protocol. */
const VALUE_BYTES_MAX = 32_767;
/** Maximum number of groups and client metrics resources with settings. A snapshot with over 1,000,000 records cannot be decoded. */
const RESOURCES_MAX = 100_000;

type Changes = (readonly [key: string, value: string | null])[];

export function changeConfigs(
  state: MetadataState,
  requests: readonly ConfigsToChange[],
  rules: MetadataRules,
): Decision<MetadataRecord, readonly Result<null>[]> {
  const records: MetadataRecord[] = [];
  const seen = new Set<string>();
  const budget = new ConfigBudget(state.configBytes);
  let resources = state.configured("group").length + state.configured("client-metrics").length;
  const rows = requests.map((request): Result<null> => {
    const key = `${request.type} ${request.name}`;
    if (seen.has(key)) return refused("INVALID_REQUEST", `${cannot(request)}: the request names it more than once`);
    seen.add(key);
    const after = resourceRefusal(state, request) ?? configsAfter(state, request, rules);
    if (!after.ok) return after;
    const before = state.configs(request.type, request.name);
    const changes = changesBetween(before, after.value);
    if (changes.length > 0) {
      const addedBytes = configBytesOf(request.name, after.value) - configBytesOf(request.name, before);
      const tooLarge = budget.take(cannot(request), request.name, changes, addedBytes);
      if (tooLarge !== null) return tooLarge;
      const isNew = (request.type === "group" || request.type === "client-metrics") && before.size === 0;
      if (isNew && ++resources > RESOURCES_MAX) {
        return refused(
          "POLICY_VIOLATION",
          `${cannot(request)}: ${RESOURCES_MAX} groups and client metrics resources already have settings`,
        );
      }
      records.push({ type: "configsChanged", resource: request.type, name: request.name, changes });
    }
    return done(null);
  });
  return { records: [...records, ...unblockedPartitions(state, records, rules)], reply: rows };
}

/** Returns records that clear the eligible leader replicas of the partitions that may commit again after all `changes` are applied. */
function unblockedPartitions(state: MetadataState, changes: readonly MetadataRecord[], rules: MetadataRules): MetadataRecord[] {
  const topics = new Map<string, ReadonlyMap<string, string>>();
  let defaults: ReadonlyMap<string, string> | null = null;
  for (const record of changes) {
    if (record.type !== "configsChanged") continue;
    const [, value] = record.changes.find(([name]) => name === MIN_IN_SYNC_CONFIG) ?? [];
    if (value === undefined) continue;
    const after = new Map(value === null ? [] : [[MIN_IN_SYNC_CONFIG, value]]);
    if (record.resource === "topic") topics.set(record.name, after);
    else if (record.name === "") defaults = after;
  }
  if (topics.size === 0 && defaults === null) return [];
  const defaultsAfter = defaults ?? state.configs("broker", "");
  return withoutEligible(state, ({ name, configs }) => rules.minInSync(topics.get(name) ?? configs, defaultsAfter));
}

/** Returns the error code that Kafka uses for an invalid setting. It depends on the resource type. */
const badSetting = ({ type }: ConfigsToChange) => type === "topic" || type === "group" ? "INVALID_CONFIG" : "INVALID_REQUEST";

const cannot = (request: ConfigsToChange): string => `Cannot change the settings of ${request.type} "${request.name}"`;

function resourceRefusal(state: MetadataState, request: ConfigsToChange): Result<never> | null {
  const problem = request.type === "topic" ? topicNameProblem(request.name) : null;
  if (problem !== null) return refused("INVALID_TOPIC_EXCEPTION", problem);
  if (request.type === "topic" && !state.topics.has(request.name)) {
    return refused("UNKNOWN_TOPIC_OR_PARTITION", `${cannot(request)}: it does not exist`);
  }
  if (request.type === "broker" && request.name !== "" && ![...state.brokers.keys()].some((id) => String(id) === request.name)) {
    return refused("INVALID_REQUEST", `${cannot(request)}: no broker has this id`);
  }
  if ((request.type === "group" || request.type === "client-metrics") && request.name === "") {
    return refused("INVALID_REQUEST", `${cannot(request)}: a name is needed`);
  }
  return null;
}

/** Returns all overrides of the resource after the request. */
function configsAfter(state: MetadataState, request: ConfigsToChange, rules: MetadataRules): Result<ReadonlyMap<string, string>> {
  const before = state.configs(request.type, request.name);
  const after = new Map(request.replaceAll ? [] : before);
  const named = new Set<string>();
  for (const operation of request.operations) {
    if (named.has(operation.name)) {
      return refused("INVALID_REQUEST", `${cannot(request)}: "${operation.name}" occurs more than once`);
    }
    named.add(operation.name);
    const value = valueAfter(before, request, operation, rules);
    if (!value.ok) return value;
    if (value.value === null) after.delete(operation.name);
    else after.set(operation.name, value.value);
  }
  const problem = rules.checkConfigs(request.type, after) ?? rules.checkChange?.(state, request.type, request.name, after) ??
    (request.type === "topic" ? protectedConfigsProblem(request.name, after) : null);
  return problem === null ? done(after) : refused("INVALID_CONFIG", problem);
}

/** Returns the overrides that actually change. Omits operations that set the current value again. */
function changesBetween(before: ReadonlyMap<string, string>, after: ReadonlyMap<string, string>): Changes {
  const keys = new Set([...before.keys(), ...after.keys()]);
  return [...keys].filter((key) => before.get(key) !== after.get(key)).map((key) => [key, after.get(key) ?? null] as const);
}

function valueAfter(
  before: ReadonlyMap<string, string>,
  request: ConfigsToChange,
  { name, operation, value }: ConfigOperation,
  rules: MetadataRules,
): Result<string | null> {
  if (operation === "delete") return done(null);
  if (value === null) return refused("INVALID_REQUEST", `${cannot(request)}: "${name}" has no value`);
  // The controller and the leader of each partition must use the same minimum. Kafka refuses this change too (KIP-966).
  if (name === MIN_IN_SYNC_CONFIG && request.type === "broker" && request.name !== "") {
    return refused("INVALID_CONFIG", `${cannot(request)}: "${name}" cannot differ between brokers. Set it for all brokers, or for a topic`);
  }
  if (name === QUORUM_SIZE_CONFIG && request.type === "broker" && request.name !== "") {
    return refused("INVALID_CONFIG", `${cannot(request)}: "${name}" cannot differ between brokers. Set it for all brokers`);
  }
  const list = operation === "set" ? null : rules.listDefault(request.type, name);
  if (operation !== "set" && list === null) {
    const unknown = rules.checkConfig(request.type, name, value);
    return refused("INVALID_CONFIG", unknown ?? `${cannot(request)}: "${name}" is not a list, so values cannot be added or removed`);
  }
  const next = operation === "set" ? value : combine(operation, before.get(name) ?? list ?? "", value);
  if (Buffer.byteLength(next) > VALUE_BYTES_MAX) {
    return refused("INVALID_CONFIG", `${cannot(request)}: the value of "${name}" would be longer than ${VALUE_BYTES_MAX} bytes`);
  }
  const problem = rules.checkConfig(request.type, name, next);
  if (problem !== null) return refused(badSetting(request), problem);
  return done(next);
}

function combine(operation: "append" | "subtract", current: string, value: string): string {
  const items = split(current);
  const named = split(value);
  if (operation === "subtract") return items.filter((item) => !named.includes(item)).join(",");
  return [...items, ...named.filter((item) => !items.includes(item))].join(",");
}

const split = (list: string): string[] => list.split(",").map((item) => item.trim()).filter((item) => item !== "");
