/** The commands of `barnabas queue`, in the order of the help. */
import type { CommandGroup } from "../framework/declare.ts";
import { dead, discard, redrive } from "./dead_letters.ts";
import { create, describe, list } from "./queues.ts";

export const queueGroup: CommandGroup = {
  name: "queue",
  summary: "create and watch job queues, inspect their dead letters and send them back",
  commands: [create, list, describe, dead, redrive, discard],
};
