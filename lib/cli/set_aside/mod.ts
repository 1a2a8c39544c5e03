/** The commands of `barnabas set-aside`, for the records that a partition has lost and a node has kept. */
import type { Responses } from "../../admin/mod.ts";
import { command, type CommandGroup } from "../framework/declare.ts";
import { CommandFailed } from "../framework/exit.ts";
import { counted } from "../../base/mod.ts";
import { timeText } from "../framework/values.ts";
import { openApi, URL_FLAG } from "../http/api.ts";
import { exportRecords } from "./export.ts";
import { gapIn, listFiles, SELECTION } from "./files.ts";

const selection = { ...SELECTION, help: "default all topics", optional: true } as const;

const list = command({
  name: "list",
  summary: "list the records that the nodes have set aside",
  details: `After an unclean election, or with an old copy of a disk, a replica may have records that its leader lacks. It moves them to a
file, and follows the leader. A replica that must copy the whole partition again keeps its whole log, so the partition may still have some
of these records.`,
  connects: true,
  json: "files (id, node, topic, partition, startOffset, endOffset, recordCount, createdMs), oldCopyWitnesses, missingNodes, isComplete",
  flags: { "url": URL_FLAG },
  arguments: { selection },
  examples: [{ command: "barnabas set-aside list", does: "after doctor has reported a loss" }],
  async run(context, { flags, args }) {
    const { out } = context;
    const found = await listFiles(await openApi(context, flags), args.selection);
    await out.result(found, () =>
      out.table(
        [{ title: "PARTITION" }, { title: "NODE", align: "right" }, { title: "OFFSETS" }, { title: "RECORDS", align: "right" }, {
          title: "SINCE",
        }],
        found.files.map(({ topic, partition, node, startOffset, endOffset, recordCount, createdMs }) => [
          `${topic}-${partition}`,
          node,
          `${startOffset} to ${endOffset - 1}`,
          recordCount,
          timeText(createdMs),
        ]),
      ));
    if (found.files.length === 0 && !out.isJson) out.note("No records are set aside");
    const gap = gapIn(found);
    if (gap !== null) throw new CommandFailed(gap);
  },
});

const remove = command({
  name: "delete",
  summary: "confirm a loss, and delete its set-aside records",
  details: "Without a topic, this also ends the report of an old copy of a disk. All nodes must run for that.",
  connects: true,
  isDestructive: true,
  json: "fileCount, missingNodes",
  flags: { "url": URL_FLAG },
  arguments: { selection },
  examples: [{ command: "barnabas set-aside delete orders", does: "after an export" }],
  async run(context, { flags, args }) {
    const api = await openApi(context, flags);
    const found = await listFiles(api, args.selection);
    const ids = [...new Set(found.files.map(({ id }) => id))].slice(0, IDS_MAX);
    const isComplete = found.isComplete && ids.length < IDS_MAX;
    const confirmsOldCopy = args.selection === null && isComplete && found.oldCopyWitnesses.length > 0;
    const change = { method: "POST", body: { ids, confirmsOldCopy } };
    const deleted = await api.json<Responses.DeletedSetAside>("/v1/set-aside/delete", "fileCount", change);
    await context.out.result(deleted, () => `Deleted ${counted(deleted.fileCount, "file")}\n`);
    const gap = gapIn({ ...deleted, isComplete });
    if (gap !== null) throw new CommandFailed(gap);
  },
});

/** The limit of one request. */
const IDS_MAX = 10_000;

export const setAsideGroup: CommandGroup = {
  name: "set-aside",
  summary: "list, export and delete the records that a partition has lost and a node has kept",
  commands: [list, exportRecords, remove],
};
