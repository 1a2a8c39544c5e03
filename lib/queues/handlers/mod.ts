/** The handlers of Kafka's APIs for share groups, ordered by file name. */
import type { AnyHandler } from "../../broker/mod.ts";
import { alterShareGroupOffsets } from "./alter_share_group_offsets.ts";
import { deleteShareGroupOffsets } from "./delete_share_group_offsets.ts";
import { describeShareGroupOffsets } from "./describe_share_group_offsets.ts";
import { shareAcknowledge } from "./share_acknowledge.ts";
import { shareFetch } from "./share_fetch.ts";
import { shareGroupDescribe } from "./share_group_describe.ts";
import { shareGroupHeartbeat } from "./share_group_heartbeat.ts";

export const QUEUE_HANDLERS: readonly AnyHandler[] = [
  alterShareGroupOffsets,
  deleteShareGroupOffsets,
  describeShareGroupOffsets,
  shareAcknowledge,
  shareFetch,
  shareGroupDescribe,
  shareGroupHeartbeat,
];
