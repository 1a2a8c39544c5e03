/**
 * IncrementalAlterConfigs, versions 0-1: sets or deletes individual configs, and adds or removes items in list configs (KIP-339).
 * - A resource is changed only if all its changes are valid. Listing a resource twice is an error.
 * - With `validateOnly`, nothing is changed.
 * - For brokers, only dynamic configs can be changed.
 */
import { IncrementalAlterConfigs, type IncrementalAlterConfigsRequest, type IncrementalAlterConfigsResponse } from "../../protocol/mod.ts";
import { type ConfigOperation, refused, type Result } from "../../state/mod.ts";
import { changeConfigs, refusedConfigs } from "../operations/change_configs.ts";
import { configDenial, perItem } from "../security/access/rules.ts";
import { handler } from "../handler.ts";

type RequestedChanges = IncrementalAlterConfigsRequest["resources"][number]["configs"];

const OPERATIONS = ["set", "delete", "append", "subtract"] as const;

export const incrementalAlterConfigs = handler<IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse>({
  api: IncrementalAlterConfigs,
  access: perItem("resources", "responses", configDenial("alter-configs")),

  async handle({ resources, validateOnly }, { services, deadline }) {
    const changes = resources.map(({ resourceType, resourceName, configs }) => ({
      resourceType,
      resourceName,
      operations: operationsOf(configs),
    }));
    return { responses: await changeConfigs(services, changes, { replaceAll: false, validateOnly }, deadline) };
  },

  refuse: ({ resources }, error, message) => ({ responses: refusedConfigs(resources, error, message) }),
});

function operationsOf(configs: RequestedChanges): Result<readonly ConfigOperation[]> {
  const value: ConfigOperation[] = [];
  for (const { name, configOperation, value: given } of configs) {
    const operation = OPERATIONS[configOperation];
    if (operation === undefined) return refused("INVALID_REQUEST", `Cannot change "${name}": operation ${configOperation} is unknown`);
    value.push({ name, operation, value: given });
  }
  return { ok: true, value };
}
