/**
 * AlterConfigs, versions 0-2: replaces all configs of a resource (KIP-133). Configs that the request does not contain return to their
 * defaults.
 * - A resource is changed only if all its configs are valid. A resource that occurs twice is an error. With `validateOnly`, the request is
 *   only checked.
 */
import { AlterConfigs, type AlterConfigsRequest, type AlterConfigsResponse } from "../../protocol/mod.ts";
import { changeConfigs, refusedConfigs } from "../operations/change_configs.ts";
import { configDenial, perItem } from "../security/access/rules.ts";
import { handler } from "../handler.ts";

export const alterConfigs = handler<AlterConfigsRequest, AlterConfigsResponse>({
  api: AlterConfigs,
  access: perItem("resources", "responses", configDenial("alter-configs")),

  async handle({ resources, validateOnly }, { services, deadline }) {
    const changes = resources.map(({ resourceType, resourceName, configs }) => ({
      resourceType,
      resourceName,
      operations: { ok: true as const, value: configs.map(({ name, value }) => ({ name, operation: "set" as const, value })) },
    }));
    return { responses: await changeConfigs(services, changes, { replaceAll: true, validateOnly }, deadline) };
  },

  refuse: ({ resources }, error, message) => ({ responses: refusedConfigs(resources, error, message) }),
});
