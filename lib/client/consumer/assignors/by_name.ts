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

/** Returns whether all named assignors support cooperative rebalancing (KIP-429). All must, because the group may choose any of them. */
export const isCooperative = (names: readonly Assignor[]): boolean => names.every((name) => ASSIGNORS[name].cooperative);
