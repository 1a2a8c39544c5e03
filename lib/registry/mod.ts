/**
 * Entry point of `registry`, the schema registry (docs/decisions/65_schema_registry.md). A node loads only these exports at its start.
 * `rest/mod.ts` and `records/mod.ts` are loaded with the HTTP routes that use them.
 */
import type { Services } from "../broker/mod.ts";
import type { Feature } from "../feature.ts";
import { SchemaCheck } from "./records/schema_check.ts";
import type { RegistryServices } from "./services.ts";
import { SchemaLog } from "./topic/schema_log.ts";
import { SchemaParser } from "./topic/schema_parser.ts";
import { schemaTopic } from "./topic/schema_topic.ts";

export type { RegistryServices };
export { errorResponse as registryErrorResponse } from "./rest/response.ts";

/** Also returns the registry's part of the services. @param all returns the complete services, which exist only afterwards. */
export function registryFeature({ io, settings, memory }: Pick<Services, "io" | "settings" | "memory">, all: () => RegistryServices) {
  const schemas = new SchemaLog(io, schemaTopic(all), memory.budgetOf("registry"));
  const recordCheck = new SchemaCheck(io, settings, schemas);
  const feature: Feature = { addRoutes: async (api) => (await import("./http/mod.ts")).registryRoutes(api, all()) };
  return { ...feature, services: { schemas, recordCheck, schemaParser: new SchemaParser(io, memory.budgetOf("registry")) } };
}
