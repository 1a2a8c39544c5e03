/** Returns the configs of a resource with their sources, synonyms and documentation. Source: KIP-226, KIP-569. */
import { type ConfigRow, describeConfigs as rowsOf } from "../config/mod.ts";
import { type ConfigResourceType, refused, type Row, topicNameProblem } from "../state/mod.ts";
import type { Services } from "./services.ts";

/** Returns the configs of a resource. For brokers, an empty `name` selects the cluster-wide defaults. */
export function settingsOf(type: ConfigResourceType, name: string, services: Services): Row<readonly ConfigRow[]> {
  const { controller, nodeId, nodeSettings } = services;
  const cannot = `Cannot describe "${name}"`;
  switch (type) {
    case "topic": {
      const problem = topicNameProblem(name);
      if (problem !== null) return refused("INVALID_TOPIC_EXCEPTION", problem);
      const topic = controller.image.topics.get(name);
      if (topic === undefined) return refused("UNKNOWN_TOPIC_OR_PARTITION", `${cannot}: the topic does not exist`);
      return { ok: true, value: rowsOf("topic", topic.configs, nodeSettings) };
    }
    case "broker": {
      if (name !== "" && name !== String(nodeId)) {
        return refused(
          "INVALID_REQUEST",
          `${cannot}: this is broker ${nodeId}. Use its id, or an empty name for the defaults of all brokers`,
        );
      }
      const rows = rowsOf("broker", new Map(), nodeSettings);
      return { ok: true, value: name === "" ? defaultsOfAll(rows) : rows };
    }
    case "group":
    case "client-metrics":
      if (name === "") return refused("INVALID_REQUEST", `${cannot}: the name is empty`);
      return { ok: true, value: rowsOf(type, controller.image.configs(type, name), nodeSettings) };
  }
}

/** Returns the cluster-wide dynamic defaults of the broker configs, ignoring per-broker overrides. */
function defaultsOfAll(rows: readonly ConfigRow[]): ConfigRow[] {
  return rows.flatMap((row) => {
    const ofAll = row.synonyms.find(({ source }) => source === "dynamic-default-broker");
    return ofAll === undefined ? [] : [{ ...row, value: row.sensitive ? null : ofAll.value, source: ofAll.source, synonyms: [ofAll] }];
  });
}
