/**
 * Entry point of `registry`, the schema registry (docs/decisions/65_schema_registry.md). A node loads only these exports at its start.
 * `rest/mod.ts` and `records/mod.ts` are loaded with the HTTP routes that use them.
 */
export { SchemaCheck } from "./records/schema_check.ts";
export type { RegistryServices } from "./services.ts";
export { SchemaLog } from "./topic/schema_log.ts";
export { SchemaParser } from "./topic/schema_parser.ts";
export { schemaTopic } from "./topic/schema_topic.ts";
export { topicOfSubject } from "./state/mod.ts";
export { SubjectAccess } from "./subject_access.ts";
export { errorResponse as registryErrorResponse } from "./rest/response.ts";
