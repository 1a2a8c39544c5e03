/** The subcommands of `barnabas topic`, in the order in which --help lists them. */
import type { CommandGroup } from "../framework/declare.ts";
import { addPartitions, alter } from "./alter.ts";
import { create } from "./create.ts";
import { deleteRecords, deleteTopics } from "./delete.ts";
import { describe } from "./describe.ts";
import { list } from "./list.ts";
import { cancelMove, listMoves, move, setReplicas } from "./moves.ts";
import { offsets } from "./offsets.ts";

export const topicGroup: CommandGroup = {
  name: "topic",
  summary: "list, create, describe, change, move and delete topics",
  commands: [list, create, describe, offsets, alter, addPartitions, setReplicas, move, listMoves, cancelMove, deleteTopics, deleteRecords],
};
