/** Maps the names in the consumer option `assignors` to their implementations. */
import type { Assignor } from "../../types.ts";
import { range } from "./range.ts";
import { roundRobin } from "./round_robin.ts";
import { cooperativeSticky, sticky } from "./sticky.ts";
import type { PartitionAssignor } from "./types.ts";

export const ASSIGNORS: Readonly<Record<Assignor, PartitionAssignor>> = {
  "range": range,
  "roundrobin": roundRobin,
  "sticky": sticky,
  "cooperative-sticky": cooperativeSticky,
};

/**
 * Returns whether all named assignors are cooperative (KIP-429). The group may choose any of them, so a member can keep its partitions
 * during a rebalance only if this is true.
 */
export const isCooperative = (names: readonly Assignor[]): boolean => names.every((name) => ASSIGNORS[name].cooperative);
