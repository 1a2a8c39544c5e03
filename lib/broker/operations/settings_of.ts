/** Returns the configs of a resource with their sources, synonyms and documentation. Source: KIP-226, KIP-569. */
import { type ConfigRow, describeConfigs as rowsOf, describeTopicConfigs } from "../../config/mod.ts";
import { type ConfigResourceType, refused, type Result, topicNameProblem } from "../../state/mod.ts";
import type { Services } from "../services.ts";

/** New values of overrides by name. Null removes an override. */
type Changes = readonly { readonly name: string; readonly value: string | null }[];

/**
 * Returns the configs of a resource. For brokers, an empty `name` selects the cluster-wide defaults.
 * @param planned validated changes. The result shows the configs as if these changes were applied.
 */
export function settingsOf(
  type: ConfigResourceType,
  name: string,
  services: Services,
  planned: Changes = [],
): Result<readonly ConfigRow[]> {
  const { controller, nodeId, nodeSettings } = services;
  const cannot = `Cannot describe "${name}"`;
  switch (type) {
    case "topic": {
      const problem = topicNameProblem(name);
      if (problem !== null) return refused("INVALID_TOPIC_EXCEPTION", problem);
      const topic = controller.image.topics.get(name);
      if (topic === undefined) return refused("UNKNOWN_TOPIC_OR_PARTITION", `${cannot}: the topic does not exist`);
      return { ok: true, value: describeTopicConfigs({ ...topic, configs: withChanges(topic.configs, planned) }, nodeSettings) };
    }
    case "broker": {
      if (name !== "" && name !== String(nodeId)) {
        return refused(
          "INVALID_REQUEST",
          `${cannot}: this is broker ${nodeId}. Use its id, or an empty name for the defaults of all brokers`,
        );
      }
      const overridesOf = (id: string) => withChanges(controller.image.configs("broker", id), id === name ? planned : []);
      const settings = planned.length === 0 ? nodeSettings : nodeSettings.withOverrides(overridesOf(String(nodeId)), overridesOf(""));
      const rows = rowsOf("broker", new Map(), settings);
      return { ok: true, value: name === "" ? defaultsOfAll(rows) : rows };
    }
    case "group":
    case "client-metrics":
      if (name === "") return refused("INVALID_REQUEST", `${cannot}: the name is empty`);
      return { ok: true, value: rowsOf(type, withChanges(controller.image.configs(type, name), planned), nodeSettings) };
  }
}

function withChanges(overrides: ReadonlyMap<string, string>, changes: Changes): ReadonlyMap<string, string> {
  const changed = new Map(overrides);
  for (const { name, value } of changes) {
    if (value === null) changed.delete(name);
    else changed.set(name, value);
  }
  return changed;
}

/** Returns the cluster-wide dynamic defaults of the broker configs, ignoring per-broker overrides. */
function defaultsOfAll(rows: readonly ConfigRow[]): ConfigRow[] {
  return rows.flatMap((row) => {
    const ofAll = row.synonyms.find(({ source }) => source === "dynamic-default-broker");
    return ofAll === undefined ? [] : [{ ...row, value: row.sensitive ? null : ofAll.value, source: ofAll.source, synonyms: [ofAll] }];
  });
}
