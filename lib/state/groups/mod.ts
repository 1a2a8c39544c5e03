/** Consumer groups of both protocols with their committed offsets, and share groups with their positions. */
export { GroupsMachine } from "./groups_machine.ts";
export { heartbeatRefused } from "./consumer/heartbeat.ts";
export * from "./consumer/types.ts";
export type { TopicOffsets } from "./offsets/offset_table.ts";
export type * from "./share/types.ts";
export type * from "./types.ts";
export { decodeGroupRecord, encodeGroupRecord, type RecordBytes } from "./record_codec.ts";
