/** `barnabas backup` copies a running cluster to a directory. `barnabas restore` copies it into another cluster. */
import {
  BackupFailed,
  type BackupProgress,
  type BackupSummary,
  type BackupTask,
  createBackup,
  KEEP_DEFAULT,
  restoreBackup,
  verifyBackup,
} from "../../transfer/backup/mod.ts";
import { IoFailed } from "../../io/mod.ts";
import type { Context } from "../framework/context.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed, UsageError } from "../framework/exit.ts";
import { visible } from "../framework/output.ts";
import { Progress } from "../framework/progress.ts";
import { counted, sizeText, timeText } from "../framework/values.ts";

const JSON_FIELDS = "number, createdAtMs, topicCount, recordCount, bytes, groupCount, userCount, notes";
const DIRECTORY = { directory: { label: "DIRECTORY", help: "directory of the backups", completes: "directory" } } as const;
const TOPIC = { type: "list", value: "TOPIC", help: "only this topic and its group offsets", completes: "topic" } as const;
const NUMBER = { type: "integer", value: "N", min: 1, help: "number of the backup; default the latest" } as const;

export const backupCommand = command({
  name: "backup",
  summary: "copy a running cluster to a directory",
  details: `Copies topics with their committed records, settings, users, ACLs, quotas and group offsets. A further backup in the same
directory copies only new records, except for compacted topics. The directory contains secrets. See docs/backup.md.`,
  connects: true,
  json: JSON_FIELDS,
  flags: {
    topic: TOPIC,
    keep: { type: "integer", value: "N", min: 1, default: KEEP_DEFAULT, help: "number of backups that the directory keeps" },
    full: { type: "boolean", help: "copy all records, and share no files with earlier backups" },
    verify: { type: "boolean", help: "take no backup, but read an existing one and check its checksums; needs no cluster" },
    number: { ...NUMBER, help: `with --verify: ${NUMBER.help}` },
  },
  arguments: DIRECTORY,
  examples: [
    { command: "barnabas backup /backups/shop", does: "the whole cluster" },
    { command: "barnabas backup /backups/shop --verify", does: "check the latest backup" },
  ],
  async run(context, { flags: { topic, keep, full, verify, number }, args: { directory } }) {
    if (verify && (full || topic.length > 0)) throw new UsageError('"--verify" checks a whole backup: remove "--full" and "--topic"');
    if (verify) return await runTask(context, directory, "Verified", (task) => verifyBackup(task, number));
    if (number !== null) throw new UsageError('"--number" needs "--verify": a new backup gets the next number');
    const cluster = await context.clients.cluster();
    await runTask(context, directory, "Created", (task) => createBackup(task, cluster, { topics: topic, isFull: full, keep }));
  },
});

export const restoreCommand = command({
  name: "restore",
  summary: "restore a backup into a cluster",
  details: `Records keep their offsets, so consumers continue where they were. Checks the backup and the cluster before the first
change, and overwrites nothing. After an interruption, run it again. See docs/backup.md.`,
  connects: true,
  json: JSON_FIELDS,
  flags: {
    "topic": TOPIC,
    "number": NUMBER,
    "replication-factor": {
      type: "integer",
      value: "N",
      min: 1,
      max: 32767,
      help: "of all new topics; default as in the backup, if possible",
    },
  },
  arguments: DIRECTORY,
  examples: [
    { command: "barnabas restore /backups/shop", does: "everything, from the latest backup" },
    { command: "barnabas restore /backups/shop --topic orders --number 6", does: "a deleted topic, from an earlier backup" },
  ],
  async run(context, { flags, args }) {
    const cluster = await context.clients.cluster();
    const options = { topics: flags.topic, number: flags.number, replicationFactor: flags["replication-factor"] };
    await runTask(context, args.directory, "Restored", (task) => restoreBackup(task, cluster, options));
  },
});

/** Runs a task with a progress line, and prints its result. Ctrl-C may end the process at any point. */
async function runTask(context: Context, directory: string, verb: string, run: (task: BackupTask) => Promise<BackupSummary>) {
  const { io, host, out, common } = context;
  let shown = null as { readonly line: Progress; readonly last: BackupProgress } | null;
  const onProgress = (now: BackupProgress): void => {
    if (shown?.last.phase !== now.phase) {
      shown?.line.end();
      const what = now.phase[0]!.toUpperCase() + now.phase.slice(1);
      shown = { line: new Progress(host, io.clock, { isQuiet: common.quiet, what, total: now.total }), last: now };
    }
    const { line, last } = shown;
    line.step(now.recordCount - last.recordCount, now.bytes - last.bytes, now.done - last.done);
    shown = { line, last: now };
  };
  const summary = await run({ io, directory, signal: context.interrupted, onProgress }).catch((error: unknown) => {
    throw error instanceof BackupFailed || error instanceof IoFailed ? new CommandFailed(error.message) : error;
  }).finally(() => shown?.line.end());
  const { number, createdAtMs, topicCount, recordCount, bytes, groupCount, userCount, notes } = summary;
  const content = [counted(topicCount, "topic"), counted(recordCount, "record"), counted(groupCount, "group"), counted(userCount, "user")];
  const lines = [`${verb} backup ${number} of ${timeText(createdAtMs)}: ${content.join(", ")}, ${sizeText(bytes)}`, ...notes];
  await out.result(summary, () => lines.map((line) => `${visible(line)}\n`).join(""));
}
