/** The dependencies of the registry's routes, and of all code that decodes or encodes records. */
import type { Services } from "../broker/mod.ts";
import type { SchemaLog } from "./topic/schema_log.ts";
import type { SchemaParser } from "./topic/schema_parser.ts";

export interface RegistryServices extends Services {
  readonly schemas: SchemaLog;
  readonly schemaParser: SchemaParser;
}
