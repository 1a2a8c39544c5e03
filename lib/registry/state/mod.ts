/** The state machine of the schema registry. Its log is the topic `_schemas` (docs/decisions/65_schema_registry.md). */
export * from "./data_contract.ts";
export * from "./decide.ts";
export * from "./errors.ts";
export { foreignRecordCheck } from "./foreign_records.ts";
export { fingerprintOf, hashOf } from "./hashes.ts";
export { sortedJson } from "./json.ts";
export * from "./lookup.ts";
export * from "./records.ts";
export { Registry } from "./registry.ts";
export * from "./subject_name.ts";
export { unsupportedFeatureOf } from "./unsupported.ts";
export { PARTS } from "./usage.ts";
