/** Settings of client quotas. The quotas themselves are in the metadata. */
import { int } from "../declarations/declare.ts";

export const quotaSettings = [
  int("quota.window.num", 11, "Number of windows of unused quota that a client can save up for a burst", { min: 1 }),
  int("quota.window.size.seconds", 1, "Length of a quota window. One fetch returns at most the quota of one window", { min: 1 }),
] as const;
