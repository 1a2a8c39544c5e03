/** The commands of `barnabas bucket`, in the order of the help. */
import type { CommandGroup } from "../framework/declare.ts";
import { confirm, restore } from "./restore.ts";
import { status } from "./status.ts";
import { takeOver } from "./take_over.ts";
import { verify } from "./verify.ts";

export const bucketGroup: CommandGroup = {
  name: "bucket",
  summary: "show and verify the copy of the cluster in its bucket, and undo deletions",
  commands: [status, verify, restore, confirm, takeOver],
};
