/** Reads the records of a partition and shows them as JSON, for all routes that return records. Loaded with these routes. */
export * from "./part_decoder.ts";
export * from "./payload.ts";
export * from "./peek.ts";
export * from "./read_memory.ts";
export * from "./record_json.ts";
