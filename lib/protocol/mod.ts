/** Entry point of `protocol`: encodes and decodes Kafka's messages and record batches. Does no I/O and uses no clock. */
export * from "./envelope.ts";
export * from "./errors.ts";
export * from "./exact_json.ts";
export * from "./frame.ts";
export * from "./frame_splitter.ts";
export * from "./group_offsets.ts";
export * from "./header.ts";
export * from "./ids.ts";
export * from "./member_data.ts";
export * from "./peer_versions.ts";
export * from "./int64.ts";
export * from "./messages/mod.ts";
export * from "./records/mod.ts";
export * from "./schema/mod.ts";
export * from "./topics.ts";
export * from "./transaction_states.ts";
export * from "./wire/mod.ts";
