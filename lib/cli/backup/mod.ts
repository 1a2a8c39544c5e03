/** `barnabas backup` copies a running cluster to a directory or to S3. `barnabas restore` copies it into another cluster. */
import {
  type BackupResult,
  type BackupTask,
  createBackup,
  KEEP_DEFAULT,
  restoreBackup,
  TransferFailed,
  type TransferProgress,
  verifyBackup,
} from "../../transfer/mod.ts";
import { IoFailed } from "../../io/mod.ts";
import type { Context } from "../framework/context.ts";
import { confirm } from "../framework/confirm.ts";
import { command } from "../framework/declare.ts";
import { CommandFailed, UsageError } from "../framework/exit.ts";
import { visible } from "../framework/output.ts";
import { Progress } from "../framework/progress.ts";
import { counted, sizeText } from "../../base/mod.ts";
import { timeText } from "../framework/values.ts";
import { deleteBackup, listBackups } from "./directory.ts";

const JSON_FIELDS = "number, createdAtMs, scope, topicCount, recordCount, bytes, groupCount, userCount, notes, isComplete";
const DIRECTORY = {
  directory: { label: "DIRECTORY", help: "directory of the backups, or s3://NAME/PREFIX", completes: "directory" },
} as const;
const TOPIC = { type: "list", value: "TOPIC", help: "only this topic and its group offsets", completes: "topic" } as const;
const NUMBER = { type: "integer", value: "N", min: 1, help: "number of the backup; default the latest" } as const;

/** Words that other tools have as subcommands. A user who types one does not mean a directory. */
const OTHER_ACTIONS = /^(create|describe|help|info|ls|new|prune|remove|restore|rm|show|status|verify)$/;

export const backupCommand = command({
  name: "backup",
  summary: "copy a running cluster to a directory or S3; list and delete backups",
  details: `Copies topics with their committed records, settings, users, ACLs, quotas and group offsets. A further backup in the same
directory copies only new records, except for compacted topics. Only "delete" removes the last copy of a topic.
Exit code 1 also if a permission was missing for a part. The directory contains secrets. See docs/operate/backup.md.`,
  connects: true,
  isDestructive: true,
  json: JSON_FIELDS,
  flags: {
    topic: TOPIC,
    keep: { type: "integer", value: "N", min: 1, help: `number of whole backups that the directory keeps; default ${KEEP_DEFAULT}` },
    full: { type: "boolean", help: "copy all records, and share no files with earlier backups" },
    verify: { type: "boolean", help: "take no backup, but read an existing one and check its checksums; needs no cluster" },
    number: { ...NUMBER, help: 'number of the backup, for --verify (default the latest) and "delete"' },
  },
  arguments: {
    first: {
      label: "DIRECTORY|list|delete",
      help: "directory of the backups, s3://NAME/PREFIX, or an action that needs no cluster",
      completes: "directory",
    },
    second: {
      label: "DIRECTORY",
      help: 'after an action: directory of the backups; default "." for "list"',
      optional: true,
      completes: "directory",
    },
  },
  examples: [
    { command: "barnabas backup /backups/shop", does: "the whole cluster" },
    { command: "barnabas backup s3://backups/shop", does: "to S3, with the AWS_* variables" },
    { command: "barnabas backup /backups/shop --verify", does: "check the latest backup" },
    { command: "barnabas backup list /backups/shop", does: "show the backups, and the last copies that each one has" },
    { command: "barnabas backup delete /backups/shop --number 3", does: "delete an old backup" },
  ],
  async run(context, { flags: { topic, keep, full, verify, number }, args: { first, second } }) {
    const isOfNewBackup = full || topic.length > 0 || keep !== null;
    if (first === "list") {
      if (isOfNewBackup || verify || number !== null) throw new UsageError('"list" shows all backups: remove the flags that choose some');
      return await listBackups(context, second ?? ".").catch(explained);
    }
    if (first === "delete") {
      if (isOfNewBackup || verify || second === null || number === null) {
        throw new UsageError('Name one backup to delete: "barnabas backup delete DIRECTORY --number N"');
      }
      return await deleteBackup(context, second, number).catch(explained);
    }
    if (second !== null || OTHER_ACTIONS.test(first)) {
      const forms = '"backup DIRECTORY", "backup DIRECTORY --verify", "backup list", "backup delete" or "restore DIRECTORY"';
      throw new UsageError(`Unknown action "${first}". Use ${forms}. For a directory of this name, write "./${first}"`);
    }
    if (verify && isOfNewBackup) throw new UsageError('"--verify" checks a whole backup: remove "--full", "--keep" and "--topic"');
    if (verify) return await runTask(context, first, "Verified", (task) => verifyBackup(task, number));
    if (number !== null) throw new UsageError('"--number" needs "--verify": a new backup gets the next number');
    const options = { topics: topic, isFull: full, keep: keep ?? KEEP_DEFAULT };
    await runTask(context, first, "Created", async (task) => createBackup(task, await context.clients.cluster(), options));
  },
});

export const restoreCommand = command({
  name: "restore",
  summary: "restore a backup into a cluster",
  details: `Records keep their offsets, so consumers continue where they were. Checks the backup and the cluster before the first
change, and overwrites nothing. Asks first if retention would delete restored records. After an interruption, run it
again. Skips what the cluster does not accept, and then exits with 1. See docs/operate/backup.md.`,
  connects: true,
  isDestructive: true,
  json: JSON_FIELDS,
  flags: {
    "topic": TOPIC,
    "number": NUMBER,
    "keep-expired": { type: "boolean", help: "set retention.ms=-1 for topics whose records are older than their retention" },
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
    const options = { topics: flags.topic, number: flags.number, replicationFactor: flags["replication-factor"] };
    await runTask(context, args.directory, "Restored", async (task) => {
      const onExpired = async (loss: string) => {
        if (flags["keep-expired"]) return "keep";
        // Ends the progress line.
        task.onProgress({ phase: "preparing", done: 0, total: 0, recordCount: 0, bytes: 0 });
        await confirm(context, `${loss}. "--keep-expired" keeps them. Restore without it`);
        return "delete";
      };
      return await restoreBackup(task, await context.clients.cluster(), { ...options, onExpired });
    });
  },
});

function explained(error: unknown): never {
  throw error instanceof TransferFailed || error instanceof IoFailed ? new CommandFailed(error.message) : error;
}

const WAITING = 'Waiting up to 15 minutes for open transactions. "barnabas transaction list" shows them';

/** Runs a task with a progress line, and prints its result. Ctrl-C may end the process at any point. */
async function runTask(context: Context, directory: string, verb: string, run: (task: BackupTask) => Promise<BackupResult>) {
  const { io, host, out, common } = context;
  let shown = null as { readonly line: Progress; readonly last: TransferProgress } | null;
  const onProgress = (now: TransferProgress): void => {
    if (shown?.last.phase !== now.phase) {
      shown?.line.end();
      if (now.phase === "waiting for transactions") out.note(WAITING);
      const what = now.phase[0]!.toUpperCase() + now.phase.slice(1);
      shown = { line: new Progress(host, io.clock, { isQuiet: common.quiet, what, total: now.total }), last: now };
    }
    const { line, last } = shown;
    line.step(now.recordCount - last.recordCount, now.bytes - last.bytes, now.done - last.done);
    shown = { line, last: now };
  };
  const summary = await run({ io, directory, signal: context.interrupted, onProgress }).catch(explained).finally(() => shown?.line.end());
  const { number, createdAtMs, topicCount, recordCount, bytes, groupCount, userCount, notes } = summary;
  const content = [counted(topicCount, "topic"), counted(recordCount, "record"), counted(groupCount, "group"), counted(userCount, "user")];
  const lines = [`${verb} backup ${number} of ${timeText(createdAtMs)}: ${content.join(", ")}, ${sizeText(bytes)}`, ...notes];
  await out.result(summary, () => lines.map((line) => `${visible(line)}\n`).join(""));
  if (!summary.isComplete) {
    throw new CommandFailed("The result is incomplete: the notes above name the missing parts. All other parts were copied");
  }
}
