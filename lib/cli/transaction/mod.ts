/** The commands of `barnabas transaction`, in the order of the help. */
import type { CommandGroup } from "../framework/declare.ts";
import { abort } from "./abort.ts";
import { describe } from "./describe.ts";
import { abortHanging, findHanging } from "./hanging.ts";
import { list } from "./list.ts";

export const transactionGroup: CommandGroup = {
  name: "transaction",
  summary: "list, describe and abort transactions, and find hanging ones",
  commands: [list, describe, abort, findHanging, abortHanging],
};
