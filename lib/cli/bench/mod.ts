/** The commands of `barnabas bench`. */
import type { CommandGroup } from "../framework/declare.ts";
import { benchConsume } from "./consume.ts";
import { benchProduce } from "./produce.ts";

export const benchGroup: CommandGroup = {
  name: "bench",
  summary: "measure the throughput and latency of a cluster",
  commands: [benchProduce, benchConsume],
};
